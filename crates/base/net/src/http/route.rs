//! Opens the connections of all HTTP clients: directly or through a proxy, and with TLS for `https`.
//!
//! Each caller decides when it uses a connection again, because only it knows whether a request may be sent twice.

use super::{HttpStream, Proxy};
use crate::tls::{ClientTls, Renewed};
use hyper::body::Body;
use hyper::client::conn::http1::{self, Connection, SendRequest};
use hyper::header::{CONTENT_LENGTH, HOST, PROXY_AUTHORIZATION};
use hyper::http::uri::Authority;
use hyper::{Method, Request};
use ottla_host::Host;
use ottla_host::net::Stream;
use std::error::Error;
use std::io;

/// The way to one server.
pub struct Route<'a> {
    /// Host and port, as its URL has them.
    pub authority: &'a Authority,
    /// None for `http://`.
    pub tls: Option<&'a Renewed<ClientTls>>,
    /// None for a direct connection.
    pub proxy: Option<&'a Proxy>,
}

impl Route<'_> {
    /// Opens the stream for [`handshake`].
    ///
    /// # Errors
    /// The server or the proxy cannot be reached or is not trusted. No request was sent.
    pub async fn connect(&self, host: &Host) -> io::Result<Box<dyn Stream>> {
        let name = self.authority.host().trim_matches(['[', ']']);
        let port = self.authority.port_u16().unwrap_or(if self.tls.is_some() { 443 } else { 80 });
        let stream = match self.proxy {
            None => host.net.connect(name, port).await?,
            Some(proxy) => host.net.connect(&proxy.host, proxy.port).await.map_err(|error| proxy.failure(&error))?,
        };
        let Some(tls) = self.tls else { return Ok(stream) };
        let stream = match self.proxy {
            None => stream,
            Some(proxy) => proxy.tunnel(stream, &format!("{}:{port}", self.authority.host())).await?,
        };
        let tls = tls.get(host).map_err(io::Error::other)?;
        Ok(Box::new(tls.connect(stream, name).await.map_err(in_terms_of_urls)?))
    }

    /// Gives a request the target and the headers that this route needs. A `Host` that it has already stays.
    ///
    /// # Errors
    /// The URL becomes too long.
    pub fn address<B: Body>(&self, request: &mut Request<B>) -> io::Result<()> {
        let authority = self.authority.as_str().try_into().map_err(io::Error::other)?;
        request.headers_mut().entry(HOST).or_insert(authority);
        if [Method::POST, Method::PUT, Method::PATCH].contains(request.method())
            && let Some(length) = request.body().size_hint().exact()
        {
            request.headers_mut().insert(CONTENT_LENGTH, length.into());
        }
        let mut target = request.uri().path_and_query().map_or_else(|| "/".to_owned(), ToString::to_string);
        // Through a tunnel the request reaches the server, which must not get the proxy's password.
        if let Some(proxy) = self.proxy.filter(|_| self.tls.is_none()) {
            request.headers_mut().extend(proxy.authorization.clone().map(|value| (PROXY_AUTHORIZATION, value)));
            target = format!("http://{}{target}", self.authority);
        }
        *request.uri_mut() = target.parse().map_err(io::Error::other)?;
        Ok(())
    }
}

const RESPONSE_HEADERS_MAX: usize = 500;

/// Begins HTTP on a stream. The sender works while the connection is polled, which ends when the sender is dropped.
///
/// # Errors
/// The stream has failed.
pub async fn handshake<B>(stream: Box<dyn Stream>) -> hyper::Result<(SendRequest<B>, Connection<HttpStream, B>)>
where
    B: Body + 'static,
    B::Data: Send,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    // Without vectored writes, hyper would copy each body into its own buffer. Some servers know only Java's spelling of headers.
    let mut builder = http1::Builder::new();
    builder.writev(true).title_case_headers(true);
    // The server has carried the request out, so an odd header must not void its response (RFC 9112, 5.2).
    builder.allow_obsolete_multiline_headers_in_responses(true).allow_spaces_after_header_name_in_responses(true);
    builder.ignore_invalid_headers_in_responses(true).max_headers(RESPONSE_HEADERS_MAX);
    builder.handshake(HttpStream::new(stream)).await
}

/// The error of TLS names the setting of a Kafka client.
fn in_terms_of_urls(error: io::Error) -> io::Error {
    if error.to_string().contains("does not speak TLS") {
        return io::Error::other("it does not speak TLS; begin the URL with http://, or correct its port");
    }
    error
}
