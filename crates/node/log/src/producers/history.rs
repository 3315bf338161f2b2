//! Keeps the producers of copied history from counting as present use.
//!
//! A new replica, a mirror and a restore append batches whose producers have long expired on the source. The periodic expiry comes
//! too late for them: their states would fill the broker's share of memory, and it would refuse new producers.
//!
//! A timestamp is the client's, so a live producer can look expired, and its retry must still be recognized. So no producer goes
//! while there is memory to spare, and then those go first that are furthest from the end of the log.

use super::Producers;
use crate::config::LogConfig;
use ottla_host::Host;
use ottla_host::reserves::PRODUCER_STATE_BYTES;
use ottla_wire::batch::{StoredBatches, StoredHeader};

/// Expired producers of a log that stay however short the memory is.
const LATEST_KEPT: usize = 64;

impl Producers {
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
        for (_, id) in &expired {
            self.producers.remove(id);
        }
    }
}
