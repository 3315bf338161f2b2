//! The topology of an application: its subtopologies, and the topics that connect them.

use crate::group::Fault;
use ottla_host::CollectTree;
use ottla_messages::records::group::{StreamsGroupTopologyValue, Subtopology};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Most subtopologies that a member may send. It bounds the time in which partition counts are derived.
const SUBTOPOLOGIES_MAX: usize = 2000;

/// A topology as its record stores it.
pub type TopologyValue = StreamsGroupTopologyValue<'static>;

/// The topology of a group. The order of its subtopologies has no meaning.
#[derive(Clone, PartialEq, Debug)]
pub struct Topology {
    /// The version that the application gives it. Java always sends 0.
    pub epoch: i32,
    /// By id.
    pub subtopologies: BTreeMap<Arc<str>, Subtopology<'static>>,
    /// The subtopology that reads each source topic and repartition topic.
    readers: BTreeMap<String, Arc<str>>,
}

impl Topology {
    /// Takes over a topology from the log.
    pub(super) fn load(value: TopologyValue) -> Topology {
        let by_id = value.subtopologies.into_iter().map(|one| (Arc::from(&*one.subtopology_id), one));
        let subtopologies: BTreeMap<Arc<str>, _> = by_id.collect_tree();
        let mut readers = BTreeMap::new();
        for (id, subtopology) in &subtopologies {
            readers.extend(inputs(subtopology).map(|topic| (topic.to_owned(), Arc::clone(id))));
        }
        Topology { epoch: value.epoch, subtopologies, readers }
    }

    /// Validates a topology that a member sends.
    ///
    /// # Errors
    /// INVALID_REQUEST for source patterns, STREAMS_INVALID_TOPOLOGY for anything else.
    pub fn validated(value: TopologyValue) -> Result<Topology, Fault> {
        let count = value.subtopologies.len();
        if value.subtopologies.iter().any(|one| !one.source_topic_regex.is_empty()) {
            return Err(Fault::InvalidRequest("Regular expressions for source topics are not supported yet.".into()));
        }
        if value.epoch < 0 {
            return Err(Fault::InvalidTopology("Topology epoch must be non-negative.".into()));
        }
        if count > SUBTOPOLOGIES_MAX {
            let text = format!("The topology has {count} subtopologies, but at most {SUBTOPOLOGIES_MAX} are allowed.");
            return Err(Fault::InvalidTopology(text));
        }
        value.subtopologies.iter().try_for_each(validate).map_err(Fault::InvalidTopology)?;
        let topology = Topology::load(value);
        if topology.subtopologies.len() < count {
            return Err(Fault::InvalidTopology("Two subtopologies have the same id.".into()));
        }
        Ok(topology)
    }

    /// Returns the value of the topology's record.
    pub(super) fn value(&self) -> TopologyValue {
        TopologyValue { epoch: self.epoch, subtopologies: self.subtopologies.values().cloned().collect() }
    }

    /// Returns the subtopology that reads a topic.
    pub(super) fn reader(&self, topic: &str) -> Option<&Arc<str>> {
        self.readers.get(topic)
    }

    /// Returns the topics that its tasks read.
    pub(super) fn read_topics(&self) -> impl Iterator<Item = &str> {
        self.readers.keys().map(String::as_str)
    }

    /// Returns the topics that must exist before tasks are assigned.
    pub(super) fn required_topics(&self) -> BTreeSet<&str> {
        let changelogs = self.subtopologies.values().flat_map(|one| &one.state_changelog_topics);
        self.readers.keys().map(String::as_str).chain(changelogs.map(|topic| &*topic.name)).collect_tree()
    }
}

/// Returns the source topics and repartition topics that a subtopology reads.
pub(super) fn inputs<'a>(subtopology: &'a Subtopology<'_>) -> impl Iterator<Item = &'a str> {
    let repartitions = subtopology.repartition_source_topics.iter().map(|topic| &*topic.name);
    subtopology.source_topics.iter().map(|topic| &**topic).chain(repartitions)
}

fn validate(subtopology: &Subtopology<'_>) -> Result<(), String> {
    if let Some(topic) = subtopology.state_changelog_topics.iter().find(|topic| topic.partitions != 0) {
        let (name, partitions) = (&topic.name, topic.partitions);
        return Err(format!(
            "Changelog topic {name} must have an undefined partition count, but it is set to {partitions}."
        ));
    }
    if let Some(topic) = subtopology.repartition_source_topics.iter().find(|topic| topic.partitions < 0) {
        return Err(format!("Repartition topic {} has a negative partition count.", topic.name));
    }
    let are_below = |indexes: &[i16], count| indexes.iter().all(|at| usize::try_from(*at).is_ok_and(|at| at < count));
    let is_consistent = subtopology.copartition_groups.iter().all(|group| {
        are_below(&group.source_topics, subtopology.source_topics.len())
            && are_below(&group.repartition_source_topics, subtopology.repartition_source_topics.len())
    });
    if !is_consistent {
        let id = &subtopology.subtopology_id;
        return Err(format!("A copartition group of subtopology {id} refers to a topic that it does not read."));
    }
    Ok(())
}
