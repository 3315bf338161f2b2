//! Zstandard frames (RFC 8878).

use super::piece::{Damaged, Piece, require};
use super::workspace::{KEPT_BYTES_MAX, Workspace};
use std::io;
use zstd::zstd_safe::{self, CParameter, InBuffer, OutBuffer, ResetDirective};

/// Kafka's default level.
const LEVEL: i32 = 3;
/// Bytes that one step takes from the context's window.
const PIECE_BYTES: usize = 16 << 10;
/// Position of a frame's flags, and the flag that its window is its whole content.
const FLAGS_AT: usize = 4;
const SINGLE_SEGMENT: u8 = 0x20;

/// Appends `data` as one frame.
pub(super) fn compress(
    data: &[u8],
    level: Option<i32>,
    workspace: &mut Workspace,
    out: &mut Vec<u8>,
) -> io::Result<()> {
    let context = workspace.zstd_encoder.get_or_insert_default();
    context.reset(ResetDirective::SessionAndParameters).map_err(coded)?;
    context.set_parameter(CParameter::CompressionLevel(level.unwrap_or(LEVEL))).map_err(coded)?;
    let room = workspace.buffer.room(zstd_safe::compress_bound(data.len()));
    let written = context.compress2(room, data).map_err(coded)?;
    out.extend_from_slice(&room[..written]);
    Ok(())
}

fn coded(code: usize) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, zstd_safe::get_error_name(code))
}

/// Reads one or more frames, up to the end of the data.
#[derive(Default)]
pub(super) struct Decoder {
    /// Bytes of the data that were read.
    pub(super) at: usize,
    is_in_frame: bool,
}

impl Decoder {
    pub(super) fn step(&mut self, data: &[u8], workspace: &mut Workspace) -> Result<Piece, Damaged> {
        let context = workspace.zstd_decoder.get_or_insert_default();
        let rest = &data[self.at..];
        let mut size = PIECE_BYTES;
        if !self.is_in_frame {
            if rest.is_empty() && self.at > 0 {
                return Ok(Piece::End);
            }
            context.reset(ResetDirective::SessionOnly).map_err(|_| Damaged)?;
            size = size.max(direct_size(rest).unwrap_or(0));
        }
        let mut input = InBuffer::around(rest);
        let mut output = OutBuffer::around(workspace.buffer.room(size));
        self.is_in_frame = context.decompress_stream(&mut output, &mut input).map_err(|_| Damaged)? != 0;
        require(input.pos() > 0 || output.pos() > 0 || !self.is_in_frame)?;
        self.at += input.pos();
        Ok(Piece::Written(output.pos()))
    }
}

/// Returns the content size of a frame that is decompressed in one step. With room for all content, zstd bypasses its
/// window and the limits on it. That is equivalent only if the window is the whole content.
fn direct_size(frame: &[u8]) -> Option<usize> {
    let size = usize::try_from(zstd_safe::get_frame_content_size(frame).ok()??).ok()?;
    (frame.get(FLAGS_AT)? & SINGLE_SEGMENT != 0 && size <= KEPT_BYTES_MAX).then_some(size)
}
