//! Gzip members (RFC 1952). The framing is read here, because flate2's reader cannot reuse a context for borrowed data.

use super::piece::{Damaged, Piece, require, take};
use super::workspace::Workspace;
use flate2::{Crc, Decompress, FlushDecompress, Status};
use std::io::{self, Write};

const HAS_HEADER_CRC: u8 = 0x02;
const HAS_EXTRA: u8 = 0x04;
const HAS_NAME: u8 = 0x08;
const HAS_COMMENT: u8 = 0x10;
const RESERVED: u8 = 0xe0;
/// Most bytes of a name or a comment.
const TEXT_BYTES_MAX: usize = 65_535;
/// Bytes that one step decompresses. After each step, zlib copies the last 32 KiB to its window.
const PIECE_BYTES: usize = 128 << 10;

/// Appends `data` as one member.
pub(super) fn compress(data: &[u8], level: Option<i32>, out: &mut Vec<u8>) -> io::Result<()> {
    let level = match level {
        Some(level @ 1..=9) => flate2::Compression::new(level.unsigned_abs()),
        Some(_) | None => flate2::Compression::default(),
    };
    let mut encoder = flate2::write::GzEncoder::new(out, level);
    encoder.write_all(data)?;
    encoder.finish().map(|_| ())
}

/// Reads one or more members, up to the end of the data.
#[derive(Default)]
pub(super) struct Decoder {
    /// Bytes of the data that were read.
    pub(super) at: usize,
    /// The checksum and size of the current member so far; None between members.
    member: Option<Crc>,
}

impl Decoder {
    pub(super) fn step(&mut self, data: &[u8], workspace: &mut Workspace) -> Result<Piece, Damaged> {
        let context = workspace.gzip_decoder.get_or_insert_with(|| Decompress::new(false));
        let mut rest = &data[self.at..];
        let mut crc = match self.member.take() {
            Some(crc) => crc,
            None if rest.is_empty() && self.at > 0 => return Ok(Piece::End),
            None => {
                rest = after_header(rest)?;
                context.reset(false);
                Crc::new()
            }
        };
        let room = workspace.buffer.room(PIECE_BYTES);
        let read_before = context.total_in();
        let written_before = context.total_out();
        let status = context.decompress(rest, room, FlushDecompress::None).map_err(|_| Damaged)?;
        let read = (context.total_in() - read_before) as usize;
        let written = (context.total_out() - written_before) as usize;
        rest = &rest[read..];
        crc.update(&room[..written]);
        if status == Status::StreamEnd {
            require(take(&mut rest)? == crc.sum().to_le_bytes())?;
            require(take(&mut rest)? == crc.amount().to_le_bytes())?;
        } else {
            require(read > 0 || written > 0)?;
            self.member = Some(crc);
        }
        self.at = data.len() - rest.len();
        Ok(Piece::Written(written))
    }
}

/// Validates the header of a member and returns the bytes after it.
fn after_header(member: &[u8]) -> Result<&[u8], Damaged> {
    let mut rest = member;
    let [0x1f, 0x8b, 8, flags, ..] = take::<10>(&mut rest)? else { return Err(Damaged) };
    require(flags & RESERVED == 0)?;
    if flags & HAS_EXTRA != 0 {
        let length = u16::from_le_bytes(take(&mut rest)?);
        rest = rest.get(length.into()..).ok_or(Damaged)?;
    }
    for text in [HAS_NAME, HAS_COMMENT] {
        if flags & text != 0 {
            let length = rest.iter().take(TEXT_BYTES_MAX + 1).position(|byte| *byte == 0).ok_or(Damaged)?;
            rest = &rest[length + 1..];
        }
    }
    if flags & HAS_HEADER_CRC != 0 {
        let mut crc = Crc::new();
        crc.update(&member[..member.len() - rest.len()]);
        require(take(&mut rest)? == (crc.sum() as u16).to_le_bytes())?;
    }
    Ok(rest)
}
