//! The TLS handshakes of an HTTP port, and the log lines about refused certificates.

use crate::tls::{Renewed, ServerTls, TlsError, TlsSettings, is_untrusted};
use ottla_host::net::Stream;
use ottla_host::{Host, Monotonic};
use parking_lot::Mutex;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

const HANDSHAKE_MAX: Duration = Duration::from_secs(30);
/// The least time between two log lines, because strangers cause them.
const LOG_EVERY: Duration = Duration::from_millis(500);

pub(super) struct Handshakes {
    tls: Renewed<ServerTls>,
    /// Lock order: a leaf.
    refusals: Mutex<Refusals>,
}

#[derive(Default)]
struct Refusals {
    logged: Option<Monotonic>,
    left_out: u64,
}

impl Handshakes {
    /// Reads the stores. Blocks.
    pub(super) fn new(host: &Host, settings: TlsSettings) -> Result<Handshakes, TlsError> {
        let tls = Renewed::server(settings);
        tls.get(host)?;
        Ok(Handshakes { tls, refusals: Mutex::default() })
    }

    pub(super) async fn accept(&self, host: &Host, stream: Box<dyn Stream>) -> io::Result<Box<dyn Stream>> {
        let peer = stream.peer_addr()?;
        let tls = self.tls.get(host).map_err(io::Error::other)?;
        let accepted = host.within(HANDSHAKE_MAX, tls.accept(stream)).await.ok_or(io::ErrorKind::TimedOut)?;
        if let Some(error) = accepted.as_ref().err().filter(|error| is_untrusted(error)) {
            self.refusals.lock().log(host.clock.monotonic(), peer, error);
        }
        Ok(Box::new(accepted?))
    }
}

impl Refusals {
    fn log(&mut self, now: Monotonic, peer: SocketAddr, error: &io::Error) {
        if self.logged.is_some_and(|last| now.since(last) < LOG_EVERY) {
            self.left_out += 1;
            return;
        }
        tracing::warn!(%peer, %error, left_out = self.left_out, "an HTTPS client is refused");
        *self = Refusals { logged: Some(now), left_out: 0 };
    }
}
