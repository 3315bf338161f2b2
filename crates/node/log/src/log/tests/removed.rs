//! Copies of the records that a truncation removes.

use super::world::{NOW, World, fill, small};
use crate::log::Log;
use crate::removed::{DAYS_KEPT, KeepError, Kept, Standing, expire, keep, latest_loss, review_losses};
use ottla_host::{Disk as _, WallClock};
use ottla_sim::Crash;
use ottla_wire::batch::{Batches, ValidBatch};
use ottla_wire::ids::Offset;
use std::path::Path;

/// Returns a log with batches of ten records each.
fn filled(batches: i64) -> (World, Log) {
    let world = World::new(small());
    let mut log = world.create();
    fill(&mut log, batches);
    (world, log)
}

fn keep_at(log: &Log, from: i64, standing: Standing, later_ms: i64) -> Result<Kept, KeepError> {
    keep(log.view(), Offset(from), standing, WallClock(NOW.0 + later_ms)).map(Option::unwrap)
}

/// Returns the base offsets of the batches in a copy, after checking their checksums.
fn offsets(world: &World, kept: &Kept) -> Vec<i64> {
    let bytes = world.disk.read(&kept.path, 1 << 20).unwrap().unwrap();
    Batches::new(&bytes).map(|batch| ValidBatch::trusted(batch.unwrap().1).unwrap().base_offset().0).collect()
}

fn sizes(world: &World) -> Vec<u64> {
    let copies = world.disk.list(Path::new("/d")).unwrap().into_iter().filter(|entry| entry.name.ends_with(".log"));
    copies.map(|entry| world.disk.stat(&Path::new("/d").join(entry.name)).unwrap().unwrap().len).collect()
}

#[test]
fn copy_has_the_removed_batches_of_all_segments_and_survives_a_power_loss() {
    let (world, mut log) = filled(30);
    let kept = keep_at(&log, 105, Standing::Committed, 0).unwrap();
    log.truncate_to(Offset(105), NOW).unwrap();
    drop(log);
    world.disk.crash(Crash::Power);
    world.disk.restart();
    assert_eq!(kept.path, Path::new("/d/00000000000000000105.t-0.1000000.removed-committed.log"));
    assert_eq!((offsets(&world, &kept), kept.end), ((100..300).step_by(10).collect(), Offset(300)));
}

#[test]
fn nothing_is_written_if_nothing_is_removed() {
    let (world, log) = filled(3);
    assert_eq!(keep(log.view(), Offset(30), Standing::Committed, NOW).unwrap(), None);
    assert_eq!(sizes(&world), []);
}

#[test]
fn large_copy_ends_with_a_whole_batch_and_names_its_end() {
    for from in (0..200).step_by(10) {
        let (world, log) = filled(60);
        let kept = keep_at(&log, from, Standing::Committed, 0).unwrap();
        assert_eq!(offsets(&world, &kept), (from..kept.end.0).step_by(10).collect::<Vec<_>>());
        assert!((15 << 10..=16 << 10).contains(&sizes(&world)[0]));
    }
}

#[test]
fn copies_of_committed_records_are_bounded_and_never_displaced() {
    let (world, log) = filled(60);
    let kept: Vec<_> = (0..6).map_while(|later| keep_at(&log, 0, Standing::Committed, later).ok()).collect();
    assert!(matches!(keep_at(&log, 0, Standing::Committed, 9), Err(KeepError::NoRoom)));
    assert_eq!(sizes(&world).len(), kept.len());
    assert!(kept.len() >= 4 && sizes(&world).iter().sum::<u64>() <= 64 << 10);
}

#[test]
fn oldest_unconfirmed_copy_makes_room() {
    // The bound of bytes is reached with large copies, that of files with small ones.
    for (from, fitting) in [(0, 4), (590, 8)] {
        let (world, log) = filled(60);
        let older: Vec<_> = (0..fitting).map(|at| keep_at(&log, from, Standing::Unconfirmed, at).unwrap()).collect();
        keep_at(&log, from, Standing::Committed, 9).unwrap();
        assert_eq!((sizes(&world).len(), world.disk.stat(&older[0].path).unwrap()), (older.len(), None));
    }
}

#[test]
fn copy_takes_at_most_half_of_the_free_space() {
    let (world, log) = filled(60);
    let space = world.disk.space(Path::new("/d")).unwrap();
    world.disk.set_capacity(space.total - space.free + (16 << 10));
    keep_at(&log, 0, Standing::Committed, 0).unwrap();
    assert!(sizes(&world)[0] <= 8 << 10);
}

#[test]
fn copies_are_deleted_after_a_week() {
    let (world, log) = filled(3);
    keep_at(&log, 0, Standing::Committed, 0).unwrap();
    let newer = keep_at(&log, 0, Standing::Committed, 1).unwrap();
    expire(log.view().log_dir(), WallClock(NOW.0 + DAYS_KEPT * 86_400_000 + 1)).unwrap();
    assert_eq!((sizes(&world).len(), offsets(&world, &newer).len()), (1, 3));
}

#[test]
fn loss_is_reported_until_all_committed_copies_are_gone() {
    let (world, log) = filled(3);
    let dir = log.view().log_dir();
    let committed = [0, 1].map(|later_ms| keep_at(&log, 10, Standing::Committed, later_ms).unwrap());
    keep_at(&log, 20, Standing::Unconfirmed, 2).unwrap();
    for kept in committed.iter().rev() {
        assert_eq!(latest_loss(dir).unwrap().copy.as_ref(), Some(&kept.path));
        world.disk.remove_file(&kept.path).unwrap();
        review_losses(dir).unwrap();
    }
    assert_eq!(latest_loss(dir), None);
}

#[test]
fn copy_that_the_operator_has_removed_still_makes_room() {
    let (world, log) = filled(60);
    let older: Vec<_> = (0..8).map(|at| keep_at(&log, 590, Standing::Unconfirmed, at).unwrap()).collect();
    world.disk.remove_file(&older[0].path).unwrap();
    keep_at(&log, 590, Standing::Committed, 9).unwrap();
    assert_eq!(sizes(&world).len(), 8);
}
