//! Indexes, producer snapshots and leader epochs with one wrong bit.

use super::recovery::{again, file};
use super::world::{NOW, World, append_all, batch, fill, mark, of, producer, records, small, transactional};
use crate::log::{Appended, Log, VerifySource};
use crate::verify::{VerifyStep, closed_bases};
use crate::{AbortedTransaction, LogConfig, ReadError};
use ottla_host::Disk as _;
use ottla_host::disk::{Open, write_all_at};
use ottla_sim::Crash;
use ottla_wire::batch::ControlKind;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::path::Path;

/// Returns a log of three segments. Aborted transactions overlap committed ones, and one spans two segments.
fn written() -> (World, Log) {
    let world = World::new(small());
    let mut log = world.create();
    for round in 0..3 {
        let at = log.view().end().0;
        append_all(&mut log, &[transactional(at, 1, of(7, 2 * round)), transactional(at + 1, 1, of(8, round))]);
        mark(&mut log, of(7, -1), ControlKind::Commit);
        append_all(&mut log, &[transactional(at + 3, 1, of(7, 2 * round + 1)), batch(at + 4, 2, 60, None)]);
        if round == 1 {
            log.roll(NOW).unwrap();
        }
        mark(&mut log, of(8, -1), ControlKind::Abort);
        mark(&mut log, of(7, -1), ControlKind::Abort);
        if round == 0 {
            log.roll(NOW).unwrap();
        }
    }
    (world, log)
}

fn flip(world: &World, name: &str, bit: usize) {
    let file = world.disk.open(&file(name), Open::Write).unwrap();
    let at = bit as u64 / 8;
    write_all_at(&*file, &[file.read_new(1, at).unwrap()[0] ^ (1 << (bit % 8))], at).unwrap();
}

fn content(world: &World, name: &str) -> Vec<u8> {
    world.disk.read(&file(name), 1 << 20).unwrap().unwrap()
}

fn names(world: &World, suffix: &str) -> Vec<String> {
    let entries = world.disk.list(Path::new("/d/t-0")).unwrap();
    entries.into_iter().map(|entry| entry.name).filter(|name| name.ends_with(suffix)).collect()
}

/// Returns what readers get for each offset: the records, the producers that count as aborted, and the result of a search by time.
fn results(log: &Log) -> Vec<String> {
    let view = log.view();
    let result = |at: i64| {
        let aborted = view.aborted_transactions(Offset(at), Offset(at + 1)).unwrap();
        // Only the batches of transactions lie at these offsets.
        let owner = [Some(7), Some(8), None, Some(7)].get(at as usize % 8).copied().flatten();
        let is_aborted = aborted.iter().any(|entry: &AbortedTransaction| Some(entry.producer_id.0) == owner);
        format!("{:?} {is_aborted} {:?}", records(log, at, 200).first(), view.offset_for_timestamp(at).unwrap())
    };
    (0..view.end().0).map(result).chain([format!("{:?}", view.offset_of_max_timestamp().unwrap())]).collect()
}

/// Verifies the closed segments, and returns how many of them had a wrong derived file.
fn verify(log: &mut Log) -> usize {
    let mut wrong = 0;
    for base in closed_bases(log.view()) {
        let mut verification = log.begin_verifying(base, VerifySource::PageCache).unwrap().unwrap();
        while let VerifyStep::Intact(_) = verification.step().unwrap() {}
        if let Some(files) = verification.check_derived().unwrap() {
            log.store_derived(&files).unwrap();
            wrong += 1;
        }
    }
    wrong
}

#[test]
fn no_wrong_bit_of_an_index_changes_a_result() {
    let (world, mut log) = written();
    let right = results(&log);
    assert_eq!((right.iter().filter(|result| result.contains("true")).count(), verify(&mut log)), (6, 0));
    world.close(log);
    for name in names(&world, "index") {
        // The step is odd, so that each position within a byte occurs.
        for bit in (0..8 * content(&world, &name).len()).step_by(29) {
            let (world, mut log) = written();
            if bit % 2 == 0 {
                world.close(log);
                flip(&world, &name, bit);
                log = world.open();
            } else if names(&world, &name).is_empty() || content(&world, &name).len() <= bit / 8 {
                continue;
            } else {
                flip(&world, &name, bit);
            }
            assert_eq!(results(&log), right, "bit {bit} of {name}");
        }
    }
}

#[test]
fn reader_near_the_end_of_a_segment_gets_no_aborted_record_whichever_bit_is_wrong() {
    for bit in 0..8 * 34 {
        let (world, mut log) = written();
        append_all(&mut log, &[transactional(24, 1, of(9, 0)), transactional(25, 1, of(7, 6))]);
        mark(&mut log, of(9, -1), ControlKind::Abort);
        mark(&mut log, of(7, -1), ControlKind::Abort);
        world.close(log);
        let name = names(&world, ".txnindex").pop().unwrap();
        flip(&world, &name, 8 * (content(&world, &name).len() - 2 * 34) + bit);
        let aborted = world.open().view().aborted_transactions(Offset(24), Offset(26)).unwrap();
        let hides = |producer, at| {
            let covers = |it: &AbortedTransaction| (it.first_offset.0..it.last_offset.0).contains(&at);
            aborted.iter().any(|entry| entry.producer_id.0 == producer && covers(entry))
        };
        assert!(hides(9, 24) && hides(7, 25), "bit {bit}: {aborted:?}");
    }
}

#[test]
fn reader_near_the_end_of_a_segment_needs_none_of_its_first_batches() {
    let (world, log) = written();
    world.close(log);
    // The magic byte of the first batch.
    flip(&world, "00000000000000000000.log", 8 * 16 + 5);
    let log = world.open();
    assert_eq!(log.view().aborted_transactions(Offset(6), Offset(8)).unwrap().len(), 2);
    assert!(matches!(log.view().aborted_transactions(Offset(1), Offset(8)), Err(ReadError::Damaged { .. })));
}

#[test]
fn verification_builds_each_derived_file_again() {
    for (suffix, bit) in [(".index", 58), (".timeindex", 58), (".txnindex", 77), (".txnindex", 3), (".snapshot", 99)] {
        let (world, mut log) = written();
        let name = names(&world, suffix).remove(0);
        let right = content(&world, &name);
        flip(&world, &name, bit);
        assert_eq!((verify(&mut log), verify(&mut log)), (1, 0), "{name}");
        assert_eq!(content(&world, &name), right, "{name}");
    }
}

#[test]
fn lost_transaction_index_is_built_again() {
    for is_removed in [false, true] {
        let (world, log) = written();
        let (name, right) = (names(&world, ".txnindex").remove(0), results(&log));
        world.close(log);
        world.disk.open(&file(&name), Open::Write).unwrap().set_len(0).unwrap();
        if is_removed {
            world.disk.remove_file(&file(&name)).unwrap();
        }
        let mut log = world.open();
        assert!(is_removed || results(&log) == right);
        assert_eq!((verify(&mut log), results(&log)), (1, right));
    }
}

#[test]
fn damaged_batch_does_not_overrule_an_intact_transaction_index() {
    let (world, log) = written();
    world.close(log);
    let name = "00000000000000000000.txnindex";
    let right = content(&world, name);
    // The last byte of the producer id in the second batch.
    flip(&world, "00000000000000000000.log", 8 * (transactional(0, 1, of(7, 0)).len() + 50));
    flip(&world, "00000000000000000000.log", 8 * (transactional(0, 1, of(7, 0)).len() + 50) + 1);
    let log = world.open();
    assert!(matches!(log.view().aborted_transactions(Offset(0), Offset(8)), Err(ReadError::Damaged { .. })));
    assert_eq!(log.view().aborted_transactions(Offset(16), Offset(24)).unwrap().len(), 2);
    assert_eq!(content(&world, name), right);
}

#[test]
fn transaction_stays_aborted_when_an_operator_gives_up_its_marker() {
    let (world, log) = written();
    let markers = log.view().read(Offset(6), Offset(8), 1 << 20, true).unwrap().position;
    world.close(log);
    world.disk.open(&file("00000000000000000000.log"), Open::Write).unwrap().set_len(markers).unwrap();
    assert_eq!(world.open().view().aborted_transactions(Offset(0), Offset(6)).unwrap().len(), 2);
}

#[test]
fn one_damaged_epoch_in_a_header_leaves_the_leader_epochs_alone() {
    let world = World::new(small());
    let mut log = world.create();
    fill(&mut log, 4);
    world.close(log);
    // The last byte of the first batch's epoch.
    flip(&world, "00000000000000000000.log", 8 * 15);
    assert_eq!(world.open().view().epoch_of(Offset(0)), Some(LeaderEpoch(1)));
}

#[test]
fn damaged_epoch_that_a_start_replays_costs_no_epoch_and_no_producer() {
    for (crash, byte) in
        [Crash::Process, Crash::Power].into_iter().flat_map(|crash| [12, 13, 15].map(|byte| (crash, byte)))
    {
        let world = World::new(LogConfig::default());
        let mut log = world.create();
        let first = batch(0, 10, 40, producer(7, 0, 0));
        append_all(&mut log, std::slice::from_ref(&first));
        fill(&mut log, 3);
        drop(log);
        flip(&world, "00000000000000000000.log", 8 * (first.len() + byte) + 6);
        world.disk.open(&file("00000000000000000000.log"), Open::Write).unwrap().sync().unwrap();
        [&file(""), file("").parent().unwrap()].iter().for_each(|dir| world.disk.sync_dir(dir).unwrap());
        again(&world, crash);
        let mut log = world.open();
        assert_eq!([0, 10, 39].map(|at| log.view().epoch_of(Offset(at))), [Some(LeaderEpoch(1)); 3], "byte {byte}");
        let out = append_all(&mut log, &[first]);
        assert!(matches!(out[0], Appended::Duplicate { base_offset: Offset(0), .. }), "byte {byte}: {out:?}");
    }
}

#[test]
fn wrong_digit_in_the_leader_epochs_is_corrected_at_the_start() {
    for wrong in ["0\n1\n3 0\n", "0\n1\n0 0\n", "0\n2\n1 0\n5 20\n"] {
        let world = World::new(small());
        let mut log = world.create();
        fill(&mut log, 4);
        world.close(log);
        world.disk.replace(&file("leader-epoch-checkpoint"), wrong.as_bytes(), true).unwrap();
        let log = world.open();
        assert_eq!([0, 39].map(|at| log.view().epoch_of(Offset(at))), [Some(LeaderEpoch(1)); 2], "{wrong}");
    }
}
