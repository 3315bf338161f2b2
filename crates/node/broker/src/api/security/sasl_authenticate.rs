//! SaslAuthenticate: carries SASL tokens (KIP-152) and the session lifetime (KIP-368).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::security::authentication::Answer;
use ottla_messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use ottla_wire::ErrorCode;

/// Responds to a token with the next one. After an invalid token, sends the reason with a delay and closes the
/// connection.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, SaslAuthenticateRequest<'a>>,
) -> SaslAuthenticateResponse<'a> {
    let refused = |code: ErrorCode, text: String| SaslAuthenticateResponse {
        error_code: code.code(),
        error_message: Some(text.into()),
        ..SaslAuthenticateResponse::default()
    };
    let Some(login) = &call.peer.login else {
        let text = "SaslAuthenticate request received after successful authentication";
        return refused(ErrorCode::ILLEGAL_SASL_STATE, text.to_owned());
    };
    match login.step(&cx.cluster, &call.request.auth_bytes) {
        Ok(Answer { token, lifetime }) => SaslAuthenticateResponse {
            auth_bytes: token.into(),
            session_lifetime_ms: i64::try_from(lifetime.as_millis()).unwrap_or(i64::MAX),
            ..SaslAuthenticateResponse::default()
        },
        Err(text) => {
            login.pause(&cx.cluster).await;
            refused(ErrorCode::SASL_AUTHENTICATION_FAILED, text)
        }
    }
}
