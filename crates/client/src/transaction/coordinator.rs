//! Requests to the coordinator of a transactional id, and what its refusals mean.

use super::engine::Ending;
use crate::cluster::{Cluster, RequestError, Route, Verdict};
use crate::connection::Layouts;
use crate::group::{Committed, GroupMember};
use crate::partition::{TopicPartition, by_topic};
use crate::produce::{Identity, Scope};
use ottla_host::BoxFuture;
use ottla_host::Monotonic;
use ottla_messages::add_offsets_to_txn::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use ottla_messages::end_txn::{self, EndTxnRequest, EndTxnResponse};
use ottla_messages::init_producer_id::{self, InitProducerIdRequest, InitProducerIdResponse};
use ottla_messages::txn_offset_commit::{
    self, TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic, TxnOffsetCommitResponse,
};
use ottla_wire::ids::{LeaderEpoch, ProducerEpoch, ProducerId, Uuid};
use ottla_wire::version::Capability;
use ottla_wire::{ApiVersion, ErrorCode};
use std::collections::BTreeMap;

/// Where the coordinator stands after the question to end a transaction.
pub(super) enum Ended {
    /// It has ended as asked. The next one is written under this identity.
    Next(Identity),
    /// It can only be aborted.
    HasToAbort(RequestError),
    /// There is no answer.
    Unknown(RequestError),
    /// Another producer has taken over.
    Fenced,
    /// The producer cannot go on.
    Refused(RequestError),
}

/// Gets producer id and epoch for a transactional id. Older producers with the id are fenced, and their transaction ends.
/// With `known`, the same producer gets a higher epoch (KIP-360).
pub(super) fn begin<'a>(
    cluster: &'a Cluster,
    id: &'a str,
    timeout_ms: i32,
    known: Option<Identity>,
) -> BoxFuture<'a, Result<Identity, RequestError>> {
    Box::pin(async move {
        let (producer_id, epoch) = known.unwrap_or((ProducerId::NONE, ProducerEpoch(-1)));
        let request = InitProducerIdRequest {
            transactional_id: Some(id.into()),
            transaction_timeout_ms: timeout_ms,
            producer_id: producer_id.0,
            producer_epoch: epoch.0,
            ..InitProducerIdRequest::default()
        };
        let request = Layouts::of(init_producer_id::EPOCH_BUMP, request, |older| {
            older.producer_id = ProducerId::NONE.0;
            older.producer_epoch = -1;
        });
        let judge = |response: InitProducerIdResponse, version: ApiVersion| {
            let identity = (ProducerId(response.producer_id), ProducerEpoch(response.producer_epoch));
            // Before Kafka 2.5, the coordinator cannot check who asks. If the new epoch is not the next one, a successor has had
            // the id meanwhile and may have committed work, which this producer must not repeat.
            let is_overtaken = known.is_some() && identity != (producer_id, ProducerEpoch(epoch.0.wrapping_add(1)));
            if response.error_code == 0 && is_overtaken && !version.can(init_producer_id::EPOCH_BUMP) {
                return Verdict::Refused(ErrorCode::PRODUCER_FENCED, None);
            }
            Verdict::of(response.error_code, None, || identity)
        };
        cluster.ask(&Route::Transaction(id.to_owned()), &request, cluster.deadline(), judge).await
    })
}

/// Ends the transaction of a producer.
pub(super) async fn end(cluster: &Cluster, scope: &Scope, ending: Ending, timeout_ms: i32) -> Ended {
    let (producer_id, epoch) = scope.identity();
    let request = EndTxnRequest {
        transactional_id: (*scope.id).into(),
        producer_id: producer_id.0,
        producer_epoch: epoch.0,
        committed: ending == Ending::Commit,
    };
    let judge = |response: EndTxnResponse, _| {
        let next = (ProducerId(response.producer_id), ProducerEpoch(response.producer_epoch));
        Verdict::of(response.error_code, None, || next)
    };
    let at_most = (!scope.is_second).then_some(ApiVersion(end_txn::EPOCH_BUMP.since - 1));
    let route = Route::Transaction(scope.id.to_string());
    match cluster.ask_at_most(&route, &request, at_most, cluster.deadline(), judge).await {
        Ok(next) if scope.is_second => Ended::Next(next),
        Ok(_) if ending == Ending::Commit => Ended::Next((producer_id, epoch)),
        // Sequence numbers of records that were dropped are missing in the log, so that they begin anew in a higher epoch.
        Ok(_) => match begin(cluster, &scope.id, timeout_ms, Some((producer_id, epoch))).await {
            Ok(next) => Ended::Next(next),
            Err(error) => refused(error),
        },
        Err(error) => refused(error),
    }
}

/// Makes offsets of a group part of the transaction. The group keeps them if the transaction is committed.
pub(super) fn add_offsets<'a>(
    cluster: &'a Cluster,
    scope: &'a Scope,
    member: &'a GroupMember,
    offsets: &'a BTreeMap<TopicPartition, Committed>,
) -> BoxFuture<'a, Result<(), RequestError>> {
    Box::pin(async move {
        let deadline = cluster.deadline();
        scope.add_offsets();
        if !scope.is_second {
            announce_group(cluster, scope, &member.group, deadline).await?;
        }
        let metadata = cluster.metadata();
        let topics = by_topic(offsets.iter()).into_iter().map(|(name, partitions)| TxnOffsetCommitRequestTopic {
            name: name.into(),
            topic_id: metadata.topic(name).map_or(Uuid::ZERO, |topic| topic.id),
            partitions: partitions.into_iter().map(offset).collect(),
        });
        let topics: Vec<_> = topics.collect();
        let before = |capability: Capability| ApiVersion(capability.since - 1);
        let at_most = if !scope.is_second {
            Some(before(txn_offset_commit::TRANSACTION_V2))
        } else {
            topics.iter().any(|topic| topic.topic_id == Uuid::ZERO).then(|| before(txn_offset_commit::TOPIC_IDS))
        };
        let (producer_id, epoch) = scope.identity();
        let request = TxnOffsetCommitRequest {
            transactional_id: (*scope.id).into(),
            group_id: member.group.as_str().into(),
            producer_id: producer_id.0,
            producer_epoch: epoch.0,
            generation_id_or_member_epoch: member.generation,
            member_id: member.member.as_str().into(),
            group_instance_id: member.instance.as_deref().map(Into::into),
            topics,
        };
        let judge = |response: TxnOffsetCommitResponse<'_>, _| {
            let mut codes =
                response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code);
            Verdict::of(codes.find(|code| *code != 0).unwrap_or(0), None, || ())
        };
        cluster.ask_at_most(&Route::Group(member.group.clone()), &request, at_most, deadline, judge).await
    })
}

/// Makes a group known to the coordinator of the transaction, which the first version of transactions asks for.
async fn announce_group(
    cluster: &Cluster,
    scope: &Scope,
    group: &str,
    deadline: Monotonic,
) -> Result<(), RequestError> {
    let (producer_id, epoch) = scope.identity();
    let request = AddOffsetsToTxnRequest {
        transactional_id: (*scope.id).into(),
        producer_id: producer_id.0,
        producer_epoch: epoch.0,
        group_id: group.into(),
    };
    let judge = |response: AddOffsetsToTxnResponse, _| Verdict::of(response.error_code, None, || ());
    cluster.ask(&Route::Transaction(scope.id.to_string()), &request, deadline, judge).await
}

fn offset((partition_index, committed): (i32, &Committed)) -> TxnOffsetCommitRequestPartition<'_> {
    TxnOffsetCommitRequestPartition {
        partition_index,
        committed_offset: committed.offset,
        committed_leader_epoch: committed.leader_epoch.unwrap_or(LeaderEpoch::UNKNOWN.0),
        committed_metadata: Some(committed.metadata.as_str().into()),
    }
}

fn refused(error: RequestError) -> Ended {
    match error.code() {
        Some(ErrorCode::PRODUCER_FENCED | ErrorCode::INVALID_PRODUCER_EPOCH) => Ended::Fenced,
        Some(ErrorCode::TRANSACTION_ABORTABLE) => Ended::HasToAbort(error),
        Some(code) if code.retriable() => Ended::Unknown(error),
        Some(_) => Ended::Refused(error),
        None if error.may_pass() => Ended::Unknown(error),
        None => Ended::Refused(error),
    }
}
