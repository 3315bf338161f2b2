//! Connections to MySQL and MariaDB.

use super::{Endpoint, SslMode};
use base64::prelude::{BASE64_STANDARD, Engine};
use mysql_async::{ClientIdentity, Conn, DriverError, Error, IoError, OptsBuilder, SslOpts};
use ottla_connect::{Done, Fault};
use rustls::pki_types::PrivateKeyDer;
use std::time::Duration;

/// The largest `max_allowed_packet` that a server can have.
const PACKET_BYTES_MAX: usize = 1 << 30;
const KEEPALIVE: Duration = Duration::from_secs(60);

/// For `verify_ca`, the driver ignores errors whose text has `NotValidForName`. The text of rustls lacks that word, but
/// it repeats the expected name. The chain is checked before the name, so this name hides no other error.
const ANY_NAME: &str = "NotValidForName.invalid";

/// Logs in. The session has the character set `utf8mb4` and the time zone UTC.
pub(crate) async fn connect(endpoint: &Endpoint) -> Done<Conn> {
    endpoint.in_time(Box::pin(negotiate(endpoint))).await
}

async fn negotiate(endpoint: &Endpoint) -> Done<Conn> {
    let mode = endpoint.tls.mode;
    let tls = if mode == SslMode::Disable { None } else { Some(tls(endpoint).await?) };
    let connected = match Conn::new(options(endpoint, tls.clone())).await {
        Err(Error::Driver(DriverError::NoClientSslFlagFromServer)) if mode <= SslMode::Prefer => {
            Conn::new(options(endpoint, None)).await
        }
        Err(error) if mode == SslMode::VerifyCa && is_about_tls(&error) => {
            let tls = tls.map(|tls| tls.with_danger_tls_hostname_override(Some(ANY_NAME)));
            Conn::new(options(endpoint, tls)).await
        }
        connected => connected,
    };
    connected.map_err(|error| match &error {
        _ if is_about_tls(&error) => endpoint.untrusted(&cause(&error)),
        Error::Io(_) => endpoint.unreachable(&cause(&error)),
        _ => fault(endpoint, &error),
    })
}

fn options(endpoint: &Endpoint, tls: Option<SslOpts>) -> OptsBuilder {
    OptsBuilder::default()
        .ip_or_hostname(&endpoint.host)
        .tcp_port(endpoint.port)
        .user(Some(&endpoint.user))
        .pass(Some(&endpoint.password))
        .db_name(Some(&endpoint.database).filter(|name| !name.is_empty()))
        .prefer_socket(false)
        .tcp_keepalive(Some(KEEPALIVE))
        .max_allowed_packet(Some(PACKET_BYTES_MAX))
        .client_found_rows(true)
        .connect_attribute("program_name", &endpoint.application)
        // Logins by LDAP, PAM or a cloud's tokens send the password itself, so only a checked server gets it.
        .enable_cleartext_plugin(endpoint.tls.mode >= SslMode::VerifyCa)
        .init(vec!["SET NAMES utf8mb4, time_zone = '+00:00'"])
        .ssl_opts(tls)
}

async fn tls(endpoint: &Endpoint) -> Done<SslOpts> {
    let tls = &endpoint.tls;
    let mut options = SslOpts::default()
        .with_danger_accept_invalid_certs(tls.mode < SslMode::VerifyCa)
        .with_danger_skip_domain_validation(tls.mode < SslMode::VerifyFull);
    if tls.mode < SslMode::VerifyCa && tls.identity.is_none() {
        return Ok(options);
    }
    let credentials = tls.credentials().await.map_err(|fault| endpoint.untrusted(&fault))?;
    if tls.mode >= SslMode::VerifyCa {
        let roots = credentials.trusted.iter().map(|root| root.to_vec().into()).collect();
        options = options.with_root_certs(roots).with_disable_built_in_roots(true);
    }
    let Some((chain, key)) = credentials.own else { return Ok(options) };
    let label = match PrivateKeyDer::try_from(key.as_slice()) {
        Ok(PrivateKeyDer::Pkcs1(_)) => "RSA PRIVATE KEY",
        Ok(PrivateKeyDer::Sec1(_)) => "EC PRIVATE KEY",
        _ => "PRIVATE KEY",
    };
    let chain: Vec<u8> = chain.iter().flat_map(|certificate| pem("CERTIFICATE", certificate)).collect();
    Ok(options.with_client_identity(Some(ClientIdentity::new(chain.into(), pem(label, &key).into()))))
}

fn pem(label: &str, der: &[u8]) -> Vec<u8> {
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64_STANDARD.encode(der)).into_bytes()
}

fn is_about_tls(error: &Error) -> bool {
    match error {
        Error::Io(IoError::Io(error)) => error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>()),
        Error::Io(IoError::Tls(_)) | Error::Driver(DriverError::NoClientSslFlagFromServer) => true,
        _ => false,
    }
}

/// Returns the innermost text, because each layer of the driver repeats it.
fn cause(error: &Error) -> String {
    let causes = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
    causes.last().map(ToString::to_string).unwrap_or_default()
}

/// Returns the fault for an error of the driver.
pub(crate) fn fault(endpoint: &Endpoint, error: &Error) -> Fault {
    let Error::Server(server) = error else { return endpoint.failed(&cause(error)) };
    let Endpoint { user, names, .. } = endpoint;
    let remedy = match server.code {
        1045 | 1698 => format!("Correct {}", names.login),
        1049 => format!("Create the database, or correct {}", names.database),
        1044 | 1142 | 1143 | 1227 => format!("GRANT the privilege to {user}"),
        1130 => format!("CREATE USER {user} for the worker's host"),
        3159 => format!("Turn TLS on in {}", names.tls),
        code => return endpoint.failed(&format_args!("{} (error {code})", server.message)),
    };
    endpoint.refused(server.message.trim_end_matches('.'), &remedy)
}
