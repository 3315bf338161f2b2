//! Batches that a producer repeats after its state was read from a snapshot.

use super::world::{NOW, World, append_all, batch, fill, producer, small};
use crate::log::{Appended, Log};
use crate::{LogConfig, Refusal};
use ottla_wire::ids::{Offset, ProducerId};

/// Sends three records of producer 7. Returns the offset of the batch that they repeat, or None if they are refused.
fn repeat(log: &mut Log, epoch: i16, sequence: i32) -> Option<i64> {
    match append_all(log, &[batch(0, 3, 40, producer(7, epoch, sequence))])[0] {
        Appended::Duplicate { base_offset, .. } => Some(base_offset.0),
        Appended::Refused(Refusal::OutOfOrderSequence { .. }) => None,
        other @ (Appended::Written { .. } | Appended::Refused(_)) => panic!("{other:?}"),
    }
}

/// Writes three records of producer 7 for each sequence number, each followed by `others` batches without a producer.
/// Returns their offsets.
fn write(log: &mut Log, epoch: i16, sequences: &[i32], others: i64) -> Vec<Option<i64>> {
    let mut offsets = Vec::new();
    for sequence in sequences {
        offsets.push(Some(log.view().end().0));
        append_all(log, &[batch(0, 3, 40, producer(7, epoch, *sequence))]);
        fill(log, others);
    }
    offsets
}

#[test]
fn last_five_batches_are_duplicates_after_a_clean_restart() {
    // With ten other batches in between, the five lie in several segments.
    for others in [0, 1, 10] {
        let world = World::new(small());
        let mut log = world.create();
        let offsets = write(&mut log, 0, &[0, 3, 6, 9, 12, 15], others);
        world.close(log);
        let mut log = world.open();
        assert_eq!([3, 6, 9, 12, 15].map(|sequence| repeat(&mut log, 0, sequence)), offsets[1..]);
        assert_eq!(repeat(&mut log, 0, 0), None, "the sixth from the end is not remembered");
    }
}

#[test]
fn last_five_batches_are_duplicates_after_a_truncation_to_a_snapshot() {
    let mut log = World::new(small()).create();
    let offsets = write(&mut log, 0, &[0, 3, 6], 0);
    log.roll(NOW).unwrap();
    write(&mut log, 0, &[9], 0);
    log.truncate_to(Offset(9), NOW).unwrap();
    assert_eq!([0, 3, 6].map(|sequence| repeat(&mut log, 0, sequence)), offsets[..]);
}

#[test]
fn batches_are_recalled_across_the_wrap_of_sequence_numbers() {
    let world = World::new(small());
    let mut log = world.create();
    let offsets = write(&mut log, 0, &[i32::MAX - 5, i32::MAX - 2, 0], 1);
    world.close(log);
    assert_eq!(repeat(&mut world.open(), 0, i32::MAX - 5), offsets[0]);
}

#[test]
fn batches_of_a_former_epoch_are_not_recalled() {
    let world = World::new(small());
    let mut log = world.create();
    write(&mut log, 0, &[i32::MAX - 2], 1);
    write(&mut log, 1, &[0], 1);
    world.close(log);
    assert_eq!(repeat(&mut world.open(), 1, i32::MAX - 2), None);
}

#[test]
fn search_for_earlier_batches_is_bounded() {
    let world = World::new(small());
    let mut log = world.create();
    write(&mut log, 0, &[0], 200);
    let offsets = write(&mut log, 0, &[3, 6], 200 / 10);
    world.close(log);
    let mut log = world.open();
    assert_eq!([0, 3].map(|sequence| repeat(&mut log, 0, sequence)), [None, offsets[0]]);
}

#[test]
fn retry_of_a_producer_that_was_removed_to_save_memory_is_a_duplicate() {
    let mut log = World::new(LogConfig { producer_expiration_ms: 1, ..small() }).create();
    let offsets = write(&mut log, 0, &[0, 3, 6], 1);
    let others: Vec<_> = (100..170).map(|id| batch(0, 1, 40, producer(id, 0, 0))).collect();
    append_all(&mut log, &others);
    log.forget_history(&others[0], 0);
    assert!(!log.knows_producer(ProducerId(7)));
    assert_eq!([0, 3, 6].map(|sequence| repeat(&mut log, 0, sequence)), offsets[..]);
    assert!(matches!(append_all(&mut log, &[batch(0, 3, 40, producer(7, 0, 9))])[0], Appended::Written { .. }));
}
