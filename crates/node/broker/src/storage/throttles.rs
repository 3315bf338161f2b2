//! Throttles the replication of out-of-sync replicas, so that a reassignment leaves bandwidth for clients (KIP-73).
//! In-sync replicas are never throttled, because they would leave the ISR.

use super::Storage;
use crate::partitions::{Registry, TopicReplicas};
use ottla_host::{Clock, Monotonic};
use ottla_metadata::mirror::THROTTLED_RATE;
use ottla_metadata::quota::Rate;
use ottla_metadata::settings::config::Windows;
use ottla_metadata::{BrokerConfig, ConfigResource, Image};
use ottla_replica::Partition;
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Bytes per second that leaders send and followers fetch for throttled replicas, and that mirrors fetch. All are only
/// dynamic settings.
const RATES: [&str; 3] = ["leader.replication.throttled.rate", "follower.replication.throttled.rate", THROTTLED_RATE];

/// The throttle for one direction.
struct Throttle {
    windows: Windows,
    /// Bytes per second; `u64::MAX` for no limit.
    limit: AtomicU64,
    /// Recent replication rate. Lock order: a leaf.
    rate: Mutex<Rate>,
}

impl Throttle {
    fn new(windows: Windows) -> Throttle {
        Throttle { windows, limit: AtomicU64::new(u64::MAX), rate: Mutex::default() }
    }

    fn limit(&self) -> Option<u64> {
        Some(self.limit.load(Ordering::Relaxed)).filter(|limit| *limit != u64::MAX)
    }

    /// Records replicated bytes and returns the throttle time.
    fn record(&self, now: Monotonic, bytes: usize) -> Duration {
        let Some(limit) = self.limit() else { return Duration::ZERO };
        // In Kafka a limit of 0 stops all traffic. One byte per second has the same effect, with a finite throttle
        // time.
        self.rate.lock().record(self.windows, now, (bytes as f64, limit.max(1) as f64))
    }
}

/// The throttles of a broker, as leader and as follower.
pub(crate) struct Throttles {
    node: BrokerId,
    registry: Arc<Registry>,
    leader: Throttle,
    follower: Throttle,
    /// For what mirrors fetch from other clusters.
    mirrors: Throttle,
}

impl Throttles {
    pub(super) fn new(config: &BrokerConfig, registry: &Arc<Registry>) -> Arc<Throttles> {
        let windows = config.replication_windows;
        let (leader, follower) = (Throttle::new(windows), Throttle::new(windows));
        Arc::new(Throttles {
            node: config.node_id,
            registry: registry.clone(),
            leader,
            follower,
            mirrors: Throttle::new(windows),
        })
    }

    fn follow(&self, image: &Image) {
        for (throttle, name) in [&self.leader, &self.follower, &self.mirrors].into_iter().zip(RATES) {
            throttle.limit.store(given(image, self.node, name).unwrap_or(u64::MAX), Ordering::Relaxed);
        }
    }

    /// Returns whether a follower that is out of sync gets no records of this partition at the moment.
    pub(crate) fn holds_back(&self, hosted: &TopicReplicas, index: i32, clock: &dyn Clock) -> bool {
        self.leader.limit().is_some()
            && hosted.throttled.as_leader.has(index, self.node)
            && self.leader.record(clock.monotonic(), 0) > Duration::ZERO
    }

    /// Records bytes of a partition sent to followers.
    pub(crate) fn sent(&self, hosted: &TopicReplicas, index: i32, clock: &dyn Clock, bytes: usize) {
        if hosted.throttled.as_leader.has(index, self.node) {
            self.leader.record(clock.monotonic(), bytes);
        }
    }

    /// Returns the bytes per second that all mirrors may fetch.
    pub(crate) fn mirror_limit(&self) -> Option<u64> {
        self.mirrors.limit()
    }

    /// Records bytes that a mirror has fetched. Returns the time before the next fetch.
    pub(crate) fn mirrored(&self, now: Monotonic, bytes: usize) -> Duration {
        self.mirrors.record(now, bytes)
    }

    /// Records bytes fetched for a partition. Returns the throttle time that applies if the partition is out of sync.
    pub(crate) fn received(&self, partition: &Partition, clock: &dyn Clock, bytes: usize) -> Duration {
        let is_throttled = || {
            let hosted = self.registry.by_id(partition.topic_id());
            hosted.is_some_and(|hosted| hosted.throttled.as_follower.has(partition.index().0, self.node))
        };
        if self.follower.limit().is_none() || !is_throttled() {
            return Duration::ZERO;
        }
        self.follower.record(clock.monotonic(), bytes)
    }
}

/// Returns a numeric dynamic setting of this broker, else the cluster-wide default.
pub(super) fn given(image: &Image, node: BrokerId, name: &str) -> Option<u64> {
    let resources = [ConfigResource::broker(node), ConfigResource::all_brokers()];
    resources.iter().find_map(|resource| image.configs(resource)?.get(name)?.trim().parse().ok())
}

impl Storage {
    /// Returns the throttles of replication.
    pub(crate) fn throttles(&self) -> &Arc<Throttles> {
        &self.throttles
    }

    pub(super) fn follow_throttles(&self, image: &Image) {
        self.throttles.follow(image);
    }
}
