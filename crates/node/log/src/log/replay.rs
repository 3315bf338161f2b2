//! Rebuilds producer state and leader epochs from producer snapshots and batch headers.

use super::Log;
use super::epoch_check::BatchEpochs;
use super::header_epochs::HeaderEpochs;
use crate::dir::names::FileKind;
use crate::epochs::Epochs;
use crate::producers::snapshot::{self, SnapshotError};
use crate::producers::{Facts, Producers};
use crate::segment::Segment;
use crate::segment::aborted::AbortedTransaction;
use crate::segment::lookup::Found;
use crate::segment::scan::{REPLAY, Scan, Stop};
use crate::view::marker_at;
use ottla_host::{File, WallClock};
use ottla_wire::batch::{HEADER_SIZE, StoredHeader};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;

/// Data of one batch header that a replay needs.
struct Step {
    facts: Facts,
    base: i64,
    next: i64,
    epoch: LeaderEpoch,
    at: u64,
    size: usize,
}

/// Returns the offsets of the producer snapshots among a directory's file names, in ascending order.
pub(super) fn snapshots_among<'a>(names: impl Iterator<Item = &'a str>) -> Vec<i64> {
    let parsed = names.filter_map(FileKind::parse);
    let mut offsets: Vec<i64> =
        parsed.filter(|(_, kind)| *kind == FileKind::Snapshot).map(|(offset, _)| offset).collect();
    offsets.sort_unstable();
    offsets
}

impl Log {
    /// Rebuilds producer state and epochs from the newest snapshot at or below the end.
    pub(super) fn reload_producers(&mut self, now: WallClock) -> io::Result<()> {
        let entries = self.home().disk().list(&self.home().path())?;
        let snapshots = snapshots_among(entries.iter().map(|entry| entry.name.as_str()));
        let from = self.load_snapshot(snapshots, self.end(), now)?;
        self.replay(from)
    }

    /// Loads the newest readable snapshot at or below `limit` and removes unreadable ones. Returns the offset where the
    /// replay must start.
    pub(super) fn load_snapshot(&mut self, mut offsets: Vec<i64>, limit: i64, now: WallClock) -> io::Result<i64> {
        self.producers.clear();
        // The replay starts at the first segment, even if the log start is higher: a producer continues the sequence of
        // its last batch, whether or not that batch is still readable.
        let start = self.view.segments().first().map_or_else(|| self.view.start().0, |first| first.base());
        // An older snapshot may have a transaction open whose marker was in a deleted segment.
        offsets.retain(|offset| (start..=limit).contains(offset));
        while let Some(offset) = offsets.pop() {
            let path = self.home().file_path(offset, FileKind::Snapshot);
            let read = match snapshot::read_file(self.home().disk(), &path) {
                Ok(None) => continue,
                Ok(Some(bytes)) => snapshot::read(&bytes, self.expiry_time(now).0, self.config.producer_expiration_ms),
                Err(error) if error.kind() == io::ErrorKind::InvalidData => Err(SnapshotError::TooLarge),
                Err(error) => return Err(error),
            };
            match read {
                Ok(producers) => {
                    self.producers = producers;
                    self.snapshot = offset;
                    return Ok(offset);
                }
                Err(error) => {
                    tracing::warn!(file = %path.display(), %error, "producer snapshot dropped");
                    self.home().disk().remove_file(&path)?;
                    // An older snapshot may have an open transaction whose marker compaction has removed since.
                    if self.config.compact {
                        offsets.clear();
                    }
                }
            }
        }
        self.snapshot = start;
        Ok(start)
    }

    /// Replays the headers from `from` to the end.
    pub(super) fn replay(&mut self, from: i64) -> io::Result<()> {
        let segments = self.view.segments();
        let first = segments.partition_point(|segment| segment.base() <= from).saturating_sub(1);
        let mut headers = HeaderEpochs::after(self.view.epoch_before(Offset(from)));
        for segment in segments.get(first..).unwrap_or_default() {
            if segment.size() > 0 {
                self.replay_segment(segment, from, &mut headers)?;
            }
        }
        self.count_producers();
        if self.producer_count.is_scarce() {
            // The replay has also brought back the producers that had expired.
            self.expire_producers(self.view.log_dir().host().clock.wall());
        }
        self.view.set_unstable(self.producers.first_unstable());
        Ok(())
    }

    /// Returns whether the leader epochs cover the first batch, or it has none because it was written in format 0 or 1.
    pub(super) fn knows_first_epoch(&self) -> io::Result<bool> {
        let segments = self.view.segments();
        let Some(first) = segments.iter().find(|segment| segment.size() > 0) else { return Ok(false) };
        let file = first.log_file(self.home())?;
        let mut scan = Scan::new(&*file, 0, first.size(), [0; HEADER_SIZE]);
        Ok(scan.next()?.is_some_and(|(_, header)| {
            header.leader_epoch() == LeaderEpoch::UNKNOWN || self.view.epoch_of(header.offset()).is_some()
        }))
    }

    /// Rebuilds the leader epochs from the headers of all batches. Each epoch starts at its first batch. If it started in
    /// a gap before that, followers and consumers of an earlier epoch would take their records for lost.
    pub(super) fn replay_epochs(&mut self) -> io::Result<()> {
        let epochs = self.read_batch_epochs()?.epochs;
        self.update_epochs(|known| std::mem::replace(known, epochs.clone()) != epochs);
        Ok(())
    }

    pub(super) fn read_batch_epochs(&self) -> io::Result<BatchEpochs> {
        let mut found = BatchEpochs { epochs: Epochs::default(), is_sound: true, misfits: 0 };
        let mut headers = HeaderEpochs::default();
        for segment in self.view.segments().iter().filter(|segment| segment.size() > 0) {
            let file = segment.log_file(self.home())?;
            let room = usize::try_from(segment.size()).unwrap_or(REPLAY).clamp(64, REPLAY);
            let mut scan = Scan::new(&*file, 0, segment.size(), vec![0; room]);
            while let Some((_, header)) = scan.next()? {
                headers.note(&mut found.epochs, header.leader_epoch(), header.offset());
                found.is_sound &= found.epochs.latest().is_none_or(|latest| latest.epoch == header.leader_epoch());
                found.misfits += usize::from(self.contradicts_epochs(&header));
            }
            found.is_sound &= scan.stop() == Stop::End;
        }
        Ok(found)
    }

    fn replay_segment(&mut self, segment: &Segment, from: i64, headers: &mut HeaderEpochs) -> io::Result<()> {
        let start = match segment.position_of(self.home(), from)? {
            Found::At(position) => position,
            Found::Behind | Found::Damaged(_) => return Ok(()),
        };
        let file = segment.log_file(self.home())?;
        let mut known = segment.unproven_aborted(self.home())?;
        let room = usize::try_from(segment.size() - start).unwrap_or(REPLAY).clamp(64, REPLAY);
        let mut scan = Scan::new(&*file, start, segment.size(), vec![0; room]);
        let mut epochs = self.view.epochs().as_ref().clone();
        let mut changed = false;
        while let Some((at, header)) = scan.next()? {
            // Formats 0 and 1 have neither producers nor leader epochs.
            let StoredHeader::Current(header) = header else { continue };
            let step = Step {
                facts: Facts::of_header(&header, header.max_timestamp()),
                base: header.base_offset().0,
                next: header.next_offset().0,
                epoch: header.leader_epoch(),
                at,
                size: header.size(),
            };
            if step.next <= from {
                continue;
            }
            // A jump that the next batch takes back is a damaged header. Forgetting the producers would let their retries in.
            let falls_back = |next: &StoredHeader<'_>| !headers.changes_cluster(next.leader_epoch());
            if headers.changes_cluster(step.epoch) && !self.has_header_at(Offset(step.next), falls_back) {
                self.producers.forget_idle();
            }
            changed |= headers.note(&mut epochs, step.epoch, Offset(step.base));
            if step.facts.producer_id >= 0 {
                self.replay_producer(segment, &*file, step, &mut known)?;
            }
        }
        if changed {
            self.update_epochs(|known| std::mem::replace(known, epochs.clone()) != epochs);
        }
        Ok(())
    }

    fn replay_producer(
        &mut self,
        segment: &Segment,
        file: &dyn File,
        mut step: Step,
        known: &mut Vec<AbortedTransaction>,
    ) -> io::Result<()> {
        if step.facts.is_control {
            step.facts = marker_at(file, step.at, step.size, step.facts.timestamp)?;
        }
        let Some(completed) = self.producers.apply(&step.facts, step.base) else { return Ok(()) };
        let last_offset = Offset(completed.last_offset);
        if completed.aborted && known.last().is_none_or(|entry| entry.last_offset < last_offset) {
            let entry = self.producers.index_entry(&completed);
            segment.add_aborted(self.home(), entry)?;
            known.push(entry);
        }
        Ok(())
    }

    /// Clears the producer state, for a log without segments.
    pub(super) fn forget_producers(&mut self) {
        self.producers = Producers::default();
    }
}
