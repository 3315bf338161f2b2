//! The audit of the HTTP servers: their trail, and the handler that records around each request.

mod leaders;

pub use ottla_auth::audit::{
    Activity, Actor, CHANGES, Destination, Event, Object, Outcome, Outlet, Record, TOPIC, Trail, USE,
};

use crate::login::basic_login;
use crate::routes::{Matched, Route};
use leaders::AsClient;
use ottla_client::audit::Writer;
use ottla_host::Host;
use ottla_host::setting::{Kind, Setting};
use ottla_net::http::header::{HeaderName, HeaderValue};
use ottla_net::http::{Extensions, Handler, Head, HeaderMap, Method, Peer, Request, Response, StatusCode};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

/// Marks the response to a request whose login was checked. A console learns from it that the server demands a login,
/// without a request that the audit would record as a denial.
pub const LOGIN_CHECKED: HeaderName = HeaderName::from_static("ottla-login-checked");

/// The setting by which a server in a process of its own writes the audit topic.
pub const AUDIT_TOPIC: Setting = Setting::new("ottla.audit.enable", Kind::Boolean, "false").doc(
    "Whether the events of the audit also go to the topic `__ottla_audit`, which the brokers create. Inside a broker, \
     the broker's setting holds.",
);
/// Names the client of a request that a node or a reverse proxy has passed on.
pub(crate) const FORWARDED_FOR: &str = "x-forwarded-for";

/// The trail of the broker in this process. Like the log, it belongs to the process. Lock order: a leaf.
static OF_BROKER: Mutex<Option<Arc<Trail>>> = Mutex::new(None);

/// The audit of one server.
#[derive(Clone)]
pub struct Audit {
    service: &'static str,
    own: Arc<Trail>,
    /// Whether the server works for the cluster of a broker in this process, if there is such a broker.
    is_at_home: bool,
}

/// What a request is meant to do.
pub struct Intent {
    /// The method and the path of its route.
    pub action: String,
    /// The names in its path or its body.
    pub objects: Vec<Object>,
    /// Values that are never secret.
    pub detail: String,
    /// Whether it is recorded even if it is not denied, as a change is.
    pub is_recorded: bool,
}

/// A server whose requests are audited. It puts an [`Actor`] into the extensions of a request with a login.
pub trait Intents: Handler {
    /// Returns None if the request has no route. The body is empty if the request is refused by its head.
    fn intent(&self, request: &Request) -> Option<Intent>;
}

/// An extension of a response to a change that turned out to change nothing.
#[derive(Clone, Copy)]
pub struct Unchanged;

struct Audited<H> {
    audit: Audit,
    inner: Arc<H>,
}

/// Lets the servers of this process use its broker's trail, whose metrics and findings then cover them.
/// A broker that restarts within the process replaces its former trail.
pub fn share_trail(trail: Arc<Trail>) {
    *OF_BROKER.lock() = Some(trail);
}

/// Returns the address of a request's connection.
#[must_use]
pub fn address_of(request: &Extensions) -> Option<IpAddr> {
    request.get::<Peer>().map(|peer| peer.address.ip().to_canonical())
}

/// Returns `detail` with the client that a header names. Anybody can send that header, so it replaces no address.
#[must_use]
pub fn with_origin(detail: String, headers: &HeaderMap) -> String {
    match headers.get(FORWARDED_FOR).and_then(|value| value.to_str().ok()) {
        Some(client) if detail.is_empty() => format!("forwarded for {client:.100}"),
        Some(client) => format!("{detail}, forwarded for {client:.100}"),
        None => detail,
    }
}

/// Returns the outcome of a response with this status.
#[must_use]
pub fn outcome_of(status: StatusCode, reason: String) -> Outcome {
    match status {
        _ if is_denial(status) => Outcome::Denied(reason),
        StatusCode::MULTI_STATUS => Outcome::Partly(reason),
        _ if status.is_client_error() => Outcome::Failed(reason),
        _ if status.is_server_error() => Outcome::Unknown(reason),
        _ => Outcome::Done,
    }
}

fn is_denial(status: StatusCode) -> bool {
    matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN)
}

impl Audit {
    /// Returns the audit of a server. With the settings of a `client`, it also writes the audit topic.
    #[must_use]
    pub fn new(host: &Host, service: &'static str, client: Option<&BTreeMap<String, String>>) -> Audit {
        let own = match client {
            Some(client) => {
                let machine = ottla_host::real::host_name().trim().to_owned();
                let leaders =
                    Arc::new(AsClient { host: host.clone(), settings: client.clone(), client: Default::default() });
                Trail::with_topic(host, machine, &|index| Box::new(Writer::new(host, leaders.clone(), index)))
            }
            None => Trail::new(host),
        };
        Audit { service, own, is_at_home: true }
    }

    /// Returns it for a cluster that no broker of this process belongs to.
    #[must_use]
    pub fn of_other_cluster(self) -> Audit {
        Audit { is_at_home: false, ..self }
    }

    /// Returns the trail that takes the events.
    #[must_use]
    pub fn trail(&self) -> Arc<Trail> {
        OF_BROKER.lock().clone().filter(|_| self.is_at_home).unwrap_or_else(|| self.own.clone())
    }

    /// Returns `handler` with the audit around it.
    pub fn around<H: Intents>(&self, handler: Arc<H>) -> Arc<impl Handler + use<H>> {
        Arc::new(Audited { audit: self.clone(), inner: handler })
    }

    /// Reports the counted repeats, and waits briefly until the topic has all events.
    pub async fn close(&self) {
        self.own.close().await;
    }

    fn event(&self, request: &Request, intent: Intent) -> Event {
        let activity = match *request.method() {
            Method::POST => Activity::Create,
            Method::PUT | Method::PATCH => Activity::Update,
            Method::DELETE => Activity::Delete,
            _ => Activity::Read,
        };
        let known = request.extensions().get::<Actor>().cloned().unwrap_or_default();
        let actor = Actor { from: address_of(request.extensions()), ..known };
        let detail = with_origin(intent.detail, request.headers());
        Event {
            service: self.service,
            action: intent.action,
            activity,
            actor,
            objects: intent.objects,
            detail,
            ..Event::default()
        }
    }

    /// Records the login that a request carries.
    fn record_login(&self, request: &Extensions) {
        if let Some(known) = request.get::<Actor>().filter(|actor| self.trail().has_topic() && !actor.user.is_empty()) {
            let actor = Actor { from: address_of(request), ..known.clone() };
            let action = "log in".to_owned();
            self.trail().record_login(Event {
                service: self.service,
                action,
                activity: Activity::Login,
                actor,
                ..Event::default()
            });
        }
    }
}

impl Intent {
    /// Returns a request that is recorded only if it is denied. `kind` maps a parameter's name to the kind of its object.
    pub fn of<R: Route>(found: &Matched<R>, kind: impl Fn(&str) -> Option<&str>) -> Intent {
        let objects =
            found.parameters.named().filter_map(|(name, value)| Some(Object::new(kind(name)?, value))).collect();
        let action = format!("{} {}{}", found.route.method(), found.prefix, found.route.path());
        Intent { action, objects, detail: String::new(), is_recorded: false }
    }

    fn without_route() -> Intent {
        Intent {
            action: "request without a route".to_owned(),
            objects: Vec::new(),
            detail: String::new(),
            is_recorded: false,
        }
    }
}

/// Only the status of a failure is recorded, because its text may repeat a secret of the request.
impl<H: Intents> Handler for Audited<H> {
    async fn refusal(&self, head: &mut Head) -> Option<Response> {
        let response = self.inner.refusal(head).await?;
        if !response.status().is_success() {
            let request = Request::from_parts(head.clone(), "".into());
            let mut event =
                self.audit.event(&request, self.inner.intent(&request).unwrap_or_else(Intent::without_route));
            // Some clients send a token as the name, without a password.
            let claimed = basic_login(&head.headers).filter(|(_, password)| !password.reveal().is_empty());
            event.actor.user = claimed.map(|(name, _)| name).unwrap_or_default();
            self.audit.trail().record(Event { outcome: Outcome::Denied(response.status().to_string()), ..event });
        }
        Some(response)
    }

    async fn respond(&self, request: Request) -> Response {
        self.audit.record_login(request.extensions());
        let intent = self.inner.intent(&request).unwrap_or_else(Intent::without_route);
        let is_recorded = intent.is_recorded;
        let event = self.audit.event(&request, intent);
        let mut response = self.inner.respond(request).await;
        if !event.actor.user.is_empty() {
            response.headers_mut().insert(LOGIN_CHECKED, HeaderValue::from_static("true"));
        }
        let status = response.status();
        if is_denial(status) || (is_recorded && response.extensions().get::<Unchanged>().is_none()) {
            self.audit.trail().record(Event { outcome: outcome_of(status, status.to_string()), ..event });
        }
        response
    }

    fn headers(&self, head: &Head) -> HeaderMap {
        self.inner.headers(head)
    }

    fn is_streamed(&self, head: &Head) -> bool {
        self.inner.is_streamed(head)
    }
}
