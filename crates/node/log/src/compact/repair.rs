//! Builds replacements for damaged segments from the batches of other replicas. They are swapped in like compacted ones.
//!
//! The originals stay until their replacements are complete, verified and synced. The log's end, its
//! leader epochs and its producers do not change, so the replica stays in sync. A gap in the source of a compacted log counts as
//! the work of compaction, because nothing in the files can prove otherwise.

use super::output::{CleanedSegment, Output, remove_leftovers};
use super::work::Group;
use crate::config::LogConfig;
use crate::producers::Facts;
use crate::segment::Segment;
use crate::segment::aborted::AbortedTransaction;
use crate::verify::has_plausible_epoch;
use crate::view::View;
use ottla_host::planted::{self, Bug};
use ottla_wire::batch::{BatchHeader, StoredBatches, ValidBatch};
use ottla_wire::ids::{LeaderEpoch, Offset, ProducerId};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// What a repair replaces.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RepairScope {
    /// One segment of a log that is not compacted. Every offset must arrive with the leader epoch that this log has for it, so each
    /// batch may come from another replica.
    Segment,
    /// All closed segments of a compacted log, from one in-sync replica. Replicas compact at different times, so a part of one log
    /// may have a value whose tombstone the other has purged.
    ///
    /// The source is read twice. A value goes before its tombstone, so equal reads prove that the first one has missed none.
    Prefix,
}

/// The result of [`Repair::take`].
#[derive(Debug)]
pub enum RepairStep {
    /// The repair needs further batches.
    Advanced,
    /// The first batch is missing, damaged or does not fit.
    Refused,
    /// The source was compacted during the repair.
    Outdated,
    /// The replacements are complete.
    Ready(Group),
}

/// A repair of one log. Its methods write to the disk, so call them on a thread that may wait.
#[derive(Debug)]
pub struct Repair {
    view: Arc<View>,
    config: Arc<LogConfig>,
    scope: RepairScope,
    originals: Vec<Arc<Segment>>,
    offsets: Range<Offset>,
    next: Offset,
    /// None during the second read.
    output: Option<Output>,
    finished: Vec<CleanedSegment>,
    /// The first offsets of the open transactions, by producer.
    open: BTreeMap<ProducerId, Offset>,
    /// The hash of the batch headers of this read, and that of the first read.
    hasher: DefaultHasher,
    first_hash: Option<u64>,
}

impl Repair {
    /// `originals` are adjacent, and the next segment begins at `end`.
    pub(crate) fn new(
        view: Arc<View>,
        config: Arc<LogConfig>,
        scope: RepairScope,
        originals: Vec<Arc<Segment>>,
        end: Offset,
    ) -> io::Result<Repair> {
        let base = originals.first().expect("a repair has a damaged segment").base();
        let start = view.start().max(Offset(base));
        remove_leftovers(view.home())?;
        Ok(Repair {
            output: Some(Output::create(view.home(), base)?),
            view,
            config,
            scope,
            originals,
            offsets: start..end,
            next: start,
            finished: Vec::new(),
            open: BTreeMap::new(),
            hasher: DefaultHasher::new(),
            first_hash: None,
        })
    }

    /// Returns the offset from which the repair needs batches.
    #[must_use]
    pub fn needed(&self) -> Offset {
        self.next
    }

    /// Takes the committed batches of a replica from [`Repair::needed`] on, as far as they are intact.
    pub fn take(&mut self, batches: &[u8]) -> io::Result<RepairStep> {
        let mut step = RepairStep::Refused;
        for (stored, bytes) in StoredBatches::new(batches).map_while(Result::ok) {
            let Ok(bytes) = stored.to_current(bytes) else { break };
            let Ok(header) = BatchHeader::read(&bytes) else { break };
            let facts = ValidBatch::trusted(&bytes).and_then(|batch| Facts::of_batch(&batch, header.max_timestamp()));
            if !self.fits(&header) || (facts.is_err() && !planted::active(Bug::UncheckedRepair)) {
                break;
            }
            self.write(&bytes, &header, facts.is_ok_and(|facts| facts.marker.is_some_and(|marker| marker.aborted)))?;
            self.hasher.write(header.bytes());
            self.next = header.next_offset();
            if self.next == self.offsets.end {
                return self.finish_read();
            }
            step = RepairStep::Advanced;
        }
        self.output.as_mut().map(|output| output.write(0)).transpose()?;
        Ok(step)
    }

    /// Returns whether a batch may come next. A read ends only with the last offset, so a damaged offset cannot cut it short.
    fn fits(&self, header: &BatchHeader<'_>) -> bool {
        // The log start may lie within the first batch.
        let lowest = if self.next == self.offsets.start { Offset(self.originals[0].base()) } else { self.next };
        let is_inside = (lowest..=header.last_offset()).contains(&header.base_offset())
            && (self.next..self.offsets.end).contains(&header.last_offset());
        is_inside
            && match self.scope {
                RepairScope::Prefix => has_plausible_epoch(&self.view, header.base_offset(), header.leader_epoch()),
                RepairScope::Segment => {
                    header.base_offset() <= self.next
                        && header.base_offset().plus(header.record_count().into()) == header.next_offset()
                        && self.view.epoch_of(header.last_offset()).unwrap_or(LeaderEpoch::UNKNOWN)
                            == header.leader_epoch()
                }
            }
    }

    fn write(&mut self, bytes: &[u8], header: &BatchHeader<'_>, is_abort: bool) -> io::Result<()> {
        let Some(output) = &mut self.output else { return Ok(()) };
        let is_prefix = self.scope == RepairScope::Prefix;
        let is_too_far = output.size() == 0 && header.last_offset().0 - self.originals[0].base() > i64::from(i32::MAX);
        if is_too_far
            || output.is_full_for(bytes.len(), header.last_offset())
            || (is_prefix && output.size() >= u64::from(self.config.segment_bytes))
        {
            let next = Output::create(self.view.home(), header.base_offset().0)?;
            self.finished.push(std::mem::replace(output, next).finish(self.view.home())?);
        }
        output.push(bytes, header, &self.config);
        if !is_prefix || !header.is_transactional() || planted::active(Bug::ForgottenRepairedAbort) {
            return Ok(());
        }
        let producer_id = header.producer_id();
        if !header.is_control() {
            self.open.entry(producer_id).or_insert(header.base_offset());
        } else if let Some(first_offset) = self.open.remove(&producer_id).filter(|_| is_abort) {
            let last_stable_offset = self.open.values().copied().min().unwrap_or(header.next_offset());
            output.push_aborted(AbortedTransaction {
                producer_id,
                first_offset,
                last_offset: header.last_offset(),
                last_stable_offset,
            });
        }
        Ok(())
    }

    fn finish_read(&mut self) -> io::Result<RepairStep> {
        if let Some(mut output) = self.output.take() {
            if self.scope == RepairScope::Segment && !planted::active(Bug::ForgottenRepairedAbort) {
                // These transactions may have begun in earlier segments.
                self.originals[0]
                    .all_aborted(self.view.home())?
                    .into_iter()
                    .for_each(|entry| output.push_aborted(entry));
            }
            self.finished.push(output.finish(self.view.home())?);
        }
        let hash = std::mem::take(&mut self.hasher).finish();
        Ok(match self.first_hash.replace(hash) {
            None if self.scope == RepairScope::Prefix => {
                self.next = self.offsets.start;
                RepairStep::Advanced
            }
            Some(first) if first != hash => RepairStep::Outdated,
            Some(_) | None => RepairStep::Ready(Group {
                originals: self.originals.clone(),
                end: self.offsets.end.0,
                segments: std::mem::take(&mut self.finished),
                purged_end: None,
                announced: None,
            }),
        })
    }

    /// Removes the files that were not swapped in.
    pub fn clean_up(self) -> io::Result<()> {
        remove_leftovers(self.view.home())
    }
}
