//! InitProducerId: assigns a producer id and epoch (KIP-98, KIP-360). Without a transactional id, the producer gets an
//! unused id. With one, the coordinator fences the previous producer of that transactional id.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::transactions::{Command, Init, Producer};
use crate::api::transactions::fresh_id;
use ottla_messages::init_producer_id::{self, InitProducerIdRequest, InitProducerIdResponse};
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::sync::Arc;

/// Gives the producer its id and epoch.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, InitProducerIdRequest<'a>>,
) -> InitProducerIdResponse {
    let given = match &call.request.transactional_id {
        Some(id) => transactional(cx, &call, id).await,
        None => idempotent(cx, &call).await,
    };
    match given {
        Ok(Producer { id, epoch }) => {
            InitProducerIdResponse { producer_id: id.0, producer_epoch: epoch.0, ..InitProducerIdResponse::default() }
        }
        // Clients older than KIP-588 know only INVALID_PRODUCER_EPOCH.
        Err(ErrorCode::PRODUCER_FENCED) if !call.version.can(init_producer_id::PRODUCER_FENCED) => {
            refused(ErrorCode::INVALID_PRODUCER_EPOCH)
        }
        Err(code) => refused(code),
    }
}

fn refused(code: ErrorCode) -> InitProducerIdResponse {
    InitProducerIdResponse {
        error_code: code.code(),
        producer_id: -1,
        producer_epoch: -1,
        ..InitProducerIdResponse::default()
    }
}

async fn idempotent(cx: &RequestContext, call: &Call<'_, InitProducerIdRequest<'_>>) -> Result<Producer, ErrorCode> {
    let may = cx.access.may_write_some_topic(call.peer) || call.may(cx, Resource::Cluster);
    if !may {
        return Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    // A client that bumps its epoch gets another id instead, which serves it as well.
    if expected(&call.request)?.is_none() {
        cx.coordinators.ids.admit_producer(call.creator())?;
    }
    Ok(Producer { id: cx.cluster.producer_id().await?, epoch: ProducerEpoch(0) })
}

async fn transactional(
    cx: &RequestContext,
    call: &Call<'_, InitProducerIdRequest<'_>>,
    id: &str,
) -> Result<Producer, ErrorCode> {
    if !cx.access.allows(call.peer, Operation::Write, Resource::TransactionalId(id)) {
        return Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    }
    let expected = expected(&call.request)?;
    cx.coordinators.admit_transactional_id(call.creator(), id).await?;
    let transactional_id = Arc::<str>::from(id);
    let command = |fresh| {
        Command::Init(Init {
            transactional_id: transactional_id.clone(),
            timeout_ms: call.request.transaction_timeout_ms,
            expected,
            fresh,
        })
    };
    fresh_id::producer_of(cx, id, command).await
}

/// Returns the producer id and epoch that the client sent, or None for a new producer.
fn expected(request: &InitProducerIdRequest<'_>) -> Result<Option<Producer>, ErrorCode> {
    match (request.producer_id, request.producer_epoch) {
        (-1, -1) => Ok(None),
        (-1, _) | (_, -1) => Err(ErrorCode::INVALID_REQUEST),
        (id, epoch) => Ok(Some(Producer { id: ProducerId(id), epoch: ProducerEpoch(epoch) })),
    }
}
