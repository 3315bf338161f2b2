//! Parses the JSON of a request, within a bound on memory and without changing a number.

use crate::error::{RestError, TOO_LARGE};
use serde_json::Value;

/// Most values of one text. Each takes about 100 bytes when it is parsed, however short it is.
const VALUES_MAX: usize = 1 << 20;

pub(super) fn parse(bytes: &[u8]) -> Result<Value, RestError> {
    let (mut values, mut rest) = (0, bytes);
    while let Some(&byte) = rest.first() {
        let length = match byte {
            b'"' => text_length(rest),
            b'-' | b'0'..=b'9' => number_length(rest)?,
            _ => 1,
        };
        values += usize::from(matches!(byte, b',' | b'[' | b'{'));
        rest = rest.get(length..).unwrap_or_default();
    }
    if values > VALUES_MAX {
        return Err(RestError::new(TOO_LARGE, format_args!("The JSON has more than {VALUES_MAX} values.")));
    }
    serde_json::from_slice(bytes).map_err(|error| RestError::bad(format_args!("Error processing JSON: {error}")))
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

/// Returns the length of the number at the beginning, unless it is an integer that parsing would round.
fn number_length(bytes: &[u8]) -> Result<usize, RestError> {
    let length = bytes.iter().take_while(|byte| byte.is_ascii_digit() || b"+-.eE".contains(byte)).count();
    let text = String::from_utf8_lossy(&bytes[..length]);
    let is_exact = text.contains(['.', 'e', 'E']) || text.parse::<i64>().is_ok() || text.parse::<u64>().is_ok();
    if is_exact || text.parse::<f64>().ok().is_none_or(|number| number.to_string() == text) {
        return Ok(length);
    }
    Err(RestError::bad(format_args!(
        "The integer {text:.40} needs more than 64 bits. Send such JSON as STRING or BINARY."
    )))
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn json_that_would_change_or_take_too_much_memory_is_refused() {
        let code = |text: &str| parse(text.as_bytes()).err().map(|error| error.code);
        assert_eq!(
            code(r#"[18446744073709551615, 100000000000000000000, -1.5e+300, "\" 18446744073709551617"]"#),
            None
        );
        assert_eq!([code(r#"["\\", 18446744073709551617]"#), code("-"), code("\"\\")], [Some(400); 3]);
        assert_eq!(code(&format!("[{}0]", "0,".repeat(1 << 20))), Some(413));
    }
}
