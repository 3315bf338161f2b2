//! The demo's connector: an HTTP sink that reports each order to a parcel service, which runs in this process.

use ottla_demo::Failure;
use ottla_host::Host;
use ottla_host::real::Runtime;
use ottla_net::http::header::{CONTENT_TYPE, HeaderValue};
use ottla_net::http::{Handler, HttpEndpoint, Method, Request, Response, Server, StatusCode, request, response};
use serde_json::json;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

const CONNECTOR: &str = "/connectors/shop-shipping";
const BACKLOG: u32 = 16;
/// The worker starts at its first request, and refuses some while it joins its group.
const ATTEMPTS_MAX: usize = 30;
const ATTEMPT_PAUSE: Duration = Duration::from_secs(1);
const RESPONSE_MAX: Duration = Duration::from_secs(90);
const STOP_MAX: Duration = Duration::from_secs(3);

pub(super) struct Shipping {
    host: Host,
    worker: HttpEndpoint,
    is_started: bool,
}

struct ParcelService;

impl ParcelService {
    /// Serves a free port until the process ends, because the task of a deleted connector still sends for a moment.
    async fn open() -> Result<SocketAddr, Failure> {
        let host = Box::leak(Box::new(Runtime::start(1)?)).host();
        let (opened, address) = oneshot::channel();
        let tasks = host.tasks.clone();
        let serve = async move {
            match host.net.listen((Ipv4Addr::LOCALHOST, 0).into(), BACKLOG) {
                Ok(socket) => {
                    drop(opened.send(socket.local_addr()));
                    Server::new(&host).serve(socket, Arc::new(ParcelService)).await;
                }
                Err(error) => drop(opened.send(Err(error))),
            }
        };
        tasks.spawn("parcel service", Box::pin(serve));
        Ok(address.await??)
    }
}

impl Handler for ParcelService {
    async fn respond(&self, _: Request) -> Response {
        response(StatusCode::OK, "text/plain", "shipped\n")
    }
}

impl Shipping {
    pub(super) fn new(host: Host, worker: &str) -> Result<Shipping, Failure> {
        Ok(Shipping { host, worker: HttpEndpoint::new(worker, &|_| None)?, is_started: false })
    }

    /// Opens the service, and points the connector to it.
    pub(super) async fn start(&mut self, registry: &str) -> Result<(), Failure> {
        let service = ParcelService::open().await?;
        let config = json!({
            "connector.class": "HttpSink",
            "topics": ottla_demo::ORDERS,
            "http.api.url": format!("http://{service}/parcels"),
            "request.body.format": "json",
            "key.converter": "StringConverter",
            "value.converter": "AvroConverter",
            "value.converter.schema.registry.url": registry,
            // Visitors write records of their own into the topic, or delete it.
            "errors.tolerance": "all",
            "consumer.override.allow.auto.create.topics": "false",
        });
        self.is_started = true;
        self.call(Method::PUT, &format!("{CONNECTOR}/config"), &config.to_string()).await
    }

    /// Deletes the connector, which would fail without its service. Its group keeps the offsets for the next start.
    pub(super) async fn stop(self) {
        if self.is_started
            && !matches!(self.host.within(STOP_MAX, self.call(Method::DELETE, CONNECTOR, "")).await, Some(Ok(())))
        {
            tracing::info!("the demo has not deleted {CONNECTOR}, which works only while the demo runs");
        }
    }

    async fn call(&self, method: Method, path: &str, body: &str) -> Result<(), Failure> {
        for _ in 0..ATTEMPTS_MAX {
            let mut request = request(method.clone(), path, body.to_owned()).expect("the path needs no escapes");
            request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
            let response = self.worker.call(&self.host, request, RESPONSE_MAX).await?;
            match response.status() {
                status if status.is_success() => return Ok(()),
                status if status == StatusCode::CONFLICT || status.is_server_error() => {
                    self.host.sleep(ATTEMPT_PAUSE).await
                }
                _ => return Err(String::from_utf8_lossy(response.body()).into()),
            }
        }
        Err("the Connect worker does not become ready".into())
    }
}
