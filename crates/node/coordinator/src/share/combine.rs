//! Combines state batches. Where two overlap, the higher delivery count wins, then the higher state.
//!
//! The result does not depend on the order of the writes, so a late or repeated write cannot set a record back.

use super::command::StateBatch;

/// Returns the sorted and disjoint batches of `old` and `new`, without the offsets below `start`.
#[must_use]
pub fn combine(old: &[StateBatch], new: &[StateBatch], start: i64) -> Vec<StateBatch> {
    let mut combined = Vec::with_capacity(old.len() + new.len());
    add(&mut combined, old, start);
    add(&mut combined, new, start);
    combined
}

/// Adds `new` to `batches`, which are sorted and disjoint, and drops the offsets below `start`.
pub(super) fn add(batches: &mut Vec<StateBatch>, new: &[StateBatch], start: i64) {
    batches.drain(..batches.partition_point(|batch| batch.last < start));
    if let Some(first) = batches.first_mut() {
        first.first = first.first.max(start);
    }
    let clipped = new.iter().map(|batch| StateBatch { first: batch.first.max(start).max(0), ..*batch });
    for batch in clipped.filter(|batch| batch.first <= batch.last && batch.last < i64::MAX) {
        overlay(batches, batch);
    }
}

fn rank(batch: &StateBatch) -> (i16, i8) {
    (batch.deliveries, batch.state)
}

/// Replaces the batches that overlap or touch `new` with their combination.
fn overlay(batches: &mut Vec<StateBatch>, new: StateBatch) {
    let from = batches.partition_point(|batch| batch.last + 1 < new.first);
    let to = batches.partition_point(|batch| batch.first <= new.last + 1);
    let mut pieces = Vec::with_capacity(to - from + 2);
    // The first offset of `new` that no piece covers yet.
    let mut next = new.first;
    for old in &batches[from..to] {
        let winner = if rank(&new) > rank(old) { new } else { *old };
        push(&mut pieces, StateBatch { last: old.last.min(new.first - 1), ..*old });
        push(&mut pieces, StateBatch { first: next, last: new.last.min(old.first - 1), ..new });
        push(&mut pieces, StateBatch { first: old.first.max(new.first), last: old.last.min(new.last), ..winner });
        push(&mut pieces, StateBatch { first: old.first.max(new.last + 1), ..*old });
        next = next.max(old.last + 1);
    }
    push(&mut pieces, StateBatch { first: next, ..new });
    batches.splice(from..to, pieces);
}

/// Appends a piece unless it is empty. A piece that continues an equal one extends it.
fn push(pieces: &mut Vec<StateBatch>, piece: StateBatch) {
    if piece.first > piece.last {
        return;
    }
    match pieces.last_mut() {
        Some(last) if last.last + 1 == piece.first && rank(last) == rank(&piece) => last.last = piece.last,
        Some(_) | None => pieces.push(piece),
    }
}

#[cfg(test)]
mod tests {
    use super::{StateBatch, combine, push, rank};
    use proptest::prelude::*;

    fn batch() -> impl Strategy<Value = StateBatch> {
        let parts = (0..40_i64, -1..8_i64, 0..3_i8, 1..3_i16);
        parts.prop_map(|(first, more, state, deliveries)| StateBatch { first, last: first + more, state, deliveries })
    }

    proptest! {
        #[test]
        fn each_offset_has_the_highest_rank_that_was_written(
            old in prop::collection::vec(batch(), 0..10),
            new in prop::collection::vec(batch(), 0..10),
            start in -1..30_i64,
        ) {
            let mut expected = Vec::new();
            for offset in start.max(0)..50 {
                let covering = old.iter().chain(&new).filter(|batch| (batch.first..=batch.last).contains(&offset));
                if let Some(winner) = covering.max_by_key(|batch| rank(batch)) {
                    push(&mut expected, StateBatch { first: offset, last: offset, ..*winner });
                }
            }
            prop_assert_eq!(combine(&combine(&old, &[], -1), &new, start), expected);
        }
    }

    #[test]
    fn extreme_offsets_do_not_overflow() {
        let all = StateBatch { first: i64::MIN, last: i64::MAX - 1, state: 0, deliveries: 1 };
        let endless = StateBatch { last: i64::MAX, ..all };
        assert_eq!(combine(&[all], &[all, endless], i64::MIN), [StateBatch { first: 0, ..all }]);
    }
}
