//! Connections to PostgreSQL.

use super::{Endpoint, SslMode};
use bytes::BytesMut;
use ottla_connect::{Done, Fault, background};
use postgres_protocol::message::frontend;
use rustls::pki_types::ServerName;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_postgres::{Client, Config, NoTls};
use tokio_rustls::TlsConnector;

/// The settings of every session. They fix the text form of values, whatever the server's defaults are.
pub(crate) const SESSION: [(&str, &str); 5] = [
    ("DateStyle", "ISO"),
    ("IntervalStyle", "iso_8601"),
    ("TimeZone", "UTC"),
    ("bytea_output", "hex"),
    ("extra_float_digits", "3"),
];

/// A plain or encrypted connection.
pub(crate) trait Socket: AsyncRead + AsyncWrite + Unpin + Send + Sync {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> Socket for T {}

/// Logs in. The connection ends when the client is dropped.
pub(crate) async fn connect(endpoint: &Endpoint) -> Done<Client> {
    let mut config = Config::new();
    config.user(&endpoint.user).password(&endpoint.password).dbname(&endpoint.database);
    // The stream is encrypted already.
    config.application_name(&endpoint.application).ssl_mode(tokio_postgres::config::SslMode::Disable);
    let connecting = async {
        let connected = config.connect_raw(stream(endpoint).await?, NoTls).await;
        let (client, connection) = connected.map_err(|error| fault(endpoint, &error))?;
        background(connection);
        // Poolers refuse options in the startup message.
        let session = SESSION.map(|(name, value)| format!("SET {name} = '{value}'")).join(";");
        client.batch_execute(&session).await.map_err(|error| fault(endpoint, &error))?;
        Ok(client)
    };
    endpoint.in_time(Box::pin(connecting)).await
}

/// Returns a connection that is encrypted as the mode demands and ready for the startup message.
pub(crate) async fn stream(endpoint: &Endpoint) -> Done<Box<dyn Socket>> {
    endpoint.in_time(Box::pin(negotiate(endpoint))).await
}

async fn negotiate(endpoint: &Endpoint) -> Done<Box<dyn Socket>> {
    let lost = |error: std::io::Error| endpoint.unreachable(&error);
    let mut plain = TcpStream::connect((endpoint.host.as_str(), endpoint.port)).await.map_err(lost)?;
    plain.set_nodelay(true)?;
    if endpoint.tls.mode == SslMode::Disable {
        return Ok(Box::new(plain));
    }
    let mut request = BytesMut::new();
    frontend::ssl_request(&mut request);
    plain.write_all(&request).await.map_err(lost)?;
    match plain.read_u8().await.map_err(lost)? {
        b'S' => {}
        b'N' if endpoint.tls.mode <= SslMode::Prefer => return Ok(Box::new(plain)),
        b'N' => return Err(endpoint.untrusted(&"the server does not offer it")),
        _ => return Err(endpoint.unreachable(&"the response is not PostgreSQL's")),
    }
    let config = endpoint.tls.config().await.map_err(|fault| endpoint.untrusted(&fault))?;
    let name = ServerName::try_from(endpoint.host.clone()).map_err(|error| endpoint.untrusted(&error))?;
    match TlsConnector::from(Arc::new(config)).connect(name, plain).await {
        Ok(encrypted) => Ok(Box::new(encrypted)),
        Err(error) if error.kind() == std::io::ErrorKind::InvalidData => Err(endpoint.untrusted(&error)),
        Err(error) => Err(lost(error)),
    }
}

/// Returns the fault for an error of the driver.
pub(crate) fn fault(endpoint: &Endpoint, error: &tokio_postgres::Error) -> Fault {
    let Some(server) = error.as_db_error() else { return endpoint.failed(&Fault::from(error)) };
    let parts = [Some(server.message()), server.detail(), server.hint()];
    let parts: Vec<&str> = parts.into_iter().flatten().map(|part| part.trim_end_matches('.')).collect();
    refusal(endpoint, server.code().code(), &parts.join(". "))
}

/// Returns the fault for an error response of the server.
pub(crate) fn refusal(endpoint: &Endpoint, sqlstate: &str, message: &str) -> Fault {
    let Endpoint { user, names, .. } = endpoint;
    let remedy = match sqlstate {
        "28P01" => format!("Correct {}", names.login),
        "28000" => format!("Correct {}, or allow the login in pg_hba.conf", names.login),
        "3D000" => format!("Create the database, or correct {}", names.database),
        "42501" => format!("GRANT the privilege to {user}"),
        _ => return endpoint.failed(&format_args!("{message} (SQLSTATE {sqlstate})")),
    };
    endpoint.refused(message, &remedy)
}
