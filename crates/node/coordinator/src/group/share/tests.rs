//! The rules of share groups as scripts. After each command, a coordinator that loads the log must be equal, also if
//! the log is compacted.

use super::{Answer, Command, Heartbeat, Outcome, Plan, ShareGroup, Work};
use crate::group::consumer::Partitions;
use crate::group::consumer::tests::scene::{Came, Scene, topic_id};
use crate::group::{self, GroupSettings, Groups, Record, offsets};
use crate::machine::{Machine, Origin};
use ottla_messages::records::group::{OffsetCommitKey, OffsetCommitValue};
use ottla_messages::records::metadata::{MetadataRecord, PartitionChangeRecord};
use ottla_sim::script::Words;
use ottla_wire::Uuid;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

/// A coordinator with the group `g`, of at most three members, and the plans that it has made.
struct Story {
    scene: Scene,
    plans: Vec<Plan>,
}

impl Story {
    fn new() -> Story {
        let mut settings = GroupSettings::default();
        settings.shares.size_max = 3;
        let mut scene = Scene::new(settings);
        scene.topic("__consumer_offsets", 1, 0);
        Story { scene, plans: Vec::new() }
    }

    fn run(&mut self, line: &str) -> String {
        let words = Words::parse(line);
        let name = words.text("name").unwrap_or("t");
        let mut came = Came { records: Vec::new(), answers: Vec::new() };
        match words.verb {
            "topic" => self.scene.topic(name, words.number("partitions").unwrap(), words.number("id").unwrap_or(0)),
            "delete-topic" => self.scene.no_topic(name),
            "setting" => self.scene.config("g", name, words.text("value").unwrap()),
            "restart" => self.scene.fail_over(),
            "wait" => came.records = self.scene.wait(Duration::from_millis(words.number("ms").unwrap())),
            "offset-in-log" => self.scene.log.insert(0, offset_record()),
            _ => came = self.scene.ask(self.command(&words)),
        }
        self.check_loading(line);
        let mut out: String = came.records.iter().map(|record| show_record(record) + "\n").collect();
        for (_, answer) in came.answers {
            let shown =
                answer.map_or_else(|fault| format!("{}: {fault}", fault.code().name()), |answer| self.show(answer));
            writeln!(out, "=> {shown}").unwrap();
        }
        out
    }

    fn command(&self, words: &Words<'_>) -> group::Command {
        let id: Arc<str> = "g".into();
        let command = match words.verb {
            "beat" => Command::Heartbeat(Box::new(Heartbeat {
                member: words.text("member").unwrap_or("a").into(),
                epoch: words.number("epoch").unwrap_or(0),
                topics: words.has("topics").then(|| words.list("topics").map(Arc::from).collect()),
                ..Heartbeat::default()
            })),
            "describe" => Command::Describe,
            "alter" => Command::Alter {
                starts: words.list("of").map(|one| (partition(one), words.number("to").unwrap())).collect(),
                stored_epoch: words.number("stored").unwrap_or(0),
            },
            "delete-offsets" => Command::DeleteOffsets(words.list("topics").map(|name| topic_id(name, 0)).collect()),
            "finish" => {
                let plan = self.plans[words.number("plan").unwrap_or(self.plans.len()) - 1].clone();
                let failed = words.list("failed").map(partition).map(|(topic, index)| (topic, vec![index])).collect();
                Command::Finish(Outcome { plan, failed })
            }
            "delete" => return group::Command::Delete(id),
            "list" => return group::Command::List { states: [].into(), types: [].into() },
            "commit" => return commit(id),
            verb => panic!("{verb} is no command"),
        };
        group::Command::Share(id, command)
    }

    fn show(&mut self, answer: group::Answer) -> String {
        match answer {
            group::Answer::Share(Answer::Heartbeat(beat)) => {
                let assignment = beat.assignment.map_or(String::new(), |has| format!(" has {}", show_partitions(&has)));
                let plan = beat.plan.map_or(String::new(), |plan| format!(", {}", self.show_plan(plan)));
                format!("epoch {} interval {:?}{assignment}{plan}", beat.epoch, beat.interval)
            }
            group::Answer::Share(Answer::Planned(plan)) => self.show_plan(plan),
            group::Answer::Share(Answer::Described(group)) => {
                let members =
                    group.members.iter().map(|one| format!(", {} {}", one.id, show_partitions(&one.assigned)));
                format!(
                    "{} epoch {} target {}{}",
                    group.state,
                    group.epoch,
                    group.target_epoch,
                    String::from_iter(members)
                )
            }
            group::Answer::Listed(groups) => {
                groups.iter().map(|one| format!("{} {} {}", one.group, one.kind, one.state)).collect()
            }
            _ => "done".to_owned(),
        }
    }

    fn show_plan(&mut self, plan: Plan) -> String {
        let work = match &plan.work {
            Work::Initialize { state_epoch, starts } => {
                let starts = starts.iter().map(|((topic, index), start)| format!(" {}-{index}@{start}", name(topic)));
                format!("initialize epoch {state_epoch}{}", String::from_iter(starts))
            }
            Work::Delete(partitions) => format!("delete {}", show_partitions(partitions)),
        };
        self.plans.push(plan);
        format!("plan {}: {work}", self.plans.len())
    }

    fn check_loading(&self, line: &str) {
        let written = |groups: &Groups| {
            let group = groups.get::<ShareGroup>("g")?.clone();
            Some(ShareGroup { running: BTreeMap::new(), is_settled: false, ..group })
        };
        let log = &self.scene.log;
        assert_eq!(written(&self.scene.loaded(log.len())), written(&self.scene.groups), "after {line}");
        let mut compacted = self.scene.loaded(0);
        for (at, (key, value)) in log.iter().enumerate() {
            if value.is_some() && log[at + 1..].iter().all(|(later, _)| later != key) {
                compacted.load(key, value.as_deref(), Origin::Plain).unwrap();
            }
        }
        assert_eq!(written(&compacted), written(&self.scene.groups), "compacted, after {line}");
    }
}

/// Returns a commit of a client outside the group.
fn commit(group: Arc<str>) -> group::Command {
    group::Command::Offsets(offsets::Command::Commit(Box::new(offsets::Commit {
        group,
        epoch: -1,
        knows_epochs: true,
        ..offsets::Commit::default()
    })))
}

fn offset_record() -> (Vec<u8>, Option<Vec<u8>>) {
    let key = OffsetCommitKey { group: "g".into(), topic: "t".into(), partition: 0 };
    Record::Offset(key, Some(OffsetCommitValue::default())).encode().unwrap()
}

fn partition(text: &str) -> (Uuid, i32) {
    let (topic, index) = text.rsplit_once('-').unwrap();
    (topic_id(topic, 0), index.parse().unwrap())
}

/// Returns the name of a topic, with a mark for each time that it was created again.
fn name(topic: &Uuid) -> String {
    String::from_utf8_lossy(&topic.0[..15]).trim_end_matches('\0').to_owned() + &"'".repeat(topic.0[15].into())
}

fn show_partitions(partitions: &Partitions) -> String {
    let names: Vec<_> = partitions.pairs().map(|(topic, index)| format!("{}-{index}", name(&topic))).collect();
    format!("[{}]", names.join(" "))
}

fn show_record(record: &Record<'_>) -> String {
    macro_rules! listed {
        ($topics:expr) => {
            show_partitions(&$topics.iter().map(|topic| (topic.topic_id, topic.partitions.clone())).collect())
        };
    }
    let (key, value) = match record {
        Record::Share(_, value) => ("group".to_owned(), value.as_ref().map(|value| format!("epoch {}", value.epoch))),
        Record::ShareMember(key, value) => {
            (format!("member {}", key.member_id), value.as_ref().map(|value| value.subscribed_topic_names.join(",")))
        }
        Record::ShareTarget(_, value) => {
            ("target".to_owned(), value.as_ref().map(|value| format!("epoch {}", value.assignment_epoch)))
        }
        Record::ShareMemberTarget(key, value) => {
            (format!("target {}", key.member_id), value.as_ref().map(|value| listed!(value.topic_partitions)))
        }
        Record::ShareCurrent(key, value) => {
            let value = value
                .as_ref()
                .map(|value| format!("epoch {} {}", value.member_epoch, listed!(value.assigned_partitions)));
            (format!("current {}", key.member_id), value)
        }
        Record::ShareStateful(_, value) => {
            let value = value.as_ref().map(|value| {
                let deleting: Vec<_> = value.deleting_topics.iter().map(|topic| &*topic.topic_name).collect();
                let (begun, done) = (listed!(value.initializing_topics), listed!(value.initialized_topics));
                format!("initializing {begun} initialized {done} deleting [{}]", deleting.join(" "))
            });
            ("state".to_owned(), value)
        }
        _ => return "record of another kind".to_owned(),
    };
    format!("{key}: {}", value.as_deref().unwrap_or("tombstone"))
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    ottla_sim::scripts!("group/share/scripts").check_all(Story::new, Story::run);
}

#[test]
fn heartbeat_fields_are_checked_with_kafkas_texts() {
    let join = Heartbeat { member: "a".into(), topics: Some(["t".into()].into()), ..Heartbeat::default() };
    let text = |beat: Heartbeat, group| beat.check(group).err().map(|fault| fault.to_string()).unwrap_or_default();
    assert_eq!(text(join.clone(), "g"), "");
    assert_eq!(text(join.clone(), " "), "GroupId can't be empty.");
    assert_eq!(text(Heartbeat { rack: Some("".into()), ..join.clone() }, "g"), "RackId can't be empty.");
    assert_eq!(text(Heartbeat { epoch: -2, ..join.clone() }, "g"), "MemberEpoch is invalid.");
    assert_eq!(text(Heartbeat { topics: None, ..join }, "g"), "SubscribedTopicNames must be set in first request.");
}

#[test]
fn member_that_takes_its_target_leaves_the_group_settled() {
    let mut story = Story::new();
    for line in [
        "topic partitions=2",
        "beat member=a topics=t",
        "finish",
        "beat member=b topics=t",
        "beat member=c topics=t",
        "wait ms=2000",
    ] {
        story.run(line);
    }
    let group = |story: &Story| story.scene.groups.get::<ShareGroup>("g").unwrap().clone();
    for member in ["a", "b"] {
        assert!(!group(&story).is_settled);
        story.run(&format!("beat member={member} epoch={}", group(&story).members[member].epoch));
    }
    let written = story.run(&format!("beat member=c epoch={}", group(&story).members["c"].epoch));
    assert!(written.lines().count() > 1 && group(&story).is_settled, "{written}");
    assert_eq!(group(&story).subscribers, [("t".into(), 3)].into());
}

#[test]
fn change_of_a_leader_wakes_no_group_and_plans_no_check() {
    let mut story = Story::new();
    for line in ["topic partitions=1", "wait ms=200"] {
        story.run(line);
    }
    let before = story.scene.image().clone();
    let change = PartitionChangeRecord {
        topic_id: topic_id("t", 0),
        partition_id: 0,
        leader: -1,
        ..PartitionChangeRecord::default()
    };
    story.scene.change(&[MetadataRecord::PartitionChange(change)]);
    assert!(group::TopicChanges::between(&before, story.scene.image()).is_empty());
    assert!(story.scene.groups.deadline().is_none_or(|next| next > story.scene.now.monotonic + Duration::from_secs(1)));
}
