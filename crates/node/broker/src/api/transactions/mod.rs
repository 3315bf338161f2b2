//! APIs of transactions: for producers, for coordinators and for administrators.

pub(crate) mod add_partitions_to_txn;
pub(crate) mod describe_producers;
pub(crate) mod describe_transactions;
pub(crate) mod end_txn;
pub(crate) mod fresh_id;
pub(crate) mod list_transactions;
pub(crate) mod write_txn_markers;
