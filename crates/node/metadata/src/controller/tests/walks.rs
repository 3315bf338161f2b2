//! Random walks of 3 to 7 brokers: they start, report, stop, die and come back, leaders propose who is in sync, topics are
//! made and moved. Whatever happens in whatever order, the rules below hold. A walk that fails prints itself as a script.

use std::collections::{BTreeMap, BTreeSet};
use std::panic;

use ottla_host::planted::{self, Bug};
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, PartitionIndex};

use super::World;
use crate::controller::brokers::directories::is_online;
use crate::image::{Broker, Image, NO_LEADER, Partition};

/// Steps of one walk.
const STEPS: usize = 120;

/// Numbers from a seed (SplitMix64).
struct Dice(u64);

impl Dice {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % bound as u64) as usize
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())]
    }
}

/// A broker's process and what it left on disk.
#[derive(Default)]
struct Node {
    process: u8,
    is_running: bool,
    /// Epoch that the controller gave the present process, and the offset of its registration.
    registered: Option<(i64, i64)>,
    /// Epoch that the last clean stop left behind.
    clean_epoch: i64,
}

type Place = (Uuid, PartitionIndex);

struct Walk {
    world: World,
    dice: Dice,
    has_elr: bool,
    nodes: BTreeMap<i32, Node>,
    /// Who has every acknowledged record of a partition.
    complete: BTreeMap<Place, BTreeSet<i32>>,
    topics: usize,
    script: String,
}

impl Walk {
    fn new(seed: u64) -> Walk {
        let mut dice = Dice(seed);
        let brokers = 3 + dice.below(5) as i32;
        let has_elr = dice.one_in(2);
        let nodes = (1..=brokers).map(|id| (id, Node { clean_epoch: -1, ..Node::default() })).collect();
        let mut walk = Walk {
            world: World::new(),
            dice,
            has_elr,
            nodes,
            complete: BTreeMap::new(),
            topics: 0,
            script: String::new(),
        };
        if has_elr {
            walk.run("feature eligible.leader.replicas.version 1");
        }
        for id in 1..=brokers {
            walk.start(id);
            walk.report(id);
        }
        walk.create();
        walk
    }

    fn run(&mut self, line: &str) -> String {
        let before = self.world.image.clone();
        self.script += &format!("> {line}\n");
        let out = self.world.run(line);
        self.script += &out;
        self.follow_elections(&before);
        self.check(&before);
        out
    }

    fn broker(&self, id: i32) -> Option<&Broker> {
        self.world.image.broker(BrokerId(id)).map(|broker| &**broker)
    }

    /// Whether the process that runs is the one that the controller knows.
    fn is_known(&self, id: i32) -> bool {
        let node = &self.nodes[&id];
        let epoch = node.registered.map(|(epoch, _)| epoch);
        node.is_running && epoch.is_some() && epoch == self.broker(id).map(|broker| broker.epoch)
    }

    fn start(&mut self, id: i32) {
        let node = self.nodes.get_mut(&id).unwrap();
        if !node.is_running {
            node.is_running = true;
            node.process += 1;
        }
        if node.registered.is_some() {
            return;
        }
        let process = id as u8 * 30 + node.process % 30;
        let line = format!("register {id} process={process} was={}", node.clean_epoch);
        if !self.run(&line).contains("refused") {
            let epoch = self.broker(id).unwrap().epoch;
            let at = self.world.offset - 1;
            let node = self.nodes.get_mut(&id).unwrap();
            (node.registered, node.clean_epoch) = (Some((epoch, at)), -1);
        }
    }

    fn report(&mut self, id: i32) {
        let Some((_, registered_at)) = self.nodes[&id].registered.filter(|_| self.is_known(id)) else { return };
        let last = self.world.offset - 1;
        let followed = if self.dice.one_in(4) { registered_at - 1 } else { last };
        let was_fenced = self.broker(id).unwrap().fenced;
        self.run(&format!("beat {id} at={followed}"));
        let is_fenced = self.broker(id).unwrap().fenced;
        self.require(!was_fenced || is_fenced || followed >= registered_at, "a broker serves before it has caught up");
    }

    fn stop(&mut self, id: i32) {
        if self.is_known(id) && self.run(&format!("beat {id} stop")).contains("may stop") {
            let node = self.nodes.get_mut(&id).unwrap();
            node.is_running = false;
            node.clean_epoch = node.registered.take().unwrap().0;
        }
    }

    fn kill(&mut self, id: i32) {
        let node = self.nodes.get_mut(&id).unwrap();
        if !node.is_running {
            return;
        }
        (node.is_running, node.registered, node.clean_epoch) = (false, None, -1);
        if self.has_elr {
            // The machine went down with the process: the end of each log may be missing.
            self.complete.values_mut().for_each(|complete| complete.retain(|one| *one != id));
        }
        if self.broker(id).is_some() {
            self.run(&format!("disconnected {id}"));
        }
    }

    fn create(&mut self) {
        self.topics += 1;
        let replicas = 1 + self.dice.below(3);
        let (partitions, min) = (1 + self.dice.below(3), 1 + self.dice.below(3));
        let unclean = if self.dice.one_in(5) { " unclean.leader.election.enable=true" } else { "" };
        let line = format!(
            "create t{} partitions={partitions} replicas={replicas} min.insync.replicas={min}{unclean}",
            self.topics
        );
        self.run(&line);
    }

    fn partitions(image: &Image) -> Vec<(String, Place, Partition)> {
        let of_topic = |topic: &std::sync::Arc<crate::image::Topic>| {
            let topic = topic.clone();
            let all: Vec<_> = topic.partitions.iter().map(|(index, one)| (*index, one.clone())).collect();
            all.into_iter().map(move |(index, one)| (topic.name.to_string(), (topic.id, index), one))
        };
        image.topics().flat_map(of_topic).collect()
    }

    fn any_partition(&mut self) -> Option<(String, Place, Partition)> {
        let mut all = Walk::partitions(&self.world.image);
        let at = self.dice.below(all.len().max(1));
        (at < all.len()).then(|| all.swap_remove(at))
    }

    /// Records are acknowledged if enough replicas are in sync and all of those answer; they have them and nobody else.
    fn produce(&mut self) {
        let Some((name, place, partition)) = self.any_partition() else { return };
        let configs = self.world.image.topic_configs(&name).unwrap();
        let min: usize = configs["min.insync.replicas"].parse().unwrap();
        let isr = partition.isr.numbers();
        let answers = partition.leader != NO_LEADER && isr.iter().all(|id| self.is_known(*id));
        if answers && isr.len() >= min.min(partition.replicas.as_slice().len()) {
            self.complete.insert(place, isr.into_iter().collect());
        }
    }

    /// A leader proposes whom it has seen catch up, now and then a process that has gone since.
    fn propose(&mut self) {
        let Some((name, place, partition)) = self.any_partition() else { return };
        let leader = partition.leader.0;
        if partition.leader == NO_LEADER || !self.is_known(leader) {
            return;
        }
        let mut isr = vec![leader];
        let mut words = vec![leader.to_string()];
        for id in partition.replicas.numbers() {
            if id == leader || self.dice.one_in(3) {
                continue;
            }
            if self.is_known(id) {
                isr.push(id);
                words.push(id.to_string());
            } else if self.dice.one_in(3) {
                words.push(format!("{id}@1"));
            }
        }
        self.complete.get_mut(&place).unwrap().extend(isr);
        self.run(&format!("propose {leader} {name}:{}={}", place.1, words.join(",")));
    }

    fn reassign(&mut self) {
        let Some((name, place, partition)) = self.any_partition() else { return };
        let mut brokers: Vec<i32> = self.nodes.keys().copied().collect();
        let count = partition.replicas.as_slice().len().min(3);
        let target: Vec<String> =
            (0..count).map(|_| brokers.swap_remove(self.dice.below(brokers.len())).to_string()).collect();
        let target = if self.dice.one_in(3) { String::new() } else { format!("={}", target.join(",")) };
        self.run(&format!("reassign {name}:{}{target}", place.1));
    }

    fn expire(&mut self) {
        let seconds = self.dice.pick(&["0.5", "1", "4", "9"]);
        self.run(&format!("wait {seconds}"));
        while self.run("expire") != "nobody is silent\n" {}
    }

    fn step(&mut self) {
        let ids: Vec<i32> = self.nodes.keys().copied().collect();
        let id = self.dice.pick(&ids);
        match self.dice.below(20) {
            0..=3 => self.start(id),
            4..=7 => self.report(id),
            8 => self.stop(id),
            9 => self.kill(id),
            10..=11 => self.expire(),
            12..=14 => self.propose(),
            15..=16 => self.produce(),
            17 => self.reassign(),
            18 if self.dice.one_in(3) => drop(self.run("new-controller")),
            18 => {
                let election = self.dice.pick(&["elect preferred", "elect preferred", "elect unclean"]);
                self.run(election);
            }
            _ if self.dice.one_in(2) => self.create(),
            _ => {
                let (topic, min) = (1 + self.dice.below(self.topics), 1 + self.dice.below(3));
                self.run(&format!("alter topic t{topic} min.insync.replicas={min}"));
            }
        }
    }

    /// A new partition has no records; after an unclean election the leader's are all that count.
    fn follow_elections(&mut self, before: &Image) {
        for (_, place, partition) in Walk::partitions(&self.world.image) {
            let former = before.topic_by_id(&place.0).and_then(|topic| topic.partitions.get(&place.1));
            let is_unclean = former.is_some_and(|former| {
                former.leader != partition.leader
                    && partition.leader != NO_LEADER
                    && !former.isr.contains(partition.leader)
                    && !former.elr().contains(&partition.leader.0)
                    && !self.complete[&place].contains(&partition.leader.0)
            });
            let Some(former) = former else {
                self.complete.insert(place, partition.replicas.numbers().into_iter().collect());
                continue;
            };
            if is_unclean {
                self.require(partition.recovery == 1, "an unclean election is not marked");
                let is_allowed =
                    self.allows_unclean(&place.0) || (former.isr.as_slice().is_empty() && former.elr().is_empty());
                let is_allowed = is_allowed || self.script.lines().rev().any(|line| line == "> elect unclean");
                self.require(is_allowed, "an unclean election without need");
                self.complete.insert(place, BTreeSet::from([partition.leader.0]));
            }
        }
    }

    fn allows_unclean(&self, topic: &Uuid) -> bool {
        let name = &self.world.image.topic_by_id(topic).unwrap().name;
        self.world
            .image
            .topic_configs(name)
            .is_some_and(|configs| configs.contains_key("unclean.leader.election.enable"))
    }

    fn require(&self, holds: bool, rule: &str) {
        assert!(holds, "{rule}:\n{}", self.script);
    }

    fn check(&self, before: &Image) {
        for (name, place, partition) in Walk::partitions(&self.world.image) {
            let what = format!("{name}-{} {partition:?}", place.1);
            let require = |holds: bool, rule: &str| self.require(holds, &format!("{rule}: {what}"));
            let (isr, elr) = (partition.isr.numbers(), partition.elr());
            require(isr.iter().all(|id| partition.replicas.contains(BrokerId(*id))), "who is in sync is no replica");
            require(!isr.iter().any(|id| elr.contains(id)), "a replica is in sync and eligible");
            if partition.leader == NO_LEADER {
                let may_lead = |id: &i32| {
                    let broker = self.broker(*id).filter(|broker| broker.is_active());
                    let directory = partition.directory_of(BrokerId(*id)).unwrap_or_default();
                    broker.is_some_and(|broker| is_online(broker, directory))
                };
                let eligible = if isr.is_empty() { elr } else { &isr[..] };
                require(!eligible.iter().any(may_lead), "a living replica with every record does not lead");
            } else {
                require(partition.isr.contains(partition.leader), "a leader is not in sync");
                let leader = self.broker(partition.leader.0);
                require(leader.is_some_and(|leader| !leader.fenced), "a fenced broker leads");
            }
            let lacks = |id: &&i32| self.is_known(**id) && !self.complete[&place].contains(id);
            require(!isr.iter().chain(elr).any(|id| lacks(&id)), "who is in sync or eligible lacks a record");
            let former = before.topic_by_id(&place.0).and_then(|topic| topic.partitions.get(&place.1));
            if let Some(former) = former.filter(|former| **former != partition) {
                require(partition.partition_epoch > former.partition_epoch, "a partition epoch stays");
                let is_same = former.leader == partition.leader;
                require(is_same || partition.leader_epoch > former.leader_epoch, "a leader epoch stays");
            }
        }
    }
}

fn walk(seed: u64) {
    let mut walk = Walk::new(seed);
    for _ in 0..STEPS {
        walk.step();
        walk.run("survey");
    }
}

#[test]
fn partitions_keep_their_rules_whatever_brokers_do() {
    for seed in 0..400 {
        if let Err(cause) = panic::catch_unwind(|| walk(seed)) {
            println!("seed {seed}");
            panic::resume_unwind(cause);
        }
    }
}

#[test]
fn planted_bugs_break_a_rule() {
    for bug in [Bug::KeptEligible, Bug::HastyLastLeader, Bug::EarlyUnfence] {
        let fails = |seed: &u64| {
            let _planted = planted::plant(bug);
            panic::catch_unwind(|| walk(*seed)).is_err()
        };
        let caught = (0..1_000).find(fails);
        println!("{bug:?} is caught by seed {caught:?}");
        assert!(caught.is_some(), "{bug:?} was not caught");
    }
}
