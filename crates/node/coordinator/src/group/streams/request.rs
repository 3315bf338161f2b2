//! Requests to a streams group, their answers, and its timers and volatile changes.

use super::layout::Layout;
use super::state::{Endpoint, JOIN_EPOCH, Member, STATIC_LEAVE_EPOCH};
use super::tasks::{Progress, Role, Tasks};
use super::topology::Topology;
use crate::group::Fault;
use crate::group::client::Client;
use ottla_metadata::controller::NewTopic;
use std::collections::BTreeMap;
use std::sync::Arc;

/// StreamsGroupHeartbeat. A field that is None has not changed since the member's last heartbeat.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Heartbeat {
    /// The group.
    pub group: Arc<str>,
    /// The id that the member has chosen.
    pub member: Arc<str>,
    /// Its member epoch: 0 joins, -1 leaves, -2 is a static member that will come back.
    pub epoch: i32,
    /// The version of the endpoint information that it has.
    pub endpoint_epoch: i32,
    /// `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// `client.rack`.
    pub rack: Option<Arc<str>>,
    /// How long it may take to release tasks.
    pub rebalance_ms: Option<i32>,
    /// Sent only when it joins.
    pub topology: Option<Arc<Topology>>,
    /// The tasks that it runs.
    pub owned: Option<Tasks>,
    /// Id of the application instance. Its members share one state directory.
    pub process: Option<Arc<str>>,
    /// `application.server`.
    pub endpoint: Option<Endpoint>,
    /// `client.tag.*`.
    pub tags: Option<BTreeMap<Arc<str>, Arc<str>>>,
    /// How far it has restored state.
    pub progress: Progress,
    /// Whether it asks all members to shut down.
    pub shuts_down: bool,
    /// Whether it understands [`StatusCode::MissingClientTags`].
    pub knows_missing_tags: bool,
    /// The client.
    pub client: Client,
}

impl Heartbeat {
    /// Checks what can be checked without the group.
    ///
    /// # Errors
    /// INVALID_REQUEST with Kafka's text.
    pub fn check(&self) -> Result<(), Fault> {
        let is_blank = |text: Option<&Arc<str>>| text.is_some_and(|text| text.trim().is_empty());
        let joins = self.joins();
        let rules = [
            (is_blank(Some(&self.member)), "MemberId can't be empty."),
            (is_blank(Some(&self.group)), "GroupId can't be empty."),
            (is_blank(self.instance.as_ref()), "InstanceId can't be empty."),
            (is_blank(self.rack.as_ref()), "RackId can't be empty."),
            (joins && self.rebalance_ms.is_none(), "RebalanceTimeoutMs must be provided in first request."),
            (joins && self.may_own(Role::Active), "ActiveTasks must be empty when (re-)joining."),
            (joins && self.may_own(Role::Standby), "StandbyTasks must be empty when (re-)joining."),
            (joins && self.may_own(Role::Warmup), "WarmupTasks must be empty when (re-)joining."),
            (joins && self.topology.is_none(), "Topology must be non-null when (re-)joining."),
            (self.epoch == STATIC_LEAVE_EPOCH && self.instance.is_none(), "InstanceId can't be null."),
            (!joins && self.topology.is_some(), "Topology can only be provided when (re-)joining."),
        ];
        if let Some((_, text)) = rules.into_iter().find(|(is_broken, _)| *is_broken) {
            return Err(Fault::InvalidRequest(text.to_owned()));
        }
        if self.epoch < STATIC_LEAVE_EPOCH {
            let text = format!("MemberEpoch is {}, but must be greater than or equal to -2.", self.epoch);
            return Err(Fault::InvalidRequest(text));
        }
        Ok(())
    }

    /// Returns whether the member joins or rejoins.
    #[must_use]
    pub fn joins(&self) -> bool {
        self.epoch == JOIN_EPOCH
    }

    fn may_own(&self, role: Role) -> bool {
        self.owned.as_ref().is_none_or(|owned| !owned.of(role).is_empty())
    }

    /// Returns whether the request only keeps the session alive.
    #[must_use]
    pub fn is_news_free(&self) -> bool {
        self.epoch > JOIN_EPOCH && self.owned.is_none() && self.process.is_none() && self.progress.offsets.is_none()
    }
}

/// The answer to a heartbeat. A member that leaves gets only its id and epoch.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Beat {
    /// The member.
    pub member: Arc<str>,
    /// Its member epoch.
    pub epoch: i32,
    /// Time until its next heartbeat.
    pub interval_ms: i32,
    /// Time between two reports of task offsets.
    pub task_offset_interval_ms: i32,
    /// The lag at which a task has caught up; None for a member that leaves.
    pub acceptable_lag: Option<i64>,
    /// What keeps the group from working normally.
    pub status: Vec<Status>,
    /// Its tasks, if it joins or they have changed.
    pub assignment: Option<Tasks>,
    /// The version of the endpoint information.
    pub endpoint_epoch: i32,
    /// The endpoint information, if the member's version is old.
    pub endpoints: Option<Vec<Hosted>>,
    /// The internal topics that the broker should create with the member's rights.
    pub missing: Vec<NewTopic>,
}

/// The partitions whose state one member serves to interactive queries.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Hosted {
    /// Where it listens.
    pub endpoint: Endpoint,
    /// Input partitions of its active tasks, by topic.
    pub active: Vec<(String, Vec<i32>)>,
    /// Input partitions of its standby and warm-up tasks, by topic.
    pub standby: Vec<(String, Vec<i32>)>,
}

/// A condition of the group that members are told about.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Status {
    /// Which.
    pub code: StatusCode,
    /// Kafka's text.
    pub detail: String,
}

/// The kinds of [`Status`], with Kafka's numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StatusCode {
    /// The member's topology epoch is below the group's.
    StaleTopology = 0,
    /// A source topic does not exist.
    MissingSourceTopics = 1,
    /// Partition counts contradict the topology.
    IncorrectlyPartitionedTopics = 2,
    /// An internal topic does not exist yet.
    MissingInternalTopics = 3,
    /// A member has asked all members to shut down.
    ShutdownApplication = 4,
    /// The next assignment waits for its time.
    AssignmentDelayed = 5,
    /// The member lacks a tag of `streams.rack.aware.assignment.tags`.
    MissingClientTags = 6,
}

/// A group in StreamsGroupDescribe.
#[derive(Clone, PartialEq, Debug)]
pub struct Description {
    /// As Kafka names it.
    pub state: &'static str,
    /// The group epoch.
    pub epoch: i32,
    /// The epoch of the target assignment.
    pub target_epoch: i32,
    /// None only if the log lacks its record.
    pub topology: Option<Arc<Topology>>,
    /// The partition counts of the internal topics.
    pub layout: Arc<Layout>,
    /// By id.
    pub members: Vec<MemberDescription>,
}

/// A member in StreamsGroupDescribe.
#[derive(Clone, PartialEq, Debug)]
pub struct MemberDescription {
    /// The member with its current tasks.
    pub member: Arc<Member>,
    /// The tasks that it will have when all warm-ups are over.
    pub target: Tasks,
    /// What it has reported.
    pub progress: Progress,
}

/// The timers of a streams group.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Timer {
    /// A member's session.
    Session(Arc<str>),
    /// A member has to release tasks.
    Revoke(Arc<str>),
    /// The first members have waited long enough for others.
    InitialDelay,
}

/// A change of a streams group that is not written to the log.
#[derive(Clone, PartialEq, Debug)]
pub enum VolatileChange {
    /// The topology was fitted to the current topics.
    Layout(Arc<Layout>),
    /// A member has reported its progress, or has sent its first heartbeat to this coordinator.
    Progress(Arc<str>, Progress),
    /// Whether the first members wait for others.
    Delayed(bool),
    /// This member has asked all members to shut down.
    Shutdown(Arc<str>),
    /// The endpoint information has a new version.
    EndpointEpoch(i32),
}
