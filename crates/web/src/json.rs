//! Measures the JSON of a request before it is parsed.

/// Most values of one text. Each takes about 100 bytes when it is parsed, however short it is.
const VALUES_MAX: usize = 1 << 20;

/// What parsing a text would take.
#[derive(Default, PartialEq, Eq, Debug)]
pub struct Measured {
    /// About the number of its values.
    pub values: usize,
    /// Its first integer that parsing would round.
    pub rounded: Option<String>,
}

/// A text that would take too much memory.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
#[error("The JSON has more than {VALUES_MAX} values.")]
pub struct TooManyValues;

/// Measures a text.
///
/// # Errors
/// It must not be parsed.
pub fn measure(mut rest: &[u8]) -> Result<Measured, TooManyValues> {
    let mut measured = Measured::default();
    while let Some(&byte) = rest.first() {
        let length = match byte {
            b'"' => text_length(rest),
            b'-' | b'0'..=b'9' => number_length(rest, &mut measured.rounded),
            _ => 1,
        };
        measured.values += usize::from(matches!(byte, b',' | b'[' | b'{'));
        rest = rest.get(length..).unwrap_or_default();
    }
    if measured.values > VALUES_MAX { Err(TooManyValues) } else { Ok(measured) }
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
}
