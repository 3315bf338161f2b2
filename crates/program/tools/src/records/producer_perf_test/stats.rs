//! Rates and latencies of records, in the lines of Kafka's tool.

use std::time::{Duration, Instant};

/// Latencies that are kept for the percentiles.
const SAMPLES_MAX: u64 = 500_000;

/// What has been acknowledged since a start, and since the last line.
pub(super) struct Stats {
    start: Instant,
    /// Every so many records one latency is kept.
    sampling: u64,
    latencies: Vec<u32>,
    total: Sum,
    window: Sum,
    window_start: Instant,
    interval: Duration,
    /// Put behind the count in the last line.
    kind: &'static str,
}

#[derive(Clone, Copy, Default)]
struct Sum {
    count: u64,
    bytes: u64,
    latency_ms: u64,
    latency_ms_max: u64,
}

impl Sum {
    fn add(&mut self, latency_ms: u64, bytes: u64) {
        self.count += 1;
        self.bytes += bytes;
        self.latency_ms += latency_ms;
        self.latency_ms_max = self.latency_ms_max.max(latency_ms);
    }

    /// Records and MB per second, and the average latency.
    fn rates(&self, elapsed: Duration) -> (f64, f64, f64) {
        let seconds = elapsed.as_secs_f64();
        let megabytes = self.bytes as f64 / (1024.0 * 1024.0);
        (self.count as f64 / seconds, megabytes / seconds, self.latency_ms as f64 / self.count as f64)
    }
}

impl Stats {
    /// Begins to count; a line is due every `interval`.
    pub(super) fn new(records: u64, interval: Duration, kind: &'static str, now: Instant) -> Stats {
        Stats {
            start: now,
            sampling: records.div_ceil(SAMPLES_MAX).max(1),
            latencies: Vec::new(),
            total: Sum::default(),
            window: Sum::default(),
            window_start: now,
            interval,
            kind,
        }
    }

    /// Counts a record; returns a line if one is due.
    pub(super) fn add(&mut self, latency: Duration, bytes: usize, now: Instant) -> Option<String> {
        let latency_ms = u64::try_from(latency.as_millis()).unwrap_or(u64::MAX);
        if self.total.count.is_multiple_of(self.sampling) {
            self.latencies.push(u32::try_from(latency_ms).unwrap_or(u32::MAX));
        }
        self.total.add(latency_ms, bytes as u64);
        self.window.add(latency_ms, bytes as u64);
        let elapsed = now.saturating_duration_since(self.window_start);
        if elapsed < self.interval {
            return None;
        }
        let Sum { count, latency_ms_max, .. } = self.window;
        let (records, megabytes, latency) = self.window.rates(elapsed);
        self.window = Sum::default();
        self.window_start = now;
        Some(format!(
            "{count} records sent, {records:.1} records/sec ({megabytes:.2} MB/sec), {latency:.1} ms avg latency, \
             {latency_ms_max:.1} ms max latency.",
            latency_ms_max = latency_ms_max as f64
        ))
    }

    /// The last line.
    pub(super) fn total(&mut self, now: Instant) -> String {
        self.latencies.sort_unstable();
        let at = |share: f64| {
            let index = (share * self.latencies.len() as f64) as usize;
            self.latencies.get(index).copied().unwrap_or(0)
        };
        let (records, megabytes, latency) = self.total.rates(now.saturating_duration_since(self.start));
        format!(
            "{}{} records sent, {records:.6} records/sec ({megabytes:.2} MB/sec), {latency:.2} ms avg latency, {:.2} ms \
             max latency, {} ms 50th, {} ms 95th, {} ms 99th, {} ms 99.9th.",
            self.total.count,
            self.kind,
            self.total.latency_ms_max as f64,
            at(0.5),
            at(0.95),
            at(0.99),
            at(0.999)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::Stats;
    use std::time::{Duration, Instant};

    #[test]
    fn lines_have_the_form_of_kafkas_tool() {
        let start = Instant::now();
        let mut stats = Stats::new(100, Duration::from_secs(1), "", start);
        let ms = Duration::from_millis;
        for index in 0..99 {
            assert_eq!(stats.add(ms(index), 1024 * 1024, start), None);
        }
        let line = stats.add(ms(99), 1024 * 1024, start + ms(2000)).unwrap();
        let window = "100 records sent, 50.0 records/sec (50.00 MB/sec), 49.5 ms avg latency, 99.0 ms max latency.";
        assert_eq!(line, window);
        assert_eq!(
            stats.total(start + ms(2000)),
            "100 records sent, 50.000000 records/sec (50.00 MB/sec), 49.50 ms avg latency, 99.00 ms max latency, 50 ms \
             50th, 95 ms 95th, 99 ms 99th, 99 ms 99.9th."
        );
    }
}
