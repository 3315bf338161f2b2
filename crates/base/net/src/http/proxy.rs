//! An HTTP proxy: its address, its login, and the tunnel through it.

use super::{Origin, basic, unescape};
use bytes::BytesMut;
use hyper::header::HeaderValue;
use ottla_host::net::Stream;
use std::future::poll_fn;
use std::io::{self, IoSlice};

/// The longest response of a proxy to CONNECT.
const TUNNEL_HEAD_BYTES_MAX: usize = 16 << 10;

/// A proxy that forwards plain requests, and opens tunnels for encrypted ones.
#[derive(Clone)]
pub struct Proxy {
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) authorization: Option<HeaderValue>,
}

/// A setting that names no proxy. The text does not repeat its value, which may have a password.
#[derive(Debug, thiserror::Error)]
#[error("{0} must be http://HOST:PORT or http://USER:PASSWORD@HOST:PORT, with %25 for a percent sign")]
pub struct ProxyUrlError(&'static str);

impl Proxy {
    /// Returns None for an empty host.
    #[must_use]
    pub fn new(host: String, port: u16, user: &str, password: &str) -> Option<Proxy> {
        (!host.is_empty()).then(|| Proxy { host, port, authorization: None }.with_login(user, password))
    }

    /// Reads the URL of a setting. Returns None for an empty one.
    ///
    /// # Errors
    /// It has another form than `http://[USER:PASSWORD@]HOST:PORT`.
    pub fn of_setting(name: &'static str, url: &str) -> Result<Option<Proxy>, ProxyUrlError> {
        (!url.is_empty()).then(|| Proxy::parse(url).ok_or(ProxyUrlError(name))).transpose()
    }

    fn parse(url: &str) -> Option<Proxy> {
        let rest = url.strip_prefix("http://")?;
        let (login, address) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let decoded = |text| String::from_utf8(unescape(text)?).ok();
        let origin = Origin::parse(&format!("http://{address}"))?;
        Proxy::new(origin.host, origin.port, &decoded(user)?, &decoded(password)?)
    }

    /// Replaces the login, unless `user` is empty.
    #[must_use]
    pub fn with_login(self, user: &str, password: &str) -> Proxy {
        if user.is_empty() { self } else { Proxy { authorization: Some(basic(user, password)), ..self } }
    }

    pub(super) fn failure(&self, error: &io::Error) -> io::Error {
        io::Error::other(format!("the proxy {}:{}: {error}", self.host, self.port))
    }

    /// Turns a connection to the proxy into one to `target`, a host with its port.
    pub(super) async fn tunnel(&self, mut stream: Box<dyn Stream>, target: &str) -> io::Result<Box<dyn Stream>> {
        let login = self.authorization.as_ref().and_then(|value| value.to_str().ok());
        let login = login.map(|value| format!("Proxy-Authorization: {value}\r\n")).unwrap_or_default();
        let request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n{login}\r\n");
        let mut rest = request.as_bytes();
        while !rest.is_empty() {
            rest = &rest[poll_fn(|task| stream.poll_write(task, &[IoSlice::new(rest)])).await?..];
        }
        let mut head = BytesMut::with_capacity(TUNNEL_HEAD_BYTES_MAX);
        while !head.windows(4).any(|bytes| bytes == b"\r\n\r\n") {
            if head.len() >= TUNNEL_HEAD_BYTES_MAX || poll_fn(|task| stream.poll_read(task, &mut head)).await? == 0 {
                return Err(io::Error::other("the proxy has sent no whole response to CONNECT"));
            }
        }
        match String::from_utf8_lossy(&head).split_whitespace().nth(1).and_then(|status| status.parse::<u16>().ok()) {
            Some(200..300) => Ok(stream),
            Some(status) => Err(io::Error::other(format!("the proxy responds to CONNECT with status {status}"))),
            None => Err(io::Error::other("the proxy does not respond with HTTP")),
        }
    }
}
