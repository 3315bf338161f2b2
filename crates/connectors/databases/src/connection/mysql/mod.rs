//! Connections to MySQL and MariaDB.

mod relay;

use super::{Endpoint, SslMode, tcp};
use futures_util::future::try_join;
use mysql_async::{Conn, Error, OptsBuilder};
use ottla_connector::{Done, Fault};
use relay::{Greeted, Greeting, Relay};

/// The largest `max_allowed_packet` that a server can have.
const PACKET_BYTES_MAX: usize = 1 << 30;

/// Logs in. The session has the character set `utf8mb4` and the time zone UTC.
pub(crate) async fn connect(endpoint: &Endpoint) -> Done<Conn> {
    endpoint.in_time(Box::pin(negotiate(endpoint))).await
}

async fn negotiate(endpoint: &Endpoint) -> Done<Conn> {
    if endpoint.tls.mode != SslMode::Disable {
        match Greeted::connect(endpoint).await? {
            (server, Greeting::OffersTls) => {
                let relay = Relay::listen().map_err(|error| endpoint.unreachable(&error))?;
                let options = options(endpoint).socket(Some(&relay.address));
                return Ok(try_join(relay.run(endpoint, server), log_in(endpoint, options)).await?.1);
            }
            (_, Greeting::LacksTls) if endpoint.tls.mode <= SslMode::Prefer => {}
            (_, Greeting::LacksTls) => return Err(endpoint.untrusted(&"the server does not offer it")),
            (_, Greeting::Refuses { code, message }) => return Err(refusal(endpoint, code, &message)),
        }
    }
    log_in(endpoint, options(endpoint)).await
}

async fn log_in(endpoint: &Endpoint, options: OptsBuilder) -> Done<Conn> {
    Conn::new(options).await.map_err(|error| match &error {
        Error::Io(_) => endpoint.unreachable(&cause(&error)),
        _ => fault(endpoint, &error),
    })
}

fn options(endpoint: &Endpoint) -> OptsBuilder {
    OptsBuilder::default()
        .ip_or_hostname(&endpoint.host)
        .tcp_port(endpoint.port)
        .user(Some(&endpoint.user))
        .pass(Some(&endpoint.password))
        .db_name(Some(&endpoint.database).filter(|name| !name.is_empty()))
        .prefer_socket(false)
        .tcp_keepalive(Some(tcp::KEEPALIVE))
        .max_allowed_packet(Some(PACKET_BYTES_MAX))
        .client_found_rows(true)
        .connect_attribute("program_name", &endpoint.application)
        // Logins by LDAP, PAM or a cloud's tokens send the password itself, so only a checked server gets it.
        .enable_cleartext_plugin(endpoint.tls.mode >= SslMode::VerifyCa)
        .init(vec!["SET NAMES utf8mb4, time_zone = '+00:00'"])
}

/// Returns the innermost text, because each layer of the driver repeats it.
fn cause(error: &Error) -> String {
    let causes = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
    causes.last().map(ToString::to_string).unwrap_or_default()
}

/// Returns the fault for an error of the driver.
pub(crate) fn fault(endpoint: &Endpoint, error: &Error) -> Fault {
    let Error::Server(server) = error else { return endpoint.failed(&cause(error)) };
    refusal(endpoint, server.code, &server.message)
}

fn refusal(endpoint: &Endpoint, code: u16, message: &str) -> Fault {
    let Endpoint { user, names, .. } = endpoint;
    let remedy = match code {
        1045 | 1698 => format!("Correct {}", names.login),
        1049 => format!("Create the database, or correct {}", names.database),
        1044 | 1142 | 1143 | 1227 => format!("GRANT the privilege to {user}"),
        1130 => format!("CREATE USER {user} for the worker's host"),
        3159 => format!("Turn TLS on in {}", names.tls),
        code => return endpoint.failed(&format_args!("{message} (error {code})")),
    };
    endpoint.refused(message.trim_end_matches('.'), &remedy)
}
