//! A user who has logged in, and why a login fails.

use super::stored::Matched;
use ottla_auth::audit::Actor;
use ottla_client::Client;
use ottla_client::admin::TokenExpiry;
use ottla_host::{Host, Monotonic, WallClock};
use ottla_wire::sasl::token::TokenHmac;
use parking_lot::Mutex;
use std::time::Duration;

/// Longest wait of a request for the check of its user's credential.
const CHECK_MAX: Duration = Duration::from_secs(5);

/// Why there is no user. The texts are for the person who tried.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LoginError {
    #[error("This address demands a login.")]
    /// The request has no credentials.
    Missing,
    #[error("{0}")]
    /// The credentials are wrong.
    Refused(String),
    #[error("Too many logins have failed. Wait a minute and try again.")]
    /// Too many logins have failed lately.
    TooMany,
    /// The brokers or the provider cannot check the login now.
    #[error("{0}")]
    Unavailable(String),
}

/// A user who has logged in. Dropping it ends its delegation token.
pub struct User {
    /// The person or program; empty without a login.
    pub name: String,
    /// Whom the brokers see: `User:alice`.
    pub principal: String,
    /// Makes requests as the principal.
    pub client: Client,
    /// Whether `ottla.console.editors` lets the user try changes.
    pub may_change: bool,
    /// The groups that the identity provider has stated.
    pub(super) groups: Vec<String>,
    pub(crate) host: Host,
    pub(super) proof: Proof,
    /// The end of a token with which the user has logged in.
    pub(super) ends: Option<WallClock>,
    /// When the credential was last checked; None once it is refused. A leaf lock.
    pub(super) checked: Mutex<Option<Monotonic>>,
}

/// What has to stay valid for a login to hold.
pub(super) enum Proof {
    None,
    /// The credential with which the client logs in.
    Login,
    /// The same, where that is a token made for this login.
    Token(#[expect(dead_code, reason = "it is kept for its drop")] OwnedToken),
    Stored(Matched),
}

/// A delegation token that ends when this is dropped.
pub(super) struct OwnedToken {
    pub(super) host: Host,
    /// The client that has created the token. A client that logs in with a token may not end it.
    pub(super) renewer: Client,
    pub(super) hmac: TokenHmac,
}

impl Drop for OwnedToken {
    fn drop(&mut self) {
        let (admin, expiry) = (self.renewer.admin(), TokenExpiry::ending(self.hmac.clone(), -1));
        let end = async move {
            if let Err(error) = admin.alter(expiry).await {
                tracing::warn!(%error, "the delegation token of a login was not ended and runs out by itself");
            }
        };
        self.host.tasks.spawn("end delegation token", Box::pin(end));
    }
}

impl User {
    /// Returns a user who is anonymous to the brokers and may change nothing.
    pub(super) fn new(host: &Host, name: &str, client: Client, proof: Proof) -> User {
        User {
            name: name.to_owned(),
            principal: "User:ANONYMOUS".to_owned(),
            client,
            may_change: false,
            groups: Vec::new(),
            host: host.clone(),
            proof,
            ends: None,
            checked: Mutex::new(Some(host.clock.monotonic())),
        }
    }

    /// Returns the user as the audit names it.
    pub fn actor(&self) -> Actor {
        Actor { user: self.name.clone(), principal: self.principal.clone(), ..Actor::default() }
    }

    pub(super) fn speaking_for(self, kafka_user: &str) -> User {
        User { principal: format!("User:{kafka_user}"), ..self }
    }

    pub(super) fn until(self, ends: WallClock) -> User {
        User { ends: Some(ends), ..self }
    }

    /// Returns whether the credential is still good. The brokers are asked once in each `interval`.
    pub(super) async fn holds(&self, interval: Duration) -> bool {
        if self.ends.is_some_and(|ends| self.host.clock.wall() >= ends) {
            return false;
        }
        match &self.proof {
            Proof::None => true,
            Proof::Stored(matched) => matched.holds(&self.name),
            Proof::Login | Proof::Token(_) => {
                if self.take_turn(interval)
                    && let Some(Err(error)) = self.host.within(CHECK_MAX, self.client.check_login()).await
                    && error.is_login_refused()
                {
                    *self.checked.lock() = None;
                }
                self.checked.lock().is_some()
            }
        }
    }

    /// Returns whether a check is due, and if so, that the caller makes it.
    fn take_turn(&self, interval: Duration) -> bool {
        let (now, mut checked) = (self.host.clock.monotonic(), self.checked.lock());
        let is_due = checked.is_some_and(|last| now.since(last) >= interval);
        if is_due {
            *checked = Some(now);
        }
        is_due
    }
}
