//! Transactions open for longer than any coordinator allows. They hang and block `read_committed` consumers (KIP-664).
//! `ottla transactions find-hanging` lists their details, and `abort` ends them.

use crate::api::context::RequestContext;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_host::{CollectTree, Monotonic};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Kafka's margin beyond `transaction.max.timeout.ms`, for coordinators that are late themselves.
const MARGIN: Duration = Duration::from_secs(5 * 60);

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

/// A transaction that is open in a partition.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct OpenTransaction {
    topic: Arc<str>,
    partition: i32,
    producer_id: i64,
    start: i64,
}

/// The open transactions of the last refresh. Their age counts from the first refresh that has found them, because the
/// timestamps of records are event time, which can be years old.
#[derive(Default)]
pub(crate) struct Late {
    /// Lock order: a leaf.
    sightings: Mutex<Sightings>,
}

#[derive(Default)]
struct Sightings {
    first_seen: BTreeMap<OpenTransaction, Monotonic>,
    late: Vec<OpenTransaction>,
}

impl Sightings {
    fn update(&mut self, open: Vec<OpenTransaction>, now: Monotonic, age_max: Duration) {
        let known = |one| self.first_seen.remove_entry(&one).unwrap_or((one, now));
        self.first_seen = open.into_iter().map(known).collect_tree();
        let late = self.first_seen.iter().filter(|(_, at)| now.since(**at) > age_max);
        self.late = late.map(|(one, _)| one.clone()).collect();
    }
}

impl Late {
    /// Looks for late transactions in the partitions that have open ones.
    pub(crate) async fn refresh(&self, cx: &RequestContext) {
        let mut partitions = Vec::new();
        cx.partitions.storage.registry().each(|_, partition| {
            if partition.leads().is_ok() && partition.stable() < partition.watermark() {
                partitions.push(partition.clone());
            }
        });
        let mut open = Vec::new();
        for partition in partitions {
            let starts = partition.when_free(|log| {
                let starts = log.producers().filter_map(|it| Some((it.producer_id.0, it.open_transaction?.0)));
                starts.collect::<Vec<_>>()
            });
            open.extend(starts.await.into_iter().map(|(producer_id, start)| OpenTransaction {
                topic: partition.topic().clone(),
                partition: partition.index().0,
                producer_id,
                start,
            }));
        }
        let timeout = Duration::from_millis(u64::try_from(cx.config.transactions.timeout_ms_max).unwrap_or(0));
        self.sightings.lock().update(open, cx.host.clock.monotonic(), timeout + MARGIN);
    }

    /// Exports the results of the last refresh.
    pub(crate) fn collect(&self, scrape: &mut Scrape<'_>) {
        let sightings = self.sightings.lock();
        let found = &sightings.late;
        let mut partitions: Vec<_> = found.iter().map(|one| (&one.topic, one.partition)).collect();
        partitions.dedup();
        scrape.put(&PARTITIONS, &[], partitions.len() as f64);
        for OpenTransaction { topic, partition, producer_id, start } in found {
            scrape.put(&START, &[topic, &partition.to_string(), &producer_id.to_string()], *start as f64);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, Monotonic, OpenTransaction, Sightings};

    #[test]
    fn transaction_is_late_once_it_has_been_seen_open_for_too_long() {
        let mut sightings = Sightings::default();
        let mut late_at = |minute: u64, starts: &[i64]| -> Vec<i64> {
            let open = |start: &i64| OpenTransaction { topic: "t".into(), partition: 0, producer_id: 7, start: *start };
            let now = Monotonic::default() + Duration::from_secs(minute * 60);
            sightings.update(starts.iter().map(open).collect(), now, Duration::from_secs(20 * 60));
            sightings.late.iter().map(|one| one.start).collect()
        };
        assert!(late_at(100, &[2]).is_empty() && late_at(120, &[2, 5]).is_empty());
        assert_eq!(late_at(121, &[2, 5]), [2]);
        assert!(late_at(122, &[5]).is_empty());
    }
}
