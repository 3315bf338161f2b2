//! Builds replacements for damaged segments from the batches of other replicas. They are swapped in like compacted ones.
//!
//! The originals stay until their replacements are complete, verified and synced. The log's end, its
//! leader epochs and its producers do not change, so the replica stays in sync.

use super::holes::HoleSearch;
use super::intact::read_stored;
use super::output::{OutputChain, remove_leftovers};
use super::work::Group;
use crate::config::LogConfig;
use crate::producers::{Facts, Producers};
use crate::segment::Segment;
use crate::segment::lookup::Found;
use crate::verify::has_plausible_epoch;
use crate::view::View;
use ottla_host::planted::{self, Bug};
use ottla_wire::batch::{BatchHeader, StoredBatches, ValidBatch};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::hash::{DefaultHasher, Hasher};
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// The bytes of a batch that hold its base offset, its leader epoch, and the checksum of all later bytes.
const OFFSET_FIELD: Range<usize> = 0..8;
const EPOCH_FIELD: Range<usize> = 12..16;
const CRC_FIELD: Range<usize> = 17..21;

/// What a repair replaces.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RepairScope {
    /// One segment, with exactly the batches that it had. Each batch may come from another replica.
    Segment,
    /// All closed segments of a compacted log, from one in-sync replica. Replicas compact at different times, so a part of one log
    /// may have a value whose tombstone the other has purged. A source that has lost an intact batch of this log is refused,
    /// unless that batch lies next to a damaged offset.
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
    /// The source lacks the record at this offset, and compaction does not explain that.
    Hole(Offset),
    /// The replacements are complete.
    Ready(Group),
}

/// A repair of one log. Its methods write to the disk, so call them on a thread that may wait.
#[derive(Debug)]
pub struct Repair {
    view: Arc<View>,
    originals: Vec<Arc<Segment>>,
    offsets: Range<Offset>,
    next: Offset,
    output: OutputChain,
    state: ScopeState,
}

#[derive(Debug)]
enum ScopeState {
    Segment {
        /// Where the original has the next batch.
        position: u64,
        /// Whether the original may lack offsets.
        has_gaps: bool,
    },
    Prefix(Box<PrefixReads>),
}

/// The two reads of [`RepairScope::Prefix`].
#[derive(Debug)]
struct PrefixReads {
    holes: HoleSearch,
    producers: Producers,
    /// The hash of the batch headers of this read, and that of the first read.
    hasher: DefaultHasher,
    first_hash: Option<u64>,
}

impl Repair {
    /// `originals` are adjacent. Compaction may have removed records before `compactable_end`.
    pub(crate) fn new(
        view: Arc<View>,
        config: Arc<LogConfig>,
        scope: RepairScope,
        originals: Vec<Arc<Segment>>,
        compactable_end: Offset,
    ) -> io::Result<Repair> {
        let (first, last) = originals.first().zip(originals.last()).expect("a repair has a damaged segment");
        let offsets = view.start().max(Offset(first.base()))..Offset(last.end());
        let state = match scope {
            RepairScope::Segment => ScopeState::Segment {
                position: match first.position_of(view.home(), offsets.start.0) {
                    Ok(Found::At(at) | Found::Damaged(at)) if offsets.start.0 > first.base() => at,
                    Ok(_) | Err(_) => 0,
                },
                has_gaps: first.base() < compactable_end.0,
            },
            RepairScope::Prefix => ScopeState::Prefix(Box::new(PrefixReads {
                holes: HoleSearch::new(view.clone(), &originals, &config)?,
                producers: Producers::default(),
                hasher: DefaultHasher::new(),
                first_hash: None,
            })),
        };
        let segment_bytes = if scope == RepairScope::Prefix { config.segment_bytes } else { u32::MAX };
        let output = OutputChain::create(view.clone(), config, first.base(), segment_bytes)?;
        Ok(Repair { view, originals, next: offsets.start, offsets, output, state })
    }

    /// Returns the offset from which the repair needs batches.
    #[must_use]
    pub fn needed(&self) -> Offset {
        self.next
    }

    /// Takes the committed batches of a replica from [`Repair::needed`] on, as far as they are intact.
    pub fn take(&mut self, batches: &[u8]) -> io::Result<RepairStep> {
        let mut step = RepairStep::Refused;
        for (stored, raw) in StoredBatches::new(batches).map_while(Result::ok) {
            let Ok(bytes) = stored.to_current(raw) else { break };
            let Ok(header) = BatchHeader::read(&bytes) else { break };
            if !self.fits(&header) || (stored.verify(raw).is_err() && !planted::active(Bug::UncheckedRepair)) {
                break;
            }
            if !self.is_wanted(&header, raw)? {
                continue;
            }
            self.next = header.next_offset();
            match &mut self.state {
                ScopeState::Segment { position, .. } => {
                    *position += raw.len() as u64;
                    self.output.push(&bytes, &header)?;
                }
                ScopeState::Prefix(reads) => reads.take(&bytes, &header, &mut self.output)?,
            }
            if self.is_read() {
                return self.finish_read();
            }
            step = RepairStep::Advanced;
        }
        Ok(step)
    }

    /// Checks the offsets and the leader epoch of a batch, which no checksum covers.
    fn fits(&self, header: &BatchHeader<'_>) -> bool {
        // The log start may lie within the first batch.
        let lowest = if self.next == self.offsets.start { Offset(self.originals[0].base()) } else { self.next };
        (lowest..=header.last_offset()).contains(&header.base_offset())
            && (self.next..self.offsets.end).contains(&header.last_offset())
            && has_plausible_epoch(&self.view, header.base_offset(), header.leader_epoch())
    }

    /// Returns whether an intact batch comes next in the replacement.
    fn is_wanted(&self, header: &BatchHeader<'_>, raw: &[u8]) -> io::Result<bool> {
        let ScopeState::Segment { position, has_gaps } = self.state else { return Ok(true) };
        let has_known_epoch =
            self.view.epoch_of(header.last_offset()).unwrap_or(LeaderEpoch::UNKNOWN) == header.leader_epoch();
        if has_known_epoch && (!has_gaps || planted::active(Bug::ForeignBatch)) {
            let has_all_records = header.base_offset().plus(header.record_count().into()) == header.next_offset();
            return Ok(header.base_offset() <= self.next && has_all_records);
        }
        let own = read_stored(self.view.home(), &self.originals[0], position, raw.len())?;
        let parts = [OFFSET_FIELD, CRC_FIELD, CRC_FIELD.end..raw.len()];
        let [has_offset, has_crc, has_body] = parts.map(|part| own.get(part.clone()) == raw.get(part));
        // A start may have taken the log's epochs from a damaged header. So the stored header counts too, if it can be right.
        let own_epoch = own.get(EPOCH_FIELD).and_then(|field| field.try_into().ok()).map(i32::from_be_bytes);
        let allows_epoch = own_epoch.map(LeaderEpoch).is_some_and(|epoch| {
            epoch == header.leader_epoch() || !has_plausible_epoch(&self.view, header.base_offset(), epoch)
        });
        // Two of the three parts identify a batch.
        Ok(if has_offset {
            (has_known_epoch || allows_epoch) && (has_crc || has_body)
        } else {
            has_known_epoch && has_crc && has_body
        })
    }

    /// Returns whether the last batch has arrived. A compacted segment can end with a gap.
    fn is_read(&self) -> bool {
        match self.state {
            ScopeState::Segment { position, has_gaps: true } => position >= self.originals[0].size(),
            ScopeState::Segment { .. } | ScopeState::Prefix(_) => self.next == self.offsets.end,
        }
    }

    fn finish_read(&mut self) -> io::Result<RepairStep> {
        if let ScopeState::Prefix(reads) = &mut self.state {
            if let Some(step) = reads.finish_read() {
                self.next = self.offsets.start;
                return Ok(step);
            }
        } else if !planted::active(Bug::ForgottenRepairedAbort) {
            // These transactions may have begun in earlier segments. The first reader proves them.
            for entry in self.originals[0].unproven_aborted(self.view.home())? {
                self.output.push_aborted(entry);
            }
        }
        Ok(RepairStep::Ready(Group {
            originals: self.originals.clone(),
            end: self.offsets.end.0,
            segments: self.output.finish()?,
            purged_end: None,
            announced: None,
        }))
    }

    /// Removes the files that were not swapped in.
    pub fn clean_up(self) -> io::Result<()> {
        remove_leftovers(self.view.home())
    }
}

impl PrefixReads {
    fn take(&mut self, bytes: &[u8], header: &BatchHeader<'_>, output: &mut OutputChain) -> io::Result<()> {
        let batch = ValidBatch::trusted(bytes).map_err(io::Error::other)?;
        self.hasher.write(header.bytes());
        if self.first_hash.is_some() {
            return self.holes.look_for_deleted(&batch);
        }
        self.holes.compare(&batch, &self.producers)?;
        output.push(bytes, header)?;
        if header.is_transactional() && !planted::active(Bug::ForgottenRepairedAbort) {
            let facts = Facts::of_batch(&batch, header.max_timestamp()).map_err(io::Error::other)?;
            if let Some(aborted) = self.producers.apply(&facts, header.base_offset().0).filter(|it| it.aborted) {
                output.push_aborted(self.producers.index_entry(&aborted));
            }
            self.producers.replicated(header.next_offset().0);
        }
        Ok(())
    }

    /// Returns None if the replacements are right.
    fn finish_read(&mut self) -> Option<RepairStep> {
        let hash = std::mem::take(&mut self.hasher).finish();
        let hole = self.holes.hole().filter(|_| !planted::active(Bug::CopiedHole)).map(RepairStep::Hole);
        match self.first_hash.replace(hash) {
            None => hole.or(Some(RepairStep::Advanced)),
            Some(first) if first != hash => Some(RepairStep::Outdated),
            Some(_) => hole,
        }
    }
}
