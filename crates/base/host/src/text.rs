//! Text as people save it: UTF-8 or UTF-16, with or without a byte-order mark, with the line ends of any system.

/// Why bytes cannot be read as text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TextError {
    /// Neither UTF-8 nor UTF-16.
    #[error("line {line} is neither UTF-8 nor UTF-16, so its encoding is unknown; save it as UTF-8")]
    Unknown {
        /// Line number, from 1.
        line: usize,
    },
    /// UTF-16 with half a letter.
    #[error("it is damaged UTF-16; save it as UTF-8")]
    Utf16,
    /// UTF-32.
    #[error("its encoding is UTF-32; save it as UTF-8")]
    Utf32,
}

/// The encodings that a text may have.
enum Encoding {
    Utf8,
    Utf16LittleEndian,
    Utf16BigEndian,
    Utf32,
}

/// Decodes a text. Its lines end in `\n` afterwards, whatever they ended in.
///
/// # Errors
/// Its encoding is unknown.
pub fn decode(bytes: &[u8]) -> Result<String, TextError> {
    let wide = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let units = rest.as_chunks::<2>().0.iter().map(|pair| unit([pair[0], pair[1]]));
        let text: Result<String, _> = char::decode_utf16(units).collect();
        text.ok().filter(|_| rest.len().is_multiple_of(2)).ok_or(TextError::Utf16)
    };
    let text = match encoding(bytes) {
        (Encoding::Utf8, rest) => std::str::from_utf8(rest).map(str::to_owned).map_err(|error| {
            let line = rest[..error.valid_up_to()].iter().filter(|byte| **byte == b'\n').count() + 1;
            TextError::Unknown { line }
        })?,
        (Encoding::Utf16LittleEndian, rest) => wide(rest, u16::from_le_bytes)?,
        (Encoding::Utf16BigEndian, rest) => wide(rest, u16::from_be_bytes)?,
        (Encoding::Utf32, _) => return Err(TextError::Utf32),
    };
    Ok(unix_lines(&text))
}

/// Decodes Java properties. Bytes that are no UTF-8 are ISO-8859-1 there.
///
/// # Errors
/// UTF-32, or damaged UTF-16.
pub fn decode_properties(bytes: &[u8]) -> Result<String, TextError> {
    match encoding(bytes) {
        (Encoding::Utf8, rest) if std::str::from_utf8(rest).is_err() => {
            Ok(unix_lines(&rest.iter().copied().map(char::from).collect::<String>()))
        }
        _ => decode(bytes),
    }
}

/// Returns the encoding, told by the byte-order mark or by where the zero byte of an ASCII letter stands, and the bytes after
/// the mark.
fn encoding(bytes: &[u8]) -> (Encoding, &[u8]) {
    match bytes {
        [0xff, 0xfe, 0, 0, rest @ ..] | [0, 0, 0xfe, 0xff, rest @ ..] => (Encoding::Utf32, rest),
        [0xef, 0xbb, 0xbf, rest @ ..] => (Encoding::Utf8, rest),
        [0xff, 0xfe, rest @ ..] => (Encoding::Utf16LittleEndian, rest),
        [0xfe, 0xff, rest @ ..] => (Encoding::Utf16BigEndian, rest),
        [1..=255, 0, 1..=255, 0, ..] => (Encoding::Utf16LittleEndian, bytes),
        [0, 1..=255, 0, 1..=255, ..] => (Encoding::Utf16BigEndian, bytes),
        [1..=255, 0, 0, 0, ..] | [0, 0, 0, 1..=255, ..] => (Encoding::Utf32, bytes),
        _ => (Encoding::Utf8, bytes),
    }
}

/// Returns a text whose lines end in `\n`, whatever they ended in.
#[must_use]
pub fn unix_lines(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}
