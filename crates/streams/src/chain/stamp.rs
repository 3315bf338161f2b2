//! Stamps: the time of a row as it was decided at its source, and the header that carries it through topics.
//!
//! A row's stamp is the largest time so far in its source partition. It depends only on that partition, so it is the same in every
//! run. Lateness and order are decided by stamps, never by the moment at which a row arrives.

use super::ChangeHistory;
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use ottla_wire::cursor::Cursor;
use ottla_wire::encoder::Encoder;
use std::cell::{Cell, RefCell};
use std::ops::Range;

/// The header of a stamped record.
pub(crate) const STAMP_HEADER: &str = "__ottla.time";
const VERSION: i64 = 1;
/// Follows the ten numbers in the header of a change of a table.
const TABLE_MARK: i64 = 1;
/// The numbers of a header take at most so many bytes in Base64.
const HEADER_BYTES_MAX: usize = 136;

/// How far a row can raise a stamp beyond its record's timestamp, and beyond the clock.
const AHEAD_MS_MAX: i64 = 60_000;

/// The ranks of rows with equal stamps. A window that closes at a time is emitted before the rows of that time.
const CLOSING_RANK: u8 = 1;
pub(crate) const TABLE_RANK: u8 = 2;
pub(crate) const STREAM_RANK: u8 = 128;

/// The results of one row are numbered within so many bits of `branch`.
const BRANCH_BITS: u32 = 16;

/// The place of a row among all rows: its stamp, and then its origin.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct RowOrder {
    pub(crate) stamp: i64,
    /// Which input of the application the row has come from. Tables are first.
    pub(crate) rank: u8,
    /// A hash of the source topic.
    pub(crate) source: u16,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    /// Distinguishes the rows that were made of one record.
    pub(crate) branch: i64,
}

/// The content of [`STAMP_HEADER`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct StampHeader {
    /// Binds the header to its topic and timestamp, because other programs copy headers to records with other times.
    check: u16,
    /// The sub-topology that has written the record.
    pub(crate) writer: u32,
    /// All tasks of the writer had committed their rows with smaller stamps before this record was written.
    pub(crate) watermark: i64,
    pub(crate) order: RowOrder,
}

/// When a row has changed that waits in a cache.
#[derive(Clone, Copy)]
pub(crate) struct ChangeStamp {
    /// The stamp of its first change.
    since: i64,
    last: RowOrder,
}

/// The stamps of a task, as its operators use them.
pub(crate) struct TaskStamps {
    writer: u32,
    /// The stamp by which the row at hand is late or not.
    row: Cell<i64>,
    /// The order that the row at hand has got at its source, however late it is processed.
    pub(crate) row_order: Cell<RowOrder>,
    /// The order of the results at hand, and how many have been sent with it.
    pub(crate) origin: Cell<(RowOrder, i64)>,
    /// The watermark of the whole sub-topology, for headers.
    pub(crate) shared_watermark: Cell<i64>,
    /// The largest timestamp of a result, if results have other times than their rows. It is their stamp then.
    pub(crate) result_time: Option<Cell<i64>>,
    /// The number of the row at hand among all rows of the task.
    pub(crate) sequence: Cell<i64>,
    /// None in a task without state.
    pub(crate) history: RefCell<Option<ChangeHistory>>,
    /// Whether a cache hands a change on with the order of its row. With several stores, a later change of a key could then
    /// stand before an earlier one.
    pub(crate) keeps_cached_order: Cell<bool>,
    /// Whether each result replaces the earlier ones with its key.
    pub(crate) writes_table: Cell<bool>,
    encoder: RefCell<Encoder>,
}

/// Returns the stamp that a time can give to a partition. One row from the future must not make all others late.
pub(crate) fn plausible(time: i64, timestamp: i64, wall_clock: i64) -> i64 {
    let known = if timestamp < 0 { wall_clock } else { timestamp.min(wall_clock) };
    time.min(known.saturating_add(AHEAD_MS_MAX))
}

/// Returns FNV-1a of a name. The number is stored.
pub(crate) fn name_hash(name: &str) -> u32 {
    name.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

/// Returns whether the header `__ottla.time` of a record says that it replaces the earlier records with its key.
pub fn is_table_change(header: &[u8], topic: &str, timestamp: i64) -> bool {
    StampHeader::with_mark(header)
        .is_some_and(|(own, mark)| mark == Some(TABLE_MARK) && own.is_for(name_hash(topic), timestamp))
}

fn check_of(topic_hash: u32, timestamp: i64) -> u16 {
    let mixed = (timestamp.cast_unsigned() ^ u64::from(topic_hash) << 32).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed >> 48) as u16
}

pub(crate) fn write_numbers(numbers: &[i64], out: &mut Encoder) {
    numbers.iter().for_each(|number| out.varlong(*number));
}

pub(crate) fn read_numbers<const COUNT: usize>(cursor: &mut Cursor<'_>) -> Option<[i64; COUNT]> {
    let mut numbers = [0; COUNT];
    for number in &mut numbers {
        *number = cursor.varlong().ok()?;
    }
    Some(numbers)
}

impl RowOrder {
    /// Before every row.
    pub(crate) const FIRST: RowOrder = RowOrder::before(-1);

    /// Returns the place before all rows with a stamp.
    pub(crate) const fn before(stamp: i64) -> RowOrder {
        RowOrder { stamp, rank: 0, source: 0, partition: 0, offset: 0, branch: 0 }
    }

    /// Returns the place behind all rows with a stamp.
    pub(crate) const fn behind(stamp: i64) -> RowOrder {
        RowOrder { rank: u8::MAX, ..RowOrder::before(stamp) }
    }

    /// Returns numbers that sort as the order does.
    pub(crate) fn numbers(self) -> [i64; 6] {
        let RowOrder { stamp, rank, source, partition, offset, branch } = self;
        [stamp, rank.into(), source.into(), partition.into(), offset, branch]
    }

    pub(crate) fn write(&self, out: &mut Encoder) {
        write_numbers(&self.numbers(), out);
    }

    pub(crate) fn read(cursor: &mut Cursor<'_>) -> Option<RowOrder> {
        let [stamp, rank, source, partition, offset, branch] = read_numbers(cursor)?;
        let (rank, source) = (rank.try_into().ok()?, source.try_into().ok()?);
        Some(RowOrder { stamp, rank, source, partition: partition.try_into().ok()?, offset, branch })
    }
}

impl StampHeader {
    /// Returns None for a damaged header and for another version. Earlier builds wrote the numbers without Base64, which has no
    /// letter for their first byte.
    pub(crate) fn read(bytes: &[u8]) -> Option<StampHeader> {
        StampHeader::with_mark(bytes).map(|(header, _)| header)
    }

    fn with_mark(bytes: &[u8]) -> Option<(StampHeader, Option<i64>)> {
        let mut decoded = [0; HEADER_BYTES_MAX];
        let length = STANDARD_NO_PAD.decode_slice(bytes, &mut decoded);
        let mut cursor = Cursor::new(length.map_or(bytes, |length| &decoded[..length]));
        let [VERSION, check, writer, lead] = read_numbers(&mut cursor)? else { return None };
        let order = RowOrder::read(&mut cursor).filter(|order| order.stamp >= 0)?;
        let watermark = order.stamp.checked_sub(lead)?;
        let header = StampHeader { check: check.try_into().ok()?, writer: writer.try_into().ok()?, watermark, order };
        Some((header, cursor.varlong().ok()))
    }

    /// Returns a header of this build in the form that earlier builds read.
    pub(crate) fn binary(text: &[u8]) -> Vec<u8> {
        STANDARD_NO_PAD.decode(text).expect("this build writes its headers in Base64")
    }

    /// Whether the header was written for a row of this topic with this time.
    pub(crate) fn is_for(&self, topic_hash: u32, time: i64) -> bool {
        self.check == check_of(topic_hash, time)
    }
}

impl TaskStamps {
    pub(crate) fn new(writer: u32, is_retimed: bool) -> TaskStamps {
        TaskStamps {
            writer,
            row: Cell::new(-1),
            row_order: Cell::new(RowOrder::FIRST),
            origin: Cell::new((RowOrder::FIRST, 0)),
            shared_watermark: Cell::new(-1),
            result_time: is_retimed.then(|| Cell::new(-1)),
            sequence: Cell::new(-1),
            history: RefCell::default(),
            keeps_cached_order: Cell::new(false),
            writes_table: Cell::new(false),
            encoder: RefCell::new(Encoder::new()),
        }
    }

    /// Returns the stamp of the row at hand.
    pub(crate) fn row(&self) -> i64 {
        self.row.get()
    }

    pub(crate) fn begin_row(&self, stamp: i64) {
        self.row.set(stamp);
        self.sequence.set(self.sequence.get() + 1);
    }

    /// Runs the emission of a window that has closed at `time`. `number` counts the windows of the task with that time.
    pub(crate) fn closing<T>(&self, time: i64, (partition, number): (i32, i64), emit: impl FnOnce() -> T) -> T {
        let order = RowOrder { rank: CLOSING_RANK, partition, offset: number, ..RowOrder::before(time) };
        let (row, origin) = (self.row.get(), self.origin.replace((order, 0)));
        self.begin_row(time);
        let emitted = emit();
        self.row.set(row);
        self.origin.set(origin);
        emitted
    }

    /// Notes that the results show a change only at the end of these stamps. If results are stamped anew, it can have any time so far.
    pub(crate) fn note_gap(&self, stamps: Range<i64>) {
        if let Some(history) = self.history.borrow_mut().as_mut().filter(|_| !stamps.is_empty()) {
            history.widen(self.result_time.as_ref().map_or(stamps.clone(), |largest| 0..stamps.end.max(largest.get())));
        }
    }

    /// Stamps a change that enters a cache, where it replaces `earlier`.
    pub(crate) fn cached(&self, earlier: Option<ChangeStamp>) -> ChangeStamp {
        let last = if self.keeps_cached_order.get() { self.next_order() } else { self.origin.get().0 };
        // Two changes with one stamp can get different new stamps.
        let since = earlier.map_or(last.stamp, |earlier| if self.result_time.is_some() { -1 } else { earlier.since });
        ChangeStamp { since, last }
    }

    /// Runs the emission of a change that leaves its cache. No commit has come between, so no watermark has passed its stamp.
    pub(crate) fn uncached<T>(&self, change: ChangeStamp, emit: impl FnOnce() -> T) -> T {
        let origin = self.keeps_cached_order.get().then(|| self.origin.replace((change.last, 0)));
        let emitted = emit();
        self.note_gap(change.since..self.origin.get().0.stamp);
        origin.into_iter().for_each(|origin| self.origin.set(origin));
        emitted
    }

    fn next_order(&self) -> RowOrder {
        let (order, sent) = self.origin.get();
        self.origin.set((order, sent + 1));
        // A result must not stand before its cause, so the number saturates.
        RowOrder { branch: order.branch.saturating_mul(1 << BRANCH_BITS).saturating_add(sent), ..order }
    }

    /// Passes the header of the next result to `send`. `time` is the plausible time of a result that has a value.
    pub(crate) fn with_header<T>(
        &self,
        (topic, timestamp): (&str, i64),
        time: Option<i64>,
        send: impl FnOnce(&[u8]) -> T,
    ) -> T {
        let mut order = self.next_order();
        if let Some(largest) = &self.result_time {
            largest.set(largest.get().max(time.unwrap_or(0)));
            order.stamp = largest.get();
        }
        // No row may have the place of a watermark, which stands before all rows of its time.
        (order.stamp, order.rank) = (order.stamp.max(0), order.rank.max(CLOSING_RANK));
        let check = check_of(name_hash(topic), timestamp);
        let lead = order.stamp.saturating_sub(self.shared_watermark.get());
        let mut out = self.encoder.borrow_mut();
        out.clear();
        write_numbers(&[VERSION, check.into(), self.writer.into(), lead], &mut out);
        order.write(&mut out);
        write_numbers(self.writes_table.get().then_some(TABLE_MARK).as_slice(), &mut out);
        // Some frameworks decode every header as text, and drop a record if that fails.
        let mut text = [0; HEADER_BYTES_MAX];
        let length = STANDARD_NO_PAD.encode_slice(out.bytes(), &mut text).expect("a number has at most ten bytes");
        send(&text[..length])
    }
}

#[cfg(test)]
mod tests {
    use super::{Engine, RowOrder, STANDARD_NO_PAD, StampHeader, TaskStamps, is_table_change, name_hash, plausible};

    #[test]
    fn header_has_a_fixed_format_and_fits_only_its_topic_and_time() {
        let order = RowOrder { stamp: 1000, rank: 128, source: 7, partition: 2, offset: 40, branch: 0 };
        let stamps = TaskStamps::new(9, false);
        stamps.origin.set((order, 1));
        stamps.shared_watermark.set(990);

        let text = stamps.with_header(("orders", 950), Some(950), <[u8]>::to_vec);

        let bytes = STANDARD_NO_PAD.decode(&text).unwrap();
        assert_eq!((bytes[0], &bytes[bytes.len() - 10..]), (2, &[18, 20, 208, 15, 128, 2, 14, 4, 80, 2][..]));
        let header = StampHeader::read(&text).unwrap();
        assert_eq!(StampHeader::read(&bytes), Some(header));
        assert_eq!((header.writer, header.watermark, header.order), (9, 990, RowOrder { branch: 1, ..order }));
        let fits = |topic, time| header.is_for(name_hash(topic), time);
        assert_eq!([fits("orders", 950), fits("orders", 951), fits("copy", 950)], [true, false, false]);
        assert!((0..bytes.len()).all(|length| StampHeader::read(&bytes[..length]).is_none()));
    }

    #[test]
    fn change_of_a_table_has_a_mark_behind_the_same_numbers() {
        let header = |writes_table| {
            let stamps = TaskStamps::new(9, false);
            stamps.writes_table.set(writes_table);
            stamps.with_header(("totals", 950), Some(950), <[u8]>::to_vec)
        };

        assert_eq!(StampHeader::read(&header(true)).unwrap(), StampHeader::read(&header(false)).unwrap());
        let cases = [(true, "totals"), (true, "copy"), (false, "totals")];
        assert_eq!(cases.map(|(mark, topic)| is_table_change(&header(mark), topic, 950)), [true, false, false]);
    }

    #[test]
    fn time_raises_a_stamp_to_a_minute_beyond_its_record_and_the_clock() {
        let stamps = [(5, 9, 9), (900_000, 9, 500), (900_000, 900_000, 500), (900_000, -1, 500)];
        assert_eq!(
            stamps.map(|(time, timestamp, clock)| plausible(time, timestamp, clock)),
            [5, 60_009, 60_500, 60_500]
        );
    }
}
