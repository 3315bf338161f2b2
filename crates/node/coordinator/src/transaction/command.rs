//! Commands to the transactions of one partition of `__transaction_state`, and their answers.

use crate::machine::Ticket;
use crate::transaction::fault::Fault;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A partition of a topic, by name.
pub type TopicPartition = (Arc<str>, i32);

/// A producer id with its epoch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Producer {
    /// The id.
    pub id: ProducerId,
    /// The epoch; a lower one is fenced.
    pub epoch: ProducerEpoch,
}

/// A command to the transaction coordinator of one partition.
#[derive(Clone, PartialEq, Debug)]
pub enum Command {
    /// InitProducerId with a transactional id.
    Init(Init),
    /// AddPartitionsToTxn and AddOffsetsToTxn of a client, or the implicit adding by a broker (`transaction.version` 2).
    Add(Add),
    /// AddPartitionsToTxn with `verify_only`: whether partitions belong to the ongoing transaction.
    Verify(Add),
    /// EndTxn.
    End(End),
    /// Waits until markers have to be written. One driver per partition asks again after each answer, also after an error,
    /// while it writes the markers that it has. It passes the last [`Markers::ticket`] that it has received; None if it
    /// has just begun. Markers that were given out later have been lost on the way, and are given out again.
    NextMarkers(Option<Ticket>),
    /// Reports partitions whose markers are written, or need none because the topic is gone.
    Marked(Marked),
    /// DescribeTransactions.
    Describe(Arc<str>),
    /// ListTransactions.
    List(Filter),
    /// The finalized level of `transaction.version` has changed.
    Version(i16),
    /// A deadline of the coordinator has come.
    Due,
}

/// InitProducerId with a transactional id.
#[derive(Clone, PartialEq, Debug)]
pub struct Init {
    /// The transactional id.
    pub transactional_id: Arc<str>,
    /// `transaction.timeout.ms` of the client.
    pub timeout_ms: i32,
    /// The client's current producer id and epoch (KIP-360); None for a new client.
    pub expected: Option<Producer>,
    /// A producer id that nobody has used, if the caller has one. Without one, a command that needs it is answered
    /// [`Answer::NeedsProducerId`] and has changed nothing.
    pub fresh: Option<ProducerId>,
}

/// Partitions for a transaction.
#[derive(Clone, PartialEq, Debug)]
pub struct Add {
    /// The transactional id.
    pub transactional_id: Arc<str>,
    /// The producer that sent the request.
    pub producer: Producer,
    /// The partitions; for AddOffsetsToTxn, the one of `__consumer_offsets` that the group belongs to.
    pub partitions: BTreeSet<TopicPartition>,
    /// The level of `transaction.version` that the client's protocol version implies.
    pub client_version: i16,
    /// Number of the connection that brought the request; a connection that this broker accepted later has a higher one.
    /// 0 for a request of another broker.
    pub connection: u64,
}

/// EndTxn.
#[derive(Clone, PartialEq, Debug)]
pub struct End {
    /// The transactional id.
    pub transactional_id: Arc<str>,
    /// The producer that sent the request.
    pub producer: Producer,
    /// Whether it is committed.
    pub commit: bool,
    /// The level of `transaction.version` that the client's protocol version implies; from 2 on, the epoch is bumped.
    pub client_version: i16,
    /// As in [`Init::fresh`]: needed once the epochs of the producer id are used up.
    pub fresh: Option<ProducerId>,
    /// As in [`Add::connection`].
    pub connection: u64,
}

/// Markers that are to be written for one transaction.
#[derive(Clone, PartialEq, Debug)]
pub struct Markers {
    /// The transactional id.
    pub transactional_id: Arc<str>,
    /// Producer id and epoch of the markers.
    pub producer: Producer,
    /// Whether the transaction is committed.
    pub commit: bool,
    /// Epoch of this coordinator: the leader epoch of its partition.
    pub coordinator_epoch: i32,
    /// The level of `transaction.version` that the transaction was made with.
    pub transaction_version: i16,
    /// Partitions without marker.
    pub partitions: BTreeSet<TopicPartition>,
    /// The `NextMarkers` that got these markers. `Marked` returns it, so that a late report about an older transaction of
    /// the same producer epoch does not count for a newer one.
    pub ticket: Ticket,
}

/// Markers that are written.
#[derive(Clone, PartialEq, Debug)]
pub struct Marked {
    /// The transactional id.
    pub transactional_id: Arc<str>,
    /// Producer id and epoch of the markers, as [`Markers::producer`] had them.
    pub producer: Producer,
    /// Partitions that have their marker.
    pub partitions: BTreeSet<TopicPartition>,
    /// As [`Markers::ticket`] had it.
    pub ticket: Ticket,
}

/// Filters of ListTransactions; an empty set lets all through.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Filter {
    /// State names as the client wrote them.
    pub states: BTreeSet<String>,
    /// Producer ids.
    pub producer_ids: BTreeSet<i64>,
    /// Only transactions that have been running for longer; ms, below 0 for all.
    pub duration_ms: i64,
}

/// What the coordinator answers.
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// It is done, and there is nothing to return.
    Done,
    /// Producer id and epoch to go on with: of Init, and of End.
    Producer(Producer),
    /// The command has changed nothing. It needs a fresh producer id: send it again with one.
    NeedsProducerId,
    /// The result of Verify for each partition.
    Verified(Vec<(TopicPartition, Result<(), Fault>)>),
    /// Markers to write, all that are known now.
    Markers(Vec<Markers>),
    /// DescribeTransactions.
    Described(Description),
    /// ListTransactions.
    Listed(Vec<Listing>),
}

/// A transaction as DescribeTransactions shows it.
#[derive(Clone, PartialEq, Debug)]
pub struct Description {
    /// Name of the state, such as `Ongoing`.
    pub state: &'static str,
    /// Timeout of its transactions.
    pub timeout_ms: i32,
    /// When the transaction began, ms since 1970; -1 if there is none.
    pub start_ms: i64,
    /// The producer.
    pub producer: Producer,
    /// Its partitions.
    pub partitions: BTreeSet<TopicPartition>,
}

/// A transaction as ListTransactions shows it.
#[derive(Clone, PartialEq, Debug)]
pub struct Listing {
    /// The transactional id.
    pub transactional_id: Arc<str>,
    /// The producer id.
    pub producer_id: ProducerId,
    /// Name of the state.
    pub state: &'static str,
}
