//! The logins and the sessions of one cluster.

use super::cookies::Cookie;
use super::sessions::Sessions;
use crate::cluster::Seen;
use crate::settings::{ClusterConfig, ConsoleConfig};
use ottla_client::Client;
use ottla_host::Host;
use ottla_net::http::Request;
use ottla_net::http::header::HeaderValue;
use ottla_web::login::{self, Key, LoginError, LoginRequirement, Logins, random_text};
use parking_lot::Mutex;
use std::sync::{Arc, Once, Weak};
use std::time::Duration;

/// How often the connections and tokens of sessions that have run out are given up.
const SWEEP_EVERY: Duration = Duration::from_secs(60);

/// The person behind a request.
#[derive(Clone, Default)]
pub(crate) struct User {
    /// None without a login.
    pub(crate) name: Option<String>,
    /// Whom the brokers see, such as `User:alice`. Empty while a login is missing.
    pub(crate) principal: String,
    /// The client that brokers know as this user. None stands for the console's own.
    pub(crate) client: Option<Client>,
    pub(crate) may_change: bool,
    pub(crate) seen: Arc<Seen>,
}

#[derive(Clone)]
struct Session {
    login: Arc<login::User>,
    seen: Arc<Seen>,
}

/// The way into one cluster.
pub(crate) struct Gate {
    /// The name of the cluster.
    pub(super) name: String,
    pub(crate) logins: Logins,
    /// For each listener.
    pub(super) requirements: Vec<LoginRequirement>,
    host: Host,
    key: Key,
    /// By a keyed hash of the cookie. A leaf lock.
    sessions: Mutex<Sessions<Session>>,
    sweeper: Once,
    /// What visitors without a login have seen.
    seen: Arc<Seen>,
}

impl Gate {
    pub(super) fn new(host: &Host, console: &ConsoleConfig, cluster: &ClusterConfig) -> Result<Gate, String> {
        let logins = Logins::new(host, &cluster.client_settings(), &cluster.settings, console.stored_users.clone())?;
        let logins = logins.with_link_for(&console.listeners);
        let requirements =
            console.listeners.iter().map(|listener| logins.requirement(listener)).collect::<Result<_, _>>()?;
        let sessions = Mutex::new(Sessions::new(logins.options().session_idle, logins.options().session_max));
        let (name, key, host) = (cluster.name.clone(), Key::new(host), host.clone());
        Ok(Gate { name, logins, requirements, host, key, sessions, sweeper: Once::new(), seen: Arc::default() })
    }

    /// Returns the user of a listener that demands no login.
    pub(super) async fn anonymous(&self) -> Result<User, LoginError> {
        // The console's own login may have more rights than an anonymous client.
        let client =
            if self.logins.is_own_anonymous() { None } else { Some(self.logins.anonymous().await?.client.clone()) };
        Ok(User {
            name: None,
            principal: "User:ANONYMOUS".to_owned(),
            client,
            may_change: true,
            seen: self.seen.clone(),
        })
    }

    /// Returns the user of the request's session, if that and its credential still hold.
    pub(super) async fn user_of(&self, request: &Request) -> Option<User> {
        let (id, now) = (self.session_id(request)?, self.host.clock.monotonic());
        let session = self.sessions.lock().get(&id, now)?.clone();
        if !self.logins.holds(&session.login).await {
            self.sessions.lock().remove(&id);
            return None;
        }
        if !request.headers().contains_key("x-refresh") {
            self.sessions.lock().touch(&id, now);
        }
        Some(self.user(&session))
    }

    fn user(&self, Session { login, seen }: &Session) -> User {
        User {
            name: Some(login.name.clone()),
            principal: login.principal.clone(),
            client: (!self.logins.is_own_anonymous()).then(|| login.client.clone()),
            may_change: login.may_change,
            seen: seen.clone(),
        }
    }

    /// Begins a session in place of the one that the request has. Returns its user and its `Set-Cookie`.
    pub(crate) fn begin(self: &Arc<Self>, request: &Request, login: Arc<login::User>) -> (User, HeaderValue) {
        self.end(request);
        self.sweeper.call_once(|| {
            self.host.tasks.spawn("console sessions", Box::pin(sweep(self.host.clone(), Arc::downgrade(self))));
        });
        let (secret, session) = (random_text(&self.host), Session { login, seen: Arc::default() });
        let (user, name) = (self.user(&session), session.login.name.clone());
        self.sessions.lock().insert(self.key.derive("session", &secret), name, session, self.host.clock.monotonic());
        (user, self.cookie(request, "session").set(&secret, None))
    }

    /// Ends the session of a request. Returns the `Set-Cookie` that removes its cookie.
    pub(crate) fn end(&self, request: &Request) -> HeaderValue {
        if let Some(id) = self.session_id(request) {
            self.sessions.lock().remove(&id);
        }
        self.cookie(request, "session").set("", Some(Duration::ZERO))
    }

    pub(super) fn end_all(&self) {
        self.sessions.lock().clear();
    }

    /// Returns a cookie of this cluster.
    pub(crate) fn cookie<'r>(&self, request: &'r Request, purpose: &str) -> Cookie<'r> {
        Cookie::of(request, purpose, &self.name)
    }

    fn session_id(&self, request: &Request) -> Option<String> {
        Some(self.key.derive("session", self.cookie(request, "session").get()?))
    }
}

/// Ends with the console.
async fn sweep(host: Host, gate: Weak<Gate>) {
    loop {
        host.sleep(SWEEP_EVERY).await;
        let Some(gate) = gate.upgrade() else { return };
        gate.sessions.lock().sweep(host.clock.monotonic());
    }
}
