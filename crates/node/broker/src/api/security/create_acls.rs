//! CreateAcls: adds ACLs (KIP-140), and responds once this broker enforces them.

use super::{NO_AUTHORIZER, UNKNOWN};
use crate::api::call::{Call, Outcome};
use crate::api::context::RequestContext;
use ottla_messages::create_acls::{AclCreation, AclCreationResult, CreateAclsRequest, CreateAclsResponse};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Answer, Command, NewAcl, Refusal};
use ottla_wire::ErrorCode;

/// Returns one result per ACL, in the order of the request.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, CreateAclsRequest<'a>>,
) -> Result<CreateAclsResponse<'a>, Outcome> {
    let wanted = &call.request.creations;
    let is_known = |one: &AclCreation<'_>| {
        ![one.resource_type, one.resource_pattern_type, one.operation, one.permission_type].contains(&UNKNOWN)
    };
    if !wanted.iter().all(is_known) {
        return Err(Outcome::Close("CreateAcls has an element of an unknown kind".to_owned()));
    }
    let outcomes = if !call.may(cx, Resource::Cluster) {
        Err(Refusal::new(cx.access.cluster_denial(), "Cluster authorization failed."))
    } else if cx.config.authorizer.is_none() {
        Err(Refusal::new(ErrorCode::SECURITY_DISABLED, NO_AUTHORIZER))
    } else {
        cx.cluster.control.submit(&Command::CreateAcls(wanted.iter().map(new_acl).collect())).await
    };
    let results = match outcomes {
        Ok(Answer::CreatedAcls(outcomes)) => outcomes.into_iter().map(|outcome| result(outcome.err())).collect(),
        Ok(_) => vec![result(Some(ErrorCode::UNKNOWN_SERVER_ERROR.into())); wanted.len()],
        Err(refusal) => vec![result(Some(refusal)); wanted.len()],
    };
    Ok(CreateAclsResponse { results, ..CreateAclsResponse::default() })
}

fn new_acl(one: &AclCreation<'_>) -> NewAcl {
    NewAcl {
        resource_type: one.resource_type,
        pattern_type: one.resource_pattern_type,
        name: one.resource_name.to_string(),
        principal: one.principal.to_string(),
        host: one.host.to_string(),
        operation: one.operation,
        permission: one.permission_type,
    }
}

fn result(refusal: Option<Refusal>) -> AclCreationResult<'static> {
    let code = refusal.as_ref().map_or(ErrorCode::NONE, |refusal| refusal.code);
    AclCreationResult {
        error_code: code.code(),
        error_message: refusal.and_then(|refusal| refusal.message).map(Into::into),
    }
}
