//! Transactions.

use super::Given;
use super::groups::millis;
use crate::settings::config::transactions::TransactionsConfig;

pub(super) fn transactions(read: &Given<'_>) -> TransactionsConfig {
    TransactionsConfig {
        timeout_ms_max: read.int("transaction.max.timeout.ms"),
        id_expiration: millis(read, "transactional.id.expiration.ms"),
        timeout_check_interval: millis(read, "transaction.abort.timed.out.transaction.cleanup.interval.ms"),
        expiration_check_interval: millis(read, "transaction.remove.expired.transaction.cleanup.interval.ms"),
        load_bytes: read.size("transaction.state.log.load.buffer.size"),
        verifies_partitions: read.flag("transaction.partition.verification.enable"),
        add_backoff: millis(read, "add.partitions.to.txn.retry.backoff.ms"),
        add_backoff_max: millis(read, "add.partitions.to.txn.retry.backoff.max.ms"),
    }
}
