//! Stories as text: commands in, records and answers out. `text.rs` explains the notation.

use super::text;
use crate::group::classic::Identity;
use crate::group::consumer::tests::scene::{Came, Scene};
use crate::group::consumer::tests::script::{check, classic_command, fault_text, group_in, list_in, text_in};
use crate::group::offsets::{self, Commit, CommitPartition, CommitTopic, Delete, Fetch, Transaction};
use crate::group::streams::{Endpoint, Heartbeat, Progress, Role, StreamsGroup, Tasks, Topology};
use crate::group::{Answer, Command, Fault, GroupKind, GroupSettings, Record};
use ottla_sim::script::Words;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Assignments are not delayed unless a script asks for it.
fn settings(words: &Words<'_>) -> GroupSettings {
    let mut settings = GroupSettings { initial_rebalance_delay: Duration::ZERO, ..GroupSettings::default() };
    if !words.has("delays") {
        (settings.streams.initial_delay, settings.streams.assignment_interval) = (Duration::ZERO, Duration::ZERO);
    }
    settings.streams.size_max = words.number("size").unwrap_or(usize::MAX);
    settings
}

/// A heartbeat from its words. A member that joins has the topology `in,+log` and a process of its own by default.
fn heartbeat(words: &Words<'_>) -> Result<Heartbeat, Fault> {
    let (member, epoch) = (text_in(words, "m").unwrap_or_default(), words.need("epoch"));
    let joins = epoch == 0;
    let topology = words.text("topology").or(joins.then_some("in,+log")).filter(|text| !text.is_empty());
    let topology = topology.map(|text| Topology::validated(text::topology(text, words.number("version").unwrap_or(0))));
    let mut owned = Tasks::default();
    for (label, role) in text::ROLES.into_iter().zip(Role::ALL) {
        list_in(words, label).into_iter().flatten().for_each(|task| owned.insert(role, text::task(&task)));
    }
    let tag = |pair: &Arc<str>| pair.split_once(':').map(|(key, value)| (key.into(), value.into()));
    let offsets = |key| words.text(key).map(text::offsets).map(Arc::new);
    let beat = Heartbeat {
        group: group_in(words),
        epoch,
        endpoint_epoch: words.number("endpoints").unwrap_or(0),
        instance: text_in(words, "instance"),
        rebalance_ms: joins.then_some(30_000),
        topology: topology.transpose()?.map(Arc::new),
        owned: (joins || text::ROLES.iter().any(|label| words.has(label))).then_some(owned),
        process: text_in(words, "process").or_else(|| joins.then(|| member.to_lowercase().into())),
        endpoint: words.number("port").map(|port| Endpoint { host: "host".into(), port }),
        tags: list_in(words, "tags").map(|tags| tags.iter().filter_map(tag).collect()),
        progress: Progress { offsets: offsets("offsets"), ends: offsets("ends"), ..Progress::default() },
        shuts_down: words.has("shutdown"),
        knows_missing_tags: !words.has("old"),
        member,
        ..Heartbeat::default()
    };
    beat.check().map(|()| beat)
}

fn commit(words: &Words<'_>) -> Commit {
    let partition =
        CommitPartition { index: words.need("p"), offset: words.number("offset").unwrap_or(7), ..Default::default() };
    Commit {
        group: group_in(words),
        who: Identity { member_id: text_in(words, "m").unwrap_or_default(), instance_id: None },
        epoch: words.need("epoch"),
        knows_epochs: !words.has("old"),
        topics: vec![CommitTopic {
            name: text_in(words, "t").unwrap(),
            partitions: vec![partition],
            ..Default::default()
        }],
        ..Commit::default()
    }
}

fn command(scene: &Scene, words: &Words<'_>) -> Result<Option<Command>, Fault> {
    let group = group_in(words);
    Ok(Some(match words.verb {
        "beat" => Command::Streams(Box::new(heartbeat(words)?)),
        "describe" => Command::DescribeStreams(vec![group]),
        "list" => Command::List { states: BTreeSet::new(), types: BTreeSet::new() },
        "delete" => Command::Delete(group),
        "commit" => Command::Offsets(offsets::Command::Commit(Box::new(commit(words)))),
        "fetch" => {
            let fetch = Fetch {
                group,
                member: text_in(words, "m"),
                epoch: words.number("epoch").unwrap_or(-1),
                ..Fetch::default()
            };
            Command::Offsets(offsets::Command::Fetch(Box::new(fetch)))
        }
        "delete-offset" => {
            let topics = vec![(text_in(words, "t").unwrap(), vec![words.need("p")])];
            Command::Offsets(offsets::Command::Delete(Box::new(Delete { group, topics })))
        }
        "join" | "sync" | "hb" | "leave" => Command::Classic(classic_command(words, scene.image())),
        _ => return Ok(None),
    }))
}

fn answer_text(answer: &Result<Answer, Fault>) -> String {
    match answer {
        Err(fault) => fault_text(fault) + "\n",
        Ok(Answer::Streams(beat)) => text::beat(beat),
        Ok(Answer::DescribedStreams(all)) => {
            all[0].as_ref().map_or_else(|fault| fault_text(fault) + "\n", text::description)
        }
        Ok(Answer::Listed(all)) => all.iter().map(|one| [&*one.group, one.kind, one.state].join(" ") + "\n").collect(),
        Ok(Answer::Offsets(offsets::Answer::Fetched(topics))) => {
            let all =
                topics.iter().flat_map(|topic| topic.partitions.iter().map(|one| (&topic.name, one.index, one.offset)));
            format!("offsets {:?}\n", all.collect::<Vec<_>>())
        }
        Ok(Answer::Offsets(offsets::Answer::Deleted(topics))) => {
            topics[0][0].1.as_ref().map_or_else(fault_text, |()| "done".to_owned()) + "\n"
        }
        Ok(_) => "done\n".to_owned(),
    }
}

fn lines(records: &[Record<'_>]) -> String {
    records.iter().map(|record| text::record(record) + "\n").collect()
}

fn run(scene: &mut Scene, line: &str) -> String {
    let words = &Words::parse(line);
    let outcome = match (words.verb, command(scene, words)) {
        (_, Err(fault)) => fault_text(&fault) + "\n",
        (_, Ok(Some(command))) => {
            let Came { records, answers } = scene.ask(command);
            lines(&records) + &answers.iter().map(|(_, answer)| answer_text(answer)).collect::<String>()
        }
        ("wait", _) => lines(&scene.wait(Duration::from_millis(words.need("ms")))),
        ("txn-commit", _) => {
            let commit = Commit { transaction: Some(Transaction::for_test()), ..commit(words) };
            let group = scene.groups.get::<StreamsGroup>(&commit.group).unwrap();
            let checked =
                group.validate_commit(&commit).and_then(|valid| valid.check(&commit.topics[0], words.need("p")));
            answer_text(&checked.map(|()| Answer::Done))
        }
        ("compact", _) => {
            scene.log = compacted(&scene.log, words.has("keep-tombstones"));
            String::new()
        }
        _ => scene.run(line),
    };
    check_loading(scene, &group_in(words));
    outcome
}

type Log = Vec<(Vec<u8>, Option<Vec<u8>>)>;

fn compacted(log: &Log, keeps_tombstones: bool) -> Log {
    let mut seen = BTreeSet::new();
    let latest = log.iter().rev().filter(|(key, value)| seen.insert(key) && (keeps_tombstones || value.is_some()));
    let mut log: Log = latest.cloned().collect();
    log.reverse();
    log
}

/// After every command, another coordinator would load the same group from the log, whether it is compacted or not.
fn check_loading(scene: &mut Scene, id: &str) {
    let expected = scene.groups.get::<StreamsGroup>(id).map(StreamsGroup::written);
    let whole = std::mem::take(&mut scene.log);
    for log in [compacted(&whole, true), compacted(&whole, false), whole] {
        scene.log = log;
        let loaded = scene.loaded(scene.log.len());
        assert_eq!(loaded.get::<StreamsGroup>(id).map(StreamsGroup::written), expected);
    }
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    check(ottla_sim::scripts!("group/streams/scripts"), settings, run);
}
