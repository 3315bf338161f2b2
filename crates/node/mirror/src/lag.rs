//! How far a mirror partition is behind its source, in records and in time.
//!
//! The time is the age of the newest response whose high watermark is committed here. So it grows while the source is out of
//! reach, and the timestamps of records play no part.

use ottla_host::Monotonic;
use ottla_wire::ids::Offset;
use std::collections::VecDeque;
use std::time::Duration;

/// Most responses that are remembered. Beyond it every second one is dropped, which only overstates the lag.
const PENDING_MAX: usize = 64;

/// An end of a log at a moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Seen {
    end: Offset,
    at: Monotonic,
}

/// The lag of one partition. Both values are unknown until the source has responded to this broker.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Lag {
    source_watermark: Option<Offset>,
    /// The source's high watermarks that are not known to be committed here, oldest first.
    pending: VecDeque<Seen>,
    /// The newest moment of which everything is committed here.
    current_at: Option<Monotonic>,
    /// Where and when copying has ended.
    stopped: Option<Seen>,
}

impl Lag {
    /// Notes the high watermark in a response of the source, and ours.
    pub fn heard(&mut self, now: Monotonic, source_watermark: Offset, watermark: Offset) {
        self.source_watermark = Some(source_watermark);
        self.pending.pop_back_if(|last| last.end >= source_watermark);
        if self.pending.len() == PENDING_MAX {
            self.pending = self.pending.iter().copied().step_by(2).collect();
        }
        self.pending.push_back(Seen { end: source_watermark, at: now });
        while let Some(seen) = self.pending.pop_front_if(|seen| seen.end <= watermark) {
            self.current_at = Some(seen.at);
        }
    }

    /// Makes the lag in records unknown, because the source is no longer asked.
    pub fn forget_source(&mut self) {
        self.source_watermark = None;
    }

    /// Keeps the present values for good, because nothing is copied behind `end`.
    pub fn stop(&mut self, now: Monotonic, end: Offset) {
        self.stopped.get_or_insert(Seen { end, at: now });
    }

    /// Returns the source's high watermark in its last response.
    #[must_use]
    pub fn source_watermark(&self) -> Option<Offset> {
        self.source_watermark
    }

    /// Returns the number of offsets by which our high watermark is below the source's.
    #[must_use]
    pub fn records(&self, watermark: Offset) -> Option<i64> {
        let watermark = self.stopped.map_or(watermark, |stopped| stopped.end);
        self.source_watermark.map(|source| source.0.saturating_sub(watermark.0).max(0))
    }

    /// Returns the time since the last moment of which everything is committed here.
    #[must_use]
    pub fn age(&self, now: Monotonic, watermark: Offset) -> Option<Duration> {
        let own = self.stopped.unwrap_or(Seen { end: watermark, at: now });
        let committed = self.pending.iter().take_while(|seen| seen.end <= own.end).last();
        committed.map(|seen| seen.at).or(self.current_at).map(|at| own.at.since(at))
    }
}

#[cfg(test)]
mod tests {
    use super::{Lag, PENDING_MAX};
    use ottla_host::Monotonic;
    use ottla_wire::ids::Offset;
    use std::time::Duration;

    fn read(lag: &Lag, now: u64, watermark: i64) -> (Option<i64>, Option<u128>) {
        (lag.records(Offset(watermark)), lag.age(Monotonic(now), Offset(watermark)).as_ref().map(Duration::as_nanos))
    }

    #[test]
    fn lag_is_unknown_until_a_response_is_committed() {
        let mut lag = Lag::default();
        assert_eq!(read(&lag, 5, 0), (None, None));
        lag.heard(Monotonic(10), Offset(100), Offset(0));
        lag.heard(Monotonic(20), Offset(150), Offset(40));
        assert_eq!(read(&lag, 25, 40), (Some(110), None));
        assert_eq!(read(&lag, 30, 120), (Some(30), Some(20)));
        assert_eq!(read(&lag, 30, 150), (Some(0), Some(10)));
    }

    #[test]
    fn age_grows_while_the_source_is_silent_and_ends_with_the_stop() {
        let mut lag = Lag::default();
        lag.heard(Monotonic(10), Offset(7), Offset(7));
        lag.heard(Monotonic(20), Offset(9), Offset(7));
        assert_eq!(read(&lag, 1_000, 7), (Some(2), Some(990)));
        lag.stop(Monotonic(2_000), Offset(7));
        assert_eq!(read(&lag, 9_000, 50), (Some(2), Some(1_990)), "new records here do not make up for lost ones");
    }

    #[test]
    fn long_backlog_is_bounded_and_never_understated() {
        let mut lag = Lag::default();
        (1..=1_000).for_each(|at| lag.heard(Monotonic(at), Offset(at as i64), Offset(0)));
        assert!(lag.pending.len() <= PENDING_MAX);
        assert!(read(&lag, 1_000, 500).1 >= Some(500));
        assert_eq!(read(&lag, 1_000, 1_000), (Some(0), Some(0)));
    }
}
