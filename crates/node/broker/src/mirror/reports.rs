//! Writes the state of each mirror partition to `_ottla_mirrors`: periodically, and when it changes.

use crate::cluster::Cluster;
use crate::partitions::copies::{Copied, Copies};
use crate::peers::brokers::Brokers;
use ottla_host::{Host, Monotonic};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_metadata::controller::NewTopic;
use ottla_metadata::mirror::State;
use ottla_mirror::partition::Failure;
use ottla_mirror::status::{INTERVAL, Key, PartitionReport, PartitionState, TOPIC, TOPIC_SETTINGS, Trouble, encode};
use ottla_replica::fetch::PartitionId;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::{Offset, PartitionIndex};
use ottla_wire::{ErrorCode, Records};
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

/// Time in which changes are gathered. A trouble that passes within it is not reported.
const GATHER: Duration = Duration::from_millis(100);
/// Time before a failed write is repeated.
const RETRY: Duration = Duration::from_millis(500);
/// Time without a successful write after which that is logged.
const PATIENCE: Duration = Duration::from_secs(30);
/// Most reports in one batch.
const BATCH_MAX: usize = 200;
/// Most aborted transactions in one report. The broker's log has all of them.
const ABORTED_MAX: usize = 50;

/// The part of a report whose change is written at once.
#[derive(Clone, PartialEq, Eq)]
struct Gist {
    leader_epoch: i32,
    state: PartitionState,
    trouble: Option<Trouble>,
    knows_lag: (bool, bool),
}

struct Reported {
    copy: Arc<Copied>,
    report: PartitionReport,
}

struct Reporter {
    cluster: Arc<Cluster>,
    copies: Arc<Copies>,
    brokers: Brokers,
    /// What the topic has of each partition.
    written: BTreeMap<PartitionId, Gist>,
    /// The warnings that the log has and that still hold, by mirror.
    logged: BTreeSet<(Arc<str>, String)>,
}

/// Creates the topic, and writes reports for as long as the cluster has a mirror.
pub(super) async fn write(cluster: Arc<Cluster>, copies: Arc<Copies>) {
    let host = cluster.host.clone();
    let brokers = Brokers::new(&host, &cluster.config, cluster.control.outgoing(), "mirror-reports");
    let mut reporter = Reporter { cluster, copies, brokers, written: BTreeMap::new(), logged: BTreeSet::new() };
    let mut renewed_at = host.clock.monotonic();
    let mut heard_at = renewed_at;
    loop {
        let now = host.clock.monotonic();
        if now.since(renewed_at) >= INTERVAL {
            renewed_at = now;
            reporter.written.clear();
        }
        match reporter.round(now).await {
            Ok(()) => {
                heard_at = now;
                host.within(INTERVAL.saturating_sub(now.since(renewed_at)), reporter.copies.changed.notified()).await;
                host.sleep(GATHER).await;
            }
            Err(error) => {
                if now.since(heard_at) >= PATIENCE {
                    heard_at = now;
                    tracing::warn!(error, "tools cannot show the state of mirrors, because {TOPIC} cannot be written");
                }
                host.sleep(RETRY).await;
            }
        }
    }
}

impl Reporter {
    async fn round(&mut self, now: Monotonic) -> Result<(), String> {
        let all = self.copies.all().into_iter();
        let mut due: Vec<_> = all.map(|copy| Reported { report: report(&self.cluster, &copy, now), copy }).collect();
        self.log(&due, now);
        self.create().await?;
        due.retain(|one| self.written.get(&one.copy.id()) != Some(&gist(&one.report)));
        for part in due.chunks(BATCH_MAX) {
            self.send(part).await.map_err(|error| error.to_string())?;
            self.written.extend(part.iter().map(|one| (one.copy.id(), gist(&one.report))));
            let mut by_id = self.copies.by_id.lock();
            for Reported { copy, .. } in part.iter().filter(|one| one.copy.state == State::Stopped) {
                if by_id.get(&copy.id()).is_some_and(|present| Arc::ptr_eq(present, copy)) {
                    by_id.remove(&copy.id());
                }
            }
        }
        Ok(())
    }

    /// Logs each new trouble once, with the first of its partitions.
    fn log(&mut self, all: &[Reported], now: Monotonic) {
        let former = std::mem::take(&mut self.logged);
        for Reported { copy, report } in all {
            let is_slow = copy.follower.lock().is_slower_than_tombstones(now, Offset(report.high_watermark));
            let slow = "The first copy takes longer than delete.retention.ms, so keys that the source has deleted may remain here. \
                        Raise that setting on the source before a copy.";
            let Some(text) = report.trouble.as_ref().map(Trouble::to_string).or(is_slow.then(|| slow.to_owned()))
            else {
                continue;
            };
            let key = (copy.mirror.clone(), text);
            if !former.contains(&key) && !self.logged.contains(&key) {
                tracing::warn!(mirror = &*copy.mirror, partition = %copy.partition.view().name(), "{}", key.1);
            }
            self.logged.insert(key);
        }
    }

    async fn create(&self) -> Result<(), String> {
        let image = self.cluster.image_cell.load_full();
        if image.topic(TOPIC).is_some() {
            return Ok(());
        }
        let topic = NewTopic {
            name: TOPIC.to_owned(),
            partitions: 1,
            replication_factor: image.brokers().filter(|broker| !broker.is_cordoned()).take(3).count() as i16,
            configs: TOPIC_SETTINGS.map(|(name, value)| (name.to_owned(), Some(value.to_owned()))).into(),
            ..NewTopic::default()
        };
        let created = self.cluster.create_if_absent(topic, INTERVAL).await;
        created.map(drop).map_err(|refusal| refusal.message.unwrap_or_else(|| refusal.code.to_string()))
    }

    /// Writes with acks=1. A lost report is replaced within seconds, and reports matter most when replicas are missing.
    async fn send(&self, reports: &[Reported]) -> Result<(), Box<dyn Error + Send + Sync>> {
        let host = &self.cluster.host;
        let batch = batch(host, reports)?;
        let image = self.cluster.image_cell.load_full();
        let (topic, fact) =
            image.topic(TOPIC).zip(image.partition(TOPIC, PartitionIndex(0))).ok_or("it does not exist")?;
        self.brokers.follow(&image);
        let connection = self.brokers.connection(fact.leader).await?;
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(Records::Bytes(&batch)) }];
        let topic_data = vec![TopicProduceData { name: TOPIC.into(), topic_id: topic.id, partition_data }];
        let request =
            ProduceRequest { transactional_id: None, acks: 1, timeout_ms: INTERVAL.as_millis() as i32, topic_data };
        let reply = connection.call(&request, None, host.clock.monotonic() + INTERVAL).await?;
        let response = reply.body()?;
        let refused =
            response.responses.iter().flat_map(|topic| &topic.partition_responses).find(|one| one.error_code != 0);
        refused.map_or(Ok(()), |one| Err(ErrorCode::from_code(one.error_code).to_string().into()))
    }
}

fn batch(host: &Host, reports: &[Reported]) -> Result<Vec<u8>, Box<dyn Error + Send + Sync>> {
    let mut batch = BatchBuilder::new(Offset(0));
    for Reported { copy, report } in reports {
        let partition = &copy.partition;
        let key = Key::Partition {
            mirror: copy.mirror.to_string(),
            topic: partition.topic().to_string(),
            partition: partition.index().0,
        };
        let (key, value) = (encode(&key), encode(report));
        batch.append(&NewRecord {
            timestamp: host.clock.wall().0,
            key: Some(&key),
            value: Some(&value),
            headers: &[],
        })?;
    }
    Ok(batch.finish())
}

fn gist(report: &PartitionReport) -> Gist {
    let knows_lag = (report.lag_records.is_some(), report.lag_ms.is_some());
    Gist { leader_epoch: report.leader_epoch, state: report.state, trouble: report.trouble.clone(), knows_lag }
}

fn report(cluster: &Cluster, copy: &Copied, now: Monotonic) -> PartitionReport {
    let log = copy.log();
    let aborted = copy.aborted.lock().iter().take(ABORTED_MAX).copied().collect();
    let follower = copy.follower.lock();
    PartitionReport {
        time_ms: cluster.host.clock.wall().0,
        broker: cluster.config.node_id.0,
        leader_epoch: copy.epoch.0,
        state: match copy.state {
            _ if follower.failure().is_some() => PartitionState::Failed,
            State::Mirroring => PartitionState::Mirroring,
            State::Paused => PartitionState::Paused,
            State::Draining => PartitionState::Draining,
            State::Stopping => PartitionState::Stopping,
            State::Stopped => PartitionState::Stopped,
        },
        start_offset: log.start.0,
        high_watermark: log.watermark.0,
        source_high_watermark: follower.lag.source_watermark().map(|offset| offset.0),
        lag_records: follower.lag.records(log.watermark),
        lag_ms: follower.lag.age(now, log.watermark).map(|age| age.as_millis() as u64),
        trouble: follower.trouble(),
        diverges_at: if let Some(Failure::Diverged { from, .. }) = follower.failure() { Some(from.0) } else { None },
        aborted,
    }
}
