//! A log on a disk that fills, and in a process without descriptors.

use super::world::{NOW, World, append_all, assert_filled, batch, fill, mark, of, small, transactional};
use crate::{Appended, Claim, Log, LogConfig, LogDir, Refusal};
use ottla_host::Disk;
use ottla_host::disk::Open;
use ottla_sim::disk::Fault;
use ottla_wire::batch::ControlKind;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::path::Path;

/// Both the reserve and the ballast are a fiftieth of it.
const CAPACITY: u64 = 2_000_000;
const RESERVE: u64 = 40_000;

fn log_with_reserves(world: &World) -> Log {
    world.disk.set_capacity(CAPACITY);
    let log = world.create();
    world.disk.open(Path::new("/d/meta.properties"), Open::Create).unwrap();
    log.view().log_dir().keep_reserves().unwrap();
    log
}

/// Sets the size of another program's file so that `free` bytes are left, and returns what producers can write then.
fn leave(world: &World, log: &Log, free: u64) -> u64 {
    let file = world.disk.open(Path::new("/other"), Open::Create).unwrap();
    file.set_len(file.len().unwrap() + world.disk.space(Path::new("/")).unwrap().free - free).unwrap();
    log.view().log_dir().measure_space().unwrap().usable
}

fn takes(log: &mut Log, bytes: usize) -> bool {
    append_all(log, &[batch(0, 1, bytes, None)]) != [Appended::Refused(Refusal::DiskFull)]
}

#[test]
fn usable_space_is_zero_exactly_while_records_are_refused() {
    let world = World::new(LogConfig::default());
    let mut log = log_with_reserves(&world);
    while takes(&mut log, 9_000) {}
    let space = log.view().log_dir().measure_space().unwrap();
    assert!((RESERVE..RESERVE + 10_000).contains(&space.file_system.free), "{space:?}");
    assert_eq!((space.usable, space.ballast, takes(&mut log, 1)), (0, RESERVE, false));
    world.disk.set_capacity(CAPACITY + 2 * RESERVE);
    assert!(takes(&mut log, 1) && log.view().log_dir().measure_space().unwrap().usable > 0);
}

#[test]
fn follower_may_use_half_of_the_reserve() {
    let world = World::new(small());
    let mut log = log_with_reserves(&world);
    let records = batch(0, 1, 1_000, None);
    assert_eq!(leave(&world, &log, RESERVE / 2), 0);
    log.append_as_follower(LeaderEpoch(1), NOW, &records).unwrap_err();
    assert_eq!(leave(&world, &log, RESERVE / 2 + 2_000), 0);
    log.append_as_follower(LeaderEpoch(1), NOW, &records).unwrap();
}

#[test]
fn transaction_is_aborted_without_a_free_byte_and_the_ballast_returns() {
    let world = World::new(small());
    let mut log = log_with_reserves(&world);
    append_all(&mut log, &[transactional(0, 1, of(7, 0))]);
    leave(&world, &log, 0);
    mark(&mut log, of(7, 0), ControlKind::Abort);
    let dir = log.view().log_dir();
    assert!(!dir.is_offline() && dir.measure_space().unwrap().ballast < RESERVE);
    leave(&world, &log, 2 * RESERVE);
    dir.keep_reserves().unwrap();
    assert_eq!(dir.measure_space().unwrap().ballast, RESERVE);
}

#[test]
fn lower_claims_leave_a_part_of_the_ballast_to_the_quorum() {
    let world = World::new(small());
    let log = log_with_reserves(&world);
    let dir = log.view().log_dir();
    leave(&world, &log, 0);
    let file = world.disk.open(Path::new("/d/file"), Open::Create).unwrap();
    let left = [Claim::Copies, Claim::Coordination, Claim::Upkeep, Claim::Quorum].map(|claim| {
        dir.write_all_at(claim, &*file, &vec![0; 100_000], 0).unwrap_err();
        dir.measure_space().unwrap().ballast
    });
    assert_eq!(left, [RESERVE, RESERVE / 2, RESERVE / 4, 0]);
}

#[test]
fn retention_needs_neither_a_free_byte_nor_a_ballast() {
    let world = World::new(LogConfig { retention_ms: 1, ..small() });
    world.disk.set_capacity(CAPACITY);
    let mut log = world.create();
    fill(&mut log, 50);
    leave(&world, &log, 0);
    for _ in 0..2 {
        log.delete_old_segments(Offset(500), NOW).unwrap().remove(&world.disk).unwrap();
    }
    assert_eq!((log.view().start(), log.view().size()), (Offset(500), 0));
}

#[test]
fn log_works_with_fewer_descriptors_than_its_cache_would_hold() {
    let world = World::new(small());
    let mut log = log_with_reserves(&world);
    world.disk.limits().set_descriptors(8);
    fill(&mut log, 200);
    assert_filled(&log, 0, 2_000);
}

#[test]
fn disk_that_shows_free_space_is_full_for_as_long_as_it_refuses_files() {
    let world = World::new(LogConfig::default());
    let mut log = log_with_reserves(&world);
    assert!(takes(&mut log, 1));
    world.disk.fail_next(Fault::NoSpace, ".log", 1);
    world.disk.fail_next(Fault::NoSpace, "probe", 2);
    assert!(!takes(&mut log, 1));
    let is_usable = || log.view().log_dir().measure_space().unwrap().usable > 0;
    assert_eq!([is_usable(), is_usable(), is_usable()], [false, false, true]);
    assert!(takes(&mut log, 1));
    assert!(world.disk.list(Path::new("/d")).unwrap().iter().all(|entry| !entry.name.contains("probe")));
}

#[test]
fn vote_gets_a_spare_inode_and_a_checkpoint_does_not() {
    let world = World::new(small());
    let log = log_with_reserves(&world);
    let disk = log.view().log_dir().disk();
    disk.remove_file(Path::new("/d/.ottla-ballast")).unwrap();
    disk.create_dir_all(Path::new("/d/__cluster_metadata-0")).unwrap();
    let written = ["/d/checkpoint", "/d/__cluster_metadata-0/quorum-state"].map(|path| {
        world.disk.fail_next(Fault::NoSpace, ".tmp", 1);
        disk.replace(Path::new(path), b"1", true).is_ok()
    });
    assert_eq!(written, [false, true]);
    assert_eq!(disk.stat(Path::new("/d/.ottla-inode-0")).unwrap(), None);
}

#[test]
fn directory_opens_without_a_free_byte_or_a_ballast() {
    let world = World::new(small());
    world.disk.set_capacity(CAPACITY);
    let log = world.create();
    let dir = log.view().log_dir();
    dir.mark_clean(7).unwrap();
    dir.release();
    leave(&world, &log, 0);
    assert_eq!(LogDir::open(dir.host(), dir.path(), 8).unwrap().previous_broker_epoch(), Some(7));
}

#[test]
fn deletions_stay_urgent_after_the_first_bytes_are_free() {
    let world = World::new(small());
    let log = log_with_reserves(&world);
    assert!(!log.view().log_dir().needs_room());
    leave(&world, &log, 0);
    assert!(leave(&world, &log, 5 * RESERVE) > 0 && log.view().log_dir().needs_room());
}

#[test]
fn killed_log_opens_without_an_inode_for_its_first_file_of_epochs() {
    let world = World::new(LogConfig::default());
    fill(&mut world.create(), 1);
    world.disk.crash(ottla_sim::Crash::Process);
    world.disk.restart();
    world.disk.fail_next(Fault::NoSpace, "leader-epoch", 1);
    assert_filled(&world.open(), 0, 10);
    assert_eq!(world.disk.met().get("no space"), Some(&1));
}
