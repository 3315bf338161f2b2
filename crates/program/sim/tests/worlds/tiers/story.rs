//! One run: writers and a reader, faults of brokers, network and store, and a calm end with the checks.

use super::checks::{offset, read, segments, until_tidy};
use super::cluster::{Cluster, PATIENCE, SECOND, alter};
use super::tripwire::{Step, Wire};
use super::writers::{Ledger, transact, write};
use crate::Totals;
use ottla_client::admin::{At, Configs, Topic};
use ottla_client::{Client, Start, TopicPartition};
use ottla_host::WallClock;
use ottla_objects::testing::Rates;
use ottla_objects::{Key, Put, Store, whole};
use ottla_sim::net::NetRates;
use ottla_sim::{Crash, Random, Sim};
use ottla_tier::shard::Shard;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// A topic that keeps all records.
const KEPT: &str = "kept";
/// A topic that keeps `SHORT_BYTES`.
const SHORT: &str = "short";
const SHORT_BYTES: u32 = 1000;
/// A topic that is deleted.
const GONE: &str = "gone";
/// An object of another cluster in the same bucket.
const FOREIGN: &str = "theirs/gone-AAAAAAAAAAAAAAAAAAAAAg/0/00000000000000000000-AAAAAAAAAAAAAAAAAAAAAw.log";

const ROUGH: NetRates =
    NetRates { delay_min: Duration::from_millis(1), delay_max: Duration::from_millis(10), reset: 1_000, partial: 0 };
pub(super) const FAULTY: Rates = Rates {
    busy: 30,
    lost_response: 30,
    late: 20,
    repeated: 20,
    damaged: 0,
    late_max: Duration::from_secs(3),
    delay: Duration::from_millis(10),
};

/// The places in a copy and a deletion at which a broker is killed.
const TRIPS: [(&str, Wire); 6] = [
    ("crash after COPY_SEGMENT_STARTED", Wire::Before(Step { verb: "put", suffix: ".log" })),
    ("crash between objects", Wire::Before(Step { verb: "put", suffix: ".rsm-manifest" })),
    ("crash after the manifest", Wire::After(Step { verb: "put", suffix: ".rsm-manifest" })),
    ("crash after DELETE_SEGMENT_STARTED", Wire::Before(Step { verb: "delete", suffix: "" })),
    ("crash between deletions", Wire::After(Step { verb: "delete", suffix: ".rsm-manifest" })),
    ("crash after the deletion of the log", Wire::After(Step { verb: "delete", suffix: ".log" })),
];

struct Story {
    cluster: Cluster,
    admin: Client,
    random: Random,
    ledger: Arc<Ledger>,
    /// When a local start of `KEPT` was first seen on any disk.
    local_starts: Arc<Mutex<BTreeMap<i64, WallClock>>>,
    /// What a reader saw while things went wrong.
    seen: Arc<Mutex<BTreeMap<i64, String>>>,
}

/// Runs a seed to its end; panics on the first thing that does not hold.
pub(crate) async fn run(sim: Sim) -> Totals {
    let mut random = sim.random("story");
    // A single node keeps its acknowledged records through a power loss only with durable acks.
    let cluster =
        if random.coin() { Cluster::start(&sim, 3, "") } else { Cluster::start(&sim, 1, "ottla.durable.acks=true") };
    let foreign = Key::new(FOREIGN).unwrap();
    cluster.store.put(&foreign, whole("theirs".into()), Put::Create).await.unwrap();
    let admin = cluster.client("admin").await;
    let mut story =
        Story { cluster, admin, random, ledger: Arc::default(), local_starts: Arc::default(), seen: Arc::default() };
    story.begin().await;
    sim.network().set_rates(ROUGH);
    story.cluster.faults.set_rates(FAULTY);
    let deletion = story.random.below(5);
    for round in 0..5 {
        sim.sleep(Duration::from_millis(2_000 + story.random.below(4_000))).await;
        if round == deletion {
            let admin = story.admin.clone();
            sim.node("admin").spawn("deletion", async move { drop(admin.admin().delete(Topic::named(GONE)).await) });
        }
        story.disturb().await;
    }
    sim.network().set_rates(NetRates::default());
    story.cluster.faults.set_rates(Rates::default());
    story.ledger.is_calm.store(true, Ordering::Relaxed);
    story.finish().await;
    assert!(story.cluster.store.keys().contains(&foreign), "an object of another cluster was deleted");
    Totals { acknowledgements: story.ledger.acknowledged.lock().len() as u64, failures: 0 }
}

impl Story {
    async fn begin(&self) {
        let cluster = &self.cluster;
        let minimum = format!("min.insync.replicas={}", cluster.nodes.len().min(2));
        let writers = cluster.sim.node("writers");
        for (topic, settings) in
            [(KEPT, String::new()), (SHORT, format!("retention.bytes={SHORT_BYTES}")), (GONE, String::new())]
        {
            cluster.create(&self.admin, topic, &format!("{minimum} {settings}")).await;
            writers.spawn("writer", Box::pin(write(cluster.clone(), topic, self.ledger.clone())));
        }
        writers.spawn("transactions", Box::pin(transact(cluster.clone(), KEPT, self.ledger.clone())));
        cluster.sim.node("reader").spawn("reader", Box::pin(replay(cluster.clone(), self.seen.clone())));
        cluster.sim.spawn("disks", watch_disks(cluster.clone(), self.local_starts.clone()));
    }

    async fn disturb(&mut self) {
        let cluster = self.cluster.clone();
        let sim = &cluster.sim;
        let at = self.random.index(cluster.nodes.len());
        let time = Duration::from_millis(self.random.below(14_000));
        match self.random.below(6) {
            0 => {
                sim.meet("store away");
                cluster.faults.set_away(true);
                sim.sleep(2 * time).await;
                cluster.faults.set_away(false);
            }
            1 if cluster.nodes.len() > 1 => {
                sim.meet("broker that reaches only the store");
                for other in cluster.nodes.iter().filter(|other| other.name() != cluster.nodes[at].name()) {
                    sim.network().block(&cluster.nodes[at], other);
                    sim.network().block(other, &cluster.nodes[at]);
                }
                sim.sleep(time).await;
                sim.network().heal();
            }
            _ => {
                let at = self.trip().await.unwrap_or(at);
                cluster.nodes[at].crash(if self.random.chance(300_000) { Crash::Power } else { Crash::Process });
                *cluster.wire.lock() = Wire::Slack;
                sim.sleep(time).await;
                cluster.restart(at);
            }
        }
    }

    /// Returns the node that has reached a random step. Some go on for a moment, and die while they write the next state.
    async fn trip(&mut self) -> Option<usize> {
        let Cluster { sim, wire, .. } = &self.cluster;
        let (name, set) = TRIPS[self.random.index(TRIPS.len())];
        *wire.lock() = set;
        for _ in 0..100 {
            sim.sleep(SECOND / 10).await;
            let Wire::Tripped(at) = *wire.lock() else { continue };
            sim.meet(name);
            if self.random.chance(400_000) {
                *wire.lock() = Wire::Slack;
                sim.sleep(Duration::from_millis(self.random.below(80))).await;
            }
            return Some(at);
        }
        None
    }

    async fn finish(&self) {
        let cluster = &self.cluster;
        // The writers end, and their last transaction times out.
        cluster.sim.sleep(40 * SECOND).await;
        cluster.sim.node("reader").crash(Crash::Process);
        drop(self.admin.admin().delete(Topic::named(GONE)).await);
        cluster.until("the deleted topic has no objects", async || cluster.objects(GONE).is_empty()).await;
        // After a crash, the guard holds copies back for a minute. Retention follows them only with its next check.
        let short_bytes = |state: &Shard| segments(state, SHORT).map(|segment| segment.size).sum::<u32>();
        let is_short = async || short_bytes(&until_tidy(cluster, &self.admin).await) < 3 * SHORT_BYTES;
        cluster.until("retention has deleted the older copies", is_short).await;
        let state = until_tidy(cluster, &self.admin).await;
        self.check_local_deletions(&state);
        let kept = self.check_records(KEPT, 0).await;
        assert!(self.seen.lock().iter().all(|(offset, value)| kept.get(offset) == Some(value)), "a record has changed");
        self.check_share_group(&kept).await;
        let start = offset(&self.admin, &TopicPartition::new(SHORT, 0), At::Earliest).await.unwrap();
        self.check_records(SHORT, start).await;
        let bytes = short_bytes(&state);
        assert!(start == 0 || bytes >= SHORT_BYTES, "only {bytes} bytes are kept");
        assert!(bytes < 3 * SHORT_BYTES, "{bytes} bytes are kept");
    }

    /// Checks that the topic has each acknowledged record from `start` on once, and no aborted one.
    async fn check_records(&self, topic: &str, start: i64) -> BTreeMap<i64, String> {
        let records = read(&self.cluster, &self.admin, topic).await;
        let values: BTreeSet<_> = records.values().collect();
        assert_eq!(values.len(), records.len(), "a record of {topic} is doubled");
        assert_eq!(values.iter().find(|value| value.starts_with("aborted")), None);
        for one in self.ledger.acknowledged.lock().iter().filter(|one| one.topic == topic) {
            match one.offset {
                Some(offset) => assert!(offset < start || records.get(&offset) == Some(&one.value), "{one:?} is lost"),
                None => assert!(start > 0 || values.contains(&one.value), "{one:?} is lost"),
            }
        }
        records
    }

    fn check_local_deletions(&self, state: &Shard) {
        let local_starts = self.local_starts.lock();
        assert!(local_starts.keys().any(|start| *start > 0), "no segment has left a disk");
        for (local_start, seen_at) in local_starts.iter() {
            let finished = segments(state, KEPT).filter(|segment| segment.event_time <= *seen_at);
            let covered = finished.fold(0, |end, one| if one.start.0 <= end { end.max(one.end.0) } else { end });
            assert!(covered >= *local_start, "a disk starts at {local_start} while copies end at {covered}");
        }
    }

    async fn check_share_group(&self, kept: &BTreeMap<i64, String>) {
        alter(
            &self.admin,
            Configs::group("queue"),
            "share.auto.offset.reset=earliest share.isolation.level=read_committed",
        )
        .await;
        let mut queue = self.admin.share_consumer("queue").topics([KEPT]).start().await.unwrap();
        let mut left: BTreeSet<_> = kept.values().map(String::as_bytes).collect();
        while !left.is_empty() {
            let record = tokio::select! {
                biased;
                record = queue.next() => record.unwrap().unwrap(),
                () = self.cluster.sim.sleep(PATIENCE) => panic!("the share group lacks {} records", left.len()),
            };
            assert!(left.remove(record.value.unwrap()), "the share group gets the record at {}", record.offset);
            record.accept();
        }
    }
}

/// Reads `KEPT` from its start again and again.
async fn replay(cluster: Cluster, seen: Arc<Mutex<BTreeMap<i64, String>>>) {
    let client = cluster.client("reader").await;
    loop {
        let reader = client.reader().topics([KEPT]).start_at(Start::Earliest).set("isolation.level", "read_committed");
        let mut reader = reader.start().await.unwrap();
        let read = async {
            while let Ok(Some(record)) = reader.next().await {
                let value = String::from_utf8_lossy(record.value.unwrap()).into_owned();
                let before = seen.lock().insert(record.offset, value.clone());
                assert!(before.is_none_or(|before| before == value), "offset {} has two values", record.offset);
            }
        };
        tokio::select! {
            biased;
            () = read => cluster.sim.sleep(SECOND).await,
            () = cluster.sim.sleep(15 * SECOND) => {}
        }
    }
}

async fn watch_disks(cluster: Cluster, local_starts: Arc<Mutex<BTreeMap<i64, WallClock>>>) {
    loop {
        for start in (0..cluster.nodes.len()).filter_map(|at| cluster.local_start(at, KEPT)) {
            local_starts.lock().entry(start).or_insert(cluster.sim.wall());
        }
        cluster.sim.sleep(SECOND / 4).await;
    }
}
