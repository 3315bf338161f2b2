//! The socket under a connection, and TLS on it.

use super::{Endpoint, SslMode};
use ottla_connector::Done;
use ottla_net::tls::{check_database_host, explained};
use rustix::net::sockopt;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// After this silence the kernel probes the server, so that a connection to a lost machine ends.
pub(super) const KEEPALIVE: Duration = Duration::from_secs(60);

pub(super) async fn connect(endpoint: &Endpoint) -> Done<TcpStream> {
    let connecting = async {
        let stream = TcpStream::connect((endpoint.host.as_str(), endpoint.port)).await?;
        stream.set_nodelay(true)?;
        sockopt::set_socket_keepalive(&stream, true)?;
        sockopt::set_tcp_keepidle(&stream, KEEPALIVE)?;
        io::Result::Ok(stream)
    };
    connecting.await.map_err(|error| endpoint.unreachable(&error))
}

/// Encrypts a connection. The configuration checks the chain; the name is checked here, before anything is sent.
pub(super) async fn encrypt(endpoint: &Endpoint, config: ClientConfig, plain: TcpStream) -> Done<TlsStream<TcpStream>> {
    // The name only serves as SNI, which is left out for an address.
    let name = ServerName::try_from(endpoint.host.clone()).unwrap_or_else(|_| Ipv4Addr::UNSPECIFIED.into());
    let encrypted = TlsConnector::from(Arc::new(config)).connect(name, plain).await;
    let encrypted = encrypted.map_err(|error| endpoint.broken(&explained(error)))?;
    if endpoint.tls.mode == SslMode::VerifyFull {
        check_database_host(certificate_of(&encrypted), &endpoint.host).map_err(|why| endpoint.untrusted(&why))?;
    }
    Ok(encrypted)
}

/// Returns the server's own certificate in DER. A handshake without one fails.
pub(super) fn certificate_of(stream: &TlsStream<TcpStream>) -> &[u8] {
    stream.get_ref().1.peer_certificates().and_then(<[_]>::first).map_or(&[], |certificate| certificate)
}
