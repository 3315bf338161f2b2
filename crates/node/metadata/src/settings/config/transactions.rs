//! Settings of transactions and their coordinators.

use std::time::Duration;

/// Settings of transactions and their coordinators.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TransactionsConfig {
    /// `transaction.max.timeout.ms`.
    pub timeout_ms_max: i32,
    /// `transactional.id.expiration.ms`.
    pub id_expiration: Duration,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`.
    pub timeout_check_interval: Duration,
    /// `transaction.remove.expired.transaction.cleanup.interval.ms`.
    pub expiration_check_interval: Duration,
    /// `transaction.state.log.load.buffer.size`.
    pub load_bytes: usize,
    /// `transaction.partition.verification.enable`.
    pub verifies_partitions: bool,
    /// `add.partitions.to.txn.retry.backoff.ms`.
    pub add_backoff: Duration,
    /// `add.partitions.to.txn.retry.backoff.max.ms`.
    pub add_backoff_max: Duration,
}
