//! Settings of the transaction coordinator.

use std::time::Duration;

/// Settings of the transaction coordinator.
#[derive(Clone, PartialEq, Debug)]
pub struct TransactionSettings {
    /// `transaction.max.timeout.ms`: the longest timeout that a client may ask for.
    pub timeout_ms_max: i32,
    /// `transactional.id.expiration.ms`: an unused transactional id is forgotten after this time.
    pub id_expiration: Duration,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`: time between two searches for transactions that
    /// have exceeded their timeout.
    pub timeout_check_interval: Duration,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`: time between two searches for unused transactional
    /// ids.
    pub expiration_check_interval: Duration,
}

impl Default for TransactionSettings {
    fn default() -> TransactionSettings {
        TransactionSettings {
            timeout_ms_max: 900_000,
            id_expiration: Duration::from_secs(7 * 24 * 3600),
            timeout_check_interval: Duration::from_secs(10),
            expiration_check_interval: Duration::from_secs(3600),
        }
    }
}
