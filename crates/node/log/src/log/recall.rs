//! Finds a producer's earlier batches in the end of the log.
//!
//! A producer has up to five batches in flight, and repeats all of them if their responses were lost. Kafka's snapshot
//! has only the last one. The others are read from the log when the producer repeats one, so a start reads nothing.
//! The same search recognizes the retry of a producer that was removed to save memory.

use super::Log;
use crate::producers::{Batch, Facts, Producers, Refusal, Verdict};
use crate::segment::Segment;
use crate::segment::scan::{LOOK, Scan};
use ottla_wire::batch::StoredHeader;
use std::io;
use std::ops::Range;

/// Most bytes before a producer's last batch that are searched, once for each producer.
const SEARCH_BYTES_MAX: u64 = if cfg!(test) { 64 << 10 } else { 64 << 20 };
/// Bytes that are searched in one step. The search goes backwards, but batches can only be read forwards.
const STEP_BYTES: u64 = if cfg!(test) { 1 << 10 } else { 256 << 10 };

impl Log {
    /// Completes the producer's last batches if `facts` may repeat one that the snapshot has left out.
    pub(super) fn recall_batches(&mut self, facts: &Facts) {
        let Some(before) = self.producers.begin_recall(facts) else { return };
        if let Err(error) = self.search_back(facts.producer_id, 0..before, Producers::recall) {
            tracing::warn!(
                partition = %self.view.name(), producer = facts.producer_id, %error,
                "earlier batches of a producer cannot be read, so it may get OUT_OF_ORDER_SEQUENCE_NUMBER; check the disk"
            );
        }
    }

    /// Returns the decision on a batch that repeats one of a producer that was removed early, or None for any other batch.
    pub(super) fn check_forgotten(&mut self, facts: &Facts) -> Option<Verdict> {
        let offsets = self.producers.forgotten_offsets(facts)?;
        let mut duplicate = None;
        let compare = |_: &mut Producers, stored: &Facts, base: i64| {
            let Facts { epoch, first_sequence, last_sequence, offset_delta, timestamp, .. } = *stored;
            if (epoch, first_sequence, last_sequence) == (facts.epoch, facts.first_sequence, facts.last_sequence) {
                let last_offset = base + i64::from(offset_delta);
                duplicate = Some(Batch { last_sequence, last_offset, offset_delta, timestamp });
            }
            duplicate.is_none() && (epoch, first_sequence) > (facts.epoch, facts.first_sequence)
        };
        let Err(error) = self.search_back(facts.producer_id, offsets, compare) else {
            return duplicate.map(Verdict::Duplicate);
        };
        tracing::warn!(
            partition = %self.view.name(), producer = facts.producer_id, %error,
            "earlier batches of a producer cannot be read, so it has to wait for the next expiry of producers; check the disk"
        );
        Some(Verdict::Refuse(Refusal::TooManyProducers))
    }

    /// Passes the batches of a producer among `offsets` to `visit`, the newest first, until that returns false.
    fn search_back(
        &mut self,
        producer_id: i64,
        offsets: Range<i64>,
        mut visit: impl FnMut(&mut Producers, &Facts, i64) -> bool,
    ) -> io::Result<()> {
        let mut bytes_left = SEARCH_BYTES_MAX;
        let segments = self.view.segments();
        for segment in segments.iter().rev().filter(|it| it.base() < offsets.end && it.end() > offsets.start) {
            let mut end = segment.position_or_end(self.home(), offsets.end)?;
            while end > 0 {
                let wanted = end.saturating_sub(STEP_BYTES);
                let start = segment.floor(self.home(), |entry| u64::from(entry.position) <= wanted)?.min(wanted);
                // A sparse index can make a step longer than the bound.
                let Some(left) = bytes_left.checked_sub(end - start) else { return Ok(()) };
                for (facts, base) in self.batches_of(producer_id, segment, start..end)?.iter().rev() {
                    if *base < offsets.start || !visit(&mut self.producers, facts, *base) {
                        return Ok(());
                    }
                }
                bytes_left = left;
                end = start;
            }
        }
        Ok(())
    }

    /// Returns the data batches of a producer within `bytes` of a segment, with their base offsets.
    fn batches_of(&self, producer_id: i64, segment: &Segment, bytes: Range<u64>) -> io::Result<Vec<(Facts, i64)>> {
        let file = segment.log_file(self.home())?;
        let mut scan = Scan::new(&*file, bytes.start, bytes.end, [0; LOOK]);
        let mut found = Vec::new();
        while let Some((_, header)) = scan.next()? {
            if let StoredHeader::Current(header) = header
                && header.producer_id().0 == producer_id
                && !header.is_control()
            {
                found.push((Facts::of_header(&header, header.max_timestamp()), header.base_offset().0));
            }
        }
        Ok(found)
    }
}
