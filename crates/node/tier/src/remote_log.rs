//! All remote segments of one partition, as the records of the metadata topic leave them.

use crate::lineage::Lineage;
use crate::record::{Change, Deletion, Update};
use crate::segment::{RemoteSegment, SegmentState};
use ottla_host::planted::{self, Bug};
use ottla_wire::Uuid;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::collections::VecDeque;

/// The segments of a partition whose deletion has not finished.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RemoteLog {
    /// Sorted by start. Segments overlap if replicas rolled at different offsets.
    segments: VecDeque<RemoteSegment>,
    /// No segment spans more offsets than this. It bounds the search for one that holds an offset.
    span_max: i64,
    /// The highest end of a segment that was deleted after it had been finished.
    deleted_end: Offset,
    deletion: Option<Deletion>,
}

/// The part of a finished segment that belongs to a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Held<'a> {
    /// The segment.
    pub segment: &'a RemoteSegment,
    /// First offset of the part.
    pub from: Offset,
    /// Offset after the part. Records of the segment from here on are not the log's and must not be served.
    pub end: Offset,
}

impl RemoteLog {
    /// Returns a log without segments that remembers [`RemoteLog::deleted_end`].
    #[must_use]
    pub fn after_deletions(deleted_end: Offset) -> RemoteLog {
        RemoteLog { deleted_end, ..RemoteLog::default() }
    }

    /// Applies a record of the metadata topic. Like Kafka, it ignores a change that the present state does not allow.
    pub fn apply(&mut self, change: Change) {
        match change {
            Change::Segment(segment) if segment.state == SegmentState::CopyStarted => self.restore(segment),
            Change::Segment(_) => {}
            Change::Update(update) => self.update(update),
            // The first mark starts the collector's wait, so a repeated state changes nothing.
            Change::Deletion(deletion) if self.deletion.is_some_and(|known| known.state >= deletion.state) => {}
            Change::Deletion(deletion) => self.deletion = Some(deletion),
        }
    }

    /// Adds a segment in any state, unless it is known.
    pub fn restore(&mut self, segment: RemoteSegment) {
        let at = self.segments.partition_point(|other| other.start <= segment.start);
        let mut same_start = self.segments.range(..at).rev().take_while(|other| other.start == segment.start);
        if same_start.all(|other| other.id != segment.id) {
            self.span_max = self.span_max.max(segment.end.0 - segment.start.0);
            self.segments.insert(at, segment);
        }
    }

    fn update(&mut self, update: Update) {
        let Some(at) = self.position(update.id) else { return };
        let segment = &mut self.segments[at];
        let is_late = update.state == SegmentState::CopyFinished && planted::active(Bug::LateFinish);
        if !segment.state.may_become(update.state) && !is_late {
            return;
        }
        if segment.is_finished() && update.state == SegmentState::DeleteStarted {
            self.deleted_end = self.deleted_end.max(segment.end);
        }
        segment.state = update.state;
        if segment.is_finished() {
            segment.broker = update.broker;
            segment.event_time = update.event_time;
        }
        segment.custom = update.custom;
        if update.state == SegmentState::DeleteFinished {
            self.segments.remove(at);
        }
    }

    /// Searches from both ends, because copies concern the newest segments and deletions the oldest.
    fn position(&self, id: Uuid) -> Option<usize> {
        let count = self.segments.len();
        (0..count.div_ceil(2)).flat_map(|step| [count - 1 - step, step]).find(|at| self.segments[*at].id == id)
    }

    /// Returns the segments in every state, sorted by start.
    pub fn segments(&self) -> impl DoubleEndedIterator<Item = &RemoteSegment> + ExactSizeIterator {
        self.segments.iter()
    }

    /// Returns the segment with this id, unless its deletion has finished.
    #[must_use]
    pub fn segment(&self, id: Uuid) -> Option<&RemoteSegment> {
        self.segments.get(self.position(id)?)
    }

    /// Returns the highest end of a segment that was deleted after it had been finished, or 0.
    #[must_use]
    pub fn deleted_end(&self) -> Offset {
        self.deleted_end
    }

    /// Returns how far the deletion of the whole partition has come, if it has begun.
    #[must_use]
    pub fn deletion(&self) -> Option<Deletion> {
        self.deletion
    }

    /// Returns the finished segments that may hold `offset`, the highest start first.
    pub(crate) fn around(&self, offset: Offset) -> impl Iterator<Item = &RemoteSegment> {
        let is_readable = |segment: &&RemoteSegment| {
            segment.is_finished()
                || (segment.state == SegmentState::CopyStarted && planted::active(Bug::EarlyLocalDeletion))
        };
        let after = self.segments.partition_point(|segment| segment.start <= offset);
        let before = self.segments.range(..after).rev();
        before.take_while(move |segment| offset.0 - segment.start.0 < self.span_max).filter(is_readable)
    }

    /// Returns the finished segment that has the log's record at `offset`.
    #[must_use]
    pub fn find(&self, lineage: &Lineage, offset: Offset) -> Option<Held<'_>> {
        self.around(offset)
            .find_map(|segment| Some(Held { segment, from: offset, end: lineage.shared_end(segment, offset)? }))
    }

    /// Returns the finished segment whose record at `offset` is of `epoch`, for a follower that has no history yet.
    #[must_use]
    pub fn find_in_epoch(&self, epoch: LeaderEpoch, offset: Offset) -> Option<&RemoteSegment> {
        self.around(offset).find(|segment| segment.epoch_of(offset) == Some(epoch))
    }

    /// Returns the log's remote records from `from` on, in order and each once. If no segment has an offset, the next
    /// part begins above the end of the one before.
    pub fn walk<'a>(&'a self, lineage: &'a Lineage, from: Offset) -> impl Iterator<Item = Held<'a>> {
        std::iter::successors(self.at_or_after(lineage, from), |held| self.at_or_after(lineage, held.end))
    }

    fn at_or_after(&self, lineage: &Lineage, offset: Offset) -> Option<Held<'_>> {
        self.find(lineage, offset).or_else(|| {
            let first = self.segments.partition_point(|segment| offset.0 - segment.start.0 >= self.span_max);
            let mut later = self.segments.range(first..).filter(|segment| segment.first() > offset);
            later.find_map(|segment| self.find(lineage, segment.first()))
        })
    }

    /// Returns the offset below which finished segments have every local record. Returns None if they have neither the
    /// first local record nor the record before it.
    #[must_use]
    pub fn copied_end(&self, lineage: &Lineage) -> Option<Offset> {
        let before = (lineage.local_start > lineage.start).then(|| self.find(lineage, lineage.local_start.plus(-1)));
        let first = self.find(lineage, lineage.local_start).or(before.flatten());
        std::iter::successors(first, |held| self.find(lineage, held.end)).last().map(|held| held.end)
    }
}
