//! Logging in by SASL, once a connection is open and before anything else is asked (KIP-152, KIP-368).

use super::security::iam::{self, Iam};
use super::security::{Credentials, NoToken, Tickets};
use super::{CallError, Connection, OpenError};
use ottla_auth::kerberos::Initiator;
use ottla_auth::kerberos_files::with_moment;
use ottla_auth::sasl::client::{Exchange, ServerError};
use ottla_auth::sasl::msk;
use ottla_host::Monotonic;
use ottla_messages::sasl_authenticate::SaslAuthenticateRequest;
use ottla_messages::sasl_handshake::SaslHandshakeRequest;
use ottla_wire::ErrorCode;
use ottla_wire::sasl::client::Login;
use ottla_wire::sasl::{Mechanism, Secret};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// Bytes of chance in a nonce.
const NONCE_BYTES: usize = 16;

/// Takes a token of the broker. Returns the next one, None at the end, or why the broker is not believed.
type Step<'a> = &'a mut (dyn FnMut(&[u8]) -> Result<Option<Vec<u8>>, String> + Send);

impl Connection {
    /// Logs in to the broker on the host `broker`. Returns how long that holds; None for as long as the connection.
    pub(super) async fn log_in(
        &self,
        credentials: &Credentials,
        broker: &str,
        deadline: Monotonic,
    ) -> Result<Option<Duration>, OpenError> {
        let login = match credentials {
            Credentials::Given(login) => login.clone(),
            Credentials::OfUser(login) => login.lock().clone(),
            Credentials::Fetched(tokens) => {
                self.fetched(Mechanism::OauthBearer.name(), tokens.login(&self.host), deadline).await?
            }
            Credentials::Tickets(tickets) => return Box::pin(self.log_in_by_ticket(tickets, broker, deadline)).await,
            Credentials::Iam(iam) if iam.mechanism == iam::MECHANISM => {
                return Box::pin(self.log_in_by_signature(iam, broker, deadline)).await;
            }
            Credentials::Iam(iam) => {
                let login = iam.signed(&self.host, broker, |signer| Login::Bearer(Secret::new(signer.token())));
                Box::pin(self.fetched(iam.mechanism, login, deadline)).await?
            }
        };
        let mechanism = login.mechanism().name();
        self.shake_hands(mechanism, deadline).await?;
        let (mut exchange, first) = Exchange::begin(login, &self.nonce());
        let step: Step<'_> = &mut |challenge| exchange.step(challenge).map_err(|error| error.to_string());
        let lifetime = self.authenticate(mechanism, first, step, deadline).await?;
        if let (Credentials::OfUser(login), Some(derived)) = (credentials, exchange.into_derived()) {
            *login.lock() = derived;
        }
        Ok(lifetime)
    }

    async fn log_in_by_signature(
        &self,
        iam: &Iam,
        broker: &str,
        deadline: Monotonic,
    ) -> Result<Option<Duration>, OpenError> {
        self.shake_hands(iam.mechanism, deadline).await?;
        let payload = iam.signed(&self.host, broker, |signer| signer.payload(broker));
        let payload = self.fetched(iam.mechanism, payload, deadline).await?;
        let step: Step<'_> = &mut |response| {
            msk::is_consent(response).then_some(None).ok_or_else(|| ServerError::Unreadable.to_string())
        };
        self.authenticate(iam.mechanism, payload, step, deadline).await
    }

    async fn log_in_by_ticket(
        &self,
        tickets: &Arc<Tickets>,
        broker: &str,
        deadline: Monotonic,
    ) -> Result<Option<Duration>, OpenError> {
        // GSSAPI is the default, so a user who has forgotten `sasl.mechanism` first learns what the broker has.
        self.shake_hands(Mechanism::Gssapi.name(), deadline).await?;
        let held = tickets.held(&self.host, broker);
        let was_held = held.is_some();
        let ticket = match held {
            Some(ticket) => ticket,
            None => self.fetched(Mechanism::Gssapi.name(), tickets.fetch(&self.host, broker), deadline).await?,
        };
        let (mut initiator, first) = with_moment(&self.host, |moment| Initiator::begin(&ticket, moment));
        let step: Step<'_> = &mut |challenge| initiator.step(challenge).map_err(|error| error.to_string());
        let outcome = self.authenticate(Mechanism::Gssapi.name(), first, step, deadline).await;
        let Err(OpenError::Login { peer, reason, .. }) = outcome else { return outcome };
        tickets.forget(broker);
        let reason = format!("{reason}; the broker's log has the cause for the {ticket:?}");
        // The broker's key may have changed since the ticket was issued, so only the refusal of a new ticket is final.
        Err(if was_held {
            OpenError::Connect { peer, error: io::Error::other(reason) }
        } else {
            self.refused(Mechanism::Gssapi.name(), reason)
        })
    }

    async fn shake_hands(&self, mechanism: &'static str, deadline: Monotonic) -> Result<(), OpenError> {
        let refused = |reason: String| self.refused(mechanism, reason);
        let request = SaslHandshakeRequest { mechanism: mechanism.into() };
        let reply = self.call(&request, None, deadline).await.map_err(|error| self.unopened(&error))?;
        let response = reply.body().map_err(|error| refused(error.to_string()))?;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::NONE => Ok(()),
            ErrorCode::UNSUPPORTED_SASL_MECHANISM => {
                Err(refused(format!("it is not enabled there, but {}", response.mechanisms.join(", "))))
            }
            code => Err(refused(code.to_string())),
        }
    }

    /// Exchanges tokens until `step` has no further one. Returns the lifetime of the session.
    async fn authenticate(
        &self,
        mechanism: &'static str,
        mut token: Vec<u8>,
        step: Step<'_>,
        deadline: Monotonic,
    ) -> Result<Option<Duration>, OpenError> {
        let refused = |reason: String| self.refused(mechanism, reason);
        loop {
            let request = SaslAuthenticateRequest { auth_bytes: token.into() };
            let reply = self.call(&request, None, deadline).await.map_err(|error| self.unopened(&error))?;
            let response = reply.body().map_err(|error| refused(error.to_string()))?;
            let code = ErrorCode::from_code(response.error_code);
            if code.is_error() {
                return Err(refused(response.error_message.map_or_else(|| code.to_string(), Into::into)));
            }
            let Some(next) = step(&response.auth_bytes).map_err(refused)? else {
                let lifetime = u64::try_from(response.session_lifetime_ms).ok().filter(|ms| *ms > 0);
                return Ok(lifetime.map(Duration::from_millis));
            };
            token = next;
        }
    }

    /// Waits for a token or a ticket of a third party.
    async fn fetched<T>(
        &self,
        mechanism: &'static str,
        fetching: impl Future<Output = Result<T, NoToken>>,
        deadline: Monotonic,
    ) -> Result<T, OpenError> {
        let peer = self.peer.clone();
        tokio::select! {
            biased;
            fetched = fetching => fetched.map_err(|error| match error {
                NoToken::Unavailable(reason) => OpenError::Connect { peer, error: io::Error::other(reason) },
                NoToken::Refused(reason) => self.refused(mechanism, reason),
            }),
            () = self.host.tasks.sleep_until(deadline) => Err(OpenError::TimedOut { peer }),
        }
    }

    fn refused(&self, mechanism: &'static str, reason: String) -> OpenError {
        OpenError::Login { peer: self.peer.clone(), mechanism, reason }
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
