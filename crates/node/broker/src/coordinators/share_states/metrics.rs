//! Metrics of the share coordinators on this broker.

use super::client::StateClient;
use crate::partitions::Registry;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_metadata::internal::SHARES;

const WRITES: Metric =
    Metric::counter("kafka_server_share_coordinator_metrics_write_total", Unit::Requests, "Writes of share state");
const WRITE_TIME: Metric = Metric::summary(
    "kafka_server_share_coordinator_metrics_write_latency",
    Unit::Millis,
    "Time until a write of share state is committed",
);
const PRUNED: Metric = Metric::gauge(
    "kafka_server_share_coordinator_metrics_last_pruned_offset",
    Unit::Offsets,
    "Offset below which the superseded records of __share_group_state are deleted",
)
.with_labels(&["topic", "partition"]);

/// Exports the writes, and the log start of each partition of the state topic that this broker leads.
pub(crate) fn collect(states: &StateClient, registry: &Registry, scrape: &mut Scrape<'_>) {
    let times = &states.write_times;
    scrape.put(&WRITES, &[], times.count() as f64);
    scrape.put_summary(&WRITE_TIME, &[], times, 1000.0);
    let Some(hosted) = registry.by_name(SHARES.name) else { return };
    for partition in hosted.open().filter(|partition| partition.leads().is_ok()) {
        scrape.put(&PRUNED, &[SHARES.name, &partition.index().to_string()], partition.view().start().0 as f64);
    }
}
