//! When the records arrived that a group has not committed in one partition.

use super::PartitionSample;

/// More arrivals are thinned out. The wait of a slow reader is then understated by up to a seventh.
pub(super) const ARRIVALS_MAX: usize = 16;

/// The uncommitted records of a group in one partition.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Backlog {
    /// The committed offset. Before the first commit, the end of the log when the group subscribed.
    pub next: i64,
    pub(super) has_commit: bool,
    pub(super) moved_at: i64,
    /// The ends above `next`, in ascending order.
    pub(super) arrivals: Vec<LogArrival>,
}

/// All records below `end` had arrived at the time `at`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct LogArrival {
    pub(super) end: i64,
    pub(super) at: i64,
}

impl Backlog {
    /// Returns whether the group has ever committed in this partition.
    #[must_use]
    pub fn has_commit(&self) -> bool {
        self.has_commit
    }

    /// Returns the time by which the record at `offset` had arrived, or None if no sample has seen that record.
    #[must_use]
    pub fn waiting_since(&self, offset: i64) -> Option<i64> {
        self.arrivals.iter().find(|arrival| arrival.end > offset).map(|arrival| arrival.at)
    }

    /// Returns since when the offset stands although records wait.
    #[must_use]
    pub fn stand_start(&self) -> Option<i64> {
        Some(self.arrivals.first()?.at.max(self.moved_at))
    }

    pub(super) fn first(now: i64, sample: PartitionSample) -> Option<Backlog> {
        let next = sample.committed.or(sample.end)?;
        let mut backlog = Backlog { next, has_commit: sample.committed.is_some(), moved_at: now, arrivals: Vec::new() };
        backlog.add(now, sample);
        Some(backlog)
    }

    pub(super) fn is_waiting(&self) -> bool {
        !self.arrivals.is_empty()
    }

    /// A consumer that has read all records of a transaction may commit the offset of its marker.
    pub(super) fn may_be_marker(&self) -> bool {
        self.arrivals.first().is_some_and(|first| first.end.saturating_sub(self.next) == 1)
    }

    /// Like [`Self::stand_start`], without the time in which only a marker may have waited for later records.
    pub(super) fn proven_stand_start(&self) -> Option<i64> {
        let later = self.arrivals.get(1).filter(|_| self.may_be_marker());
        self.stand_start().max(later.map(|arrival| arrival.at))
    }

    pub(super) fn is_moved_by(&self, sample: PartitionSample) -> bool {
        sample.committed.is_some_and(|offset| offset != self.next || !self.has_commit)
    }

    pub(super) fn add(&mut self, now: i64, sample: PartitionSample) {
        if let Some(offset) = sample.committed.filter(|_| self.is_moved_by(sample)) {
            // After a rewind, all records wait anew.
            let is_rewound = offset < self.next;
            self.arrivals.retain(|arrival| arrival.end > offset && !is_rewound);
            *self =
                Backlog { next: offset, has_commit: true, moved_at: now, arrivals: std::mem::take(&mut self.arrivals) };
        }
        // An operator has deleted the offset.
        if self.has_commit && sample.committed.is_none() {
            *self = Backlog { next: sample.end.unwrap_or(i64::MAX), moved_at: now, ..Backlog::default() };
        }
        let Some(end) = sample.end else { return };
        self.arrivals.retain(|arrival| arrival.end <= end);
        if end > self.arrivals.last().map_or(self.next, |last| last.end) {
            self.arrivals.push(LogArrival { end, at: now });
        }
        if self.arrivals.len() > ARRIVALS_MAX {
            // The first two arrivals date a stand, so they stay.
            let gap = |index: &usize| self.arrivals[index + 1].at.saturating_sub(self.arrivals[index - 1].at);
            let densest = (2..ARRIVALS_MAX).min_by_key(gap).expect("the range is not empty");
            self.arrivals.remove(densest);
        }
    }
}
