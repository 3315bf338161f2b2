//! A client that sends single requests about the topic `t` to its leader.

use crate::tests::several::replicated::BY_NAME;
use crate::tests::several::{NAMES, SECOND, ask};
use ottla_client::Connection;
use ottla_messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use ottla_messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use ottla_messages::delete_records::{DeleteRecordsPartition, DeleteRecordsRequest, DeleteRecordsTopic};
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest};
use ottla_sim::{Node, Sim};
use ottla_wire::batch::{BatchBuilder, Batches, NewRecord, Producer};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use ottla_wire::{ApiVersion, ErrorCode, Records};

pub(super) const LATEST: i64 = -1;
pub(super) const EARLIEST: i64 = -2;
pub(super) const EARLIEST_LOCAL: i64 = -4;
pub(super) const LATEST_TIERED: i64 = -5;
pub(super) const PENDING_UPLOAD: i64 = -6;
/// The last version of Produce that does not add the partition to a transaction.
const UNVERIFIED: ApiVersion = ApiVersion(11);

/// A batch of one record.
#[derive(Clone, Copy)]
pub(super) enum Written {
    /// With this timestamp.
    At(i64),
    /// The first of this producer.
    Idempotent(i64),
    /// The first of this producer, in a transaction. Its timestamp is an hour ago.
    Transactional(i64),
}

/// What a fetch of committed records returns for a partition.
pub(super) struct Fetched {
    pub(super) code: ErrorCode,
    /// Base offsets.
    pub(super) batches: Vec<i64>,
    /// Producer ids.
    pub(super) aborted: Vec<i64>,
}

impl Fetched {
    fn of(data: &PartitionData<'_>) -> Fetched {
        let batches = Batches::new(data.records.map_or(&[], |records| records.bytes()));
        Fetched {
            code: ErrorCode::from_code(data.error_code),
            batches: batches.map(|batch| batch.expect("a whole batch").0.base_offset().0).collect(),
            aborted: data.aborted_transactions.iter().flatten().map(|one| one.producer_id).collect(),
        }
    }
}

pub(super) struct Requests {
    sim: Sim,
    node: Node,
    leader: usize,
}

impl Requests {
    pub(super) fn new(sim: &Sim) -> Requests {
        Requests { sim: sim.clone(), node: sim.node("client"), leader: 1 }
    }

    async fn connection(&self) -> Connection {
        loop {
            match ask(&self.sim, &self.node, NAMES[self.leader - 1]).await {
                Some(connection) => return connection,
                None => self.sim.sleep(SECOND / 10).await,
            }
        }
    }

    /// Creates the tiered topic with two partitions on node 1.
    pub(super) async fn create(&self) {
        let assignment = |partition_index| CreatableReplicaAssignment { partition_index, broker_ids: vec![1] };
        let topic = CreatableTopic {
            name: "t".into(),
            num_partitions: -1,
            replication_factor: -1,
            assignments: vec![assignment(0), assignment(1)],
            configs: vec![CreatableTopicConfig { name: "remote.storage.enable".into(), value: Some("true".into()) }],
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
        let reply = self.connection().await.call(&request, None, self.sim.now() + 20 * SECOND).await.expect("a reply");
        assert_eq!(reply.body().expect("it is whole").topics[0].error_code, 0);
        self.sim.sleep(SECOND).await;
    }

    pub(super) async fn set_topic(&self, name: &str, value: &str) {
        let configs = vec![AlterableConfig { name: name.into(), config_operation: 0, value: Some(value.into()) }];
        let resources = vec![AlterConfigsResource { resource_type: 2, resource_name: "t".into(), configs }];
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
        let reply = self.connection().await.call(&request, None, self.sim.now() + 20 * SECOND).await.expect("a reply");
        assert_eq!(reply.body().expect("it is whole").responses[0].error_code, 0);
        self.sim.sleep(SECOND).await;
    }

    /// Begins to move partition 0 to these brokers.
    pub(super) async fn assign(&self, replicas: &[i32]) {
        let partitions = vec![ReassignablePartition { partition_index: 0, replicas: Some(replicas.to_vec()) }];
        let topics = vec![ReassignableTopic { name: "t".into(), partitions }];
        let request = AlterPartitionReassignmentsRequest { topics, ..Default::default() };
        let reply = self.connection().await.call(&request, None, self.sim.now() + 20 * SECOND).await.expect("a reply");
        assert_eq!(reply.body().expect("it is whole").responses[0].partitions[0].error_code, 0);
    }

    /// Begins to move partition 0 to one broker, and sends all further requests there.
    pub(super) async fn move_to(&mut self, broker: usize) {
        self.assign(&[broker as i32]).await;
        self.leader = broker;
    }

    /// Returns the offset of the record.
    pub(super) async fn write(&self, index: i32, written: Written) -> i64 {
        let producer = |id| Producer { id: ProducerId(id), epoch: ProducerEpoch(0), base_sequence: 0 };
        let builder = BatchBuilder::new(Offset(0));
        let recently = self.node.host().clock.wall().0 - 3_600_000;
        let (mut builder, timestamp) = match written {
            Written::At(timestamp) => (builder, timestamp),
            Written::Idempotent(id) => (builder.producer(producer(id)), recently),
            Written::Transactional(id) => (builder.producer(producer(id)).transactional(), recently),
        };
        builder.append(&NewRecord { timestamp, value: Some(b"v"), ..NewRecord::default() }).expect("it fits");
        let records = builder.finish();
        let partition_data = vec![PartitionProduceData { index, records: Some(Records::Bytes(&records)) }];
        let topic_data = vec![TopicProduceData { name: "t".into(), partition_data, ..Default::default() }];
        let transactional_id = matches!(written, Written::Transactional(_)).then(|| "payments".into());
        let request = ProduceRequest { transactional_id, acks: -1, timeout_ms: 5_000, topic_data };
        let deadline = self.sim.now() + 20 * SECOND;
        let reply = self.connection().await.call(&request, Some(UNVERIFIED), deadline).await.expect("a reply");
        let answer = &reply.body().expect("it is whole").responses[0].partition_responses[0];
        assert_eq!(answer.error_code, 0);
        answer.base_offset
    }

    /// Writes the abort marker of a producer to partition 0.
    pub(super) async fn abort(&self, producer_id: i64) {
        let topics = vec![WritableTxnMarkerTopic { name: "t".into(), partition_indexes: vec![0] }];
        let request =
            WriteTxnMarkersRequest { markers: vec![WritableTxnMarker { producer_id, topics, ..Default::default() }] };
        let reply = self.connection().await.call(&request, None, self.sim.now() + 20 * SECOND).await.expect("a reply");
        assert_eq!(reply.body().expect("it is whole").markers[0].topics[0].partitions[0].error_code, 0);
    }

    pub(super) async fn delete_before(&self, offset: i64) {
        let partitions = vec![DeleteRecordsPartition { partition_index: 0, offset }];
        let request = DeleteRecordsRequest {
            topics: vec![DeleteRecordsTopic { name: "t".into(), partitions }],
            timeout_ms: 5_000,
        };
        let reply = self.connection().await.call(&request, None, self.sim.now() + 20 * SECOND).await.expect("a reply");
        assert_eq!(reply.body().expect("it is whole").topics[0].partitions[0].low_watermark, offset);
    }

    /// Returns the offset of partition 0 for a time or a mark.
    pub(super) async fn list(&self, timestamp: i64) -> Result<i64, ErrorCode> {
        let partitions = vec![ListOffsetsPartition { timestamp, ..Default::default() }];
        let topics = vec![ListOffsetsTopic { name: "t".into(), partitions }];
        let request = ListOffsetsRequest { replica_id: -1, topics, timeout_ms: 2_000, ..Default::default() };
        let reply = self.connection().await.call(&request, None, self.sim.now() + 20 * SECOND).await.expect("a reply");
        let answer = &reply.body().expect("it is whole").topics[0].partitions[0];
        if answer.error_code == 0 { Ok(answer.offset) } else { Err(ErrorCode::from_code(answer.error_code)) }
    }

    /// Fetches committed records from these partitions and offsets. The request asks for no wait.
    pub(super) async fn fetch(&self, wanted: &[(i32, i64)]) -> Vec<Fetched> {
        let partition = |&(partition, fetch_offset): &(i32, i64)| FetchPartition {
            partition,
            fetch_offset,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        };
        let partitions = wanted.iter().map(partition).collect();
        let topics = vec![FetchTopic { topic: "t".into(), partitions, ..Default::default() }];
        let request = FetchRequest { min_bytes: 1, isolation_level: 1, topics, ..Default::default() };
        let reply =
            self.connection().await.call(&request, BY_NAME, self.sim.now() + 20 * SECOND).await.expect("a reply");
        reply.body().expect("it is whole").responses[0].partitions.iter().map(Fetched::of).collect()
    }
}
