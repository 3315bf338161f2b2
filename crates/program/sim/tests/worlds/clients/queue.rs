//! A share group with order by key and dead letters on three whole brokers, which die like its members.

use super::checker::Value;
use super::cluster::Cluster;
use super::member::value_of;
use super::story::{PATIENCE, ROUGH, SECOND, World, create, records};
use super::writer::write;
use crate::Totals;
use ottla_client::Client;
use ottla_client::admin::{Configs, Topic};
use ottla_sim::net::NetRates;
use ottla_sim::{Crash, Random, Sim};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const JOBS: &str = "jobs";
const LETTERS: &str = "dlq.jobs";
const MEMBERS: u64 = 3;
const SETTINGS: [(&str, &str); 7] = [
    ("share.auto.offset.reset", "earliest"),
    ("share.delivery.count.limit", "10"),
    ("share.record.lock.duration.ms", "15000"),
    ("ottla.share.ordering", "key"),
    ("ottla.share.retry.backoff.ms", "50"),
    ("errors.deadletterqueue.topic.name", LETTERS),
    ("errors.deadletterqueue.copy.record.enable", "true"),
];

/// What the members have done. A step is one delivery.
#[derive(Default)]
struct Work {
    steps: u64,
    /// The step in which a record was first delivered.
    begun: BTreeMap<Value, u64>,
    /// The step in which it was first accepted or rejected.
    ended: BTreeMap<Value, u64>,
}

struct Story {
    world: World,
    cluster: Cluster,
    random: Random,
    work: Arc<Mutex<Work>>,
}

/// Runs a seed to its end; panics on the first thing that does not hold.
pub(crate) async fn run_queue(sim: Sim) -> Totals {
    let (cluster, random) = (Cluster::start(&sim, 3), sim.random("story"));
    let (checker, calm, address) = (Arc::default(), Arc::default(), cluster.address().into());
    let world = World { sim: sim.clone(), checker, calm, is_classic: false, address };
    let admin = world.client("admin").await;
    create(&world, &admin, Topic::named(JOBS).replicas(3)).await;
    create(&world, &admin, Topic::named(LETTERS).replicas(3).set("errors.deadletterqueue.group.enable", true)).await;
    let settings = SETTINGS.iter().fold(Configs::group(JOBS), |settings, (name, value)| settings.set(name, value));
    admin.admin().alter(settings).await.unwrap();
    let mut story = Story { world, cluster, random, work: Arc::default() };
    let is_written = Arc::new(AtomicBool::new(false));
    let (done, writer) = (is_written.clone(), Box::pin(write(story.world.clone(), JOBS, 0, 20)));
    sim.node("writers").spawn("writer", async move {
        writer.await;
        done.store(true, Ordering::Relaxed);
    });
    (0..MEMBERS).for_each(|member| story.start_member(member));
    sim.network().set_rates(ROUGH);
    for _ in 0..5 {
        sim.sleep(Duration::from_millis(1_000 + story.random.below(2_000))).await;
        story.disturb().await;
    }
    story.world.calm.store(true, Ordering::Relaxed);
    sim.network().set_rates(NetRates::default());
    let deadline = sim.now() + PATIENCE;
    while !is_written.load(Ordering::Relaxed) {
        assert!(sim.now() < deadline, "the writer did not come to an end");
        sim.sleep(SECOND).await;
    }
    story.finish(&admin).await
}

impl Story {
    fn start_member(&self, member: u64) {
        let task = Box::pin(work(self.world.clone(), member, self.work.clone()));
        self.world.sim.node(&format!("member-{member}")).spawn("member", task);
    }

    async fn disturb(&mut self) {
        let (sim, at, member) = (&self.world.sim, self.random.index(3), self.random.below(MEMBERS));
        let node = sim.node(&format!("member-{member}"));
        match self.random.below(4) {
            0 | 1 => {
                self.cluster.nodes[at].crash(Crash::Process);
                sim.sleep(Duration::from_millis(self.random.below(4_000))).await;
                self.cluster.nodes[at].restart();
                self.cluster.run(at);
            }
            2 => sim.network().reset(&self.cluster.nodes[at], &node),
            _ => {
                sim.meet("killed member");
                node.crash(Crash::Process);
                node.restart();
                self.start_member(member);
            }
        }
    }

    async fn finish(self, admin: &Client) -> Totals {
        let (sim, jobs) = (&self.world.sim, records(admin, JOBS).await);
        let deadline = sim.now() + PATIENCE;
        loop {
            let letters = records(admin, LETTERS).await;
            assert!(letters.iter().all(is_poison), "a record that was accepted is among {letters:?}");
            let is_finished =
                |job: &&Value| self.work.lock().ended.contains_key(job) && (!is_poison(job) || letters.contains(job));
            let Some(job) = jobs.iter().find(|job| !is_finished(job)) else { break };
            assert!(sim.now() < deadline, "{job:?} is lost or stuck");
            sim.sleep(5 * SECOND).await;
        }
        let (work, mut last_of_key) = (self.work.lock(), BTreeMap::new());
        for job in &jobs {
            if let Some(before) = last_of_key.insert(&job.key, job) {
                assert!(work.ended[before] < work.begun[job], "{job:?} has overtaken {before:?}");
            }
        }
        Totals { acknowledgements: jobs.len() as u64, failures: work.steps - jobs.len() as u64 }
    }
}

fn is_poison(job: &Value) -> bool {
    job.number % 7 == 3
}

/// Works for ever: rejects some records, and releases some at their first delivery.
async fn work(world: World, member: u64, work: Arc<Mutex<Work>>) {
    let client = world.client(&format!("member-{member}")).await;
    let mut queue = client.share_consumer(JOBS).topics([JOBS]).start().await.unwrap();
    loop {
        match queue.next().await {
            Ok(None) => return,
            Ok(Some(record)) => {
                let (job, work) = (value_of(&record), &mut *work.lock());
                work.steps += 1;
                work.begun.entry(job.clone()).or_insert(work.steps);
                if job.number % 5 == 0 && record.delivery_count() == 1 {
                    record.release();
                    continue;
                }
                if is_poison(&job) {
                    record.reject()
                } else {
                    record.accept()
                }
                work.ended.entry(job).or_insert(work.steps);
            }
            Err(error) => world.sim.tell(|| format!("member {member} goes on after: {error}")),
        }
        world.sim.sleep(Duration::from_millis(5)).await;
    }
}
