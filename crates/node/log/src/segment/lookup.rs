//! Finds positions in a segment's file by offset, size or timestamp.
//!
//! Index files have no checksums, so an entry counts only if the batch that it names confirms it. A wrong entry makes a lookup
//! longer, and has the segment verified.

use super::entry::{OffsetEntry, TimeEntry, last_where};
use super::scan::{LOOK, Scan, Stop};
use super::{Segment, UNKNOWN};
use crate::dir::names::FileKind;
use crate::home::Home;
use ottla_wire::batch::HEADER_SIZE;
use ottla_wire::ids::Offset;
use std::io;
use std::sync::atomic::Ordering;

/// Entries of the offset index that a lookup tries, before it starts with the first batch.
const ENTRIES_TRIED: usize = 4;

/// Result of a lookup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Found {
    /// A batch begins at this position.
    At(u64),
    /// The segment has no records from there on.
    Behind,
    /// The bytes there are not a batch: the file is damaged, or was truncated during the lookup.
    Damaged(u64),
}

/// Where a read of limited size may end.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct WholeBatches {
    /// End of the first batch.
    pub(crate) first: u64,
    /// End of the last batch within the limit; where the read begins if there is none.
    pub(crate) last: u64,
    /// All records of the batches up to `last` are below this offset.
    pub(crate) next_offset: i64,
}

impl Segment {
    /// Returns the position of the first batch whose last offset is at or after `offset`.
    pub(crate) fn position_of(&self, home: &Home, offset: i64) -> io::Result<Found> {
        let tip = self.tip();
        let relative = match u32::try_from(offset - self.base()) {
            Ok(relative) if relative < tip.end => relative,
            Ok(_) => return Ok(Found::Behind),
            // Compaction may have removed all batches of a segment. The caller continues with the next segment.
            Err(_) if tip.size == 0 => return Ok(Found::Behind),
            Err(_) => return Ok(Found::At(0)),
        };
        if let Some(position) = self.hinted(relative).filter(|position| *position < tip.size) {
            return Ok(Found::At(u64::from(position)));
        }
        let from = self.floor(home, |entry| entry.relative <= relative)?;
        let file = self.log_file(home)?;
        let mut scan = Scan::new(&*file, from, u64::from(tip.size), [0; LOOK]);
        while let Some((at, header)) = scan.next()? {
            if header.last_offset().0 >= offset {
                self.hint(relative, at as u32);
                return Ok(Found::At(at));
            }
        }
        Ok(if scan.stop() == Stop::Bad { Found::Damaged(scan.position()) } else { Found::Behind })
    }

    /// Returns where the batches before `offset` end: at the batch with that offset, at damage, or with the file.
    pub(crate) fn position_or_end(&self, home: &Home, offset: i64) -> io::Result<u64> {
        Ok(match self.position_of(home, offset)? {
            Found::At(position) | Found::Damaged(position) => position,
            Found::Behind => self.size(),
        })
    }

    /// Finds the complete batches that begin at or after `from` and end at or before `limit`. Returns None if the bytes
    /// are not batches.
    pub(crate) fn whole_batches(
        &self,
        home: &Home,
        from: u64,
        limit: u64,
        end: u64,
    ) -> io::Result<Option<WholeBatches>> {
        let floor = self.floor(home, |entry| u64::from(entry.position) <= limit)?;
        let file = self.log_file(home)?;
        let start = floor.max(from);
        let mut first = None;
        if start > from {
            let mut scan = Scan::new(&*file, from, end, [0; HEADER_SIZE]);
            let Some((at, header)) = scan.next()? else { return Ok(None) };
            first = Some(at + header.size() as u64);
        }
        let mut last = start;
        let mut next_offset = i64::MAX;
        let mut scan = Scan::new(&*file, start, end, [0; LOOK]);
        while let Some((at, header)) = scan.next()? {
            let after = at + header.size() as u64;
            first = first.or(Some(after));
            if after > limit {
                // If no batch fits, this is the first batch itself, and a reader may take it although it exceeds the
                // limit.
                next_offset = if last > from { header.offset().0 } else { header.next_offset().0 };
                break;
            }
            last = after;
            self.hint((header.next_offset().0 - self.base()) as u32, after as u32);
        }
        // The batches before a damaged one stay readable.
        let is_readable = scan.stop() == Stop::End || last > start;
        Ok(first.filter(|_| is_readable).map(|first| WholeBatches { first, last, next_offset }))
    }

    /// Position of the last indexed batch for which `before` holds; 0 if there is none.
    pub(crate) fn floor(&self, home: &Home, before: impl Fn(&OffsetEntry) -> bool) -> io::Result<u64> {
        let stored = {
            let tail = self.tail();
            if let Some(entry) = tail.offset_where(&before) {
                return Ok(u64::from(entry.position));
            }
            tail.offsets_stored
        };
        if stored == 0 {
            return Ok(0);
        }
        let Some(file) = self.index_file(home, FileKind::OffsetIndex)? else { return Ok(0) };
        let mut count = if stored == UNKNOWN { (file.len()? / 8) as u32 } else { stored };
        for _ in 0..ENTRIES_TRIED {
            let Some((at, entry)) = last_where::<OffsetEntry>(&*file, count, &before)? else { break };
            if entry.position == 0 || self.confirms_offset(home, entry)? {
                return Ok(u64::from(entry.position));
            }
            self.report_index(home);
            count = at;
        }
        Ok(0)
    }

    /// Returns whether the batch of an entry begins at its position. Apache Kafka may have stored the position of an earlier batch.
    /// Then a second header has to follow the first one.
    fn confirms_offset(&self, home: &Home, entry: OffsetEntry) -> io::Result<bool> {
        let last = self.base() + i64::from(entry.relative);
        let file = self.log_file(home)?;
        let mut scan = Scan::new(&*file, u64::from(entry.position), self.size(), [0; HEADER_SIZE]);
        let mut next = self.base();
        for _ in 0..2 {
            let Some((_, header)) = scan.next()? else { return Ok(false) };
            if header.offset().0 < next || header.last_offset().0 > last {
                return Ok(false);
            }
            if header.last_offset().0 == last {
                break;
            }
            next = header.next_offset().0;
        }
        Ok(true)
    }

    /// Returns whether the batch with the offset of an entry has its timestamp.
    pub(crate) fn confirms_time(&self, home: &Home, entry: TimeEntry) -> io::Result<bool> {
        let Found::At(at) = self.position_of(home, self.base() + i64::from(entry.relative))? else { return Ok(false) };
        let file = self.log_file(home)?;
        let mut scan = Scan::new(&*file, at, self.size(), [0; HEADER_SIZE]);
        Ok(scan.next()?.is_some_and(|(_, header)| header.max_timestamp() == entry.timestamp))
    }

    /// The last entry of the time index for which `before` holds; None also if that entry is wrong.
    pub(crate) fn time_floor(&self, home: &Home, before: impl Fn(&TimeEntry) -> bool) -> io::Result<Option<TimeEntry>> {
        let stored = {
            let tail = self.tail();
            if let Some(entry) = tail.time_where(&before) {
                return Ok(Some(entry));
            }
            tail.times_stored
        };
        if stored == 0 {
            return Ok(None);
        }
        let Some(file) = self.index_file(home, FileKind::TimeIndex)? else { return Ok(None) };
        let stored = if stored == UNKNOWN { (file.len()? / 12) as u32 } else { stored };
        let Some((_, entry)) = last_where::<TimeEntry>(&*file, stored, before)? else { return Ok(None) };
        if self.confirms_time(home, entry)? {
            return Ok(Some(entry));
        }
        self.report_index(home);
        Ok(None)
    }

    fn report_index(&self, home: &Home) {
        if !self.is_index_reported.swap(true, Ordering::Relaxed) {
            home.report_damage(Offset(self.base()));
        }
    }

    /// Has the next lookups read the offset index and the time index anew, after their files were replaced.
    pub(crate) fn reopen_indexes(&self) {
        self.close_files();
        self.is_index_reported.store(false, Ordering::Relaxed);
    }
}
