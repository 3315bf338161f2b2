//! Streams groups (KIP-1071). They are listed and deleted, and their offsets are moved, like those of consumer groups.

use crate::admin::{Admin, Describe, item, missing, read};
use crate::cluster::{RequestError, Route};
use ottla_host::CollectTree;
use ottla_messages::streams_group_describe::{self as message, StreamsGroupDescribeRequest};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// How the names of topics end that Streams makes for an application.
const INTERNAL: [&str; 4] =
    ["-changelog", "-repartition", "-subscription-registration-topic", "-subscription-response-topic"];
/// Topics of foreign-key joins without a name: one of these, the number of the operator, and `-topic`.
const INTERNAL_NUMBERED: [&str; 2] =
    ["-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-", "-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-"];

/// One streams group.
#[derive(Clone, Debug)]
pub struct StreamsGroup {
    name: String,
}

/// A streams group as its coordinator has it.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct StreamsGroupDescription {
    /// Its id, which is the `application.id`.
    pub name: String,
    /// `Stable`, `Empty`, `NotReady`, …
    pub state: String,
    /// Assignor in use. Empty with brokers before 4.4.
    pub assignor: String,
    /// Epoch of the group.
    pub epoch: i32,
    /// Epoch of the assignment that the group moves to.
    pub assignment_epoch: i32,
    /// Epoch of the topology.
    pub topology_epoch: i32,
    /// Sub-topologies by their ids.
    pub subtopologies: BTreeMap<String, Subtopology>,
    /// Its members.
    pub members: Vec<StreamsMemberDescription>,
}

/// The topics of a sub-topology.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Subtopology {
    /// The user's topics that it reads.
    pub sources: Vec<String>,
    /// Repartition topics that it reads.
    pub repartition_sources: Vec<String>,
    /// Repartition topics that it writes.
    pub repartition_sinks: Vec<String>,
    /// Changelogs of its stores. A source can be one too.
    pub changelogs: Vec<String>,
}

/// A member of a streams group.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct StreamsMemberDescription {
    /// Its id.
    pub id: String,
    /// Its epoch.
    pub epoch: i32,
    /// The instance of the application that it is a thread of.
    pub process: String,
    /// Its `client.id`.
    pub client: String,
    /// Address that it connects from.
    pub host: String,
    /// Whether it speaks the classic protocol.
    pub is_classic: bool,
    /// Tasks that it has.
    pub assigned: Tasks,
    /// Tasks that it is to have.
    pub target: Tasks,
    /// How far the stores of its tasks have read their changelogs, as far as it reports that.
    pub progress: Vec<TaskProgress>,
}

/// The offsets of a task's changelogs, each as a sum over its stores.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TaskProgress {
    /// The id of the task's sub-topology.
    pub subtopology: String,
    /// The task's partition.
    pub partition: i32,
    /// What the stores hold.
    pub offset: i64,
    /// The end of the changelogs. None unless the task restores or follows them.
    pub end: Option<i64>,
}

/// Tasks, as partitions by the ids of sub-topologies.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Tasks {
    /// Those that process records.
    pub active: BTreeMap<String, Vec<i32>>,
    /// Those that keep a copy of state.
    pub standby: BTreeMap<String, Vec<i32>>,
    /// Those that build up state, and then become active.
    pub warmup: BTreeMap<String, Vec<i32>>,
}

impl StreamsGroup {
    /// The streams group with this id.
    pub fn named(name: impl Into<String>) -> StreamsGroup {
        StreamsGroup { name: name.into() }
    }

    /// Whether Streams gives internal topics of this application such a name.
    #[must_use]
    pub fn names_internal(&self, topic: &str) -> bool {
        let Some(name) = topic.strip_prefix(&self.name).filter(|rest| rest.starts_with('-')) else { return false };
        let is_numbered = |kind: &str| {
            let number = name.rsplit_once(kind).and_then(|(_, rest)| rest.strip_suffix("-topic"));
            number.is_some_and(|number| !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()))
        };
        INTERNAL.iter().any(|end| name.ends_with(end)) || INTERNAL_NUMBERED.iter().any(|kind| is_numbered(kind))
    }
}

impl StreamsGroupDescription {
    /// Whether a topic is one of the user's that the application reads.
    #[must_use]
    pub fn is_input(&self, topic: &str) -> bool {
        self.subtopologies.values().any(|known| known.sources.iter().any(|source| source == topic))
    }

    /// Returns the topics that a reset deletes. An input that is also a changelog is never among them.
    #[must_use]
    pub fn internal_topics(&self) -> BTreeSet<&String> {
        let group = StreamsGroup::named(&self.name);
        let used =
            self.subtopologies.values().flat_map(|known| known.repartition_sources.iter().chain(&known.changelogs));
        used.filter(|topic| group.names_internal(topic) && !self.is_input(topic)).collect_tree()
    }
}

impl Describe for StreamsGroup {
    type Description = StreamsGroupDescription;

    async fn describe(self, admin: &Admin) -> Result<StreamsGroupDescription, RequestError> {
        let request = StreamsGroupDescribeRequest { group_ids: vec![self.name.as_str().into()], ..Default::default() };
        let reply = admin.ask(&Route::Group(self.name.clone()), &request).await?;
        let (response, subject) = (read(&reply)?, format!("group {}", self.name));
        let found =
            response.groups.iter().find(|found| found.group_id == self.name).ok_or_else(|| missing(&subject))?;
        item(&subject, found.error_code, found.error_message.as_deref())?;
        let subtopologies = found.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten());
        Ok(StreamsGroupDescription {
            name: self.name.clone(),
            state: found.group_state.to_string(),
            assignor: found.assignor_name.as_deref().unwrap_or_default().to_owned(),
            epoch: found.group_epoch,
            assignment_epoch: found.assignment_epoch,
            topology_epoch: found.topology.as_ref().map_or(0, |topology| topology.epoch),
            subtopologies: subtopologies.map(subtopology).collect_tree(),
            members: found.members.iter().map(member).collect(),
        })
    }
}

fn subtopology(described: &message::Subtopology<'_>) -> (String, Subtopology) {
    let names = |topics: &[Cow<'_, str>]| topics.iter().map(ToString::to_string).collect();
    let internal = |topics: &[message::TopicInfo<'_>]| topics.iter().map(|topic| topic.name.to_string()).collect();
    let topics = Subtopology {
        sources: names(&described.source_topics),
        repartition_sources: internal(&described.repartition_source_topics),
        repartition_sinks: names(&described.repartition_sink_topics),
        changelogs: internal(&described.state_changelog_topics),
    };
    (described.subtopology_id.to_string(), topics)
}

fn member(described: &message::Member<'_>) -> StreamsMemberDescription {
    StreamsMemberDescription {
        id: described.member_id.to_string(),
        epoch: described.member_epoch,
        process: described.process_id.to_string(),
        client: described.client_id.to_string(),
        host: described.client_host.to_string(),
        is_classic: described.is_classic,
        assigned: tasks(&described.assignment),
        target: tasks(&described.target_assignment),
        progress: described.task_offsets.iter().map(|task| progress(task, &described.task_end_offsets)).collect(),
    }
}

fn progress(task: &message::TaskOffset<'_>, ends: &[message::TaskOffset<'_>]) -> TaskProgress {
    let end = ends.iter().find(|end| end.subtopology_id == task.subtopology_id && end.partition == task.partition);
    TaskProgress {
        subtopology: task.subtopology_id.to_string(),
        partition: task.partition,
        offset: task.offset,
        end: end.map(|end| end.offset),
    }
}

fn tasks(assignment: &message::Assignment<'_>) -> Tasks {
    let by_id = |tasks: &[message::TaskIds<'_>]| {
        tasks.iter().map(|ids| (ids.subtopology_id.to_string(), ids.partitions.clone())).collect_tree()
    };
    Tasks {
        active: by_id(&assignment.active_tasks),
        standby: by_id(&assignment.standby_tasks),
        warmup: by_id(&assignment.warmup_tasks),
    }
}

#[cfg(test)]
mod tests {
    use super::StreamsGroup;

    #[test]
    fn internal_topics_begin_with_the_application_and_end_as_streams_names_them() {
        for topic in [
            "app-counts-changelog",
            "app-KSTREAM-AGGREGATE-STATE-STORE-0000000003-repartition",
            "app-prices-subscription-registration-topic",
            "app-KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-0000000012-topic",
        ] {
            assert!(StreamsGroup::named("app").names_internal(topic), "{topic}");
        }
        for topic in ["app-counts", "apple-counts-changelog", "other-counts-changelog", "app", "app-orders-topic"] {
            assert!(!StreamsGroup::named("app").names_internal(topic), "{topic}");
        }
    }
}
