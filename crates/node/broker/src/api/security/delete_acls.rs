//! DeleteAcls: removes ACLs (KIP-140), and responds once this broker has applied the removal.

use super::{NO_AUTHORIZER, UNKNOWN};
use crate::api::call::{Call, Outcome};
use crate::api::context::RequestContext;
use ottla_messages::delete_acls::{
    DeleteAclsFilter, DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsRequest, DeleteAclsResponse,
};
use ottla_metadata::acl::{Acl, Filter, FilterFault, Resource};
use ottla_metadata::controller::{Answer, Command, Refusal};
use ottla_wire::ErrorCode;

/// Returns one result per filter, in the order of the request, with the ACLs that each has removed.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DeleteAclsRequest<'a>>,
) -> Result<DeleteAclsResponse<'a>, Outcome> {
    let filters = &call.request.filters;
    let is_known = |one: &DeleteAclsFilter<'_>| {
        ![one.resource_type_filter, one.pattern_type_filter, one.operation, one.permission_type].contains(&UNKNOWN)
    };
    if !filters.iter().all(is_known) {
        return Err(Outcome::Close("DeleteAcls has an element of an unknown kind".to_owned()));
    }
    let outcomes = if !call.may(cx, Resource::Cluster) {
        Err(Refusal::new(cx.access.cluster_denial(), "Cluster authorization failed."))
    } else if cx.config.authorizer.is_none() {
        Err(Refusal::new(ErrorCode::SECURITY_DISABLED, NO_AUTHORIZER))
    } else {
        cx.cluster.control.submit(&Command::DeleteAcls(filters.iter().map(filter).collect())).await
    };
    let filter_results = match outcomes {
        Ok(Answer::DeletedAcls(outcomes)) => outcomes.into_iter().map(result).collect(),
        Ok(_) => vec![refused(ErrorCode::UNKNOWN_SERVER_ERROR.into()); filters.len()],
        Err(refusal) => vec![refused(refusal); filters.len()],
    };
    Ok(DeleteAclsResponse { filter_results, ..DeleteAclsResponse::default() })
}

fn filter(one: &DeleteAclsFilter<'_>) -> Result<Filter, FilterFault> {
    Filter::new(
        [one.resource_type_filter, one.pattern_type_filter, one.operation, one.permission_type],
        [one.resource_name_filter.as_deref(), one.principal_filter.as_deref(), one.host_filter.as_deref()],
    )
}

fn result<A: AsRef<Acl>>(outcome: Result<Vec<A>, Refusal>) -> DeleteAclsFilterResult<'static> {
    match outcome {
        Ok(removed) => DeleteAclsFilterResult {
            matching_acls: removed.iter().map(|acl| removed_acl(acl.as_ref())).collect(),
            ..DeleteAclsFilterResult::default()
        },
        Err(refusal) => refused(refusal),
    }
}

fn refused(refusal: Refusal) -> DeleteAclsFilterResult<'static> {
    DeleteAclsFilterResult {
        error_code: refusal.code.code(),
        error_message: refusal.message.map(Into::into),
        ..DeleteAclsFilterResult::default()
    }
}

fn removed_acl(acl: &Acl) -> DeleteAclsMatchingAcl<'static> {
    DeleteAclsMatchingAcl {
        error_code: ErrorCode::NONE.code(),
        error_message: None,
        resource_type: acl.resource_type.code(),
        resource_name: acl.name.to_string().into(),
        pattern_type: acl.pattern_type.code(),
        principal: acl.principal.to_string().into(),
        host: acl.host.to_string().into(),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    }
}
