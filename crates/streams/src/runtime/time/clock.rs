//! The time of one partition: the stamps of its rows, and the least order that a later row can have.

use super::planted::TimeBug;
use super::saved::SavedInput;
use super::survey::TimeSurvey;
use crate::chain::{RawRecord, RowOrder, STREAM_RANK, StampHeader, TABLE_RANK, name_hash, plausible};
use ottla_client::TopicPartition;

/// The writer of rows without a valid header.
const FOREIGN: u32 = 0;

/// Writers of one partition that are known only from headers. The metadata of an offset has room for so many.
const STRANGERS_MAX: usize = 16;

/// A record with the header that was taken from it.
pub(in crate::runtime) struct ArrivedRecord {
    pub(in crate::runtime) record: RawRecord,
    pub(in crate::runtime) header: Option<StampHeader>,
}

/// The time that a source finds in a record.
#[derive(Clone, Copy)]
pub(in crate::runtime) struct RowTime {
    /// None for a record that has no time.
    pub(in crate::runtime) own: Option<i64>,
    /// None unless the record is a deletion without a time of its own. It raises the stamp to this time at most.
    pub(in crate::runtime) deletion_bound: Option<i64>,
}

/// What a partition is to the application that reads it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::runtime) enum InputRole {
    /// A source with the rank of its rows.
    Stream(u8),
    Table(u8),
    /// Its rows keep the rank of their source.
    Repartition,
    /// A repartition topic in a cycle of stages, as in a join by a foreign key. Its rows come behind the watermark, which does not
    /// change the final rows of a table.
    Feedback,
}

/// The rows of one writer in one partition.
struct WriterClock {
    writer: u32,
    /// Whether probes report on it. Otherwise only its rows say how far it is.
    is_known: bool,
    /// Later rows of the writer stand behind this order, unless they come from a partition that was idle.
    bound: RowOrder,
    /// When the stamp of `bound` has last risen. None if that was after the last probe.
    risen_at: Option<i64>,
    /// An offset, and the watermark that holds from there on.
    pending: Option<(i64, i64)>,
    /// The offset from which the last probe has found the writer idle.
    idle_from: Option<i64>,
    waits_for: Option<String>,
}

pub(in crate::runtime) struct InputClock {
    place: TopicPartition,
    topic_hash: u32,
    role: InputRole,
    /// The stamps of tables are lowered by so much at their source.
    table_lead_ms: i64,
    writers: Vec<WriterClock>,
    /// The offset behind the last record that was read, or -1.
    pub(super) read: i64,
    /// How far the task had read before its restart. The bounds of the writers hold only from there on.
    read_before: i64,
    /// Records before this offset no longer wait for idle inputs.
    pub(super) aged_end: i64,
    /// The stamp of the last row without a header that was read.
    foreign_stamp: i64,
    /// What that stamp would be without the deletions.
    row_stamp: i64,
    /// Rows that have got the stamp of a deletion before them, and that the task has not counted yet.
    pub(super) displaced: u64,
    /// The offset behind the last row without a header that was processed, and its stamp.
    foreign_done: (i64, i64),
    /// The largest stamp or watermark so far.
    pub(super) largest: i64,
    /// The least stamp of a table's rows. It rises when the writer changes, so that the changes of a key keep their order.
    table_floor: i64,
    last_writer: u32,
}

impl From<RawRecord> for ArrivedRecord {
    fn from(record: RawRecord) -> ArrivedRecord {
        ArrivedRecord { record, header: None }
    }
}

/// A stamp does not fall below 0, and the watermark -1 stays.
fn lowered(stamp: i64, lead_ms: i64) -> i64 {
    stamp.saturating_sub(lead_ms).max(stamp.min(0))
}

impl WriterClock {
    fn new(writer: u32, is_known: bool) -> WriterClock {
        let bound = RowOrder::FIRST;
        WriterClock { writer, is_known, bound, risen_at: None, pending: None, idle_from: None, waits_for: None }
    }

    fn raise(&mut self, bound: RowOrder) {
        if bound.stamp > self.bound.stamp && !self.is_known {
            (self.risen_at, self.idle_from) = (None, None);
        }
        self.bound = self.bound.max(bound);
    }
}

impl InputClock {
    /// `known` are the stages that write the partition.
    pub(in crate::runtime) fn new(
        place: TopicPartition,
        role: InputRole,
        known: &[u32],
        table_lead_ms: i64,
    ) -> InputClock {
        let mut writers: Vec<_> = known.iter().map(|writer| WriterClock::new(*writer, true)).collect();
        writers.extend(known.is_empty().then(|| WriterClock::new(FOREIGN, false)));
        InputClock {
            topic_hash: name_hash(&place.topic),
            place,
            role,
            table_lead_ms,
            writers,
            read: -1,
            read_before: -1,
            aged_end: -1,
            foreign_stamp: -1,
            row_stamp: -1,
            displaced: 0,
            foreign_done: (-1, -1),
            largest: -1,
            table_floor: -1,
            last_writer: FOREIGN,
        }
    }

    fn writer(&mut self, writer: u32) -> &mut WriterClock {
        if let Some(at) = self.writers.iter().position(|known| known.writer == writer) {
            return &mut self.writers[at];
        }
        // A partition that has had no foreign row does not wait for one, once another writer has shown itself.
        self.writers.retain(|known| known.writer != FOREIGN || self.foreign_stamp >= 0);
        let strangers = || self.writers.iter().enumerate().filter(|(_, known)| !known.is_known);
        if let Some((oldest, _)) =
            strangers().min_by_key(|(_, it)| it.bound).filter(|_| strangers().count() >= STRANGERS_MAX)
        {
            self.writers.remove(oldest);
        }
        self.writers.push(WriterClock::new(writer, false));
        self.writers.last_mut().expect("a writer was just added")
    }

    /// Returns the order of the next record, and whether it is foreign. Returns None for a foreign row that was processed before a
    /// restart.
    #[inline(always)]
    pub(super) fn stamp(
        &mut self,
        arrived: &ArrivedRecord,
        RowTime { own: time, deletion_bound }: RowTime,
        wall_clock: i64,
    ) -> Option<(RowOrder, bool)> {
        let RawRecord { offset, timestamp, partition, .. } = arrived.record;
        let header = arrived.header.filter(|header| time.is_some_and(|time| header.is_for(self.topic_hash, time)));
        let header = header.filter(|_| !TimeBug::LostStamp.is_planted());
        let own = RowOrder { source: self.topic_hash as u16, partition, offset, ..RowOrder::FIRST };
        let stamped = match header {
            Some(header) => {
                let order = self.placed(header.order, own, header.writer);
                let watermark = lowered(header.watermark, self.lead_ms());
                self.writer(header.writer).raise(RowOrder::before(watermark));
                self.largest = self.largest.max(watermark);
                Some((order, false))
            }
            None if offset < self.foreign_done.0 => None,
            None => {
                let time = time.unwrap_or(0);
                let time =
                    if TimeBug::FutureStamp.is_planted() { time } else { plausible(time, timestamp, wall_clock) };
                self.raise_foreign(time, deletion_bound);
                let order = self.placed(RowOrder { stamp: self.foreign_stamp, ..own }, own, FOREIGN);
                self.writer(FOREIGN).raise(order);
                Some((order, true))
            }
        };
        self.largest = self.largest.max(stamped.map_or(-1, |(order, _)| order.stamp));
        self.reach(offset + 1);
        stamped
    }

    fn raise_foreign(&mut self, time: i64, deletion_bound: Option<i64>) {
        let bounded = time.min(deletion_bound.unwrap_or(i64::MAX));
        self.foreign_stamp = if TimeBug::OwnTime.is_planted() { bounded } else { bounded.max(self.foreign_stamp) };
        if deletion_bound.is_none() {
            self.row_stamp = self.row_stamp.max(time);
            self.displaced += u64::from(self.row_stamp < self.foreign_stamp);
        }
    }

    fn lead_ms(&self) -> i64 {
        if matches!(self.role, InputRole::Table(_)) { self.table_lead_ms } else { 0 }
    }

    /// Returns the stamp of a row without the lead of tables. The stamp 0 stands before all times.
    pub(super) fn source_stamp(&self, order: RowOrder) -> i64 {
        let has_lead = (TABLE_RANK..STREAM_RANK).contains(&order.rank) && order.stamp > 0;
        order.stamp.saturating_add(if has_lead { self.table_lead_ms } else { 0 })
    }

    pub(super) fn is_feedback(&self) -> bool {
        self.role == InputRole::Feedback
    }

    /// Returns the order of a row in this application. `own` has its place in this partition.
    fn placed(&mut self, order: RowOrder, own: RowOrder, writer: u32) -> RowOrder {
        match self.role {
            InputRole::Repartition | InputRole::Feedback => order,
            InputRole::Stream(rank) => RowOrder { rank, ..order },
            InputRole::Table(rank) => {
                if std::mem::replace(&mut self.last_writer, writer) != writer {
                    self.table_floor = self.largest;
                }
                RowOrder { stamp: lowered(order.stamp, self.table_lead_ms).max(self.table_floor), rank, ..own }
            }
        }
    }

    /// Notes that all records before an offset were read.
    pub(super) fn reach(&mut self, offset: i64) {
        self.read = self.read.max(offset);
        for writer in &mut self.writers {
            let is_due = |(end, _): &mut (i64, i64)| *end <= self.read || TimeBug::EarlyAdoption.is_planted();
            if let Some((_, watermark)) = writer.pending.take_if(is_due) {
                writer.raise(RowOrder::before(watermark));
                self.largest = self.largest.max(watermark);
            }
        }
    }

    pub(super) fn note_foreign_done(&mut self, offset: i64, order: RowOrder) {
        self.foreign_done = (offset + 1, self.source_stamp(order));
    }

    /// Whether the record at an offset was read before the restart.
    pub(super) fn was_read(&self, offset: i64) -> bool {
        offset < self.read_before
    }

    fn is_writer_idle(&self, writer: &WriterClock) -> bool {
        writer.idle_from.is_some_and(|end| end <= self.read)
    }

    pub(super) fn is_idle(&self) -> bool {
        !self.was_read(self.read) && self.writers.iter().all(|writer| self.is_writer_idle(writer))
    }

    /// Returns the order up to which no row of this partition is missing. Idle writers hold back only rows behind `aged_stamp`.
    pub(super) fn bound(&self, aged_stamp: i64) -> RowOrder {
        let bound = |writer: &WriterClock| {
            if self.is_writer_idle(writer) { writer.bound.max(RowOrder::behind(aged_stamp)) } else { writer.bound }
        };
        let least = self.writers.iter().map(bound).min().filter(|_| !self.was_read(self.read));
        least.unwrap_or(RowOrder::FIRST)
    }

    pub(super) fn learn(&mut self, survey: &TimeSurvey<'_>, idle_ms: i64) {
        let (end, now) = (survey.newest.end(&self.place), survey.now());
        let lead_ms = self.lead_ms();
        self.aged_end = survey.aged.and_then(|sample| sample.end(&self.place)).unwrap_or(-1);
        for writer in &mut self.writers {
            let risen_at = *writer.risen_at.get_or_insert(now);
            let progress = survey.stages.get(&writer.writer).filter(|_| writer.is_known);
            let is_idle = progress.map_or(now - risen_at >= idle_ms, |progress| progress.waits_for.is_none());
            writer.idle_from = end.filter(|_| is_idle);
            writer.waits_for = progress.and_then(|progress| progress.waits_for.clone());
            // A reader that is always a little behind would never reach the newest end.
            if let Some((end, progress)) =
                end.zip(progress).filter(|(end, _)| writer.pending.is_none_or(|old| old.0 >= *end))
            {
                writer.pending = Some((end, lowered(progress.watermark, lead_ms)));
            }
        }
        // A writer that has gone would hold back each later backlog up to its end.
        let is_gone = |writer: &WriterClock| !writer.is_known && self.is_writer_idle(writer);
        if let Some(gone) = self.writers.iter().position(is_gone).filter(|_| self.writers.iter().any(|it| !is_gone(it)))
        {
            self.writers.remove(gone);
        }
        // After a failover, the partition may lack records that were read before.
        self.read_before = self.read_before.min(end.unwrap_or(i64::MAX));
        self.reach(self.read);
    }

    /// Returns what the partition waits for.
    pub(super) fn waits_for(&self) -> String {
        let slowest =
            self.writers.iter().filter(|writer| !self.is_writer_idle(writer)).min_by_key(|writer| writer.bound);
        match slowest {
            Some(WriterClock { waits_for: Some(text), .. }) => text.clone(),
            Some(WriterClock { idle_from: Some(_), .. }) => {
                format!("the last records of {}, which an open transaction or a broker holds back", self.place)
            }
            Some(_) | None => format!("later times in {}", self.place),
        }
    }

    pub(super) fn save(&self) -> SavedInput {
        SavedInput {
            read_end: self.read.max(self.read_before),
            foreign_done: self.foreign_done,
            largest: self.largest,
            table_floor: self.table_floor,
            last_writer: self.last_writer,
            writers: self.writers.iter().map(|writer| (writer.writer, writer.bound.stamp)).collect(),
        }
    }

    pub(super) fn resume(&mut self, offset: i64, saved: &SavedInput) {
        (self.read, self.read_before, self.foreign_done) = (offset, saved.read_end, saved.foreign_done);
        (self.largest, self.table_floor, self.last_writer) = (saved.largest, saved.table_floor, saved.last_writer);
        self.foreign_stamp = if TimeBug::ForgottenStamp.is_planted() { -1 } else { saved.foreign_done.1 };
        self.row_stamp = self.foreign_stamp;
        for (writer, watermark) in saved.writers.iter().filter(|(_, watermark)| *watermark >= 0) {
            self.writer(*writer).raise(RowOrder::before(*watermark));
        }
    }

    /// Goes on from an offset that was committed without stamps, with the largest time that the partition had there.
    pub(super) fn resume_unstamped(&mut self, offset: i64, time: i64) {
        (self.read, self.foreign_done, self.foreign_stamp, self.largest) = (offset, (offset, time), time, time);
        self.row_stamp = time;
    }
}
