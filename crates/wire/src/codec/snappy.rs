//! Snappy in the framing of xerial's Java library, which Kafka's clients write, and bare snappy, which some do.

use std::io::{self, Read};

/// Magic, version and lowest compatible version, as xerial writes them.
const HEADER: [u8; 16] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1];
/// The part of the header that tells the framing.
const MAGIC: usize = 8;
/// Uncompressed bytes of one block, xerial's default.
const BLOCK: usize = 32 * 1024;
/// Most bytes that one compressed byte can stand for: a copy of 64 bytes takes two, a long literal one each.
const EXPANSION_MAX: usize = 64;

/// Appends `data` in xerial framing.
pub(super) fn compress(data: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
    let mut encoder = snap::raw::Encoder::new();
    out.extend_from_slice(&HEADER);
    for block in data.chunks(BLOCK) {
        let at = out.len();
        out.resize(at + 4 + snap::raw::max_compress_len(block.len()), 0);
        let written = encoder.compress(block, &mut out[at + 4..])?;
        out[at..at + 4].copy_from_slice(&(written as u32).to_be_bytes());
        out.truncate(at + 4 + written);
    }
    Ok(())
}

/// Decompressed bytes, one block at a time.
pub(super) struct Reader<D> {
    data: D,
    /// Bytes at the end of `data` that are not decompressed yet.
    left: usize,
    block: Vec<u8>,
    read: usize,
}

impl<D: AsRef<[u8]>> Reader<D> {
    pub(super) fn new(data: D) -> Reader<D> {
        Reader { left: data.as_ref().len(), data, block: Vec::new(), read: 0 }
    }

    fn fill(&mut self) -> io::Result<()> {
        let data = self.data.as_ref();
        while self.read == self.block.len() && self.left > 0 {
            let is_framed = data.starts_with(&HEADER[..MAGIC]);
            let (block, rest) = if is_framed { next_block(&data[data.len() - self.left..])? } else { (data, &[][..]) };
            self.left = rest.len();
            let size = if block.is_empty() { 0 } else { snap::raw::decompress_len(block)? };
            if size > block.len().saturating_mul(EXPANSION_MAX) {
                return Err(damaged());
            }
            self.block.resize(size, 0);
            self.read = 0;
            if size > 0 {
                snap::raw::Decoder::new().decompress(block, &mut self.block)?;
            }
        }
        Ok(())
    }
}

/// Splits off the next compressed block. A header may stand before any block: streams can be written one after the other.
fn next_block(mut rest: &[u8]) -> io::Result<(&[u8], &[u8])> {
    while rest.starts_with(&HEADER[..MAGIC]) {
        rest = rest.get(HEADER.len()..).ok_or_else(damaged)?;
    }
    if rest.is_empty() {
        return Ok((&[], &[]));
    }
    let (length, rest) = rest.split_first_chunk::<4>().ok_or_else(damaged)?;
    rest.split_at_checked(u32::from_be_bytes(*length) as usize).ok_or_else(damaged)
}

fn damaged() -> io::Error {
    io::ErrorKind::InvalidData.into()
}

impl<D: AsRef<[u8]>> Read for Reader<D> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.fill()?;
        let count = into.len().min(self.block.len() - self.read);
        into[..count].copy_from_slice(&self.block[self.read..self.read + count]);
        self.read += count;
        Ok(count)
    }
}
