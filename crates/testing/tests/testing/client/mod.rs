//! A client for tests of the test broker: one connection, and records on a topic of two partitions.

use ottla_client::{CallError, Connection, Identity, Reply};
use ottla_host::{Host, Runtime};
use ottla_messages::api::Request;
use ottla_messages::create_topics::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_testing::Broker;
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::Offset;
use ottla_wire::{Records, Uuid};
use std::time::Duration;

/// Longer than any broker takes.
const PATIENCE: Duration = Duration::from_secs(60);

/// Runs a test on a machine of its own.
pub(crate) fn run<F: Future>(story: impl FnOnce(Host) -> F) {
    let runtime = Runtime::start(1).expect("threads");
    runtime.block_on(story(runtime.host()));
    runtime.stop(PATIENCE);
}

pub(crate) struct Client {
    host: Host,
    connection: Connection,
    topic_id: Uuid,
}

impl Client {
    pub(crate) async fn connect(host: &Host, broker: &Broker) -> Client {
        let (name, port) = broker.address().rsplit_once(':').expect("host and port");
        let (address, late) = ((name, port.parse().expect("a port")), host.clock.monotonic() + PATIENCE);
        let connection = Connection::open(host, address, &Identity::new("test"), late).await.expect("a broker listens");
        Client { host: host.clone(), connection, topic_id: Uuid::ZERO }
    }

    /// Opens a new connection, since the old one has broken.
    pub(crate) async fn reconnect(&mut self, broker: &Broker) {
        let connection = Client::connect(&self.host, broker).await.connection;
        self.connection = connection;
    }

    pub(crate) fn connection(&self) -> &Connection {
        &self.connection
    }

    pub(crate) async fn call<R: Request>(&self, request: R) -> Result<Reply<R::Api>, CallError> {
        self.call_within(request, PATIENCE).await
    }

    pub(crate) async fn call_within<R: Request>(&self, request: R, time: Duration) -> Result<Reply<R::Api>, CallError> {
        self.connection.call(&request, None, self.host.clock.monotonic() + time).await
    }

    /// Creates the topic `t` with two partitions.
    pub(crate) async fn create(&mut self, settings: &[(&str, &str)]) {
        let setting = |(name, value): &(&str, &str)| CreatableTopicConfig {
            name: (*name).to_owned().into(),
            value: Some((*value).to_owned().into()),
        };
        let topic = CreatableTopic {
            name: "t".into(),
            num_partitions: 2,
            replication_factor: 1,
            configs: settings.iter().map(setting).collect(),
            ..CreatableTopic::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
        let reply = self.call(request).await.expect("a response");
        let created = &reply.body().expect("a whole response").topics[0];
        assert_eq!(created.error_code, 0);
        self.topic_id = created.topic_id;
    }

    /// Writes a record to each partition. Returns error code and offset for each.
    pub(crate) async fn produce(&self) -> Result<Vec<(i16, i64)>, CallError> {
        let mut batch = BatchBuilder::new(Offset(0));
        let timestamp = self.host.clock.wall().0;
        batch.append(&NewRecord { timestamp, value: Some(b"v"), ..NewRecord::default() }).expect("a small record fits");
        let records = batch.finish();
        let data = |index| PartitionProduceData { index, records: Some(Records::Bytes(&records)) };
        let topic =
            TopicProduceData { name: "t".into(), topic_id: self.topic_id, partition_data: vec![data(0), data(1)] };
        let request =
            ProduceRequest { acks: -1, timeout_ms: 5000, topic_data: vec![topic], ..ProduceRequest::default() };
        let reply = self.call(request).await?;
        let body = reply.body().expect("a whole response");
        assert_eq!(body.responses.len(), 1, "a topic stands in a response once");
        let mut results: Vec<_> = body.responses[0].partition_responses.iter().collect();
        results.sort_by_key(|result| result.index);
        Ok(results.iter().map(|result| (result.error_code, result.base_offset)).collect())
    }

    /// Fetches both partitions from their start, in a new session or the next request of one. Returns the session, and
    /// error code and high watermark for each partition in the response.
    pub(crate) async fn fetch(&self, (session_id, session_epoch): (i32, i32)) -> (i32, i16, Vec<(i32, i16, i64)>) {
        let partition =
            |partition| FetchPartition { partition, partition_max_bytes: 1 << 20, ..FetchPartition::default() };
        let topic =
            FetchTopic { topic: "t".into(), topic_id: self.topic_id, partitions: vec![partition(0), partition(1)] };
        let topics = if session_epoch == 0 { vec![topic] } else { Vec::new() };
        let request = FetchRequest {
            max_wait_ms: 100,
            min_bytes: 1,
            session_id,
            session_epoch,
            topics,
            ..FetchRequest::default()
        };
        let reply = self.call(request).await.expect("a response");
        let body = reply.body().expect("a whole response");
        let results = body.responses.iter().flat_map(|topic| &topic.partitions);
        assert!(results.clone().all(|result| result.records.is_some()), "librdkafka discards null records");
        let mut results: Vec<_> =
            results.map(|result| (result.partition_index, result.error_code, result.high_watermark)).collect();
        results.sort_unstable();
        (body.session_id, body.error_code, results)
    }

    /// First offset of partition 0.
    pub(crate) async fn start(&self) -> i64 {
        let partition = ListOffsetsPartition { timestamp: -2, ..ListOffsetsPartition::default() };
        let topic = ListOffsetsTopic { name: "t".into(), partitions: vec![partition] };
        let request = ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..ListOffsetsRequest::default() };
        let reply = self.call(request).await.expect("a response");
        reply.body().expect("a whole response").topics[0].partitions[0].offset
    }

    /// Waits until partition 0 starts at this offset.
    pub(crate) async fn until_start(&self, offset: i64) {
        let late = self.host.clock.monotonic() + PATIENCE;
        while self.start().await != offset {
            let now = self.host.clock.monotonic();
            assert!(now < late, "the partition does not start at {offset}");
            self.host.tasks.sleep_until(now + Duration::from_millis(5)).await;
        }
    }
}
