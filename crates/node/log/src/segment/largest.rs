//! The largest timestamp of a segment.
//!
//! The last entry of a complete time index contains it. But a time index may be cut short, or padded with zeros. A
//! timestamp that is too small would make retention delete records early, so the index is checked against the batches.

use super::Segment;
use super::entry::TimeEntry;
use super::scan::{LOOK, REPLAY, Scan};
use crate::home::Home;
use ottla_wire::batch::NO_TIMESTAMP;
use std::io;
use std::sync::atomic::Ordering;

impl Segment {
    /// Returns the largest timestamp, or -1 if there is none. The first call compares the time index with the last
    /// batches of the segment.
    pub(crate) fn max_timestamp(&self, home: &Home) -> io::Result<i64> {
        if let Some(known) = self.known_max_timestamp() {
            return Ok(known);
        }
        let indexed = self.last_time_entry(home)?.timestamp;
        if self.largest_from(home, u32::MAX)? > indexed {
            self.confirm_max_timestamp(home)?;
        }
        Ok(self.max_timestamp.fetch_max(indexed, Ordering::AcqRel).max(indexed))
    }

    /// Raises the largest timestamp to that of all batches after the last entry of the time index. If timestamps do not
    /// rise with offsets, this may read all headers of the segment, once.
    pub(crate) fn confirm_max_timestamp(&self, home: &Home) -> io::Result<()> {
        if self.timestamp_confirmed.load(Ordering::Acquire) {
            return Ok(());
        }
        let last = self.last_time_entry(home)?;
        self.raise_max_timestamp(self.largest_from(home, last.relative)?.max(last.timestamp));
        self.timestamp_confirmed.store(true, Ordering::Release);
        Ok(())
    }

    fn last_time_entry(&self, home: &Home) -> io::Result<TimeEntry> {
        let last = self.time_floor(home, |entry| (entry.timestamp, entry.relative) != (0, 0))?;
        Ok(last.unwrap_or(TimeEntry { timestamp: NO_TIMESTAMP, relative: 0 }))
    }

    /// Returns the largest timestamp from the last indexed batch at or before the offset `relative` to the end.
    pub(crate) fn largest_from(&self, home: &Home, relative: u32) -> io::Result<i64> {
        let (from, size) = (self.floor(home, |entry| entry.relative <= relative)?, self.size());
        let file = match self.log_file(home) {
            Ok(file) => file,
            // The segment is empty, or it was deleted meanwhile.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(NO_TIMESTAMP),
            Err(error) => return Err(error),
        };
        let room = if relative == u32::MAX { LOOK } else { REPLAY };
        let mut scan = Scan::new(&*file, from, size, vec![0; room]);
        let mut largest = NO_TIMESTAMP;
        while let Some((_, header)) = scan.next()? {
            largest = largest.max(header.max_timestamp());
        }
        Ok(largest)
    }
}
