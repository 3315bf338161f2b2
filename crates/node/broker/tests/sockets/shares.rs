//! ShareFetch and ShareAcknowledge on a real socket. The group is `g`, and it reads partition 0 of the topic `t`.
#![expect(clippy::disallowed_methods, reason = "a test waits for a real broker, and not for ever")]

mod bad_input;
mod delivery;
mod letters;
mod remote;
mod replaced;
mod worker;

use crate::raw::{Client, Fixture, alter};
use crate::transactions::again;
use ottla_messages::api::ApiKey;
use ottla_messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest, CreateTopicsResponse};
use ottla_messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_messages::initialize_share_group_state::{
    InitializeShareGroupStateRequest, InitializeShareGroupStateResponse, InitializeStateData, PartitionData,
};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::ids::Offset;
use ottla_wire::{Records, Uuid};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use worker::Worker;

/// Kafka's numbers of the kinds of resources that have settings.
const GROUP: (i8, &str) = (32, "g");
const TOPIC: i8 = 2;
const SETTINGS: [(&str, &str); 3] = [
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("group.share.min.record.lock.duration.ms", "1000"),
];

/// A broker with the topic and the group's state, which starts at offset 0.
struct Queue {
    fixture: Fixture,
    admin: Client,
    topic: Uuid,
}

impl Queue {
    fn start(broker: &[(&str, &str)], group: &[(&str, &str)]) -> Queue {
        let fixture = Fixture::start(&[&SETTINGS, broker].concat());
        let mut queue = Queue { admin: Client::connect(fixture.address), fixture, topic: Uuid::ZERO };
        queue.topic = queue.create("t", &[]);
        group.iter().for_each(|(name, value)| queue.set(GROUP, name, value));
        queue.initialize(1, 0);
        queue
    }

    fn kill_and_start(self) -> Queue {
        let fixture = Fixture::start_in(self.fixture.kill(), &SETTINGS);
        Queue { admin: Client::connect(fixture.address), fixture, topic: self.topic }
    }

    fn create(&mut self, name: &str, configs: &[(&'static str, &'static str)]) -> Uuid {
        let config = |(name, value): &(&'static str, &'static str)| CreatableTopicConfig {
            name: (*name).into(),
            value: Some((*value).into()),
        };
        let configs = configs.iter().map(config).collect();
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions: 1,
            replication_factor: 1,
            configs,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 60_000, validate_only: false };
        let created = call!(self.admin, CreateTopics 7, request, CreateTopicsResponse).topics.remove(0);
        assert_eq!(created.error_code, 0);
        created.topic_id
    }

    fn set(&mut self, resource: (i8, &str), name: &str, value: &str) {
        assert_eq!(alter(&mut self.admin, resource, name, Some(value)), (0, String::new()), "{name}");
    }

    /// Sets the group's state, as its coordinator does.
    fn initialize(&mut self, state_epoch: i32, start_offset: i64) {
        let code = again(|| {
            let coordinator_keys = vec![format!("g:{}:0", self.topic).into()];
            let find = FindCoordinatorRequest { key_type: 2, coordinator_keys, ..Default::default() };
            call!(self.admin, FindCoordinator 6, find, FindCoordinatorResponse);
            let partitions = vec![PartitionData { partition: 0, state_epoch, start_offset }];
            let topics = vec![InitializeStateData { topic_id: self.topic, partitions }];
            let request = InitializeShareGroupStateRequest { group_id: "g".into(), topics };
            let response = call!(self.admin, InitializeShareGroupState 0, request, InitializeShareGroupStateResponse);
            response.results[0].partitions[0].error_code
        });
        assert_eq!(code, 0);
    }

    /// Appends one batch. Each word is a record's key and value.
    fn produce(&mut self, words: &str) {
        self.produce_as(words, now_ms(), Compression::NONE);
    }

    fn produce_as(&mut self, words: &str, timestamp: i64, compression: Compression) {
        let mut builder = BatchBuilder::new(Offset(0)).compression(compression);
        for word in words.split(' ').map(|word| Some(word.as_bytes())) {
            builder.append(&NewRecord { timestamp, key: word, value: word, headers: &[] }).expect("it fits");
        }
        self.produce_batch(&builder.finish());
    }

    fn produce_batch(&mut self, batch: &[u8]) {
        let partition_data = vec![PartitionProduceData { index: 0, records: Some(Records::Bytes(batch)) }];
        let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
        let request = ProduceRequest { acks: -1, timeout_ms: 60_000, topic_data, ..Default::default() };
        assert_eq!(
            call!(self.admin, Produce 9, request, ProduceResponse).responses[0].partition_responses[0].error_code,
            0
        );
    }

    fn worker(&self, member: &'static str) -> Worker {
        Worker::new(Client::connect(self.fixture.address), member, self.topic)
    }

    /// Returns a metric of the group's share partition.
    fn metric(&self, name: &str) -> Option<f64> {
        self.fixture.metric(&format!("{name}{{group=\"g\",topic=\"t\",partition=\"0\"}}"))
    }
}

fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970").as_millis() as i64
}

/// Waits for something that the broker does in the background.
fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !holds() {
        assert!(Instant::now() < deadline, "it does not happen that {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}
