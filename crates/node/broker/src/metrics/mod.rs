//! Topic, partition and broker metrics, collected at each scrape and named as by Kafka's JMX exporter.

mod cluster;
pub(crate) mod dirs;
pub(crate) mod groups;
pub(crate) mod lag;
pub(crate) mod late;
pub(crate) mod rates;
mod requests;
pub(crate) mod reserves;
mod times;
mod topics;

use crate::api::context::RequestContext;
use crate::coordinators::share_states;
use crate::partitions::Meters;
use crate::timings::clients::listing;
use crate::{mirror, tier};
use ottla_host::metric::{Metric, Scrape, Unit};
use std::sync::atomic::{AtomicU64, Ordering};

const fn of_topic(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::counter(name, unit, doc).with_labels(&["topic"])
}

const fn of_partition(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::gauge(name, unit, doc).with_labels(&["topic", "partition"])
}

type Read = fn(&Meters) -> &AtomicU64;

/// Counters of each topic, shown by topic and summed without.
const TOPIC: [(Metric, Read); 12] = [
    (
        of_topic("kafka_server_brokertopicmetrics_messagesin_total", Unit::Records, "Records appended by producers"),
        |meters| &meters.records_in,
    ),
    (
        of_topic("kafka_server_brokertopicmetrics_bytesin_total", Unit::Bytes, "Bytes of batches from producers"),
        |meters| &meters.bytes_in,
    ),
    (
        of_topic("kafka_server_brokertopicmetrics_bytesout_total", Unit::Bytes, "Bytes of batches to consumers"),
        |meters| &meters.bytes_out,
    ),
    (
        of_topic("kafka_server_brokertopicmetrics_bytesrejected_total", Unit::Bytes, "Bytes of batches too large"),
        |meters| &meters.bytes_rejected,
    ),
    (
        of_topic(
            "kafka_server_brokertopicmetrics_totalproducerequests_total",
            Unit::Requests,
            "Produce requests that name the topic",
        ),
        |meters| &meters.produce_requests,
    ),
    (
        of_topic("kafka_server_brokertopicmetrics_failedproducerequests_total", Unit::Requests, "Batches refused"),
        |meters| &meters.produce_failures,
    ),
    (
        of_topic(
            "kafka_server_brokertopicmetrics_totalfetchrequests_total",
            Unit::Requests,
            "Partitions answered to fetches",
        ),
        |meters| &meters.fetch_requests,
    ),
    (
        of_topic(
            "kafka_server_brokertopicmetrics_failedfetchrequests_total",
            Unit::Requests,
            "Partitions answered to fetches with an error",
        ),
        |meters| &meters.fetch_failures,
    ),
    (
        of_topic(
            "kafka_server_brokertopicmetrics_totalsharefetchrequests_total",
            Unit::Requests,
            "ShareFetch requests that read the topic",
        ),
        |meters| &meters.share_fetch_requests,
    ),
    (
        of_topic(
            "kafka_server_brokertopicmetrics_failedsharefetchrequests_total",
            Unit::Requests,
            "ShareFetch requests with an error for the topic",
        ),
        |meters| &meters.share_fetch_failures,
    ),
    (
        of_topic(
            "kafka_server_brokertopicmetrics_totalshareacknowledgementrequests_total",
            Unit::Requests,
            "Requests that acknowledge records of the topic",
        ),
        |meters| &meters.share_acknowledge_requests,
    ),
    (
        of_topic(
            "kafka_server_brokertopicmetrics_failedshareacknowledgementrequests_total",
            Unit::Requests,
            "Requests with refused acknowledgements for the topic",
        ),
        |meters| &meters.share_acknowledge_failures,
    ),
];

const LOG_SIZE: Metric = of_partition("kafka_log_log_size", Unit::Bytes, "Bytes of the log on this broker");
const LOG_START: Metric = of_partition("kafka_log_log_logstartoffset", Unit::Offsets, "First offset of the log");
const LOG_END: Metric = of_partition("kafka_log_log_logendoffset", Unit::Offsets, "Offset after the last record");
const SEGMENTS: Metric = of_partition("kafka_log_log_numlogsegments", Unit::Count, "Segments of the log");
const CURRENT: Metric =
    of_partition("kafka_topic_partition_current_offset", Unit::Offsets, "Offset after the last committed record");
const OLDEST: Metric = of_partition("kafka_topic_partition_oldest_offset", Unit::Offsets, "First offset of the log");
const PARTITIONS: Metric =
    Metric::gauge("kafka_server_replicamanager_partitioncount", Unit::Count, "Replicas on this broker");
const LEADERS: Metric =
    Metric::gauge("kafka_server_replicamanager_leadercount", Unit::Count, "Partitions led by this broker");
const OFFLINE: Metric = Metric::gauge(
    "kafka_server_replicamanager_offlinereplicacount",
    Unit::Count,
    "Replicas in failed log directories, or whose logs cannot be opened",
);
const CORDONED: Metric =
    Metric::gauge("kafka_log_logmanager_cordonedlogdirectorycount", Unit::Count, "Log directories that are cordoned");
const STATE: Metric = Metric::gauge(
    "kafka_server_kafkaserver_brokerstate",
    Unit::State,
    "2 is opening partitions, 3 is running, 6 is stopping",
);
const SESSIONS: Metric =
    Metric::gauge("kafka_server_fetchsessioncache_numincrementalfetchsessions", Unit::Count, "Fetch sessions open");
const SESSIONS_EVICTED: Metric = Metric::counter(
    "kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total",
    Unit::Count,
    "Fetch sessions that gave their slots to others",
);

/// Broker state, with Kafka's numeric values.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    /// Partitions are being opened.
    Recovery = 2,
    Running = 3,
    Stopping = 6,
}

impl State {
    pub(crate) fn of(cx: &RequestContext, is_open: bool) -> State {
        match (cx.partitions.is_stopping(), is_open) {
            (true, _) => State::Stopping,
            (false, true) => State::Running,
            (false, false) => State::Recovery,
        }
    }
}

/// Exports the metrics of the broker and its partitions.
pub(crate) fn collect(cx: &RequestContext, state: State, scrape: &mut Scrape<'_>) {
    let mut sums = [0_u64; TOPIC.len()];
    cx.partitions.storage.registry().each_topic(|topic| {
        for ((metric, read), sum) in TOPIC.iter().zip(&mut sums) {
            let value = read(&topic.meters).load(Ordering::Relaxed);
            *sum += value;
            if value > 0 {
                scrape.put(metric, &[&topic.name], value as f64);
            }
        }
    });
    for ((metric, _), sum) in TOPIC.iter().zip(sums) {
        scrape.put(metric, &[], sum as f64);
    }
    collect_partitions(cx, scrape);
    cluster::collect(cx, scrape);
    requests::collect(cx, scrape);
    topics::collect(cx, scrape);
    reserves::collect_ids(&cx.coordinators.ids.report(), scrape);
    reserves::collect_ids(&[cx.cluster.control.memory_of(&cx.cluster.image())], scrape);
    cx.partitions.clients.read(|roster| listing::collect(roster, scrape));
    cx.partitions.clients.read_zones(|zones| zones.collect(scrape));
    cx.partitions.clients.telemetry.collect(scrape);
    let storage = &cx.partitions.storage;
    share_states::metrics::collect(&cx.coordinators.share_states, storage.registry(), scrape);
    if let Some(remote) = &cx.partitions.remote {
        tier::metrics::collect(&remote.tier, storage.registry(), scrape);
    }
    cx.access.audit.collect(scrape);
    mirror::metrics::collect(&storage.copies, cx.host.clock.monotonic(), scrape);
    let settings = cx.partitions.storage.settings();
    scrape.put(
        &CORDONED,
        &[],
        settings.log_dirs.iter().filter(|dir| settings.is_cordoned(dir.as_ref())).count() as f64,
    );
    scrape.put(&STATE, &[], f64::from(state as u8));
    scrape.put(&SESSIONS, &[], cx.partitions.sessions.count().0 as f64);
    scrape.put(&SESSIONS_EVICTED, &[], cx.partitions.sessions.evicted() as f64);
}

fn collect_partitions(cx: &RequestContext, scrape: &mut Scrape<'_>) {
    let (mut all, mut led, mut offline) = (0_u64, 0_u64, 0_u64);
    cx.partitions.storage.registry().each(|topic, partition| {
        let view = partition.view();
        all += 1;
        led += u64::from(partition.leads().is_ok());
        offline += u64::from(view.log_dir().is_offline());
        let index = partition.index().to_string();
        let labels = [&*topic.name, &index];
        scrape.put(&LOG_SIZE, &labels, view.size() as f64);
        scrape.put(&LOG_START, &labels, view.start().0 as f64);
        scrape.put(&LOG_END, &labels, view.end().0 as f64);
        scrape.put(&SEGMENTS, &labels, view.segment_count() as f64);
        // Dashboards for kafka_exporter add these up, so a partition has them only once.
        if partition.leads().is_ok() {
            scrape.put(&CURRENT, &labels, partition.watermark().0 as f64);
            scrape.put(&OLDEST, &labels, view.start().0 as f64);
        }
    });
    cx.partitions.storage.registry().each_topic(|topic| offline += topic.broken_count() as u64);
    scrape.put(&PARTITIONS, &[], all as f64);
    scrape.put(&LEADERS, &[], led as f64);
    scrape.put(&OFFLINE, &[], offline as f64);
}
