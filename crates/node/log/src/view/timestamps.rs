//! Finding records by their timestamps (ListOffsets).

use super::{ReadError, TimestampOffset, View};
use crate::config::LogConfig;
use crate::segment::Segment;
use crate::segment::scan::is_unreadable;
use crate::segment::scan::{Scan, Stop};
use ottla_host::disk::read_exact_at;
use ottla_host::{File, WallClock, cold};
use ottla_wire::batch::{StoredHeader, ValidBatch};
use ottla_wire::ids::Offset;
use std::io;
use std::sync::Arc;

/// Bytes that a search reads at a time. Its pages are often on the disk, and so few bytes rarely lie in two.
const TIME_LOOK: usize = 512;

impl View {
    /// Returns the first record at or after the log start whose timestamp is at least `timestamp`. The caller checks
    /// whether consumers may see it. This may read and decompress a batch, and wait for the disk.
    pub fn offset_for_timestamp(&self, timestamp: i64) -> Result<Option<TimestampOffset>, ReadError> {
        for segment in self.segments().iter() {
            if segment.size() == 0 || segment.max_timestamp(self.home())? < timestamp {
                continue;
            }
            let found = self.search(segment, timestamp)?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// Returns the first record with the largest timestamp, or None if no record has a timestamp.
    pub fn offset_of_max_timestamp(&self) -> Result<Option<TimestampOffset>, ReadError> {
        let mut largest: Option<(i64, Arc<Segment>)> = None;
        for segment in self.segments().iter() {
            let timestamp = segment.max_timestamp(self.home())?;
            if timestamp >= 0 && largest.as_ref().is_none_or(|(known, _)| timestamp > *known) {
                largest = Some((timestamp, Arc::clone(segment)));
            }
        }
        match largest {
            Some((timestamp, segment)) => self.search(&segment, timestamp),
            None => Ok(None),
        }
    }

    /// Checks the largest timestamps of the segments that `retention.ms` would delete against their batches. Call it
    /// before retention is planned, without holding the log's writer, because it may read whole segments.
    pub fn confirm_expired(&self, config: &LogConfig, now: WallClock) -> io::Result<()> {
        if !config.delete || config.retention_ms < 0 {
            return Ok(());
        }
        let expired = 0..self.log_dir().host().expiry_time_at(now).0.saturating_sub(config.retention_ms);
        for segment in self.segments().iter() {
            let confirmed = match segment.max_timestamp(self.home()) {
                Ok(largest) if expired.contains(&largest) => segment.confirm_max_timestamp(self.home()),
                other => other.map(drop),
            };
            // A truncation may shorten the files of a segment while they are read.
            if segment.is_valid(u64::MAX) {
                confirmed?;
            }
        }
        Ok(())
    }

    /// Returns the first record of a segment that is at or after the log start and has at least this timestamp.
    fn search(&self, segment: &Segment, timestamp: i64) -> Result<Option<TimestampOffset>, ReadError> {
        let start = self.start();
        let before = segment.time_floor(self.home(), |entry| entry.timestamp < timestamp)?;
        let relative = before.map_or(0, |entry| entry.relative);
        let from_start = u32::try_from(start.0 - segment.base()).unwrap_or(0);
        let from = segment.floor(self.home(), |entry| entry.relative <= relative.max(from_start))?;
        let file = segment.log_file(self.home())?;
        let end = segment.size();
        let mut scan = Scan::new(&*file, from, end, [0; TIME_LOOK]);
        let mut bytes = Vec::new();
        while let Some((at, header)) = scan.next()? {
            if header.max_timestamp() < timestamp || header.last_offset() < start {
                if at == from {
                    // The index names the batch before the wanted one. A similar size lets one read bring header and records.
                    let size = header.size() as u64;
                    load(&*file, at + size, size.min(end - at - size))?;
                }
                continue;
            }
            bytes.resize(header.size(), 0);
            let found = search_batch(&*file, at, &mut bytes, &|offset, time| offset >= start && time >= timestamp);
            if !matches!(found, Ok(None)) {
                return Ok(found.inspect_err(|error| self.report_unreadable(segment, error))?);
            }
        }
        if scan.stop() == Stop::Bad {
            self.report_damage(Offset(segment.base()));
        }
        Ok(None)
    }

    fn report_unreadable(&self, segment: &Segment, error: &io::Error) {
        if error.kind() == io::ErrorKind::InvalidData || is_unreadable(error) {
            self.report_damage(Offset(segment.base()));
        }
    }
}

/// Brings exactly these bytes into the page cache. The kernel would take a plain read behind a cached header for a sequential
/// one, and load far more.
fn load(file: &dyn File, at: u64, length: u64) -> io::Result<()> {
    match (file.is_cached(at, length), cold::may_wait()) {
        (true, _) => Ok(()),
        (false, true) => file.read_ahead(at, length),
        (false, false) => Err(cold::miss()),
    }
}

/// Returns the first matching record of the batch at `at`, whose size is that of `bytes`.
fn search_batch(
    file: &dyn File,
    at: u64,
    bytes: &mut [u8],
    fits: &dyn Fn(Offset, i64) -> bool,
) -> io::Result<Option<TimestampOffset>> {
    load(file, at, bytes.len() as u64)?;
    read_exact_at(file, bytes, at)?;
    let damaged = |error| io::Error::new(io::ErrorKind::InvalidData, error);
    let bytes = StoredHeader::read(bytes).and_then(|header| header.to_current(bytes)).map_err(damaged)?;
    let batch = ValidBatch::trusted(&bytes).map_err(damaged)?;
    let found = batch.find(fits).map_err(damaged)?;
    Ok(found.map(|(offset, timestamp)| TimestampOffset { timestamp, offset, leader_epoch: batch.leader_epoch() }))
}
