//! The durable journal: journalled records survive a power loss at any operation, and truncated records do not return.

use super::recovery::again;
use super::world::{NOW, World, append_all, assert_filled, batch, host, name, small};
use crate::dir::LogDir;
use crate::dir::boot::LastEnd;
use crate::dir::names::FileKind;
use crate::log::{Appended, Log, Opening};
use crate::{Flush, LogConfig};
use ottla_host::Disk as _;
use ottla_host::disk::Open;
use ottla_sim::{Crash, Fault, SimDisk, block_on};
use ottla_wire::ids::Offset;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

fn world() -> World {
    World::new(LogConfig { journal: true, ..small() })
}

fn dir(world: &World) -> io::Result<Arc<LogDir>> {
    let dir = LogDir::open(&host(&world.disk), Path::new("/d"), 64).map_err(io::Error::other)?;
    dir.start_journal(0)?;
    Ok(dir)
}

/// Lowest and highest possible end of the log after a crash.
#[derive(Debug, Default)]
struct Promised {
    least: i64,
    most: i64,
}

fn fill(log: &mut Log, batches: i64, promised: &mut Promised) -> io::Result<()> {
    for _ in 0..batches {
        let at = log.view().end().0;
        promised.most = at + 10;
        match append_all(log, &[batch(at, 10, 40, None)])[0] {
            Appended::Written { .. } => promised.least = promised.least.max(log.view().journalled_end().0),
            Appended::Duplicate { .. } | Appended::Refused(_) => return Err(io::ErrorKind::Other.into()),
        }
    }
    Ok(())
}

fn truncate(log: &mut Log, end: i64, promised: &mut Promised) -> io::Result<()> {
    promised.least = promised.least.min(end);
    log.truncate_to(Offset(end), NOW)?;
    promised.most = end;
    Ok(())
}

/// Writes enough to use every section more than once.
fn live(world: &World, promised: &mut Promised) -> io::Result<()> {
    let dir = dir(world)?;
    let mut log = Log::create(&dir, &name(), None, Arc::new(world.config.clone()), NOW)?;
    fill(&mut log, 60, promised)?;
    truncate(&mut log, 550, promised)?;
    fill(&mut log, 200, promised)?;
    truncate(&mut log, 1_500, promised)?;
    fill(&mut log, 10, promised)
}

fn check(world: &World, at: u64, promised: &Promised) {
    if world.disk.stat(Path::new("/d/t-0")).unwrap().is_none() {
        assert_eq!(promised.least, 0, "crash at {at}");
        return;
    }
    let dir = dir(world).unwrap();
    let opening = Opening::of(&dir, &name());
    let config = Arc::new(world.config.clone());
    let mut log = Log::open(&dir, (&name(), "t-0"), opening, config, NOW).unwrap();
    let end = log.view().end().0;
    assert!((promised.least..=promised.most).contains(&end), "crash at {at}: ends at {end}, {promised:?}");
    assert_filled(&log, 0, end);
    assert_eq!(log.view().journalled_end().0, end);
    fill(&mut log, 2, &mut Promised::default()).unwrap();
}

#[test]
fn journalled_records_survive_a_loss_of_power_at_any_operation() {
    let whole = world();
    let mut promised = Promised::default();
    live(&whole, &mut promised).unwrap();
    assert_eq!(promised.least, promised.most, "everything is journalled");
    let operations = whole.disk.operations();
    for at in (0..operations).step_by(23) {
        for how in [Crash::Power, Crash::Process] {
            let world = world();
            let mut promised = Promised::default();
            world.disk.crash_at(at, how);
            let _ = live(&world, &mut promised);
            if !world.disk.is_down() {
                world.disk.crash(how);
            }
            world.disk.restart();
            check(&world, at, &promised);
            // After a second power loss, entries that the first start has settled are not replayed again.
            world.disk.crash(Crash::Power);
            world.disk.restart();
            let least = Promised { least: promised.least, most: promised.most + 20 };
            check(&world, at, &least);
        }
    }
}

#[test]
fn nothing_is_replayed_after_a_clean_stop() {
    let world = world();
    let dir_held = dir(&world).unwrap();
    let mut log = Log::create(&dir_held, &name(), None, Arc::new(world.config.clone()), NOW).unwrap();
    fill(&mut log, 50, &mut Promised::default()).unwrap();
    drop(dir_held);
    world.close(log);
    world.disk.crash(Crash::Power);
    world.disk.restart();
    world.disk.remove_file(Path::new("/d/.kafka_cleanshutdown")).unwrap();
    let dir = dir(&world).unwrap();
    assert_eq!(dir.replayed().blocks, 0);
}

#[test]
fn the_journalled_end_is_told() {
    let world = world();
    let dir = dir(&world).unwrap();
    let mut log = Log::create(&dir, &name(), None, Arc::new(world.config), NOW).unwrap();
    let told = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&told);
    log.view().on_journalled(Box::new(move || {
        counter.fetch_add(1, Ordering::Relaxed);
    }));
    fill(&mut log, 3, &mut Promised::default()).unwrap();
    assert_eq!(log.view().journalled_end(), Offset(30));
    assert_eq!(told.load(Ordering::Relaxed), 3);
    log.truncate_to(Offset(10), NOW).unwrap();
    assert_eq!(log.view().journalled_end(), Offset(10));
}

#[test]
fn a_batch_larger_than_a_block_is_split_and_put_together_again() {
    let world = World::new(LogConfig { journal: true, ..LogConfig::default() });
    let dir_held = dir(&world).unwrap();
    let mut log = Log::create(&dir_held, &name(), None, Arc::new(world.config.clone()), NOW).unwrap();
    let large = batch(0, 3, 30_000, None);
    append_all(&mut log, &[large, batch(3, 1, 40, None)]);
    assert_eq!(log.view().journalled_end(), Offset(4));
    drop((log, dir_held));
    world.disk.crash(Crash::Power);
    world.disk.restart();
    let dir = dir(&world).unwrap();
    assert!(dir.replayed().bytes > 0);
    let opening = Opening::of(&dir, &name());
    let log = Log::open(&dir, (&name(), "t-0"), opening, Arc::new(world.config), NOW).unwrap();
    assert_eq!(super::world::records(&log, 0, 100).len(), 4);
}

#[test]
fn what_is_left_of_a_deleted_partition_does_not_speak_for_the_next_of_its_name() {
    let world = world();
    let dir = dir(&world).unwrap();
    let create = || Log::create(&dir, &name(), None, Arc::new(world.config.clone()), NOW).unwrap();
    let mut deleted = create();
    super::world::fill(&mut deleted, 40);
    let plan = crate::log::DeletePlan { count: 2, reasons: Vec::new() };
    let _ = deleted.delete(&"0".repeat(32), NOW).unwrap();
    let mut log = create();
    super::world::fill(&mut log, 5);
    let _ = deleted.apply_retention(&plan, NOW).unwrap();
    super::world::fill(&mut log, 5);
    assert_eq!(log.view().journalled_end(), Offset(100));
    drop((log, deleted));
    world.disk.crash(Crash::Power);
    world.disk.restart();
    assert_filled(&world.open(), 0, 100);
}

#[test]
fn a_directory_is_given_free_with_its_logs() {
    let world = world();
    let dir = dir(&world).unwrap();
    let mut log = Log::create(&dir, &name(), None, Arc::new(world.config), NOW).unwrap();
    super::world::fill(&mut log, 40);
    let held = Arc::downgrade(&dir);
    drop((log, dir));
    assert!(held.upgrade().is_none(), "the journal holds its directory");
}

#[test]
fn a_segment_begun_on_a_full_disk_does_not_come_back_over_what_follows() {
    for seed in 0..40 {
        let world = World { disk: SimDisk::new(seed), config: LogConfig { preallocate: true, ..world().config } };
        let dir = dir(&world).unwrap();
        let mut log = Log::create(&dir, &name(), None, Arc::new(world.config.clone()), NOW).unwrap();
        super::world::fill(&mut log, 5);
        let space = world.disk.space(Path::new("/")).unwrap();
        world.disk.set_capacity(space.total - space.free + 1_000);
        log.roll(NOW).unwrap_err();
        world.disk.set_capacity(space.total);
        super::world::fill(&mut log, 5);
        drop((log, dir));
        world.disk.crash(Crash::Power);
        world.disk.restart();
        assert_filled(&world.open(), 0, 100);
    }
}

#[test]
fn failed_sync_of_a_start_after_a_kill_loses_no_journalled_record() {
    for (seed, fault) in (0..20).zip([Fault::SyncError, Fault::SyncNoSpace].into_iter().cycle()) {
        let (world, mut promised) = (World { disk: SimDisk::new(seed), ..world() }, Promised::default());
        let config = Arc::new(world.config.clone());
        let mut log = Log::create(&world.dir_with_large_journal(), &name(), None, config, NOW).unwrap();
        fill(&mut log, 5, &mut promised).unwrap();
        // Only a formatted directory keeps reserves.
        world.disk.replace(Path::new("/d/meta.properties"), b"version=1\nnode.id=1\ncluster.id=c\n", true).unwrap();
        log.view().log_dir().keep_reserves().unwrap();
        drop(log);
        again(&world, Crash::Process);
        world.disk.fail_next(fault, ".log", 1);
        // A start without space gives up a reserve, and repeats the replay by itself.
        assert_eq!(dir(&world).is_ok(), fault == Fault::SyncNoSpace);
        drop(world.open());
        again(&world, Crash::Power);
        assert_eq!(promised.least, 50);
        assert_filled(&world.open(), 0, promised.least);
    }
}

#[test]
fn failed_sync_is_recorded_before_the_other_syncs_of_its_flush_end() {
    let world = world();
    let log_dir = world.dir_with_large_journal();
    let files = vec![world.disk.open(Path::new("/d/file"), Open::Create).unwrap(); 40];
    world.disk.fail_next(Fault::SyncError, "file", 1);
    world.disk.crash_at(world.disk.operations() + 30, Crash::Process);
    let flush = Flush { through: Offset(0), files, dirs: Vec::new(), entries: None };
    assert!(block_on(log_dir.sync(&mut [flush])).is_err() && world.disk.is_down());
    drop(log_dir);
    again(&world, Crash::Process);
    assert_eq!(dir(&world).unwrap().last_end(), LastEnd::SyncFailed);
}

#[test]
fn start_after_a_kill_that_lacks_descriptors_loses_no_journalled_record() {
    for descriptors in 1..12 {
        let (world, mut promised) = (world(), Promised::default());
        let config = Arc::new(world.config.clone());
        let mut log = Log::create(&world.dir_with_large_journal(), &name(), None, config, NOW).unwrap();
        fill(&mut log, 5, &mut promised).unwrap();
        truncate(&mut log, 30, &mut promised).unwrap();
        fill(&mut log, 40, &mut promised).unwrap();
        truncate(&mut log, 420, &mut promised).unwrap();
        fill(&mut log, 2, &mut promised).unwrap();
        drop(log);
        again(&world, Crash::Process);
        world.disk.limits().set_descriptors(descriptors);
        drop(dir(&world));
        again(&world, Crash::Process);
        world.disk.limits().set_descriptors(1_000);
        assert_eq!(promised.least, 440);
        assert_filled(&world.open(), 0, promised.least);
    }
}

#[test]
fn record_after_a_truncation_inside_a_batch_counts_only_once_it_is_journalled() {
    let (world, mut promised) = (world(), Promised::default());
    let config = Arc::new(world.config.clone());
    let mut log = Log::create(&world.dir_with_large_journal(), &name(), None, config, NOW).unwrap();
    fill(&mut log, 5, &mut promised).unwrap();
    log.truncate_to(Offset(45), NOW).unwrap();
    world.disk.fail_next(Fault::WriteError, "journal", 1);
    append_all(&mut log, &[batch(40, 10, 40, None)]);
    assert_eq!((log.view().end(), log.view().journalled_end()), (Offset(50), Offset(40)));
}

#[test]
fn segment_whose_deletion_the_journal_has_missed_does_not_come_back_with_a_hole() {
    let (world, mut promised) = (world(), Promised::default());
    let config = Arc::new(world.config.clone());
    let mut log = Log::create(&world.dir_with_large_journal(), &name(), None, Arc::clone(&config), NOW).unwrap();
    fill(&mut log, 3, &mut promised).unwrap();
    drop(log);
    // The start settles the entries at the beginning of the first segment.
    again(&world, Crash::Process);
    let dir = world.dir_with_large_journal();
    let mut log = Log::open(&dir, (&name(), "t-0"), Opening::of(&dir, &name()), config, NOW).unwrap();
    fill(&mut log, 30, &mut promised).unwrap();
    let second = log.view().segments()[1].base();
    log.mark_deleted(0, FileKind::Log).unwrap();
    world.disk.sync_dir(&log.view().path()).unwrap();
    drop((log, dir));
    again(&world, Crash::Power);
    assert_filled(&world.open(), second, promised.least);
}
