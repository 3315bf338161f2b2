//! The Kafka client: a [`Client`] reaches a cluster, and everything in a process shares it. The lowest layer,
//! `connection`, is what brokers use to reach each other.
#![forbid(unsafe_code)]

pub mod admin;
mod client;
mod cluster;
pub mod config;
pub mod connection;
pub mod consume;
pub mod data;
mod follow;
pub mod group;
pub mod identity;
mod partition;
mod pipeline;
mod produce;
#[cfg(test)]
mod script;
mod share;
mod table;
mod texts;
mod transaction;
mod wait;

pub use admin::{Admin, At, Groups, Lag, Offsets, Topic};
pub use client::{Client, Config, ConnectError};
pub use cluster::{
    AddressError, Metadata, Node, Partition, RequestError, Route, Topic as TopicMetadata, check_bootstrap,
};
#[doc(hidden)]
pub use connection::audit;
pub use connection::{
    BearerToken, Broken, BrokerStatistics, Call, CallError, Connection, Identity, Lookup, OpenError, Reply, Security,
    SecurityError,
};
pub use consume::{
    Batch, CommitError, ConsumeError, Consumer, ConsumerBuilder, DataLoss, Event, Held, LossKind, MemberHandle,
    OwnedRecord, Position, Record, RecordStream, Revocation, Start, StartError,
};
pub use data::{DataError, Decode, Encode, Encoded, Place};
pub use follow::{Following, Replay, TableError};
pub use group::{Assignor, Closing, Committed, GroupMember, Partitions};
pub use partition::{TopicPartition, by_topic};
pub use pipeline::{PIPELINED_MAX, pipelined, try_pipelined};
pub use produce::{
    Delivery, NewRecord, Producer, ProducerConfig, ProducerStatistics, Receipt, SendError, partition_of_key,
};
#[doc(hidden)]
pub use produce::{PartitionChoice, RecordAppender};
pub use share::{
    AcknowledgeError, Acknowledgement, OwnedShareRecord, ShareConsumer, ShareConsumerBuilder, ShareRecord,
};
pub use table::Table;
pub use transaction::{
    ExactlyOnce, ExactlyOnceConfig, ExactlyOnceError, Outcome, Renewing, Step, Transaction, TransactionEngine,
    TransactionError, Transactional, TransactionalConfig,
};
pub use wait::Wait;
