//! SaslHandshake: a client chooses the mechanism by which it logs in (KIP-43, KIP-152).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::sasl_handshake::{AUTHENTICATE_REQUEST, SaslHandshakeRequest, SaslHandshakeResponse};
use ottla_wire::ErrorCode;

/// Begins a login, also on a connection that has logged in before (KIP-368).
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, SaslHandshakeRequest<'a>>,
) -> SaslHandshakeResponse<'a> {
    let Some(login) = &call.peer.login else {
        return SaslHandshakeResponse { error_code: ErrorCode::ILLEGAL_SASL_STATE.code(), mechanisms: Vec::new() };
    };
    let is_raw = !call.version.can(AUTHENTICATE_REQUEST);
    let mut error = ErrorCode::NONE;
    if !login.begin(&call.request.mechanism, is_raw) {
        login.pause(&cx.cluster).await;
        error = ErrorCode::UNSUPPORTED_SASL_MECHANISM;
    }
    let mechanisms = login.settings().names().map(Into::into).collect();
    SaslHandshakeResponse { error_code: error.code(), mechanisms }
}
