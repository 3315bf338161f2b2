//! LZ4 frames as Kafka writes them (independent blocks of 64 KB, no checksums) and accepts them.
//!
//! lz4_flex encodes and decodes the blocks, in safe code. Its own frames copy each block twice and allocate for each frame.

use super::piece::{Damaged, Piece, require, take};
use super::workspace::Workspace;
use lz4_flex::block::{CompressTable, compress_into_with_table, decompress_into, get_maximum_output_size};
use std::hash::Hasher;
use twox_hash::XxHash32;

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4d, 0x18];
/// Flags, block size and header checksum of Kafka's Java client.
const DESCRIPTOR: [u8; 3] = [0x60, 0x40, 0x82];
/// Bit of a block's length that says the block is stored as it is.
const STORED: u32 = 0x8000_0000;
const BLOCK_BYTES: usize = 64 << 10;
const END_MARK: [u8; 4] = [0; 4];

const HAS_BLOCK_CHECKSUMS: u8 = 0x10;
const HAS_CONTENT_SIZE: u8 = 0x08;
const HAS_CONTENT_CHECKSUM: u8 = 0x04;
/// The other flags must say version 1, independent blocks and no dictionary, as in Kafka.
const REQUIRED_FLAGS: u8 = 0x60;

/// Appends `data` as one frame.
pub(super) fn compress(data: &[u8], workspace: &mut Workspace, out: &mut Vec<u8>) {
    out.extend_from_slice(&MAGIC);
    out.extend_from_slice(&DESCRIPTOR);
    // A small table would grow with the first full block, and equal data would then give other bytes.
    let table = workspace.lz4_table.get_or_insert_with(CompressTable::large);
    for content in data.chunks(BLOCK_BYTES) {
        let room = workspace.buffer.room(get_maximum_output_size(content.len()));
        let length = compress_into_with_table(content, room, table).expect("the room has the largest size of a block");
        if length < content.len() {
            out.extend_from_slice(&(length as u32).to_le_bytes());
            out.extend_from_slice(&room[..length]);
        } else {
            out.extend_from_slice(&(content.len() as u32 | STORED).to_le_bytes());
            out.extend_from_slice(content);
        }
    }
    out.extend_from_slice(&END_MARK);
}

/// Reads the frame that the data starts with. As in Kafka, it must have its end mark, and later bytes are ignored.
pub(super) struct Decoder {
    /// Bytes of the data that were read.
    pub(super) at: usize,
    block_bytes_max: usize,
    has_block_checksums: bool,
    /// The decompressed size according to the header.
    content_size: Option<u64>,
    content_checksum: Option<XxHash32>,
    /// Bytes decompressed so far.
    total: u64,
    /// Java's reader ends at an empty block, so no content may follow one.
    has_empty_block: bool,
}

impl Decoder {
    /// Validates the header of the frame.
    pub(super) fn new(data: &[u8]) -> Result<Decoder, Damaged> {
        let mut rest = data.strip_prefix(&MAGIC).ok_or(Damaged)?;
        let [flags, block_size] = take(&mut rest)?;
        require(flags & !(HAS_BLOCK_CHECKSUMS | HAS_CONTENT_SIZE | HAS_CONTENT_CHECKSUM) == REQUIRED_FLAGS)?;
        let block_bytes_max = match block_size {
            0x40 => 64 << 10,
            0x50 => 256 << 10,
            0x60 => 1 << 20,
            0x70 => 4 << 20,
            _ => return Err(Damaged),
        };
        let content_size = (flags & HAS_CONTENT_SIZE != 0).then(|| take(&mut rest)).transpose()?;
        let descriptor = &data[MAGIC.len()..data.len() - rest.len()];
        require(take(&mut rest)? == [header_checksum(descriptor)])?;
        Ok(Decoder {
            at: data.len() - rest.len(),
            block_bytes_max,
            has_block_checksums: flags & HAS_BLOCK_CHECKSUMS != 0,
            content_size: content_size.map(u64::from_le_bytes),
            content_checksum: (flags & HAS_CONTENT_CHECKSUM != 0).then(|| XxHash32::with_seed(0)),
            total: 0,
            has_empty_block: false,
        })
    }

    /// Reads one block.
    pub(super) fn step(&mut self, data: &[u8], workspace: &mut Workspace) -> Result<Piece, Damaged> {
        let mut rest = &data[self.at..];
        let word = u32::from_le_bytes(take(&mut rest)?);
        if word == 0 {
            return self.end(rest);
        }
        let start = data.len() - rest.len();
        let block = rest.split_off(..(word & !STORED) as usize).ok_or(Damaged)?;
        require(block.len() <= self.block_bytes_max)?;
        if self.has_block_checksums {
            require(take(&mut rest)? == XxHash32::oneshot(0, block).to_le_bytes())?;
        }
        self.at = data.len() - rest.len();
        if word & STORED != 0 {
            self.count(block)?;
            return Ok(Piece::Stored(start..start + block.len()));
        }
        let room = workspace.buffer.room(self.block_bytes_max);
        let written = decompress_into(block, room).map_err(|_| Damaged)?;
        self.count(&room[..written])?;
        Ok(Piece::Written(written))
    }

    /// Adds the content of a block to the size and the checksum.
    fn count(&mut self, content: &[u8]) -> Result<(), Damaged> {
        require(content.is_empty() || !self.has_empty_block)?;
        self.has_empty_block = content.is_empty();
        self.total += content.len() as u64;
        if let Some(checksum) = &mut self.content_checksum {
            checksum.write(content);
        }
        Ok(())
    }

    fn end(&self, mut rest: &[u8]) -> Result<Piece, Damaged> {
        require(self.content_size.is_none_or(|size| size == self.total))?;
        if let Some(checksum) = &self.content_checksum {
            require(take(&mut rest)? == checksum.finish_32().to_le_bytes())?;
        }
        Ok(Piece::End)
    }
}

/// Returns a copy of `frame` whose header has the checksum that the LZ4 frame format specifies.
pub(crate) fn with_lz4_header_checksum(frame: &[u8]) -> Vec<u8> {
    let mut frame = frame.to_vec();
    let has_content_size = frame.get(MAGIC.len()).is_some_and(|flags| flags & HAS_CONTENT_SIZE != 0);
    let checksum_at = if has_content_size { 14 } else { 6 };
    if let Some([descriptor @ .., checksum]) = frame.get_mut(MAGIC.len()..=checksum_at) {
        *checksum = header_checksum(descriptor);
    }
    frame
}

fn header_checksum(descriptor: &[u8]) -> u8 {
    (XxHash32::oneshot(0, descriptor) >> 8) as u8
}
