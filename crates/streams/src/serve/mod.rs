//! The HTTP port of an application: what it shows of itself. Nothing can be changed there.

mod access;
mod state;

pub(crate) use access::Access;
pub use access::Refusal;

use ottla_host::net::Listener;
use ottla_host::{Host, metric};
use ottla_net::http::header::{AUTHORIZATION, HOST, HeaderValue, WWW_AUTHENTICATE};
use ottla_net::http::{Handler, Method, Request, Response, Server, StatusCode, response};
use state::Wanted;
use std::sync::Arc;

/// What the port shows.
pub(crate) trait Shown: Send + Sync {
    /// Whether this instance runs all tasks that it has been assigned.
    fn is_ready(&self) -> bool;
    /// Returns the metrics in Prometheus' text format.
    fn metrics(&self) -> String;
    /// Returns the tasks of this instance as JSON.
    fn tasks(&self) -> String;
    /// Returns the picture of the topology.
    fn topology(&self) -> String;
    /// Returns the names of the stores as JSON.
    fn stores(&self) -> String;
    /// Returns the rows of a key. It may wait for a worker.
    fn key(&self, store: &str, key: &[u8], age: Age) -> Found;
    /// Returns rows of this instance, from behind a key on. It may wait for a worker.
    fn page(&self, store: &str, after: Option<Vec<u8>>, age: Age) -> Found;
}

/// Which rows a request takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Age {
    /// Those of the task that has the key.
    Newest,
    /// Also older ones, which standbys have.
    Stale,
}

/// What was found in a store.
pub(crate) enum Found {
    /// Rows as JSON.
    Page(String),
    /// The instance at this address has the key.
    Elsewhere(String),
    /// Another instance has the key, which does not say where it can be reached.
    Unnamed,
    Missing,
    /// Why the rows cannot be read now.
    Later(String),
}

/// A port that listens.
pub(crate) struct Port {
    pub(crate) host: Host,
    pub(crate) access: Access,
    pub(crate) shown: Arc<dyn Shown>,
}

/// Serves the port for as long as the task runs.
pub(crate) async fn serve(port: Port, socket: Box<dyn Listener>) {
    Server::new(&port.host).serve(socket, Arc::new(port)).await;
}

impl Handler for Port {
    async fn respond(&self, request: Request) -> Response {
        if request.headers().get(HOST).is_some_and(|host| !self.access.serves(host.as_bytes())) {
            let text =
                "without a token, only the names of this machine are served: add the Host to ottla.allowed.hosts\n";
            return response(StatusCode::FORBIDDEN, "text/plain", text);
        }
        let given = request.headers().get(AUTHORIZATION).map(HeaderValue::as_bytes);
        if !self.access.allows(given) {
            let mut refused =
                response(StatusCode::UNAUTHORIZED, "text/plain", "send the token: Authorization: Bearer …\n");
            refused.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
            return refused;
        }
        if request.method() != Method::GET && request.method() != Method::HEAD {
            return response(StatusCode::METHOD_NOT_ALLOWED, "text/plain", "only GET\n");
        }
        match request.uri().path() {
            "/metrics" => response(StatusCode::OK, metric::CONTENT_TYPE, self.shown.metrics()),
            "/ready" if self.shown.is_ready() => response(StatusCode::OK, "text/plain", "ready\n"),
            "/ready" => response(StatusCode::SERVICE_UNAVAILABLE, "text/plain", "not ready\n"),
            "/tasks" => response(StatusCode::OK, "application/json", self.shown.tasks()),
            "/topology.svg" => response(StatusCode::OK, "image/svg+xml", self.shown.topology()),
            "/stores" => response(StatusCode::OK, "application/json", self.shown.stores()),
            path if path.starts_with("/stores/") => match Wanted::read(path, request.uri().query()) {
                Some(wanted) => self.find(wanted).await,
                None => response(
                    StatusCode::BAD_REQUEST,
                    "text/plain",
                    "it is /stores/NAME/KEY or /stores/NAME?after=KEY, both also with stale=true\n",
                ),
            },
            _ => response(
                StatusCode::NOT_FOUND,
                "text/plain",
                "there are /metrics, /ready, /stores, /tasks and /topology.svg\n",
            ),
        }
    }
}
