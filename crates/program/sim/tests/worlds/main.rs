//! Producers against a log, and against a partition, on a disk that loses, tears and fails, under a process that dies:
//! what was acknowledged stays.

#![expect(clippy::unwrap_used, reason = "the modules of a test fail by unwrap")]

mod checker;
mod clients;
mod compaction;
mod groups;
mod isolation;
mod log;
mod mirrors;
mod partition;
mod producer;
mod shares;
mod stalled_disk;
mod tiers;
mod transactions;

use ottla_host::planted::{self, Bug};
use ottla_sim::{Met, Outcome, Sim, seeds};
use std::panic;

/// What a run counts beside its faults.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Totals {
    pub(crate) acknowledgements: u64,
    pub(crate) failures: u64,
}

/// A world: how a seed is run in it.
type World = fn(u64) -> Outcome<Totals>;

fn log_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, log::run)
}

fn partition_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, partition::run)
}

fn groups_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, groups::run)
}

fn streams_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, groups::run_streams)
}

fn transactions_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, transactions::run)
}

fn compaction_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, compaction::run)
}

fn clients_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, clients::run)
}

fn shares_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, shares::run)
}

fn queue_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, clients::run_queue)
}

fn tiers_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, tiers::run)
}

fn copies_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, tiers::copies::run)
}

fn mirrors_world(seed: u64) -> Outcome<Totals> {
    Sim::run(seed, mirrors::run)
}

/// Faults that a suite of this size has to meet; one that it never met was not tested.
const MUST_MEET: [&str; 16] = [
    "crash in append",
    "crash in roll",
    "crash in checkpoint",
    "crash in truncate",
    "crash in producer snapshot",
    "crash in sync",
    "crash in recovery",
    "short write",
    "write error",
    "sync error",
    "no space",
    "power loss",
    "process crash",
    "early writeback",
    "leader change",
    "clean stop",
];

/// Runs a third of the seeds. If they are at least `count`, as in the gate, it goes on until it has met all faults of `must_meet`.
fn run_suite(world: World, count: u64, must_meet: &[&str]) {
    let mut met = Met::new();
    let suite = seeds(count);
    let is_whole = suite.end - suite.start >= count;
    let enough = seeds(count.div_ceil(3)).end;
    // Some faults are so rare that the suite's own seeds can miss them.
    for seed in suite.start..suite.end + 20 * count {
        if seed >= enough.min(suite.end) && (!is_whole || must_meet.iter().all(|what| met.contains_key(what))) {
            break;
        }
        let outcome = world(seed);
        *met.entry("acknowledgement").or_default() += outcome.answer.acknowledgements;
        *met.entry("failure").or_default() += outcome.answer.failures;
        for (what, count) in outcome.met {
            *met.entry(what).or_default() += count;
        }
    }
    println!("{met:#?}");
    for what in must_meet {
        assert!(!is_whole || met.contains_key(what), "no run has met: {what}");
    }
}

#[test]
fn what_a_log_acknowledged_is_never_lost_repeated_reordered_or_changed() {
    run_suite(log_world, 600, &MUST_MEET);
}

#[test]
fn what_a_partition_acknowledged_is_never_lost_repeated_reordered_or_changed() {
    run_suite(partition_world, 300, &[&MUST_MEET[..], &["contention for the writer"]].concat());
}

/// What groups have to meet.
const GROUPS_MUST_MEET: [&str; 8] = [
    "crash in append",
    "no space",
    "power loss",
    "process crash",
    "leader change",
    "hand-over",
    "classic group",
    "KIP-848 group",
];

#[test]
fn a_partition_has_one_owner_and_its_committed_offset_stays() {
    run_suite(groups_world, 100, &GROUPS_MUST_MEET);
}

#[test]
fn a_task_has_one_owner_and_a_conversion_keeps_every_offset() {
    let must_meet = ["process crash", "leader change", "hand-over", "wait for classic members", "finished warm-up"];
    run_suite(streams_world, 40, &must_meet);
}

/// What transactions have to meet.
const TRANSACTIONS_MUST_MEET: [&str; 10] = [
    "old client",
    "new client",
    "delayed request",
    "late request carried out or refused",
    "lost answer",
    "client died",
    "stalled client",
    "fenced client",
    "slow disk",
    "power loss",
];

#[test]
fn a_transaction_is_seen_whole_and_once_or_not_at_all() {
    // Each seed runs a whole broker.
    run_suite(transactions_world, 50, &TRANSACTIONS_MUST_MEET);
}

/// What the Rust client has to meet.
const CLIENTS_MUST_MEET: [&str; 8] = [
    "moving leaders",
    "process crash",
    "partition",
    "connection reset",
    "killed member",
    "killed copier",
    "dropped step",
    "aborted step",
];

#[test]
fn the_rust_client_loses_doubles_and_reorders_nothing() {
    // Each seed runs up to three whole brokers.
    run_suite(clients_world, 30, &CLIENTS_MUST_MEET);
}

/// What compacted logs have to meet.
const COMPACTION_MUST_MEET: [&str; 10] = [
    "process crash",
    "power loss",
    "crash in compaction",
    "crash in retention",
    "crash in recovery",
    "compaction with an open transaction",
    "full disk in compaction",
    "old segments deleted",
    "repeated batch",
    "start without producer snapshots",
];

#[test]
fn a_compacted_log_keeps_the_newest_record_of_each_key() {
    run_suite(compaction_world, 300, &COMPACTION_MUST_MEET);
}

/// What share partitions have to meet.
const SHARES_MUST_MEET: [&str; 23] = [
    "order by key",
    "back-off",
    "delay",
    "dead letters",
    "killed leader",
    "deposed leader",
    "fenced leader",
    "moved coordinator",
    "pruned state topic",
    "killed member",
    "closed session",
    "stalled members",
    "lost records",
    "lost write",
    "late write",
    "lost response",
    "clock jump",
    "compaction",
    "moved log start",
    "lost log end",
    "state cut back",
    "replaced state",
    "unloaded share partition",
];

#[test]
fn a_share_partition_loses_nothing_and_repeats_nothing_that_was_confirmed() {
    run_suite(shares_world, 200, &SHARES_MUST_MEET);
}

#[test]
fn a_share_group_finishes_every_record_in_the_order_of_its_key() {
    // Each seed runs three whole brokers.
    run_suite(queue_world, 4, &["process crash", "killed member"]);
}

#[test]
fn tiered_records_stay_readable_and_no_object_is_left() {
    // Each seed runs whole brokers.
    run_suite(tiers_world, 2, &[]);
}

#[test]
fn stale_copies_beside_a_live_cluster_lose_no_object() {
    // Each seed runs up to six whole brokers.
    run_suite(copies_world, 1, &[]);
}

#[test]
fn a_mirror_equals_its_source_through_failovers_and_switches() {
    // Each seed runs up to six whole brokers.
    run_suite(mirrors_world, 2, &[]);
}

/// Seeds within which each planted bug has to show.
const SEEDS_TO_CATCH: u64 = 1000;

/// The world with the site of a bug; None for the controller and the metadata quorum, whose own tests catch them.
fn world_of(bug: Bug) -> Option<World> {
    Some(match bug {
        Bug::KeptEligible | Bug::HastyLastLeader | Bug::EarlyUnfence => return None,
        Bug::EarlyLocalDeletion | Bug::HastyRemoteDeletion | Bug::DoubleCount => tiers_world,
        // The scripts of `ottla-tier` catch these.
        Bug::LateFinish | Bug::UnstableCopy | Bug::IgnoredLineage | Bug::StaleCollection | Bug::EmptyLeader => {
            return None;
        }
        // A test of uploads in `ottla-tier` catches the first, and a scene of `tiers` the second.
        Bug::ChangedDataKey | Bug::IgnoredRemoteSnapshot => return None,
        // The scenes of `mirrors` catch these, and plant them themselves.
        Bug::KeptProducers
        | Bug::MirrorEpoch
        | Bug::UncheckedSource
        | Bug::SourceWatermark
        | Bug::EarlyStop
        | Bug::LateMirrorCommit => return None,
        Bug::TornTransaction | Bug::ForgottenHistory | Bug::UncheckedPacks => return None,
        // The simulated clusters of `ottla-guard` plant these.
        Bug::SkippedWatch | Bug::KeptToken | Bug::UnreadToken => return None,
        // Tests of `ottla-mirror` and `ottla-replica` plant these.
        Bug::ListedTruncation | Bug::AppendAfterStop | Bug::UnlimitedOffsets | Bug::HastySwitch => return None,
        // The simulated clusters of `ottla-broker` plant these.
        Bug::UnreservedDisk
        | Bug::UncountedConnections
        | Bug::FixedRequestMemory
        | Bug::StarvedFollower
        | Bug::DroppedRequest => return None,
        Bug::EarlyTask | Bug::LostOffsets => streams_world,
        Bug::EarlyFetch | Bug::KeptVoters => return None,
        // The simulated clusters of `ottla-broker` plant these.
        Bug::ShortenedLeader
        | Bug::AbruptHandOver
        | Bug::UnheldDeletion
        | Bug::UnprovenGap
        | Bug::TrustedEpochs
        | Bug::UnnoticedStall
        | Bug::UncheckedRepair
        | Bug::ForgottenRepairedAbort
        | Bug::ForgottenPurge
        | Bug::OutdatedGapFile
        | Bug::EarlyNewCopy
        | Bug::MixedFirstCopy
        | Bug::CopiedHole
        | Bug::ForeignBatch => return None,
        Bug::UncountedMember
        | Bug::EarlyTakeBack
        | Bug::EarlyJoin
        | Bug::DivergingProgress
        | Bug::BlindTruncation
        | Bug::EarlyAdoption
        | Bug::LateRecords => return None,
        Bug::EarlyConfirmation
        | Bug::SkippedHole
        | Bug::OrphanedLock
        | Bug::UncountedDelivery
        | Bug::HastyStart
        | Bug::DeposedWriter
        | Bug::BareSnapshot
        | Bug::EarlyArchive
        | Bug::ReleasedKey
        | Bug::EarlyKey => shares_world,
        Bug::EarlyWatermark | Bug::LateEpochFence => partition_world,
        Bug::EarlyAnswer
        | Bug::KeptState
        | Bug::ShortLoad
        | Bug::LostSessions
        | Bug::DeafSession
        | Bug::UncheckedCommit
        | Bug::EarlyTake => groups_world,
        Bug::LateEnd
        | Bug::StaleEnd
        | Bug::SharedEpoch
        | Bug::EarlyComplete
        | Bug::LostMarkers
        | Bug::EndlessTransaction
        | Bug::LateOffsets
        | Bug::EarlyStable
        | Bug::ForgottenAbort
        | Bug::UnverifiedTransaction => transactions_world,
        Bug::RenumberedRetry
        | Bug::GuessedAcknowledgement
        | Bug::EarlyCommit
        | Bug::SkippedUnfinished
        | Bug::ShownAbort
        | Bug::ForgottenRewind
        | Bug::HastyCommit
        | Bug::KeptPosition => clients_world,
        Bug::LostKey | Bug::EarlyCompaction | Bug::EarlyRemoval | Bug::ShortTombstones | Bug::LostProducer => {
            compaction_world
        }
        Bug::AckBeforeFlush
        | Bug::SkippedTruncate
        | Bug::LostSnapshot
        | Bug::ReorderedAppend
        | Bug::EarlyRecoveryPoint
        | Bug::UnsyncedDirectory
        | Bug::EarlyRecycle
        | Bug::ForgottenDuplicate
        | Bug::TrustedTail
        | Bug::IgnoredSyncError
        | Bug::IgnoredShortWrite => log_world,
    })
}

#[test]
#[cfg_attr(debug_assertions, ignore = "it takes minutes without optimization")]
fn every_planted_bug_is_caught() {
    let only = std::env::var("OTTLA_BUG").ok();
    for bug in planted::ALL.into_iter().filter(|bug| only.as_ref().is_none_or(|name| *name == format!("{bug:?}"))) {
        let Some(world) = world_of(bug) else { continue };
        let fails = |seed: u64| panic::catch_unwind(|| world(seed)).is_err();
        let fails_planted = |seed: u64| {
            let _planted = planted::plant(bug);
            fails(seed)
        };
        let caught = (0..SEEDS_TO_CATCH).find(|seed| fails_planted(*seed) && !fails(*seed));
        println!("{bug:?} is caught by seed {caught:?}");
        assert!(caught.is_some(), "{bug:?} was not caught within {SEEDS_TO_CATCH} seeds");
    }
}

#[test]
fn a_seed_replays_its_run() {
    for seed in seeds(1) {
        for world in [
            log_world,
            partition_world,
            groups_world,
            transactions_world,
            clients_world,
            compaction_world,
            shares_world,
            queue_world,
        ] {
            assert_eq!(world(seed), world(seed));
        }
    }
}
