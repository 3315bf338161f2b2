//! Connection and request metrics (kafka.network, socket-server-metrics).

use crate::api::row::Table;
use ottla_host::metric::{Histogram, Metric, Scrape, SharedCounter, Unit};
use ottla_wire::ApiVersion;

pub(crate) const REQUESTS: Metric =
    Metric::counter("kafka_network_requestmetrics_requests_total", Unit::Requests, "Requests by API and version")
        .with_labels(&["request", "version"]);
pub(crate) const TOTAL_TIME: Metric = Metric::summary(
    "kafka_network_requestmetrics_totaltimems",
    Unit::Millis,
    "Time from the arrival of a request to its answer",
)
.with_labels(&["request"]);
const BYTES_IN: Metric = Metric::counter(
    "kafka_server_socket_server_metrics_incoming_byte_total",
    Unit::Bytes,
    "Bytes of requests received",
);
const BYTES_OUT: Metric =
    Metric::counter("kafka_server_socket_server_metrics_outgoing_byte_total", Unit::Bytes, "Bytes of answers sent");
const OPEN: Metric =
    Metric::gauge("kafka_server_socket_server_metrics_connection_count", Unit::Count, "Connections open");
const CREATED: Metric =
    Metric::counter("kafka_server_socket_server_metrics_connection_creation_total", Unit::Count, "Connections taken");
const REFUSED: Metric = Metric::counter(
    "kafka_server_socket_server_metrics_failed_authentication_total",
    Unit::Count,
    "Client connections that failed to authenticate",
);
const IN_FLIGHT_BYTES: Metric = Metric::gauge(
    "kafka_network_socketserver_memorypoolused",
    Unit::Bytes,
    "Memory that requests and unsent responses hold",
);

/// Counts of one API.
struct OfApi {
    /// By version, from the lowest one served.
    requests: Vec<SharedCounter>,
    micros: Histogram,
}

/// Counters shared by all connections.
pub(crate) struct Meters {
    table: Table,
    /// In the order of the table.
    apis: Vec<OfApi>,
    pub(crate) bytes_in: SharedCounter,
    pub(crate) bytes_out: SharedCounter,
    pub(crate) created: SharedCounter,
    pub(crate) refused: SharedCounter,
}

impl Meters {
    pub(crate) fn new(table: Table) -> Meters {
        let of_api = table.iter().map(|row| {
            let versions = row.key.info().versions;
            let requests = (versions.min..=versions.max).map(|_| SharedCounter::new()).collect();
            OfApi { requests, micros: Histogram::new() }
        });
        Meters {
            table,
            apis: of_api.collect(),
            bytes_in: SharedCounter::new(),
            bytes_out: SharedCounter::new(),
            created: SharedCounter::new(),
            refused: SharedCounter::new(),
        }
    }

    /// Counts a request of the table's row `at`.
    pub(crate) fn begun(&self, at: usize, version: ApiVersion) {
        let least = self.table[at].key.info().versions.min;
        if let Some(counter) = self.apis[at].requests.get(usize::try_from(version.0 - least).unwrap_or(usize::MAX)) {
            counter.add(1);
        }
    }

    /// Records a request's latency.
    pub(crate) fn answered(&self, at: usize, micros: u64) {
        self.apis[at].micros.record(micros);
    }

    /// Exports the counters, the number of open connections and the bytes of requests in flight.
    pub(crate) fn put(&self, connections: usize, in_flight_bytes: usize, scrape: &mut Scrape<'_>) {
        for (row, api) in self.table.iter().zip(&self.apis) {
            let info = row.key.info();
            for (version, counter) in (info.versions.min..).zip(&api.requests) {
                if counter.get() > 0 {
                    scrape.put(&REQUESTS, &[info.name, &version.to_string()], counter.get() as f64);
                }
            }
            if api.micros.count() > 0 {
                scrape.put_summary(&TOTAL_TIME, &[info.name], &api.micros, 1000.0);
            }
        }
        scrape.put(&BYTES_IN, &[], self.bytes_in.get() as f64);
        scrape.put(&BYTES_OUT, &[], self.bytes_out.get() as f64);
        scrape.put(&CREATED, &[], self.created.get() as f64);
        scrape.put(&REFUSED, &[], self.refused.get() as f64);
        scrape.put(&OPEN, &[], connections as f64);
        scrape.put(&IN_FLIGHT_BYTES, &[], in_flight_bytes as f64);
    }
}
