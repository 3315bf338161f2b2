//! The commands of scripts for unclean elections: what the brokers' logs hold, and the surveys of them.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};

use super::World;
use crate::controller::{Command, ElectionKind, PartitionChoice};
use crate::survey::{self, LogEnd, Surveys, Verdict};

/// The ends of the leader epochs in every log of a broker; None if it does not respond. Other brokers have empty logs.
#[derive(Default)]
pub(super) struct Logs {
    ends: BTreeMap<BrokerId, Option<Vec<LogEnd>>>,
    starts: BTreeMap<BrokerId, Offset>,
}

impl Logs {
    /// Lets all records before an offset be deleted, so that the log is empty.
    pub(super) fn expire(&mut self, broker: &str, start: &str) -> String {
        self.starts.insert(BrokerId(broker.parse().unwrap()), Offset(start.parse().unwrap()));
        self.set(broker, &[])
    }

    /// `epoch:end` for each epoch, or `silent`.
    pub(super) fn set(&mut self, broker: &str, words: &[&str]) -> String {
        let end = |word: &&str| {
            let (epoch, end) = word.split_once(':')?;
            Some(LogEnd { epoch: LeaderEpoch(epoch.parse().unwrap()), end: Offset(end.parse().unwrap()) })
        };
        self.ends.insert(BrokerId(broker.parse().unwrap()), words.iter().map(end).collect());
        String::new()
    }

    fn respond(&self, surveys: &mut Surveys) {
        // The log of the last leader decides what the others are asked in the second pass.
        for _ in 0..2 {
            for broker in surveys.awaited() {
                let Some(log) = self.ends.get(&broker).cloned().unwrap_or(Some(Vec::new())) else { continue };
                while let Some(question) = surveys.questions(broker).pop() {
                    let start = self.starts.get(&broker).copied().unwrap_or_default();
                    surveys.note_committed(broker, &question, start..start);
                    surveys.answer(broker, &question, end_of(&log, question.epoch));
                }
            }
        }
    }
}

fn end_of(log: &[LogEnd], epoch: LeaderEpoch) -> Option<LogEnd> {
    log.last().filter(|newest| newest.epoch >= epoch)?;
    Some(log.iter().rfind(|one| one.epoch <= epoch).copied().unwrap_or(LogEnd { epoch, end: Offset(0) }))
}

fn lines(verdicts: &[Verdict]) -> String {
    verdicts.iter().map(|verdict| format!("{verdict}\n")).collect::<Vec<_>>().concat()
}

impl World {
    /// Does what the controller does without a request.
    pub(super) fn survey(&mut self) -> String {
        self.surveys.follow(&self.controller, &self.image, self.now);
        self.logs.respond(&mut self.surveys);
        let verdicts = self.surveys.conclude(self.now);
        if verdicts.is_empty() {
            let awaited: Vec<i32> = self.surveys.awaited().iter().map(|id| id.0).collect();
            return if awaited.is_empty() { String::new() } else { format!("waits for {awaited:?}\n") };
        }
        lines(&verdicts) + &self.decide(&survey::election(&verdicts))
    }

    pub(super) fn elect_unclean(&mut self, partitions: Option<PartitionChoice>) -> String {
        let mut surveys = Surveys::requested(partitions.as_ref());
        surveys.follow(&self.controller, &self.image, self.now);
        self.logs.respond(&mut surveys);
        let waits = if surveys.are_complete(self.now) { "" } else { "waits\n" };
        let verdicts = surveys.conclude(self.now + Duration::from_secs(5));
        let kind = ElectionKind::Unclean(survey::winners(&verdicts));
        format!("{waits}{}{}", lines(&verdicts), self.decide(&Command::ElectLeaders { kind, partitions }))
    }
}

#[test]
fn winner_is_not_elected_after_its_broker_has_restarted() {
    let mut world = World::new();
    for line in ["register 1", "register 2", "beat 1", "beat 2", "create a on=0:1,2", "fence 2", "fence 1", "beat 2"] {
        world.run(line);
    }
    let mut surveys = Surveys::requested(None);
    surveys.follow(&world.controller, &world.image, world.now);
    world.logs.respond(&mut surveys);
    let election = survey::election(&surveys.conclude(world.now));
    world.run("register 2 process=12 own");
    world.run("beat 2");
    assert!(world.decide(&election).contains("refused ELIGIBLE_LEADERS_NOT_AVAILABLE"));
}

#[test]
fn records_that_the_last_leader_has_deleted_do_not_come_back_with_an_election() {
    for is_unclean in [false, true] {
        for (other, start, log) in [("0:40", 40, ""), ("0:40", 100, ""), ("silent", 100, ""), ("0:40", 30, "0:40")] {
            let mut world = World::new();
            let lines = format!(
                "feature eligible.leader.replicas.version 1;register 1;register 2;beat 1;beat 2;create a on=0:1,2;\
                 alter topic a unclean.leader.election.enable={is_unclean};register 1 process=11 own;register 2 process=12 own;\
                 holds 1 {other};expired 2 {start};holds 2 {log};beat 1;beat 2;survey;wait 30;survey"
            );

            let told: String = lines.split(';').map(|line| world.run(line)).collect();

            assert!(told.contains("the unclean election of a-0 chooses broker 2"), "{told}");
        }
    }
}
