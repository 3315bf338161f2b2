//! The topology as the coordinator of a streams group needs it: only topics, in the order in which Kafka Streams sends them.

use crate::plan::{Kind, Plan, Target, Topic};
use crate::runtime::engine::Common;
use crate::runtime::settings::Options;
use crate::runtime::topics::{InternalTopic, TaskId};
use ottla_host::CollectTree;
use ottla_messages::streams_group_heartbeat::{CopartitionGroup, KeyValue, Subtopology, TopicInfo, Topology};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Returns all sub-topologies that have tasks.
pub(super) fn describe(common: &Common, options: &Options) -> Topology<'static> {
    let plan = &*common.topology.0;
    let groups = (0..plan.groups.len()).filter(|group| !plan.is_global(&plan.groups[*group]));
    let mut subtopologies: Vec<_> = groups.map(|group| subtopology(common, options, group)).collect();
    subtopologies.sort_by(|one, other| one.subtopology_id.cmp(&other.subtopology_id));
    Topology { epoch: 0, subtopologies }
}

fn subtopology(common: &Common, options: &Options, group: usize) -> Subtopology<'static> {
    let (plan, application) = (&*common.topology.0, &*common.application);
    let processors = &plan.groups[group];
    let (inner, outer): (BTreeMap<String, &Topic>, BTreeMap<String, &Topic>) = processors
        .iter()
        .flat_map(|id| plan.topics(*id))
        .map(|topic| (topic.full_name(application), topic))
        .partition(|(_, topic)| topic.internal);
    let repartition = |(name, topic): (&String, &&Topic)| {
        // The coordinator counts the partitions, unless the program has chosen them.
        let partitions = plan.partitions.get(&topic.name).copied().unwrap_or(0);
        info(&InternalTopic { name: name.clone(), partitions, store: None }, options)
    };
    let stores = common.specs(TaskId { group, partition: 0 }).filter(|store| store.has_changelog());
    let changelogs: BTreeMap<String, _> =
        stores.map(|store| (store.changelog(application), store.clone())).collect_tree();
    let changelog = |(name, store)| info(&InternalTopic { name, partitions: 0, store: Some(store) }, options);
    let sinks = processors.iter().filter_map(|id| match &plan.processors[*id].kind {
        Kind::Sink(Target::Topic(topic)) if topic.internal => Some(topic.full_name(application)),
        Kind::Sink(_) | Kind::Source(_) | Kind::Pattern(_) | Kind::GlobalSource(_) | Kind::Inner => None,
    });
    let together = plan.together.iter().map(|sources| topics_of(plan, processors, sources));
    let together = together.filter(|topics| !topics.is_empty()).map(|topics| CopartitionGroup {
        source_topics: places(&outer, &topics),
        source_topic_regex: Vec::new(),
        repartition_source_topics: places(&inner, &topics),
    });
    Subtopology {
        subtopology_id: group.to_string().into(),
        source_topics: outer.keys().cloned().map(Cow::Owned).collect(),
        source_topic_regex: Vec::new(),
        state_changelog_topics: changelogs.into_iter().map(changelog).collect(),
        repartition_sink_topics: sinks.collect_tree::<BTreeSet<_>>().into_iter().map(Cow::Owned).collect(),
        repartition_source_topics: inner.iter().map(repartition).collect(),
        copartition_groups: together.collect(),
    }
}

/// Returns the topics of those processors that have one of the names.
fn topics_of<'p>(plan: &'p Plan, processors: &[usize], names: &BTreeSet<String>) -> Vec<&'p Topic> {
    let named = processors.iter().filter(|id| names.contains(&*plan.processors[**id].name));
    named.flat_map(|id| plan.topics(*id)).collect()
}

/// Returns the indexes of some topics in a list.
fn places(list: &BTreeMap<String, &Topic>, topics: &[&Topic]) -> Vec<i16> {
    (0..).zip(list.values()).filter(|(_, topic)| topics.contains(topic)).map(|(index, _)| index).collect()
}

fn info(topic: &InternalTopic, options: &Options) -> TopicInfo<'static> {
    let setting = |(key, value): (String, String)| KeyValue { key: key.into(), value: value.into() };
    TopicInfo {
        name: topic.name.clone().into(),
        partitions: topic.partitions,
        replication_factor: options.replication,
        topic_configs: options.topics.of(topic).into_iter().map(setting).collect(),
    }
}
