//! Loading one segment: finds its last valid batch and adds missing index entries.

use super::Stored;
use crate::dir::names::FileKind;
use crate::home::Home;
use crate::log::Log;
use crate::log::active::{Active, Placed};
use crate::segment::device::FromDevice;
use crate::segment::entry::{Entry, OffsetEntry, TimeEntry, entry_at, last_where};
use crate::segment::scan::{REPLAY, Scan};
use crate::segment::tail::Tail;
use crate::segment::{Segment, Tip};
use ottla_host::disk::{Open, read_exact_at};
use ottla_host::planted::{self, Bug};
use ottla_host::{File, WallClock};
use ottla_wire::batch::{HEADER_SIZE, StoredHeader};
use std::io;
use std::sync::Arc;

/// How much of a segment is checked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Check {
    /// Only the batch headers after the last index entry, to find the end.
    Nothing,
    /// The batches after the last index entry, including their checksums.
    Tail,
    /// All batches. The indexes are rebuilt.
    All {
        /// Whether to read from the device, because the page cache may be wrong after a failed sync.
        from_device: bool,
    },
}

/// A loaded segment.
pub(super) struct Loaded {
    pub(super) active: Active,
    /// Whether the file ended with bytes that are not valid batches. They were truncated, unless they were kept.
    pub(super) is_damaged: bool,
    /// `Stored::written_end` if invalid bytes were kept. Then `active` describes only the batches before them.
    pub(super) kept_end: Option<i64>,
}

/// Contents of a segment's index files, and the position where the scan must begin.
struct Indexed {
    tail: Tail,
    from: u64,
    last_time: TimeEntry,
    /// The only entry of the time index if the offset index is empty. The scan has yet to confirm it.
    only_time: Option<TimeEntry>,
}

const NO_TIME: TimeEntry = TimeEntry { timestamp: -1, relative: 0 };

impl Log {
    /// Loads a segment as the active one. Truncates its file and indexes after the last valid batch. If the
    /// segment has a `written_end`, damaged records stay in the file.
    pub(super) fn load_segment(&self, stored: Stored, check: Check, now: WallClock) -> io::Result<Loaded> {
        let Stored { base, size, .. } = stored;
        let home = self.home();
        let placeholder = Segment::stored(base, Tip { end: u32::MAX, size: size as u32 }, Tail::default());
        let whole = matches!(check, Check::All { .. });
        let indexed = match whole {
            true => drop_indexes(&placeholder, home)?,
            false => confirm_last_time(&placeholder, home, read_indexes(&placeholder, home, size)?)?,
        };
        let segment = Arc::new(Segment::stored(base, Tip { end: 0, size: 0 }, indexed.tail));
        segment.raise_max_timestamp(indexed.last_time.timestamp);
        let mut active = Active::new(Arc::clone(&segment), now);
        active.largest = indexed.last_time;
        active.last_time_entry = indexed.last_time.timestamp;
        active.written_back = size;
        active.snapshot_size = size;
        if size == 0 {
            drop_indexes(&segment, home)?;
            return Ok(Loaded { active, is_damaged: false, kept_end: None });
        }
        let cached = placeholder.log_file(home)?;
        let device = match check {
            Check::All { from_device: true } => {
                Some(FromDevice(home.disk().open(&home.file_path(base, FileKind::Log), Open::Durable)?))
            }
            _ => None,
        };
        let file = device.as_ref().map_or(&*cached, |device| device as &dyn File);
        if indexed.from > 0 && timestamp_at(file, indexed.from, size)? > indexed.last_time.timestamp {
            // The time index does not cover the last indexed batch, so it was cut short. Rebuild both indexes.
            drop_indexes(&segment, home)?;
            return self.load_segment(stored, check, now);
        }
        let mut only_time = indexed.only_time;
        let good = self.walk((&mut active, &mut only_time), file, (indexed.from, stored), check)?;
        if only_time.is_some() {
            drop_indexes(&segment, home)?;
        }
        if good == indexed.from && indexed.from > 0 {
            // Even the last indexed batch is invalid, so the index cannot be trusted. Check the whole segment.
            return self.load_segment(stored, Check::All { from_device: false }, now);
        }
        // This header may not be verified. A damaged time in the future would keep the segment from retention and the scrub.
        active.first_timestamp = timestamp_at(file, 0, size)?.min(now.0);
        if let Some(device) = &device {
            // Correct the page cache before the file is truncated. Otherwise the last page would be written back with
            // the wrong contents of the page cache.
            device.correct(&*cached, good)?;
        }
        // If the valid batches reach the known end, the bytes after them were never records.
        let kept_end = stored.written_end.filter(|end| good < size && (*end != segment.end() || *end == 0));
        if good < size && kept_end.is_none() {
            tracing::warn!(
                partition = %self.view.name(), segment = base, first_offset = segment.end(), position = good,
                bytes = size - good, "segment truncated after its last valid batch"
            );
        }
        // After a failed sync, the kernel may wrongly consider the file length written. Setting the length again makes
        // the next sync write it.
        if (good < size || device.is_some()) && kept_end.is_none() {
            self.shorten_file(cached.clone(), good)?;
        }
        Ok(Loaded { active, is_damaged: good < size, kept_end })
    }

    /// Like `load_segment`, for a segment that is known to end at a batch boundary.
    pub(in crate::log) fn reload_segment(&self, base: i64, size: u64, now: WallClock) -> io::Result<Active> {
        let stored = Stored { base, size, next_base: i64::MAX, written_end: None };
        self.load_segment(stored, Check::Nothing, now).map(|loaded| loaded.active)
    }

    /// Scans the batches from position `from`, adds them to the indexes and publishes the end. Returns the position
    /// after the last valid batch.
    fn walk(
        &self,
        (active, only_time): (&mut Active, &mut Option<TimeEntry>),
        file: &dyn File,
        (from, stored): (u64, Stored),
        check: Check,
    ) -> io::Result<u64> {
        let interval = u64::from(self.config.index_interval_bytes);
        let mut end = active.segment.base();
        let mut good = from;
        let mut bytes = Vec::new();
        let room = usize::try_from(stored.size - from).unwrap_or(REPLAY).clamp(HEADER_SIZE, REPLAY);
        let mut scan = Scan::new(file, from, stored.size, vec![0; room]);
        while let Some((position, header)) = scan.next()? {
            let (last_offset, max_timestamp) = (header.last_offset().0, header.max_timestamp());
            let size = header.size();
            let in_order = header.offset().0 >= end && last_offset < stored.next_base;
            if !in_order || i32::try_from(last_offset - active.segment.base()).is_err() {
                break;
            }
            // A damaged magic can make a batch look like an old message, so its checksum is always checked.
            let is_checked = check != Check::Nothing || matches!(header, StoredHeader::Legacy(_));
            if is_checked && !planted::active(Bug::TrustedTail) {
                bytes.resize(size, 0);
                read_exact_at(file, &mut bytes, position)?;
                if header.verify(&bytes).is_err() {
                    break;
                }
            }
            active.index(&Placed { position, size: size as u64, last_offset, max_timestamp }, interval);
            *only_time = only_time.filter(|entry| !active.adopt_time(*entry));
            if active.tail_is_full() {
                if only_time.take().is_some() {
                    drop_indexes(&active.segment, self.home())?;
                }
                active.store_tail(self.home())?;
            }
            end = last_offset + 1;
            good = position + size as u64;
        }
        let relative = (end - active.segment.base()) as u32;
        active.segment.publish(Tip { end: relative, size: good as u32 });
        Ok(good)
    }
}

/// Returns the largest timestamp of the batch at `position`, or -1 if there is no complete batch.
pub(in crate::log) fn timestamp_at(file: &dyn File, position: u64, size: u64) -> io::Result<i64> {
    let mut scan = Scan::new(file, position, size, [0; HEADER_SIZE]);
    Ok(scan.next()?.map_or(-1, |(_, header)| header.max_timestamp()))
}

fn drop_indexes(segment: &Segment, home: &Home) -> io::Result<Indexed> {
    for kind in [FileKind::OffsetIndex, FileKind::TimeIndex] {
        if let Some(file) = segment.index_file(home, kind)? {
            file.clear()?;
        }
    }
    Ok(Indexed { tail: Tail::default(), from: 0, last_time: NO_TIME, only_time: None })
}

/// Empties the transaction index of a segment that was not synced. The file may be damaged or refer to records that no
/// longer exist. The replay of the segment rebuilds it.
pub(super) fn drop_aborted(base: i64, home: &Home) -> io::Result<()> {
    match home.disk().open(&home.file_path(base, FileKind::TransactionIndex), Open::Write) {
        Ok(file) => file.clear(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(error),
    }
}

/// Reads the indexes of a segment whose offset index is empty. The time index may have one entry, written when the log
/// was closed. The entry is kept if the scan finds its batch.
fn short_indexes(segment: &Segment, home: &Home) -> io::Result<Indexed> {
    match segment.index_file(home, FileKind::TimeIndex)? {
        Some(file) if file.len()? == TimeEntry::SIZE as u64 => {
            let only_time = Some(entry_at::<TimeEntry>(&*file, 0)?);
            Ok(Indexed { tail: Tail::default(), from: 0, last_time: NO_TIME, only_time })
        }
        Some(_) | None => drop_indexes(segment, home),
    }
}

/// Reads the ends of the index files and truncates invalid entries: the zeros that a killed Kafka leaves after the last
/// entry, and entries beyond `size`.
fn read_indexes(segment: &Segment, home: &Home, size: u64) -> io::Result<Indexed> {
    let offsets = segment.index_file(home, FileKind::OffsetIndex)?;
    let last = match &offsets {
        Some(file) => {
            let inside = |entry: &OffsetEntry| entry.position > 0 && u64::from(entry.position) < size;
            valid_prefix::<OffsetEntry>(&**file, inside)?
        }
        None => None,
    };
    let Some((offset_count, last)) = last else {
        return short_indexes(segment, home);
    };
    let from = u64::from(last.position);
    let mut indexed = Indexed { tail: Tail::default(), from, last_time: NO_TIME, only_time: None };
    indexed.tail.offsets_stored = offset_count;
    if let Some(file) = segment.index_file(home, FileKind::TimeIndex)? {
        let inside = |entry: &TimeEntry| (entry.timestamp, entry.relative) != (0, 0) && entry.relative <= last.relative;
        if let Some((count, entry)) = valid_prefix::<TimeEntry>(&*file, inside)? {
            indexed.tail.times_stored = count;
            indexed.last_time = entry;
        }
    }
    Ok(indexed)
}

/// Corrects the largest timestamp if the last entry of the time index is damaged. A wrong one would mislead retention.
fn confirm_last_time(segment: &Segment, home: &Home, mut indexed: Indexed) -> io::Result<Indexed> {
    if indexed.last_time == NO_TIME {
        return Ok(indexed);
    }
    segment.tail_mut().offsets_stored = indexed.tail.offsets_stored;
    if !segment.confirms_time(home, indexed.last_time)? {
        indexed.last_time.timestamp = segment.largest_from(home, 0)?.max(segment.largest_from(home, u32::MAX)?);
    }
    Ok(indexed)
}

/// Truncates an index file after its last valid entry. Returns the number of entries and the last one. All valid
/// entries come before the invalid ones.
fn valid_prefix<E: Entry>(file: &dyn File, fits: impl Fn(&E) -> bool) -> io::Result<Option<(u32, E)>> {
    let len = file.len()?;
    let count = (len / E::SIZE as u64) as u32;
    let last = match count.checked_sub(1) {
        Some(last) => match entry_at::<E>(file, last)? {
            entry if fits(&entry) => Some((last, entry)),
            _ => last_where::<E>(file, count, fits)?,
        },
        None => None,
    };
    let kept = last.as_ref().map_or(0, |(at, _)| at + 1);
    if len != u64::from(kept) * E::SIZE as u64 {
        file.set_len(u64::from(kept) * E::SIZE as u64)?;
    }
    Ok(last.map(|(at, entry)| (at + 1, entry)))
}
