//! Sends traces of timed requests to an OpenTelemetry collector. Requests only add to a bounded queue, so a collector
//! that is slow or down costs traces and nothing else.

use super::collector::Collector;
use super::otlp::{self, Origin};
use super::timeline::{FETCH_FOLLOWER, Timeline};
use ottla_host::metric::{Counter, Metric, Scrape, Unit};
use ottla_host::{Host, Monotonic};
use ottla_metadata::BrokerConfig;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

/// Traces that may wait for the collector. Further ones are dropped.
const QUEUE_MAX: usize = 2_048;
/// Pause between two exports.
const INTERVAL: Duration = Duration::from_secs(1);

const TRACES: Metric = Metric::counter(
    "ottla_traces_total",
    Unit::Count,
    "Traces that were sent, that failed at the collector, or that were dropped because too many waited",
)
.with_labels(&["outcome"]);

/// The traces that wait for the collector.
pub(crate) struct Traces {
    /// Least time between two traced requests.
    gap: Duration,
    delay_min_micros: u64,
    /// Lock order: a leaf.
    queue: Mutex<Queue>,
    sent: Counter,
    failed: Counter,
    dropped: Counter,
}

#[derive(Default)]
struct Queue {
    timelines: Vec<Timeline>,
    next_at: Monotonic,
}

impl Traces {
    pub(crate) fn new(config: &BrokerConfig) -> Traces {
        let number = |name| u32::try_from(config.number(name)).unwrap_or(0);
        Traces::with(number("ottla.traces.per.second"), number("ottla.traces.min.duration.ms"))
    }

    fn with(per_second: u32, delay_min_ms: u32) -> Traces {
        Traces {
            gap: Duration::from_secs(1) / per_second.max(1),
            delay_min_micros: u64::from(delay_min_ms) * 1000,
            queue: Mutex::default(),
            sent: Counter::new(),
            failed: Counter::new(),
            dropped: Counter::new(),
        }
    }

    /// Queues a client's request, if it was slow enough and the last trace is long enough ago.
    pub(super) fn offer(&self, timeline: &Timeline) {
        if timeline.request == FETCH_FOLLOWER || timeline.delay() < self.delay_min_micros {
            return;
        }
        let mut queue = self.queue.lock();
        if timeline.sent < queue.next_at {
            return;
        }
        queue.next_at = timeline.sent + self.gap;
        if queue.timelines.len() < QUEUE_MAX {
            queue.timelines.push(timeline.clone());
        } else {
            self.dropped.add(1);
        }
    }

    /// Exports the numbers of traces.
    pub(crate) fn collect(&self, scrape: &mut Scrape<'_>) {
        for (outcome, counter) in [("sent", &self.sent), ("failed", &self.failed), ("dropped", &self.dropped)] {
            scrape.put(&TRACES, &[outcome], counter.get() as f64);
        }
    }

    /// Sends the queued traces for as long as the task runs.
    pub(crate) async fn forward(self: Arc<Traces>, host: Host, collector: Collector, origin: Origin) {
        loop {
            host.sleep(INTERVAL).await;
            let timelines = std::mem::take(&mut self.queue.lock().timelines);
            if !timelines.is_empty() {
                let is_sent = collector.export(&host, otlp::encode(&host, &origin, &timelines)).await.is_ok();
                if is_sent { &self.sent } else { &self.failed }.add(timelines.len() as u64);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{QUEUE_MAX, Timeline, Traces};
    use ottla_host::Monotonic;

    /// Offers a request in each millisecond, and returns how many wait and how many were dropped.
    fn offer(traces: &Traces, count: u64, took_ms: u64) -> (usize, u64) {
        for at in 0..count {
            let (first_read, sent) = (Monotonic(at * 1_000_000), Monotonic((at + took_ms) * 1_000_000));
            traces.offer(&Timeline { request: "Produce", first_read, sent, ..Timeline::default() });
        }
        (traces.queue.lock().timelines.len(), traces.dropped.get())
    }

    #[test]
    fn only_slow_requests_are_traced_and_only_so_many_in_a_second() {
        assert_eq!(offer(&Traces::with(10, 5), 2_000, 5), (20, 0));
        assert_eq!(offer(&Traces::with(10, 5), 2_000, 4), (0, 0));
    }

    #[test]
    fn queue_is_bounded_while_the_collector_takes_nothing() {
        assert_eq!(offer(&Traces::with(1_000, 0), QUEUE_MAX as u64 + 7, 1), (QUEUE_MAX, 7));
    }
}
