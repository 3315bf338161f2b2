//! Adds batches that a snapshot has left out to the state of their producer.

use super::{BATCHES_KEPT, Batch, Facts, Producers};

impl Producers {
    /// Returns the offset below which the log has to be searched, if `facts` may repeat a batch that is not in memory.
    /// It does so only once for each producer, so that a faulty client cannot cause one search after the other.
    pub(crate) fn begin_recall(&mut self, facts: &Facts) -> Option<i64> {
        let producer = self.producers.get_mut(&facts.producer_id)?;
        let has_room = producer.epoch == facts.epoch && producer.batches.len() < BATCHES_KEPT;
        let oldest = producer.batches.front().filter(|_| has_room)?.first_offset();
        std::mem::take(&mut producer.may_lack_batches).then_some(oldest)
    }

    /// Adds the batch at `base_offset` if it directly precedes the oldest known batch of its producer. Returns whether
    /// the batch before it is wanted too.
    ///
    /// Only batches that are in the log are added. So no new batch is ever taken for a duplicate.
    pub(crate) fn recall(&mut self, facts: &Facts, base_offset: i64) -> bool {
        let Some(producer) = self.producers.get_mut(&facts.producer_id) else { return false };
        let next_sequence = facts.last_sequence.checked_add(1).unwrap_or(0);
        let precedes = producer.batches.front().is_some_and(|oldest| oldest.first_sequence() == next_sequence);
        if !precedes || producer.epoch != facts.epoch {
            return false;
        }
        let Facts { last_sequence, offset_delta, timestamp, .. } = *facts;
        let last_offset = base_offset + i64::from(offset_delta);
        producer.batches.push_front(Batch { last_sequence, last_offset, offset_delta, timestamp });
        // Nothing precedes the sequence number 0, unless the log has had enough records for the numbers to wrap around.
        let is_first = facts.first_sequence == 0 && base_offset <= i64::from(i32::MAX);
        producer.batches.len() < BATCHES_KEPT && !is_first
    }
}
