//! Decodes the text of a binlog, which is in the character set of its column.

use ottla_host::CollectTree;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub(crate) enum Charset {
    Utf8,
    Utf16(fn([u8; 2]) -> u16),
    Utf32,
    Table(Arc<CharsetTable>),
}

/// The characters of a legacy character set as the server converts them, so that snapshots and changes are equal.
#[derive(Debug, Default)]
pub(crate) struct CharsetTable {
    /// The keys are the bytes of a character as a big-endian number.
    characters: BTreeMap<u32, char>,
    /// Whether every byte below 0x80 is the character of its number.
    is_ascii: bool,
}

impl Charset {
    /// Returns None for a character set that needs a table.
    pub(crate) fn unicode(name: &str) -> Option<Charset> {
        match name {
            "utf8" | "utf8mb3" | "utf8mb4" | "binary" => Some(Charset::Utf8),
            "ucs2" | "utf16" => Some(Charset::Utf16(u16::from_be_bytes)),
            "utf16le" => Some(Charset::Utf16(u16::from_le_bytes)),
            "utf32" => Some(Charset::Utf32),
            _ => None,
        }
    }

    pub(crate) fn decode(&self, bytes: &[u8]) -> String {
        let or_mark = |character: Option<char>| character.unwrap_or(char::REPLACEMENT_CHARACTER);
        match self {
            Charset::Utf8 => String::from_utf8_lossy(bytes).into_owned(),
            Charset::Utf16(unit) => char::decode_utf16(bytes.as_chunks().0.iter().copied().map(unit))
                .map(|each| or_mark(each.ok()))
                .collect(),
            Charset::Utf32 => {
                bytes.as_chunks().0.iter().map(|unit| or_mark(char::from_u32(u32::from_be_bytes(*unit)))).collect()
            }
            Charset::Table(table) if table.is_ascii && bytes.is_ascii() => Charset::Utf8.decode(bytes),
            Charset::Table(table) => table.decode(bytes),
        }
    }
}

impl CharsetTable {
    /// Takes the bytes of each character with its meaning.
    pub(crate) fn new(characters: impl IntoIterator<Item = (Vec<u8>, char)>) -> CharsetTable {
        let characters: BTreeMap<_, _> =
            characters.into_iter().map(|(bytes, character)| (code(&bytes), character)).collect_tree();
        let is_ascii = (0..0x80_u8).all(|byte| characters.get(&byte.into()) == Some(&byte.into()));
        CharsetTable { characters, is_ascii }
    }

    fn decode(&self, mut bytes: &[u8]) -> String {
        let mut text = String::with_capacity(bytes.len());
        while !bytes.is_empty() {
            let known = |length| Some((length, *self.characters.get(&code(bytes.get(..length)?))?));
            let (length, character) = (1..=4).find_map(known).or_else(|| beyond_plane(bytes)).unwrap_or((1, '?'));
            text.push(character);
            bytes = &bytes[length..];
        }
        text
    }
}

fn code(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |code, byte| code << 8 | u32::from(*byte))
}

/// Reads a character of GB 18030 above U+FFFF. These are numbered in order, so that the table can omit them.
fn beyond_plane(bytes: &[u8]) -> Option<(usize, char)> {
    let [a @ 0x90..=0xE3, b @ 0x30..=0x39, c @ 0x81..=0xFE, d @ 0x30..=0x39, ..] = *bytes else { return None };
    let [a, b, c, d] = [a - 0x90, b - 0x30, c - 0x81, d - 0x30].map(u32::from);
    Some((4, char::from_u32(0x1_0000 + ((a * 10 + b) * 126 + c) * 10 + d)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_decodes_characters_of_mixed_lengths() {
        let table = CharsetTable::new([(vec![b'a'], 'a'), (vec![0xD6, 0xD0], '中')]);
        assert_eq!(Charset::Table(table.into()).decode(b"a\xD6\xD0\x94\x39\xFC\x36\xD6"), "a中😀?");
    }
}
