//! Responses with one error for each partition that the request names.

use super::Reason;
use ottla_messages::add_partitions_to_txn::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddPartitionsToTxnResult,
    AddPartitionsToTxnTopic, AddPartitionsToTxnTopicResult,
};
use ottla_messages::delete_records::{
    DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse, DeleteRecordsTopicResult,
};
use ottla_messages::fetch::{FetchRequest, FetchResponse, FetchableTopicResponse, PartitionData};
use ottla_messages::list_offsets::{
    ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopicResponse,
};
use ottla_messages::offset_commit::{
    OffsetCommitRequest, OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use ottla_messages::offset_fetch::{OffsetFetchRequest, OffsetFetchResponse, OffsetFetchResponseGroup};
use ottla_messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderTopicResult,
};
use ottla_messages::produce::{PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceResponse};
use ottla_messages::txn_offset_commit::{
    TxnOffsetCommitRequest, TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use ottla_wire::{ErrorCode, Records};

pub(super) fn produce<'a>(request: &ProduceRequest<'a>, reason: &Reason) -> ProduceResponse<'a> {
    let refused = |index| PartitionProduceResponse {
        index,
        error_code: reason.code,
        base_offset: -1,
        ..PartitionProduceResponse::default()
    };
    let topics = request.topic_data.iter().map(|topic| TopicProduceResponse {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partition_responses: topic.partition_data.iter().map(|partition| refused(partition.index)).collect(),
    });
    ProduceResponse { responses: topics.collect(), ..ProduceResponse::default() }
}

/// Errors of fetch sessions concern the request as a whole.
pub(super) fn fetch<'a>(request: &FetchRequest<'a>, reason: &Reason) -> FetchResponse<'a> {
    let of_sessions = [
        ErrorCode::FETCH_SESSION_ID_NOT_FOUND,
        ErrorCode::INVALID_FETCH_SESSION_EPOCH,
        ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR,
    ];
    if of_sessions.iter().any(|code| code.code() == reason.code) {
        return FetchResponse { error_code: reason.code, ..FetchResponse::default() };
    }
    let refused = |partition_index| PartitionData {
        partition_index,
        error_code: reason.code,
        high_watermark: -1,
        aborted_transactions: None,
        // librdkafka discards a response with null records, and never reports its error.
        records: Some(Records::Bytes(&[])),
        ..PartitionData::default()
    };
    let topics = request.topics.iter().map(|topic| FetchableTopicResponse {
        topic: topic.topic.clone(),
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().map(|partition| refused(partition.partition)).collect(),
    });
    FetchResponse { responses: topics.collect(), ..FetchResponse::default() }
}

pub(super) fn list_offsets<'a>(request: &ListOffsetsRequest<'a>, reason: &Reason) -> ListOffsetsResponse<'a> {
    let refused = |partition_index| ListOffsetsPartitionResponse {
        partition_index,
        error_code: reason.code,
        ..ListOffsetsPartitionResponse::default()
    };
    let topics = request.topics.iter().map(|topic| ListOffsetsTopicResponse {
        name: topic.name.clone(),
        partitions: topic.partitions.iter().map(|partition| refused(partition.partition_index)).collect(),
    });
    ListOffsetsResponse { topics: topics.collect(), ..ListOffsetsResponse::default() }
}

pub(super) fn offset_for_leader_epoch<'a>(
    request: &OffsetForLeaderEpochRequest<'a>,
    reason: &Reason,
) -> OffsetForLeaderEpochResponse<'a> {
    let refused =
        |partition| EpochEndOffset { partition, error_code: reason.code, end_offset: -1, ..EpochEndOffset::default() };
    let topics = request.topics.iter().map(|topic| OffsetForLeaderTopicResult {
        topic: topic.topic.clone(),
        partitions: topic.partitions.iter().map(|partition| refused(partition.partition)).collect(),
    });
    OffsetForLeaderEpochResponse { topics: topics.collect(), ..OffsetForLeaderEpochResponse::default() }
}

pub(super) fn delete_records<'a>(request: &DeleteRecordsRequest<'a>, reason: &Reason) -> DeleteRecordsResponse<'a> {
    let refused =
        |partition_index| DeleteRecordsPartitionResult { partition_index, low_watermark: -1, error_code: reason.code };
    let topics = request.topics.iter().map(|topic| DeleteRecordsTopicResult {
        name: topic.name.clone(),
        partitions: topic.partitions.iter().map(|partition| refused(partition.partition_index)).collect(),
    });
    DeleteRecordsResponse { topics: topics.collect(), ..DeleteRecordsResponse::default() }
}

pub(super) fn offset_commit<'a>(request: &OffsetCommitRequest<'a>, reason: &Reason) -> OffsetCommitResponse<'a> {
    let refused = |partition_index| OffsetCommitResponsePartition { partition_index, error_code: reason.code };
    let topics = request.topics.iter().map(|topic| OffsetCommitResponseTopic {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().map(|partition| refused(partition.partition_index)).collect(),
    });
    OffsetCommitResponse { topics: topics.collect(), ..OffsetCommitResponse::default() }
}

pub(super) fn txn_offset_commit<'a>(
    request: &TxnOffsetCommitRequest<'a>,
    reason: &Reason,
) -> TxnOffsetCommitResponse<'a> {
    let refused = |partition_index| TxnOffsetCommitResponsePartition { partition_index, error_code: reason.code };
    let topics = request.topics.iter().map(|topic| TxnOffsetCommitResponseTopic {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().map(|partition| refused(partition.partition_index)).collect(),
    });
    TxnOffsetCommitResponse { topics: topics.collect(), ..TxnOffsetCommitResponse::default() }
}

/// The error concerns a group as a whole, of which older versions name one.
pub(super) fn offset_fetch<'a>(request: &OffsetFetchRequest<'a>, reason: &Reason) -> OffsetFetchResponse<'a> {
    let groups = request.groups.iter().map(|group| OffsetFetchResponseGroup {
        group_id: group.group_id.clone(),
        error_code: reason.code,
        ..OffsetFetchResponseGroup::default()
    });
    let error_code = if request.groups.is_empty() { reason.code } else { 0 };
    OffsetFetchResponse { error_code, groups: groups.collect(), ..OffsetFetchResponse::default() }
}

pub(super) fn add_partitions_to_txn<'a>(
    request: &AddPartitionsToTxnRequest<'a>,
    reason: &Reason,
) -> AddPartitionsToTxnResponse<'a> {
    let refused =
        |index: &i32| AddPartitionsToTxnPartitionResult { partition_index: *index, partition_error_code: reason.code };
    let of_topics = |topics: &[AddPartitionsToTxnTopic<'a>]| -> Vec<AddPartitionsToTxnTopicResult<'a>> {
        let results = topics.iter().map(|topic| AddPartitionsToTxnTopicResult {
            name: topic.name.clone(),
            results_by_partition: topic.partitions.iter().map(refused).collect(),
        });
        results.collect()
    };
    let transactions = request.transactions.iter().map(|transaction| AddPartitionsToTxnResult {
        transactional_id: transaction.transactional_id.clone(),
        topic_results: of_topics(&transaction.topics),
    });
    AddPartitionsToTxnResponse {
        results_by_transaction: transactions.collect(),
        results_by_topic_v3_and_below: of_topics(&request.v3_and_below_topics),
        ..AddPartitionsToTxnResponse::default()
    }
}
