//! TxnOffsetCommit: offsets that count once the producer's transaction is committed (KIP-98, KIP-447, KIP-890, KIP-1319).

use super::admission::identity;
use super::commits::{Codes, Commits, Named};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::groups::offsets::{self, Commit, CommitPartition, CommitTopic, Transaction};
use crate::api::context::groups::{Answer, Command, Fault, Refused};
use crate::api::context::transactions::{Add, Fault as TransactionFault, Producer};
use crate::coordinators::partition_of;
use ottla_messages::txn_offset_commit::{
    self, TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitResponse,
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::internal::OFFSETS;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::sync::Arc;

type Asking<'a> = Call<'a, TxnOffsetCommitRequest<'a>>;

/// Returns one result per partition. A request-level error is repeated for each.
pub(crate) async fn handle<'a>(cx: &RequestContext, mut call: Asking<'a>) -> TxnOffsetCommitResponse<'a> {
    let codes = commit(cx, &call).await;
    let topics = std::mem::take(&mut call.request.topics);
    let shown = topics.into_iter().zip(codes).map(|(topic, codes)| {
        let partitions = topic.partitions.iter().zip(codes);
        let partitions = partitions.map(|(asked, code)| TxnOffsetCommitResponsePartition {
            partition_index: asked.partition_index,
            error_code: told(&call, code).code(),
        });
        TxnOffsetCommitResponseTopic { partitions: partitions.collect(), name: topic.name, topic_id: topic.topic_id }
    });
    TxnOffsetCommitResponse { topics: shown.collect(), ..TxnOffsetCommitResponse::default() }
}

async fn commit(cx: &RequestContext, call: &Asking<'_>) -> Codes {
    let request = &call.request;
    let all = |code: ErrorCode| request.topics.iter().map(|topic| vec![code; topic.partitions.len()]).collect();
    if !call.may(cx, Resource::TransactionalId(&request.transactional_id)) {
        return all(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    }
    if !cx.access.allows(call.peer, Operation::Read, Resource::Group(&request.group_id)) {
        return all(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    let mut commits = Commits::default();
    {
        let image = cx.cluster.image();
        for topic in &request.topics {
            let by_id = call.version.can(txn_offset_commit::TOPIC_IDS);
            let named = if by_id { Named::Id(topic.topic_id) } else { Named::Name(&topic.name) };
            commits.add((cx, call.peer, &image), &named, topic.partitions.iter().map(partition));
        }
    }
    if commits.topics.is_empty() {
        return commits.refused(ErrorCode::NONE);
    }
    if request.group_id.is_empty() {
        return commits.refused(ErrorCode::INVALID_GROUP_ID);
    }
    let topics = std::mem::take(&mut commits.topics);
    match commit_in_transaction(cx, call, topics).await {
        Ok(answer) => commits.codes(answer),
        Err(code) => commits.refused(code),
    }
}

/// Writes the offsets through the group coordinator, once the transaction coordinator has confirmed that the group's
/// partition is in the ongoing transaction. Otherwise no marker would ever complete these offsets (KIP-890).
async fn commit_in_transaction(
    cx: &RequestContext,
    call: &Asking<'_>,
    topics: Vec<CommitTopic>,
) -> Result<Result<Answer, Fault>, ErrorCode> {
    let request = &call.request;
    let group = Arc::<str>::from(&*request.group_id);
    let index = partition_of(&cx.cluster.image(), &OFFSETS, &group).ok_or(ErrorCode::NOT_COORDINATOR)?;
    let producer = Producer { id: ProducerId(request.producer_id), epoch: ProducerEpoch(request.producer_epoch) };
    cx.coordinators.admit_commit(call.creator(), &group, &topics, call.frame.len()).await?;
    // Take the claim before the confirmation. If the transaction ends in between, the coordinator rejects the commit.
    let command = offsets::Command::Claim(group.clone(), producer.id);
    let claim = match cx.coordinators.group(&group, Command::Offsets(command)).await {
        Ok(Answer::Offsets(offsets::Answer::Claimed(claim))) => claim,
        Ok(_) => return Err(ErrorCode::UNKNOWN_SERVER_ERROR),
        Err(fault) => return Err(fault.code()),
    };
    let add = Add {
        transactional_id: Arc::from(&*request.transactional_id),
        producer,
        partitions: [(Arc::from(OFFSETS.name), index)].into(),
        client_version: if call.version.can(txn_offset_commit::TRANSACTION_V2) { 2 } else { 0 },
        connection: 0,
    };
    cx.coordinators.confirm_in_transaction(add).await.map_err(|fault| code_of(call, fault))?;
    let (producer_id, producer_epoch, connection) = (producer.id, producer.epoch, call.peer.connection);
    let transaction = Transaction { producer_id, producer_epoch, claim, connection };
    let command = Commit {
        group: group.clone(),
        who: identity(&request.member_id, request.group_instance_id.as_deref()),
        epoch: request.generation_id_or_member_epoch,
        knows_epochs: call.version.can(txn_offset_commit::TOPIC_IDS),
        retention_ms: None,
        transaction: Some(transaction),
        topics,
    };
    Ok(cx.coordinators.group(&group, Command::Offsets(offsets::Command::Commit(Box::new(command)))).await)
}

fn partition(partition: &TxnOffsetCommitRequestPartition<'_>) -> CommitPartition {
    CommitPartition {
        index: partition.partition_index,
        offset: partition.committed_offset,
        leader_epoch: partition.committed_leader_epoch,
        metadata: partition.committed_metadata.as_deref().unwrap_or_default().to_owned(),
    }
}

/// Maps an error of the transaction coordinator, so that the client does not mistake it for one of the group
/// coordinator.
fn code_of(call: &Asking<'_>, fault: TransactionFault) -> ErrorCode {
    match fault {
        TransactionFault::Refused(Refused::NotCoordinator | Refused::Unavailable) => {
            ErrorCode::COORDINATOR_NOT_AVAILABLE
        }
        TransactionFault::ProducerFenced => ErrorCode::INVALID_PRODUCER_EPOCH,
        TransactionFault::Abortable if !call.version.can(txn_offset_commit::TRANSACTION_ABORTABLE) => {
            ErrorCode::INVALID_TXN_STATE
        }
        other => other.code(),
    }
}

/// Maps COORDINATOR_LOAD_IN_PROGRESS, which is fatal for producers before 2.0 (KAFKA-7296). Only newer producers send
/// version 2 or later.
fn told(call: &Asking<'_>, code: ErrorCode) -> ErrorCode {
    let knows_loading = call.version.can(txn_offset_commit::LOADING);
    if code == ErrorCode::COORDINATOR_LOAD_IN_PROGRESS && !knows_loading {
        ErrorCode::COORDINATOR_NOT_AVAILABLE
    } else {
        code
    }
}
