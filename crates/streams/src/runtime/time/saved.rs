//! What a committed offset says about the time of its partition and its task. This is a stored format.

use crate::chain::{RowOrder, read_numbers, write_numbers};
use ottla_wire::cursor::Cursor;
use ottla_wire::encoder::Encoder;

const VERSION: i64 = 1;

/// The time of a task, which each of its offsets repeats.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::runtime) struct SavedTask {
    /// No later result has a smaller stamp. It is the watermark, unless results are stamped anew.
    pub(super) promise: i64,
    pub(super) watermark: i64,
    /// Whether all inputs are idle, and no row waits.
    pub(super) is_idle: bool,
    /// The order of the last results, and their number. In a task that orders its rows, all rows up to it that were read are done.
    pub(super) origin: (RowOrder, i64),
    pub(super) sequence: i64,
}

/// The time of one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::runtime) struct SavedInput {
    /// The offset behind the last record that was read. Between the committed offset and this one, some rows are done.
    pub(super) read_end: i64,
    /// The offset behind the last row without a header that is done, and its stamp.
    pub(super) foreign_done: (i64, i64),
    pub(super) largest: i64,
    pub(super) table_floor: i64,
    pub(super) last_writer: u32,
    /// The watermark of each writer at `read_end`.
    pub(super) writers: Vec<(u32, i64)>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::runtime) struct SavedTime {
    pub(super) task: SavedTask,
    pub(super) input: SavedInput,
}

impl SavedTime {
    /// Returns the stamp up to which the task has processed its rows.
    pub(in crate::runtime) fn stamp(&self) -> i64 {
        self.task.origin.0.stamp
    }

    pub(in crate::runtime) fn watermark(&self) -> i64 {
        self.task.watermark
    }

    pub(in crate::runtime) fn encode(&self) -> Vec<u8> {
        let SavedTask { promise, watermark, is_idle, origin: (order, sent), sequence } = self.task;
        let SavedInput { read_end, foreign_done: (next, stamp), largest, table_floor, last_writer, .. } = self.input;
        let mut out = Encoder::new();
        write_numbers(&[VERSION, promise, watermark, is_idle.into(), sent, sequence], &mut out);
        order.write(&mut out);
        write_numbers(&[read_end, next, stamp, largest, table_floor, last_writer.into()], &mut out);
        for (writer, watermark) in &self.input.writers {
            write_numbers(&[(*writer).into(), *watermark], &mut out);
        }
        out.into_parts().0
    }

    pub(in crate::runtime) fn decode(bytes: &[u8]) -> Option<SavedTime> {
        let mut cursor = Cursor::new(bytes);
        let [VERSION, promise, watermark, is_idle, sent, sequence] = read_numbers(&mut cursor)? else { return None };
        let origin = (RowOrder::read(&mut cursor)?, sent);
        let [read_end, next, stamp, largest, table_floor, last_writer] = read_numbers(&mut cursor)?;
        let mut writers = Vec::new();
        while cursor.remaining() > 0 {
            let [writer, watermark] = read_numbers(&mut cursor)?;
            writers.push((writer.try_into().ok()?, watermark));
        }
        let last_writer = last_writer.try_into().ok()?;
        Some(SavedTime {
            task: SavedTask { promise, watermark, is_idle: is_idle == 1, origin, sequence },
            input: SavedInput { read_end, foreign_done: (next, stamp), largest, table_floor, last_writer, writers },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::SavedTime;

    #[test]
    fn saved_time_has_a_fixed_format() {
        let bytes = [2, 20, 18, 2, 4, 6, 20, 4, 8, 2, 10, 0, 14, 12, 16, 22, 1, 26, 26, 18];
        let saved = SavedTime::decode(&bytes).unwrap();
        assert_eq!((saved.task.promise, saved.task.watermark, saved.task.is_idle), (10, 9, true));
        assert_eq!((saved.task.origin.0.offset, saved.task.origin.1, saved.task.sequence), (5, 2, 3));
        assert_eq!(
            (saved.input.read_end, saved.input.foreign_done, &saved.input.writers[..]),
            (7, (6, 8), &[(13, 9)][..])
        );
        assert_eq!(saved.encode(), bytes);
        assert_eq!(SavedTime::decode(&bytes[..19]), None);
    }
}
