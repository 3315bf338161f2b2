//! RenewDelegationToken: extends a delegation token's lifetime (KIP-48).

use super::token_requests::change;
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::renew_delegation_token::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};
use ottla_metadata::controller::TokenEnd;

/// Returns the token's new expiry time.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, RenewDelegationTokenRequest<'a>>,
) -> RenewDelegationTokenResponse {
    let end = TokenEnd::Renewed(call.request.renew_period_ms);
    let (code, expiry_timestamp_ms) = change(cx, &call, (&call.request.hmac, end)).await;
    RenewDelegationTokenResponse {
        error_code: code.code(),
        expiry_timestamp_ms,
        ..RenewDelegationTokenResponse::default()
    }
}
