//! Snappy in the framing of xerial's Java library, which Kafka's clients write, and bare snappy, which some do.

use super::piece::{Damaged, Piece, require, take};
use super::workspace::Workspace;
use std::io;

/// Magic, version and lowest compatible version, as xerial writes them.
const HEADER: [u8; 16] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1];
/// The part of the header that tells the framing.
const MAGIC: usize = 8;
/// Uncompressed bytes of one block, xerial's default.
const BLOCK: usize = 32 * 1024;
/// Most bytes that one compressed byte can stand for: a copy of 64 bytes takes two, a long literal one each.
const EXPANSION_MAX: usize = 64;

/// Appends `data` in xerial framing.
pub(super) fn compress(data: &[u8], workspace: &mut Workspace, out: &mut Vec<u8>) -> io::Result<()> {
    let encoder = workspace.snappy_encoder.get_or_insert_with(|| Box::new(snap::raw::Encoder::new()));
    out.extend_from_slice(&HEADER);
    for block in data.chunks(BLOCK) {
        let room = workspace.buffer.room(snap::raw::max_compress_len(block.len()));
        let written = encoder.compress(block, room)?;
        out.extend_from_slice(&(written as u32).to_be_bytes());
        out.extend_from_slice(&room[..written]);
    }
    Ok(())
}

/// Reads one block at a time. Bare snappy is a single block.
#[derive(Default)]
pub(super) struct Decoder {
    /// Bytes of the data that were read.
    pub(super) at: usize,
}

impl Decoder {
    pub(super) fn step(&mut self, data: &[u8], workspace: &mut Workspace) -> Result<Piece, Damaged> {
        if self.at == data.len() {
            return Ok(Piece::End);
        }
        let is_framed = data.starts_with(&HEADER[..MAGIC]);
        let (block, rest) = if is_framed { next_block(&data[self.at..])? } else { (data, &[][..]) };
        self.at = data.len() - rest.len();
        let size = snap::raw::decompress_len(block).map_err(|_| Damaged)?;
        require(size <= block.len().saturating_mul(EXPANSION_MAX))?;
        if size == 0 {
            return Ok(Piece::Written(0));
        }
        let written = snap::raw::Decoder::new().decompress(block, workspace.buffer.room(size));
        written.map(Piece::Written).map_err(|_| Damaged)
    }
}

/// Splits off the next compressed block. A header may stand before any block: streams can be written one after the other.
fn next_block(mut rest: &[u8]) -> Result<(&[u8], &[u8]), Damaged> {
    while rest.starts_with(&HEADER[..MAGIC]) {
        rest = rest.get(HEADER.len()..).ok_or(Damaged)?;
    }
    if rest.is_empty() {
        return Ok((&[], &[]));
    }
    let length = u32::from_be_bytes(take(&mut rest)?);
    rest.split_at_checked(length as usize).ok_or(Damaged)
}
