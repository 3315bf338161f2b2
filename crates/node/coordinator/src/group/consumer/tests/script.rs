//! Stories as text: commands in, records and answers out.

use super::scene::Scene;
use crate::group::command::Client;
use crate::group::consumer::{Beat, Heartbeat, Partitions};
use crate::group::offsets::{Commit, CommitTopic, Transaction};
use crate::group::settings::Migration;
use crate::group::{self, Fault, GroupKind, GroupSettings, Record, classic, consumer};
use ottla_messages::records::consumer_protocol::consumer_protocol_assignment::TopicPartition as AssignmentPartition;
use ottla_messages::records::consumer_protocol::consumer_protocol_subscription::TopicPartition as SubscriptionPartition;
use ottla_messages::records::consumer_protocol::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};
use ottla_messages::records::group::consumer_group_current_member_assignment::TopicPartitions;
use ottla_metadata::Image;
use ottla_sim::script::{Scripts, Words};
use ottla_wire::{ApiVersion, Cursor, Encoder, Uuid};
use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

pub(in crate::group) fn text_in(words: &Words<'_>, key: &str) -> Option<Arc<str>> {
    words.text(key).map(Arc::from)
}

pub(in crate::group) fn list_in(words: &Words<'_>, key: &str) -> Option<Vec<Arc<str>>> {
    words.text(key).map(|text| text.split(',').filter(|name| !name.is_empty()).map(Arc::from).collect())
}

pub(in crate::group) fn group_in(words: &Words<'_>) -> Arc<str> {
    text_in(words, "g").unwrap_or_else(|| "g".into())
}

/// `foo:0,1/bar:2` as partitions.
fn owned(text: &str, image: &Image) -> Vec<(Uuid, Vec<i32>)> {
    let topics = text.split('/').filter(|topic| !topic.is_empty());
    topics
        .map(|topic| {
            let (name, partitions) = topic.split_once(':').unwrap();
            let id = image.topic(name).unwrap().id;
            (id, partitions.split(',').map(|partition| partition.parse().unwrap()).collect())
        })
        .collect()
}

/// A heartbeat from its words: a join says all, another what is there.
fn heartbeat(words: &Words<'_>, image: &Image) -> Heartbeat {
    let member = text_in(words, "m").unwrap_or_default();
    let epoch = words.need("epoch");
    let is_join = epoch == 0;
    Heartbeat {
        group: group_in(words),
        fresh_id: "fresh".into(),
        epoch,
        instance: text_in(words, "instance"),
        rack: text_in(words, "rack"),
        rebalance_ms: words.number("rebalance").or(is_join.then_some(60_000)),
        names: list_in(words, "names"),
        pattern: text_in(words, "pattern"),
        assignor: text_in(words, "assignor"),
        owned: words.text("owned").or(is_join.then_some("")).map(|text| owned(text, image)),
        client: Client { id: text_in(words, "client").unwrap_or_else(|| "c".into()), host: "/h".into() },
        member,
    }
}

fn name_of(id: &Uuid) -> String {
    let name: String = id.0[..15].iter().filter(|byte| **byte != 0).map(|byte| char::from(*byte)).collect();
    if id.0[15] == 0 { name } else { format!("{name}{}", id.0[15]) }
}

pub(in crate::group) fn partitions_text(partitions: &Partitions) -> String {
    let topic = |(id, list): (&Uuid, &[i32])| {
        let list: Vec<String> = list.iter().map(ToString::to_string).collect();
        format!("{}:{}", name_of(id), list.join(","))
    };
    let topics: Vec<String> = partitions.iter().map(topic).collect();
    if topics.is_empty() { "nothing".to_owned() } else { topics.join("/") }
}

fn dated(topics: &[TopicPartitions]) -> String {
    let topic = |topic: &TopicPartitions| {
        let epochs = topic.assignment_epochs.clone().unwrap();
        let list: Vec<String> =
            topic.partitions.iter().zip(epochs).map(|(partition, epoch)| format!("{partition}@{epoch}")).collect();
        format!("{}:{}", name_of(&topic.topic_id), list.join(","))
    };
    let topics: Vec<String> = topics.iter().map(topic).collect();
    if topics.is_empty() { "nothing".to_owned() } else { topics.join("/") }
}

fn maybe<T: std::fmt::Display>(text: &mut String, name: &str, value: Option<T>) {
    if let Some(value) = value {
        let _ = write!(text, " {name}={value}");
    }
}

/// A record in a line.
pub(in crate::group) fn record_text(record: &Record<'_>) -> String {
    match record {
        Record::Consumer(_, Some(value)) => format!("epoch {}", value.epoch),
        Record::Consumer(_, None) => "no epoch".to_owned(),
        Record::Member(key, Some(value)) => {
            let mut text = format!("member {} names={}", key.member_id, value.subscribed_topic_names.join(","));
            let pattern = value.subscribed_topic_regex.as_ref().filter(|pattern| !pattern.is_empty());
            maybe(&mut text, "pattern", pattern);
            maybe(&mut text, "instance", value.instance_id.as_ref());
            maybe(&mut text, "rack", value.rack_id.as_ref());
            maybe(&mut text, "assignor", value.server_assignor.as_ref());
            let _ = write!(text, " client={} rebalance={}", value.client_id, value.rebalance_timeout_ms);
            if let Some(classic) = &value.classic_member_metadata {
                let protocols: Vec<&str> = classic.supported_protocols.iter().map(|one| &*one.name).collect();
                let _ = write!(text, " classic={} session={}", protocols.join(","), classic.session_timeout_ms);
            }
            text
        }
        Record::Member(key, None) => format!("no member {}", key.member_id),
        Record::Target(_, Some(value)) => {
            format!("target epoch {} at {}", value.assignment_epoch, value.assignment_timestamp)
        }
        Record::Target(_, None) => "no target epoch".to_owned(),
        Record::MemberTarget(key, Some(value)) => {
            let listed = value.topic_partitions.iter().map(|topic| (topic.topic_id, topic.partitions.clone()));
            format!("target {} {}", key.member_id, partitions_text(&listed.collect()))
        }
        Record::MemberTarget(key, None) => format!("no target {}", key.member_id),
        Record::MemberCurrent(key, Some(value)) => {
            let state = consumer::MemberState::of_number(value.state);
            let mut text = format!(
                "current {} {}<{} {state:?} {}",
                key.member_id,
                value.member_epoch,
                value.previous_member_epoch,
                dated(&value.assigned_partitions)
            );
            if !value.partitions_pending_revocation.is_empty() {
                let _ = write!(text, " revoking {}", dated(&value.partitions_pending_revocation));
            }
            text
        }
        Record::MemberCurrent(key, None) => format!("no current {}", key.member_id),
        Record::Pattern(key, Some(value)) => {
            format!("pattern {} matches {}", key.regular_expression, value.topics.join(","))
        }
        Record::Pattern(key, None) => format!("no pattern {}", key.regular_expression),
        Record::Topics(_, value) => format!("{}topics", if value.is_some() { "" } else { "no " }),
        Record::Classic(key, None) => format!("no classic {}", key.group),
        Record::Classic(_, Some(value)) => {
            let members: Vec<&str> = value.members.iter().map(|member| &*member.member_id).collect();
            format!("classic generation {} members {}", value.generation, members.join(","))
        }
        Record::Offset(key, _) => format!("offset of {}", key.group),
        _ => panic!("no record of these scripts"),
    }
}

fn beat_text(beat: &Beat) -> String {
    let mut text = format!("answer {} epoch {}", beat.member, beat.epoch);
    if beat.interval_ms > 0 {
        let _ = write!(text, " every {} ms", beat.interval_ms);
    }
    maybe(&mut text, "has", beat.assignment.as_ref().map(partitions_text));
    text
}

pub(in crate::group) fn fault_text(fault: &Fault) -> String {
    format!("{}: {fault}", fault.code().name())
}

fn lines(records: &[Record<'_>]) -> String {
    records.iter().map(|record| record_text(record) + "\n").collect()
}

impl Scene {
    pub(in crate::group) fn run(&mut self, line: &str) -> String {
        let words = &Words::parse(line);
        match words.verb {
            "topic" => self.topic(words.text("t").unwrap(), words.need("n"), words.number("id").unwrap_or(0)),
            "no-topic" => self.no_topic(words.text("t").unwrap()),
            "broker" => self.broker(words.need("id"), words.text("rack").unwrap()),
            "config" => {
                self.config(&group_in(words), words.text("name").unwrap(), words.text("value").unwrap());
            }
            "beat" => return self.run_beat(words),
            "wait" => return lines(&self.wait(Duration::from_millis(words.need("ms")))),
            "fail-over" => self.fail_over(),
            "clock" => self.now.wall.0 += words.need::<i64>("by"),
            "lookups" => self.loses_lookups = words.has("lost"),
            "describe" => return self.describe(&group_in(words)),
            "delete" => {
                let came = self.ask(group::Command::Delete(group_in(words)));
                let answer = match &came.answers[0].1 {
                    Ok(_) => "deleted\n".to_owned(),
                    Err(fault) => fault_text(fault) + "\n",
                };
                return lines(&came.records) + &answer;
            }
            "commit" => return self.run_commit(words),
            "join" | "sync" | "hb" | "leave" => {
                let command = classic_command(words, self.image());
                let came = self.ask(group::Command::Classic(command));
                let answers = came.answers.iter().map(|(_, answer)| classic_text(answer) + "\n");
                return lines(&came.records) + &answers.collect::<String>();
            }
            other => panic!("{other} is no command"),
        }
        String::new()
    }

    fn run_beat(&mut self, words: &Words<'_>) -> String {
        let heartbeat = heartbeat(words, self.image());
        if let Err(fault) = heartbeat.check(!words.has("v0")) {
            return fault_text(&fault) + "\n";
        }
        let (came, beat) = self.beat(heartbeat);
        let answer = match beat {
            Ok(beat) => beat_text(&beat),
            Err(fault) => fault_text(&fault),
        };
        let others = came.answers.iter().map(|(_, answer)| classic_text(answer) + "\n");
        lines(&came.records) + &others.collect::<String>() + &answer + "\n"
    }

    /// Whether a member may commit a partition.
    fn run_commit(&mut self, words: &Words<'_>) -> String {
        let group = self.groups.consumer_for_test(&group_in(words));
        let who = classic::Identity {
            member_id: words.text("m").unwrap_or_default().into(),
            instance_id: words.text("instance").map(Arc::from),
        };
        let commit = Commit {
            group: group_in(words),
            who,
            epoch: words.need("epoch"),
            knows_epochs: !words.has("old"),
            transaction: words.has("transactional").then(Transaction::for_test),
            ..Commit::default()
        };
        let topics = owned(words.text("of").unwrap(), self.image());
        let checked = group.validate_commit(&commit).and_then(|valid| {
            topics.iter().try_for_each(|(id, list)| {
                let topic = CommitTopic { id: *id, ..CommitTopic::default() };
                list.iter().try_for_each(|at| valid.check(&topic, *at))
            })
        });
        match checked {
            Ok(()) => "may commit\n".to_owned(),
            Err(fault) => fault_text(&fault) + "\n",
        }
    }

    fn describe(&mut self, group: &Arc<str>) -> String {
        let came = self.ask(group::Command::DescribeConsumer(vec![Arc::clone(group)]));
        let Ok(group::Answer::DescribedConsumer(groups)) = &came.answers[0].1 else { panic!("no description") };
        let group = &groups[0];
        if let Some(fault) = &group.fault {
            return fault_text(fault) + "\n";
        }
        let mut text = format!(
            "{} epoch {} target epoch {} by {}\n",
            group.state, group.epoch, group.target_epoch, group.assignor
        );
        for member in &group.members {
            let _ = writeln!(
                text,
                "  {} epoch {} has {} shall have {}",
                member.member.id,
                member.member.epoch,
                partitions_text(&member.has),
                partitions_text(&member.target)
            );
        }
        text
    }
}

/// JoinGroup, SyncGroup, Heartbeat and LeaveGroup as words.
pub(in crate::group) fn classic_command(words: &Words<'_>, image: &Image) -> classic::Command {
    let group = group_in(words);
    let who = classic::Identity {
        member_id: text_in(words, "m").unwrap_or_default(),
        instance_id: text_in(words, "instance"),
    };
    let generation = words.number("generation").unwrap_or(-1);
    match words.verb {
        "join" => {
            let names = list_in(words, "protocols").unwrap_or_else(|| vec!["range".into()]);
            let metadata = subscription(words, image);
            let protocol = |name: Arc<str>| classic::Protocol { name, metadata: Arc::clone(&metadata) };
            classic::Command::Join(Box::new(classic::Join {
                group,
                who,
                fresh_id: text_in(words, "fresh").unwrap_or_else(|| "fresh".into()),
                client: Client { id: "c".into(), host: "/h".into() },
                session_timeout_ms: words.number("session").unwrap_or(30_000),
                rebalance_timeout_ms: 60_000,
                protocol_type: text_in(words, "type").unwrap_or_else(|| "consumer".into()),
                protocols: names.into_iter().map(protocol).collect(),
                reason: "".into(),
                abilities: classic::Abilities { comes_again: words.has("again"), skips_assignment: true },
            }))
        }
        "sync" => {
            let given = words.text("assign").unwrap_or_default().split(';').filter(|one| !one.is_empty());
            let assignments = given.map(|one| {
                let (member, partitions) = one.split_once('>').unwrap();
                (Arc::from(member), assignment(partitions, words.has("foreign")))
            });
            let assignments = assignments.collect();
            let sync = classic::Sync { group, who, generation, protocol_type: None, protocol: None, assignments };
            classic::Command::Sync(Box::new(sync))
        }
        "hb" => classic::Command::Heartbeat(classic::Heartbeat { group, who, generation }),
        _ => classic::Command::Leave(classic::Leave { group, members: vec![(who, "bored".into())] }),
    }
}

/// `foo:0,1/bar:2` by names.
fn by_name(text: &str) -> Vec<(String, Vec<i32>)> {
    let topics = text.split('/').filter(|topic| !topic.is_empty());
    let parsed = topics.map(|topic| {
        let (name, list) = topic.split_once(':').unwrap();
        (name.to_owned(), list.split(',').map(|at| at.parse().unwrap()).collect())
    });
    parsed.collect()
}

fn subscription(words: &Words<'_>, _image: &Image) -> Arc<[u8]> {
    let owned = by_name(words.text("owned").unwrap_or_default());
    let value = ConsumerProtocolSubscription {
        topics: list_in(words, "names").unwrap_or_default().iter().map(|name| name.to_string().into()).collect(),
        owned_partitions: owned
            .into_iter()
            .map(|(topic, partitions)| SubscriptionPartition { topic: topic.into(), partitions })
            .collect(),
        ..ConsumerProtocolSubscription::default()
    };
    let mut out = Encoder::new();
    out.i16(3);
    value.encode(&mut out, ApiVersion(3)).unwrap();
    out.into_parts().0.into()
}

fn assignment(text: &str, is_foreign: bool) -> Arc<[u8]> {
    let value = ConsumerProtocolAssignment {
        assigned_partitions: by_name(text)
            .into_iter()
            .map(|(topic, partitions)| AssignmentPartition { topic: topic.into(), partitions })
            .collect(),
        user_data: is_foreign.then(|| vec![1_u8].into()),
    };
    let mut out = Encoder::new();
    out.i16(3);
    value.encode(&mut out, ApiVersion(3)).unwrap();
    out.into_parts().0.into()
}

fn assignment_text(bytes: &[u8]) -> String {
    let mut cursor = Cursor::new(bytes);
    let Ok(version) = cursor.i16() else { return "nothing".to_owned() };
    let value = ConsumerProtocolAssignment::decode(&mut cursor, ApiVersion(version)).unwrap();
    let topics = value.assigned_partitions.iter().map(|one| {
        let list: Vec<String> = one.partitions.iter().map(ToString::to_string).collect();
        format!("{}:{}", one.topic, list.join(","))
    });
    let topics: Vec<String> = topics.collect();
    if topics.is_empty() { "nothing".to_owned() } else { topics.join("/") }
}

fn classic_text(answer: &Result<group::Answer, Fault>) -> String {
    match answer {
        Ok(group::Answer::Classic(classic::Answer::Joined(joined))) => format!(
            "joined {} generation {} protocol {} leader {}",
            joined.member_id,
            joined.generation,
            joined.protocol.as_deref().unwrap_or("-"),
            if joined.leader.is_empty() { "-" } else { &joined.leader }
        ),
        Ok(group::Answer::Classic(classic::Answer::Synced(synced))) => {
            format!("synced {}", assignment_text(&synced.assignment))
        }
        Ok(group::Answer::Classic(classic::Answer::Heard)) => "heard".to_owned(),
        Ok(group::Answer::Classic(classic::Answer::Left(left))) => {
            let outcome = |one: &classic::LeftMember| match &one.outcome {
                Ok(()) => format!("left {}", one.who.member_id),
                Err(fault) => fault_text(fault),
            };
            left.members.iter().map(outcome).collect::<Vec<_>>().join(", ")
        }
        Ok(other) => panic!("{other:?} is no answer of a classic group"),
        Err(fault) => fault_text(fault),
    }
}

fn settings(words: &Words<'_>) -> GroupSettings {
    let mut settings = GroupSettings::default();
    if let Some(ms) = words.number("interval") {
        settings.consumer.assignment_interval = Duration::from_millis(ms);
    }
    if let Some(size) = words.number("size") {
        settings.consumer.size_max = size;
    }
    if let Some(assignors) = list_in(words, "assignors") {
        settings.consumer.assignors = assignors.iter().map(ToString::to_string).collect();
    }
    settings.consumer.migration = match words.text("migration") {
        None => Migration::Bidirectional,
        Some("disabled") => Migration::Disabled,
        Some("upgrade") => Migration::Upgrade,
        Some(_) => Migration::Downgrade,
    };
    settings.initial_rebalance_delay = Duration::ZERO;
    settings
}

/// Plays the scripts of one kind of group. A line `settings …` has no outcome and begins a new scene.
pub(in crate::group) fn check(
    scripts: Scripts,
    settings: fn(&Words<'_>) -> GroupSettings,
    run: fn(&mut Scene, &str) -> String,
) {
    let new_scene = |line: &str| Scene::new(settings(&Words::parse(line)));
    for name in scripts.names() {
        let mut scene = new_scene("settings");
        scripts.check(&name, |line| {
            if line.starts_with("settings ") {
                scene = new_scene(line);
                return None;
            }
            Some(run(&mut scene, line))
        });
        scene.check_loading();
    }
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    check(ottla_sim::scripts!("group/consumer/scripts"), settings, Scene::run);
}
