//! Three to five drivers on simulated disks, whose network loses, delays and repeats, and whose processes and machines die:
//! one leader an epoch, one log, nothing committed is lost, and all goes on after the last fault.

use super::feature_named;
use super::network::{Ways, Wire};
use crate::cleaning::Retention;
use crate::driver::{Committed, Feed, Quorum, QuorumConfig, QuorumStatus};
use crate::log::MetadataLog;
use crate::snapshot::{self, Contents, Kraft};
use crate::state::change::VoterChange;
use crate::state::ids::{Endpoint, KraftVersion, OffsetAndEpoch, ReplicaKey, Voter, VoterSet};
use crate::{DiskLog, SegmentLimits, VersionedRecord, metadata_dir};
use ottla_host::Host;
use ottla_host::planted::{self, Bug};
use ottla_log::LogDir;
use ottla_messages::records::metadata::MetadataRecord;
use ottla_sim::{Crash, Node, Random, Sim};
use ottla_wire::batch::Batches;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, Uuid};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Faults of one run.
const ROUNDS: usize = 40;

/// After the last fault all has to be well again within this time.
const PATIENCE: Duration = Duration::from_secs(30);

/// What has been seen anywhere; all nodes have to agree with it.
#[derive(Default)]
struct Truth {
    leaders: BTreeMap<LeaderEpoch, BrokerId>,
    /// Committed batches by the offset of their first record: their last offset, epoch and values.
    batches: BTreeMap<Offset, (Offset, LeaderEpoch, Vec<String>)>,
    /// Values that a leader has acknowledged, with their offsets.
    acknowledged: Vec<(Offset, String)>,
    /// Snapshots that a node took over.
    snapshots: usize,
    /// Voter changes that were committed.
    voters_changed: usize,
    /// The voters of the nodes whose whole log was committed, by the end of that log.
    voters: BTreeMap<Offset, Vec<BrokerId>>,
    /// How far each node has followed.
    followed: BTreeMap<BrokerId, Offset>,
}

impl Truth {
    fn lead(&mut self, epoch: LeaderEpoch, node: BrokerId) {
        let known = *self.leaders.entry(epoch).or_insert(node);
        assert_eq!(known, node, "two nodes lead epoch {epoch}");
    }

    fn commit(&mut self, node: BrokerId, (base, last): (Offset, Offset), epoch: LeaderEpoch, values: &[String]) {
        let followed = self.followed.entry(node).or_default();
        assert_eq!(*followed, base, "node {node} misses batches");
        *followed = last.plus(1);
        let batch = (last, epoch, values.to_vec());
        let known = self.batches.entry(base).or_insert_with(|| batch.clone());
        assert_eq!(*known, batch, "node {node} has another batch at {base}");
    }

    fn values_before(&self, end: Offset) -> Vec<String> {
        self.batches.range(..end).flat_map(|(_, (_, _, values))| values.clone()).collect()
    }
}

fn values(records: &[VersionedRecord]) -> Vec<String> {
    let name = |one: &VersionedRecord| match &one.record {
        MetadataRecord::FeatureLevel(feature) => Some(feature.name.to_string()),
        _ => None,
    };
    records.iter().filter_map(name).collect()
}

/// Follows the feed of one node for one life, and takes its snapshots.
async fn follow(me: BrokerId, quorum: Quorum, mut feed: Feed, truth: Arc<Mutex<Truth>>) {
    let mut records = Vec::new();
    truth.lock().unwrap().followed.insert(me, Offset(0));
    while let Some(item) = feed.next().await {
        match item {
            Committed::Batch { base, last, epoch, records: more, .. } => {
                truth.lock().unwrap().commit(me, (base, last), epoch, &values(&more));
                records.extend(more.into_iter().filter(|one| matches!(one.record, MetadataRecord::FeatureLevel(_))));
            }
            Committed::Snapshot { id, records: all, .. } => {
                let mut truth = truth.lock().unwrap();
                assert_eq!(values(&all), truth.values_before(id.offset), "snapshot {id} of node {me}");
                truth.followed.insert(me, id.offset);
                truth.snapshots += 1;
                records = all;
            }
            Committed::Leadership(leadership) if leadership.leader == Some(me) => {
                truth.lock().unwrap().lead(leadership.epoch, me);
            }
            Committed::SnapshotDue { id, last_timestamp_ms } => {
                quorum.write_snapshot(id, last_timestamp_ms, records.clone()).await;
            }
            Committed::Leadership(_) | Committed::Bootstrap(_) => {}
        }
    }
}

/// Who votes in a world.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Voting {
    /// All nodes, by `controller.quorum.voters`.
    Static,
    /// By records of the log, which change.
    Dynamic,
}

struct World {
    sim: Sim,
    voting: Voting,
    random: Random,
    nodes: Vec<(BrokerId, Node)>,
    ways: Arc<Mutex<Ways>>,
    truth: Arc<Mutex<Truth>>,
    sent: usize,
}

fn key(id: BrokerId) -> ReplicaKey {
    ReplicaKey::new(id, Uuid([id.0 as u8; 16]))
}

fn endpoint(id: BrokerId) -> Endpoint {
    Endpoint { listener: "CONTROLLER".to_owned(), host: id.to_string(), port: 1 }
}

fn voter(id: BrokerId) -> Voter {
    Voter { key: key(id), endpoints: vec![endpoint(id)], kraft_versions: (0, 1) }
}

fn config(me: BrokerId, nodes: usize, voting: Voting) -> QuorumConfig {
    let all = || (1..=nodes as i32).map(BrokerId);
    let mut config = QuorumConfig::new(me, Uuid([me.0 as u8; 16]));
    match voting {
        Voting::Static => {
            let without_directory = |id| Voter { key: ReplicaKey { id, directory: None }, ..voter(id) };
            config.static_voters = VoterSet::new(all().map(without_directory));
        }
        Voting::Dynamic => config.bootstrap_servers = all().map(endpoint).collect(),
    }
    config.endpoints = vec![endpoint(me)];
    config.snapshot_bytes = 2_000;
    config.retention = Retention { bytes: 2_000, ms: -1 };
    config
}

/// Formats a directory for dynamic voters, of which there are three at first.
fn format(host: &Host, me: BrokerId) {
    let first = VoterSet::new((1..=3).map(|id| voter(BrokerId(id))));
    let voters = Some(first).filter(|first| first.get(me).is_some());
    let kraft = Kraft { version: KraftVersion::DYNAMIC, voters };
    let id = OffsetAndEpoch::BOOTSTRAP;
    let contents = Contents { id, last_timestamp_ms: 0, now_ms: 0, kraft: Some(&kraft), records: &[] };
    snapshot::write(&*host.disk, Path::new("/data/__cluster_metadata-0"), contents).unwrap();
    host.disk.sync_dir(Path::new("/data")).unwrap();
}

/// Limits that make the log drop segments within a run.
const SEGMENTS: SegmentLimits = SegmentLimits { bytes: 1_500, ms: i64::MAX };

impl World {
    async fn new(sim: Sim, voting: Voting) -> World {
        let mut random = sim.random("quorum world");
        let size = if voting == Voting::Dynamic { 5 } else { [3, 3, 5][random.index(3)] };
        let nodes: Vec<_> = (1..=size).map(|id| (BrokerId(id), sim.node(&id.to_string()))).collect();
        let ways = Ways { slowest_ms: 5, refused: 500, ..Ways::default() };
        let ways = Arc::new(Mutex::new(ways));
        let mut world = World { sim, voting, random, nodes, ways, truth: Arc::default(), sent: 0 };
        for at in 0..world.nodes.len() {
            let disk = world.nodes[at].1.disk();
            ottla_host::Disk::create_dir_all(disk, Path::new("/data")).unwrap();
            ottla_host::Disk::sync_dir(disk, Path::new("/")).unwrap();
            if voting == Voting::Dynamic {
                format(&world.nodes[at].1.host(), world.nodes[at].0);
            }
            world.start(at).await;
        }
        world
    }

    async fn start(&mut self, at: usize) {
        let (me, node) = self.nodes[at].clone();
        let host = node.host();
        let peers = Wire { me, host: host.clone(), ways: self.ways.clone() };
        let dir = LogDir::open(&host, Path::new("/data"), 64).unwrap();
        let log = DiskLog::open(&dir, SEGMENTS).unwrap();
        let settings = (config(me, self.nodes.len(), self.voting), Arc::new(peers) as _);
        let (quorum, feed) = Quorum::start(&host, &metadata_dir(&dir), Box::new(log), settings).await.unwrap();
        self.ways.lock().unwrap().up.insert(me, quorum.clone());
        let failing = quorum.clone();
        node.spawn("no failure", async move { panic!("node {me} failed: {}", failing.failed().await) });
        node.spawn("follower", follow(me, quorum, feed, self.truth.clone()));
    }

    fn kill(&mut self, at: usize) {
        let (id, node) = &self.nodes[at];
        self.ways.lock().unwrap().up.remove(id);
        node.crash(if self.random.coin() { Crash::Power } else { Crash::Process });
    }

    async fn revive(&mut self, at: usize) {
        if self.nodes[at].1.is_down() {
            self.nodes[at].1.restart();
            self.start(at).await;
        }
    }

    /// Has whoever leads append a value; not all of them are ever acknowledged.
    fn append(&mut self) {
        self.sent += 1;
        let value = format!("value {}", self.sent);
        let up = self.ways.lock().unwrap().up.clone();
        // A leader that was deposed without knowing is given values too.
        for (id, quorum) in up {
            let leadership = *quorum.leadership().borrow();
            if leadership.leader == Some(id) {
                let (value, truth, record) = (value.clone(), self.truth.clone(), feature_named(&value));
                self.sim.spawn("append", async move {
                    if let Ok(offset) = quorum.append(leadership.epoch, vec![record]).await {
                        truth.lock().unwrap().acknowledged.push((offset, value));
                    }
                });
            }
        }
    }

    /// Has whoever leads give a vote to a node, or take it away.
    fn change_voters(&mut self) {
        let id = self.nodes[self.random.index(self.nodes.len())].0;
        for (_, quorum) in self.ways.lock().unwrap().up.clone() {
            let status = quorum.status();
            let votes = status.voters.get(id).is_some();
            let change = if votes { VoterChange::Remove(key(id)) } else { VoterChange::Add(voter(id)) };
            let truth = self.truth.clone();
            self.sim.spawn("voter change", async move {
                if quorum.change_voters(change, true).await.is_ok() {
                    truth.lock().unwrap().voters_changed += 1;
                }
            });
        }
    }

    fn equal_logs_have_equal_voters(&self) {
        for (id, quorum) in &self.ways.lock().unwrap().up {
            let QuorumStatus { high_watermark, end, voters, .. } = quorum.status();
            if high_watermark == Some(end) {
                let voters = Vec::from_iter(voters.ids());
                let mut truth = self.truth.lock().unwrap();
                assert_eq!(*truth.voters.entry(end).or_insert(voters.clone()), voters, "node {id} at {end}");
            }
        }
    }

    async fn disturb(&mut self) {
        if self.voting == Voting::Dynamic && self.random.coin() {
            self.change_voters();
        }
        let at = self.random.index(self.nodes.len());
        let other = self.random.index(self.nodes.len());
        match self.random.below(10) {
            0..3 => self.kill(at),
            3..6 => {
                for at in 0..self.nodes.len() {
                    if self.random.coin() {
                        self.revive(at).await;
                    }
                }
            }
            6 => {
                let way = (self.nodes[at].0, self.nodes[other].0);
                self.ways.lock().unwrap().cut.insert(way);
            }
            7 => self.ways.lock().unwrap().cut.clear(),
            8 => self.ways.lock().unwrap().lost = self.random.below(200),
            _ => self.ways.lock().unwrap().slowest_ms = self.random.below(300),
        }
    }

    async fn heal(&mut self) {
        {
            let mut ways = self.ways.lock().unwrap();
            ways.cut.clear();
            (ways.lost, ways.slowest_ms) = (0, 5);
        }
        for at in 0..self.nodes.len() {
            self.revive(at).await;
        }
    }

    /// After the last fault a value is acknowledged, and every node follows up to it.
    async fn recovers(&mut self) {
        let until = self.sim.now() + PATIENCE;
        let before = self.truth.lock().unwrap().acknowledged.len();
        while self.truth.lock().unwrap().acknowledged.len() == before {
            assert!(self.sim.now() < until, "nothing is acknowledged after the last fault: {:#?}", self.statuses());
            self.append();
            self.sim.sleep(Duration::from_millis(200)).await;
        }
        let last = self.truth.lock().unwrap().acknowledged.iter().map(|(offset, _)| *offset).max().unwrap();
        while !self.nodes.iter().all(|(id, _)| self.truth.lock().unwrap().followed[id] > last) {
            assert!(self.sim.now() < until, "a node does not follow after the last fault");
            self.sim.sleep(Duration::from_millis(100)).await;
        }
    }

    fn statuses(&self) -> Vec<String> {
        let up = self.ways.lock().unwrap().up.clone();
        let text = |(id, quorum): (&BrokerId, &Quorum)| {
            let QuorumStatus { epoch, leader, high_watermark, end, voters, .. } = quorum.status();
            let voters: Vec<_> = voters.ids().collect();
            format!("{id}: epoch {epoch} leader {leader:?} committed {high_watermark:?} end {end} voters {voters:?}")
        };
        up.iter().map(text).collect()
    }

    fn nothing_acknowledged_is_lost(&self) {
        let truth = self.truth.lock().unwrap();
        for (offset, value) in &truth.acknowledged {
            let batch = truth.batches.range(..=*offset).next_back();
            let is_there = batch.is_some_and(|(_, (last, _, values))| last >= offset && values.contains(value));
            assert!(is_there, "{value} was acknowledged at {offset} and is gone");
        }
    }

    /// Stops all nodes; their logs are the same bytes below every high watermark.
    async fn logs_are_equal(&self) {
        let quorums: Vec<Quorum> = self.ways.lock().unwrap().up.values().cloned().collect();
        let committed = quorums.iter().map(|quorum| quorum.status().high_watermark.unwrap_or_default()).min().unwrap();
        for quorum in quorums {
            quorum.stop().await;
        }
        let mut all: BTreeMap<Offset, Vec<u8>> = BTreeMap::new();
        for (id, node) in &self.nodes {
            node.restart();
            for (offset, bytes) in batches(&node.host(), committed) {
                let known = all.entry(offset).or_insert_with(|| bytes.clone());
                assert_eq!(*known, bytes, "the log of node {id} differs at {offset}");
            }
        }
    }
}

fn batches(host: &Host, upto: Offset) -> Vec<(Offset, Vec<u8>)> {
    let dir = LogDir::open(host, Path::new("/data"), 64).unwrap();
    let log = DiskLog::open(&dir, SEGMENTS).unwrap();
    let mut found = Vec::new();
    let mut at = log.start();
    while at < upto.min(log.end()) {
        let bytes = log.read(at, 1 << 20).unwrap();
        for batch in Batches::new(&bytes) {
            let (header, bytes) = batch.unwrap();
            at = header.next_offset();
            if at <= upto {
                found.push((header.base_offset(), bytes.to_vec()));
            }
        }
    }
    found
}

/// What a run has met: epochs with a leader, values acknowledged, snapshots taken over.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Met {
    leaders: usize,
    acknowledged: usize,
    snapshots: usize,
    voters_changed: usize,
}

fn play(seed: u64, voting: Voting) -> Met {
    let outcome = Sim::run(seed, async |sim: Sim| {
        let mut world = World::new(sim, voting).await;
        for _ in 0..ROUNDS {
            for _ in 0..world.random.index(4) {
                world.append();
            }
            let pause = world.random.below(1_500);
            world.sim.sleep(Duration::from_millis(pause)).await;
            world.equal_logs_have_equal_voters();
            world.disturb().await;
        }
        world.heal().await;
        world.recovers().await;
        world.nothing_acknowledged_is_lost();
        world.logs_are_equal().await;
        let truth = world.truth.lock().unwrap();
        Met {
            leaders: truth.leaders.len(),
            acknowledged: truth.acknowledged.len(),
            snapshots: truth.snapshots,
            voters_changed: truth.voters_changed,
        }
    });
    outcome.answer
}

fn play_all(seeds: std::ops::Range<u64>, voting: Voting) -> Met {
    let mut all = Met::default();
    for seed in seeds {
        let met = play(seed, voting);
        all.leaders += met.leaders;
        all.acknowledged += met.acknowledged;
        all.snapshots += met.snapshots;
        all.voters_changed += met.voters_changed;
    }
    println!("{all:?}");
    all
}

#[test]
fn quorum_loses_nothing_and_goes_on_whatever_happens_to_its_nodes() {
    let seeds = ottla_sim::seeds(40);
    let runs = seeds.clone().count();
    let all = play_all(seeds, Voting::Static);
    assert!(all.leaders > 2 * runs && all.acknowledged > 10 * runs && all.snapshots > runs / 4, "{all:?}");
}

#[test]
fn quorum_loses_nothing_while_its_voters_change() {
    let seeds = ottla_sim::seeds(20);
    let runs = seeds.clone().count();
    let all = play_all(seeds, Voting::Dynamic);
    assert!(all.leaders > 2 * runs && all.acknowledged > 10 * runs && all.voters_changed > 2 * runs, "{all:?}");
}

/// Kills the process that leads; how long it takes until another one does.
fn time_without_leader(seed: u64) -> Duration {
    let outcome = Sim::run(seed, async |sim: Sim| {
        let mut world = World::new(sim, Voting::Static).await;
        world.ways.lock().unwrap().refused = 1_000;
        world.recovers().await;
        let (epoch, leader) = world.truth.lock().unwrap().leaders.last_key_value().map(|(a, b)| (*a, *b)).unwrap();
        let at = world.nodes.iter().position(|(id, _)| *id == leader).unwrap();
        world.ways.lock().unwrap().up.remove(&leader);
        world.nodes[at].1.crash(Crash::Process);
        let killed = world.sim.now();
        while world.truth.lock().unwrap().leaders.range(epoch..).count() < 2 {
            world.sim.sleep(Duration::from_millis(1)).await;
        }
        world.sim.now().since(killed)
    });
    outcome.answer
}

#[test]
fn another_leads_soon_after_the_process_of_the_leader_has_ended() {
    let mut times: Vec<Duration> = ottla_sim::seeds(50).map(time_without_leader).collect();
    times.sort();
    println!("{times:?}");
    assert!(times[times.len() / 2] < Duration::from_millis(300), "{times:?}");
    assert!(times[times.len() - 1] < Duration::from_millis(1_000), "{times:?}");
}

/// Returns whether one of the first seeds stumbles over the bug.
fn is_caught(bug: Bug, voting: Voting) -> bool {
    let _planted = planted::plant(bug);
    let caught = (0..1_000).find(|seed| std::panic::catch_unwind(|| play(*seed, voting)).is_err());
    println!("{bug:?} is caught by seed {caught:?}");
    caught.is_some()
}

#[test]
fn fetches_that_promise_what_is_not_flushed_are_caught() {
    assert!(is_caught(Bug::EarlyFetch, Voting::Static));
}

#[test]
fn voters_that_a_truncation_does_not_take_back_are_caught() {
    assert!(is_caught(Bug::KeptVoters, Voting::Dynamic));
}
