//! HTTP for `object_store` over the sockets of `host`: connections are reused, and bodies are streamed.
//!
//! Only the 307 of an S3 server is followed, which Amazon returns for a new bucket. It never leads from TLS to plain text.

use super::documents;
use super::driver::Driver;
use super::failure::{Answer, Broken, Untrusted};
use async_trait::async_trait;
use bytes::BytesMut;
use http_body_util::{BodyExt, Limited};
use hyper::client::conn::http1::SendRequest;
use hyper::header::{LOCATION, RANGE};
use hyper::{StatusCode, Uri};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse, HttpResponseBody,
    HttpService,
};
use object_store::signer::Url;
use ottla_host::net::Stream;
use ottla_host::setting::Fault;
use ottla_host::{BoxFuture, File, Host, Monotonic};
use ottla_net::http::{Proxy, Route, handshake};
use ottla_net::tls::{ClientTls, Renewed, TlsSettings, is_untrusted};
use parking_lot::Mutex;
use std::fmt;
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

/// Most connections that are kept for further requests.
const KEPT_MAX: usize = 32;
/// An older idle connection is not used again, because servers close them after about 20 s.
const IDLE_MAX: Duration = Duration::from_secs(15);
/// Longest time for a connection and its TLS handshake.
const CONNECT_MAX: Duration = Duration::from_secs(10);
/// Bytes that are read from a socket at once.
const READ_BYTES: usize = 128 << 10;
/// Largest body of an error.
const ERROR_BYTES_MAX: usize = 64 << 10;
/// Largest body of a response that is no range of an object, such as a listing.
const DOCUMENT_BYTES_MAX: usize = 8 << 20;
/// Most redirections of one request.
const REDIRECTIONS_MAX: usize = 3;

/// Signs a request again, after its address has changed.
pub(crate) trait Resign: Send + Sync {
    fn resign<'a>(&'a self, request: &'a mut HttpRequest) -> BoxFuture<'a, object_store::Result<()>>;
}

/// Sends the requests of `object_store`. A status other than 2xx is returned as an [`Answer`] inside the error.
#[derive(Clone)]
pub(crate) struct Connector(Arc<Pool>);

struct Pool {
    host: Host,
    driver: Arc<Driver>,
    tls: Renewed<ClientTls>,
    proxy: Option<Proxy>,
    bucket: Uri,
    signer: Option<Box<dyn Resign>>,
    stall_timeout: Duration,
    /// Lock order: a leaf.
    kept: Mutex<Vec<Connection>>,
}

struct Connection {
    origin: String,
    sender: SendRequest<HttpRequestBody>,
    progress: Arc<Progress>,
}

/// When a byte last passed a connection.
#[derive(Default)]
struct Progress {
    at: AtomicU64,
    has_stalled: AtomicBool,
}

/// A stream that records its progress.
struct Watched {
    stream: Box<dyn Stream>,
    host: Host,
    progress: Arc<Progress>,
}

impl Connector {
    pub(crate) fn new(
        host: &Host,
        bucket: &Uri,
        proxy: Option<Proxy>,
        stall_timeout: Duration,
        signer: Option<Box<dyn Resign>>,
    ) -> Result<Connector, Fault> {
        Ok(Connector(Arc::new(Pool {
            host: host.clone(),
            driver: Driver::new(host),
            tls: Renewed::client(TlsSettings::read(&|_| None).map_err(|error| Fault(error.to_string()))?),
            proxy,
            bucket: bucket.clone(),
            signer,
            stall_timeout,
            kept: Mutex::default(),
        })))
    }

    pub(crate) fn driver(&self) -> Arc<Driver> {
        self.0.driver.clone()
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Connector {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let origin = origin(request.uri());
        let mut response = self.0.exchange(request.clone(), &origin).await?;
        for _ in 0..REDIRECTIONS_MAX {
            let Some((signer, target)) = self.0.signer.as_ref().zip(redirection(request.uri(), &response)) else {
                break;
            };
            *request.uri_mut() = target;
            signer.resign(&mut request).await.map_err(|error| broken(&origin, &error))?;
            response = self.0.exchange(request.clone(), &origin).await?;
        }
        let is_success = response.status().is_success();
        if is_success && request.headers().contains_key(RANGE) {
            return Ok(response);
        }
        // Without its body, a status can mislead: 404 also stands for a missing bucket.
        let (head, body) = response.into_parts();
        let body = Limited::new(body, if is_success { DOCUMENT_BYTES_MAX } else { ERROR_BYTES_MAX }).collect().await;
        let body =
            body.map_err(|error| error.downcast().map_or_else(|other| broken(&origin, &other), |own| *own))?.to_bytes();
        if !is_success {
            return Err(HttpError::new(HttpErrorKind::Unknown, Answer::read(origin, &head, &body)));
        }
        let cleaned = documents::cleaned(&String::from_utf8_lossy(&body));
        Ok(HttpResponse::from_parts(head, cleaned.map_or(body, Into::into).into()))
    }
}

/// Returns where a response sends its request.
fn redirection(from: &Uri, response: &HttpResponse) -> Option<Uri> {
    let location = response.headers().get(LOCATION).filter(|_| response.status() == StatusCode::TEMPORARY_REDIRECT)?;
    let target = Url::parse(&from.to_string()).ok()?.join(location.to_str().ok()?).ok()?;
    let is_as_safe = target.scheme() == "https" || Some(target.scheme()) == from.scheme_str();
    target.as_str().parse().ok().filter(|_| is_as_safe)
}

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Connector")
    }
}

impl Pool {
    /// Sends a request once. Errors name `asked`, the origin before any redirection.
    async fn exchange(&self, mut request: HttpRequest, asked: &str) -> Result<HttpResponse, HttpError> {
        let uri = request.uri().clone();
        let origin = origin(&uri);
        let route = self.route(&uri).ok_or_else(|| broken(asked, &"the URL has no host"))?;
        route.address(&mut request).map_err(|error| broken(asked, &error))?;
        let mut connection = match self.take_idle(&origin) {
            Some(connection) => connection,
            None => self.open(&route, &origin).await.map_err(|error| unopened(asked, &error))?,
        };
        let progress = connection.progress.clone();
        let response =
            connection.sender.send_request(request).await.map_err(|error| progress.explain(asked, &error))?;
        self.keep(connection);
        let asked = asked.to_owned();
        Ok(response.map(|body| HttpResponseBody::new(body.map_err(move |error| progress.explain(&asked, &error)))))
    }

    fn take_idle(&self, origin: &str) -> Option<Connection> {
        let now = self.host.clock.monotonic();
        let mut kept = self.kept.lock();
        kept.retain(|one| !one.sender.is_closed() && now.since(one.progress.last()) < IDLE_MAX);
        let found = kept.iter().rposition(|one| one.origin == origin && one.sender.is_ready())?;
        let connection = kept.remove(found);
        connection.progress.note(&self.host);
        Some(connection)
    }

    /// Keeps a connection whose response may still be arriving. It becomes ready when that body was read.
    fn keep(&self, connection: Connection) {
        let mut kept = self.kept.lock();
        if kept.len() < KEPT_MAX {
            kept.push(connection);
        }
    }

    async fn open(&self, route: &Route<'_>, origin: &str) -> io::Result<Connection> {
        let stream = self
            .host
            .within(CONNECT_MAX, Box::pin(route.connect(&self.host)))
            .await
            .ok_or(io::ErrorKind::TimedOut)??;
        let progress = Arc::new(Progress::default());
        progress.note(&self.host);
        let watched = Watched { stream, host: self.host.clone(), progress: progress.clone() };
        let (sender, connection) = handshake(Box::new(watched)).await.map_err(io::Error::other)?;
        let stalled = progress.clone().stalled(self.host.clone(), self.stall_timeout);
        // The task ends with the connection. Its errors reach the request or the body that they concern.
        let driver = self.driver.clone();
        let drive = async move {
            tokio::select! {
                biased;
                _ = driver.run(Box::pin(connection)) => {}
                () = stalled => {}
            }
        };
        self.host.tasks.spawn("object store connection", Box::pin(drive));
        Ok(Connection { origin: origin.to_owned(), sender, progress })
    }

    /// The credential services of an instance or a container are local and have no TLS, so they are reached without the proxy.
    fn route<'a>(&'a self, uri: &'a Uri) -> Option<Route<'a>> {
        let tls = (uri.scheme_str() != Some("http")).then_some(&self.tls);
        let proxy = self.proxy.as_ref().filter(|_| tls.is_some() || uri.authority() == self.bucket.authority());
        Some(Route { authority: uri.authority()?, tls, proxy })
    }
}

impl Progress {
    fn note(&self, host: &Host) {
        self.at.store(host.clock.monotonic().0, Ordering::Relaxed);
    }

    fn last(&self) -> Monotonic {
        Monotonic(self.at.load(Ordering::Relaxed))
    }

    /// Ends when no byte has passed for `timeout`.
    async fn stalled(self: Arc<Self>, host: Host, timeout: Duration) {
        while host.clock.monotonic() < self.last() + timeout {
            host.tasks.sleep_until(self.last() + timeout).await;
        }
        self.has_stalled.store(true, Ordering::Release);
    }

    fn explain(&self, origin: &str, error: &(dyn std::error::Error + 'static)) -> HttpError {
        match self.has_stalled.load(Ordering::Acquire) {
            true => broken(origin, &"the request made no progress"),
            false => broken(origin, &error.source().unwrap_or(error)),
        }
    }
}

impl Stream for Watched {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.stream.local_addr()
    }

    fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.stream.peer_addr()
    }

    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        buffer.reserve(READ_BYTES);
        self.stream.poll_read(cx, buffer).map(|read| read.inspect(|_| self.progress.note(&self.host)))
    }

    fn poll_write(&mut self, cx: &mut Context<'_>, parts: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        self.stream.poll_write(cx, parts).map(|written| written.inspect(|_| self.progress.note(&self.host)))
    }

    fn poll_send_file(
        &mut self,
        cx: &mut Context<'_>,
        file: &dyn File,
        at: u64,
        len: usize,
    ) -> Poll<io::Result<usize>> {
        self.stream.poll_send_file(cx, file, at, len)
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.poll_close(cx)
    }
}

/// Returns scheme, host and port of a URL.
pub(crate) fn origin(uri: &Uri) -> String {
    format!("{}://{}", uri.scheme_str().unwrap_or_default(), uri.authority().map_or("", |authority| authority.as_str()))
}

fn unopened(origin: &str, error: &io::Error) -> HttpError {
    if !is_untrusted(error) {
        return broken(origin, error);
    }
    HttpError::new(HttpErrorKind::Unknown, Untrusted { origin: origin.to_owned(), why: error.to_string() })
}

fn broken(origin: &str, why: &dyn fmt::Display) -> HttpError {
    HttpError::new(HttpErrorKind::Unknown, Broken { origin: origin.to_owned(), why: why.to_string() })
}
