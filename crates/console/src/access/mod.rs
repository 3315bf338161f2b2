//! Who may use the console: the checks of each request, its user, and the audit.

mod origin;

use crate::cluster::{Cluster, Seen};
use crate::settings::ConsoleConfig;
use ottla_client::Client;
use ottla_host::Host;
use ottla_host::http::{Method, Request, StatusCode};
use std::sync::Arc;

/// The rules of one console.
pub(crate) struct Access {}

/// The person behind a request.
#[derive(Clone, Default)]
pub(crate) struct User {
    /// None without a login.
    pub(crate) name: Option<String>,
    /// The client that brokers know as this user. None stands for the console's own.
    pub(crate) client: Option<Client>,
    pub(crate) may_change: bool,
    pub(crate) seen: Arc<Seen>,
}

/// Why a request is not served.
pub(crate) enum Denial {
    /// A sentence for the person.
    Refused(String),
}

/// A line of the audit.
pub(crate) struct Entry<'a> {
    pub(crate) user: &'a User,
    pub(crate) request: &'a Request,
    pub(crate) cluster: &'a Cluster,
    /// What the row of the route calls it, such as `delete topic`.
    pub(crate) action: &'static str,
    /// The names in the path.
    pub(crate) names: &'a [String],
    /// What the handler has added.
    pub(crate) detail: String,
    /// The status and the text of a failure.
    pub(crate) failure: Option<(StatusCode, &'a str)>,
}

impl Access {
    /// Checks that the listeners may be opened.
    pub(crate) fn open(_host: &Host, config: &ConsoleConfig) -> Result<Access, String> {
        match config.listeners.iter().find(|listener| listener.is_encrypted || !origin::is_loopback(&listener.host)) {
            Some(listener) => Err(format!("{listener} needs a login; use http://localhost:{}", listener.port)),
            None => Ok(Access {}),
        }
    }

    /// Refuses a request that a page of another site may have caused.
    pub(crate) fn check(&self, request: &Request) -> Result<(), Denial> {
        let refused = |text: &str| Err(Denial::Refused(text.to_owned()));
        if !origin::names_loopback(request.headers()) {
            return refused("This console has no login, so it serves only the names localhost, 127.0.0.1 and [::1].");
        }
        if !matches!(*request.method(), Method::GET | Method::HEAD) && !origin::is_same(request.headers()) {
            return refused("This request does not come from a page of the console. Open the page and try again.");
        }
        Ok(())
    }

    /// Returns the user of a request.
    pub(crate) async fn user(&self, _request: &Request, _cluster: &Cluster) -> Result<User, Denial> {
        Ok(User { may_change: true, ..User::default() })
    }

    /// Records a change or a read of records.
    pub(crate) fn audit(&self, entry: &Entry<'_>) {
        let Entry { action, names, detail, .. } = entry;
        let (user, result) = (entry.user.name.as_deref(), entry.failure.map_or("done", |(_, text)| text));
        tracing::info!(target: "audit", user, cluster = entry.cluster.config.name, ?names, ?detail, ?result, "console: {action}");
    }
}
