//! Logging in by SASL, once a connection is open and before anything else is asked (KIP-152, KIP-368).

use super::security::{Credentials, NoToken};
use super::{CallError, Connection, OpenError};
use ottla_host::Monotonic;
use ottla_messages::sasl_authenticate::SaslAuthenticateRequest;
use ottla_messages::sasl_handshake::SaslHandshakeRequest;
use ottla_wire::ErrorCode;
use ottla_wire::sasl::Mechanism;
use ottla_wire::sasl::client::{Exchange, Login};
use std::io;
use std::time::Duration;

/// Bytes of chance in a nonce.
const NONCE_BYTES: usize = 16;

impl Connection {
    /// Logs in. Returns how long that holds; None for as long as the connection.
    pub(super) async fn log_in(
        &self,
        credentials: &Credentials,
        deadline: Monotonic,
    ) -> Result<Option<Duration>, OpenError> {
        let login = self.login(credentials, deadline).await?;
        let mechanism = login.mechanism().name();
        let refused = |reason: String| OpenError::Login { peer: self.peer.clone(), mechanism, reason };
        let request = SaslHandshakeRequest { mechanism: mechanism.into() };
        let reply = self.call(&request, None, deadline).await.map_err(|error| self.unopened(&error))?;
        let response = reply.body().map_err(|error| refused(error.to_string()))?;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::NONE => {}
            ErrorCode::UNSUPPORTED_SASL_MECHANISM => {
                return Err(refused(format!("it is not enabled there, but {}", response.mechanisms.join(", "))));
            }
            code => return Err(refused(code.to_string())),
        }
        let (mut exchange, mut token) = Exchange::begin(login, &self.nonce());
        loop {
            let request = SaslAuthenticateRequest { auth_bytes: token.into() };
            let reply = self.call(&request, None, deadline).await.map_err(|error| self.unopened(&error))?;
            let response = reply.body().map_err(|error| refused(error.to_string()))?;
            let code = ErrorCode::from_code(response.error_code);
            if code.is_error() {
                return Err(refused(response.error_message.map_or_else(|| code.to_string(), Into::into)));
            }
            match exchange.step(&response.auth_bytes).map_err(|error| refused(error.to_string()))? {
                Some(next) => token = next,
                None => {
                    if let (Credentials::OfUser(login), Some(derived)) = (credentials, exchange.into_derived()) {
                        *login.lock() = derived;
                    }
                    let lifetime = u64::try_from(response.session_lifetime_ms).ok().filter(|ms| *ms > 0);
                    return Ok(lifetime.map(Duration::from_millis));
                }
            }
        }
    }

    /// Returns what the client proves itself by now.
    async fn login(&self, credentials: &Credentials, deadline: Monotonic) -> Result<Login, OpenError> {
        let tokens = match credentials {
            Credentials::Given(login) => return Ok(login.clone()),
            Credentials::OfUser(login) => return Ok(login.lock().clone()),
            Credentials::Fetched(tokens) => tokens,
        };
        let peer = self.peer.clone();
        tokio::select! {
            biased;
            login = tokens.login(&self.host) => login.map_err(|error| match error {
                NoToken::Unavailable(reason) => OpenError::Connect { peer, error: io::Error::other(reason) },
                NoToken::Refused(reason) => OpenError::Login { peer, mechanism: Mechanism::OauthBearer.name(), reason },
            }),
            () = self.host.tasks.sleep_until(deadline) => Err(OpenError::TimedOut { peer }),
        }
    }

    fn unopened(&self, error: &CallError) -> OpenError {
        let peer = self.peer.clone();
        match error {
            CallError::Broken { broken, .. } => OpenError::Broken { peer, broken: *broken },
            CallError::TimedOut { .. } => OpenError::TimedOut { peer },
            CallError::Unsupported { .. } | CallError::Encode(_) | CallError::Full { .. } => {
                OpenError::Login { peer, mechanism: "SASL", reason: error.to_string() }
            }
        }
    }

    fn nonce(&self) -> String {
        let mut bytes = [0; NONCE_BYTES];
        self.host.chance.fill("sasl nonce", &mut bytes);
        data_encoding::HEXLOWER.encode(&bytes)
    }
}
