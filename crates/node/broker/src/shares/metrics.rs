//! Metrics of share groups on a partition leader, under Kafka's names, and the lag of share groups.
//!
//! Only the leader reports a share partition, so that sums over brokers are correct. It reports those that were fetched
//! since it began to lead, also after their last member has gone.

use super::Shares;
use crate::tier::record_time::time_at;
use futures_util::future::join_all;
use ottla_coordinator::share::ShareKey;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_replica::Partition;
use ottla_share::Progress;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{LeaderEpoch, Offset};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

/// Time limit of a refresh, so that a missing coordinator or a stalled disk cannot block the scrape.
const REFRESH_TIME_MAX: Duration = Duration::from_secs(3);
/// Time that one scrape takes for the timestamps of records. The remaining share partitions show no age.
const LOOKS_TIME_MAX: Duration = Duration::from_secs(1);

const fn of_share(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::gauge(name, unit, doc).with_labels(&["group", "topic", "partition"])
}

const fn of_group(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::counter(name, unit, doc).with_labels(&["group"])
}

const LAG: Metric = of_share("kafka_sharegroup_lag", Unit::Offsets, "Offsets that the share group has not finished");
const LAG_SECONDS: Metric = of_share(
    "kafka_sharegroup_lag_seconds",
    Unit::Seconds,
    "Age of the first record that the share group has not finished; 0 when it has finished all",
);
const IN_FLIGHT: Metric = of_share(
    "kafka_server_sharepartitionmetrics_inflightmessagecount",
    Unit::Records,
    "Offsets from the first unfinished record to the last fetched one",
);
const RUNS: Metric = of_share(
    "kafka_server_sharepartitionmetrics_inflightbatchcount",
    Unit::Count,
    "Ranges of records in flight that are in the same state",
);
const EXPIRED: Metric = Metric::counter(
    "kafka_server_sharepartitionmetrics_acquisitionlocktimeout_total",
    Unit::Records,
    "Records whose lock has expired since the share partition was loaded",
)
.with_labels(&["group", "topic", "partition"]);
const ACKNOWLEDGED: Metric = Metric::counter(
    "kafka_server_sharegroupmetrics_recordacknowledgements_total",
    Unit::Records,
    "Records that members of share groups have acknowledged",
)
.with_labels(&["ackType"]);
const LOAD_TIME: Metric = Metric::summary(
    "kafka_server_sharegroupmetrics_partitionloadtimems",
    Unit::Millis,
    "Time to load the state of a share partition",
);
const LETTERS: Metric =
    of_group("kafka_server_sharegroupmetrics_deadletterqueuerecordcount_total", Unit::Records, "Dead letters written");
const LETTER_REQUESTS: Metric = of_group(
    "kafka_server_sharegroupmetrics_deadletterqueuetotalproducerequests_total",
    Unit::Requests,
    "Attempts to write a batch of dead letters",
);
const LETTER_FAILURES: Metric = of_group(
    "kafka_server_sharegroupmetrics_deadletterqueuefailedproducerequests_total",
    Unit::Requests,
    "Failed attempts to write a batch of dead letters",
);
const SESSIONS: Metric =
    Metric::gauge("kafka_server_sharesessioncache_sharesessionscount", Unit::Count, "Share sessions");
const SESSION_PARTITIONS: Metric = Metric::gauge(
    "kafka_server_sharesessioncache_sharepartitionscount",
    Unit::Count,
    "Partitions in all share sessions",
);
const EVICTIONS: Metric = Metric::counter(
    "kafka_server_sharesessioncache_sharesessionevictions_total",
    Unit::Count,
    "Share sessions that have ended with their connection",
);

/// The share partitions as of the last refresh.
#[derive(Default)]
pub(crate) struct ShareLags {
    /// Lock order: a leaf.
    found: Mutex<Arc<Found>>,
}

#[derive(Default)]
struct Found {
    sessions: usize,
    session_partitions: usize,
    shares: Vec<Behind>,
}

struct Behind {
    /// Group, topic and partition.
    labels: [String; 3],
    lag: i64,
    lag_ms: Option<i64>,
    /// None if the share partition is not loaded.
    progress: Option<Progress>,
}

impl ShareLags {
    /// Recomputes the lag. On timeout, the previous values are kept.
    pub(crate) async fn refresh(&self, shares: &Shares) {
        match shares.services.host.within(REFRESH_TIME_MAX, find(shares)).await {
            Some(found) => *self.found.lock() = Arc::new(found),
            None => tracing::warn!("the lag of share groups is not known in time: the metrics show it as it was"),
        }
    }

    /// Exports the counters, and the results of the last refresh.
    pub(crate) fn collect(&self, shares: &Shares, scrape: &mut Scrape<'_>) {
        let found = self.found.lock().clone();
        scrape.put(&SESSIONS, &[], found.sessions as f64);
        scrape.put(&SESSION_PARTITIONS, &[], found.session_partitions as f64);
        for behind in &found.shares {
            let labels = behind.labels.each_ref().map(String::as_str);
            scrape.put(&LAG, &labels, behind.lag as f64);
            if let Some(ms) = behind.lag_ms {
                scrape.put(&LAG_SECONDS, &labels, ms as f64 / 1000.0);
            }
            if let Some(Progress { window, runs, expired, .. }) = &behind.progress {
                scrape.put(&IN_FLIGHT, &labels, (window.end.0 - window.start.0) as f64);
                scrape.put(&RUNS, &labels, *runs as f64);
                scrape.put(&EXPIRED, &labels, *expired as f64);
            }
        }
        collect_counters(shares, scrape);
    }
}

fn collect_counters(shares: &Shares, scrape: &mut Scrape<'_>) {
    let meters = shares.meters();
    scrape.put(&EVICTIONS, &[], meters.evictions.get() as f64);
    scrape.put_summary(&LOAD_TIME, &[], &meters.load_time, 1.0);
    // Kafka does not show gaps, which are type 0.
    for (kind, records) in ["Accept", "Release", "Reject", "Renew"].into_iter().zip(&meters.acknowledged[1..]) {
        scrape.put(&ACKNOWLEDGED, &[kind], records.get() as f64);
    }
    for (group, counts) in &*meters.letters.lock() {
        scrape.put(&LETTERS, &[group], counts.records as f64);
        scrape.put(&LETTER_REQUESTS, &[group], counts.requests as f64);
        scrape.put(&LETTER_FAILURES, &[group], counts.failures as f64);
    }
}

/// How far a group is in a partition that this broker leads.
struct Position {
    key: ShareKey,
    partition: Arc<Partition>,
    /// No record below it is unfinished.
    first: Offset,
    lag: i64,
    progress: Option<Progress>,
}

async fn find(shares: &Shares) -> Found {
    let survey = shares.survey().await;
    let mut positions: Vec<_> =
        survey.loaded.into_iter().filter_map(|(key, progress)| loaded(shares, key, progress)).collect();
    let rested = join_all(survey.resting.into_iter().map(|(key, epoch)| resting(shares, key, epoch))).await;
    positions.extend(rested.into_iter().flatten());
    shares.forget_counters();
    let host = &shares.services.host;
    let remote = shares.services.remote.as_deref();
    let deadline = host.clock.monotonic() + LOOKS_TIME_MAX;
    let mut behind = Vec::with_capacity(positions.len());
    for Position { key, partition, first, lag, progress } in positions {
        let first = first.max(partition.view().start());
        let lag = lag.min(partition.watermark().0 - first.0).max(0);
        let time =
            if lag > 0 && host.clock.monotonic() < deadline { time_at(remote, &partition, first).await } else { None };
        // A record may have no timestamp, as in format 0.
        let age = time.filter(|time| *time >= 0).map(|time| (host.clock.wall().0 - time).max(0));
        let labels = [key.group.to_string(), partition.topic().to_string(), key.partition.to_string()];
        behind.push(Behind { labels, lag, lag_ms: if lag == 0 { Some(0) } else { age }, progress });
    }
    Found { sessions: survey.sessions, session_partitions: survey.session_partitions, shares: behind }
}

fn loaded(shares: &Shares, key: ShareKey, progress: Progress) -> Option<Position> {
    let partition = led(shares, &key)?;
    let unread = (partition.watermark().0 - progress.window.end.0).max(0);
    let lag = unread.saturating_add_unsigned(progress.unfinished);
    Some(Position { key, partition, first: progress.window.start, lag, progress: Some(progress) })
}

/// Without members, the group's offsets may be changed or deleted, so the share coordinator is asked. The stored start
/// is one write behind, so the finished records after it are skipped as far as they have no hole.
async fn resting(shares: &Shares, key: ShareKey, epoch: LeaderEpoch) -> Option<Position> {
    // After another leader, only a load may read, because it compares the state with the log first.
    let Some(partition) = led(shares, &key).filter(|partition| partition.is_committed(Offset(0), epoch).is_ok()) else {
        shares.forget(&key);
        return None;
    };
    // The code means that the state was deleted.
    let stored = shares.services.states.read(&key, epoch.0).await;
    if stored.as_ref().is_err_and(|error| error.code == ErrorCode::INVALID_REQUEST) {
        shares.forget(&key);
    }
    let stored = stored.ok().filter(|stored| stored.start >= 0)?;
    let (mut first, mut finished) = (stored.start, 0);
    for batch in stored.batches.iter().filter(|batch| [ACKNOWLEDGED_STATE, ARCHIVED_STATE].contains(&batch.state)) {
        finished += batch.last - batch.first + 1;
        if batch.first == first {
            first = batch.last + 1;
        }
    }
    let lag = partition.watermark().0 - stored.start - finished;
    Some(Position { key, partition, first: Offset(first), lag, progress: None })
}

/// Kafka's numbers of the stored states in which a record is finished.
const ACKNOWLEDGED_STATE: i8 = 2;
const ARCHIVED_STATE: i8 = 4;

fn led(shares: &Shares, key: &ShareKey) -> Option<Arc<Partition>> {
    let topic = shares.services.storage.registry().by_id(key.topic)?;
    topic.partition(key.partition).filter(|partition| partition.leads().is_ok()).cloned()
}
