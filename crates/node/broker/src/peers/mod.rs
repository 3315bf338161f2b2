//! The connections that this node opens to other nodes.

pub(crate) mod brokers;
pub(crate) mod epoch_ends;
pub(crate) mod outgoing;
pub(crate) mod refusals;
pub(crate) mod replica_reads;
pub(crate) mod tls_settings;
