//! Keeps the producers of copied history from counting as present use.
//!
//! A new replica, a mirror and a restore append batches whose producers have long expired on the source. The periodic expiry comes
//! too late for them: their states would fill the broker's share of memory, and it would refuse new producers.

use super::Producers;
use ottla_wire::batch::{StoredBatches, StoredHeader};

/// Expired producers that stay, the latest first. A timestamp is the client's, so a live producer can look expired, and its retry
/// must still be recognized. Only a producer near the end of the log can retry.
const LATEST_KEPT: usize = 16;

/// When producers expire.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProducerExpiry {
    /// A producer has expired if its last timestamp is at most this.
    pub(crate) timestamp_max: i64,
    /// Whether the process is short of memory for producers, so that no expired one stays.
    pub(crate) is_scarce: bool,
}

impl Producers {
    /// Removes expired producers after `batches` of the history were applied. It costs no walk unless these have such a producer.
    pub(crate) fn forget_history(&mut self, batches: &[u8], expiry: ProducerExpiry) {
        let kept = if expiry.is_scarce { 0 } else { LATEST_KEPT };
        let is_expired = |header: StoredHeader<'_>| match header {
            StoredHeader::Current(header) => {
                header.producer_id().0 >= 0 && header.max_timestamp() <= expiry.timestamp_max
            }
            StoredHeader::Legacy(_) => false,
        };
        let mut headers = StoredBatches::new(batches).map_while(Result::ok).map(|(header, _)| header);
        if self.producers.len() <= kept || !headers.any(is_expired) {
            return;
        }
        let mut expired: Vec<_> = self
            .iter()
            .filter(|(_, producer)| producer.open_transaction.is_none() && producer.timestamp <= expiry.timestamp_max)
            .map(|(id, producer)| (producer.last().map(|batch| batch.last_offset), id))
            .collect();
        expired.sort_unstable();
        for (_, id) in expired.iter().rev().skip(kept) {
            self.producers.remove(id);
        }
    }
}
