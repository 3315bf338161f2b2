//! Proves the transaction index of a segment before a reader gets its entries.
//!
//! The file has no checksum, and one wrong bit would show aborted records. So its first use in a process compares it with the batch
//! headers, from the newest producer snapshot on. Later uses compare it with a digest in memory. If the index and the headers
//! disagree, the checksums of the batches decide which of them is damaged.
//!
//! Most consumers read near the end of a log, and must not wait for a whole segment after each start. They need only the entries
//! whose markers follow their offset, and the batches from there on prove those.
//!
//! A segment without that file is taken to have no abort until its next verification. Otherwise the first read after a start
//! would have to read every later segment.

use super::abort_replay::AbortReplay;
use super::{ReadError, View, marker_at};
use crate::producers::Facts;
use crate::segment::aborted::{self, AbortedTransaction};
use crate::segment::lookup::Found;
use crate::segment::scan::{REPLAY, Scan, Stop, is_unreadable, lies_within};
use crate::segment::{Segment, Tip};
use ottla_host::cold;
use ottla_host::disk::read_exact_at;
use ottla_wire::batch::{HEADER_SIZE, StoredHeader};
use ottla_wire::ids::Offset;
use std::io;
use std::sync::Arc;

impl View {
    /// Returns the aborted transactions of the last of `segments`, for a reader from `start` on. `segments` begin with the first
    /// segment of the log.
    pub(crate) fn aborted_in(
        &self,
        segments: &[Arc<Segment>],
        start: i64,
    ) -> Result<Vec<AbortedTransaction>, ReadError> {
        let Some(segment) = segments.last() else { return Ok(Vec::new()) };
        if !segment.has_aborted_index(self.home())? {
            return Ok(Vec::new());
        }
        if let Some(entries) = segment.proven_aborted(self.home(), start)? {
            return Ok(entries);
        }
        if !cold::may_wait() {
            return Err(cold::miss().into());
        }
        let recent = self.prove_recent_aborted(segment, start).transpose();
        let proven = recent.unwrap_or_else(|| self.prove_aborted(segments));
        match &proven {
            Ok(_) if segment.has_rebuilt_aborted() => self.report_damage(Offset(segment.base())),
            Err(ReadError::Damaged { segment, .. }) => self.report_damage(*segment),
            Err(ReadError::Io(error)) if is_unreadable(error) => self.report_damage(Offset(segment.base())),
            Ok(_) | Err(_) => {}
        }
        proven
    }

    /// Proves the entries for a reader from `start` on by the end of the segment. Returns None if that takes the whole segment.
    fn prove_recent_aborted(
        &self,
        segment: &Segment,
        start: i64,
    ) -> Result<Option<Vec<AbortedTransaction>>, ReadError> {
        let damaged_at = segment.lock_abort_proof();
        if let Some(entries) = segment.proven_aborted(self.home(), start)? {
            return Ok(Some(entries));
        }
        let mut stored = aborted::parse(&segment.stored_aborted(self.home())?);
        let tip = segment.tip();
        let end = segment.base() + i64::from(tip.end);
        // Twice the reader's distance bounds the work for readers that begin ever earlier. One that has skipped damage goes on.
        let from = if damaged_at.is_some() { start } else { start - (end - start) };
        if from <= segment.base() {
            return Ok(None);
        }
        let Found::At(position) = segment.position_of(self.home(), from)? else { return Ok(None) };
        if damaged_at.is_some_and(|damaged| damaged >= position) {
            return Ok(None);
        }
        stored.retain(|entry| entry.last_offset.0 >= from);
        let mut replay = AbortReplay::new(from, &stored);
        match self.replay_aborts(&mut replay, segment, position, tip) {
            Err(ReadError::Damaged { .. }) => Ok(None),
            Err(error) => Err(error),
            Ok(_) => Ok((replay.finish() == stored).then(|| segment.accept_recent_aborted(stored, from..end))),
        }
    }

    /// Returns all aborted transactions of the last of `segments`, also if it lacks the file. Call it on a thread that may wait.
    pub(crate) fn prove_aborted(&self, segments: &[Arc<Segment>]) -> Result<Vec<AbortedTransaction>, ReadError> {
        let Some(segment) = segments.last() else { return Ok(Vec::new()) };
        let mut damaged_at = segment.lock_abort_proof();
        if let Some(entries) = segment.proven_aborted(self.home(), segment.base())? {
            return Ok(entries);
        }
        if let Some(position) = *damaged_at {
            return Err(damage(segment, position));
        }
        let proven = self.compare_aborted(segments, segment);
        if let Err(ReadError::Damaged { segment: base, position }) = &proven
            && base.0 == segment.base()
        {
            *damaged_at = Some(*position);
        }
        proven
    }

    fn compare_aborted(&self, segments: &[Arc<Segment>], own: &Segment) -> Result<Vec<AbortedTransaction>, ReadError> {
        // A marker is readable before its entry is written, so the tips cover all stored entries.
        let stored = own.stored_aborted(self.home())?;
        let mut replay = AbortReplay::new(own.base(), &aborted::parse(&stored));
        let first = self.resume_aborts(&mut replay, segments)?;
        let parts: Vec<_> = segments[first..].iter().map(|segment| (segment, segment.tip())).collect();
        let mut end = own.base();
        for (segment, tip) in &parts {
            end = self.replay_aborts(&mut replay, segment, 0, *tip)?;
        }
        let entries = replay.finish();
        let is_file_right = aborted::serialize(&entries) == stored;
        if !is_file_right {
            parts.iter().try_for_each(|(segment, tip)| self.verify_checksums(segment, *tip))?;
        }
        Ok(own.accept_aborted(entries, end, is_file_right))
    }

    /// Gives the replay the newest producer snapshot, and returns the index of the first segment that it has to pass.
    fn resume_aborts(&self, replay: &mut AbortReplay, segments: &[Arc<Segment>]) -> io::Result<usize> {
        let (mut first_segment, Some(producers)) = self.newest_snapshot(segments)? else { return Ok(0) };
        replay.resume(segments[first_segment].base());
        for (id, first) in producers.iter().filter_map(|(id, producer)| Some((id, producer.open_transaction?))) {
            let holder = segments.iter().rposition(|segment| segment.base() <= first);
            if holder.map_or(Ok(self.has_remote_records()), |at| self.has_batch(&segments[at], first))? {
                replay.add_open(id, first);
            } else {
                replay.add_cleaned(id, first);
                first_segment = first_segment.min(holder.unwrap_or(0));
            }
        }
        Ok(first_segment)
    }

    /// Returns false only if the segment shows a gap at `offset`.
    fn has_batch(&self, segment: &Segment, offset: i64) -> io::Result<bool> {
        let position = match segment.position_of(self.home(), offset)? {
            Found::At(position) => position,
            Found::Behind => return Ok(false),
            Found::Damaged(_) => return Ok(true),
        };
        let file = segment.log_file(self.home())?;
        let mut scan = Scan::new(&*file, position, segment.size(), [0; HEADER_SIZE]);
        Ok(scan.next()?.is_none_or(|(_, header)| header.offset().0 <= offset))
    }

    /// Replays a segment from the byte `position` to `tip`, and returns the offset there.
    fn replay_aborts(
        &self,
        replay: &mut AbortReplay,
        segment: &Segment,
        position: u64,
        tip: Tip,
    ) -> Result<i64, ReadError> {
        let end = segment.base() + i64::from(tip.end);
        let mut next = segment.base();
        if tip.size > 0 {
            let file = segment.log_file(self.home())?;
            let mut scan = Scan::new(&*file, position, tip.size.into(), vec![0; REPLAY.min(tip.size as usize)]);
            while let Some((at, header)) = scan.next()? {
                let offset = header.offset().0;
                if !lies_within(&header, next..end) {
                    return Err(damage(segment, at));
                }
                replay.pass_gap(next..offset);
                next = header.next_offset().0;
                let StoredHeader::Current(header) = header else { continue };
                if header.is_control() {
                    match marker_at(&*file, at, header.size(), 0) {
                        Err(error) if error.kind() == io::ErrorKind::InvalidData => return Err(damage(segment, at)),
                        facts => replay.pass_batch(&facts?, offset),
                    }
                } else if header.is_transactional() {
                    replay.pass_batch(&Facts::of_header(&header, 0), offset);
                }
            }
            if scan.stop() == Stop::Bad {
                return Err(damage(segment, scan.position()));
            }
        }
        replay.pass_gap(next..end);
        Ok(end)
    }

    /// Verifies batches whose lengths a replay has confirmed.
    fn verify_checksums(&self, segment: &Segment, tip: Tip) -> Result<(), ReadError> {
        if tip.size == 0 {
            return Ok(());
        }
        let file = segment.log_file(self.home())?;
        let mut scan = Scan::new(&*file, 0, tip.size.into(), vec![0; REPLAY.min(tip.size as usize)]);
        let mut bytes = Vec::new();
        while let Some((at, header)) = scan.next()? {
            bytes.resize(header.size(), 0);
            read_exact_at(&*file, &mut bytes, at)?;
            header.verify(&bytes).map_err(|_| damage(segment, at))?;
        }
        Ok(())
    }
}

fn damage(segment: &Segment, position: u64) -> ReadError {
    ReadError::Damaged { segment: Offset(segment.base()), position }
}
