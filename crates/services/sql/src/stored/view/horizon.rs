//! The time up to which a view has read its sources.
//!
//! An open transaction, a backlog or an outage keeps records from a view. If `NOW()` passed meanwhile, an alarm for silence would
//! fire for each device whose records wait. So the view notes where each log has ended at some time, including open transactions.
//! The clock moves to that time only when the view has read the log up to that end.

use ottla_client::TopicPartition;
use std::collections::BTreeMap;

/// The high watermark of a partition at one time.
#[derive(Clone, Copy)]
pub(super) struct ObservedEnd {
    pub(super) offset: i64,
    pub(super) at_ms: i64,
}

#[derive(Default)]
pub(super) struct SourceHorizon(BTreeMap<TopicPartition, PartitionHorizon>);

#[derive(Default)]
struct PartitionHorizon {
    /// The view has read all records that the partition had at this time.
    read_ms: i64,
    /// The oldest end that the view has not reached. Later ends do not replace it, or a busy log would stop the clock.
    unread: Option<ObservedEnd>,
}

impl SourceHorizon {
    /// Takes the next offset that the view reads of a partition, and the newest known end of that partition.
    pub(super) fn note(&mut self, partition: TopicPartition, position: i64, end: Option<ObservedEnd>) {
        let own = self.0.entry(partition).or_default();
        for end in own.unread.take().into_iter().chain(end) {
            if position >= end.offset {
                own.read_ms = own.read_ms.max(end.at_ms);
            } else {
                own.unread.get_or_insert(end);
            }
        }
    }

    /// Returns the latest time at which the sources had no record that the view has not read.
    pub(super) fn read_ms(&self) -> i64 {
        self.0.values().map(|partition| partition.read_ms).min().unwrap_or(0)
    }

    /// Returns since when the view has known of a record that it has not read.
    pub(super) fn behind_since_ms(&self) -> Option<i64> {
        self.0.values().filter_map(|partition| Some(partition.unread?.at_ms)).min()
    }

    /// Returns whether some partition needs a newer end to reach a time.
    pub(super) fn lacks_end(&self, time_ms: i64) -> bool {
        self.0.values().any(|partition| partition.unread.is_none() && partition.read_ms < time_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::{ObservedEnd, SourceHorizon, TopicPartition};

    fn note(horizon: &mut SourceHorizon, partition: i32, position: i64, (offset, at_ms): (i64, i64)) -> i64 {
        horizon.note(TopicPartition::new("t", partition), position, Some(ObservedEnd { offset, at_ms }));
        horizon.read_ms()
    }

    #[test]
    fn time_stands_while_one_partition_has_unread_records() {
        let mut horizon = SourceHorizon::default();
        note(&mut horizon, 0, 5, (5, 100));
        note(&mut horizon, 0, 5, (6, 200));

        assert_eq!(note(&mut horizon, 1, 9, (9, 900)), 100);
        assert_eq!((horizon.behind_since_ms(), horizon.lacks_end(900)), (Some(200), false));
        assert_eq!(note(&mut horizon, 0, 7, (7, 950)), 900);
        assert_eq!((horizon.behind_since_ms(), horizon.lacks_end(901)), (None, true));
    }

    #[test]
    fn time_follows_a_log_that_always_has_further_records() {
        let mut horizon = SourceHorizon::default();

        let times = [1, 2, 3, 4].map(|step| note(&mut horizon, 0, 10 * step, (10 * step + 5, 100 * step)));

        assert_eq!(times, [0, 100, 200, 300]);
    }
}
