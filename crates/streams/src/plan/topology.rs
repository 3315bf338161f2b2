//! A finished topology.

use super::describe::describe;
use super::physical::{Kind, Processor, Target, Topic};
use super::{AutoOffsetReset, TopicPattern, picture};
use crate::stores::StoreSpec;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// Which of Kafka's optimizations a topology gets (`topology.optimization`). Each changes the names of topics, so an
/// application that runs keeps its choice.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Optimize {
    /// Tables read from a topic use it as their changelog (`reuse.ktable.source.topics`).
    pub reuse_source_topics: bool,
    /// Repartition topics behind one change of the key become one (`merge.repartition.topics`).
    pub merge_repartition_topics: bool,
    /// A stream joined with itself keeps one store (`single.store.self.join`).
    pub single_store_self_join: bool,
}

impl Optimize {
    /// All of them, as `topology.optimization=all`.
    pub const ALL: Optimize =
        Optimize { reuse_source_topics: true, merge_repartition_topics: true, single_store_self_join: true };
}

/// What has been decided about a step.
#[derive(Clone, Default, Debug)]
pub(crate) struct Settled {
    /// Store that it writes to.
    pub(crate) store: Option<String>,
    /// Whether it hands on the old value of each change.
    pub(crate) sends_old: bool,
    /// Whether it is computed from a table with a history.
    pub(crate) has_history: bool,
    /// Whether it is a join of tables, or is computed from one row by row.
    pub(crate) is_joined: bool,
    /// The store that encodes its keys for the propagation, if that has entries for it.
    pub(crate) key_store: Option<String>,
    /// Whether one record can change both sides of this join of tables, or of a join that it reads.
    pub(crate) shares_source: bool,
    /// Stream time between the end of a window in the keys and its last change.
    pub(crate) grace_ms: i64,
    /// After which silence its windows, or the changes that it holds back, are done with.
    pub(crate) idle_ms: Option<i64>,
    /// The topic of its subscriptions, if it is a join by a foreign key.
    pub(crate) subscriptions: Option<Topic>,
}

/// All operators, their stores and their sub-topologies.
pub(crate) struct Plan {
    pub(crate) processors: Vec<Processor>,
    pub(crate) stores: Vec<StoreSpec>,
    /// Operators of each sub-topology.
    pub(crate) groups: Vec<Vec<usize>>,
    pub(crate) optimized: Optimize,
    pub(crate) settled: Vec<Settled>,
    /// Sources whose topics need the same number of partitions.
    pub(crate) together: Vec<BTreeSet<String>>,
    /// Partitions of repartition topics, as far as the user has chosen them.
    pub(crate) partitions: BTreeMap<String, i32>,
    /// Where topics begin without a committed offset, as far as the user has chosen that.
    pub(crate) resets: BTreeMap<String, AutoOffsetReset>,
    /// Topics that are read as tables.
    pub(crate) tables: BTreeSet<String>,
}

impl Plan {
    /// Whether a sub-topology is a global table, which has no tasks.
    pub(crate) fn is_global(&self, group: &[usize]) -> bool {
        group.iter().any(|id| matches!(self.processors[*id].kind, Kind::GlobalSource(_)))
    }

    /// Returns the sub-topology that uses a store. A global table is used by several, of which this is the first.
    pub(crate) fn group_with(&self, store: &str) -> Option<usize> {
        let uses = |id: &usize| self.processors[*id].stores.iter().any(|used| used == store);
        self.groups.iter().position(|group| group.iter().any(uses))
    }

    /// Returns the topics that sinks write to.
    pub(crate) fn outputs(&self) -> impl Iterator<Item = &Topic> {
        self.processors.iter().filter_map(|processor| match &processor.kind {
            Kind::Sink(Target::Topic(topic)) => Some(topic),
            Kind::Sink(Target::Each) | Kind::Inner | Kind::Source(_) | Kind::Pattern(_) | Kind::GlobalSource(_) => None,
        })
    }

    /// Returns the patterns of sources.
    pub(crate) fn patterns(&self) -> impl Iterator<Item = &TopicPattern> {
        self.processors.iter().filter_map(|processor| match &processor.kind {
            Kind::Pattern(pattern) => Some(&**pattern),
            Kind::Source(_) | Kind::GlobalSource(_) | Kind::Inner | Kind::Sink(_) => None,
        })
    }

    /// Whether a source has a pattern that matches a topic. Those that the application makes for itself never match.
    pub(crate) fn matches(&self, application: &str, topic: &str) -> bool {
        let rest = topic.strip_prefix(application).and_then(|rest| rest.strip_prefix('-'));
        let is_own = rest.is_some_and(|rest| rest.ends_with("-changelog") || rest.ends_with("-repartition"));
        !is_own && self.patterns().any(|pattern| pattern.matches(topic))
    }

    /// Takes in which topics exist that match.
    pub(crate) fn find_topics(&self, names: &BTreeSet<String>) {
        self.patterns().for_each(|pattern| pattern.find(names.iter().map(String::as_str)));
    }

    /// Returns the topics that an operator reads. Those of a pattern are the ones that were found last.
    pub(crate) fn topics(&self, processor: usize) -> &[Topic] {
        match &self.processors[processor].kind {
            Kind::Source(topics) => topics,
            Kind::Pattern(pattern) => pattern.topics(),
            Kind::GlobalSource(topic) => std::slice::from_ref(topic),
            Kind::Inner | Kind::Sink(_) => &[],
        }
    }
}

/// A description of how topics become topics. Any number of tasks can be built from it.
#[derive(Clone)]
pub struct Topology(pub(crate) Arc<Plan>);

impl Topology {
    /// Returns the text that `Topology.describe()` returns in Kafka Streams.
    pub fn describe(&self) -> String {
        describe(&self.0)
    }

    /// Returns the topics in which an application with this id keeps the changes of its stores.
    pub fn changelogs(&self, application: &str) -> Vec<String> {
        let logged = self.0.stores.iter().filter(|store| store.has_changelog());
        logged.map(|store| crate::stores::changelog_of(application, &store.name)).collect()
    }

    /// Returns the topics that an application with this id reads: its sources and its repartition topics.
    pub fn inputs(&self, application: &str) -> Vec<String> {
        let topics = (0..self.0.processors.len()).flat_map(|id| self.0.topics(id));
        topics.map(|topic| topic.full_name(application)).collect()
    }

    /// Draws the topology. The text is an SVG file, which browsers show on light and dark pages. The full name of a shape appears
    /// when the mouse is on it.
    pub fn svg(&self) -> String {
        picture::svg(&self.0)
    }
}

impl fmt::Debug for Topology {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe())
    }
}
