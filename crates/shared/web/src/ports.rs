//! Opens and serves listeners.

use crate::offers;
use ottla_host::net::Listener;
use ottla_host::setting::Fault;
use ottla_host::tasks::TaskHandle;
use ottla_host::{Host, Tasks};
use ottla_net::http::{Handler, Origin, Server};
use ottla_net::tls::{Lookup, TlsError, TlsSettings};
use std::io;
use std::sync::Arc;

/// The limits of one port.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Further connections get the status 503.
    pub connections: usize,
    /// A larger body gets the status 413.
    pub body_bytes: usize,
}

/// An open port that is not served yet.
pub struct Port {
    /// Its address, with the port that it has got.
    pub origin: Origin,
    server: Server,
    socket: Box<dyn Listener>,
}

/// Why a port is not open.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// The certificate or its key cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The host is not this machine, or the port is taken.
    #[error(transparent)]
    Socket(#[from] io::Error),
}

/// The ports that a server serves. Dropping this closes them.
#[derive(Default)]
pub struct Ports(Vec<(String, Arc<dyn TaskHandle>)>);

/// Checks the `demand` that the setting `name` makes for the certificates of clients.
///
/// # Errors
/// It is `required`, and none of the server's listeners could ask for a certificate.
pub fn check_client_auth<'a>(
    name: &str,
    demand: Option<&String>,
    origins: impl IntoIterator<Item = &'a Origin>,
) -> Result<(), Fault> {
    let is_plain = origins.into_iter().map(|origin| origin.is_encrypted).max() == Some(false);
    if is_plain && demand.is_some_and(|demand| demand.trim().eq_ignore_ascii_case("required")) {
        return Err(Fault(format!(
            "{name} demands certificates of clients, which http cannot check; listen on https, or remove the setting"
        )));
    }
    Ok(())
}

/// Returns the indexes of a server's listeners in the order to open them. The IPv4 wildcard comes last, because it takes
/// IPv6 too, unless another listener has its port on an IPv6 address.
pub fn opening_order<'a>(origins: impl IntoIterator<Item = &'a Origin>) -> Vec<usize> {
    let mut origins: Vec<_> = origins.into_iter().enumerate().collect();
    origins.sort_by_key(|(_, origin)| matches!(origin.host.as_str(), "" | "0.0.0.0"));
    origins.into_iter().map(|(at, _)| at).collect()
}

impl Port {
    /// Opens a port. `tls` knows the `ssl.*` settings for `https`. A quick start that holds the port unasked gives it up.
    ///
    /// # Errors
    /// The address or the certificate cannot be used.
    pub async fn open(
        host: &Host,
        origin: &Origin,
        limits: Limits,
        tls: impl Fn(&str) -> Option<String>,
    ) -> Result<Port, ListenError> {
        let mut server = Server::new(host)
            .connections_max(limits.connections)
            .body_bytes_max(limits.body_bytes)
            .responds_when_full();
        if origin.is_encrypted {
            server = server.tls(TlsSettings::read(&tls as Lookup<'_>)?)?;
        }
        let mut socket = origin.listen(host).await;
        let is_taken = socket.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse);
        if is_taken && offers::request(host, origin.port).await {
            socket = origin.listen(host).await;
        }
        let socket = socket?;
        Ok(Port { origin: Origin { port: socket.local_addr()?.port(), ..origin.clone() }, server, socket })
    }
}

impl Ports {
    /// Serves a port. It waits for connections on `waiting`; they run on the tasks of the host that has opened it.
    pub fn serve(&mut self, waiting: &dyn Tasks, port: Port, handler: Arc<impl Handler>) {
        let task = waiting.spawn("http port", Box::pin(port.server.serve(port.socket, handler)));
        self.0.push((port.origin.to_string(), task));
    }

    /// Returns the URL of the first port, or an empty text without one.
    #[must_use]
    pub fn url(&self) -> &str {
        self.0.first().map_or("", |(url, _)| url)
    }

    /// Closes the ports and their connections.
    pub fn close(&self) {
        self.0.iter().for_each(|(_, task)| task.abort());
    }
}

impl Drop for Ports {
    fn drop(&mut self) {
        self.close();
    }
}

#[cfg(test)]
mod tests {
    use super::{Origin, opening_order};

    #[test]
    fn wildcard_is_opened_after_an_ipv6_address() {
        let origins = ["http://0.0.0.0:1", "http://[::1]:1", "http://a:2"].map(|url| Origin::parse(url).unwrap());
        assert_eq!(opening_order(&origins), [1, 2, 0]);
    }
}
