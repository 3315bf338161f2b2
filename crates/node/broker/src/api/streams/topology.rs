//! The topology in a heartbeat: the names of its topics, and its form in the log.

use crate::api::context::groups::Fault;
use crate::api::context::groups::streams::TopologyValue;
use ottla_messages::records::group::streams_group_topology as stored;
use ottla_messages::streams_group_heartbeat::{CopartitionGroup, KeyValue, Subtopology, TopicInfo, Topology};
use ottla_metadata::controller::check_topic_name;
use ottla_metadata::internal;
use std::collections::BTreeSet;

/// Returns the name of each topic once, in the order of the request.
pub(super) fn topics<'a>(topology: &'a Topology<'_>) -> Vec<&'a str> {
    let of_subtopology = |one: &'a Subtopology<'_>| {
        let internal = one.repartition_source_topics.iter().chain(&one.state_changelog_topics).map(|topic| &topic.name);
        one.source_topics.iter().chain(&one.repartition_sink_topics).chain(internal).map(|name| &**name)
    };
    let mut seen = BTreeSet::new();
    topology.subtopologies.iter().flat_map(of_subtopology).filter(|name| seen.insert(*name)).collect()
}

/// Refuses the topics of coordinators, and names that no topic can have.
pub(super) fn check_names(topics: &[&str]) -> Result<(), Fault> {
    let listed = |is_wrong: fn(&str) -> bool| {
        let wrong: Vec<&str> = topics.iter().copied().filter(|name| is_wrong(name)).collect();
        (!wrong.is_empty()).then(|| wrong.join(","))
    };
    if let Some(names) = listed(|name| internal::find(name).is_some()) {
        let text = format!("Use of Kafka internal topics {names} in a Kafka Streams topology is prohibited.");
        return Err(Fault::InvalidTopology(text));
    }
    match listed(|name| check_topic_name(name).is_err()) {
        Some(names) => Err(Fault::InvalidTopology(format!("Topic names {names} are not valid topic names."))),
        None => Ok(()),
    }
}

/// Returns the topology as its record stores it.
pub(super) fn value(topology: &Topology<'_>) -> TopologyValue {
    let subtopologies = topology.subtopologies.iter().cloned().map(subtopology).collect();
    stored::StreamsGroupTopologyValue { epoch: topology.epoch, subtopologies }.into_owned()
}

fn subtopology(sent: Subtopology<'_>) -> stored::Subtopology<'_> {
    let group = |CopartitionGroup { source_topics, source_topic_regex, repartition_source_topics }| {
        stored::CopartitionGroup { source_topics, source_topic_regex, repartition_source_topics }
    };
    stored::Subtopology {
        subtopology_id: sent.subtopology_id,
        source_topics: sent.source_topics,
        source_topic_regex: sent.source_topic_regex,
        state_changelog_topics: sent.state_changelog_topics.into_iter().map(topic).collect(),
        repartition_sink_topics: sent.repartition_sink_topics,
        repartition_source_topics: sent.repartition_source_topics.into_iter().map(topic).collect(),
        copartition_groups: sent.copartition_groups.into_iter().map(group).collect(),
    }
}

fn topic(TopicInfo { name, partitions, replication_factor, topic_configs }: TopicInfo<'_>) -> stored::TopicInfo<'_> {
    let configs = topic_configs.into_iter().map(|KeyValue { key, value }| stored::TopicConfig { key, value });
    stored::TopicInfo { name, partitions, replication_factor, topic_configs: configs.collect() }
}
