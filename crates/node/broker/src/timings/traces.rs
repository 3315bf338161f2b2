//! Sends traces of timed requests to an OpenTelemetry collector. Requests only add to a bounded queue, so a collector
//! that is slow or down costs traces and nothing else.

use super::otlp::{self, Origin};
use super::timeline::{FETCH_FOLLOWER, Timeline};
use ottla_host::metric::{Counter, Metric, Scrape, Unit};
use ottla_host::{Host, Monotonic};
use ottla_metadata::BrokerConfig;
use ottla_net::http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use ottla_net::http::{HeaderMap, HttpEndpoint, Method, request};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

/// Traces that may wait for the collector. Further ones are dropped.
const QUEUE_MAX: usize = 2_048;
/// Pause between two exports.
const INTERVAL: Duration = Duration::from_secs(1);
/// Time that the collector has for one export. A failed export is not repeated.
const EXPORT_MAX: Duration = Duration::from_secs(10);
/// The path of OTLP for traces.
const PATH: &str = "/v1/traces";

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

/// The collector that the settings name.
pub(crate) struct Collector {
    url: String,
    endpoint: HttpEndpoint,
    headers: HeaderMap,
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
}

impl Collector {
    /// Returns the collector of `ottla.traces.endpoint`, or None if there is none.
    ///
    /// # Errors
    /// Which setting cannot be used, and why.
    pub(crate) fn of(config: &BrokerConfig) -> Result<Option<Collector>, String> {
        let text = |name: &str| config.given.get(name).map(|text| text.trim()).filter(|text| !text.is_empty());
        let Some(url) = text("ottla.traces.endpoint") else { return Ok(None) };
        let authorities = text("ottla.traces.ssl.truststore.location");
        let find = |name: &str| match name {
            "ssl.truststore.location" => authorities.map(str::to_owned),
            "ssl.truststore.type" => authorities.map(|_| "PEM".to_owned()),
            _ => None,
        };
        let base = url.trim_end_matches('/').trim_end_matches(PATH);
        let endpoint =
            HttpEndpoint::new(base, &find).map_err(|error| format!("ottla.traces.endpoint cannot be used: {error}"))?;
        let headers = headers(text("ottla.traces.headers").unwrap_or_default())
            .ok_or("ottla.traces.headers cannot be used: write name=value, with commas between several headers")?;
        Ok(Some(Collector { url: format!("{base}{PATH}"), endpoint, headers }))
    }

    /// Sends the queued traces for as long as the task runs. It warns once for each series of failures.
    pub(crate) async fn run(self, host: Host, traces: Arc<Traces>, origin: Origin) {
        let mut is_failing = false;
        loop {
            host.sleep(INTERVAL).await;
            let timelines = std::mem::take(&mut traces.queue.lock().timelines);
            if timelines.is_empty() {
                continue;
            }
            let result = self.export(&host, otlp::encode(&host, &origin, &timelines)).await;
            if result.is_ok() { &traces.sent } else { &traces.failed }.add(timelines.len() as u64);
            match (std::mem::replace(&mut is_failing, result.is_err()), result) {
                (false, Err(reason)) => tracing::warn!(
                    collector = self.url,
                    reason,
                    "traces are lost until the collector takes them: start it, or correct ottla.traces.endpoint"
                ),
                (true, Ok(())) => tracing::info!(collector = self.url, "the collector takes traces again"),
                (true, Err(_)) | (false, Ok(())) => {}
            }
        }
    }

    async fn export(&self, host: &Host, body: Vec<u8>) -> Result<(), String> {
        let mut request = request(Method::POST, PATH, body).expect("the path needs no escapes");
        request.headers_mut().clone_from(&self.headers);
        let response = self.endpoint.call(host, request, EXPORT_MAX).await.map_err(|error| error.to_string())?;
        let status = response.status();
        if status.is_success() { Ok(()) } else { Err(format!("it responds with status {status}")) }
    }
}

/// Returns the headers of an export, or None if `text` is no list of `name=value`.
fn headers(text: &str) -> Option<HeaderMap> {
    let mut headers = HeaderMap::new();
    for pair in text.split(',').filter(|pair| !pair.trim().is_empty()) {
        let (name, value) = pair.split_once('=')?;
        headers.try_append(HeaderName::try_from(name.trim()).ok()?, HeaderValue::try_from(value.trim()).ok()?).ok()?;
    }
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
    Some(headers)
}

#[cfg(test)]
mod tests {
    use super::{QUEUE_MAX, Timeline, Traces, headers};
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

    #[test]
    fn headers_are_pairs_whose_values_may_have_equals_signs() {
        assert_eq!(headers("a=1, Authorization=Basic eA==").unwrap()["authorization"], "Basic eA==");
        assert!(headers("token").is_none() && headers("a b=1").is_none() && headers("a=1\n2").is_none());
    }
}
