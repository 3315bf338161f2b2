//! Replicas are absent beyond every retention and expiry, and their bytes flip. Then each leads in turn, and has to give a consumer
//! with read_committed exactly what was committed.

mod absences;
mod any_file;
mod damage;
mod moves;

use super::planned::reassign;
use super::replicated::partitions;
use super::separate::Cluster;
use super::{DIR, SECOND};
use ottla_client::consume::ReadRange;
use ottla_client::{Client, NewRecord, TopicPartition, Transactional};
use ottla_host::disk::{Open, write_all_at};
use ottla_host::planted::{self, Bug};
use ottla_messages::elect_leaders::ElectLeadersRequest;
use ottla_metadata::ConfigResource;
use ottla_metadata::internal::TRANSACTIONS;
use ottla_sim::{Crash, Sim, seeds};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Two seconds stand for a day.
const FAST_DAYS: [(&str, &str); 6] = [
    ("log.roll.ms", "1500"),
    ("log.cleaner.delete.retention.ms", "2000"),
    ("log.cleaner.backoff.ms", "500"),
    ("log.cleaner.min.cleanable.ratio", "0.01"),
    ("producer.id.expiration.ms", "2000"),
    ("producer.id.expiration.check.interval.ms", "1000"),
];
const COMPACT: (&str, &str) = ("log.cleanup.policy", "compact");
const DELETE: (&str, &str) = ("log.cleanup.policy", "delete");
const VERIFY_OFTEN: (&str, &str) = ("ottla.log.verify.interval.ms", "4000");

/// The newest value of each key.
type KeyValues = BTreeMap<String, String>;

/// A cluster with the partition `t-0`, and what was committed there.
struct ReplicaWorld {
    cluster: Cluster,
    client: Client,
    committed: Mutex<KeyValues>,
}

impl ReplicaWorld {
    async fn start(sim: Sim, replicas: &[i32], settings: &[(&'static str, &'static str)]) -> ReplicaWorld {
        let cluster = Cluster::start(sim, [&FAST_DAYS, settings].concat()).await;
        cluster.create("t", &[replicas]).await;
        cluster.create(TRANSACTIONS.name, &[&[1, 2, 3]]).await;
        cluster.set(&ConfigResource::topic(TRANSACTIONS.name), "cleanup.policy", "compact").await;
        ReplicaWorld { client: connect(&cluster).await, cluster, committed: Mutex::default() }
    }

    async fn sleep(&self, seconds: u32) {
        self.cluster.sim.sleep(seconds * SECOND).await;
    }

    async fn put(&self, key: &str, value: Option<&str>) {
        let producer = self.client.producer().start().await.unwrap();
        producer.send(NewRecord::to("t").key(key).value(value)).await.unwrap();
        apply(&mut self.committed.lock(), key, value);
    }

    /// Writes a record each second, so that segments are closed and compacted.
    async fn work(&self, seconds: u32) {
        for second in 0..seconds {
            self.put("busy", Some(&second.to_string())).await;
            self.sleep(1).await;
        }
    }

    async fn transactional(&self, id: &str) -> Transactional {
        self.client.transactional(id).start().await.unwrap()
    }

    /// Lets `event` happen between three records and their ends: a tombstone, an abort and a commit.
    async fn interrupt<T>(&self, event: impl Future<Output = T>) -> T {
        self.put("deleted", Some("to be erased")).await;
        let mut producers = [self.transactional("aborting").await, self.transactional("committing").await];
        let [aborting, committing] = &mut producers;
        let aborted = aborting.begin().await.unwrap();
        aborted.send(NewRecord::to("t").key("aborted").value("never shown")).await.unwrap();
        let committed = committing.begin().await.unwrap();
        committed.send(NewRecord::to("t").key("busy").value("superseded")).await.unwrap();
        let outcome = event.await;
        aborted.abort().await.unwrap();
        assert!(committed.commit().await.unwrap().is_committed());
        self.put("deleted", None).await;
        self.work(1).await;
        outcome
    }

    async fn restart(&self, id: usize) {
        self.cluster.start_broker(id);
        self.sleep(8).await;
    }

    /// Restarts a broker as if Apache Kafka had written its log, so that it cannot prove what it has kept.
    async fn forget_gaps(&self, id: usize) {
        self.cluster.stop_broker(id).await;
        for (path, _) in self.files(id, "").iter().filter(|(path, _)| path.to_string_lossy().contains(".ottla-gaps")) {
            self.cluster.broker(id).host().disk.remove_file(path).unwrap();
        }
        self.restart(id).await;
    }

    /// Returns the leader, and the size of the ISR.
    async fn state(&self) -> (usize, usize) {
        partitions(&self.cluster.sim, &self.cluster.connect(2).await).await.unwrap()[0]
    }

    async fn elect(&self, replicas: &[i32]) {
        reassign(&self.cluster, 0, replicas).await;
        self.cluster.call(2, 2, &ElectLeadersRequest { topic_partitions: None, ..Default::default() }).await;
        self.sleep(2).await;
    }

    /// Returns what a new consumer gets from the leader, or None if it meets damage.
    async fn read(&self) -> Option<KeyValues> {
        let client = connect(&self.cluster).await;
        let mut values = KeyValues::new();
        let mut range = ReadRange { offsets: 0..i64::MAX, bytes_max: 1 << 20, is_committed: true };
        loop {
            let batches = client.read_range(&TopicPartition::new("t", 0), &range).await.ok()?;
            if std::mem::replace(&mut range.offsets.start, batches.reached) == batches.reached {
                return (batches.bytes == 0).then_some(values);
            }
            for batch in batches {
                for record in batch.ok()?.records() {
                    apply(&mut values, text(record.key.unwrap()), record.value.map(text));
                }
            }
        }
    }

    /// Lets each replica lead in turn, and returns those that cannot, or that give another result than the committed one.
    async fn dissenters(&self, replicas: &[i32]) -> Vec<i32> {
        let mut order = replicas.to_vec();
        let mut dissenters = Vec::new();
        for &id in replicas {
            self.elect(&order).await;
            let found = (self.state().await.0, self.read().await);
            if found != (id as usize, Some(self.committed.lock().clone())) {
                self.cluster.sim.tell(|| format!("in the turn of broker {id}: {found:?}"));
                dissenters.push(id);
            }
            order.rotate_left(1);
        }
        dissenters
    }

    /// Returns the files of a replica whose names end with `suffix`, with their content.
    fn files(&self, id: usize, suffix: &str) -> Vec<(PathBuf, Vec<u8>)> {
        let disk = self.cluster.broker(id).host().disk;
        let dir = Path::new(DIR).join("t-0");
        let entries = disk.list(&dir).unwrap_or_default().into_iter().filter(|entry| entry.name.ends_with(suffix));
        entries
            .map(|entry| dir.join(entry.name))
            .map(|path| (path.clone(), disk.read(&path, 1 << 20).unwrap().unwrap()))
            .collect()
    }

    /// Returns the segment of a replica that contains `text`, and the position there.
    fn find(&self, id: usize, text: &str) -> Option<(PathBuf, usize)> {
        let position = |bytes: &[u8]| bytes.windows(text.len()).position(|window| window == text.as_bytes());
        self.files(id, ".log").into_iter().find_map(|(path, bytes)| Some((path, position(&bytes)?)))
    }

    fn flip(&self, id: usize, path: &Path, position: usize) {
        let file = self.cluster.broker(id).host().disk.open(path, Open::Write).unwrap();
        write_all_at(&*file, &[!file.read_new(1, position as u64).unwrap()[0]], position as u64).unwrap();
        file.sync().unwrap();
    }

    fn has_stray(&self, id: usize) -> bool {
        let entries = self.cluster.broker(id).host().disk.list(DIR.as_ref()).unwrap();
        entries.iter().any(|entry| entry.name.starts_with("t-0") && entry.name.ends_with("-stray"))
    }
}

async fn connect(cluster: &Cluster) -> Client {
    let config = Client::config().host(cluster.client.host()).bootstrap("a:9092,b:9092,c:9092");
    config.set("request.timeout.ms", 3_000).connect().await.unwrap()
}

fn text(bytes: &[u8]) -> &str {
    str::from_utf8(bytes).unwrap()
}

fn apply(values: &mut KeyValues, key: &str, value: Option<&str>) {
    match value {
        Some(value) => values.insert(key.to_owned(), value.to_owned()),
        None => values.remove(key),
    };
}

/// Asserts that a story has no dissenter, and has one with the bug.
fn catches(bug: Bug, story: impl AsyncFn(Sim) -> Vec<i32>) {
    assert_eq!(Sim::run(1, &story).answer, [0; 0]);
    let _planted = planted::plant(bug);
    assert_ne!(Sim::run(1, &story).answer, [0; 0], "{bug:?} is not caught");
}

async fn random_faults(sim: Sim) -> Vec<i32> {
    let mut random = sim.random("faults");
    let policy = if sim.seed() % 3 == 2 { DELETE } else { COMPACT };
    let durable = ("ottla.durable.acks", if random.coin() { "true" } else { "false" });
    let world = ReplicaWorld::start(sim.clone(), &[1, 2, 3], &[policy, durable, VERIFY_OFTEN]).await;
    for round in 0..2 {
        world.put(&format!("round {round}"), Some("kept")).await;
        let absent = 1 + random.index(3);
        let crash = if random.coin() { Crash::Power } else { Crash::Process };
        world.interrupt(async { world.cluster.broker(absent).crash(crash) }).await;
        world.work(12).await;
        for other in (1..=3).filter(|id| *id != absent && random.coin()) {
            world.forget_gaps(other).await;
        }
        world.cluster.broker(absent).restart();
        world.restart(absent).await;
        world.work(6).await;
        world.sleep(3).await;
        let damaged = 1 + random.index(3);
        let (path, position) = world.find(damaged, "kept").unwrap();
        // In a compacted log, a damaged offset can look like a gap.
        world.flip(damaged, &path, 8 + random.index(position - 8));
        if random.coin() {
            sim.sleep(SECOND * random.below(8_000) as u32 / 1_000).await;
            world.cluster.broker(damaged).crash(crash);
            world.cluster.broker(damaged).restart();
            world.restart(damaged).await;
        }
        world.work(20).await;
    }
    world.dissenters(&[1, 2, 3]).await
}

#[test]
fn each_replica_leads_with_the_same_result_after_absences_and_flipped_bytes() {
    for seed in seeds(2) {
        assert_eq!(Sim::run(seed, random_faults).answer, [0; 0], "seed {seed}");
    }
}
