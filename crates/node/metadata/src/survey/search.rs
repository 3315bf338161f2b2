//! Finds the newest leader epoch of a log by bisection. Kafka has no request that returns it from a follower, but a follower
//! returns the end of any epoch up to its newest, and an error above that.

use ottla_wire::ids::{LeaderEpoch, Offset};

/// The end of a leader epoch in a log. Of two logs, the one with the greater end of its newest epoch is better.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct LogEnd {
    /// The leader epoch.
    pub epoch: LeaderEpoch,
    /// Offset after its last record.
    pub end: Offset,
}

/// A search in one log.
#[derive(Clone, Copy, Debug)]
pub(super) struct Search {
    /// The epochs `low..=high` are still to be tried.
    low: i64,
    high: i64,
    /// The response for epoch `low - 1`.
    found: Option<LogEnd>,
}

impl Search {
    /// Begins a search among the epochs up to `current`.
    pub(super) fn up_to(current: LeaderEpoch) -> Search {
        Search { low: 0, high: i64::from(current.0), found: None }
    }

    /// Returns the next epoch to try; None when the search has ended.
    pub(super) fn next(&self) -> Option<LeaderEpoch> {
        let middle = i32::try_from(self.low.midpoint(self.high)).ok()?;
        (self.low <= self.high).then_some(LeaderEpoch(middle))
    }

    /// Records the response for `epoch`.
    pub(super) fn answer(&mut self, epoch: LeaderEpoch, found: Option<LogEnd>) {
        if found.is_some() {
            self.low = i64::from(epoch.0) + 1;
            self.found = found;
        } else {
            self.high = i64::from(epoch.0) - 1;
        }
    }

    /// Returns the end of the log, once the search has ended; None if the log is empty.
    pub(super) fn end(&self) -> Option<LogEnd> {
        self.found.filter(|found| found.end > Offset(0))
    }
}

#[cfg(test)]
mod tests {
    use super::{LeaderEpoch, LogEnd, Offset, Search};

    #[test]
    fn newest_epoch_is_found_with_at_most_32_questions() {
        for (newest, current) in [(-1, 0), (0, 0), (0, 9), (4, 9), (8, 9), (77, i32::MAX), (i32::MAX, i32::MAX)] {
            let mut search = Search::up_to(LeaderEpoch(current));
            for _ in 0..32 {
                let Some(epoch) = search.next() else { break };
                search.answer(epoch, (epoch.0 <= newest).then_some(LogEnd { epoch, end: Offset(5) }));
            }
            assert_eq!(search.next(), None);
            assert_eq!(search.end().map_or(-1, |found| found.epoch.0), newest);
        }
    }
}
