//! Transactions open for longer than any coordinator allows. They hang and block `read_committed` consumers (KIP-664).
//! `ottla transactions find-hanging` lists their details, and `abort` ends them.

use crate::api::context::RequestContext;
use ottla_host::metric::{Metric, Scrape, Unit};
use parking_lot::Mutex;
use std::sync::Arc;

/// Kafka's margin beyond `transaction.max.timeout.ms`, for coordinators that are late themselves.
const MARGIN_MS: i64 = 5 * 60 * 1000;

const PARTITIONS: Metric = Metric::gauge(
    "kafka_server_replicamanager_partitionswithlatetransactionscount",
    Unit::Count,
    "Partitions with a transaction that is open for longer than transaction.max.timeout.ms and 5 minutes",
);
const START: Metric = Metric::gauge(
    "ottla_late_transaction_start_offset",
    Unit::Offsets,
    "First offset of a transaction that is open for longer than transaction.max.timeout.ms and 5 minutes",
)
.with_labels(&["topic", "partition", "producer_id"]);

/// A transaction that hangs.
struct Hanging {
    topic: Arc<str>,
    partition: i32,
    producer_id: i64,
    start: i64,
}

/// Late transactions from the last refresh.
#[derive(Default)]
pub(crate) struct Late {
    /// Lock order: a leaf.
    found: Mutex<Vec<Hanging>>,
}

impl Late {
    /// Looks for late transactions in the partitions that have open ones.
    pub(crate) async fn refresh(&self, cx: &RequestContext) {
        let mut open = Vec::new();
        cx.partitions.storage.registry().each(|_, partition| {
            if partition.leads().is_ok() && partition.stable() < partition.watermark() {
                open.push(partition.clone());
            }
        });
        let since = cx.host.clock.wall().0 - i64::from(cx.config.transactions.timeout_ms_max) - MARGIN_MS;
        let mut found = Vec::new();
        for partition in open {
            let late = partition.when_free(|log| {
                let late = log.producers().filter(|producer| producer.last_timestamp < since);
                late.filter_map(|producer| Some((producer.producer_id.0, producer.open_transaction?.0)))
                    .collect::<Vec<_>>()
            });
            found.extend(late.await.into_iter().map(|(producer_id, start)| Hanging {
                topic: partition.topic().clone(),
                partition: partition.index().0,
                producer_id,
                start,
            }));
        }
        *self.found.lock() = found;
    }

    /// Exports the results of the last refresh.
    pub(crate) fn collect(&self, scrape: &mut Scrape<'_>) {
        let found = self.found.lock();
        let mut partitions: Vec<_> = found.iter().map(|one| (&one.topic, one.partition)).collect();
        partitions.dedup();
        scrape.put(&PARTITIONS, &[], partitions.len() as f64);
        for Hanging { topic, partition, producer_id, start } in found.iter() {
            scrape.put(&START, &[topic, &partition.to_string(), &producer_id.to_string()], *start as f64);
        }
    }
}
