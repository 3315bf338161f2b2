//! MySQL's binary JSON as the text that Debezium makes of it.

use super::storage::decimal;
use super::{Damaged, Reader};
use crate::mysql::types::Civil;
use base64::Engine;
use ottla_connector::data::Decimal;

/// MySQL refuses documents that are nested deeper than 100.
const DEPTH_MAX: usize = 150;
/// The text of a value has at most this many bytes for each stored byte, unless offsets point at one value repeatedly.
const GROWTH_MAX: usize = 128;

struct Writer {
    text: String,
    length_max: usize,
}

/// Returns a document as text without spaces. An empty document is JSON's null.
pub(crate) fn json_text(document: &[u8]) -> Result<String, Damaged> {
    let Some((kind, value)) = document.split_first() else { return Ok("null".into()) };
    let mut writer =
        Writer { text: String::with_capacity(document.len()), length_max: document.len().saturating_mul(GROWTH_MAX) };
    writer.value(*kind, Reader(value), 0)?;
    Ok(writer.text)
}

impl Writer {
    fn value(&mut self, kind: u8, mut bytes: Reader<'_>, depth: usize) -> Result<(), Damaged> {
        if depth > DEPTH_MAX || self.text.len() > self.length_max {
            return Err(Damaged("a JSON value contains itself"));
        }
        let text = match kind {
            0..=3 => return self.container(kind, bytes.0, depth),
            4 => ["null", "true", "false"]
                .get(usize::from(bytes.byte()?))
                .ok_or(Damaged("a JSON literal is unknown"))?
                .to_string(),
            5 => (bytes.little(2)? as i16).to_string(),
            6 => bytes.little(2)?.to_string(),
            7 => (bytes.little(4)? as i32).to_string(),
            8 => bytes.little(4)?.to_string(),
            9 => bytes.little(8)?.cast_signed().to_string(),
            10 => bytes.little(8)?.to_string(),
            11 => double(f64::from_bits(bytes.little(8)?))?,
            12 => quoted(varying(&mut bytes)?)?,
            15 => opaque(bytes.byte()?, Reader(varying(&mut bytes)?))?,
            _ => return Err(Damaged("a JSON value has an unknown type")),
        };
        self.text.push_str(&text);
        Ok(())
    }

    /// Writes an object or an array. Count and size are followed by an entry for each key and for each value.
    fn container(&mut self, kind: u8, whole: &[u8], depth: usize) -> Result<(), Damaged> {
        let (is_object, width) = (kind < 2, if kind.is_multiple_of(2) { 2 } else { 4 });
        let at = |offset: u64| whole.get(offset as usize..).map(Reader).ok_or(Damaged("a JSON offset is too large"));
        let mut entries = Reader(whole);
        let count = entries.little(width)? as usize;
        entries.take(width)?;
        let mut keys = Reader(entries.take(if is_object { count.saturating_mul(width + 2) } else { 0 })?);
        self.text.push(if is_object { '{' } else { '[' });
        for index in 0..count {
            self.text.push_str(if index > 0 { "," } else { "" });
            if is_object {
                self.text.push_str(&quoted(at(keys.little(width)?)?.take(keys.little(2)? as usize)?)?);
                self.text.push(':');
            }
            let (kind, mut entry) = (entries.byte()?, Reader(entries.take(width)?));
            let is_inline = matches!((kind, width), (4..=6, _) | (7 | 8, 4));
            self.value(kind, if is_inline { entry } else { at(entry.little(width)?)? }, depth + 1)?;
        }
        self.text.push(if is_object { '}' } else { ']' });
        Ok(())
    }
}

/// Reads bytes behind a length that has 7 bits in each byte.
fn varying<'a>(bytes: &mut Reader<'a>) -> Result<&'a [u8], Damaged> {
    let mut length = 0;
    for shift in (0..35).step_by(7) {
        let byte = bytes.byte()?;
        length |= usize::from(byte & 0x7F) << shift;
        if byte < 0x80 {
            return bytes.take(length);
        }
    }
    Err(Damaged("the length of a JSON value has no end"))
}

fn quoted(text: &[u8]) -> Result<String, Damaged> {
    let text = str::from_utf8(text).map_err(|_| Damaged("a JSON string is not UTF-8"))?;
    Ok(serde_json::Value::from(text).to_string())
}

/// Outside of the range in which Java writes no exponent, Debezium writes the exact value as a `BigDecimal`.
fn double(number: f64) -> Result<String, Damaged> {
    if number == 0.0 || (1e-3..1e7).contains(&number.abs()) {
        return Ok(format!("{number:?}"));
    }
    let exact = format!("{number:.1074}");
    let exact = exact.trim_end_matches('0').trim_end_matches('.');
    exact
        .parse::<Decimal>()
        .map(|decimal| decimal.to_string())
        .map_err(|_| Damaged("a JSON number has no decimal form"))
}

/// Returns a value of an SQL type that JSON lacks.
fn opaque(code: u8, mut bytes: Reader<'_>) -> Result<String, Damaged> {
    if code == 246 {
        return decimal(bytes.byte()?, bytes.byte()?, &mut bytes);
    }
    if !matches!(code, 7 | 10..=12) {
        return Ok(format!("\"{}\"", base64::prelude::BASE64_STANDARD.encode(bytes.0)));
    }
    let packed = bytes.little(8)?.cast_signed();
    let (whole, micros) = (packed.unsigned_abs() >> 24, packed.unsigned_abs() & 0xFF_FFFF);
    let Civil { year, month, day, .. } = Civil::unpack(whole, 0);
    let fraction = format!(".{micros:06}");
    let rest =
        format!("{:02}:{:02}{}", whole >> 6 & 63, whole & 63, fraction.trim_end_matches('0').trim_end_matches('.'));
    Ok(match code {
        10 => format!("\"{year:04}-{month:02}-{day:02}\""),
        11 => format!("\"{}{:02}:{rest}\"", if packed < 0 { "-" } else { "" }, whole >> 12 & 1023),
        _ => format!("\"{year:04}-{month:02}-{day:02} {:02}:{rest}\"", whole >> 12 & 31),
    })
}

#[cfg(test)]
mod tests {
    use super::json_text;

    /// `{"a": [1, "x"]}`
    const DOCUMENT: &[u8] = b"\0\x01\0\x18\0\x0b\0\x01\0\x02\x0c\0a\x02\0\x0c\0\x05\x01\0\x0c\x0a\0\x01x";

    #[test]
    fn document_is_written_without_spaces() {
        assert_eq!(json_text(DOCUMENT).unwrap(), r#"{"a":[1,"x"]}"#);
    }

    #[test]
    fn array_that_contains_itself_is_refused() {
        assert!(json_text(b"\x02\x02\0\x0a\0\x02\0\0\x02\0\0").is_err());
    }

    #[test]
    fn value_that_json_cannot_have_is_refused() {
        assert!(json_text(b"\x0c\x01\xff").is_err());
        assert!(json_text(b"\x0c\x80\x80\x80\x80\x80").is_err());
        assert!(json_text(&[[11].as_slice(), &f64::NAN.to_le_bytes()].concat()).is_err());
    }

    #[test]
    fn smallest_and_greatest_double_have_a_text() {
        for number in [f64::MAX, 5e-324] {
            let text = json_text(&[[11].as_slice(), &number.to_le_bytes()].concat()).unwrap();
            assert_eq!(text.parse(), Ok(number));
        }
    }

    #[test]
    fn changed_byte_causes_no_panic() {
        for (at, byte) in (0..DOCUMENT.len()).flat_map(|at| (0..=255).map(move |byte| (at, byte))) {
            let mut document = DOCUMENT.to_vec();
            document[at] = byte;
            let _ = json_text(&document);
        }
    }
}
