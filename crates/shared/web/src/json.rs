//! Measures the JSON of a request before it is parsed.

/// Most memory of one text when it is parsed.
pub const MEMORY_BYTES_MAX: usize = 128 << 20;
/// The memory of a value in an array.
const ITEM_BYTES: usize = size_of::<serde_json::Value>();
/// The memory of a place in an object: the value, the name and its hash.
const MEMBER_BYTES: usize = ITEM_BYTES + size_of::<(String, usize)>();
/// What the allocator adds to a block.
const BLOCK_BYTES: usize = 16;

/// An array or an object that has not ended yet.
struct Open {
    is_object: bool,
    values: usize,
}

/// What parsing a text would take.
#[derive(Default, PartialEq, Eq, Debug)]
pub struct Measured {
    /// About the memory that it takes while it is parsed.
    pub memory_bytes: usize,
    /// Its first integer that parsing would round.
    pub rounded: Option<String>,
}

/// A text that would take too much memory.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
#[error("The JSON has too many values: it would take more than {} MiB of memory.", MEMORY_BYTES_MAX >> 20)]
pub struct TooManyValues;

/// Measures a text.
///
/// # Errors
/// It must not be parsed.
pub fn measure(mut rest: &[u8]) -> Result<Measured, TooManyValues> {
    let mut measured = Measured::default();
    let mut open = Vec::new();
    // A container that doubles leaves as much again with the allocator, so the largest one counts twice.
    let mut copied = 0;
    while let Some(&byte) = rest.first() {
        let length = match byte {
            b'"' => text_length(rest),
            b'-' | b'0'..=b'9' => number_length(rest, &mut measured.rounded),
            _ => 1,
        };
        match byte {
            b'"' => measured.memory_bytes += length + BLOCK_BYTES,
            b'[' | b'{' => open.push(Open { is_object: byte == b'{', values: 0 }),
            b']' | b'}' => drop(open.pop()),
            _ => {}
        }
        if let (b',' | b'[' | b'{', Some(inner)) = (byte, open.last_mut()) {
            let before = inner.memory_bytes();
            inner.values += 1;
            measured.memory_bytes += inner.memory_bytes() - before;
            copied = copied.max(inner.memory_bytes());
        }
        if measured.memory_bytes + copied > MEMORY_BYTES_MAX {
            return Err(TooManyValues);
        }
        rest = rest.get(length..).unwrap_or_default();
    }
    measured.memory_bytes += copied;
    Ok(measured)
}

impl Open {
    /// Returns the memory of its places. They begin with four and double, and an object keeps an eighth of them free.
    fn memory_bytes(&self) -> usize {
        match (self.values, self.is_object) {
            (0, _) => 0,
            (values, true) => (values + values.div_ceil(7)).next_power_of_two().max(4) * MEMBER_BYTES + BLOCK_BYTES,
            (values, false) => values.next_power_of_two().max(4) * ITEM_BYTES + BLOCK_BYTES,
        }
    }
}

/// Returns the length of the string at the beginning, with its quotes.
fn text_length(bytes: &[u8]) -> usize {
    let mut at = 1;
    while let Some(found) = bytes.get(at..).and_then(|rest| memchr::memchr2(b'"', b'\\', rest)) {
        if bytes[at + found] == b'"' {
            return at + found + 1;
        }
        at += found + 2;
    }
    bytes.len()
}

/// Returns the length of the number at the beginning, and notes an integer that parsing would round.
fn number_length(bytes: &[u8], rounded: &mut Option<String>) -> usize {
    let length = bytes.iter().take_while(|byte| byte.is_ascii_digit() || b"+-.eE".contains(byte)).count();
    let text = String::from_utf8_lossy(&bytes[..length]);
    let is_exact = text.contains(['.', 'e', 'E']) || text.parse::<i64>().is_ok() || text.parse::<u64>().is_ok();
    if !is_exact && text.parse::<f64>().is_ok_and(|number| number.to_string() != text) {
        rounded.get_or_insert_with(|| text.into_owned());
    }
    length
}

#[cfg(test)]
mod tests {
    use super::{TooManyValues, measure};

    #[test]
    fn json_that_would_change_or_take_too_much_memory_is_found() {
        let rounded = |text: &str| measure(text.as_bytes()).unwrap().rounded;
        let exact = r#"[18446744073709551615, 100000000000000000000, -1.5e+300, "\" 18446744073709551617"]"#;
        assert_eq!([exact, "-", "\"\\"].map(rounded), [None, None, None]);
        assert_eq!(rounded(r#"["\\", 18446744073709551617]"#).unwrap(), "18446744073709551617");
        assert_eq!(measure(format!("[{}0]", "0,".repeat(1 << 20)).as_bytes()), Err(TooManyValues));
    }

    #[test]
    fn objects_and_arrays_count_for_more_than_numbers() {
        let fits = |item: &str| measure(format!("[{}0]", item.repeat(500_000)).as_bytes()).is_ok();
        assert_eq!(["0,", r#""a","#, r#"{"a":0},"#, "[0],"].map(fits), [true, true, false, false]);
    }
}
