//! ExpireDelegationToken: makes a delegation token expire earlier or immediately (KIP-48).

use super::token_requests::change;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::expire_delegation_token::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};
use ottla_metadata::controller::TokenEnd;

/// Returns the token's new expiry time.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ExpireDelegationTokenRequest<'a>>,
) -> ExpireDelegationTokenResponse {
    let end = TokenEnd::After(call.request.expiry_time_period_ms);
    let (code, expiry_timestamp_ms) = change(cx, &call, (&call.request.hmac, end)).await;
    ExpireDelegationTokenResponse {
        error_code: code.code(),
        expiry_timestamp_ms,
        ..ExpireDelegationTokenResponse::default()
    }
}
