//! Chores of an active controller whose cluster grows from one broker to three.

use std::iter::repeat_n;
use std::time::Duration;

use ottla_host::{Chance, Monotonic};
use ottla_messages::records::metadata::{
    BrokerRegistrationChangeRecord, FeatureLevelRecord, MetadataRecord, RegisterBrokerRecord,
};
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, PartitionIndex};

use super::Duties;
use crate::controller::{
    Answer, Command, ConfigChange, ConfigOperation, Controller, Moment, NewTopic, Proposal, Sessions,
};
use crate::image::{ConfigResource, Image};
use crate::internal::TRANSACTIONS;
use crate::settings::BrokerConfig;
use crate::survey::{self, Surveys};

struct Zeros;

impl Chance for Zeros {
    fn fill(&self, _: &'static str, bytes: &mut [u8]) {
        bytes.fill(7);
    }
}

struct World {
    config: BrokerConfig,
    controller: Controller,
    duties: Duties,
    image: Image,
    now: Monotonic,
}

impl World {
    fn new(settings: &str) -> World {
        let needed = "process.roles=broker,controller node.id=1 controller.quorum.bootstrap.servers=a:1 log.dirs=/d \
                      listeners=PLAINTEXT://:1,CONTROLLER://:2 controller.listener.names=CONTROLLER ";
        let pairs = format!("{needed}{settings}");
        let pairs = pairs.split_whitespace().filter_map(|pair| pair.split_once('='));
        let texts = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let config = BrokerConfig::parse(&texts).unwrap();
        let now = Monotonic(0);
        let (controller, duties) = (Controller::new(&config), Duties::begin(&config, now));
        let mut world = World { config, controller, duties, image: Image::default(), now };
        let level = FeatureLevelRecord { name: "metadata.version".into(), feature_level: 33 };
        world.image.apply(&[MetadataRecord::FeatureLevel(level)]).unwrap();
        world.join(1);
        world
    }

    fn join(&mut self, id: i32) {
        let log_dirs = vec![Uuid([id as u8; 16])];
        let rack = Some(format!("r{id}").into());
        let record = RegisterBrokerRecord { broker_id: id, fenced: false, log_dirs, rack, ..Default::default() };
        self.image.apply(&[MetadataRecord::RegisterBroker(record)]).unwrap();
    }

    fn fence(&mut self, id: i32, fenced: i8) {
        let record = BrokerRegistrationChangeRecord { broker_id: id, fenced, ..Default::default() };
        self.image.apply(&[MetadataRecord::BrokerRegistrationChange(record)]).unwrap();
    }

    fn decide(&mut self, command: &Command) -> Answer {
        let moment = Moment {
            budget: &|_| true,
            next_offset: 1,
            chance: &Zeros,
            now: self.now,
            sessions: &Sessions::default(),
            cluster_id: "",
            kraft_version: 0,
        };
        let decision = self.controller.decide(&self.image, command, moment).unwrap();
        self.image.apply(&decision.records).unwrap();
        decision.answer
    }

    /// Waits until the next chore and does all that is due; what was decided.
    fn work(&mut self) -> Vec<Command> {
        self.now = self.duties.next();
        let mut done = Vec::new();
        while let Some(command) = self.duties.due(&self.image, self.now, &Zeros) {
            assert!(done.len() < 10, "the chores never end: {done:?}");
            self.decide(&command);
            done.push(command);
        }
        done
    }

    fn make(&mut self, topic: NewTopic) {
        self.decide(&Command::CreateTopics { topics: vec![topic], validate_only: false });
    }

    /// Every leader has seen all its followers catch up.
    fn catch_up(&mut self) {
        for topic in self.image.clone().topics() {
            for (index, partition) in &topic.partitions {
                let proposal = Proposal {
                    topic: topic.id,
                    index: *index,
                    leader_epoch: partition.leader_epoch,
                    partition_epoch: partition.partition_epoch,
                    isr: partition.replicas.as_slice().iter().map(|id| (*id, -1)).collect(),
                    recovery: 0,
                };
                self.decide(&Command::AlterPartitions { id: partition.leader, epoch: 0, proposals: vec![proposal] });
            }
        }
    }

    fn replicas(&self) -> Vec<usize> {
        let topic = self.image.topic(TRANSACTIONS.name).unwrap();
        topic.partitions.values().map(|partition| partition.replicas.as_slice().len()).collect()
    }

    fn min_insync(&self) -> &str {
        &self.image.topic_configs(TRANSACTIONS.name).unwrap()["min.insync.replicas"]
    }
}

#[test]
fn an_internal_topic_of_one_node_grows_with_the_cluster() {
    let mut world = World::new("transaction.state.log.num.partitions=4");
    world.make(TRANSACTIONS.creation(&world.config, true).topic);
    assert_eq!((world.work(), world.replicas()), (vec![], vec![1; 4]));
    world.join(2);
    world.join(3);
    world.fence(3, 1);
    assert_eq!(world.work(), [], "a broker that does not serve gets no replicas");
    world.fence(3, -1);
    assert!(matches!(world.work()[..], [Command::ReassignPartitions { .. }]));
    assert_eq!(
        (world.replicas(), world.min_insync()),
        (vec![3; 4], "1"),
        "one replica is enough until the others are in sync"
    );
    assert_eq!(world.work(), []);
    world.catch_up();
    assert!(matches!(world.work()[..], [Command::AlterConfigs { .. }]));
    assert_eq!(world.min_insync(), "2");
    assert_eq!(world.work(), []);
}

#[test]
fn a_given_number_of_replicas_is_kept() {
    let mut world = World::new("transaction.state.log.replication.factor=1");
    world.make(TRANSACTIONS.creation(&world.config, true).topic);
    world.join(2);
    world.join(3);
    assert_eq!(world.work(), []);
}

#[test]
fn preferred_leaders_lead_again() {
    let mut world = World::new("");
    world.join(2);
    let assignments = vec![(0, vec![1, 2]), (1, vec![2, 1])];
    world.make(NewTopic {
        name: "t".to_owned(),
        partitions: -1,
        replication_factor: -1,
        assignments,
        configs: Vec::new(),
    });
    world.decide(&Command::FenceBroker { id: BrokerId(1), epoch: 0 });
    world.fence(1, -1);
    let leaders = |world: &World| -> Vec<i32> {
        world.image.topic("t").unwrap().partitions.values().map(|partition| partition.leader.0).collect()
    };
    assert_eq!(leaders(&world), [2, 2]);
    let last = world.now + Duration::from_secs(300);
    while world.now < last {
        assert_eq!(world.work(), [], "broker 1 is not in sync");
    }
    world.catch_up();
    let last = world.now + Duration::from_secs(300);
    let mut done = Vec::new();
    while world.now < last {
        done.extend(world.work());
    }
    assert_eq!(done.len(), 1);
    assert_eq!(leaders(&world), [1, 2]);
}

impl World {
    /// Creates the topic `t`, whose partitions have these replicas.
    fn assign(&mut self, replicas: impl Iterator<Item = Vec<i32>>) {
        let (name, assignments) = ("t".to_owned(), (0..).zip(replicas).collect());
        self.make(NewTopic { name, partitions: -1, replication_factor: -1, assignments, configs: Vec::new() });
    }

    fn led_by(&self, id: i32) -> usize {
        self.image.topic("t").unwrap().partitions.values().filter(|partition| partition.leader.0 == id).count()
    }
}

#[test]
fn preferred_elections_continue_at_once_after_a_full_command() {
    let mut world = World::new("leader.imbalance.check.interval.seconds=1");
    world.join(2);
    world.assign(repeat_n(vec![1, 2], 2_100));
    world.decide(&Command::FenceBroker { id: BrokerId(1), epoch: 0 });
    world.fence(1, -1);
    world.catch_up();
    assert_eq!(world.led_by(1), 0);
    assert_eq!((world.work().len(), world.led_by(1)), (3, 2_100));
}

#[test]
fn unclean_elections_continue_at_once_and_skip_partitions_without_a_candidate() {
    let mut world = World::new("unclean.leader.election.enable=true");
    world.join(2);
    world.join(3);
    world.assign(repeat_n(vec![1, 3], 1_000).chain(repeat_n(vec![1, 2], 1_100)));
    world.decide(&Command::FenceBroker { id: BrokerId(3), epoch: 0 });
    world.decide(&Command::FenceBroker { id: BrokerId(2), epoch: 0 });
    world.decide(&Command::FenceBroker { id: BrokerId(1), epoch: 0 });
    world.fence(2, -1);
    assert_eq!(world.led_by(2), 0);
    let mut surveys = Surveys::automatic();
    surveys.follow(&world.controller, &world.image, world.now);
    for led in [1_000, 1_100] {
        world.decide(&survey::election(&surveys.conclude(world.now + Duration::from_secs(5))));
        assert_eq!(world.led_by(2), led);
    }
    assert!(surveys.is_empty());
}

#[test]
fn replicas_being_added_do_not_make_a_partition_under_replicated() {
    let mut world = World::new("");
    world.join(2);
    world.join(3);
    world.assign(repeat_n(vec![1, 2], 1));
    let topics = vec![("t".to_owned(), vec![(0, Some(vec![1, 3]))])];
    world.decide(&Command::ReassignPartitions { topics, factor_may_change: false });
    let partition = |world: &World| world.image.partition("t", PartitionIndex(0)).unwrap().clone();
    assert!(partition(&world).adding() == [3] && !partition(&world).is_under_replicated());
    world.decide(&Command::FenceBroker { id: BrokerId(2), epoch: 0 });
    assert!(partition(&world).is_under_replicated());
}

#[test]
fn leader_moves_to_the_best_pinned_rack_that_can_lead_and_stays_there() {
    let mut world = World::new("leader.imbalance.check.interval.seconds=2");
    world.join(2);
    world.join(3);
    let assignments = vec![(0, vec![1, 2, 3])];
    world.make(NewTopic {
        name: "t".into(),
        partitions: -1,
        replication_factor: -1,
        assignments,
        ..NewTopic::default()
    });
    let operations = vec![("ottla.leader.racks".to_owned(), ConfigOperation::Set, Some("r3,r2".to_owned()))];
    let changes = vec![ConfigChange { resource: ConfigResource::topic("t"), replaces: false, operations }];
    world.decide(&Command::AlterConfigs { changes, validate_only: false });
    for (fenced, leader) in [(1, 2), (-1, 3)] {
        world.fence(3, fenced);
        assert_eq!([world.work().len(), world.work().len()], [1, 0]);
        assert_eq!(world.image.partition("t", PartitionIndex(0)).unwrap().leader, BrokerId(leader));
    }
}
