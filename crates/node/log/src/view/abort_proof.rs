//! Proves the transaction index of a segment before a reader gets its entries.
//!
//! The file has no checksum, and one wrong bit would show aborted records. So its first use in a process compares it with the batch
//! headers, from the newest producer snapshot on. Later uses compare it with a digest in memory. If the index and the headers
//! disagree, the checksums of the batches decide which of them is damaged.
//!
//! A segment without that file is taken to have no abort until its next verification. Otherwise the first read after a start
//! would have to read every later segment.

use super::abort_replay::AbortReplay;
use super::{ReadError, View, marker_at};
use crate::producers::Facts;
use crate::segment::aborted::{self, AbortedTransaction};
use crate::segment::scan::{REPLAY, Scan, Stop};
use crate::segment::{Segment, Tip};
use ottla_host::cold;
use ottla_host::disk::read_exact_at;
use ottla_wire::batch::StoredHeader;
use ottla_wire::ids::Offset;
use std::io;
use std::sync::Arc;

impl View {
    /// Returns the aborted transactions of the last of `segments`, which begin with the first segment of the log.
    pub(crate) fn aborted_in(&self, segments: &[Arc<Segment>]) -> Result<Vec<AbortedTransaction>, ReadError> {
        let Some(segment) = segments.last() else { return Ok(Vec::new()) };
        if !segment.has_aborted_index(self.home())? {
            return Ok(Vec::new());
        }
        if let Some(entries) = segment.proven_aborted(self.home())? {
            return Ok(entries);
        }
        if !cold::may_wait() {
            return Err(cold::miss().into());
        }
        let proven = self.prove_aborted(segments);
        match &proven {
            Ok(_) if segment.has_rebuilt_aborted() => self.report_damage(Offset(segment.base())),
            Err(ReadError::Damaged { segment, .. }) => self.report_damage(*segment),
            Ok(_) | Err(_) => {}
        }
        proven
    }

    /// Like [`View::aborted_in`], also for a segment without the file. Call it on a thread that may wait.
    pub(crate) fn prove_aborted(&self, segments: &[Arc<Segment>]) -> Result<Vec<AbortedTransaction>, ReadError> {
        let Some(segment) = segments.last() else { return Ok(Vec::new()) };
        let mut damaged_at = segment.lock_abort_proof();
        if let Some(entries) = segment.proven_aborted(self.home())? {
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
        let (first, snapshot) = self.newest_snapshot(segments)?;
        if let Some(producers) = snapshot {
            replay.resume(segments[first].base(), &producers);
        }
        let parts: Vec<_> = segments[first..].iter().map(|segment| (segment, segment.tip())).collect();
        let mut end = own.base();
        for (segment, tip) in &parts {
            end = self.replay_aborts(&mut replay, segment, *tip)?;
        }
        let entries = replay.finish();
        let is_file_right = aborted::serialize(&entries) == stored;
        if !is_file_right {
            parts.iter().try_for_each(|(segment, tip)| self.verify_checksums(segment, *tip))?;
        }
        Ok(own.accept_aborted(entries, end, is_file_right))
    }

    /// Replays a segment up to `tip`, and returns the offset there.
    fn replay_aborts(&self, replay: &mut AbortReplay, segment: &Segment, tip: Tip) -> Result<i64, ReadError> {
        let end = segment.base() + i64::from(tip.end);
        let mut next = segment.base();
        if tip.size > 0 {
            let file = segment.log_file(self.home())?;
            let mut scan = Scan::new(&*file, 0, tip.size.into(), vec![0; REPLAY.min(tip.size as usize)]);
            while let Some((at, header)) = scan.next()? {
                let offset = header.offset().0;
                if offset < next || header.last_offset().0 >= end {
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
