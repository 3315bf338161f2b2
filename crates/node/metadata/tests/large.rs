//! What a controller needs for many partitions: `cargo test --release -p ottla-metadata --test large -- --nocapture`. A build
//! without optimization takes a hundredth of them.
#![expect(clippy::disallowed_methods, reason = "a test measures real time and the memory of its process")]

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use ottla_host::{Chance, Monotonic};
use ottla_messages::records::metadata::{FeatureLevelRecord, MetadataRecord};
use ottla_metadata::controller::{Heartbeat, NewTopic, Registration, Sessions};
use ottla_metadata::image::NodeEndpoint;
use ottla_metadata::{BrokerConfig, Command, Controller, Image, Moment, features};
use ottla_wire::Uuid;
use ottla_wire::ids::BrokerId;

const PARTITIONS: i32 = if cfg!(debug_assertions) { 1_000 } else { 100_000 };
const PARTITIONS_OF_A_TOPIC: i32 = 100;
const BROKERS: i32 = 6;
const REPLICAS: i16 = 3;

/// Numbers that only have to differ.
struct Counting(AtomicU64);

impl Chance for Counting {
    fn fill(&self, _concern: &'static str, bytes: &mut [u8]) {
        let next = self.0.fetch_add(1, Ordering::Relaxed).wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        bytes.iter_mut().zip(next.to_le_bytes().iter().cycle()).for_each(|(byte, new)| *byte = *new);
    }
}

struct Cluster {
    controller: Controller,
    image: Image,
    sessions: Sessions,
    chance: Counting,
    offset: i64,
}

impl Cluster {
    fn begin() -> Cluster {
        let pairs = [
            ("process.roles", "controller"),
            ("node.id", "100"),
            ("controller.listener.names", "CONTROLLER"),
            ("listeners", "CONTROLLER://:9093"),
            ("controller.quorum.bootstrap.servers", "localhost:9093"),
        ];
        let texts = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let config = BrokerConfig::parse(&BTreeMap::from(texts)).expect("these settings are enough");
        let mut image = Image::default();
        let level = FeatureLevelRecord { name: "metadata.version".into(), feature_level: 33 };
        image.apply(&[MetadataRecord::FeatureLevel(level)]).expect("the first record of a cluster");
        let mut cluster = Cluster {
            controller: Controller::new(&config),
            image,
            sessions: Sessions::default(),
            chance: Counting(AtomicU64::new(0)),
            offset: 1,
        };
        (1..=BROKERS).for_each(|id| cluster.admit(BrokerId(id)));
        cluster
    }

    /// Decides a command and applies its records; returns how many there were.
    fn run(&mut self, command: &Command) -> usize {
        let moment = Moment {
            budget: &|_| true,
            next_offset: self.offset,
            chance: &self.chance,
            now: Monotonic(0),
            sessions: &self.sessions,
            cluster_id: "cluster",
            kraft_version: 1,
        };
        let decision = self.controller.decide(&self.image, command, moment).expect("nothing is wrong with the command");
        self.image.apply(&decision.records).expect("records of the controller fit its image");
        self.sessions.follow(&decision.records, self.offset);
        self.offset += decision.records.len() as i64;
        decision.records.len()
    }

    fn admit(&mut self, id: BrokerId) {
        self.run(&Command::RegisterBroker(Registration {
            id,
            cluster_id: "cluster".to_owned(),
            incarnation: Uuid([id.0 as u8; 16]),
            endpoints: vec![NodeEndpoint {
                listener: "PLAINTEXT".to_owned(),
                host: "localhost".to_owned(),
                port: 9092,
                security_protocol: 0,
            }],
            features: features::supported(),
            rack: None,
            directories: vec![Uuid([100 + id.0 as u8; 16])],
            previous_epoch: -1,
            is_migrating: false,
            is_own_process: false,
        }));
        let beat = Heartbeat {
            id,
            epoch: self.epoch(id),
            metadata_offset: self.offset - 1,
            wants_fence: false,
            wants_shutdown: false,
            offline: Vec::new(),
            cordoned: None,
        };
        self.sessions.heard(&beat, Monotonic(0));
        self.run(&Command::Heartbeat(beat));
    }

    fn epoch(&self, id: BrokerId) -> i64 {
        self.image.broker(id).expect("it is registered").epoch
    }
}

/// Resident memory of this process in bytes.
fn memory() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.and_then(|rest| rest.trim().trim_end_matches(" kB").parse::<usize>().ok()).unwrap_or_default() << 10
}

#[test]
fn a_lost_broker_has_no_part_in_any_of_many_partitions() {
    let mut cluster = Cluster::begin();
    let (before, began) = (memory(), Instant::now());
    for number in 0..PARTITIONS / PARTITIONS_OF_A_TOPIC {
        let topic = NewTopic {
            name: format!("topic-{number}"),
            partitions: PARTITIONS_OF_A_TOPIC,
            replication_factor: REPLICAS,
            ..NewTopic::default()
        };
        cluster.run(&Command::CreateTopics { topics: vec![topic], validate_only: false });
    }
    let (created, grown) = (began.elapsed(), memory().saturating_sub(before));
    assert_eq!(cluster.image.partition_count(), PARTITIONS as usize);

    let lost = BrokerId(1);
    let began = Instant::now();
    let changes = cluster.run(&Command::FenceBroker { id: lost, epoch: cluster.epoch(lost) });
    println!(
        "{PARTITIONS} partitions with {REPLICAS} replicas: created in {created:.2?}, {} MB; a broker is lost: {changes} \
         records in {:.2?}",
        grown / 1_000_000,
        began.elapsed()
    );
    for partition in cluster.image.topics().flat_map(|topic| topic.partitions.values()) {
        assert!(partition.leader != lost && !partition.isr.contains(lost), "{lost} has a part in {partition:?}");
        assert!(partition.isr.contains(partition.leader), "the leader is in sync: {partition:?}");
    }
}
