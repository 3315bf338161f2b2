//! Checkpoints that are written once for many changes never describe records that came after them.

use super::world::{NOW, World, append_all, batch, fill, name, small};
use crate::dir::checkpoint::{CLEANER, HIGH_WATERMARK, LOG_START, RECOVERY_POINT};
use crate::log::{Appended, Log};
use crate::{LogDir, PartitionName, Refusal};
use ottla_host::Disk as _;
use ottla_sim::{Crash, Fault};
use ottla_wire::ids::{Offset, PartitionIndex};
use std::path::Path;
use std::sync::Arc;

const UNIQUE: &str = "0123456789abcdef0123456789abcdef";

/// Makes a log with the offsets 20 to 100, which are synced, committed and compacted according to its checkpoints.
fn age(log: &mut Log) {
    fill(log, 10);
    let dir = Arc::clone(log.view().log_dir());
    let flush = log.flush(true).unwrap().unwrap();
    dir.sync_now(&flush).unwrap();
    log.flushed(flush.through, NOW);
    log.raise_start(Offset(20));
    log.set_cleaned(Offset(100));
    for (file, offset) in [(RECOVERY_POINT, 100), (HIGH_WATERMARK, 100), (CLEANER, 100), (LOG_START, 20)] {
        dir.write_checkpoint(file, &[(log.view().name().clone(), Offset(offset))].into()).unwrap();
    }
}

fn entries(dir: &LogDir) -> [Option<Offset>; 4] {
    let name = name();
    [dir.recovery_point(&name), dir.high_watermark(&name), dir.cleaned(&name), dir.log_start(&name)]
}

/// Appends five records, whereas the batches of `age` have ten.
fn append(log: &mut Log) -> Appended {
    append_all(log, &[batch(0, 5, 40, None)])[0]
}

/// Crashes at every operation of `change` on an aged log, and calls `check` after each restart.
fn crash_everywhere(change: fn(Log), check: fn(&World)) {
    for how in [Crash::Process, Crash::Power] {
        for at in 0.. {
            let world = World { disk: ottla_sim::SimDisk::new(at), ..World::new(small()) };
            let mut log = world.create();
            age(&mut log);
            world.disk.crash_at(world.disk.operations() + at, how);
            change(log);
            let has_ended = !world.disk.is_down();
            if has_ended {
                world.disk.crash(how);
            }
            world.disk.restart();
            world.disk.crash_at(u64::MAX, how);
            check(&world);
            if has_ended {
                break;
            }
        }
    }
}

#[test]
fn no_entry_covers_a_record_that_was_appended_after_a_truncation() {
    let truncate_and_append = |mut log: Log| {
        if log.truncate_to(Offset(50), NOW).is_ok() {
            log.revise_checkpoints();
            append(&mut log);
        }
    };
    crash_everywhere(truncate_and_append, |world| {
        let before = entries(&world.dir());
        let has_appended = world.open().view().end() == Offset(55);
        assert!(!has_appended || before.iter().all(|entry| *entry <= Some(Offset(50))), "{before:?}");
    });
}

#[test]
fn log_that_was_truncated_just_before_a_kill_lowers_its_entries_before_it_appends() {
    let world = World::new(small());
    let mut log = world.create();
    age(&mut log);
    log.truncate_to(Offset(50), NOW).unwrap();
    drop(log);
    world.disk.crash(Crash::Process);
    world.disk.restart();
    assert!(matches!(append(&mut world.open()), Appended::Written { .. }));
    world.disk.crash(Crash::Power);
    world.disk.restart();
    let dir = world.dir();
    assert_eq!([dir.recovery_point(&name()), dir.cleaned(&name())], [Some(Offset(50)); 2]);
}

#[test]
fn new_log_never_exists_beside_the_entries_of_a_deleted_one() {
    let recreate = |mut log: Log| {
        let dir = Arc::clone(log.view().log_dir());
        if log.delete(UNIQUE, NOW).is_ok()
            && let Ok(mut new) = Log::create(&dir, &name(), None, log.config().clone(), NOW)
        {
            append(&mut new);
        }
    };
    crash_everywhere(recreate, |world| {
        let exists = world.disk.stat(Path::new("/d/t-0")).unwrap().is_some();
        let before = entries(&world.dir());
        assert!(!exists || before == [None; 4] || world.open().view().segments()[0].size() > 4_000, "{before:?}");
    });
}

#[test]
fn new_log_of_another_name_writes_no_checkpoint() {
    let world = World::new(small());
    let mut log = world.create();
    age(&mut log);
    let dir = Arc::clone(log.view().log_dir());
    drop(log.delete(UNIQUE, NOW).unwrap());
    Log::create(&dir, &PartitionName::new("other", PartitionIndex(0)), None, Arc::new(small()), NOW).unwrap();
    assert_eq!(dir.checkpoint_load(LOG_START).unwritten, 1);
}

#[test]
fn truncated_log_refuses_appends_until_its_checkpoints_are_written() {
    let world = World::new(small());
    let mut log = world.create();
    age(&mut log);
    log.truncate_to(Offset(50), NOW).unwrap();
    log.revise_checkpoints();
    world.disk.fail_next(Fault::NoSpace, CLEANER, u32::MAX);
    assert_eq!([append(&mut log), append(&mut log)], [Appended::Refused(Refusal::DiskFull); 2]);
    assert_eq!(log.view().end(), Offset(50));
}

#[test]
fn many_truncations_and_deletions_share_one_write() {
    let operations = |count| {
        let world = World::new(small());
        let dir = world.dir();
        let mut revisions = Vec::new();
        let create =
            |index| Log::create(&dir, &PartitionName::new("t", PartitionIndex(index)), None, Arc::new(small()), NOW);
        let mut logs: Vec<Log> = (0..count).map(|index| create(index).unwrap()).collect();
        logs.iter_mut().for_each(age);
        for pair in logs.chunks_mut(2) {
            pair[0].truncate_to(Offset(50), NOW).unwrap();
            pair[0].revise_checkpoints();
            drop(pair[1].delete(UNIQUE, NOW).unwrap());
            revisions.push(dir.checkpoint_revision());
        }
        let before = world.disk.operations();
        revisions.into_iter().for_each(|revision| dir.settle_checkpoints(revision).unwrap());
        world.disk.operations() - before
    };
    assert!(operations(2) > 0);
    assert_eq!(operations(20), operations(2));
}
