//! Files that were damaged while the broker was stopped.

use super::compaction::flush;
use super::recovery::{again, file};
use super::world::{NOW, World, append_all, assert_filled, batch, fill, mark, name, of, records, small, transactional};
use crate::LogConfig;
use crate::dir::checkpoint::RECOVERY_POINT;
use crate::log::{Log, Opening, plan_retention};
use ottla_host::disk::{Open, write_all_at};
use ottla_host::{Disk as _, File, WallClock};
use ottla_sim::Crash;
use ottla_wire::batch::ControlKind;
use ottla_wire::ids::Offset;
use std::path::Path;
use std::sync::Arc;

fn first(world: &World, extension: &str) -> Arc<dyn File> {
    world.disk.open(&file(&format!("00000000000000000000.{extension}")), Open::Write).unwrap()
}

fn batch_size() -> u64 {
    batch(0, 10, 40, None).len() as u64
}

/// Closes a log of `batches` batches cleanly, then overwrites byte `at` of the batch at offset 80.
pub(super) fn damaged(config: LogConfig, batches: i64, (at, byte): (u64, u8)) -> World {
    let world = World::new(config);
    let mut log = world.create();
    fill(&mut log, batches);
    world.close(log);
    write_all_at(&*first(&world, "log"), &[byte], 8 * batch_size() + at).unwrap();
    world
}

#[test]
fn segment_rolls_by_time_although_its_first_timestamp_is_damaged() {
    let world = World::new(LogConfig { segment_ms: 1000, ..small() });
    let mut log = world.create();
    fill(&mut log, 5);
    world.close(log);
    // This is the highest byte of the first batch's largest timestamp.
    write_all_at(&*first(&world, "log"), &[1], 35).unwrap();
    let mut log = world.open();
    append_all(&mut log, &[batch(NOW.0 + 1001, 1, 40, None)]);
    assert_eq!((log.view().segment_count(), log.view().end()), (2, Offset(51)));
}

#[test]
fn snapshot_before_the_first_segment_does_not_open_an_ended_transaction() {
    let world = World::new(small());
    let mut log = world.create();
    append_all(&mut log, &[transactional(0, 5, of(7, 0))]);
    log.roll(NOW).unwrap();
    let snapshot = |offset: i64| file(&format!("{offset:020}.snapshot"));
    let outdated = world.disk.read(&snapshot(5), 1 << 20).unwrap().unwrap();
    mark(&mut log, of(7, -1), ControlKind::Commit);
    log.roll(NOW).unwrap();
    log.raise_start(Offset(6));
    let _ = log.delete_old_segments(Offset(6), NOW).unwrap();
    assert_eq!(log.view().local_start(), Offset(6));
    drop(log);
    // A power loss can undo the removal of the older snapshot, and lose the newer one.
    world.disk.replace(&snapshot(5), &outdated, true).unwrap();
    world.disk.remove_file(&snapshot(6)).unwrap();
    again(&world, Crash::Process);
    let mut log = world.open();
    fill(&mut log, 1);
    assert_eq!(log.producers().find_map(|producer| producer.open_transaction), None);
}

#[test]
fn damaged_end_is_kept_after_a_clean_stop_and_after_later_crashes() {
    // An unknown magic, the magic of an old format, a length beyond the file, an offset that goes back.
    for damage in [(16, b'X'), (16, 1), (8, 1), (7, 0)] {
        let world = damaged(LogConfig { index_interval_bytes: 3000, ..small() }, 10, damage);
        for (crash, end) in [(Crash::Process, 110), (Crash::Power, 120), (Crash::Power, 130)] {
            let mut log = world.open();
            fill(&mut log, 1);
            assert_filled(&log, 100, end);
            assert_eq!(first(&world, "log").len().unwrap(), 10 * batch_size(), "{damage:?}");
            let before = log.view().read(Offset(70), Offset(end), 1000, true).unwrap();
            assert_eq!(u64::from(before.length), batch_size());
            flush(&mut log).unwrap();
            again(&world, crash);
        }
    }
}

#[test]
fn operator_gives_up_damaged_records_by_truncating_the_file() {
    let world = damaged(LogConfig::default(), 10, (16, b'X'));
    let mut log = world.open();
    fill(&mut log, 1);
    world.close(log);
    first(&world, "log").set_len(8 * batch_size()).unwrap();
    assert!(records(&world.open(), 0, 700).into_iter().map(|(offset, _)| offset).eq((0..80).chain(100..110)));
    assert!(world.disk.list(Path::new("/d/t-0")).unwrap().iter().all(|entry| !entry.name.contains("damaged")));
}

#[test]
fn damaged_segment_without_index_keeps_later_segments() {
    let world = damaged(small(), 40, (16, b'X'));
    world.disk.remove_file(&file("00000000000000000000.index")).unwrap();
    let log = world.open();
    assert_eq!(log.view().size(), 40 * batch_size());
    assert_filled(&log, 200, 400);
}

#[test]
fn damaged_segment_below_the_recovery_point_keeps_later_segments_after_a_power_loss() {
    // An offset that reaches into the next segment, and a wrong checksum.
    for (at, byte) in [(6, 1), (17, b'X')] {
        let world = World::new(small());
        let mut log = world.create();
        fill(&mut log, 40);
        flush(&mut log).unwrap();
        let size = first(&world, "log").len().unwrap();
        let recovery_point = log.recovery_point();
        drop(log);
        again(&world, Crash::Power);
        write_all_at(&*first(&world, "log"), &[byte], size - batch_size() + at).unwrap();

        let dir = world.dir();
        let opening = Opening { recovery_point, ..Opening::of(&dir, &name()) };
        let log = Log::open(&dir, (&name(), "t-0"), opening, Arc::new(small()), NOW).unwrap();

        assert_eq!(log.view().size(), 40 * batch_size());
        assert_filled(&log, 200, 400);
    }
}

#[test]
fn damaged_log_with_unknown_end_is_not_opened() {
    let world = damaged(LogConfig::default(), 10, (16, b'X'));
    world.disk.remove_file(&Path::new("/d").join(RECOVERY_POINT)).unwrap();
    for _ in 0..2 {
        let dir = world.dir();
        let opened = Log::open(&dir, (&name(), "t-0"), Opening::of(&dir, &name()), Arc::default(), NOW);
        let error = opened.map(drop).unwrap_err().to_string();
        assert!(error.contains(&format!("truncate it to {} bytes", 8 * batch_size())), "{error}");
        again(&world, Crash::Process);
    }
    first(&world, "log").set_len(8 * batch_size()).unwrap();
    assert_filled(&world.open(), 0, 80);
}

#[test]
fn transaction_is_open_again_if_its_marker_is_lost_after_a_clean_stop() {
    for can_refetch in [true, false] {
        let world = World::new(LogConfig::default());
        let mut log = world.create();
        append_all(&mut log, &[transactional(0, 5, of(7, 0))]);
        let marker_at = log.view().size();
        mark(&mut log, of(7, -1), ControlKind::Abort);
        world.close(log);
        first(&world, "log").set_len(marker_at + if can_refetch { 20 } else { 0 }).unwrap();
        let dir = world.dir();
        let opening = Opening { can_refetch, ..Opening::of(&dir, &name()) };
        let mut log = Log::open(&dir, (&name(), "t-0"), opening, Arc::default(), NOW).unwrap();
        let aborted = |log: &Log| log.view().aborted_transactions(Offset(0), Offset(6)).unwrap().len();
        let open: Vec<_> = log.producers().map(|producer| producer.open_transaction).collect();
        assert_eq!((log.view().end(), open, aborted(&log)), (Offset(5), vec![Some(Offset(0))], 0));
        mark(&mut log, of(7, -1), ControlKind::Abort);
        assert_eq!(aborted(&log), 1);
    }
}

#[test]
fn bytes_after_the_last_record_are_truncated() {
    let world = damaged(small(), 8, (100, b'X'));
    assert_filled(&world.open(), 0, 80);
    assert_eq!(first(&world, "log").len().unwrap(), 8 * batch_size());
}

/// Writes a segment with these timestamps, and opens the log again with a time index of `len` bytes.
fn with_time_index(timestamps: [i64; 5], len: u64, before_stop: fn(&mut Log)) -> Log {
    let world = World::new(LogConfig { retention_ms: 100, ..small() });
    let mut log = world.create();
    append_all(&mut log, &timestamps.map(|timestamp| batch(timestamp, 1, 200, None)));
    before_stop(&mut log);
    world.close(log);
    first(&world, "timeindex").set_len(len).unwrap();
    world.open()
}

fn begin_segment(log: &mut Log) {
    log.roll(NOW).unwrap();
    append_all(log, &[batch(5000, 1, 40, None)]);
}

fn expired(log: &Log, now: i64) -> usize {
    log.view().confirm_expired(log.config(), WallClock(now)).unwrap();
    plan_retention(&log.segment_facts().unwrap(), log.config(), Offset(0), log.view().end(), WallClock(now)).count
}

#[test]
fn short_or_padded_time_index_does_not_expire_records_early() {
    for timestamps in [[10, 20, 30, 40, 900], [10, 20, 900, 30, 40], [10, 20, 900, 5, 5]] {
        for len in [0, 12, 17, 12_000] {
            for before_stop in [begin_segment as fn(&mut Log), |_| ()] {
                let log = with_time_index(timestamps, len, before_stop);
                assert_eq!([1000, 1001].map(|now| expired(&log, now)), [0, 1], "{timestamps:?}, {len} bytes");
            }
        }
    }
}

#[test]
fn lookup_finds_records_that_a_short_time_index_lacks() {
    let log = with_time_index([10, 20, 900, 30, 40], 12, begin_segment);
    assert_eq!(log.view().offset_for_timestamp(800).unwrap().unwrap().offset, Offset(2));
}
