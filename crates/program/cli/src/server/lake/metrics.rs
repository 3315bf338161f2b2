//! The port with the metrics of `ottla lake`.

use crate::failure::Failure;
use ottla_host::Host;
use ottla_host::metric::{CONTENT_TYPE, Registry};
use ottla_host::real::ProcessMetrics;
use ottla_lake::Board;
use ottla_net::http::{Handler, Method, Origin, Request, Response, StatusCode, response};
use ottla_web::{Limits, Port, Ports};
use std::sync::Arc;

/// The setting with the port's address, as for a broker.
pub(super) const LISTENER: &str = "ottla.http.listener";
const LIMITS: Limits = Limits { connections: 16, body_bytes: 0 };

struct Metrics {
    host: Host,
    registry: Registry,
}

/// Reads the value of the setting. It is empty for no port.
pub(super) fn address(text: &str) -> Result<Option<Origin>, Failure> {
    let bare = text.trim().trim_start_matches("http://");
    let unusable = || Failure::new(format!("{LISTENER}={text} is not host:port, such as 127.0.0.1:9404"));
    (!bare.is_empty()).then(|| Origin::parse(&format!("http://{bare}")).ok_or_else(unusable)).transpose()
}

/// Serves `/metrics` until the result is dropped.
pub(super) async fn serve(host: &Host, origin: &Origin, board: Board) -> Result<Ports, Failure> {
    let port = Port::open(host, origin, LIMITS, |_| None).await;
    let port = port.map_err(|error| Failure::new(format!("{LISTENER}={origin}: {error}")))?;
    let registry = Registry::new();
    registry.register(Box::new(ProcessMetrics));
    registry.register(Box::new(board));
    let mut ports = Ports::default();
    ports.serve(&*host.tasks, port, Arc::new(Metrics { host: host.clone(), registry }));
    tracing::info!("metrics on {}/metrics", ports.url());
    Ok(ports)
}

impl Handler for Metrics {
    async fn respond(&self, request: Request) -> Response {
        if request.method() != Method::GET || request.uri().path() != "/metrics" {
            return response(StatusCode::NOT_FOUND, "text/plain", "there is only GET /metrics\n");
        }
        response(StatusCode::OK, CONTENT_TYPE, self.registry.text(self.host.clock.monotonic()))
    }
}
