//! Commands to share groups, and their answers.

use super::state::Member;
use crate::group::Fault;
use crate::group::client::Client;
use crate::group::consumer::Partitions;
use ottla_host::Monotonic;
use ottla_wire::Uuid;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The member epoch with which a member joins.
pub(super) const JOIN_EPOCH: i32 = 0;
/// The member epoch with which a member leaves.
pub(super) const LEAVE_EPOCH: i32 = -1;

/// A command to one share group.
#[derive(Clone, PartialEq, Debug)]
pub enum Command {
    /// ShareGroupHeartbeat.
    Heartbeat(Box<Heartbeat>),
    /// ShareGroupDescribe.
    Describe,
    /// Lists the partitions that have state, for DescribeShareGroupOffsets.
    ListPartitions,
    /// AlterShareGroupOffsets. It creates the group if needed.
    Alter {
        /// The new start offset of each partition.
        starts: BTreeMap<(Uuid, i32), i64>,
        /// The highest state epoch that these partitions have. A leader raises it when its log has lost records.
        stored_epoch: i32,
    },
    /// DeleteShareGroupOffsets, for these topics.
    DeleteOffsets(BTreeSet<Uuid>),
    /// The broker has carried out a plan, or has failed to.
    Finish(Outcome),
}

/// The answer to a [`Command`].
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// The answer to a heartbeat.
    Heartbeat(Box<Beat>),
    /// The description of the group.
    Described(Description),
    /// The partitions that have state.
    Partitions(Partitions),
    /// The broker must carry out this plan and send [`Command::Finish`].
    Planned(Plan),
}

/// A ShareGroupHeartbeat request. A field that is None has not changed.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Heartbeat {
    /// The member id, which the client chooses.
    pub member: Arc<str>,
    /// 0 joins, -1 leaves.
    pub epoch: i32,
    /// The member's rack.
    pub rack: Option<Arc<str>>,
    /// The subscribed topics.
    pub topics: Option<BTreeSet<Arc<str>>>,
    /// The sender.
    pub client: Client,
}

impl Heartbeat {
    /// Checks the fields that do not depend on the group's state.
    ///
    /// # Errors
    /// INVALID_REQUEST with Kafka's text.
    pub fn check(&self, group: &str) -> Result<(), Fault> {
        let is_blank = |text: &str| text.trim().is_empty();
        let lacks_topics = self.topics.as_ref().is_none_or(BTreeSet::is_empty);
        let rules = [
            (is_blank(&self.member), "MemberId can't be empty."),
            (is_blank(group), "GroupId can't be empty."),
            (self.rack.as_deref().is_some_and(is_blank), "RackId can't be empty."),
            (self.epoch == JOIN_EPOCH && lacks_topics, "SubscribedTopicNames must be set in first request."),
            (self.epoch < LEAVE_EPOCH, "MemberEpoch is invalid."),
        ];
        let broken = rules.into_iter().find(|(is_broken, _)| *is_broken);
        broken.map_or(Ok(()), |(_, text)| Err(Fault::InvalidRequest(text.to_owned())))
    }
}

/// The answer to a heartbeat.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Beat {
    /// The member epoch.
    pub epoch: i32,
    /// The time until the next heartbeat.
    pub interval: Duration,
    /// None if the member knows its assignment.
    pub assignment: Option<Arc<Partitions>>,
    /// Subscribed partitions without state. The broker initializes them after it has sent the response.
    pub plan: Option<Plan>,
}

/// A group for ShareGroupDescribe.
#[derive(Clone, PartialEq, Debug)]
pub struct Description {
    /// `Empty` or `Stable`.
    pub state: &'static str,
    /// The group epoch.
    pub epoch: i32,
    /// The group epoch for which the target assignment was computed.
    pub target_epoch: i32,
    /// The members, by id.
    pub members: Vec<Arc<Member>>,
}

/// What a plan does to the state of its partitions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Work {
    /// Replaces the state with an empty one.
    Initialize {
        /// The state epoch, which is the group epoch of the plan.
        state_epoch: i32,
        /// The start offset of each partition. The first leader resolves -1 by `share.auto.offset.reset`.
        starts: BTreeMap<(Uuid, i32), i64>,
    },
    /// Deletes the state.
    Delete(Partitions),
}

impl Work {
    /// Returns the partitions that the work affects.
    #[must_use]
    pub fn partitions(&self) -> Partitions {
        match self {
            Work::Initialize { starts, .. } => {
                let mut by_topic = BTreeMap::<Uuid, Vec<i32>>::new();
                starts.keys().for_each(|(topic, partition)| by_topic.entry(*topic).or_default().push(*partition));
                by_topic.into_iter().collect()
            }
            Work::Delete(partitions) => partitions.clone(),
        }
    }
}

/// Requests that the broker must send to share coordinators. The group's records name their partitions already.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Plan {
    /// The requests.
    pub work: Work,
    /// Until then no conflicting plan begins for its topics. The time also identifies the plan.
    pub deadline: Monotonic,
}

/// What has come of a plan.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outcome {
    /// The plan.
    pub plan: Plan,
    /// The partitions whose requests have failed.
    pub failed: Partitions,
}

/// The timers of a share group.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Timer {
    /// The session of a member.
    Session(Arc<str>),
}
