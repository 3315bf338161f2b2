//! The notation of scripts.
//!
//! A topology is `in,>rep/<rep,+log`: subtopologies 0 and 1, where a plain name is a source topic, `>` writes and `<` reads
//! a repartition topic (`<rep*4` with four partitions), `+` is a changelog, and `=` makes all inputs copartitioned.
//! A task is `0_1`. Its epoch follows an `@`.

use crate::group::Record;
use crate::group::streams::{Beat, Description, Hosted, Role, TaskId, TaskOffsets, Tasks, TopologyValue};
use ottla_messages::records::group::streams_group_current_member_assignment::TaskIds;
use ottla_messages::records::group::streams_group_topology::TopicInfo;
use ottla_messages::records::group::{CopartitionGroup, Subtopology};
use std::fmt::Write;

pub(super) const ROLES: [&str; 3] = ["active", "standby", "warmup"];

pub(super) fn topology(text: &str, epoch: i32) -> TopologyValue {
    TopologyValue { epoch, subtopologies: text.split('/').enumerate().map(subtopology).collect() }
}

fn subtopology((id, text): (usize, &str)) -> Subtopology<'static> {
    let internal = |text: &str| {
        let (name, partitions) = text.split_once('*').unwrap_or((text, "0"));
        TopicInfo { name: name.to_owned().into(), partitions: partitions.parse().unwrap(), ..TopicInfo::default() }
    };
    let mut one = Subtopology { subtopology_id: id.to_string().into(), ..Subtopology::default() };
    for item in text.split(',') {
        match item.split_at(1) {
            ("<", name) => one.repartition_source_topics.push(internal(name)),
            (">", name) => one.repartition_sink_topics.push(name.to_owned().into()),
            ("+", name) => one.state_changelog_topics.push(internal(name)),
            ("=", _) => one.copartition_groups.push(CopartitionGroup {
                source_topics: (0..).take(one.source_topics.len()).collect(),
                repartition_source_topics: (0..).take(one.repartition_source_topics.len()).collect(),
                source_topic_regex: Vec::new(),
            }),
            _ => one.source_topics.push(item.to_owned().into()),
        }
    }
    one
}

pub(super) fn task(text: &str) -> TaskId {
    let (subtopology, partition) = text.split_once('_').unwrap();
    TaskId { subtopology: subtopology.into(), partition: partition.parse().unwrap() }
}

/// `0_0:15,0_1:20`.
pub(super) fn offsets(text: &str) -> TaskOffsets {
    let pairs = text.split(',').filter_map(|pair| pair.split_once(':'));
    pairs.map(|(id, offset)| (task(id), offset.parse().unwrap())).collect()
}

fn labelled(label: &str, items: impl Iterator<Item = String>) -> String {
    let items: Vec<String> = items.collect();
    if items.is_empty() { String::new() } else { format!(" {label}={}", items.join(",")) }
}

fn tasks(tasks: &Tasks) -> String {
    let name = |task: &TaskId| format!("{}_{}", task.subtopology, task.partition);
    let text: String =
        ROLES.iter().zip(Role::ALL).map(|(label, role)| labelled(label, tasks.of(role).iter().map(name))).collect();
    if text.is_empty() { " nothing".to_owned() } else { text }
}

fn dated(label: &str, lists: &[TaskIds<'_>]) -> String {
    let mut items = Vec::new();
    for list in lists {
        for (at, partition) in list.partitions.iter().enumerate() {
            let epoch = list.assignment_epochs.iter().flatten().nth(at).map(|epoch| format!("@{epoch}"));
            items.push(format!("{}_{partition}{}", list.subtopology_id, epoch.unwrap_or_default()));
        }
    }
    labelled(label, items.into_iter())
}

pub(super) fn record(record: &Record<'_>) -> String {
    match record {
        Record::Streams(_, Some(value)) => {
            format!("epoch {} validated={}", value.epoch, value.validated_topology_epoch)
        }
        Record::Streams(_, None) => "no group".to_owned(),
        Record::StreamsTopology(_, Some(value)) => format!("topology {} of {}", value.epoch, value.subtopologies.len()),
        Record::StreamsTopology(_, None) => "no topology".to_owned(),
        Record::StreamsMember(key, Some(value)) => format!("member {} process={}", key.member_id, value.process_id),
        Record::StreamsMember(key, None) => format!("no member {}", key.member_id),
        Record::StreamsTarget(_, Some(value)) => format!("target epoch {}", value.assignment_epoch),
        Record::StreamsTarget(_, None) => "no target epoch".to_owned(),
        Record::StreamsMemberTarget(key, Some(value)) => {
            let mut target = Tasks::default();
            for (role, lists) in
                Role::ALL.into_iter().zip([&value.active_tasks, &value.standby_tasks, &value.warmup_tasks])
            {
                lists.iter().for_each(|list| target.insert_all(role, &list.subtopology_id, &list.partitions));
            }
            format!("target {}{}", key.member_id, tasks(&target))
        }
        Record::StreamsMemberTarget(key, None) => format!("no target {}", key.member_id),
        Record::StreamsMemberCurrent(key, Some(value)) => {
            let state = ["Stable", "Unrevoked", "Unreleased"][usize::try_from(value.state - 1).unwrap()];
            let lists = [
                dated("active", &value.active_tasks),
                dated("standby", &value.standby_tasks),
                dated("warmup", &value.warmup_tasks),
                dated("releases", &value.active_tasks_pending_revocation),
                dated("releases-standby", &value.standby_tasks_pending_revocation),
                dated("releases-warmup", &value.warmup_tasks_pending_revocation),
            ];
            format!(
                "current {} {}<{} {state}{}",
                key.member_id,
                value.member_epoch,
                value.previous_member_epoch,
                lists.concat()
            )
        }
        Record::StreamsMemberCurrent(key, None) => format!("no current {}", key.member_id),
        Record::Offset(key, Some(value)) => format!("offset {}-{} {}", key.topic, key.partition, value.offset),
        Record::Offset(key, None) => format!("no offset {}-{}", key.topic, key.partition),
        Record::Classic(_, Some(value)) => format!("classic group with {} members", value.members.len()),
        Record::Classic(_, None) => "no classic group".to_owned(),
        _ => "record of another kind of group".to_owned(),
    }
}

pub(super) fn beat(beat: &Beat) -> String {
    let mut text = format!(
        "answer {} epoch {}{}\n",
        beat.member,
        beat.epoch,
        beat.assignment.as_ref().map(tasks).unwrap_or_default()
    );
    if beat.assignment.is_some() && beat.task_offset_interval_ms != 60_000 {
        writeln!(text, "reports every {} ms", beat.task_offset_interval_ms).unwrap();
    }
    for status in &beat.status {
        writeln!(text, "status {}: {}", status.code as i8, status.detail).unwrap();
    }
    for topic in &beat.missing {
        writeln!(text, "create {} with {} partitions", topic.name, topic.partitions).unwrap();
    }
    for Hosted { endpoint, active, standby } in beat.endpoints.iter().flatten() {
        writeln!(
            text,
            "endpoints {}: port {} active={active:?} standby={standby:?}",
            beat.endpoint_epoch, endpoint.port
        )
        .unwrap();
    }
    text
}

pub(super) fn description(group: &Description) -> String {
    let mut text = format!("{} epoch {} target epoch {}\n", group.state, group.epoch, group.target_epoch);
    for one in &group.members {
        let member = &one.member;
        writeln!(
            text,
            "{} epoch {} has{}; target{}",
            member.id,
            member.epoch,
            tasks(&member.assigned),
            tasks(&one.target)
        )
        .unwrap();
    }
    text
}
