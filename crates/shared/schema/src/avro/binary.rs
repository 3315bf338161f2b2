//! The numbers and byte strings of Avro's binary encoding.

use prost_reflect::prost::encoding::{decode_varint, encode_varint};

/// The bytes of a value that are not read yet. Each read returns None if they end too early.
#[derive(Debug)]
pub struct Cursor<'a>(&'a [u8]);

/// The start of some items of an array or a map. A block without items ends the array or the map.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Block {
    /// The number of items that follow.
    pub items: u64,
    /// Whether the writer has also stated their size in bytes.
    pub has_size: bool,
}

impl<'a> Cursor<'a> {
    /// Begins at the first byte.
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Cursor<'a> {
        Cursor(bytes)
    }

    /// Returns the number of bytes that are not read yet.
    #[must_use]
    #[inline]
    pub fn remaining(&self) -> usize {
        self.0.len()
    }

    /// Reads a `boolean`.
    pub fn boolean(&mut self) -> Option<bool> {
        Some(self.fixed(1)? != [0])
    }

    /// Reads an `int` or a `long`.
    #[inline(always)]
    pub fn long(&mut self) -> Option<i64> {
        let zigzag = decode_varint(&mut self.0).ok()?;
        Some((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
    }

    /// Reads a length, or the position of a symbol or a branch.
    #[inline]
    pub fn count(&mut self) -> Option<usize> {
        self.long()?.try_into().ok()
    }

    /// Reads a `float`.
    pub fn float(&mut self) -> Option<f32> {
        Some(f32::from_le_bytes(self.fixed(4)?.try_into().ok()?))
    }

    /// Reads a `double`.
    pub fn double(&mut self) -> Option<f64> {
        Some(f64::from_le_bytes(self.fixed(8)?.try_into().ok()?))
    }

    /// Reads a `fixed` of this size.
    #[inline]
    pub fn fixed(&mut self, size: usize) -> Option<&'a [u8]> {
        self.0.split_off(..size)
    }

    /// Reads `bytes`.
    #[inline]
    pub fn bytes(&mut self) -> Option<&'a [u8]> {
        let size = self.count()?;
        self.fixed(size)
    }

    /// Reads a `string`. Bytes that are not UTF-8 become U+FFFD.
    pub fn string(&mut self) -> Option<String> {
        Some(String::from_utf8_lossy(self.bytes()?).into_owned())
    }

    /// Reads the start of a block.
    pub fn block(&mut self) -> Option<Block> {
        let count = self.long()?;
        if count < 0 {
            self.long()?;
        }
        Some(Block { items: count.unsigned_abs(), has_size: count < 0 })
    }
}

/// Appends an `int` or a `long`.
pub fn write_long(number: i64, out: &mut Vec<u8>) {
    encode_varint(((number << 1) ^ (number >> 63)).cast_unsigned(), out);
}

/// Appends `bytes` or a `string`.
pub fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    write_long(bytes.len() as i64, out);
    out.extend_from_slice(bytes);
}

#[cfg(test)]
mod tests {
    use super::{Block, Cursor, write_bytes, write_long};

    #[test]
    fn numbers_have_the_bytes_of_the_specification() {
        let longest = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1];
        for (number, bytes) in
            [(0, &[0][..]), (-1, &[1]), (1, &[2]), (-64, &[0x7f]), (64, &[0x80, 1]), (i64::MIN, &longest)]
        {
            let mut written = Vec::new();
            write_long(number, &mut written);
            assert_eq!((&written[..], Cursor::new(bytes).long()), (bytes, Some(number)));
        }
    }

    #[test]
    fn string_needs_all_the_bytes_that_its_length_announces() {
        let mut written = Vec::new();
        write_bytes(b"foo", &mut written);
        assert_eq!(Cursor::new(&written).string().as_deref(), Some("foo"));
        assert_eq!([Cursor::new(&written[..3]).string(), Cursor::new(&[1]).string()], [None, None]);
    }

    #[test]
    fn negative_count_of_a_block_is_followed_by_its_size() {
        let mut cursor = Cursor::new(&[3, 8, 0]);
        assert_eq!(cursor.block(), Some(Block { items: 2, has_size: true }));
        assert_eq!((cursor.block(), cursor.remaining()), (Some(Block { items: 0, has_size: false }), 0));
    }
}
