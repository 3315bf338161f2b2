//! One run: clients of all kinds, faults of brokers, connections and members, and a calm end.

use super::checker::{Checker, Value, check_copies};
use super::cluster::Cluster;
use super::copier::copy;
use super::member::{value_of, work};
use super::writer::write;
use crate::Totals;
use ottla_client::admin::{At, LogOffsets, Topic};
use ottla_client::{Client, Event, Start, TopicPartition};
use ottla_sim::net::NetRates;
use ottla_sim::{Crash, Random, Sim};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

pub(super) const ORDERS: &str = "orders";
pub(super) const COPIES: &str = "copies";
/// A topic that is deleted and created again.
const RENEWED: &str = "renewed";
const PARTITIONS: i32 = 2;
pub(super) const SECOND: Duration = Duration::from_secs(1);
/// The network while things go wrong: much is on its way when a connection breaks.
pub(super) const ROUGH: NetRates = NetRates {
    delay_min: Duration::from_millis(1),
    delay_max: Duration::from_millis(30),
    reset: 3_000,
    partial: 100_000,
};
/// Time in which all must be done once nothing goes wrong any more.
pub(super) const PATIENCE: Duration = Duration::from_secs(180);

/// What all clients share.
#[derive(Clone)]
pub(super) struct World {
    pub(super) sim: Sim,
    pub(super) checker: Arc<Mutex<Checker>>,
    /// Nothing goes wrong any more.
    pub(super) calm: Arc<AtomicBool>,
    /// Whether groups have the older protocol.
    pub(super) is_classic: bool,
    pub(super) address: Arc<str>,
}

impl World {
    /// A new client on a node, as soon as a broker serves it.
    pub(super) async fn client(&self, node: &str) -> Client {
        loop {
            let config = Client::config().host(self.sim.node(node).host()).bootstrap(&self.address);
            match config.set("metadata.max.age.ms", 10_000).set("default.api.timeout.ms", 10_000).connect().await {
                Ok(client) => return client,
                Err(error) => self.sim.tell(|| format!("{node} is not served: {error}")),
            }
            self.sim.sleep(SECOND / 5).await;
        }
    }
}

struct Story {
    world: World,
    cluster: Cluster,
    random: Random,
    writing: Arc<AtomicUsize>,
    lives: u32,
}

/// Runs a seed to its end; panics on the first thing that does not hold.
pub(crate) async fn run(sim: Sim) -> Totals {
    let mut random = sim.random("story");
    let count = if random.chance(300_000) { 3 } else { 1 };
    let cluster = Cluster::start(&sim, count);
    if count > 1 {
        sim.meet("moving leaders");
    }
    let is_classic = random.coin();
    let (checker, calm, address) = (Arc::default(), Arc::default(), cluster.address().into());
    let world = World { sim, checker, calm, is_classic, address };
    let mut story = Story { world, cluster, random, writing: Arc::default(), lives: 0 };
    let admin = story.world.client("admin").await;
    for topic in [ORDERS, COPIES, RENEWED] {
        story.create(&admin, topic).await;
    }
    story.begin();
    story.world.sim.network().set_rates(ROUGH);
    for _ in 0..3 + story.random.below(4) {
        let time = Duration::from_millis(story.random.below(3_000));
        story.world.sim.sleep(time).await;
        story.disturb().await;
    }
    story.world.calm.store(true, Ordering::Relaxed);
    story.world.sim.network().set_rates(NetRates::default());
    story.finish(&admin).await
}

impl Story {
    async fn create(&self, admin: &Client, topic: &str) {
        create(&self.world, admin, Topic::named(topic).replicas(self.cluster.nodes.len() as i16)).await;
    }

    fn begin(&mut self) {
        for writer in 0..2 {
            self.write(ORDERS, writer, 20);
        }
        for member in 0..2 {
            self.start_member(member);
            self.start_copier(member);
        }
    }

    fn write(&self, topic: &'static str, writer: u32, count: u32) {
        self.writing.fetch_add(1, Ordering::Relaxed);
        let (writing, task) = (self.writing.clone(), Box::pin(write(self.world.clone(), topic, writer, count)));
        self.world.sim.node("writers").spawn("writer", async move {
            task.await;
            writing.fetch_sub(1, Ordering::Relaxed);
        });
    }

    fn start_member(&mut self, member: u32) {
        self.lives += 1;
        let task = Box::pin(work(self.world.clone(), ORDERS, member, self.lives));
        self.world.sim.node(&format!("member-{member}")).spawn("member", task);
    }

    fn start_copier(&mut self, copier: u32) {
        self.lives += 1;
        let task = Box::pin(copy(self.world.clone(), copier, self.lives));
        self.world.sim.node(&format!("copier-{copier}")).spawn("copier", task);
    }

    async fn disturb(&mut self) {
        let sim = self.world.sim.clone();
        let at = self.random.index(self.cluster.nodes.len());
        let clients = ["writers", "member-0", "member-1", "copier-0", "copier-1"];
        let client = sim.node(clients[self.random.index(clients.len())]);
        let fault = self.random.below(5);
        sim.tell(|| format!("fault {fault} of broker {at} or {}", client.name()));
        match fault {
            0 => {
                self.cluster.nodes[at].crash(Crash::Process);
                sim.sleep(Duration::from_millis(self.random.below(4_000))).await;
                self.cluster.nodes[at].restart();
                self.cluster.run(at);
            }
            1 => {
                // Requests or answers arrive late, when others have taken their place.
                let (one, other) = (&self.cluster.nodes[at], &client);
                if self.random.coin() {
                    sim.network().block(one, other)
                } else {
                    sim.network().block(other, one)
                }
                sim.sleep(Duration::from_millis(self.random.below(8_000))).await;
                sim.network().heal();
            }
            2 => sim.network().reset(&self.cluster.nodes[at], &client),
            3 => {
                sim.meet("killed member");
                let member = self.random.below(2) as u32;
                let node = sim.node(&format!("member-{member}"));
                node.crash(Crash::Process);
                node.restart();
                self.start_member(member);
            }
            _ => {
                sim.meet("killed copier");
                let copier = self.random.below(2) as u32;
                let node = sim.node(&format!("copier-{copier}"));
                node.crash(Crash::Process);
                node.restart();
                self.start_copier(copier);
            }
        }
    }

    /// Lets the clients end without further faults, and compares what there is with all that was told.
    async fn finish(self, admin: &Client) -> Totals {
        let sim = &self.world.sim;
        let deadline = sim.now() + PATIENCE;
        while self.writing.load(Ordering::Relaxed) > 0 {
            assert!(sim.now() < deadline, "the writers did not come to an end");
            sim.sleep(SECOND / 5).await;
        }
        let orders = records(admin, ORDERS).await;
        self.world.checker.lock().check_written(&orders);
        let mut copies = records(admin, COPIES).await;
        while copies.len() < orders.len() || !self.world.checker.lock().are_done(&orders) {
            if sim.now() > deadline {
                self.world.checker.lock().check_done(&orders);
                check_copies(&orders, &copies);
            }
            sim.sleep(5 * SECOND).await;
            copies = records(admin, COPIES).await;
        }
        check_copies(&orders, &copies);
        self.renew(admin).await;
        let checker = self.world.checker.lock();
        Totals { acknowledgements: checker.acknowledgements(), failures: checker.failures }
    }

    /// A topic is deleted and created again while a consumer reads it, which has to see all records of both.
    async fn renew(&self, admin: &Client) {
        let sim = &self.world.sim;
        let client = self.world.client("renewed").await;
        let mut reader = client.reader().start().await.unwrap();
        let places = (0..PARTITIONS).map(|partition| TopicPartition::new(RENEWED, partition));
        reader.assign(&places.collect(), Start::Earliest);
        for round in 0..2 {
            write(self.world.clone(), RENEWED, 10 + round, 20 + 10 * round).await;
            for _ in 0..20 + 10 * round {
                let record = tokio::select! {
                    biased;
                    record = reader.next() => value_of(&record.unwrap().unwrap()),
                    () = sim.sleep(PATIENCE) => panic!("a record of the topic that was created again is lost"),
                };
                assert!(record.key.starts_with(&format!("{}-", 10 + round)), "{record:?} in round {round}");
            }
            if round == 0 {
                admin.admin().delete(Topic::named(RENEWED)).await.unwrap();
                self.create(admin, RENEWED).await;
            }
        }
    }
}

/// Creates a topic with the partitions of this world.
pub(super) async fn create(world: &World, admin: &Client, topic: Topic) {
    loop {
        match admin.admin().create(topic.clone().partitions(PARTITIONS)).await {
            Ok(_) => return,
            // A lost answer may have been good news.
            Err(error) if error.code() == Some(ottla_wire::ErrorCode::TOPIC_ALREADY_EXISTS) => return,
            Err(error) => world.sim.tell(|| format!("no topic yet: {error}")),
        }
        world.sim.sleep(SECOND / 5).await;
    }
}

/// All records that are committed, each partition in its order.
pub(super) async fn records(client: &Client, topic: &str) -> Vec<Value> {
    let places = (0..PARTITIONS).map(|partition| TopicPartition::new(topic, partition));
    let mut ends = Vec::new();
    for (place, end) in client.admin().describe(LogOffsets::of(places, At::Latest).committed()).await.unwrap() {
        ends.push((place, end.unwrap().unwrap().offset));
    }
    let reader = client.reader().topics([topic]).start_at(Start::Earliest).set("isolation.level", "read_committed");
    let mut reader = reader.start().await.unwrap();
    let mut records = vec![Vec::new(); PARTITIONS as usize];
    let is_there = |reader: &ottla_client::Consumer| {
        ends.iter().all(|(place, end)| reader.position(place).is_some_and(|position| position.offset >= *end))
    };
    while !is_there(&reader) {
        if let Some(Event::Records(held)) = reader.next_event_within(SECOND / 10).await.unwrap() {
            records[held.partition() as usize].extend(held.records().map(|record| value_of(&record)));
            held.done();
        }
    }
    records.concat()
}
