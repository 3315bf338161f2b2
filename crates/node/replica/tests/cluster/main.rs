//! Replication as numbers: leaders, followers, proposals of ISRs and the controller's real decisions in one loop, without
//! bytes, disks or tasks. Messages are lost, delayed and come late; brokers die and come back; metadata reaches each broker
//! when it likes.

#![expect(clippy::unwrap_used, reason = "the modules of a test fail by unwrap")]

mod broker;
mod log;
mod quorum;
mod world;

use ottla_host::planted::{self, Bug};
use ottla_sim::{Met, seeds};
use std::panic;
use world::World;

/// Seeds within which each planted bug has to show.
const SEEDS_TO_CATCH: u64 = 1_000;

/// What a suite has to meet; something that it never met was not tested.
const MUST_MEET: [&str; 18] = [
    "acknowledgement",
    "broker fenced",
    "broker killed",
    "deletion answered",
    "diverging epoch",
    "eligible replica elected",
    "fetch refused",
    "late proposal",
    "leader change",
    "log begins anew",
    "message lost",
    "power loss",
    "power loss of the last replica in sync",
    "reassignment",
    "reassignment cancelled",
    "records deleted",
    "survey",
    "truncation",
];

fn run(seed: u64) -> (u64, Met) {
    let mut world = World::new(seed);
    world.suffer();
    world.recover();
    world.outcome()
}

#[test]
fn what_is_acknowledged_is_on_every_later_leader_and_all_come_together_again() {
    let suite = seeds(300);
    let is_whole = suite.end - suite.start >= 300;
    let mut met = Met::new();
    for seed in suite {
        let outcome = panic::catch_unwind(|| run(seed));
        let (_, outcome) = outcome.unwrap_or_else(|_| panic!("seed {seed}"));
        outcome.into_iter().for_each(|(what, count)| *met.entry(what).or_default() += count);
    }
    println!("{met:#?}");
    for what in MUST_MEET {
        assert!(!is_whole || met.contains_key(what), "no run has met: {what}");
    }
}

#[test]
fn longest_log_does_not_win_an_election_with_records_that_its_journal_lacks() {
    let (_, met) = run(2_759_926_199_471);
    assert!(met.contains_key("survey"));
}

#[test]
fn planted_bugs_of_replication_are_caught() {
    let bugs = [
        Bug::UncountedMember,
        Bug::EarlyTakeBack,
        Bug::EarlyJoin,
        Bug::DivergingProgress,
        Bug::BlindTruncation,
        Bug::EarlyAdoption,
        Bug::LateRecords,
    ];
    for bug in bugs {
        let fails_planted = |seed: u64| {
            let _planted = planted::plant(bug);
            panic::catch_unwind(|| run(seed)).is_err()
        };
        let caught = (0..SEEDS_TO_CATCH).find(|seed| fails_planted(*seed));
        println!("{bug:?} is caught by seed {caught:?}");
        assert!(caught.is_some(), "{bug:?} was not caught within {SEEDS_TO_CATCH} seeds");
    }
}

#[test]
fn planted_default_without_eligible_leaders_loses_acknowledged_records() {
    let loses_records = |seed: u64| {
        let failure = panic::catch_unwind(|| {
            let mut world = World::new(seed);
            world.plant_level_0();
            world.suffer();
        });
        failure.is_err_and(|cause| cause.downcast_ref::<String>().is_some_and(|text| text.contains("are committed")))
    };
    let caught = (0..SEEDS_TO_CATCH).find(|seed| loses_records(*seed));
    println!("caught by seed {caught:?}");
    assert!(caught.is_some(), "it was not caught within {SEEDS_TO_CATCH} seeds");
}

#[test]
fn a_seed_replays_its_run() {
    for seed in 0..5 {
        assert_eq!(run(seed), run(seed));
    }
}
