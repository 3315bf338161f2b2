//! Finds a server and a version of MQTT, and logs in.

use crate::link::{Broken, Link};
use crate::options::{Options, renamed};
use crate::packet::{self, Identity, Incoming, Version, reason};
use crate::server::Server;
use ottla_connector::host;
use ottla_host::net::Stream;
use ottla_net::tls::is_untrusted;
use std::io;
use std::time::Duration;

/// A connection that the server has accepted.
pub(crate) struct Login {
    pub(crate) link: Link,
    pub(crate) has_session: bool,
    pub(crate) keep_alive: Duration,
}

enum Response {
    Accepted(Box<Login>),
    /// The server may accept an older version.
    OtherVersion(Broken),
}

/// Logs in with a clean session and out again, which leaves nothing at the server.
pub(crate) async fn trial(options: &Options, client_id: &str) -> Result<(), Broken> {
    log_in(options, Identity { client_id, is_clean: true }).await?.link.close().await;
    Ok(())
}

/// Tries the servers in their order. The result is a refusal only if all of them refuse.
pub(crate) async fn log_in(options: &Options, identity: Identity<'_>) -> Result<Box<Login>, Broken> {
    let timeout_s = options.settings.connect_timeout_s;
    let mut reasons = Vec::new();
    let mut is_refused = true;
    for server in &options.servers {
        let login = host().within(Duration::from_secs(timeout_s.into()), Box::pin(at(server, options, identity))).await;
        match login.unwrap_or_else(|| Err(Broken::Lost(format!("{server} has not responded within {timeout_s} s")))) {
            Ok(login) => return Ok(login),
            Err(Broken::Refused(why)) => reasons.push(why),
            Err(Broken::Lost(why)) => {
                is_refused = false;
                reasons.push(why);
            }
        }
    }
    let why = reasons.join(", and ");
    Err(if is_refused { Broken::Refused(why) } else { Broken::Lost(why) })
}

async fn at(server: &Server, options: &Options, identity: Identity<'_>) -> Result<Box<Login>, Broken> {
    let mut last = None;
    for &version in options.versions {
        match in_version(server, options, identity, version).await? {
            Response::Accepted(login) => return Ok(login),
            Response::OtherVersion(broken) => last = Some(broken),
        }
    }
    Err(last.expect("the options have a version"))
}

async fn in_version(
    server: &Server,
    options: &Options,
    identity: Identity<'_>,
    version: Version,
) -> Result<Response, Broken> {
    let stream =
        open(server, options).await.map_err(|why| Broken::Lost(format!("{server} cannot be reached: {why}")))?;
    let mut link = Link::new(server.clone(), stream, version, options.settings.packet_bytes_max);
    packet::connect(&options.settings, identity, version, &mut link.output);
    loop {
        // Some servers close the connection in place of refusing a version.
        if let Err(broken) = link.receive().await {
            return Ok(Response::OtherVersion(unanswered(server, broken)));
        }
        match link.packet()? {
            None => {}
            Some(Incoming::Accepted { has_session, keep_alive_s }) => {
                let seconds = keep_alive_s.filter(|seconds| *seconds > 0).unwrap_or(options.settings.keep_alive_s);
                let keep_alive = Duration::from_secs(seconds.into());
                return Ok(Response::Accepted(Box::new(Login { link, has_session, keep_alive })));
            }
            Some(Incoming::Refused(code)) => return refusal(server, code),
            Some(_) => return Err(link.lost("does not send valid MQTT: its first packet is no CONNACK")),
        }
    }
}

fn refusal(server: &Server, code: u8) -> Result<Response, Broken> {
    let why = format!("{server} refuses the connection ({})", reason(code));
    match code {
        1 | 0x84 => Ok(Response::OtherVersion(Broken::Refused(format!("{why}; check mqtt.protocol.version")))),
        2 | 0x85 => Err(Broken::Refused(format!("{why}; set mqtt.client.id to one that it accepts"))),
        4 | 5 | 0x86 | 0x87 | 0x8A | 0x8C => {
            Err(Broken::Refused(format!("{why}; check mqtt.username and mqtt.password")))
        }
        _ => Err(Broken::Lost(why)),
    }
}

async fn open(server: &Server, options: &Options) -> Result<Box<dyn Stream>, String> {
    let host = host();
    let stream = host.net.connect(server.host(), server.port()).await.map_err(|error| error.to_string())?;
    if !server.is_encrypted {
        return Ok(stream);
    }
    let tls = options.tls.get(&host).map_err(|error| renamed(&error))?;
    Ok(Box::new(tls.connect(stream, server.host()).await.map_err(|error| handshake_failure(&error))?))
}

fn handshake_failure(error: &io::Error) -> String {
    let remedy = if is_untrusted(error) {
        "its certificate must name its host, and mqtt.ssl.trust.store.path must have its authority"
    } else {
        "it may need tcp://, or a client certificate in mqtt.ssl.key.store.path"
    };
    format!("{}; {remedy}", error.to_string().replace(", which ssl.endpoint.identification.algorithm demands", ""))
}

/// Adds what may be wrong if a server ends a connection before its first packet. With TLS 1.3, a missing certificate shows only then.
fn unanswered(server: &Server, broken: Broken) -> Broken {
    let remedy = if server.is_encrypted { "a client certificate in mqtt.ssl.key.store.path" } else { "ssl://" };
    match broken {
        Broken::Lost(why) => Broken::Lost(format!("{why}; it may need {remedy}")),
        refused @ Broken::Refused(_) => refused,
    }
}
