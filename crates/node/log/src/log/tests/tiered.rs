//! Logs with remote storage: closed segments, local retention, crashes, and the start behind a remote segment.

use super::compaction::flush;
use super::recovery::again;
use super::world::{
    NOW, World, append_all, assert_filled, batch, fill, host, mark, name, of, producer, small, transactional,
};
use crate::dir::names::FileKind;
use crate::log::{Opening, Relocation};
use crate::{Appended, BehindError, ClosedSegment, Log, LogConfig, LogDir, ReadError, TierEnd, Tiering};
use ottla_host::{Disk as _, WallClock};
use ottla_sim::{Crash, SimDisk};
use ottla_wire::batch::ControlKind;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::path::Path;
use std::sync::Arc;

/// Keeps nothing on the disk that is copied, and everything in remote storage.
fn tiered() -> LogConfig {
    let tiering = Tiering { copies: true, local_retention_ms: -1, local_retention_bytes: 0 };
    LogConfig { tiering: Some(tiering), retention_ms: -1, ..small() }
}

fn bases(log: &Log) -> Vec<Offset> {
    log.segment_facts().unwrap().iter().map(|segment| segment.base).collect()
}

fn sync_closed(log: &mut Log) {
    if let Some(flush) = log.flush(false).unwrap() {
        log.view().log_dir().sync_now(&flush).unwrap();
        log.flushed(flush.through, NOW);
    }
}

/// Marks the records below `end` as copied, and runs retention.
fn offload(log: &mut Log, end: Offset) {
    sync_closed(log);
    log.set_copied(end);
    let _ = log.delete_old_segments(log.view().end(), NOW).unwrap();
}

/// Returns a log with an idempotent producer 7 and an open transaction of producer 8 in its first segment, and 400
/// records.
fn with_producers(world: &World) -> Log {
    let mut log = world.create();
    append_producers(&mut log);
    log
}

fn append_producers(log: &mut Log) {
    append_all(log, &[batch(0, 5, 40, producer(7, 0, 0)), transactional(5, 5, of(8, 0))]);
    fill(log, 39);
}

fn end_of(closed: &ClosedSegment) -> TierEnd {
    TierEnd {
        log_start: Offset(0),
        end: closed.end,
        leader_epochs: closed.leader_epochs.clone(),
        producer_snapshot: closed.producer_snapshot.clone(),
    }
}

/// Asserts that the log knows what `with_producers` wrote first.
fn assert_knows_producers(log: &mut Log) {
    assert_eq!(log.view().epoch_of(Offset(0)), Some(LeaderEpoch(1)));
    assert_eq!(log.view().stable(log.view().end()), Offset(5));
    let repeated = append_all(log, &[batch(0, 5, 40, producer(7, 0, 0))]);
    assert!(matches!(repeated[0], Appended::Duplicate { base_offset: Offset(0), .. }), "{repeated:?}");
}

#[test]
fn local_retention_deletes_only_what_is_copied() {
    let mut log = World::new(tiered()).create();
    fill(&mut log, 40);
    let before = bases(&log);
    offload(&mut log, Offset(0));
    assert_eq!(bases(&log), before);
    offload(&mut log, before[2].plus(-1));
    assert_eq!((log.view().start(), log.view().local_start()), (Offset(0), before[1]));
}

#[test]
fn total_retention_does_not_delete_what_is_not_copied() {
    let tiering = Tiering { copies: true, local_retention_ms: 1, local_retention_bytes: 1 };
    let config = LogConfig { tiering: Some(tiering), retention_ms: 1, retention_bytes: 1, ..small() };
    let mut log = World::new(config).create();
    fill(&mut log, 40);
    offload(&mut log, Offset(0));
    assert_filled(&log, 0, 400);
}

#[test]
fn active_segment_over_the_limit_is_rolled_and_deleted_after_its_copy() {
    let mut log = World::new(tiered()).create();
    fill(&mut log, 1);
    offload(&mut log, Offset(0));
    assert_eq!((bases(&log), log.take_rolled()), (vec![Offset(0), Offset(10)], true));
    offload(&mut log, Offset(10));
    assert_eq!((log.view().start(), bases(&log)), (Offset(0), vec![Offset(10)]));
}

#[test]
fn with_copying_disabled_local_records_expire_only_after_the_remote_ones() {
    let mut log = World::new(tiered()).create();
    fill(&mut log, 40);
    let second = bases(&log)[1];
    offload(&mut log, second);
    let tiering = Tiering { copies: false, local_retention_ms: 1, local_retention_bytes: -1 };
    log.set_config(Arc::new(LogConfig { tiering: Some(tiering), retention_ms: 1, ..small() }));
    offload(&mut log, second);
    assert_eq!((log.view().start(), log.view().local_start()), (Offset(0), second));
    log.raise_start(second);
    offload(&mut log, second);
    assert_eq!(log.view().start(), Offset(400));
}

#[test]
fn end_of_tiering_raises_the_log_start_to_the_local_start() {
    let mut log = World::new(tiered()).create();
    fill(&mut log, 40);
    let second = bases(&log)[1];
    offload(&mut log, second);
    log.set_config(Arc::new(small()));
    assert_eq!((log.view().start(), log.view().has_remote_records()), (second, false));
}

#[test]
fn truncation_lowers_the_copied_end() {
    let mut log = World::new(tiered()).create();
    fill(&mut log, 40);
    log.set_copied(Offset(300));
    log.truncate_to(Offset(50), NOW).unwrap();
    fill(&mut log, 35);
    sync_closed(&mut log);
    let _ = log.delete_old_segments(Offset(400), NOW).unwrap();
    assert_filled(&log, 0, 400);
}

#[test]
fn truncation_into_the_remote_part_keeps_the_log_start() {
    let mut log = World::new(tiered()).create();
    fill(&mut log, 40);
    offload(&mut log, Offset(300));
    log.raise_start(Offset(20));
    log.truncate_to(Offset(50), NOW).unwrap();
    assert_eq!((log.view().start(), log.view().end()), (Offset(20), Offset(20)));
}

#[test]
fn no_crash_after_local_retention_loses_log_start_epochs_or_producers() {
    for (seed, journal, crash) in cases() {
        let world = World { disk: SimDisk::new(seed), config: LogConfig { journal, ..tiered() } };
        let mut log = with_producers(&world);
        log.roll(NOW).unwrap();
        offload(&mut log, Offset(400));
        // The file of leader epochs is replaced once more.
        log.assign_epoch(LeaderEpoch(2));
        let _ = log.flush(true).unwrap();
        drop(log);
        world.disk.crash(crash);
        world.disk.restart();
        let mut log = world.open();
        assert_eq!((log.view().start(), log.view().end()), (Offset(0), Offset(400)), "seed {seed}, {crash:?}");
        assert_knows_producers(&mut log);
    }
}

#[test]
fn segment_that_was_closed_at_the_recovery_point_leaves_its_producers_to_a_start_after_a_crash() {
    for (seed, journal, crash) in cases() {
        let world = World { disk: SimDisk::new(seed), config: LogConfig { journal, ..tiered() } };
        let mut log = with_producers(&world);
        flush(&mut log).unwrap();
        log.roll(NOW).unwrap();
        let end = log.view().end();
        offload(&mut log, end);
        assert_eq!(log.view().local_start(), end);
        // Any later sync of the directory makes the deletion last.
        world.disk.sync_dir(&log.view().path()).unwrap();
        drop(log);
        again(&world, crash);
        assert_knows_producers(&mut world.open());
    }
}

#[test]
fn replay_of_an_earlier_truncation_keeps_the_producers_of_segments_that_have_left_the_disk() {
    for ((seed, journal, crash), later_batches) in cases().flat_map(|case| [(case, 0), (case, 1)]) {
        let world = World { disk: SimDisk::new(seed), config: LogConfig { journal, ..tiered() } };
        let mut log = with_producers(&world);
        log.truncate_to(Offset(390), NOW).unwrap();
        log.roll(NOW).unwrap();
        offload(&mut log, Offset(390));
        fill(&mut log, later_batches);
        assert_eq!(log.view().local_start(), Offset(390));
        drop(log);
        again(&world, crash);
        assert_knows_producers(&mut world.open());
    }
}

#[test]
fn replay_of_the_deletion_of_an_earlier_partition_keeps_the_producers_of_segments_that_have_left_the_disk() {
    for (seed, journal, crash) in cases() {
        let world = World { disk: SimDisk::new(seed), config: LogConfig { journal, ..tiered() } };
        let dir = world.dir_with_large_journal();
        let create = || Log::create(&dir, &name(), None, Arc::new(world.config.clone()), NOW).unwrap();
        let _ = create().delete(&"0".repeat(32), NOW).unwrap();
        let mut log = create();
        append_producers(&mut log);
        offload(&mut log, Offset(300));
        assert!(log.view().local_start() > Offset(0));
        drop((log, dir));
        again(&world, crash);
        assert_knows_producers(&mut world.open());
    }
}

#[test]
fn power_loss_amid_a_local_deletion_after_a_recovery_keeps_the_open_transactions() {
    let world = World::new(tiered());
    let mut log = with_producers(&world);
    // The checkpoint has no recovery point, so each power loss removes the snapshots behind the first segment's.
    sync_closed(&mut log);
    drop(log);
    again(&world, Crash::Power);
    let mut log = world.open();
    let (bases, dir) = (bases(&log), log.view().path().to_path_buf());
    offload(&mut log, bases[2]);
    let second = format!("{:020}", bases[1].0);
    for entry in world.disk.list(&dir).unwrap().iter().filter(|entry| entry.name.starts_with(&second)) {
        world.disk.rename(&dir.join(&entry.name), &dir.join(entry.name.replace(".deleted", ""))).unwrap();
    }
    world.disk.sync_dir(&dir).unwrap();
    drop(log);
    again(&world, Crash::Power);
    let mut log = world.open();
    assert_eq!(log.view().local_start(), bases[1]);
    assert_knows_producers(&mut log);
}

#[test]
fn local_retention_after_a_recovery_leaves_the_next_recovery_its_open_transactions() {
    let world = World::new(tiered());
    let mut log = with_producers(&world);
    let second = bases(&log)[1];
    for _ in 0..2 {
        // The checkpoint has no recovery point, so a power loss makes the start remove the snapshots of all local segments.
        sync_closed(&mut log);
        drop(log);
        world.disk.crash(Crash::Power);
        world.disk.restart();
        log = world.open();
        assert_eq!(log.view().stable(log.view().end()), Offset(5));
        offload(&mut log, second);
    }
}

fn cases() -> impl Iterator<Item = (u64, bool, Crash)> {
    (0..24).map(|seed| (seed, seed % 2 == 1, if seed < 4 { Crash::Process } else { Crash::Power }))
}

#[test]
fn missing_producer_snapshot_is_rebuilt_as_it_was() {
    let world = World::new(tiered());
    let mut log = with_producers(&world);
    mark(&mut log, of(8, 0), ControlKind::Abort);
    log.roll(NOW).unwrap();
    let bases = bases(&log);
    let last = bases[bases.len() - 2];
    let written = log.view().closed_segment(last).unwrap().unwrap();
    for base in &bases {
        world.disk.remove_file(&log.view().path().join(FileKind::Snapshot.name(base.0))).unwrap();
    }
    let rebuilt = log.view().closed_segment(last).unwrap().unwrap();
    assert!(rebuilt.is_snapshot_rebuilt && !written.is_snapshot_rebuilt);
    assert_eq!(rebuilt.producer_snapshot, written.producer_snapshot);
    log.keep_snapshot(&rebuilt).unwrap();
    assert!(!log.view().closed_segment(last).unwrap().unwrap().is_snapshot_rebuilt);
}

#[test]
fn closed_segment_has_its_own_epochs_and_those_before_it() {
    let mut log = World::new(tiered()).create();
    fill(&mut log, 40);
    log.assign_epoch(LeaderEpoch(2));
    let bases = bases(&log);
    let closed = log.view().closed_segment(bases[1]).unwrap().unwrap();
    assert_eq!(String::from_utf8_lossy(&closed.leader_epochs), "0\n1\n1 0\n");
    assert_eq!(closed.epochs.iter().map(|entry| (entry.epoch.0, entry.start)).collect::<Vec<_>>(), [(1, bases[1])]);
    assert_eq!(
        (closed.end, closed.max_timestamp, closed.transaction_index.is_none()),
        (bases[2], bases[2].0 - 1, true)
    );
    assert!(log.view().closed_segment(bases[bases.len() - 1]).unwrap().is_none(), "it is active");
    log.truncate_to(bases[1].plus(10), NOW).unwrap();
    assert!(!closed.is_valid());
}

#[test]
fn aborted_transactions_of_records_that_have_left_the_disk_are_not_taken_for_none() {
    let mut log = with_producers(&World::new(tiered()));
    mark(&mut log, of(8, 0), ControlKind::Abort);
    let second = bases(&log)[1];
    offload(&mut log, second);
    let view = log.view();
    assert!(matches!(view.aborted_transactions(Offset(0), Offset(10)), Err(ReadError::Tiered { .. })));
    let local = view.local_aborted(Offset(0), Offset(10)).unwrap();
    assert_eq!((local.transactions[0].first_offset, local.remote_end), (Offset(5), second));
}

#[test]
fn log_behind_a_remote_segment_has_its_epochs_and_producers_after_any_crash() {
    let leader = with_producers(&World::new(tiered()));
    let tier = end_of(&leader.view().closed_segment(bases(&leader)[1]).unwrap().unwrap());
    for (seed, journal, crash) in cases() {
        let world = World { disk: SimDisk::new(seed), config: LogConfig { journal, ..tiered() } };
        let mut log = world.create();
        log.view().log_dir().disk().sync_dir(log.view().log_dir().path()).unwrap();
        log.truncate_fully(Offset(0), NOW).unwrap();
        fill(&mut log, 2);
        log.start_behind(&tier, NOW).unwrap();
        assert_knows_producers(&mut log);
        drop(log);
        world.disk.crash(crash);
        world.disk.restart();
        let mut log = world.open();
        let view = log.view();
        assert_eq!((view.start(), view.local_start(), view.end()), (Offset(0), tier.end, tier.end), "seed {seed}");
        assert_knows_producers(&mut log);
    }
}

#[test]
fn damaged_remote_indexes_leave_the_log_unchanged() {
    let mut log = with_producers(&World::new(tiered()));
    let tier = end_of(&log.view().closed_segment(Offset(0)).unwrap().unwrap());
    let without_epochs = TierEnd { leader_epochs: b"junk".to_vec(), ..tier.clone() };
    for damaged in [without_epochs, TierEnd { producer_snapshot: vec![0, 1, 2], ..tier }] {
        assert!(matches!(log.start_behind(&damaged, NOW), Err(BehindError::Damaged { .. })));
    }
    assert_filled(&log, 10, 400);
}

#[test]
fn with_default_settings_a_week_old_segment_leaves_the_disk_only_after_its_copy() {
    let defaults = LogConfig::default();
    let tiering = Tiering { copies: true, local_retention_ms: defaults.retention_ms, local_retention_bytes: -1 };
    let mut log = World::new(LogConfig { tiering: Some(tiering), ..defaults }).create();
    fill(&mut log, 1);
    for (copied, local_start) in [(0, 0), (0, 0), (9, 0), (10, 10)] {
        sync_closed(&mut log);
        log.set_copied(Offset(copied));
        let _ = log.delete_old_segments(Offset(10), WallClock(30 * 24 * 3_600_000)).unwrap();
        assert_eq!((log.view().start(), log.view().local_start()), (Offset(0), Offset(local_start)));
    }
}

#[test]
fn local_retention_makes_room_on_a_full_disk() {
    let world = World::new(tiered());
    let mut log = with_producers(&world);
    sync_closed(&mut log);
    let active = *bases(&log).last().unwrap();
    log.assign_epoch(LeaderEpoch(2));
    world.disk.set_capacity(0);
    log.set_copied(active);
    assert!(!log.delete_old_segments(Offset(400), NOW).unwrap().is_empty());
    assert_eq!(log.view().local_start(), active);
}

#[test]
fn crash_at_any_step_of_a_start_behind_the_tier_leaves_no_log_without_its_producers() {
    let leader = with_producers(&World::new(tiered()));
    let tier = end_of(&leader.view().closed_segment(bases(&leader)[1]).unwrap().unwrap());
    for (seed, journal, crash) in cases() {
        for step in 0.. {
            let world = World { disk: SimDisk::new(seed), config: LogConfig { journal, ..tiered() } };
            let mut log = world.create();
            fill(&mut log, 2);
            world.disk.crash_at(world.disk.operations() + step, crash);
            let _ = log.start_behind(&tier, NOW);
            if !world.disk.is_down() {
                break;
            }
            drop(log);
            world.disk.restart();
            let mut log = world.open_or_create();
            assert_eq!(log.view().start(), Offset(0), "seed {seed}, step {step}");
            if log.view().end() > Offset(20) {
                assert_knows_producers(&mut log);
            }
        }
    }
}

#[test]
fn log_that_moves_to_another_directory_keeps_its_remote_part() {
    let world = World::new(tiered());
    let mut log = with_producers(&world);
    offload(&mut log, Offset(300));
    let local_start = log.view().local_start();
    let open = || LogDir::open(&host(&world.disk), Path::new("/e"), 64).unwrap();
    let unique = "0123456789abcdef0123456789abcdef";
    let mut relocation = Relocation::begin(log.view(), &open(), unique).unwrap();
    assert!(log.relocate(&mut relocation, (Offset(400), unique), NOW).unwrap().is_some());
    log.truncate_to(local_start.plus(10), NOW).unwrap();
    drop((log, relocation));
    world.disk.crash(Crash::Power);
    world.disk.restart();
    let dir = open();
    let mut log = Log::open(&dir, (&name(), "t-0"), Opening::of(&dir, &name()), Arc::new(tiered()), NOW).unwrap();
    assert_eq!((log.view().start(), log.view().local_start()), (Offset(0), local_start));
    assert_knows_producers(&mut log);
}
