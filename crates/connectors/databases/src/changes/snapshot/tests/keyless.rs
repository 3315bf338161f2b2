//! The first snapshot of a table without a key, whose rows are letters.

use super::server::{Dice, Server, Sight, row};
use crate::changes::snapshot::{Edge, FirstCopier, FirstProgress, Piece, Rewind, Seen, Transaction};
use crate::changes::{Batch, Change, Held, Operation, Row};

/// Copies `rows` in batches of two. In `log`, a small letter is an insert, and a capital a delete.
fn copy(progress: FirstProgress, rows: &str, log: &str) -> Vec<Piece> {
    let table = Server::new(Sight::Xids, &mut Dice(0)).tables[1].clone();
    let letter = |letter: u8| row(letter.to_ascii_lowercase().into(), 0, 0);
    let mut copier = FirstCopier::new(progress, 2);
    copier.choose(vec![table.id.clone()]);
    let held =
        Held { table: table.clone(), selected: vec![true; 3], has_rows: true, select: None, logs_old_rows: true };
    let mut rewind = Rewind::new(vec![held], None, Some(Seen::UpTo(Transaction::default())));
    for change in log.bytes() {
        let operation = if change.is_ascii_lowercase() { Operation::Create } else { Operation::Delete };
        let before = (operation == Operation::Delete).then(|| letter(change));
        let after = (operation == Operation::Create).then(|| letter(change));
        rewind.add_change(
            Transaction::default(),
            &Change { table: table.clone(), operation, before, after, unavailable: vec![] },
        );
    }
    copier.begin(rewind, 1);
    let mut pieces = Vec::new();
    while copier.turn().is_some() {
        let batches = rows.as_bytes().chunks(2).chain(rows.len().is_multiple_of(2).then_some(&[][..]));
        for batch in batches.map(|letters| letters.iter().copied().map(letter).collect::<Vec<Row>>()) {
            pieces.extend(copier.take(Batch { is_last: batch.len() < 2, rows: batch, last: Vec::new() }));
        }
    }
    pieces
}

/// Returns the letters that follow a kill behind the first two of `before`.
fn resumed(before: &str, log: &str, after: &str) -> String {
    let progress = copy(FirstProgress::default(), before, "").remove(0).progress.unwrap();
    let rows = copy(progress, after, log).into_iter().filter_map(|piece| piece.reads).flat_map(|reads| reads.rows);
    rows.map(|row| char::from(row[0].as_i64().unwrap() as u8)).collect()
}

#[test]
fn later_rows_that_equal_older_ones_are_left_to_the_stream() {
    assert_eq!(resumed("abacb", "aba", "abacbaba"), "acb");
}

#[test]
fn rows_that_were_deleted_before_their_turn_come_from_the_log() {
    assert_eq!(resumed("abcda", "CxXA", "abd"), "dca");
}

#[test]
fn table_begins_again_if_its_written_rows_are_not_its_first_ones() {
    assert_eq!(resumed("abcd", "A", "bcd"), "bcda");
    assert_eq!(resumed("abcd", "", "dcba"), "dcba");
}

#[test]
fn last_row_has_its_mark_if_the_table_ends_with_a_batch() {
    let pieces = copy(FirstProgress::default(), "abcd", "");
    let ends: Vec<_> = pieces.iter().map(|piece| piece.reads.as_ref().unwrap().ends == Edge::Snapshot).collect();
    assert_eq!(ends, [false, true]);
}
