//! DescribeAcls: the ACLs that match a filter (KIP-140).

use super::UNKNOWN;
use crate::api::call::{Call, Outcome};
use crate::api::context::RequestContext;
use ottla_messages::describe_acls::{AclDescription, DescribeAclsRequest, DescribeAclsResource, DescribeAclsResponse};
use ottla_metadata::acl::{Acl, Filter, Resource};
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

/// Returns the ACLs grouped by resource.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DescribeAclsRequest<'a>>,
) -> Result<DescribeAclsResponse<'a>, Outcome> {
    let request = &call.request;
    let numbers =
        [request.resource_type_filter, request.pattern_type_filter, request.operation, request.permission_type];
    if numbers.contains(&UNKNOWN) {
        return Err(Outcome::Close("DescribeAcls has an element of an unknown kind".to_owned()));
    }
    if !call.may(cx, Resource::Cluster) {
        return Ok(refused(cx.access.cluster_denial(), "Cluster authorization failed."));
    }
    if cx.config.authorizer.is_none() {
        return Ok(refused(ErrorCode::SECURITY_DISABLED, "No Authorizer is configured on the broker"));
    }
    let texts = [&request.resource_name_filter, &request.principal_filter, &request.host_filter];
    // A filter with an enum value unknown to this release matches no ACL.
    let filter = Filter::new(numbers, texts.map(|text| text.as_deref())).ok();
    let image = cx.cluster.image();
    let mut by_resource: BTreeMap<_, Vec<AclDescription<'a>>> = BTreeMap::new();
    for (_, acl) in image.acls().iter().filter(|(_, acl)| filter.as_ref().is_some_and(|filter| filter.matches(acl))) {
        by_resource.entry((acl.resource_type, &acl.name, acl.pattern_type)).or_default().push(description(acl));
    }
    let resources = by_resource.into_iter().map(|((resource_type, name, pattern_type), acls)| DescribeAclsResource {
        resource_type: resource_type.code(),
        resource_name: name.to_string().into(),
        pattern_type: pattern_type.code(),
        acls,
    });
    Ok(DescribeAclsResponse { resources: resources.collect(), ..DescribeAclsResponse::default() })
}

fn description<'a>(acl: &Acl) -> AclDescription<'a> {
    AclDescription {
        principal: acl.principal.to_string().into(),
        host: acl.host.to_string().into(),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    }
}

fn refused<'a>(code: ErrorCode, message: &str) -> DescribeAclsResponse<'a> {
    DescribeAclsResponse {
        error_code: code.code(),
        error_message: Some(message.to_owned().into()),
        ..DescribeAclsResponse::default()
    }
}
