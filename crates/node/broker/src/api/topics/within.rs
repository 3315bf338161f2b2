//! Submits controller commands within the client's timeout and quota.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::security::access::quotas::Mutation;
use ottla_metadata::controller::{Answer, Budget, Command, PartitionChoice, Refusal, Winners};
use ottla_wire::ErrorCode;
use ottla_wire::version::Capability;
use std::time::Duration;

/// Submits a command. After the timeout the command continues, but the client no longer waits for it.
pub(super) async fn submit(cx: &RequestContext, command: Command, timeout_ms: i32) -> Result<Answer, Refusal> {
    submit_within(cx, command, (timeout_ms, &|_| true)).await
}

/// Like [`submit`], for a command that creates or deletes partitions. If the client supports `throttling`, mutations
/// over its quota are rejected. Other clients are throttled afterwards (KIP-599).
pub(super) async fn submit_charged<R: Sync>(
    cx: &RequestContext,
    call: &Call<'_, R>,
    command: Command,
    (timeout_ms, throttling): (i32, Capability),
) -> Result<Answer, Refusal> {
    let is_strict = call.version.can(throttling);
    let budget = |partitions: usize| {
        let (wait, is_allowed) =
            match cx.access.quotas.charge_mutation(call.peer, call.client_id, (partitions, is_strict)) {
                Mutation::Allowed(wait) => (wait, true),
                Mutation::Refused(wait) => (wait, false),
            };
        call.throttle.add(wait);
        is_allowed
    };
    submit_within(cx, command, (timeout_ms, &budget)).await
}

/// Surveys the logs of partitions for an unclean election. After the timeout the survey ends, and no leader is elected.
pub(super) async fn survey(
    cx: &RequestContext,
    chosen: Option<&PartitionChoice>,
    timeout_ms: i32,
) -> Result<Winners, Refusal> {
    let timeout = Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0));
    cx.host.within(timeout, cx.cluster.control.survey(chosen)).await.ok_or_else(|| ErrorCode::REQUEST_TIMED_OUT.into())
}

async fn submit_within(
    cx: &RequestContext,
    command: Command,
    (timeout_ms, budget): (i32, Budget<'_>),
) -> Result<Answer, Refusal> {
    let timeout = Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0));
    let deadline = cx.host.clock.monotonic() + timeout;
    cx.host.within(timeout, cx.cluster.control.announce(&command)).await;
    let left = deadline.since(cx.host.clock.monotonic());
    let submitted = cx.host.within(left, cx.cluster.control.submit_within(&command, budget)).await;
    submitted.unwrap_or_else(|| Err(ErrorCode::REQUEST_TIMED_OUT.into()))
}
