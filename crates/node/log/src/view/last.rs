//! The last batch of a log, by which a mirror recognizes its source.

use super::View;
use ottla_host::WallClock;
use ottla_host::disk::read_exact_at;
use ottla_wire::batch::HEADER_SIZE;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;

/// The last batch of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LastBatch {
    /// Its first bytes. They are a header unless it has format 0 or 1.
    pub header: [u8; HEADER_SIZE],
    /// When its segment was last written here.
    pub written_at: WallClock,
}

impl View {
    /// Returns the leader epoch of the record before `offset`, if known.
    pub(crate) fn epoch_before(&self, offset: Offset) -> Option<LeaderEpoch> {
        self.epochs().of_offset(offset.plus(-1))
    }

    /// Returns the batch that ends the log, or None if it is deleted, remote or too short for a header. This reads files.
    pub fn last_batch(&self) -> io::Result<Option<LastBatch>> {
        let end = self.end();
        let Ok(slice) = self.read(end.plus(-1), end, 1, true) else { return Ok(None) };
        let segments = self.segments();
        let segment = segments.iter().rev().find(|segment| segment.base() < end.0);
        let (Some(file), Some(segment), true) = (&slice.file, segment, slice.length as usize >= HEADER_SIZE) else {
            return Ok(None);
        };
        let mut header = [0; HEADER_SIZE];
        read_exact_at(&**file, &mut header, slice.position)?;
        Ok(Some(LastBatch { header, written_at: WallClock(self.modified(segment.base())?) }))
    }
}
