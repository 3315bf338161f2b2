//! EndTxn: commits or aborts the ongoing transaction (KIP-98). From version 5 on the client gets the next epoch with
//! the response, so that an epoch names one transaction (KIP-890).

use super::fresh_id;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::transactions::{Command, End, Producer};
use ottla_messages::end_txn::{self, EndTxnRequest, EndTxnResponse};
use ottla_metadata::acl::Resource;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::sync::Arc;

/// Passes the commit or abort to the coordinator. The markers are written after the response.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Call<'a, EndTxnRequest<'a>>) -> EndTxnResponse {
    let refused = |code: ErrorCode| EndTxnResponse { error_code: code.code(), ..EndTxnResponse::default() };
    let request = &call.request;
    if !call.may(cx, Resource::TransactionalId(&request.transactional_id)) {
        return refused(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    }
    let transactional_id = Arc::<str>::from(&*request.transactional_id);
    let command = |fresh| {
        Command::End(End {
            transactional_id: transactional_id.clone(),
            producer: Producer { id: ProducerId(request.producer_id), epoch: ProducerEpoch(request.producer_epoch) },
            commit: request.committed,
            client_version: if call.version.can(end_txn::EPOCH_BUMP) { 2 } else { 0 },
            fresh,
            connection: call.peer.connection,
        })
    };
    match fresh_id::producer_of(cx, &transactional_id, command).await {
        Ok(producer) => {
            EndTxnResponse { producer_id: producer.id.0, producer_epoch: producer.epoch.0, ..EndTxnResponse::default() }
        }
        // Clients older than KIP-588 know only INVALID_PRODUCER_EPOCH.
        Err(ErrorCode::PRODUCER_FENCED) if !call.version.can(end_txn::PRODUCER_FENCED) => {
            refused(ErrorCode::INVALID_PRODUCER_EPOCH)
        }
        Err(code) => refused(code),
    }
}
