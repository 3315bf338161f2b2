//! The stages of requests, the waits for followers, and the usage of quotas.

use crate::api::context::RequestContext;
use crate::api::meters::{REQUESTS, TOTAL_TIME};
use crate::timings::{FETCH_CONSUMER, FETCH_FOLLOWER, Timings};
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_metadata::quota::Limited;

const fn stage(name: &'static str, doc: &'static str) -> Metric {
    Metric::summary(name, Unit::Millis, doc).with_labels(&["request"])
}

const fn of_client(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::gauge(name, unit, doc).with_labels(&["user", "client_id"])
}

const READ: Metric = stage("ottla_request_readtimems", "Stage read: from the first byte of a request to its last");
const REQUEST_QUEUE: Metric = stage(
    "kafka_network_requestmetrics_requestqueuetimems",
    "Stage queue: a request waits behind earlier ones of its connection, or for a quota",
);
const LOCAL: Metric =
    stage("kafka_network_requestmetrics_localtimems", "Stage append: work of this broker and its disks");
const REMOTE: Metric = stage(
    "kafka_network_requestmetrics_remotetimems",
    "Stage replicate: a produce request waits for followers, a fetch for records, a commit for its coordinator",
);
const RESPONSE_QUEUE: Metric = stage(
    "kafka_network_requestmetrics_responsequeuetimems",
    "Stage queue: a response waits behind earlier ones of its connection",
);
const SEND: Metric =
    stage("kafka_network_requestmetrics_responsesendtimems", "Stage send: until the kernel has taken the response");
const WAITS: Metric = Metric::counter(
    "ottla_follower_waits_total",
    Unit::Requests,
    "Produce requests whose records this follower was the last to confirm",
)
.with_labels(&["follower"]);
const WAIT_TIME: Metric = Metric::counter(
    "ottla_follower_wait_seconds_total",
    Unit::Seconds,
    "Time that produce requests have waited if this follower was the last to confirm",
)
.with_labels(&["follower"]);
const COPIES: Metric =
    Metric::counter("ottla_replica_appends_total", Unit::Count, "Appends of records that were copied from leaders");
const COPY_TIME: Metric = Metric::counter(
    "ottla_replica_append_seconds_total",
    Unit::Seconds,
    "Time spent appending replicated records, including required flushes",
);
const EXPIRES: Metric = Metric::gauge(
    "ottla_listener_certificate_expiry_timestamp_seconds",
    Unit::Seconds,
    "End of the validity of a listener's certificate, in seconds since 1970",
)
.with_labels(&["listener"]);
const PRODUCE_QUOTA: [Metric; 2] = [
    of_client("kafka_server_produce_byte_rate", Unit::Bytes, "Bytes a second that count against a producer quota"),
    of_client("kafka_server_produce_throttle_time", Unit::Millis, "Latest throttle time of a producer quota, in ms"),
];
const FETCH_QUOTA: [Metric; 2] = [
    of_client("kafka_server_fetch_byte_rate", Unit::Bytes, "Bytes a second that count against a consumer quota"),
    of_client("kafka_server_fetch_throttle_time", Unit::Millis, "Latest throttle time of a consumer quota, in ms"),
];
const REQUEST_QUOTA: [Metric; 2] = [
    of_client("kafka_server_request_request_time", Unit::Count, "Percent of a thread that counts against a quota"),
    of_client("kafka_server_request_throttle_time", Unit::Millis, "Latest throttle time of a request quota, in ms"),
];

/// Exports the metrics of requests that the connections do not count themselves.
pub(super) fn collect(cx: &RequestContext, scrape: &mut Scrape<'_>) {
    for (listener, expires) in cx.access.certificates() {
        scrape.put(&EXPIRES, &[&listener], (expires.0 / 1000) as f64);
    }
    collect_timings(&cx.timings, scrape);
    cx.partitions.meters.collect(scrape);
    let mut quotas = cx.access.quotas.usage();
    if !quotas.is_empty() {
        cx.partitions.clients.read(|roster| {
            quotas.retain(|((_, _, client), ..)| client.as_ref().is_none_or(|id| roster.series.has_series(id)));
        });
    }
    for ((limited, user, client), per_second, throttled) in quotas {
        let [rate, throttle] = match limited {
            Limited::Produce => &PRODUCE_QUOTA,
            Limited::Fetch => &FETCH_QUOTA,
            Limited::RequestTime => &REQUEST_QUOTA,
            Limited::Mutations => continue,
        };
        let labels = [user.as_deref().unwrap_or_default(), client.as_deref().unwrap_or_default()];
        scrape.put(rate, &labels, per_second);
        scrape.put(throttle, &labels, throttled.as_secs_f64() * 1000.0);
    }
}

fn collect_timings(timings: &Timings, scrape: &mut Scrape<'_>) {
    for (name, kind) in timings.kinds() {
        scrape.put_summary(&READ, &[name], &kind.read, 1000.0);
        scrape.put_summary(&REQUEST_QUEUE, &[name], &kind.request_queue, 1000.0);
        scrape.put_summary(&LOCAL, &[name], &kind.local, 1000.0);
        scrape.put_summary(&REMOTE, &[name], &kind.remote, 1000.0);
        scrape.put_summary(&RESPONSE_QUEUE, &[name], &kind.response_queue, 1000.0);
        scrape.put_summary(&SEND, &[name], &kind.send, 1000.0);
        // Connections count every request by its API, but cannot tell the two kinds of fetches apart.
        if [FETCH_CONSUMER, FETCH_FOLLOWER].contains(&name) {
            scrape.put_summary(&TOTAL_TIME, &[name], &kind.total, 1000.0);
            scrape.put(&REQUESTS, &[name], kind.total.count() as f64);
        }
    }
    for (follower, sum) in timings.waits() {
        scrape.put(&WAITS, &[&follower.to_string()], sum.count as f64);
        scrape.put(&WAIT_TIME, &[&follower.to_string()], sum.micros as f64 / 1e6);
    }
    let copies = timings.copies();
    scrape.put(&COPIES, &[], copies.count as f64);
    scrape.put(&COPY_TIME, &[], copies.micros as f64 / 1e6);
    if let Some(traces) = timings.traces() {
        traces.collect(scrape);
    }
}
