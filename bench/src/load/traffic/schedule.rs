//! When each record is due, and in which partition.
//!
//! Records have no keys, so a partition gets a full batch of them before the next partition has its turn, as with Kafka's
//! default partitioner. Latency counts from the moment at which a record is due, so a stall shows in every record that it delays.

use std::time::Duration;

/// When a producer sends the records that are due.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Packing {
    /// The records of a batch are due together, and each request has one full batch.
    Full,
    /// Records are due one by one and wait for at most `linger.ms`. A request has a batch for each partition that is ready.
    Linger(Duration),
}

/// The records of a run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Schedule {
    pub(crate) partitions: u64,
    /// Records of a full batch.
    pub(crate) batch: u64,
    /// Records a second. Without a rate, a record is due when the producer has room for it.
    pub(crate) rate: Option<f64>,
    pub(crate) packing: Packing,
    /// The run ends after this time, or after `records_max` records.
    pub(crate) duration: Duration,
    pub(crate) records_max: u64,
    /// The share at the start of a run with a rate whose latencies do not count.
    pub(crate) warm_up: f64,
}

impl Schedule {
    /// Returns the most records that the run writes to `partition`.
    pub(super) fn total(&self, partition: usize) -> u64 {
        let all = self.records();
        match self.packing {
            Packing::Full => self.share(partition, (all / self.batch).max(1) * self.batch),
            Packing::Linger(_) => self.share(partition, all),
        }
    }

    /// Returns how many records of `partition` are due at `now`.
    pub(super) fn due(&self, partition: usize, now: Duration) -> u64 {
        let Some(rate) = self.rate else { return self.total(partition) };
        let all = (rate * now.as_secs_f64()) as u64 + 1;
        let all = match self.packing {
            Packing::Full => all.next_multiple_of(self.batch),
            Packing::Linger(_) => all,
        };
        self.share(partition, all).min(self.total(partition))
    }

    /// Returns when the record `number` of `partition` is due, if the run has a rate.
    pub(super) fn moment(&self, partition: usize, number: u64) -> Option<Duration> {
        let first = (number / self.batch * self.partitions + partition as u64) * self.batch;
        let among_all = match self.packing {
            Packing::Full => first,
            Packing::Linger(_) => first + number % self.batch,
        };
        self.rate.map(|rate| Duration::from_nanos((among_all as f64 * 1e9 / rate).ceil() as u64))
    }

    /// Returns when a batch that begins with the record `number` of `partition` is ready to be sent.
    pub(super) fn ready(&self, partition: usize, number: u64) -> Option<Duration> {
        let first = self.moment(partition, number)?;
        match self.packing {
            Packing::Full => Some(first),
            Packing::Linger(linger) => Some(first + linger),
        }
    }

    /// Returns the moment from which on latencies count.
    pub(super) fn warm(&self) -> Duration {
        self.rate.map_or(Duration::ZERO, |rate| Duration::from_secs_f64(self.records() as f64 / rate * self.warm_up))
    }

    fn records(&self) -> u64 {
        self.rate.map_or(u64::MAX, |rate| (rate * self.duration.as_secs_f64()) as u64).min(self.records_max)
    }

    /// Returns how many of the first `all` records belong to `partition`.
    fn share(&self, partition: usize, all: u64) -> u64 {
        let round = self.batch * self.partitions;
        all / round * self.batch + (all % round).saturating_sub(partition as u64 * self.batch).min(self.batch)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Packing, Schedule};

    fn schedule(packing: Packing) -> Schedule {
        let duration = Duration::from_millis(95);
        Schedule { partitions: 3, batch: 10, rate: Some(1000.0), packing, duration, records_max: 1000, warm_up: 0.2 }
    }

    #[test]
    fn partitions_take_turns_with_a_batch_each() {
        let schedule = schedule(Packing::Linger(Duration::from_millis(1)));
        assert_eq!([0, 1, 2].map(|partition| schedule.due(partition, Duration::from_micros(44_500))), [20, 15, 10]);
        assert_eq!(schedule.moment(1, 14), Some(Duration::from_millis(44)));
        assert_eq!(schedule.ready(1, 14), Some(Duration::from_millis(45)));
        assert_eq!([0, 1, 2].map(|partition| schedule.total(partition)), [35, 30, 30]);
        assert_eq!(schedule.warm(), Duration::from_millis(19));
    }

    #[test]
    fn records_of_a_full_batch_are_due_together() {
        let schedule = schedule(Packing::Full);
        assert_eq!([0, 1, 2].map(|partition| schedule.due(partition, Duration::from_micros(40_500))), [20, 20, 10]);
        assert_eq!(schedule.moment(1, 14), Some(Duration::from_millis(40)));
        assert_eq!([0, 1, 2].map(|partition| schedule.total(partition)), [30, 30, 30]);
    }

    #[test]
    fn limit_of_records_ends_a_run_without_a_rate() {
        let schedule = Schedule { rate: None, records_max: 45, ..schedule(Packing::Full) };
        assert_eq!([0, 1, 2].map(|partition| schedule.due(partition, Duration::ZERO)), [20, 10, 10]);
    }
}
