//! Replication metrics, under Kafka's names.

use super::isr::IsrChanges;
use super::{Around, Lags};
use ottla_host::metric::{Metric, Scrape, Unit};

const SHRINKS: Metric = Metric::counter(
    "kafka_server_replicamanager_isrshrinks_total",
    Unit::Count,
    "Times that a follower of this broker's partitions has left the ISR",
);
const EXPANSIONS: Metric = Metric::counter(
    "kafka_server_replicamanager_isrexpands_total",
    Unit::Count,
    "Times that a follower of this broker's partitions has joined the ISR",
);
const LAG: Metric = Metric::gauge(
    "kafka_server_replicafetchermanager_maxlag",
    Unit::Records,
    "Records by which the partition of this broker that is furthest behind lags its leader",
)
.with_labels(&["clientId"]);
const COPIED: Metric = Metric::counter(
    "kafka_server_brokertopicmetrics_replicationbytesin_total",
    Unit::Bytes,
    "Bytes of batches from leaders",
);

/// Exports this broker's replication lag and its ISR changes.
pub(super) fn collect(around: &Around, isr_changes: &IsrChanges, lags: &Lags, scrape: &mut Scrape<'_>) {
    let (shrinks, expansions) = isr_changes.counts();
    scrape.put(&SHRINKS, &[], shrinks as f64);
    scrape.put(&EXPANSIONS, &[], expansions as f64);
    scrape.put(&COPIED, &[], around.copied_bytes.get() as f64);
    scrape.put(&LAG, &["Replica"], lags.max() as f64);
}
