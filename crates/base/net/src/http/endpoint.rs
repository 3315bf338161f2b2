//! Requests to an endpoint that settings name by its URL, such as that of an identity provider.

use super::pool::{ConnectionPool, OpenConnection};
use super::{Proxy, Request, Response, Route};
use crate::tls::{ClientTls, Lookup, Renewed, TlsError, TlsSettings};
use bytes::Bytes;
use http_body_util::Full;
use hyper::header::{ACCEPT, HOST, HeaderValue};
use hyper::http::uri::Authority;
use hyper::{HeaderMap, StatusCode, Uri};
use ottla_host::BoxFuture;
use ottla_host::Host;
use std::io;
use std::time::Duration;

/// Longest time from the connection to the end of the answer.
const EXCHANGE_MAX: Duration = Duration::from_secs(10);
/// Longer answers are refused.
const ANSWER_BYTES_MAX: usize = 1 << 20;
/// The same for [`HttpEndpoint::call`], whose responses may list everything that a server has.
const RESPONSE_BYTES_MAX: usize = 64 << 20;
/// Headers that describe one connection and are not passed on.
const HOP_BY_HOP: [&str; 7] =
    ["connection", "content-length", "expect", "keep-alive", "te", "transfer-encoding", "upgrade"];
/// Characters of a refusal that its error repeats.
const EXCERPT_CHARS: usize = 200;

/// An endpoint that answers with JSON over HTTP or HTTPS. Redirections are not followed: only the URL that the user has named
/// is reached.
///
/// Requests that may be repeated share connections that stay open. Any other request has a new connection and is sent once.
pub struct HttpEndpoint {
    uri: Uri,
    authority: Authority,
    /// None for `http://`.
    tls: Option<Renewed<ClientTls>>,
    proxy: Option<Proxy>,
    pool: ConnectionPool,
}

/// Whether a request may reach the server twice. A server may close an idle connection while a request is on its way.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Repetition {
    Harmless,
    Forbidden,
}

impl Repetition {
    /// A repeated PUT or DELETE may get another response than the first, so only reads are harmless by their method.
    fn of(request: &Request) -> Repetition {
        if request.method().is_safe() { Repetition::Harmless } else { Repetition::Forbidden }
    }
}

/// Why a URL cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum EndpointError {
    /// It is none of HTTP.
    #[error("{0:?} is no URL that begins with http:// or https:// and names a host")]
    Url(String),
    /// It has a user or a password.
    #[error("a URL must not have a user or a password in it, because logs show it")]
    Secret,
    /// The certificates for it.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// Why an endpoint has not given what was asked for.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// No connection.
    #[error("it cannot be reached: {0}")]
    Connect(io::Error),
    /// The connection ended too early, or carried something else than HTTP.
    #[error("the exchange broke off: {0}")]
    Broken(#[from] hyper::Error),
    /// Another status than 200.
    #[error("it answers with status {status}: {text}")]
    Refused {
        /// The status.
        status: u16,
        /// Begin of the answer.
        text: String,
    },
    /// The answer has no end in sight.
    #[error("its answer is too long")]
    TooLong,
    /// The time was over.
    #[error("it has not answered in time")]
    TimedOut,
}

impl HttpEndpoint {
    /// Makes the endpoint of a URL. `find` knows the `ssl.*` settings by which an encrypted one is trusted; without a
    /// truststore, the authorities of the system count.
    ///
    /// # Errors
    /// The URL or a setting cannot be used.
    pub fn new(url: &str, find: Lookup<'_>) -> Result<HttpEndpoint, EndpointError> {
        let unusable = || EndpointError::Url(url.to_owned());
        let uri: Uri = url.parse().map_err(|_| unusable())?;
        let is_encrypted = match uri.scheme_str() {
            Some("https") => true,
            Some("http") => false,
            Some(_) | None => return Err(unusable()),
        };
        if uri.authority().is_some_and(|authority| authority.as_str().contains('@')) {
            return Err(EndpointError::Secret);
        }
        let authority =
            uri.authority().filter(|it| !it.host().trim_matches(['[', ']']).is_empty()).ok_or_else(unusable)?.clone();
        let tls = is_encrypted.then(|| TlsSettings::read(find)).transpose()?;
        Ok(HttpEndpoint { uri, authority, tls: tls.map(Renewed::client), proxy: None, pool: ConnectionPool::default() })
    }

    /// Returns this endpoint behind a proxy, if one is given.
    #[must_use]
    pub fn through(self, proxy: Option<Proxy>) -> HttpEndpoint {
        HttpEndpoint { proxy, ..self }
    }

    /// Returns the body of the answer to GET.
    ///
    /// # Errors
    /// There is none, or one with another status than 200.
    pub async fn get(&self, host: &Host) -> Result<Bytes, HttpError> {
        let mut request = Request::default();
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static("application/json"));
        self.send(host, request).await
    }

    /// Sends a request to the URL itself, whatever its own target is, and returns the body of the response.
    ///
    /// # Errors
    /// As [`HttpEndpoint::get`].
    pub async fn send(&self, host: &Host, mut request: Request) -> Result<Bytes, HttpError> {
        *request.uri_mut() = self.uri.clone();
        let repetition = Repetition::of(&request);
        checked(self.within(host, EXCHANGE_MAX, self.exchange(host, request, repetition, ANSWER_BYTES_MAX)).await?)
    }

    /// Sends a request whose path and query are appended to the URL's path, and returns the response of any status. A
    /// server may forward a request that it has received, and return the response unchanged.
    ///
    /// # Errors
    /// There is no whole response in time. After [`HttpError::Connect`], nothing was sent.
    pub fn call<'a>(
        &'a self,
        host: &'a Host,
        request: Request,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<Response, HttpError>> {
        let repetition = Repetition::of(&request);
        self.call_with(host, request, timeout, repetition)
    }

    /// Like [`HttpEndpoint::call`], for a caller that knows more of the request than its method.
    pub(super) fn call_with<'a>(
        &'a self,
        host: &'a Host,
        mut request: Request,
        timeout: Duration,
        repetition: Repetition,
    ) -> BoxFuture<'a, Result<Response, HttpError>> {
        Box::pin(async move {
            let target = request.uri().path_and_query().map_or("/", |target| target.as_str());
            let target = format!("{}{target}", self.uri.path().trim_end_matches('/'));
            *request.uri_mut() = target.parse().map_err(|error| HttpError::Connect(io::Error::other(error)))?;
            remove_hop_by_hop(request.headers_mut());
            let mut response =
                self.within(host, timeout, self.exchange(host, request, repetition, RESPONSE_BYTES_MAX)).await?;
            remove_hop_by_hop(response.headers_mut());
            Ok(response)
        })
    }

    async fn within(
        &self,
        host: &Host,
        timeout: Duration,
        exchange: BoxFuture<'_, Result<Response, HttpError>>,
    ) -> Result<Response, HttpError> {
        let answered = host.within(timeout, exchange).await.unwrap_or(Err(HttpError::TimedOut));
        answered.inspect_err(|_| self.pool.clear())
    }

    fn exchange<'a>(
        &'a self,
        host: &'a Host,
        request: Request,
        repetition: Repetition,
        bytes_max: usize,
    ) -> BoxFuture<'a, Result<Response, HttpError>> {
        Box::pin(async move {
            let route = Route { authority: &self.authority, tls: self.tls.as_ref(), proxy: self.proxy.as_ref() };
            let mut request = request.map(Full::new);
            request.headers_mut().remove(HOST);
            route.address(&mut request).map_err(HttpError::Connect)?;
            if repetition == Repetition::Forbidden {
                return OpenConnection::open(host, &route).await?.exchange(request, bytes_max).await;
            }
            if let Some(mut kept) = self.pool.take(host) {
                match kept.exchange(request.clone(), bytes_max).await {
                    Err(HttpError::Broken(_)) => {}
                    answered => return answered.inspect(|_| self.pool.keep(kept)),
                }
            }
            let mut new = OpenConnection::open(host, &route).await?;
            new.exchange(request, bytes_max).await.inspect(|_| self.pool.keep(new))
        })
    }
}

fn remove_hop_by_hop(headers: &mut HeaderMap) {
    for name in HOP_BY_HOP {
        headers.remove(name);
    }
}

fn checked(response: Response) -> Result<Bytes, HttpError> {
    let (status, body) = (response.status(), response.into_body());
    if status == StatusCode::OK {
        return Ok(body);
    }
    let text = String::from_utf8_lossy(&body).chars().filter(|char| !char.is_control()).take(EXCERPT_CHARS).collect();
    Err(HttpError::Refused { status: status.as_u16(), text })
}
