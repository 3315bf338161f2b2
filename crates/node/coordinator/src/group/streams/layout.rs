//! Fits a topology to the cluster's topics: how many tasks there are, and which internal topics are missing.
//!
//! Repartition topics get their partition count from the subtopology that writes them. Copartitioned topics are then
//! made equal, and changelogs follow the number of tasks.

use super::request::{Status, StatusCode};
use super::tasks::{TaskId, Tasks};
use super::topology::{Topology, inputs};
use crate::group::Fault;
use crate::group::consumer::metadata_hash;
use ottla_host::CollectTree;
use ottla_messages::records::group::streams_group_topology::TopicInfo;
use ottla_messages::records::group::{CopartitionGroup, Subtopology};
use ottla_metadata::Image;
use ottla_metadata::controller::NewTopic;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Most tasks of a group. It bounds the memory of an assignment.
const TASKS_MAX: i64 = 100_000;
/// Most topic names in a status.
const NAMES_MAX: usize = 3;

/// A topology fitted to the topics of one image.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Layout {
    /// Hash of the topics that it depends on.
    pub(super) hash: i64,
    /// Why tasks cannot be assigned; None if they can.
    pub(super) obstacle: Option<Status>,
    /// The internal topics to create.
    pub(super) missing: Vec<NewTopic>,
    /// By id; empty while there is an obstacle.
    subtopologies: BTreeMap<Arc<str>, Size>,
    /// Partition counts of the internal topics; empty while there is an obstacle.
    internal: BTreeMap<String, i32>,
}

#[derive(Clone, Copy, PartialEq, Debug)]
struct Size {
    tasks: i32,
    is_stateful: bool,
}

/// Why a topology does not fit.
enum Misfit {
    /// It may fit once topics have changed.
    Topics(Status),
    /// It never fits.
    Invalid(String),
}

impl Layout {
    /// Fits `topology` to the topics of `image`.
    ///
    /// # Errors
    /// STREAMS_INVALID_TOPOLOGY if partition counts cannot be derived.
    pub(super) fn of(topology: &Topology, image: &Image) -> Result<Layout, Fault> {
        let hash = metadata_hash(topology.required_topics().into_iter(), image);
        match (Counts { topology, image, decided: BTreeMap::new() }).fit() {
            Ok(layout) => Ok(Layout { hash, ..layout }),
            Err(Misfit::Topics(status)) => Ok(Layout { hash, obstacle: Some(status), ..Layout::default() }),
            Err(Misfit::Invalid(text)) => Err(Fault::InvalidTopology(text)),
        }
    }

    /// Returns the partition count of an internal topic, or None while tasks cannot be assigned.
    #[must_use]
    pub fn partitions(&self, topic: &str) -> Option<i32> {
        self.internal.get(topic).copied()
    }

    /// Returns all tasks, sorted.
    pub(super) fn tasks(&self) -> impl Iterator<Item = TaskId> {
        self.subtopologies
            .iter()
            .flat_map(|(id, size)| (0..size.tasks).map(|partition| TaskId { subtopology: Arc::clone(id), partition }))
    }

    /// Returns whether a task has state with a changelog.
    pub(super) fn is_stateful(&self, task: &TaskId) -> bool {
        self.subtopologies.get(&task.subtopology).is_some_and(|size| size.is_stateful)
    }

    /// Checks that the tasks which a member reports exist.
    pub(super) fn check_tasks(&self, owned: &Tasks) -> Result<(), Fault> {
        if self.obstacle.is_some() {
            return Ok(());
        }
        for (_, TaskId { subtopology, partition }) in owned.iter() {
            let text = match self.subtopologies.get(subtopology) {
                Some(size) if (0..size.tasks).contains(partition) => continue,
                Some(Size { tasks, .. }) => format!(
                    "Task {partition} for subtopology {subtopology} is invalid. Number of tasks for this subtopology: {tasks}"
                ),
                None => format!("Subtopology {subtopology} does not exist in the topology."),
            };
            return Err(Fault::InvalidRequest(text));
        }
        Ok(())
    }
}

/// Partition counts while they are derived.
struct Counts<'a> {
    topology: &'a Topology,
    image: &'a Image,
    /// The counts that internal topics should have.
    decided: BTreeMap<&'a str, i32>,
}

impl<'a> Counts<'a> {
    fn fit(mut self) -> Result<Layout, Misfit> {
        self.check_sources()?;
        self.decide_repartitions()?;
        for subtopology in self.subtopologies() {
            for group in &subtopology.copartition_groups {
                self.copartition(subtopology, group)?;
            }
        }
        let subtopologies = self.decide_sizes()?;
        let missing = self.missing()?;
        if !missing.is_empty() {
            let detail = format!("Internal topics are missing: {}", summary(missing.iter().map(|topic| &*topic.name)));
            let obstacle = Some(Status { code: StatusCode::MissingInternalTopics, detail });
            return Ok(Layout { obstacle, missing, ..Layout::default() });
        }
        let internal = self.decided.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect_tree();
        Ok(Layout { subtopologies, internal, ..Layout::default() })
    }

    fn subtopologies(&self) -> impl Iterator<Item = &'a Subtopology<'static>> + use<'a> {
        self.topology.subtopologies.values()
    }

    fn existing(&self, topic: &str) -> Option<i32> {
        self.image.topic(topic).map(|topic| i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX))
    }

    /// Returns the count that a topic has, or else the count that it will get.
    fn count(&self, topic: &str) -> Option<i32> {
        self.existing(topic).or_else(|| self.decided.get(topic).copied())
    }

    fn check_sources(&self) -> Result<(), Misfit> {
        let sources = self.subtopologies().flat_map(|one| &one.source_topics).map(|topic| &**topic);
        let missing: BTreeSet<&str> = sources.filter(|topic| self.existing(topic).is_none()).collect_tree();
        if missing.is_empty() {
            return Ok(());
        }
        let detail = format!("Source topics {} are missing.", summary(missing.into_iter()));
        Err(Misfit::Topics(Status { code: StatusCode::MissingSourceTopics, detail }))
    }

    /// Gives each repartition topic without a fixed count the largest count among the inputs of its writer.
    fn decide_repartitions(&mut self) -> Result<(), Misfit> {
        let read = self.subtopologies().flat_map(|one| &one.repartition_source_topics);
        self.decided.extend(read.filter(|topic| topic.partitions != 0).map(|topic| (&*topic.name, topic.partitions)));
        let mut writers: Vec<_> = self.subtopologies().collect();
        while !writers.is_empty() {
            let before = writers.len();
            writers.retain(|writer| !self.decide_sinks(writer));
            if writers.len() == before {
                return Err(underivable(". There may be loops in the topology that cannot be resolved."));
            }
        }
        let mut read = self.subtopologies().flat_map(|one| &one.repartition_source_topics);
        if read.any(|topic| !self.decided.contains_key(&*topic.name)) {
            return Err(underivable(", because a repartition source topic is never used as a sink topic."));
        }
        Ok(())
    }

    /// Returns whether all repartition topics that `writer` writes have a count now.
    fn decide_sinks(&mut self, writer: &'a Subtopology<'static>) -> bool {
        let repartitions = writer.repartition_source_topics.iter().map(|topic| self.decided.get(&*topic.name).copied());
        let largest = writer.source_topics.iter().map(|topic| self.existing(topic)).chain(repartitions).flatten().max();
        let Some(largest) = largest else {
            return writer.repartition_sink_topics.iter().all(|sink| self.decided.contains_key(&**sink));
        };
        for sink in &writer.repartition_sink_topics {
            self.decided.entry(sink).or_insert(largest);
        }
        true
    }

    /// Gives the repartition topics of a group the count of its source topics, or else a fixed or the largest count.
    fn copartition(&mut self, subtopology: &'a Subtopology<'static>, group: &CopartitionGroup) -> Result<(), Misfit> {
        let counted = |name: &'a str| (name, self.count(name).unwrap_or(0));
        let sources = chosen(&subtopology.source_topics, &group.source_topics);
        let sources: BTreeMap<_, _> = sources.map(|name| counted(name)).collect_tree();
        let topics = || chosen(&subtopology.repartition_source_topics, &group.repartition_source_topics);
        let all: BTreeMap<_, _> = topics().map(|topic| counted(&topic.name)).collect_tree();
        let fixed = topics().filter(|topic| topic.partitions != 0).map(|topic| counted(&topic.name));
        let fixed: BTreeMap<_, _> = fixed.collect_tree();
        let (leading, shown) = if sources.is_empty() { (&fixed, &all) } else { (&sources, &sources) };
        let Some(&count) = leading.values().next().or_else(|| all.values().max()) else { return Ok(()) };
        if leading.values().any(|other| *other != count) {
            let counts: Vec<String> = shown.iter().map(|(name, count)| format!("{name}={count}")).collect();
            let counts = counts.join(", ");
            return Err(mismatch(format!(
                "Following topics do not have the same number of partitions: [{{{counts}}}]"
            )));
        }
        if let Some((name, own)) = fixed.iter().find(|(_, own)| **own != count) {
            return Err(mismatch(format!(
                "Number of partitions [{own}] of repartition topic [{name}] doesn't match number of partitions [{count}] \
                 of the source topic."
            )));
        }
        self.decided.extend(all.into_keys().map(|name| (name, count)));
        Ok(())
    }

    /// Returns the number of tasks of each subtopology, which is also the partition count of its changelogs.
    fn decide_sizes(&mut self) -> Result<BTreeMap<Arc<str>, Size>, Misfit> {
        let mut sizes = BTreeMap::new();
        for (id, subtopology) in &self.topology.subtopologies {
            let tasks = inputs(subtopology).filter_map(|topic| self.count(topic)).max();
            let tasks = tasks.ok_or_else(|| Misfit::Invalid(format!("No source topics found for subtopology {id}")))?;
            let changelogs = &subtopology.state_changelog_topics;
            self.decided.extend(changelogs.iter().map(|topic| (&*topic.name, tasks)));
            sizes.insert(Arc::clone(id), Size { tasks, is_stateful: !changelogs.is_empty() });
        }
        let total: i64 = sizes.values().map(|size| i64::from(size.tasks)).sum();
        if total > TASKS_MAX {
            return Err(Misfit::Invalid(format!(
                "The topology has {total} tasks, but at most {TASKS_MAX} are allowed."
            )));
        }
        Ok(sizes)
    }

    /// Returns the internal topics that do not exist, and checks the partition counts of the others.
    fn missing(&self) -> Result<Vec<NewTopic>, Misfit> {
        let internal =
            |one: &'a Subtopology<'static>| one.repartition_source_topics.iter().chain(&one.state_changelog_topics);
        let by_name: BTreeMap<&str, _> =
            self.subtopologies().flat_map(internal).map(|one| (&*one.name, one)).collect_tree();
        let mut missing = Vec::new();
        for (name, topic) in by_name {
            let expected = self.decided.get(name).copied().unwrap_or(topic.partitions);
            match self.existing(name) {
                None => missing.push(new_topic(topic, expected)),
                Some(found) if found == expected => {}
                Some(found) => {
                    return Err(mismatch(format!(
                        "Existing topic {name} has different number of partitions: expected {expected}, found {found}"
                    )));
                }
            }
        }
        Ok(missing)
    }
}

fn chosen<'a, T>(topics: &'a [T], indexes: &[i16]) -> impl Iterator<Item = &'a T> {
    indexes.iter().filter_map(move |at| topics.get(usize::try_from(*at).ok()?))
}

fn new_topic(topic: &TopicInfo<'_>, partitions: i32) -> NewTopic {
    NewTopic {
        name: topic.name.to_string(),
        partitions,
        replication_factor: if topic.replication_factor == 0 { -1 } else { topic.replication_factor },
        assignments: Vec::new(),
        configs: topic.topic_configs.iter().map(|one| (one.key.to_string(), Some(one.value.to_string()))).collect(),
    }
}

fn mismatch(detail: String) -> Misfit {
    Misfit::Topics(Status { code: StatusCode::IncorrectlyPartitionedTopics, detail })
}

fn underivable(reason: &str) -> Misfit {
    Misfit::Invalid(format!("Failed to compute number of partitions for all repartition topics{reason}"))
}

fn summary<'a>(names: impl ExactSizeIterator<Item = &'a str>) -> String {
    let more = names.len().saturating_sub(NAMES_MAX);
    let shown = names.take(NAMES_MAX).collect::<Vec<_>>().join(", ");
    if more == 0 { shown } else { format!("{shown} and {more} additional topics") }
}
