//! Text files as people save them: UTF-8 or UTF-16, with or without a byte-order mark, with the line ends of any system.

use crate::failure::{Failure, While};
use ottla_host::text;
use std::path::Path;

/// Reads a text file. Lines end in `\n` afterwards, whatever they ended in.
pub fn read(file: &Path) -> Result<String, Failure> {
    let doing = || format!("read {}", file.display());
    let bytes = std::fs::read(file).during(doing)?;
    text::decode(&bytes).during(doing)
}

/// Reads a file of Java properties. Bytes that are no UTF-8 are ISO-8859-1 there.
pub fn read_properties(file: &Path) -> Result<String, Failure> {
    let doing = || format!("read {}", file.display());
    let bytes = std::fs::read(file).during(doing)?;
    text::decode_properties(&bytes).during(doing)
}

#[cfg(test)]
mod tests {
    use super::{read, read_properties};
    use std::io::Write;

    const TEXT: &str = "a=ä\nb=2\n";

    fn file(bytes: &[u8]) -> tempfile::NamedTempFile {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(bytes).unwrap();
        file
    }

    #[test]
    fn text_is_read_in_every_encoding_that_editors_write() {
        let little: Vec<u8> = TEXT.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = TEXT.encode_utf16().flat_map(u16::to_be_bytes).collect();
        let variants = [
            TEXT.as_bytes().to_vec(),
            [b"\xef\xbb\xbf", TEXT.as_bytes()].concat(),
            [b"\xff\xfe", &little[..]].concat(),
            [b"\xfe\xff", &big[..]].concat(),
            little,
            big,
            TEXT.replace('\n', "\r\n").into_bytes(),
            TEXT.replace('\n', "\r").into_bytes(),
        ];
        for bytes in variants {
            assert_eq!(read(file(&bytes).path()).unwrap(), TEXT, "{bytes:?}");
            assert_eq!(read_properties(file(&bytes).path()).unwrap(), TEXT, "{bytes:?}");
        }
    }

    #[test]
    fn latin_1_is_read_in_properties_only() {
        let latin = file(b"a=\xe4\nb=2\n");
        assert_eq!(read_properties(latin.path()).unwrap(), TEXT);
        assert!(read(latin.path()).unwrap_err().to_string().contains("line 1 is neither UTF-8 nor UTF-16"));
    }

    #[test]
    fn other_encodings_are_named() {
        let wide: Vec<u8> = TEXT.chars().flat_map(|letter| u32::from(letter).to_le_bytes()).collect();
        for read in [read, read_properties] {
            assert!(read(file(&wide).path()).unwrap_err().to_string().contains("UTF-32"));
            assert!(read(file(b"\xff\xfea\0b").path()).unwrap_err().to_string().contains("damaged UTF-16"));
        }
    }
}
