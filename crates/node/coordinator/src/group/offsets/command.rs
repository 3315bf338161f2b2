//! Commands about offsets, and their answers.

use super::claims::Claim;
use crate::group::classic::Identity;
use crate::group::fault::Fault;
use ottla_wire::Uuid;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::sync::Arc;

/// A command about offsets.
#[derive(Clone, PartialEq, Debug)]
pub enum Command {
    /// OffsetCommit, TxnOffsetCommit.
    Commit(Box<Commit>),
    /// Before a TxnOffsetCommit: a claim for the producer, which its commit for the group has to show.
    Claim(Arc<str>, ProducerId),
    /// One group of an OffsetFetch.
    Fetch(Box<Fetch>),
    /// Whether a transaction has committed one of the group's offsets.
    HasTransactions(Arc<str>),
    /// Writes a record that changes nothing. A replaced coordinator cannot commit it, because its successor does not
    /// fetch from it.
    Barrier(Arc<str>),
    /// OffsetDelete.
    Delete(Box<Delete>),
}

impl Command {
    /// The group that it is for.
    #[must_use]
    pub fn group(&self) -> &Arc<str> {
        match self {
            Command::Commit(commit) => &commit.group,
            Command::Claim(group, _) | Command::HasTransactions(group) | Command::Barrier(group) => group,
            Command::Fetch(fetch) => &fetch.group,
            Command::Delete(delete) => &delete.group,
        }
    }
}

/// OffsetCommit or TxnOffsetCommit; its topics exist and the client may read them.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Commit {
    /// The group.
    pub group: Arc<str>,
    /// The committing member; empty for a client outside the group.
    pub who: Identity,
    /// Generation or member epoch; below 0 for a client that is no member.
    pub epoch: i32,
    /// Whether the response can carry STALE_MEMBER_EPOCH and GROUP_ID_NOT_FOUND (KIP-848, KIP-1319).
    pub knows_epochs: bool,
    /// Retention time in milliseconds, if an old client sets one.
    pub retention_ms: Option<i64>,
    /// The transaction that the offsets belong to; None for OffsetCommit.
    pub transaction: Option<Transaction>,
    /// The offsets, by topic.
    pub topics: Vec<CommitTopic>,
}

impl Commit {
    /// Returns whether a mirror commits. The caller has checked that the client may act as one.
    #[must_use]
    pub fn is_copied(&self) -> bool {
        self.transaction.is_none() && &*self.who.member_id == ottla_metadata::mirror::MEMBER_ID
    }
}

/// The transaction that offsets belong to. The transaction coordinator has confirmed, after the claim was made, that the
/// group's partition of `__consumer_offsets` is in it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Transaction {
    /// The producer.
    pub producer_id: ProducerId,
    /// Its epoch.
    pub producer_epoch: ProducerEpoch,
    /// The claim.
    pub claim: Claim,
    /// Number of the connection that brought the request; a connection that this broker accepted later has a higher one.
    pub connection: u64,
}

/// Offsets of one topic.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct CommitTopic {
    /// Name.
    pub name: Arc<str>,
    /// Id.
    pub id: Uuid,
    /// By partition.
    pub partitions: Vec<CommitPartition>,
}

/// The offset of one partition.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct CommitPartition {
    /// Index.
    pub index: i32,
    /// Next offset to be read.
    pub offset: i64,
    /// Leader epoch of the last consumed record; -1 if unknown.
    pub leader_epoch: i32,
    /// To be kept beside it.
    pub metadata: String,
}

/// A partition and its result.
pub type Outcome = (i32, Result<(), Fault>);

/// One group of an OffsetFetch.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Fetch {
    /// The group.
    pub group: Arc<str>,
    /// The member id; None for a client outside the group (KIP-848).
    pub member: Option<Arc<str>>,
    /// Member epoch; below 0 for a client that is no member.
    pub epoch: i32,
    /// The requested partitions; None for all.
    pub topics: Option<Vec<FetchTopic>>,
    /// Whether to refuse offsets that an open transaction may change (KIP-447).
    pub require_stable: bool,
}

/// Partitions of one topic.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct FetchTopic {
    /// Name.
    pub name: Arc<str>,
    /// Id, zero where the client names topics by name.
    pub id: Uuid,
    /// Indexes.
    pub partitions: Vec<i32>,
}

/// Offsets of one topic.
#[derive(Clone, PartialEq, Debug)]
pub struct FetchedTopic {
    /// Name.
    pub name: Arc<str>,
    /// Id as asked for; zero where all were asked for.
    pub id: Uuid,
    /// By partition.
    pub partitions: Vec<Fetched>,
}

/// The offset of one partition.
#[derive(Clone, PartialEq, Debug)]
pub struct Fetched {
    /// Index.
    pub index: i32,
    /// Next offset to be read; -1 where none is committed.
    pub offset: i64,
    /// Leader epoch that was committed with it; -1 for none.
    pub leader_epoch: i32,
    /// The client's metadata string.
    pub metadata: String,
    /// The reason why the offset is withheld.
    pub fault: Option<Fault>,
}

/// OffsetDelete; its topics exist and the client may read them.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Delete {
    /// The group.
    pub group: Arc<str>,
    /// Topics and partitions.
    pub topics: Vec<(Arc<str>, Vec<i32>)>,
}

/// The answer to a [`Command`].
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// By topic, in the order of the request.
    Committed(Vec<Vec<Outcome>>),
    /// The claim.
    Claimed(Claim),
    /// In the order of the request where topics were named.
    Fetched(Vec<FetchedTopic>),
    /// See [`Command::HasTransactions`].
    HasTransactions(bool),
    /// The record is committed.
    Barrier,
    /// By topic, in the order of the request.
    Deleted(Vec<Vec<Outcome>>),
}

impl Commit {
    /// Returns whether the commit names no member, as those of old transactional producers do.
    #[must_use]
    pub fn is_anonymous(&self) -> bool {
        self.who.member_id.is_empty() && self.who.instance_id.is_none() && self.epoch == -1
    }
}

#[cfg(test)]
impl Transaction {
    /// Returns a transaction for tests that only check the committer.
    pub(in crate::group) fn for_test() -> Transaction {
        let producer_id = ProducerId(1);
        let claim = super::Claims::default().claim(producer_id, ottla_host::Monotonic(0));
        Transaction { producer_id, producer_epoch: ProducerEpoch(0), claim, connection: 0 }
    }
}
