//! Copies to the object store, reads and deletions there, and what is left to copy and to delete.

use super::{Count, Tier};
use crate::partitions::{Meters, Registry};
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_replica::Partition;
use ottla_tier::{Lineage, RemoteLog, SegmentState};
use std::sync::atomic::{AtomicU64, Ordering};

const fn counter(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::counter(name, unit, doc).with_labels(&["topic"])
}

const fn gauge(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::gauge(name, unit, doc).with_labels(&["topic"])
}

#[rustfmt::skip]
const COUNTERS: [(Count, Metric); 5] = [
    (Count::CopyRequests, counter("kafka_server_brokertopicmetrics_remotecopyrequests_total", Unit::Requests, "Attempts to copy a segment to the object store")),
    (Count::CopyErrors, counter("kafka_server_brokertopicmetrics_remotecopyerrors_total", Unit::Requests, "Attempts to copy a segment that failed")),
    (Count::CopyBytes, counter("kafka_server_brokertopicmetrics_remotecopybytes_total", Unit::Bytes, "Bytes of segments copied to the object store")),
    (Count::DeleteRequests, counter("kafka_server_brokertopicmetrics_remotedeleterequests_total", Unit::Requests, "Attempts to delete a remote segment")),
    (Count::DeleteErrors, counter("kafka_server_brokertopicmetrics_remotedeleteerrors_total", Unit::Requests, "Attempts to delete a remote segment that failed")),
];

type Counted = fn(&Meters) -> &AtomicU64;

#[rustfmt::skip]
const READS: [(Metric, Counted); 5] = [
    (counter("kafka_server_brokertopicmetrics_remotefetchrequests_total", Unit::Requests, "Reads of remote records"), |meters| &meters.remote_fetch_requests),
    (counter("kafka_server_brokertopicmetrics_remotefetcherrors_total", Unit::Requests, "Reads and searches of remote records that failed"), |meters| &meters.remote_fetch_failures),
    (counter("kafka_server_brokertopicmetrics_remotefetchbytes_total", Unit::Bytes, "Bytes of remote batches to consumers"), |meters| &meters.remote_fetch_bytes),
    (counter("kafka_server_brokertopicmetrics_buildremotelogauxstaterequests_total", Unit::Requests, "Attempts of followers here to start behind their remote records"), |meters| &meters.behind_tier_starts),
    (counter("kafka_server_brokertopicmetrics_buildremotelogauxstateerrors_total", Unit::Requests, "Attempts to start behind remote records that failed"), |meters| &meters.behind_tier_failures),
];

type Read = fn(&Sums) -> u64;

#[rustfmt::skip]
const GAUGES: [(Metric, Read); 6] = [
    (gauge("kafka_server_brokertopicmetrics_remotecopylagbytes", Unit::Bytes, "Bytes of closed segments that leaders here have not copied"), |sums| sums.uncopied.bytes),
    (gauge("kafka_server_brokertopicmetrics_remotecopylagsegments", Unit::Count, "Closed segments that leaders here have not copied"), |sums| sums.uncopied.segments),
    (gauge("kafka_server_brokertopicmetrics_remotedeletelagbytes", Unit::Bytes, "Bytes of remote segments that wait for their deletion"), |sums| sums.doomed.bytes),
    (gauge("kafka_server_brokertopicmetrics_remotedeletelagsegments", Unit::Count, "Remote segments that wait for their deletion"), |sums| sums.doomed.segments),
    (gauge("kafka_server_brokertopicmetrics_remotelogsizebytes", Unit::Bytes, "Bytes of remote segments of the partitions led here"), |sums| sums.stored.bytes),
    (gauge("kafka_server_brokertopicmetrics_remotelogmetadatacount", Unit::Count, "Remote segments of the partitions led here, in any state"), |sums| sums.stored.segments),
];

const UNLOADED: Metric = Metric::gauge(
    "ottla_tier_metadata_unloaded_partitions",
    Unit::Count,
    "Partitions of __remote_log_metadata that this broker has not read to their end",
);

#[derive(Default)]
struct Amount {
    segments: u64,
    bytes: u64,
}

impl Amount {
    fn add(&mut self, bytes: u64) {
        self.segments += 1;
        self.bytes += bytes;
    }
}

#[derive(Default)]
struct Sums {
    uncopied: Amount,
    doomed: Amount,
    stored: Amount,
}

impl Sums {
    /// Without metadata, every closed segment counts as not copied.
    fn add_backlog(&mut self, partition: &Partition, remote: Option<&RemoteLog>) {
        let lineage = Lineage::of(partition.view());
        let copied = remote.and_then(|remote| remote.copied_end(&lineage));
        let segments = partition.view().sizes_from(copied.unwrap_or(lineage.local_start));
        let closed = segments.len().saturating_sub(1);
        segments.take(closed).for_each(|segment| self.uncopied.add(segment.size));
    }

    fn add_remote(&mut self, tier: &Tier, partition: &Partition, remote: &RemoteLog) {
        let view = partition.view();
        for segment in remote.segments().filter(|segment| !tier.cleared.contains(segment.id)) {
            let size = if segment.state == SegmentState::CopyStarted { 0 } else { segment.size.into() };
            self.stored.add(size);
            if segment.state == SegmentState::DeleteStarted || segment.end <= view.start() || !view.is_tiered() {
                self.doomed.add(size);
            }
        }
    }
}

/// Exports the metrics of tiered storage.
pub(crate) fn collect(tier: &Tier, registry: &Registry, scrape: &mut Scrape<'_>) {
    for (count, metric) in &COUNTERS {
        tier.meters.each(*count, |topic, value| scrape.put(metric, topic.as_slice(), value as f64));
    }
    collect_reads(registry, scrape);
    scrape.put(&UNLOADED, &[], tier.logs.shards().filter(|shard| !tier.logs.is_loaded(*shard)).count() as f64);
    collect_gauges(registry, tier, scrape);
}

fn collect_gauges(registry: &Registry, tier: &Tier, scrape: &mut Scrape<'_>) {
    let mut totals = [0; GAUGES.len()];
    registry.each_topic(|topic| {
        let mut sums = Sums::default();
        for partition in topic.open().filter(|partition| partition.leads().is_ok()) {
            let remote = tier.remote_log(partition);
            if topic.tier_rules.copies() {
                sums.add_backlog(partition, remote.as_deref());
            }
            remote.inspect(|remote| sums.add_remote(tier, partition, remote));
        }
        if topic.tier_rules.tiering.is_some() || sums.stored.segments > 0 {
            for ((metric, read), total) in GAUGES.iter().zip(&mut totals) {
                scrape.put(metric, &[&topic.name], read(&sums) as f64);
                *total += read(&sums);
            }
        }
    });
    GAUGES.iter().zip(totals).for_each(|((metric, _), total)| scrape.put(metric, &[], total as f64));
}

/// Exports the counters of the reading side, by topic and summed without.
fn collect_reads(registry: &Registry, scrape: &mut Scrape<'_>) {
    for (metric, counted) in &READS {
        let mut sum = 0;
        registry.each_topic(|topic| {
            let value = counted(&topic.meters).load(Ordering::Relaxed);
            sum += value;
            if value > 0 {
                scrape.put(metric, &[&topic.name], value as f64);
            }
        });
        scrape.put(metric, &[], sum as f64);
    }
}
