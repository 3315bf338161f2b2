//! A transactional producer, as old and new clients speak.

use super::checker::{Place, Value};
use super::link::Link;
use ottla_messages::add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use ottla_messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnTopic,
};
use ottla_messages::api::ApiKey;
use ottla_messages::end_txn::{EndTxnRequest, EndTxnResponse};
use ottla_messages::init_producer_id::{InitProducerIdRequest, InitProducerIdResponse};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic, TxnOffsetCommitResponse,
};
use ottla_sim::Random;
use ottla_wire::batch::{BatchBuilder, NewRecord, Producer as BatchProducer};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use ottla_wire::{ApiVersion, Cursor, EncodeError, Encoder, ErrorCode, Records, Uuid};
use std::collections::{BTreeMap, BTreeSet};

/// `transaction.timeout.ms` of all producers.
pub(super) const TIMEOUT_MS: i32 = 5_000;
/// The group whose offsets are committed in transactions.
pub(super) const GROUP: &str = "copiers";
/// The topic that the group reads.
pub(super) const SOURCE: &str = "source";
/// Attempts of one request before the world is taken to be broken.
const ATTEMPTS_MAX: usize = 400;

/// The protocol versions that a client speaks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Versions {
    init: i16,
    add: i16,
    add_offsets: i16,
    produce: i16,
    commit_offsets: i16,
    end: i16,
}

impl Versions {
    /// Those of a client with KIP-890, or of one of the many before.
    pub(super) fn draw(random: &mut Random) -> Versions {
        if random.coin() {
            return Versions { init: 5, add: 3, add_offsets: 4, produce: 12, commit_offsets: 5, end: 5 };
        }
        let mut upto = |last: i16| random.below(last as u64 + 1) as i16;
        let (init, add, add_offsets) = (upto(5), upto(3), upto(4));
        Versions { init, add, add_offsets, produce: 3 + upto(8), commit_offsets: upto(4), end: upto(4) }
    }

    /// Whether each end of a transaction bumps the epoch, and partitions are added by producing to them.
    fn is_new(self) -> bool {
        self.end >= 5
    }
}

/// Why a transaction cannot go on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Trouble {
    /// The client has to abort.
    Abort,
    /// Another producer has the transactional id, or the coordinator has aborted the transaction: the client starts anew.
    Fenced,
}

/// What an error code makes a client do.
fn judge(code: i16) -> Option<Result<(), Trouble>> {
    match ErrorCode::from_code(code) {
        ErrorCode::NONE | ErrorCode::DUPLICATE_SEQUENCE_NUMBER => Some(Ok(())),
        ErrorCode::CONCURRENT_TRANSACTIONS
        | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
        | ErrorCode::COORDINATOR_NOT_AVAILABLE
        | ErrorCode::NOT_COORDINATOR
        | ErrorCode::NOT_LEADER_OR_FOLLOWER
        | ErrorCode::LEADER_NOT_AVAILABLE
        | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        | ErrorCode::NOT_ENOUGH_REPLICAS
        | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
        | ErrorCode::REQUEST_TIMED_OUT
        | ErrorCode::KAFKA_STORAGE_ERROR => None,
        ErrorCode::TRANSACTION_ABORTABLE | ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER | ErrorCode::UNKNOWN_PRODUCER_ID => {
            Some(Err(Trouble::Abort))
        }
        ErrorCode::PRODUCER_FENCED
        | ErrorCode::INVALID_PRODUCER_EPOCH
        | ErrorCode::INVALID_PRODUCER_ID_MAPPING
        | ErrorCode::INVALID_TXN_STATE => Some(Err(Trouble::Fenced)),
        other => panic!("no client expects {other:?}"),
    }
}

/// A transactional producer.
pub(super) struct Producer {
    pub(super) link: Link,
    transactional_id: String,
    versions: Versions,
    id: i64,
    epoch: i16,
    sequences: BTreeMap<Place, i32>,
    /// What the client has added to the transaction.
    added: BTreeSet<Place>,
}

impl Producer {
    pub(super) fn new(mut link: Link, transactional_id: String) -> Producer {
        let versions = Versions::draw(&mut link.random);
        link.sim.meet(if versions.is_new() { "new client" } else { "old client" });
        let (sequences, added) = (BTreeMap::new(), BTreeSet::new());
        Producer { link, transactional_id, versions, id: -1, epoch: -1, sequences, added }
    }

    /// Begins as a process that has just started: fences the one before.
    pub(super) async fn init(&mut self) {
        let fenced = self.initialize((-1, -1)).await;
        assert_eq!(fenced, Ok(()), "a client that starts is served");
    }

    /// Gets a clean state after an aborted transaction of whose batches some may have been lost.
    pub(super) async fn recover(&mut self) {
        let knows_epochs = self.versions.init >= 3;
        if self.versions.is_new() || (knows_epochs && self.initialize((self.id, self.epoch)).await.is_ok()) {
            return;
        }
        self.init().await;
    }

    async fn initialize(&mut self, (producer_id, producer_epoch): (i64, i16)) -> Result<(), Trouble> {
        let request = InitProducerIdRequest {
            transactional_id: Some(self.transactional_id.clone().into()),
            transaction_timeout_ms: TIMEOUT_MS,
            producer_id,
            producer_epoch,
            ..InitProducerIdRequest::default()
        };
        let decode = |cursor: &mut Cursor<'_>, version| {
            let answer = InitProducerIdResponse::decode(cursor, version).unwrap();
            (answer.error_code, (answer.producer_id, answer.producer_epoch))
        };
        let api = (ApiKey::InitProducerId, self.versions.init);
        let (id, epoch) = self.persist(api, |out, version| request.encode(out, version), decode).await?;
        self.become_producer(id, epoch);
        Ok(())
    }

    fn become_producer(&mut self, id: i64, epoch: i16) {
        assert!(id >= 0 && epoch >= 0, "a producer has an id and an epoch");
        if (self.id, self.epoch) != (id, epoch) {
            (self.id, self.epoch) = (id, epoch);
            self.sequences.clear();
        }
        self.added.clear();
    }

    /// Writes a batch of the transaction.
    pub(super) async fn write(&mut self, place: Place, values: &[Value]) -> Result<(), Trouble> {
        if !self.versions.is_new() && !self.added.contains(&place) {
            self.add(place).await?;
        }
        self.added.insert(place);
        let base_sequence = self.sequences.get(&place).copied().unwrap_or(0);
        let (id, epoch) = (ProducerId(self.id), ProducerEpoch(self.epoch));
        let mut batch =
            BatchBuilder::new(Offset(0)).producer(BatchProducer { id, epoch, base_sequence }).transactional();
        for value in values {
            batch.append(&NewRecord { timestamp: 1, value: Some(&value.bytes()), ..NewRecord::default() }).unwrap();
        }
        let records = batch.finish();
        self.produce(place, &records).await?;
        self.sequences.insert(place, base_sequence + values.len() as i32);
        Ok(())
    }

    /// Sends a request until its answer is definite. `decode` gives the error code first.
    async fn persist<T>(
        &mut self,
        api: (ApiKey, i16),
        body: impl Fn(&mut Encoder, ApiVersion) -> Result<(), EncodeError>,
        decode: impl Fn(&mut Cursor<'_>, ApiVersion) -> (i16, T),
    ) -> Result<T, Trouble> {
        for _ in 0..ATTEMPTS_MAX {
            if let Some((code, answer)) = self.link.call(api, &body, &decode).await {
                let (who, at) = (&self.transactional_id, (self.id, self.epoch));
                self.link.sim.tell(|| format!("{who} {at:?} {api:?}: {:?}", ErrorCode::from_code(code)));
                if let Some(result) = judge(code) {
                    return result.map(|()| answer);
                }
            }
            self.link.pause(60).await;
        }
        panic!("{} is never answered to {api:?}", self.transactional_id);
    }

    async fn produce(&mut self, (topic, index): Place, records: &[u8]) -> Result<(), Trouble> {
        let data = PartitionProduceData { index, records: Some(Records::Bytes(records)) };
        let topic = TopicProduceData { name: topic.into(), topic_id: Uuid::ZERO, partition_data: vec![data] };
        let transactional_id = Some(self.transactional_id.clone().into());
        let request = ProduceRequest { transactional_id, acks: -1, timeout_ms: 3_000, topic_data: vec![topic] };
        let decode = |cursor: &mut Cursor<'_>, version| {
            let answer = ProduceResponse::decode(cursor, version).unwrap();
            (answer.responses[0].partition_responses[0].error_code, ())
        };
        let api = (ApiKey::Produce, self.versions.produce);
        self.persist(api, |out, version| request.encode(out, version), decode).await
    }

    async fn add(&mut self, (topic, index): Place) -> Result<(), Trouble> {
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.transactional_id.clone().into(),
            v3_and_below_producer_id: self.id,
            v3_and_below_producer_epoch: self.epoch,
            v3_and_below_topics: vec![AddPartitionsToTxnTopic { name: topic.into(), partitions: vec![index] }],
            ..AddPartitionsToTxnRequest::default()
        };
        let decode = |cursor: &mut Cursor<'_>, version| {
            let answer = AddPartitionsToTxnResponse::decode(cursor, version).unwrap();
            (answer.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code, ())
        };
        let api = (ApiKey::AddPartitionsToTxn, self.versions.add);
        self.persist(api, |out, version| request.encode(out, version), decode).await
    }

    /// Commits the group's offset with the transaction.
    pub(super) async fn commit_offset(&mut self, partition: i32, offset: i64) -> Result<(), Trouble> {
        if !self.versions.is_new() {
            self.add_offsets().await?;
        }
        let committed = TxnOffsetCommitRequestPartition {
            partition_index: partition,
            committed_offset: offset,
            ..TxnOffsetCommitRequestPartition::default()
        };
        let topic = TxnOffsetCommitRequestTopic {
            name: SOURCE.into(),
            partitions: vec![committed],
            ..TxnOffsetCommitRequestTopic::default()
        };
        let request = TxnOffsetCommitRequest {
            transactional_id: self.transactional_id.clone().into(),
            group_id: GROUP.into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            topics: vec![topic],
            ..TxnOffsetCommitRequest::default()
        };
        let decode = |cursor: &mut Cursor<'_>, version| {
            (TxnOffsetCommitResponse::decode(cursor, version).unwrap().topics[0].partitions[0].error_code, ())
        };
        let api = (ApiKey::TxnOffsetCommit, self.versions.commit_offsets);
        self.persist(api, |out, version| request.encode(out, version), decode).await
    }

    async fn add_offsets(&mut self) -> Result<(), Trouble> {
        let request = AddOffsetsToTxnRequest {
            transactional_id: self.transactional_id.clone().into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            group_id: GROUP.into(),
        };
        let decode = |cursor: &mut Cursor<'_>, version| {
            (AddOffsetsToTxnResponse::decode(cursor, version).unwrap().error_code, ())
        };
        let api = (ApiKey::AddOffsetsToTxn, self.versions.add_offsets);
        self.persist(api, |out, version| request.encode(out, version), decode).await
    }

    /// Commits or aborts the transaction.
    pub(super) async fn end(&mut self, committed: bool) -> Result<(), Trouble> {
        let request = EndTxnRequest {
            transactional_id: self.transactional_id.clone().into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            committed,
        };
        let decode = |cursor: &mut Cursor<'_>, version| {
            let answer = EndTxnResponse::decode(cursor, version).unwrap();
            (answer.error_code, (answer.producer_id, answer.producer_epoch))
        };
        let api = (ApiKey::EndTxn, self.versions.end);
        let (id, epoch) = self.persist(api, |out, version| request.encode(out, version), decode).await?;
        if self.versions.is_new() {
            self.become_producer(id, epoch);
        }
        self.added.clear();
        Ok(())
    }
}
