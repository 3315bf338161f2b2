use super::*;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;

fn batch(mut builder: BatchBuilder, offsets: &[i64]) -> Vec<u8> {
    for offset in offsets {
        let record = NewRecord { timestamp: 0, key: None, value: Some(b"job"), headers: &[] };
        builder.append_at(Offset(*offset), &record).unwrap();
    }
    builder.finish()
}

/// A compacted batch of the offsets 0, 1 and 4, a control batch at 5, and a batch of 6 and 7.
fn log() -> Vec<u8> {
    let at = |offset| BatchBuilder::new(Offset(offset));
    [batch(at(0), &[0, 1, 4]), batch(at(5).control(), &[5]), batch(at(6), &[6, 7])].concat()
}

/// Returns the offsets for the application, what becomes of the other acquired ones, and whether a batch was damaged.
fn open(log: Vec<u8>, ranges: &[(i64, i64)]) -> (Vec<i64>, String, bool) {
    let range = |&(first_offset, last_offset)| AcquiredRecords { first_offset, last_offset, delivery_count: 1 };
    let (frame, acquired): (Bytes, Vec<_>) = (log.into(), ranges.iter().map(range).collect());
    let opened = Delivery::open(TopicPartition::new("jobs", 0), (&frame, &frame), &acquired, 1 << 20);
    let offsets = (0..opened.delivery.slots.len()).map(|index| opened.delivery.record(index).offset).collect();
    let others: Vec<_> = opened.others.iter().map(|one| format!("{:?} {}-{}", one.kind, one.first, one.last)).collect();
    (offsets, others.join(", "), opened.damage.is_some())
}

#[test]
fn only_acquired_records_are_delivered_and_holes_are_gaps() {
    assert_eq!(open(log(), &[(1, 5), (7, 7)]), (vec![1, 4, 7], "Gap 2-3, Gap 5-5".to_owned(), false));
}

#[test]
fn acquired_records_that_were_not_read_are_released_and_never_gaps() {
    let wanted = |is_damaged| (vec![0, 1, 4], "Gap 2-3, Gap 5-5, Release 6-7".to_owned(), is_damaged);
    let (mut cut, mut damaged) = (log(), log());
    cut.pop();
    *damaged.last_mut().unwrap() ^= 1;
    assert_eq!(open(cut, &[(0, 7)]), wanted(false));
    assert_eq!(open(damaged, &[(0, 7)]), wanted(true));
}
