//! SASL state of one connection: the exchange in progress, the authenticated identity and its expiry.

use super::Identity;
use super::known::{Candidate, Known};
use super::settings::SaslSettings;
use crate::cluster::Cluster;
use crate::security::random_id::fresh_uuid_text;
use arc_swap::ArcSwapOption;
use ottla_auth::sasl::server::{AuthenticationError, Exchange, Proven, Step};
use ottla_host::Monotonic;
use ottla_messages::api::ApiKey;
use ottla_metadata::acl::Membership;
use ottla_wire::sasl::Mechanism;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The login of a connection that came in by a listener with SASL.
pub(crate) struct Login {
    settings: Arc<SaslSettings>,
    /// A leaf lock of one task.
    state: Mutex<State>,
    /// Reauthentication deadline on the monotonic clock; `u64::MAX` for none.
    expires: AtomicU64,
    /// Why authentication failed. The connection closes after the response is sent.
    failure: OnceLock<String>,
    /// Why an OAuth token was refused. The exchange fails only one step later (RFC 7628), and many clients close before it.
    refused_token: OnceLock<String>,
    /// Lock order: after `state`.
    candidate: Mutex<Candidate>,
    /// The groups of the latest successful exchange; None for no groups.
    groups: ArcSwapOption<Vec<Membership>>,
}

#[derive(Default)]
struct State {
    exchange: Option<Exchange>,
    /// Tokens come without a header instead of in SaslAuthenticate requests (SaslHandshake 0).
    is_raw: bool,
    /// Mechanism and identity of the last successful exchange.
    known: Option<(Mechanism, Identity)>,
}

/// The response to a SASL token.
pub(crate) struct Answer {
    /// The next token.
    pub(crate) token: Vec<u8>,
    /// Session lifetime; zero if the exchange continues or the session never expires.
    pub(crate) lifetime: Duration,
}

/// Why a token is refused.
struct Refusal {
    /// Text for the client.
    told: String,
    /// Text for the log.
    logged: String,
}

impl Login {
    /// Returns a login that has not begun.
    pub(crate) fn new(settings: Arc<SaslSettings>) -> Login {
        Login {
            settings,
            state: Mutex::default(),
            expires: AtomicU64::new(u64::MAX),
            failure: OnceLock::new(),
            refused_token: OnceLock::new(),
            candidate: Mutex::default(),
            groups: ArcSwapOption::empty(),
        }
    }

    /// Returns the listener's SASL settings.
    pub(crate) fn settings(&self) -> &SaslSettings {
        &self.settings
    }

    /// Returns why a request of `key` cannot be served now; None if it can.
    ///
    /// Before the first login and during any exchange, only authentication requests are served. After the session
    /// expires, only requests that start reauthentication are served.
    pub(crate) fn refusal(&self, key: i16, now: Monotonic) -> Option<String> {
        let is = |other: ApiKey| key == i16::from(other);
        let state = self.state.lock();
        let (may, during) = match (&state.exchange, &state.known) {
            // The handler of ApiVersions responds with ILLEGAL_SASL_STATE, and the connection ends.
            (Some(_), _) => (is(ApiKey::SaslAuthenticate) || is(ApiKey::ApiVersions), "SASL authentication"),
            (None, None) => (is(ApiKey::ApiVersions) || is(ApiKey::SaslHandshake), "SASL handshake"),
            (None, Some(_)) if is(ApiKey::SaslHandshake) => return None,
            (None, Some(_)) => {
                let has_expired = now.0 >= self.expires.load(Ordering::Relaxed);
                return has_expired.then(|| "the client has not logged in again in time".to_owned());
            }
        };
        let name = ApiKey::try_from(key).map_or("UNKNOWN", |key| key.info().name);
        (!may).then(|| format!("Unexpected Kafka request of type {name} during {during}"))
    }

    /// Begins an exchange by the mechanism of this name; false if clients may not use it.
    pub(crate) fn begin(&self, mechanism: &str, is_raw: bool) -> bool {
        let enabled = self.settings.enabled(mechanism);
        let mut state = self.state.lock();
        state.exchange = enabled.map(Exchange::new);
        state.is_raw = is_raw;
        *self.candidate.lock() = Candidate::default();
        if enabled.is_none() {
            self.fail(format!("Unsupported SASL mechanism {mechanism:?}"));
        }
        enabled.is_some()
    }

    /// Returns whether the next frame is a token without a header.
    pub(crate) fn takes_raw_tokens(&self) -> bool {
        let state = self.state.lock();
        state.is_raw && state.exchange.is_some()
    }

    /// Returns whether the client has logged in by GSSAPI, whose last raw token gets no response.
    pub(crate) fn is_known_by_ticket(&self) -> bool {
        matches!(self.state.lock().known, Some((Mechanism::Gssapi, _)))
    }

    /// Returns the authenticated identity.
    pub(crate) fn identity(&self) -> Option<Identity> {
        self.state.lock().known.as_ref().map(|(_, identity)| identity.clone())
    }

    /// Returns the groups that the client's token states. Each reauthentication replaces them.
    pub(crate) fn groups(&self) -> Option<Arc<Vec<Membership>>> {
        self.groups.load_full()
    }

    /// Returns the mechanism by which the client has logged in.
    pub(crate) fn mechanism(&self) -> Option<Mechanism> {
        self.state.lock().known.as_ref().map(|(mechanism, _)| *mechanism)
    }

    /// Returns the user whom the client has claimed to be, or an empty text.
    pub(crate) fn claimed_user(&self) -> String {
        self.candidate.lock().user.clone()
    }

    /// Returns why authentication failed, for the log.
    pub(crate) fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    /// Returns why an OAuth token was refused, for the log.
    pub(crate) fn refused_token(&self) -> Option<AuthenticationError> {
        self.refused_token.get().cloned().map(AuthenticationError::Token)
    }

    /// Fails the login if ApiVersions has come in the middle of an exchange. Returns whether it has.
    pub(crate) fn interrupt(&self) -> bool {
        let is_exchanging = self.state.lock().exchange.is_some();
        if is_exchanging {
            self.fail("Unexpected Kafka request of type ApiVersions during SASL authentication".to_owned());
        }
        is_exchanging
    }

    fn fail(&self, reason: String) {
        // The first reason is the one that ends the connection.
        let _ = self.failure.set(reason);
    }

    /// Waits after a failure, so that passwords cannot be tried quickly (`connection.failed.authentication.delay.ms`).
    pub(crate) async fn pause(&self, cluster: &Cluster) {
        cluster.host.sleep(self.settings.failure_delay).await;
    }

    /// Processes a token from the client.
    ///
    /// # Errors
    /// The text that the client gets. It has failed to log in, and its connection ends.
    pub(crate) fn step(&self, cluster: &Cluster, token: &[u8]) -> Result<Answer, String> {
        self.try_step(cluster, token).map_err(|Refusal { told, logged }| {
            self.fail(logged);
            told
        })
    }

    fn try_step(&self, cluster: &Cluster, token: &[u8]) -> Result<Answer, Refusal> {
        let mut state = self.state.lock();
        let during = if state.known.is_some() { "re-authentication" } else { "authentication" };
        let Some(mut exchange) = state.exchange.take() else {
            return Err(Refusal::open("a SASL token came without a handshake".to_owned()));
        };
        let mechanism = exchange.mechanism();
        if let Some((former, _)) = state.known.as_ref().filter(|(former, _)| *former != mechanism) {
            return Err(Refusal::open(format!(
                "SASL mechanism '{}' requested by client is not supported for re-authentication of mechanism '{}'",
                mechanism.name(),
                former.name()
            )));
        }
        let known =
            Known { cluster, settings: &self.settings, refused_token: &self.refused_token, candidate: &self.candidate };
        match exchange.step(token, &known, &fresh_uuid_text(&cluster.host)) {
            Ok(Step::Challenge(token)) => {
                state.exchange = Some(exchange);
                Ok(Answer { token, lifetime: Duration::ZERO })
            }
            Ok(Step::Proven(token, proven)) => {
                let lifetime = self.accept(cluster, &mut state, mechanism, proven)?;
                Ok(Answer { token, lifetime })
            }
            Err(AuthenticationError::Told(text)) => Err(Refusal::open(text)),
            // The client must not learn which users there are.
            Err(error @ (AuthenticationError::Hidden(_) | AuthenticationError::Token(_))) => {
                Err(Refusal::hidden(mechanism, during, format!("{error} during {during} by {}", mechanism.name())))
            }
            Err(AuthenticationError::Kerberos(reason)) => {
                Err(Refusal::hidden(mechanism, during, format!("during {during} by GSSAPI, {reason}")))
            }
        }
    }

    fn accept(
        &self,
        cluster: &Cluster,
        state: &mut State,
        mechanism: Mechanism,
        proven: Proven,
    ) -> Result<Duration, Refusal> {
        let Proven { user, is_by_token, expires_ms } = proven;
        let identity = Identity::user(&user, is_by_token);
        if let Some((_, former)) = state.known.as_ref().filter(|(_, former)| former.principal != identity.principal) {
            let (was, is) = (&former.principal, &identity.principal);
            return Err(Refusal::open(format!(
                "Cannot change principals during re-authentication from {}.{}: {}.{}",
                was.kind(),
                was.name(),
                is.kind(),
                is.name()
            )));
        }
        state.known = Some((mechanism, identity));
        let groups = std::mem::take(&mut self.candidate.lock().groups);
        self.groups.store((!groups.is_empty()).then(|| Arc::new(groups)));
        let left = |at: i64| Duration::from_millis(u64::try_from(at - cluster.host.clock.wall().0).unwrap_or(0));
        let limits = [expires_ms.map(left), self.settings.reauthentication(mechanism)];
        let lifetime = limits.into_iter().flatten().min();
        let expires = lifetime.map_or(u64::MAX, |lifetime| (cluster.host.clock.monotonic() + lifetime).0);
        self.expires.store(expires, Ordering::Relaxed);
        Ok(lifetime.unwrap_or_default())
    }
}

impl Refusal {
    /// Builds a refusal whose reason the client may see.
    fn open(text: String) -> Refusal {
        Refusal { told: text.clone(), logged: text }
    }

    /// Builds a refusal whose reason is for the log alone.
    fn hidden(mechanism: Mechanism, during: &str, logged: String) -> Refusal {
        let mechanism = mechanism.name();
        let told =
            format!("Authentication failed during {during} due to invalid credentials with SASL mechanism {mechanism}");
        Refusal { told, logged }
    }
}
