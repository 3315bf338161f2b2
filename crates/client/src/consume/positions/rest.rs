//! Times in which no request is sent for a partition: while one is on its way, and after one has failed.

use super::Positions;
use crate::partition::TopicPartition;
use ottla_host::Monotonic;

impl Positions {
    /// Returns when the rest of the next partition ends.
    pub(in crate::consume) fn due(&self, now: Monotonic) -> Option<Monotonic> {
        self.partitions.values().map(|reading| reading.not_before).filter(|at| *at > now).min()
    }

    /// Sends no request for a partition before `at`.
    pub(in crate::consume) fn rest(&mut self, place: &TopicPartition, version: u64, at: Monotonic) {
        if let Some(reading) = self.current(place, version) {
            (reading.not_before, reading.failed_leader) = (at, None);
        }
    }

    /// Counts a failed request. `until` returns the end of the pause for a number of failures.
    pub(in crate::consume) fn back_off(
        &mut self,
        place: &TopicPartition,
        version: u64,
        leader_epoch: Option<i32>,
        until: impl FnOnce(u32) -> Monotonic,
    ) {
        if let Some(reading) = self.current(place, version) {
            reading.failures = reading.failures.saturating_add(1);
            (reading.not_before, reading.failed_leader) = (until(reading.failures), Some(leader_epoch.unwrap_or(-1)));
        }
    }

    /// Returns how many requests for a partition have failed in a row.
    pub(in crate::consume) fn failures(&self, place: &TopicPartition) -> u32 {
        self.partitions.get(place).map_or(0, |reading| reading.failures)
    }

    /// Ends the pauses of partitions that have a new leader, so that a long election does not delay the first fetch after it.
    pub(in crate::consume) fn follow_leaders(&mut self, leader_epoch: impl Fn(&TopicPartition) -> Option<i32>) {
        for (place, reading) in &mut self.partitions {
            if reading.failed_leader.take_if(|failed| leader_epoch(place) > Some(*failed)).is_some() {
                (reading.not_before, reading.failures) = (Monotonic(0), 0);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Monotonic, Positions, TopicPartition};
    use crate::consume::Start;

    #[test]
    fn pause_grows_with_each_failure_and_ends_with_a_new_leader() {
        let (mut positions, place) = (Positions::new(None, [].into()), TopicPartition::new("a", 0));
        positions.assign(&place, Start::Offset(0));
        for expected in 1..=3 {
            positions.back_off(&place, 1, Some(4), |failures| Monotonic(failures.into()));
            positions.follow_leaders(|_| Some(4));
            assert_eq!(positions.due(Monotonic(0)), Some(Monotonic(expected)));
        }
        positions.follow_leaders(|_| Some(5));
        assert_eq!(positions.due(Monotonic(0)), None);
    }
}
