//! Code shared by the delegation token requests.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_metadata::controller::{Answer, Command, TokenChange, TokenEnd};
use ottla_wire::ErrorCode;
use ottla_wire::sasl::token::TokenHmac;
use ottla_wire::version::Capability;

/// Responses include the token's requester (KIP-373).
pub(super) const REQUESTERS: Capability = Capability { since: 3 };
/// Stands for a time in responses that have none.
pub(super) const NO_TIME: i64 = -1;

/// Returns whether the client may send token requests. It must be authenticated, and not by a token, because tokens
/// must not create more tokens.
pub(super) fn are_allowed<R>(call: &Call<'_, R>) -> bool {
    let identity = &call.peer.identity;
    !identity.is_by_token && identity.principal != ottla_metadata::acl::Principal::ANONYMOUS
}

/// Changes a token's expiry time. Returns the error code and the new expiry time.
pub(super) async fn change<R: Sync>(
    cx: &RequestContext,
    call: &Call<'_, R>,
    (hmac, end): (&[u8], TokenEnd),
) -> (ErrorCode, i64) {
    if !are_allowed(call) {
        return (ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED, NO_TIME);
    }
    let requester = call.peer.identity.principal.clone();
    let change = TokenChange { hmac: TokenHmac::new(hmac), requester, end, now: cx.host.clock.wall() };
    match cx.cluster.control.submit(&Command::ChangeToken(change)).await {
        Ok(Answer::TokenEnd(end)) => (ErrorCode::NONE, end),
        Ok(_) => (ErrorCode::UNKNOWN_SERVER_ERROR, NO_TIME),
        Err(refusal) => (refusal.code, NO_TIME),
    }
}
