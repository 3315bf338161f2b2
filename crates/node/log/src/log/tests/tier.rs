//! The local start and the log start: dropping segments moves the first, and only retention moves both.

use super::world::{NOW, World, assert_filled, fill, records, small};
use crate::log::DeletePlan;
use crate::{Log, ReadError, Slice};
use ottla_wire::ids::Offset;

/// Returns a log of 400 records, and the base of its second segment.
fn filled(world: &World) -> (Log, Offset) {
    let mut log = world.create();
    fill(&mut log, 40);
    let second = log.segment_facts().unwrap()[1].base;
    (log, second)
}

fn read(log: &Log, from: Offset) -> Result<Slice, ReadError> {
    log.view().read(from, log.view().end(), 100, true)
}

#[test]
fn dropping_segments_moves_only_the_local_start() {
    let (mut log, second) = filled(&World::new(small()));
    let _ = log.drop_segments(1, NOW).unwrap();
    let view = log.view();
    assert_eq!((view.start(), view.local_start(), view.end()), (Offset(0), second, Offset(400)));
}

#[test]
fn a_read_is_out_of_range_then_in_the_tier_then_local() {
    let (mut log, second) = filled(&World::new(small()));
    log.raise_start(Offset(5));
    let _ = log.drop_segments(1, NOW).unwrap();
    assert!(matches!(read(&log, Offset(4)), Err(ReadError::OutOfRange { .. })));
    for from in [Offset(5), second.plus(-1)] {
        let found = read(&log, from);
        assert!(
            matches!(found, Err(ReadError::Tiered { offset, local_start }) if offset == from && local_start == second)
        );
    }
    assert_eq!(records(&log, second.0, 100).len() as i64, 400 - second.0);
}

#[test]
fn retention_leaves_nothing_in_the_tier_also_after_a_crash() {
    let world = World::new(small());
    let (mut log, second) = filled(&world);
    let _ = log.apply_retention(&DeletePlan { count: 1, ..DeletePlan::default() }, NOW).unwrap();
    assert!(matches!(read(&log, second.plus(-1)), Err(ReadError::OutOfRange { .. })));
    assert_filled(&log, second.0, 400);
    drop(log);
    world.disk.crash(ottla_sim::Crash::Process);
    world.disk.restart();
    let log = world.open();
    assert!(matches!(read(&log, second.plus(-1)), Err(ReadError::OutOfRange { .. })));
    assert_filled(&log, second.0, 400);
}

#[test]
fn a_crash_between_raising_the_start_and_dropping_loses_no_record() {
    let world = World::new(small());
    let (mut log, second) = filled(&world);
    log.raise_start(second);
    drop(log);
    world.disk.crash(ottla_sim::Crash::Process);
    world.disk.restart();
    assert_filled(&world.open(), 0, 400);
}

#[test]
fn an_emptied_log_has_nothing_in_the_tier() {
    let (mut log, _) = filled(&World::new(small()));
    let _ = log.drop_segments(1, NOW).unwrap();
    log.truncate_fully(Offset(0), NOW).unwrap();
    fill(&mut log, 1);
    assert_filled(&log, 0, 10);
}
