//! AlterClientQuotas: quotas of users, client ids and addresses are set and removed (KIP-546).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::alter_client_quotas::{
    AlterClientQuotasRequest, AlterClientQuotasResponse, OpData, RequestEntityData, RequestEntryData,
    ResponseEntityData, ResponseEntryData,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Answer, Command, QuotaChange, Refusal};
use ottla_wire::ErrorCode;

/// Returns one result per entity, in the order of the request.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, AlterClientQuotasRequest<'a>>,
) -> AlterClientQuotasResponse<'a> {
    let entries = &call.request.entries;
    let outcomes = if call.may(cx, Resource::Cluster) {
        let (changes, validate_only) = (entries.iter().map(change).collect(), call.request.validate_only);
        cx.cluster.control.submit(&Command::AlterQuotas { changes, validate_only }).await
    } else {
        Err(Refusal::new(cx.access.cluster_denial(), "Cluster authorization failed."))
    };
    let outcomes = match outcomes {
        Ok(Answer::Quotas(outcomes)) => outcomes,
        Ok(_) => vec![Err(ErrorCode::UNKNOWN_SERVER_ERROR.into()); entries.len()],
        Err(refusal) => vec![Err(refusal); entries.len()],
    };
    let entries = entries.iter().zip(outcomes).map(|(entry, outcome)| result(entry, outcome.err())).collect();
    AlterClientQuotasResponse { entries, ..AlterClientQuotasResponse::default() }
}

fn change(entry: &RequestEntryData<'_>) -> QuotaChange {
    let part =
        |part: &RequestEntityData<'_>| (part.entity_type.to_string(), part.entity_name.as_deref().map(str::to_owned));
    let quota = |op: &OpData<'_>| (op.key.to_string(), (!op.remove).then_some(op.value));
    QuotaChange { entity: entry.entity.iter().map(part).collect(), quotas: entry.ops.iter().map(quota).collect() }
}

fn result<'a>(entry: &RequestEntryData<'a>, refusal: Option<Refusal>) -> ResponseEntryData<'a> {
    let part = |part: &RequestEntityData<'a>| ResponseEntityData {
        entity_type: part.entity_type.clone(),
        entity_name: part.entity_name.clone(),
    };
    ResponseEntryData {
        error_code: refusal.as_ref().map_or(ErrorCode::NONE, |refusal| refusal.code).code(),
        error_message: refusal.and_then(|refusal| refusal.message).map(Into::into),
        entity: entry.entity.iter().map(part).collect(),
    }
}
