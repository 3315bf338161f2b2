//! Metrics that Kafka exports as rates and averages. They cover the time since a scrape that is at least 30 s old.

use crate::api::context::RequestContext;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_host::{Host, Monotonic};
use parking_lot::Mutex;
use std::time::Duration;

/// Least time between two moments that are remembered.
const WINDOW: Duration = Duration::from_secs(30);

const fn rate(name: &'static str, doc: &'static str) -> Metric {
    Metric::gauge(name, Unit::Count, doc)
}

const HANDLERS_IDLE: Metric = Metric::gauge(
    "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
    Unit::Ratio,
    "Share of the time, from 0 to 1, in which the threads for requests are idle",
);
const NETWORK_IDLE: Metric = Metric::gauge(
    "kafka_network_socketserver_networkprocessoravgidle_percent",
    Unit::Ratio,
    "Share of the time in which the request threads, which also serve the network, are idle",
);
const IDLE_TIME: Metric = Metric::counter(
    "ottla_thread_idle_nanoseconds_total",
    Unit::Count,
    "Time for which a thread for requests has been idle, on average",
);
const CREATED: Metric =
    rate("kafka_server_socket_server_metrics_connection_creation_rate", "Connections taken in a second");
const CLOSED: Metric =
    rate("kafka_server_socket_server_metrics_connection_close_rate", "Connections closed in a second");
const APPENDED: Metric =
    rate("kafka_server_raftmetrics_append_records_rate", "Metadata records that the leader appends in a second");
const FETCHED: Metric =
    rate("kafka_server_raftmetrics_fetch_records_rate", "Metadata records that another node fetches in a second");
const COMMIT_TIME: Metric = Metric::gauge(
    "kafka_server_raftmetrics_commit_latency_avg",
    Unit::Millis,
    "Time in ms until a decision of this controller is committed",
);

/// Counters at one moment.
#[derive(Clone, Copy, Default)]
struct Totals {
    at: Monotonic,
    busy: Duration,
    created: u64,
    closed: u64,
    metadata_end: u64,
    commits: u64,
    commit_micros: u64,
}

/// The counters of earlier scrapes.
pub(crate) struct Rates {
    host: Host,
    /// The older and the newer moment. Lock order: a leaf.
    earlier: Mutex<[Totals; 2]>,
    /// The highest idle time so far. A busy thread reports its time late, but a counter must not fall. Lock order: a leaf.
    idle: Mutex<Duration>,
}

impl Rates {
    pub(crate) fn new(host: &Host, cx: &RequestContext) -> Rates {
        Rates { host: host.clone(), earlier: Mutex::new([totals(host, cx); 2]), idle: Mutex::default() }
    }

    /// Exports the rates. The arguments count the connections that were ever `created`, and those that are `open`.
    pub(crate) fn collect(&self, cx: &RequestContext, (created, open): (u64, u64), scrape: &mut Scrape<'_>) {
        let now = Totals { created, closed: created.saturating_sub(open), ..totals(&self.host, cx) };
        let before = turn(&mut self.earlier.lock(), now);
        let seconds = now.at.since(before.at).as_secs_f64().max(1e-3);
        let growth = |read: fn(&Totals) -> u64| read(&now).saturating_sub(read(&before)) as f64;
        let idle = (1.0 - now.busy.saturating_sub(before.busy).as_secs_f64() / seconds).max(0.0);
        scrape.put(&HANDLERS_IDLE, &[], idle);
        scrape.put(&NETWORK_IDLE, &[], idle);
        let mut idle_time = self.idle.lock();
        *idle_time = Duration::from_nanos(now.at.0).saturating_sub(now.busy).max(*idle_time);
        scrape.put(&IDLE_TIME, &[], idle_time.as_nanos() as f64);
        scrape.put(&CREATED, &[], growth(|totals| totals.created) / seconds);
        scrape.put(&CLOSED, &[], growth(|totals| totals.closed) / seconds);
        let leads = cx.cluster.control.quorum().is_some_and(|quorum| quorum.status().leader == Some(cx.config.node_id));
        let records = growth(|totals| totals.metadata_end) / seconds;
        scrape.put(&APPENDED, &[], if leads { records } else { 0.0 });
        scrape.put(&FETCHED, &[], if leads { 0.0 } else { records });
        let commits = growth(|totals| totals.commits).max(1.0);
        scrape.put(&COMMIT_TIME, &[], growth(|totals| totals.commit_micros) / commits / 1000.0);
    }
}

/// Returns the counters apart from those of connections.
fn totals(host: &Host, cx: &RequestContext) -> Totals {
    let control = &cx.cluster.control;
    Totals {
        at: host.clock.monotonic(),
        busy: host.tasks.busy_time().unwrap_or_default(),
        metadata_end: control.quorum().map_or(0, |quorum| quorum.status().end.0.unsigned_abs()),
        commits: control.meters.commits.get(),
        commit_micros: control.meters.commit_micros.get(),
        ..Totals::default()
    }
}

/// Remembers `now` if it is due, and returns the counters to compare it with.
fn turn(earlier: &mut [Totals; 2], now: Totals) -> Totals {
    if now.at.since(earlier[1].at) >= WINDOW {
        *earlier = [earlier[1], now];
    }
    earlier[0]
}
