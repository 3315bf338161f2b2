//! Keeps the producers of copied history from counting as present use.
//!
//! A new replica, a mirror and a restore append batches whose producers have long expired on the source. The periodic expiry comes
//! too late for them: their states would fill the broker's share of memory, and it would refuse new producers.
//!
//! A timestamp is the client's, so a live producer can look expired, and its retry must still be recognized. So no producer goes
//! while there is memory to spare, and then those go first that are furthest from the end of the log. Until the next periodic
//! expiry, the log is searched for a batch that may repeat one of theirs.

use super::{Facts, Producer, Producers};
use crate::config::LogConfig;
use ottla_host::Host;
use ottla_host::reserves::PRODUCER_STATE_BYTES;
use ottla_wire::batch::{StoredBatches, StoredHeader};
use std::ops::Range;

/// Expired producers of a log that stay however short the memory is.
const LATEST_KEPT: usize = 64;

/// The bounds of the producers that were removed before the periodic expiry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct ForgottenProducers {
    /// Ids ascend, so a producer that has started since rarely causes a search.
    id_max: i64,
    timestamp_max: i64,
    /// Their last batches lie here.
    offsets: Range<i64>,
}

impl Producers {
    /// Returns the offsets to search, if `facts` may repeat a batch of a producer that was removed early.
    pub(crate) fn forgotten_offsets(&self, facts: &Facts) -> Option<Range<i64>> {
        let forgotten = self.forgotten.as_deref()?;
        let may_repeat =
            (0..=forgotten.id_max).contains(&facts.producer_id) && facts.timestamp <= forgotten.timestamp_max;
        (may_repeat && self.get(facts.producer_id).is_none()).then(|| forgotten.offsets.clone())
    }

    /// Frees up to `excess_bytes` of expired producers, if `batches`, which were just applied, have brought one.
    pub(crate) fn forget_history(&mut self, batches: &[u8], excess_bytes: usize, host: &Host, config: &LogConfig) {
        if excess_bytes == 0 || self.producers.len() <= LATEST_KEPT {
            return;
        }
        let timestamp_max = host.expiry_time().0.saturating_sub(config.producer_expiration_ms);
        let is_expired = |(header, _): (StoredHeader<'_>, &[u8])| match header {
            StoredHeader::Current(header) => header.producer_id().0 >= 0 && header.max_timestamp() <= timestamp_max,
            StoredHeader::Legacy(_) => false,
        };
        if !StoredBatches::new(batches).map_while(Result::ok).any(is_expired) {
            return;
        }
        let mut expired: Vec<_> = self
            .iter()
            .filter(|(_, producer)| producer.open_transaction.is_none() && producer.timestamp <= timestamp_max)
            .map(|(id, producer)| (producer.last().map(|batch| batch.last_offset), id))
            .collect();
        expired.sort_unstable();
        expired.truncate(expired.len().saturating_sub(LATEST_KEPT).min(excess_bytes.div_ceil(PRODUCER_STATE_BYTES)));
        for (_, id) in expired {
            if let Some(producer) = self.producers.remove(&id) {
                self.note_forgotten(id, &producer);
            }
        }
    }

    fn note_forgotten(&mut self, id: i64, producer: &Producer) {
        for batch in &producer.batches {
            let offsets = batch.first_offset()..batch.last_offset + 1;
            let first = || ForgottenProducers { id_max: id, timestamp_max: batch.timestamp, offsets: offsets.clone() };
            let all = self.forgotten.get_or_insert_with(|| Box::new(first()));
            all.id_max = all.id_max.max(id);
            all.timestamp_max = all.timestamp_max.max(batch.timestamp);
            all.offsets = all.offsets.start.min(offsets.start)..all.offsets.end.max(offsets.end);
        }
    }
}
