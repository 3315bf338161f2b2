//! Opens the stream to a server: directly or through a proxy, and with TLS for `https`.

use super::Server;
use bytes::BytesMut;
use hyper::header::HeaderValue;
use ottla_connector::{Done, Fault, Properties, host};
use ottla_host::net::Stream;
use ottla_net::http::basic;
use ottla_net::tls::{ClientTls, Renewed, TlsError, TlsSettings};
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::time::Duration;

/// The longest response of a proxy to CONNECT.
const TUNNEL_HEAD_BYTES_MAX: usize = 16 << 10;

/// The worker restarts a task whose request takes longer than this setting allows.
const PROGRESS_TIMEOUT: &str = "task.progress.timeout.ms";
const PROGRESS_TIMEOUT_DEFAULT: Duration = Duration::from_secs(60);

/// What the connections of a task have in common.
pub(crate) struct Transport {
    pub(super) timeouts: Timeouts,
    pub(super) proxy: Option<Proxy>,
    tls: Renewed<ClientTls>,
    tls_prefix: &'static str,
    /// A warning, if the worker ends a request before its timeout.
    pub(crate) early_end: Option<String>,
}

#[derive(Clone, Copy)]
pub(crate) struct Timeouts {
    pub(crate) connect: Duration,
    /// From the first byte of the request to the last of the response.
    pub(crate) response: Duration,
    /// A connection that was idle for longer is replaced.
    pub(crate) idle: Duration,
}

pub(crate) struct Proxy {
    host: String,
    port: u16,
    pub(super) authorization: Option<HeaderValue>,
}

impl Proxy {
    /// Returns None for an empty host.
    pub(crate) fn new(host: String, port: u16, user: &str, password: &str) -> Option<Proxy> {
        let authorization = (!user.is_empty()).then(|| basic(user, password));
        (!host.is_empty()).then_some(Proxy { host, port, authorization })
    }

    async fn connect(&self) -> io::Result<Box<dyn Stream>> {
        let connected = host().net.connect(&self.host, self.port).await;
        connected.map_err(|error| io::Error::other(format!("the proxy {}:{}: {error}", self.host, self.port)))
    }

    async fn tunnel(&self, server: &Server) -> io::Result<Box<dyn Stream>> {
        let mut stream = self.connect().await?;
        let target = format!("{}:{}", server.authority.host(), server.port());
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

impl Transport {
    /// Reads the `ssl.*` settings under `tls_prefix`.
    pub(crate) fn new(
        given: &Properties,
        tls_prefix: &'static str,
        proxy: Option<Proxy>,
        timeouts: Timeouts,
    ) -> Done<Transport> {
        let tls = TlsSettings::read(&|name| given.get(&format!("{tls_prefix}{name}")).cloned());
        let tls = tls.map_err(|error| Fault::Stuck(with_prefix(&error, tls_prefix)))?;
        Ok(Transport {
            timeouts,
            proxy,
            tls: Renewed::client(tls),
            tls_prefix,
            early_end: early_end(given, timeouts.response),
        })
    }

    /// Opens the stores if the server needs them, so that a validation shows a wrong path or password.
    pub(crate) fn check(&self, server: &Server) -> Done {
        if server.is_encrypted {
            self.tls.get(&host()).map_err(|error| Fault::Stuck(with_prefix(&error, self.tls_prefix)))?;
        }
        Ok(())
    }

    pub(super) async fn connect(&self, server: &Server) -> io::Result<Box<dyn Stream>> {
        let host = host();
        let stream = match &self.proxy {
            Some(proxy) if server.is_encrypted => proxy.tunnel(server).await?,
            Some(proxy) => proxy.connect().await?,
            None => host.net.connect(server.host(), server.port()).await?,
        };
        if !server.is_encrypted {
            return Ok(stream);
        }
        let tls = self.tls.get(&host).map_err(io::Error::other)?;
        Ok(Box::new(tls.connect(stream, server.host()).await.map_err(in_terms_of_urls)?))
    }
}

fn early_end(given: &Properties, response: Duration) -> Option<String> {
    let limit = given.get(PROGRESS_TIMEOUT).and_then(|text| text.trim().parse().ok());
    let limit = limit.map_or(PROGRESS_TIMEOUT_DEFAULT, Duration::from_millis);
    (response >= limit).then(|| {
        format!(
            "A request is given up and sent again after {PROGRESS_TIMEOUT}={}. Raise that above the request's timeout of {} ms.",
            limit.as_millis(),
            response.as_millis()
        )
    })
}

/// The error of TLS names the setting of a Kafka client.
fn in_terms_of_urls(error: io::Error) -> io::Error {
    if error.to_string().contains("does not speak TLS") {
        return io::Error::other("it does not speak TLS; begin the URL with http://, or correct its port");
    }
    error
}

fn with_prefix(error: &TlsError, prefix: &str) -> String {
    error.to_string().replacen("ssl.", &format!("{prefix}ssl."), 1)
}
