//! A compacted log beside another replica: what it remembers of its gaps, its new copy, and its repair.

use super::crashes::{append, keyed, newest};
use super::{RETENTION_MS, committed, compact, compacted, flush, limits};
use crate::compact::{CompactError, RepairScope, RepairStep};
use crate::log::tests::world::{NOW, World, mark, of};
use crate::log::{Log, VerifySource};
use crate::verify::{SegmentDamage, VerifyStep};
use crate::{DamageSink, LogConfig};
use ottla_host::disk::write_all_at;
use ottla_host::planted::{self, Bug};
use ottla_host::{Disk as _, WallClock};
use ottla_sim::{Crash, Fault};
use ottla_wire::batch::{ControlKind, StoredBatches};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::mpsc;

/// Returns a synced log with one record at each offset:
///
/// ```text
/// 0  1  2  3  4  5       6  7      8     9
/// a  b  c  d  e  commit  b  abort  no c  d
/// ```
fn written(world: &World) -> Log {
    let mut log = world.create();
    (0..4).for_each(|key| append(&mut log, keyed(key..key + 1, 0, None)).unwrap());
    append(&mut log, keyed(4..5, 0, Some(of(3, 0)))).unwrap();
    mark(&mut log, of(3, -1), ControlKind::Commit);
    append(&mut log, keyed(1..2, 1, Some(of(4, 0)))).unwrap();
    mark(&mut log, of(4, -1), ControlKind::Abort);
    append(&mut log, keyed(2..3, -1, None)).unwrap();
    close_with_key(&mut log, 3);
    log
}

fn close_with_key(log: &mut Log, key: u8) {
    append(log, keyed(key..key + 1, 2, None)).unwrap();
    log.roll(NOW).unwrap();
    log.watermark_moved(log.view().end());
    flush(log).unwrap();
}

/// Returns [`written`] with one more record, after the tombstone at offset 8 is purged.
fn purged(world: &World) -> Log {
    let mut log = written(world);
    compact(&mut log, limits(100), NOW).unwrap();
    close_with_key(&mut log, 9);
    compact(&mut log, limits(100), WallClock(NOW.0 + RETENTION_MS)).unwrap();
    log
}

fn batches_without(log: &Log, offsets: &[i64]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for segment in log.view().segments().iter().filter(|segment| segment.size() > 0) {
        bytes.extend(segment.log_file(log.home()).unwrap().read_new(segment.size() as usize, 0).unwrap());
    }
    let kept = StoredBatches::new(&bytes).map(Result::unwrap).filter(|(it, _)| !offsets.contains(&it.offset().0));
    kept.flat_map(|(_, batch)| batch.to_vec()).collect()
}

#[test]
fn purged_end_outlasts_a_stop_and_a_kill_and_is_unknown_after_a_power_loss() {
    for (crash, expected) in [(None, 9), (Some(Crash::Process), 9), (Some(Crash::Power), 11)] {
        let world = World::new(compacted());
        let log = purged(&world);
        if let Some(crash) = crash {
            drop(log);
            world.disk.crash(crash);
            world.disk.restart();
        } else {
            world.close(log);
        }
        assert_eq!(world.open().purged_end(), Offset(expected), "{crash:?}");
    }
}

#[test]
fn purged_end_is_unknown_after_another_program_has_compacted() {
    let reopened = |name: &str| {
        let world = World::new(compacted());
        world.close(purged(&world));
        world.disk.rename(Path::new("/d/t-0/.ottla-gaps-9-11"), &Path::new("/d/t-0").join(name)).unwrap();
        world.open().purged_end().0
    };
    assert_eq!([".ottla-gaps-0-10", ".ottla-gaps-x"].map(reopened), [11, 11]);
    let _planted = planted::plant(Bug::OutdatedGapFile);
    assert_eq!(reopened(".ottla-gaps-0-10"), 0);
}

fn copy_anew(log: &mut Log, leader: &Log) -> io::Result<()> {
    let mut copy = log.begin_copy(NOW)?;
    log.revise_checkpoints();
    log.prepare_append().map_err(io::Error::other)?;
    let extended = copy.extend(&batches_without(leader, &[]), LeaderEpoch(1), leader.view().end());
    if extended.map_err(io::Error::other)? { log.adopt(copy, None, NOW) } else { Err(io::ErrorKind::Other.into()) }
}

#[test]
fn crash_during_a_new_copy_leaves_the_former_log_or_the_whole_copy() {
    let mut leader = purged(&World::new(compacted()));
    append(&mut leader, keyed(0..1, 3, Some(of(5, 0)))).unwrap();
    mark(&mut leader, of(5, -1), ControlKind::Abort);
    close_with_key(&mut leader, 10);
    for (how, journal) in [(Crash::Process, false), (Crash::Power, false), (Crash::Power, true)] {
        for at in 0.. {
            let world = World::new(LogConfig { journal, segment_bytes: 400, ..compacted() });
            let mut log = written(&world);
            let former = committed(&log, 900);
            world.disk.crash_at(world.disk.operations() + at, how);
            let is_done = matches!(catch_unwind(AssertUnwindSafe(|| copy_anew(&mut log, &leader))), Ok(Ok(())));
            drop(log);
            world.disk.crash(how);
            world.disk.restart();
            let mut log = world.open();
            log.watermark_moved(log.view().end());
            let found = committed(&log, 900);
            assert!(found == committed(&leader, 900) || (found == former && !is_done), "{how:?} at {at}: {found:?}");
            assert_eq!(log.knows_producer(of(5, 0).id), found != former, "{how:?} at {at}");
            assert_eq!(log.view().latest_epoch(), Some(LeaderEpoch(1)));
            if is_done {
                break;
            }
        }
    }
}

/// Overwrites bytes of the first segment, and returns what a verification finds.
fn overwrite(log: &Log, (at, bytes): (usize, &[u8])) -> SegmentDamage {
    let file = log.view().segments()[0].log_file(log.home()).unwrap();
    write_all_at(&*file, bytes, at as u64).unwrap();
    let mut verification = log.begin_verifying(Offset(0), VerifySource::PageCache).unwrap().unwrap();
    loop {
        match verification.step().unwrap() {
            VerifyStep::Intact(_) => {}
            VerifyStep::Damaged(damage) => return damage,
            VerifyStep::Done(_) => panic!("the damage was not found"),
        }
    }
}

/// Returns [`written`] after a restart, when its transaction index is unproven.
fn reopened(world: &World) -> Log {
    world.close(written(world));
    let mut log = world.open();
    log.watermark_moved(log.view().end());
    log
}

/// Writes `damaged` at its position. Offers `source`, and then the log's own batches for a segment, or `source` again for a prefix. Returns the
/// last step unless the log is repaired.
fn repair(log: &mut Log, damaged: (usize, &[u8]), scope: RepairScope, source: &[u8]) -> Result<(), String> {
    let own: Vec<_> = (0..=log.view().end().0).map(|from| batches_without(log, &Vec::from_iter(0..from))).collect();
    let damage = overwrite(log, damaged);
    let end = log.close_for_repair(&damage, scope, NOW).unwrap();
    let mut repair = log.begin_repair(&damage, scope, end).unwrap().unwrap();
    let mut step = repair.take(source).unwrap();
    if matches!(step, RepairStep::Advanced) {
        step =
            repair.take(if scope == RepairScope::Segment { &own[repair.needed().0 as usize] } else { source }).unwrap();
    }
    let RepairStep::Ready(group) = step else { return Err(format!("{step:?}")) };
    assert!(log.swap_in(&group, NOW).unwrap().is_some());
    Ok(())
}

#[test]
fn repair_accepts_only_the_gaps_that_compaction_can_leave() {
    let outcome = |missing: &[i64]| {
        let mut log = written(&World::new(compacted()));
        let source = batches_without(&log, missing);
        repair(&mut log, (0, &[0xa5; 70]), RepairScope::Prefix, &source)
    };
    for compacted in [&[][..], &[3], &[6], &[6, 7], &[2], &[2, 8]] {
        assert_eq!(outcome(compacted), Ok(()), "{compacted:?}");
    }
    for lost in [1, 4, 5, 7, 8] {
        assert_eq!(outcome(&[lost]), Err(format!("{:?}", RepairStep::Hole(Offset(lost)))));
    }
}

#[test]
fn repair_needs_no_proof_of_the_damaged_segments_aborts() {
    // The length, the format, the checksum, the attributes, the last offset, the producer and the first record.
    const FIELDS: [usize; 7] = [8, 16, 17, 22, 23, 43, 61];
    let intact = written(&World::new(compacted()));
    let whole = batches_without(&intact, &[]);
    let mut batch_start = 0;
    for (_, batch) in StoredBatches::new(&whole).map(Result::unwrap) {
        for byte in FIELDS.map(|field| batch_start + field) {
            let mut log = reopened(&World::new(compacted()));
            let without_aborted = batches_without(&intact, &[6]);
            assert_eq!(repair(&mut log, (byte, &[0xa5]), RepairScope::Prefix, &without_aborted), Ok(()), "byte {byte}");
            assert_eq!(committed(&log, 900), committed(&intact, 900), "byte {byte}");
        }
        batch_start += batch.len();
    }
}

#[test]
fn flipped_offset_makes_no_hole_in_a_compacted_source() {
    let intact = written(&World::new(compacted()));
    for (offset, bit) in (0..10).flat_map(|offset| (0..4).map(move |bit| (offset, bit))) {
        let lowest_byte = batches_without(&intact, &Vec::from_iter(offset..10)).len() + 7;
        let flipped = [u8::try_from(offset).unwrap() ^ (1 << bit)];
        for compacted_away in [&[][..], &[2, 3], &[6, 7]] {
            let mut log = written(&World::new(compacted()));
            let source = batches_without(&intact, compacted_away);
            let outcome = repair(&mut log, (lowest_byte, &flipped), RepairScope::Prefix, &source);
            assert_eq!(outcome, Ok(()), "{offset} as {flipped:?}, without {compacted_away:?}");
            assert_eq!(newest(&log), newest(&intact));
        }
    }
}

#[test]
fn cleaner_removes_no_newest_value_because_of_a_flipped_offset() {
    for (offset, bit) in (4..8).flat_map(|offset| (0..4).map(move |bit| (offset, bit))) {
        let mut log = World::new(compacted()).create();
        for round in 0..2 {
            compact(&mut log, limits(100), NOW).unwrap();
            [0, 0, 1]
                .into_iter()
                .zip(round * 3..)
                .for_each(|(key, value)| append(&mut log, keyed(key..key + 1, value, None)).unwrap());
            close_with_key(&mut log, 2);
        }
        let before = newest(&log);
        let file = log.view().segments()[1].log_file(log.home()).unwrap();
        let lowest_byte = u64::from(offset - 4) * keyed(0..1, 0, None).len() as u64 + 7;

        write_all_at(&*file, &[offset ^ (1 << bit)], lowest_byte).unwrap();
        let outcome = compact(&mut log, limits(100), NOW);
        write_all_at(&*file, &[offset], lowest_byte).unwrap();

        assert_eq!(newest(&log), before, "bit {bit} of {offset}");
        assert!(outcome.unwrap_err().to_string().contains("out of order"), "bit {bit} of {offset}");
    }
}

#[derive(Debug)]
struct Reports(mpsc::Sender<Offset>);

impl DamageSink for Reports {
    fn report(&self, offset: Offset) {
        self.0.send(offset).unwrap();
    }
}

#[test]
fn unreadable_segment_is_damage_for_the_proof_of_aborts_and_the_cleaner() {
    for is_proven in [false, true] {
        let world = World::new(compacted());
        let mut log = reopened(&world);
        let (sender, reports) = mpsc::channel();
        log.view().set_damage_sink(Box::new(Reports(sender)));
        let end = log.view().end();
        if is_proven {
            log.view().aborted_transactions(Offset(0), end).unwrap();
        }
        log.roll(NOW).unwrap();
        flush(&mut log).unwrap();
        let plan = log.plan_compaction(end, NOW).unwrap().unwrap();
        world.disk.fail_next(Fault::ReadError, "00.log", u32::MAX);
        assert_eq!(log.view().aborted_transactions(Offset(0), end).is_ok(), is_proven);
        assert_eq!(reports.try_recv().ok(), (!is_proven).then_some(Offset(0)));
        let failure = log.begin_compaction(plan, end, limits(100), NOW).step().err();
        assert!(matches!(failure, Some(CompactError::Damaged { segment: Offset(0), .. })), "{failure:?}");
    }
}

#[test]
fn repair_gets_ready_although_the_device_cannot_read_the_segment() {
    let world = World::new(compacted());
    let mut log = reopened(&world);
    let source = batches_without(&log, &[6]);
    let damage = overwrite(&log, (61, &[0xa5]));
    let end = log.close_for_repair(&damage, RepairScope::Prefix, NOW).unwrap();
    world.disk.fail_next(Fault::ReadError, "00.log", u32::MAX);
    let mut repair = log.begin_repair(&damage, RepairScope::Prefix, end).unwrap().unwrap();
    assert!((0..2).any(|_| matches!(repair.take(&source).unwrap(), RepairStep::Ready(_))));
}

#[test]
fn damaged_abort_marker_does_not_extend_its_transaction() {
    let outcome = |missing: &[i64]| {
        let mut log = written(&World::new(compacted()));
        let marker_byte = batches_without(&log, &[7, 8, 9]).len() + 61;
        // The producer of the aborted transaction commits a value of key 1 at offset 10.
        append(&mut log, keyed(1..2, 2, Some(of(4, 1)))).unwrap();
        mark(&mut log, of(4, -1), ControlKind::Commit);
        close_with_key(&mut log, 9);
        let source = batches_without(&log, missing);
        repair(&mut log, (marker_byte, &[0xa5]), RepairScope::Prefix, &source)
    };
    assert_eq!(outcome(&[1, 6, 7]), Ok(()));
    assert_eq!(outcome(&[6, 7, 10]), Err(format!("{:?}", RepairStep::Hole(Offset(10)))));
}

#[test]
fn repaired_segment_gets_no_value_back_whose_tombstone_is_purged() {
    let mut uncompacted = written(&World::new(compacted()));
    close_with_key(&mut uncompacted, 9);
    let is_as_before = |byte: usize| {
        let mut log = purged(&World::new(compacted()));
        let before = newest(&log);
        repair(&mut log, (byte, &[0xa5]), RepairScope::Segment, &batches_without(&uncompacted, &[])).is_ok()
            && newest(&log) == before
    };
    assert!((0..80).all(is_as_before));
    let _planted = planted::plant(Bug::ForeignBatch);
    assert!(!is_as_before(79));
}
