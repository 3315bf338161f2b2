//! Commands to groups, and their answers. The broker translates between them and the wire protocol.

pub use super::client::Client;
use super::fault::Fault;
use super::timers::Timer;
use super::{classic, consumer, offsets, share, streams};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A command to the groups of one partition of `__consumer_offsets`.
#[derive(Clone, PartialEq, Debug)]
pub enum Command {
    /// JoinGroup, SyncGroup, Heartbeat, LeaveGroup, and timers of classic groups.
    Classic(classic::Command),
    /// A command to the share group with this id.
    Share(Arc<str>, share::Command),
    /// ConsumerGroupHeartbeat, and timers of KIP-848 groups.
    Consumer(consumer::Command),
    /// StreamsGroupHeartbeat.
    Streams(Box<streams::Heartbeat>),
    /// OffsetCommit, OffsetFetch, OffsetDelete, expiry, and topics that are gone.
    Offsets(offsets::Command),
    /// DescribeGroups.
    DescribeClassic(Vec<Arc<str>>),
    /// ConsumerGroupDescribe.
    DescribeConsumer(Vec<Arc<str>>),
    /// StreamsGroupDescribe.
    DescribeStreams(Vec<Arc<str>>),
    /// ListGroups: states and types as Kafka names them in lower case, empty sets for all.
    List {
        /// States wanted.
        states: BTreeSet<String>,
        /// Types wanted.
        types: BTreeSet<String>,
    },
    /// Lists a page of the committed offsets of all groups, starting after this group.
    Survey(Option<Arc<str>>),
    /// Stores the history of a group, or deletes it.
    StoreHistory(Arc<str>, Option<Arc<str>>),
    /// DeleteGroups.
    Delete(Arc<str>),
    /// The cluster has changed.
    Image(Arc<ottla_metadata::Image>),
    /// A deadline has come.
    Due(Timer),
}

/// The answer to a [`Command`].
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// Success without a result.
    Done,
    /// Of a classic group.
    Classic(classic::Answer),
    /// Of a share group.
    Share(share::Answer),
    /// Of a KIP-848 group.
    Consumer(consumer::Answer),
    /// StreamsGroupHeartbeat.
    Streams(Box<streams::Beat>),
    /// About offsets.
    Offsets(offsets::Answer),
    /// DescribeGroups, in the order of the request.
    DescribedClassic(Vec<Result<classic::Description, Fault>>),
    /// ConsumerGroupDescribe, in the order of the request.
    DescribedConsumer(Vec<consumer::Description>),
    /// StreamsGroupDescribe, in the order of the request.
    DescribedStreams(Vec<Result<streams::Description, Fault>>),
    /// ListGroups.
    Listed(Vec<Listing>),
    /// A page of a survey.
    Surveyed(Survey),
}

/// A page of the groups' committed offsets.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Survey {
    /// Groups by id.
    pub groups: Vec<Surveyed>,
    /// Whether no group follows.
    pub is_last: bool,
}

impl Default for Survey {
    fn default() -> Survey {
        Survey { groups: Vec::new(), is_last: true }
    }
}

/// A group in a survey.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Surveyed {
    /// Its id.
    pub group: Arc<str>,
    /// How many members it has.
    pub members: usize,
    /// Topic, partition and next offset to read.
    pub offsets: Vec<(Arc<str>, i32, i64)>,
}

/// A group in a list.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Listing {
    /// Its id.
    pub group: Arc<str>,
    /// `consumer`, `connect`, or empty.
    pub protocol_type: Arc<str>,
    /// `Stable`, `Empty` and so on.
    pub state: &'static str,
    /// `classic`, `consumer`, `share` or `streams`.
    pub kind: &'static str,
}
