//! Opens a connection with or without TLS, in the order in which libpq and pgjdbc try both.

use super::login::{Login, Setback};
use super::{Connection, Frames, Remedies, Socket};
use crate::connection::{Endpoint, SslMode, certificate, tcp};
use bytes::BytesMut;
use ottla_connector::Done;
use postgres_protocol::message::frontend;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Transport {
    Plain,
    Encrypted,
}

struct Opened {
    socket: Box<dyn Socket>,
    /// The hash of the server's certificate, if the login must be bound to it.
    binding: Option<Vec<u8>>,
}

/// Returns the transport that a mode tries first, and the one that it tries if the server does not take the first.
fn transports(mode: SslMode) -> (Transport, Option<Transport>) {
    match mode {
        SslMode::Disable => (Transport::Plain, None),
        SslMode::Allow => (Transport::Plain, Some(Transport::Encrypted)),
        SslMode::Prefer => (Transport::Encrypted, Some(Transport::Plain)),
        SslMode::Require | SslMode::VerifyCa | SslMode::VerifyFull => (Transport::Encrypted, None),
    }
}

impl Connection {
    /// Logs in. `parameters` are added to the startup message.
    pub(crate) async fn establish(
        endpoint: &Arc<Endpoint>,
        parameters: &[(&str, &str)],
        remedies: Remedies<'_>,
    ) -> Done<Connection> {
        let attempts = async {
            let (first, second) = transports(endpoint.tls.mode);
            let mut result = attempt(endpoint, first, parameters, remedies).await;
            if let Some(second) = second
                && let Err(Setback::Transport(earlier)) = result
            {
                result = attempt(endpoint, second, parameters, remedies).await.map_err(|later| match later {
                    Setback::Transport(later) if later != earlier => {
                        Setback::Final(earlier.map(|earlier| format!("{earlier}. The second attempt: {later}")))
                    }
                    later => later,
                });
            }
            result.map_err(|(Setback::Transport(fault) | Setback::Final(fault))| fault)
        };
        endpoint.in_time(Box::pin(attempts)).await
    }
}

async fn attempt(
    endpoint: &Arc<Endpoint>,
    transport: Transport,
    parameters: &[(&str, &str)],
    remedies: Remedies<'_>,
) -> Result<Connection, Setback> {
    let Opened { socket, binding } = open(endpoint, transport).await?;
    if endpoint.tls.requires_binding && binding.is_none() {
        return Err(Setback::Transport(endpoint.untrusted(&"channelBinding=require needs it, but it is not used")));
    }
    let (reader, writer) = tokio::io::split(socket);
    let mut connection = Connection { frames: Frames::new(reader, endpoint.clone()), writer };
    Login { connection: &mut connection, remedies, binding }.run(parameters).await?;
    Ok(connection)
}

async fn open(endpoint: &Endpoint, transport: Transport) -> Result<Opened, Setback> {
    let lost = |error: std::io::Error| endpoint.unreachable(&error);
    let mut plain = tcp::connect(endpoint).await?;
    if transport == Transport::Plain {
        return Ok(Opened { socket: Box::new(plain), binding: None });
    }
    let mut request = BytesMut::new();
    frontend::ssl_request(&mut request);
    plain.write_all(&request).await.map_err(lost)?;
    match plain.read_u8().await.map_err(lost)? {
        b'S' => {}
        b'N' if endpoint.tls.mode <= SslMode::Prefer => return Ok(Opened { socket: Box::new(plain), binding: None }),
        b'N' => return Err(endpoint.untrusted(&"the server does not offer it").into()),
        _ => return Err(endpoint.unreachable(&"the response is not PostgreSQL's").into()),
    }
    let config = endpoint.tls.config_with_home().await.map_err(|fault| endpoint.untrusted(&fault))?;
    let encrypted = tcp::encrypt(endpoint, config, plain).await.map_err(Setback::Transport)?;
    let hash = || certificate::end_point_hash(tcp::certificate_of(&encrypted));
    let binding = endpoint.tls.requires_binding.then(hash).transpose().map_err(|why| endpoint.untrusted(&why))?;
    Ok(Opened { socket: Box::new(encrypted), binding })
}
