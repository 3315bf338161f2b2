//! AddOffsetsToTxn: the offsets of a group join a transaction (KIP-98). Clients of `transaction.version` 2 leave this to
//! TxnOffsetCommit (KIP-890).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::transactions::{Add, Command, Producer};
use crate::coordinators::partition_of;
use ottla_messages::add_offsets_to_txn::{self, AddOffsetsToTxnRequest, AddOffsetsToTxnResponse};
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::internal::OFFSETS;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::sync::Arc;

type Asking<'a> = Call<'a, AddOffsetsToTxnRequest<'a>>;

/// Adds the group's partition of `__consumer_offsets` to the transaction.
pub(crate) async fn handle(cx: &RequestContext, call: Asking<'_>) -> AddOffsetsToTxnResponse {
    let code = match add(cx, &call).await {
        // Clients older than KIP-588 know only INVALID_PRODUCER_EPOCH.
        Err(ErrorCode::PRODUCER_FENCED) if !call.version.can(add_offsets_to_txn::PRODUCER_FENCED) => {
            ErrorCode::INVALID_PRODUCER_EPOCH
        }
        Err(code) => code,
        Ok(()) => ErrorCode::NONE,
    };
    AddOffsetsToTxnResponse { error_code: code.code(), ..AddOffsetsToTxnResponse::default() }
}

async fn add(cx: &RequestContext, call: &Asking<'_>) -> Result<(), ErrorCode> {
    let request = &call.request;
    if !call.may(cx, Resource::TransactionalId(&request.transactional_id)) {
        return Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    }
    if !cx.access.allows(call.peer, Operation::Read, Resource::Group(&request.group_id)) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    // A consumer that is in no group has not looked for the group's coordinator yet.
    cx.cluster.make_internal_topic(&OFFSETS).await;
    let index =
        partition_of(&cx.cluster.image(), &OFFSETS, &request.group_id).ok_or(ErrorCode::COORDINATOR_NOT_AVAILABLE)?;
    let command = Command::Add(Add {
        transactional_id: Arc::from(&*request.transactional_id),
        producer: Producer { id: ProducerId(request.producer_id), epoch: ProducerEpoch(request.producer_epoch) },
        partitions: [(Arc::from(OFFSETS.name), index)].into(),
        client_version: 0,
        connection: call.peer.connection,
    });
    cx.coordinators.transaction(&request.transactional_id, command).await.map(drop).map_err(|fault| fault.code())
}
