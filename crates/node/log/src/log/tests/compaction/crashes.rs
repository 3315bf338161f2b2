//! A crash in the middle of every operation of a compaction, and rules of single steps.

use super::{RETENTION_MS, committed, compact, compacted, flush, limits};
use crate::LogConfig;
use crate::compact::{Plan, Progress};
use crate::log::tests::world::{NOW, World, append_all, mark, of};
use crate::log::{Appended, Log};
use ottla_host::disk::read_exact_at;
use ottla_host::{Disk as _, WallClock};
use ottla_sim::Crash;
use ottla_sim::disk::Fault;
use ottla_wire::batch::{BatchBuilder, ControlKind, NewRecord, Producer};
use ottla_wire::ids::Offset;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// A batch with a record for each of `keys`; the value tells key and `round`. No value where `round` is negative.
pub(super) fn keyed(keys: std::ops::Range<u8>, round: i32, producer: Option<Producer>) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Offset(0));
    if let Some(producer) = producer {
        builder = builder.producer(producer);
        builder = if producer.id.0 >= 3 { builder.transactional() } else { builder };
    }
    for key in keys {
        let value = format!("{key} in {round} {}", "x".repeat(40));
        let value = (round >= 0).then_some(value.as_bytes());
        builder.append(&NewRecord { timestamp: 1, key: Some(&[key]), value, headers: &[] }).unwrap();
    }
    builder.finish()
}

pub(super) fn append(log: &mut Log, bytes: Vec<u8>) -> io::Result<()> {
    match append_all(log, &[bytes])[0] {
        Appended::Written { .. } => Ok(()),
        Appended::Duplicate { .. } | Appended::Refused(_) => Err(io::ErrorKind::Other.into()),
    }
}

pub(super) fn newest(log: &Log) -> BTreeMap<u8, Option<String>> {
    committed(log, 900).into_values().map(|record| (record.key, record.value)).collect()
}

/// A log with four segments of which three can be compacted, and records that were not synced behind them.
fn live(world: &World) -> io::Result<()> {
    let mut log = world.create();
    for round in 0..12 {
        append(&mut log, keyed(0..10, round, None))?;
        append(&mut log, keyed(10..12, round, Some(of(3, round * 2))))?;
        let kind = if round % 2 == 0 { ControlKind::Commit } else { ControlKind::Abort };
        mark(&mut log, of(3, -1), kind);
        if round % 3 == 2 {
            log.roll(NOW)?;
        }
    }
    log.watermark_moved(log.view().end());
    flush(&mut log)?;
    compact(&mut log, limits(100), NOW)?;
    append(&mut log, keyed(0..1, 12, None))?;
    // The rest of an earlier segment is compacted with what has come behind it.
    log.roll(NOW)?;
    flush(&mut log)?;
    compact(&mut log, limits(100), WallClock(NOW.0 + RETENTION_MS))?;
    Ok(())
}

fn crash_everywhere(how: Crash, journal: bool) {
    let world = || World::new(LogConfig { journal, ..compacted() });
    let whole = world();
    let before = {
        // Everything up to the first compaction is what the other tests are about.
        let mut log = whole.create();
        append(&mut log, keyed(0..1, 0, None)).unwrap();
        whole.disk.operations()
    };
    let whole = world();
    live(&whole).unwrap();
    for at in before..whole.disk.operations() {
        let world = world();
        world.disk.crash_at(at, how);
        let done = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| live(&world)));
        assert!(!matches!(done, Ok(Ok(()))), "the crash comes at {at}");
        world.disk.restart();
        if world.disk.stat(Path::new("/d/t-0")).unwrap().is_none() {
            continue;
        }
        let mut log = world.open();
        log.watermark_moved(log.view().end());
        let found = newest(&log);
        // Rounds are written in order, so that the newest value of key 0 tells how far the log came.
        let reached = found.get(&0).and_then(|value| value.as_deref()?.split(' ').nth(2)?.parse::<i32>().ok());
        let Some(reached) = reached else { continue };
        for (key, value) in &found {
            let value = value.as_deref().unwrap();
            let round: i32 = value.split(' ').nth(2).unwrap().parse().unwrap();
            let expected = match key {
                0 => reached,
                1..10 => reached.min(11),
                // Committed in even rounds; the marker of the last may be missing.
                _ => reached.min(11) / 2 * 2,
            };
            assert!(round == expected || (*key >= 10 && round + 2 == expected), "crash at {at}: {value} of {reached}");
        }
        assert!(found.len() >= 10, "crash at {at}: {found:?}");
        flush(&mut log).unwrap();
        compact(&mut log, limits(100), NOW).unwrap();
        assert_eq!(newest(&log), found, "crash at {at}: it goes on");
    }
}

#[test]
fn a_process_killed_during_a_compaction_loses_no_key() {
    crash_everywhere(Crash::Process, false);
}

#[test]
fn power_lost_during_a_compaction_loses_no_key() {
    crash_everywhere(Crash::Power, false);
}

#[test]
fn the_journal_is_not_replayed_over_compacted_segments() {
    crash_everywhere(Crash::Power, true);
}

fn filled(world: &World) -> Log {
    let mut log = world.create();
    for round in 0..9 {
        append(&mut log, keyed(0..10, round, None)).unwrap();
        if round % 3 == 2 {
            log.roll(NOW).unwrap();
        }
    }
    log.watermark_moved(log.view().end());
    flush(&mut log).unwrap();
    log
}

#[test]
fn what_was_compacted_stays_so_when_the_journal_is_replayed() {
    let world = World::new(LogConfig { journal: true, ..compacted() });
    let mut log = filled(&world);
    compact(&mut log, limits(100), NOW).unwrap();
    append(&mut log, keyed(3..5, 9, None)).unwrap();
    let before = committed(&log, 900);
    assert_eq!(before.len(), 12);
    drop(log);
    world.disk.crash(Crash::Power);
    world.disk.restart();
    let mut log = world.open();
    log.watermark_moved(log.view().end());
    assert_eq!(committed(&log, 900), before, "neither old records nor a mixture of both");
}

#[test]
fn a_slice_of_a_replaced_segment_is_read_to_its_end() {
    let world = World::new(compacted());
    let mut log = filled(&world);
    let slice = log.view().read(Offset(0), Offset(30), 10_000, true).unwrap();
    let read = || {
        let mut bytes = vec![0; slice.length as usize];
        read_exact_at(&**slice.file.as_ref().unwrap(), &mut bytes, slice.position).unwrap();
        bytes
    };
    let before = read();
    let stats = compact(&mut log, limits(100), NOW).unwrap().unwrap();
    assert_eq!((stats.records_read, stats.records_left), (90, 10));
    assert!(slice.is_valid() && read() == before);
    assert_eq!(log.view().segment_count(), 2, "three segments became one");
}

#[test]
fn a_reader_that_opens_a_replaced_segment_late_finds_its_old_files() {
    let world = World::new(compacted());
    let mut log = world.create();
    append(&mut log, keyed(0..10, 0, Some(of(3, 0)))).unwrap();
    mark(&mut log, of(3, -1), ControlKind::Abort);
    append(&mut log, keyed(0..10, 1, None)).unwrap();
    log.roll(NOW).unwrap();
    log.watermark_moved(log.view().end());
    flush(&mut log).unwrap();
    compact(&mut log, limits(100), NOW).unwrap();
    // What a reader knows that looked at the list of segments before the second compaction, and goes on now.
    let (view, old) = (Arc::clone(log.view()), log.view().segments());
    let size = old[0].size();
    append(&mut log, keyed(0..5, 2, None)).unwrap();
    log.roll(NOW).unwrap();
    flush(&mut log).unwrap();
    compact(&mut log, limits(100), NOW).unwrap();
    assert_ne!(view.segments()[0].size(), size);
    // The cache of open files may close any at any time.
    old[0].close_files();
    assert_eq!(old[0].log_file(view.home()).unwrap().len().unwrap(), size);
    assert_eq!(
        old[0].unproven_aborted(view.home()).unwrap().len(),
        1,
        "the marker is still there, and so is its entry"
    );
}

#[test]
fn readers_pass_over_segments_of_which_nothing_is_left() {
    let world = World::new(LogConfig { segment_bytes: 2100, ..compacted() });
    let mut log = world.create();
    for round in 0..16 {
        append(&mut log, keyed(0..10, round, None)).unwrap();
    }
    log.watermark_moved(log.view().end());
    flush(&mut log).unwrap();
    compact(&mut log, limits(100), NOW).unwrap();
    let empty = log.view().segments().iter().filter(|segment| segment.size() == 0).count();
    assert!(empty > 2, "{empty} segments are empty");
    assert_eq!(newest(&log).len(), 10);
    assert!(!log.view().read(Offset(0), log.view().end(), 1, true).unwrap().is_empty());
}

#[test]
fn a_full_disk_puts_a_compaction_off() {
    let world = World::new(compacted());
    let mut log = filled(&world);
    let before = newest(&log);
    world.disk.fail_next(Fault::NoSpace, ".cleaned", 1);
    assert!(compact(&mut log, limits(100), NOW).is_err());
    assert!(!log.view().log_dir().is_offline());
    assert_eq!((newest(&log), log.view().segment_count()), (before.clone(), 4));
    compact(&mut log, limits(100), NOW).unwrap();
    assert_eq!((newest(&log), log.view().segment_count()), (before, 2));
}

#[test]
fn a_truncation_meanwhile_ends_a_compaction_without_a_change() {
    let world = World::new(compacted());
    let mut log = filled(&world);
    let plan = log.plan_compaction(log.view().end(), NOW).unwrap().unwrap();
    let mut work = log.begin_compaction(plan, log.view().end(), limits(100), NOW);
    let mut group = loop {
        if let Progress::Ready(group) = work.step().unwrap() {
            break group;
        }
    };
    log.truncate_to(Offset(40), NOW).unwrap();
    assert!(!log.announce(&mut group) && log.swap_in(&group, NOW).unwrap().is_none());
    work.give_up().unwrap();
    let names = world.disk.list(Path::new("/d/t-0")).unwrap();
    assert!(names.iter().all(|entry| !entry.name.contains("cleaned")), "{names:?}");
    assert_eq!(committed(&log, 500).len(), 40);
}

#[test]
fn a_producer_goes_on_with_its_sequence_when_its_records_are_compacted() {
    let world = World::new(compacted());
    let mut log = world.create();
    append(&mut log, keyed(0..3, 0, Some(of(1, 0)))).unwrap();
    append(&mut log, keyed(0..3, 1, None)).unwrap();
    log.roll(NOW).unwrap();
    append(&mut log, keyed(0..1, 2, None)).unwrap();
    log.watermark_moved(log.view().end());
    flush(&mut log).unwrap();
    compact(&mut log, limits(100), NOW).unwrap();
    drop(log);
    world.disk.crash(Crash::Process);
    world.disk.restart();
    for entry in world.disk.list(Path::new("/d/t-0")).unwrap() {
        if entry.name.ends_with(".snapshot") {
            world.disk.remove_file(&Path::new("/d/t-0").join(entry.name)).unwrap();
        }
    }
    let mut log = world.open();
    assert!(matches!(append_all(&mut log, &[keyed(0..3, 0, Some(of(1, 0)))])[0], Appended::Duplicate { .. }));
    append(&mut log, keyed(0..3, 3, Some(of(1, 3)))).unwrap();
}

#[test]
fn the_end_of_a_log_stays_when_its_last_records_are_compacted() {
    let world = World::new(compacted());
    let mut log = world.create();
    append(&mut log, keyed(0..3, -1, None)).unwrap();
    log.roll(NOW).unwrap();
    log.watermark_moved(Offset(2));
    flush(&mut log).unwrap();
    for later in [0, RETENTION_MS] {
        let plan = Plan {
            first_dirty: Offset(0),
            first_uncleanable: Offset(3),
            clean_bytes: 0,
            dirty_bytes: 1,
            overdue_ms: 0,
        };
        let mut work = log.begin_compaction(plan, Offset(2), limits(100), WallClock(NOW.0 + later));
        while let Progress::Working | Progress::Ready(_) = match work.step().unwrap() {
            Progress::Ready(mut group) => {
                assert!(log.announce(&mut group));
                let _ = log.swap_in(&group, NOW).unwrap().unwrap();
                Progress::Working
            }
            other => other,
        } {}
    }
    assert_eq!(log.view().size(), 0, "not a batch is left");
    drop(log);
    world.disk.crash(Crash::Process);
    world.disk.restart();
    assert_eq!(world.open().view().end(), Offset(3));
}
