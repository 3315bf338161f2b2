//! DeleteGroups: deletes empty groups and their offsets or share state (KIP-229, KIP-932).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::groups::{Answer, Command, share};
use ottla_messages::delete_groups::{DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse};
use ottla_metadata::acl::Resource;
use ottla_wire::ErrorCode;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A share group needs two commands, and more if members join and leave in between.
const ATTEMPTS_MAX: usize = 3;

/// Returns one result per distinct group, with unauthorized groups last.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DeleteGroupsRequest<'a>>,
) -> DeleteGroupsResponse<'a> {
    let mut seen = BTreeSet::new();
    let names = call.request.groups_names.iter().filter(|name| seen.insert(&***name));
    let (allowed, refused): (Vec<_>, Vec<_>) = names.partition(|name| call.may(cx, Resource::Group(name)));
    let mut results = Vec::with_capacity(allowed.len() + refused.len());
    for name in allowed {
        let code = delete(cx, &Arc::from(&**name)).await.err().unwrap_or(ErrorCode::NONE);
        results.push(result(name.clone(), code));
    }
    let denied = ErrorCode::GROUP_AUTHORIZATION_FAILED;
    results.extend(refused.into_iter().map(|name| result(name.clone(), denied)));
    DeleteGroupsResponse { results, ..DeleteGroupsResponse::default() }
}

/// Deletes a group. For a share group the coordinator first returns a plan that deletes its state.
async fn delete(cx: &RequestContext, group: &Arc<str>) -> Result<(), ErrorCode> {
    for _ in 0..ATTEMPTS_MAX {
        let answer =
            cx.coordinators.group(group, Command::Delete(group.clone())).await.map_err(|fault| fault.code())?;
        let Answer::Share(share::Answer::Planned(plan)) = answer else { return Ok(()) };
        let failures = cx.shares.carry_out(group, plan).await.map_err(|fault| fault.code())?;
        if let Some(error) = failures.values().next() {
            return Err(error.code);
        }
    }
    Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)
}

fn result(group_id: Cow<'_, str>, code: ErrorCode) -> DeletableGroupResult<'_> {
    DeletableGroupResult { group_id, error_code: code.code(), error_message: None }
}
