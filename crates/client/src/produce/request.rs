//! Produce requests and what their answers say of each partition.

use super::error::SendError;
use super::options::Options;
use super::scope::{Name, Scope};
use super::ticket::Written;
use crate::cluster::{Cluster, Route, Verdict};
use bytes::Bytes;
use ottla_messages::add_partitions_to_txn::{
    self, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnTopic,
};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, ProduceResponse, TopicProduceData};
use ottla_wire::ids::Uuid;
use ottla_wire::{ApiVersion, ErrorCode, Records};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A smaller batch is copied into the frame, so that one write still carries many of them.
const REGION_BYTES_MIN: usize = 32 << 10;

/// A request, and the batches that the socket sends from their own memory.
pub(super) struct Produce<'a> {
    pub(super) request: ProduceRequest<'a>,
    pub(super) regions: Vec<Bytes>,
}

/// A batch with its partition.
pub(super) struct Part<'a> {
    pub(super) topic: &'a str,
    pub(super) topic_id: Uuid,
    pub(super) partition: i32,
    pub(super) batch: &'a Bytes,
}

/// Returns the request that sends these batches.
pub(super) fn produce<'a>(
    parts: impl Iterator<Item = Part<'a>>,
    options: &Options,
    transactional_id: Option<&'a str>,
) -> Produce<'a> {
    let mut regions = Vec::new();
    let mut topic_data: Vec<TopicProduceData<'a>> = Vec::new();
    for part in parts {
        let data = PartitionProduceData { index: part.partition, records: Some(records(part.batch, &mut regions)) };
        match topic_data.iter_mut().find(|topic| topic.name == part.topic) {
            Some(topic) => topic.partition_data.push(data),
            None => topic_data.push(TopicProduceData {
                name: part.topic.into(),
                topic_id: part.topic_id,
                partition_data: vec![data],
            }),
        }
    }
    let timeout_ms = i32::try_from(options.answer_within.as_millis()).unwrap_or(i32::MAX);
    let transactional_id = transactional_id.map(Into::into);
    Produce { request: ProduceRequest { transactional_id, acks: options.acks, timeout_ms, topic_data }, regions }
}

/// Returns a small batch itself. Adds a large one to `regions` and returns a reference to it.
fn records<'a>(batch: &'a Bytes, regions: &mut Vec<Bytes>) -> Records<'a> {
    if batch.len() < REGION_BYTES_MIN {
        return Records::Bytes(batch);
    }
    let id = u32::try_from(regions.len()).expect("max.request.size has 31 bits");
    regions.push(batch.clone());
    Records::Elsewhere { id, length: u32::try_from(batch.len()).expect("the length of a batch has 31 bits") }
}

/// What an answer says of one partition.
pub(super) struct Outcome {
    /// Empty in versions with ids.
    topic: String,
    topic_id: Uuid,
    partition: i32,
    pub(super) code: ErrorCode,
    pub(super) written: Written,
    pub(super) message: Option<Arc<str>>,
}

impl Outcome {
    pub(super) fn is_of(&self, topic: &str, topic_id: Uuid, partition: i32) -> bool {
        let is_topic = if self.topic.is_empty() { self.topic_id == topic_id } else { self.topic == topic };
        is_topic && self.partition == partition
    }
}

/// Reads an answer.
pub(super) fn outcomes(response: &ProduceResponse<'_>) -> Vec<Outcome> {
    let mut outcomes = Vec::new();
    for topic in &response.responses {
        for partition in &topic.partition_responses {
            let record = partition.record_errors.iter().find_map(|record| record.batch_index_error_message.as_deref());
            outcomes.push(Outcome {
                topic: topic.name.to_string(),
                topic_id: topic.topic_id,
                partition: partition.index,
                code: ErrorCode::from_code(partition.error_code),
                written: Written {
                    offset: Some(partition.base_offset).filter(|offset| *offset >= 0),
                    append_time_ms: Some(partition.log_append_time_ms).filter(|time| *time >= 0),
                },
                message: partition.error_message.as_deref().or(record).map(Into::into),
            });
        }
    }
    outcomes
}

/// Whether an error means that what is known of the cluster is old.
pub(super) fn is_moved(code: ErrorCode) -> bool {
    [
        ErrorCode::NOT_LEADER_OR_FOLLOWER,
        ErrorCode::LEADER_NOT_AVAILABLE,
        ErrorCode::FENCED_LEADER_EPOCH,
        ErrorCode::REPLICA_NOT_AVAILABLE,
        ErrorCode::KAFKA_STORAGE_ERROR,
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode::UNKNOWN_TOPIC_ID,
        ErrorCode::INCONSISTENT_TOPIC_ID,
    ]
    .contains(&code)
}

/// Makes partitions known to the coordinator of a transaction (the first version of transactions). A refusal fails the
/// transaction.
pub(super) async fn announce(cluster: &Cluster, scope: &Scope, partitions: BTreeSet<Name>) {
    let (number, (id, epoch)) = (scope.number(), scope.identity());
    let mut topics: Vec<AddPartitionsToTxnTopic<'_>> = Vec::new();
    for (topic, partition) in &partitions {
        match topics.last_mut().filter(|last| last.name == **topic) {
            Some(last) => last.partitions.push(*partition),
            None => topics.push(AddPartitionsToTxnTopic { name: (**topic).into(), partitions: vec![*partition] }),
        }
    }
    let request = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: (*scope.id).into(),
        v3_and_below_producer_id: id.0,
        v3_and_below_producer_epoch: epoch.0,
        v3_and_below_topics: topics,
        ..AddPartitionsToTxnRequest::default()
    };
    let judge = |response: AddPartitionsToTxnResponse<'_>, _| {
        let results = response.results_by_topic_v3_and_below.iter().flat_map(|topic| &topic.results_by_partition);
        let failed = results.map(|result| result.partition_error_code).find(|code| *code != 0);
        Verdict::of(failed.unwrap_or(response.error_code), None, || ())
    };
    let route = Route::Transaction(scope.id.to_string());
    // Later versions are for brokers.
    let at_most = Some(ApiVersion(add_partitions_to_txn::BATCHED.since - 1));
    let told = cluster.ask_at_most(&route, &request, at_most, cluster.deadline(), judge).await;
    scope.announced(number, told.map(|()| partitions).map_err(SendError::Transaction));
}
