//! The HTTP port: `/metrics` for Prometheus, `/live` and `/ready` for orchestrators and load balancers.

mod spelling;

use ottla_host::net::Listener;
use ottla_host::{BoxFuture, Host, metric};
use ottla_metadata::BrokerConfig;
use ottla_net::http::{Handler, Method, Query, Request, Response, Server, StatusCode, response};
use spelling::Spelling;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

/// State exposed on the HTTP port.
pub(crate) struct Shown {
    pub(crate) metrics: metric::Registry,
    /// Whether the broker takes connections of clients.
    pub(crate) accepting: AtomicBool,
    is_open: IsOpen,
    /// Gathers the data that collectors cannot get synchronously.
    pub(crate) prepare: OnceLock<Prepare>,
}

/// Whether all partitions are open.
pub(crate) type IsOpen = Box<dyn Fn() -> bool + Send + Sync>;

/// Work before a scrape.
pub(crate) type Prepare = Box<dyn Fn() -> BoxFuture<'static, ()> + Send + Sync>;

impl Shown {
    pub(crate) fn new(is_open: IsOpen) -> Shown {
        Shown { metrics: metric::Registry::new(), accepting: AtomicBool::new(false), is_open, prepare: OnceLock::new() }
    }

    /// Returns whether every partition is served.
    pub(crate) fn is_ready(&self) -> bool {
        self.accepting.load(Ordering::SeqCst) && (self.is_open)()
    }
}

/// Serves the port for as long as the task runs.
pub(crate) async fn serve(host: Host, socket: Box<dyn Listener>, shown: Arc<Shown>, config: Arc<BrokerConfig>) {
    let usual = config.has_strimzi_reporter().then_some(Spelling::Reporter);
    Server::new(&host).admits_guests().serve(socket, Arc::new(Port { host, shown, usual })).await;
}

struct Port {
    host: Host,
    shown: Arc<Shown>,
    /// Applies if a scrape names none.
    usual: Option<Spelling>,
}

impl Port {
    /// Returns the series that have none of the labels in `without`, which commas separate.
    async fn metrics(&self, spelling: Option<Spelling>, without: &str) -> String {
        if let Some(prepare) = self.shown.prepare.get() {
            prepare().await;
        }
        let text =
            self.shown.metrics.text_without(self.host.clock.monotonic(), &without.split(',').collect::<Vec<_>>());
        spelling.or(self.usual).map(|spelling| spelling.rewrite(&text)).unwrap_or(text)
    }
}

impl Handler for Port {
    async fn respond(&self, request: Request) -> Response {
        let text = |status, body: &'static str| response(status, "text/plain", body);
        if request.method() != Method::GET && request.method() != Method::HEAD {
            return text(StatusCode::METHOD_NOT_ALLOWED, "only GET\n");
        }
        let query = Query::parse(request.uri().query());
        match request.uri().path() {
            "/metrics" => match query.get("names").map(Spelling::named) {
                Some(None) => text(StatusCode::BAD_REQUEST, "names is confluent or strimzi-reporter\n"),
                spelling => {
                    let series = self.metrics(spelling.flatten(), query.get("without").unwrap_or_default()).await;
                    response(StatusCode::OK, metric::CONTENT_TYPE, series)
                }
            },
            "/live" => text(StatusCode::OK, "live\n"),
            "/ready" if self.shown.is_ready() => text(StatusCode::OK, "ready\n"),
            "/ready" => text(StatusCode::SERVICE_UNAVAILABLE, "not ready\n"),
            _ => text(StatusCode::NOT_FOUND, "there are /metrics, /live and /ready\n"),
        }
    }
}
