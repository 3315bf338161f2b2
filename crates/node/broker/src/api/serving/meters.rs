//! Counters of handlers that belong to no topic.

use ottla_host::metric::{Metric, Scrape, SharedCounter, Unit};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use std::collections::BTreeMap;

const ERRORS: Metric = Metric::counter(
    "kafka_network_requestmetrics_errors_total",
    Unit::Count,
    "Errors of partitions in responses to Produce and Fetch",
)
.with_labels(&["request", "error"]);
const REPLICATED: Metric = Metric::counter(
    "kafka_server_brokertopicmetrics_replicationbytesout_total",
    Unit::Bytes,
    "Bytes of batches to followers",
);

/// Counters since the start.
#[derive(Default)]
pub(crate) struct Meters {
    /// By API and error. Lock order: a leaf.
    errors: Mutex<BTreeMap<(&'static str, &'static str), usize>>,
    pub(crate) replicated_bytes: SharedCounter,
}

impl Meters {
    pub(crate) fn count_error(&self, api: &'static str, code: ErrorCode) {
        *self.errors.lock().entry((api, code.name())).or_default() += 1;
    }

    pub(crate) fn collect(&self, scrape: &mut Scrape<'_>) {
        for ((api, error), count) in self.errors.lock().iter() {
            scrape.put(&ERRORS, &[api, error], *count as f64);
        }
        scrape.put(&REPLICATED, &[], self.replicated_bytes.get() as f64);
    }
}
