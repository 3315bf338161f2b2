//! Makes encrypted streams of plain ones, for servers and clients.

use super::mutual::OpenStores;
use super::policy::{Certificate, Trusted};
use super::settings::{ClientAuth, TlsSettings};
use super::stream::{Side, TlsStream};
use super::verify::{Clients, Servers};
use super::{TlsError, name};
use ottla_host::clock::WallClock;
use ottla_host::disk::Disk;
use ottla_host::net::Stream;
use rustls::client::UnbufferedClientConnection;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::ServerName;
use rustls::server::UnbufferedServerConnection;
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, ConfigBuilder, ConfigSide, ServerConfig};
use rustls::{DistinguishedName, SupportedProtocolVersion, WantsVerifier, WantsVersions};
use std::io;
use std::sync::Arc;

/// The server's end of encrypted connections, with the certificate and the trust that it had when it was made.
pub struct ServerTls {
    config: Arc<ServerConfig>,
    pub(super) stores: OpenStores,
}

/// The client's end of encrypted connections.
pub struct ClientTls {
    config: Arc<ClientConfig>,
    pub(super) stores: OpenStores,
}

impl ServerTls {
    /// Opens the stores that the settings name. Blocks.
    ///
    /// # Errors
    /// A store that cannot be used, or a server without a certificate.
    pub fn open(disk: &dyn Disk, settings: &TlsSettings) -> Result<ServerTls, TlsError> {
        let provider = provider(settings)?;
        let missing =
            TlsError::Missing { name: "ssl.keystore.location", reason: "a server needs a certificate and its key" };
        let own = settings.keystore.as_ref().ok_or(missing)?;
        let keys = Arc::new(own.keys(disk, &provider)?);
        if keys.0.is_empty() {
            return Err(own.error("it has no key".to_owned()));
        }
        let needs_trust = settings.client_auth != ClientAuth::None || settings.between_nodes.is_some();
        let trusted = if needs_trust { settings.trusted(disk)? } else { Vec::new() };
        let trusted = Arc::new(Trusted::new(trusted, provider.signature_verification_algorithms));
        let builder = versions(ServerConfig::builder_with_provider(provider), settings)?;
        let builder = match settings.client_auth {
            ClientAuth::None => builder.with_no_client_auth(),
            ClientAuth::Requested | ClientAuth::Required => {
                builder.with_client_cert_verifier(Arc::new(clients(settings, trusted.clone())?))
            }
        };
        let mut config = builder.with_cert_resolver(keys.clone());
        // Each connection shows its certificate anew, so that a changed trust holds for all.
        config.send_tls13_tickets = 0;
        config.enable_secret_extraction = true;
        Ok(ServerTls { config: Arc::new(config), stores: OpenStores { keys, trusted } })
    }

    /// Returns when the first of its certificates expires, intermediates included.
    #[must_use]
    pub fn expires(&self) -> Option<WallClock> {
        let chains = self.stores.keys.0.iter().flat_map(|key| &key.cert).filter_map(|der| Certificate::parse(der).ok());
        let ends = chains.map(|own| own.x509.validity().not_after.timestamp());
        ends.min().map(|seconds| WallClock(seconds.saturating_mul(1000)))
    }

    /// Returns whether this end has the subject of each certificate of `former`.
    #[must_use]
    pub fn keeps_subjects_of(&self, former: &ServerTls) -> bool {
        self.stores.keys.keeps_subjects_of(&former.stores.keys)
    }

    /// Returns whether this end has all subject alternative names of each certificate of `former`.
    #[must_use]
    pub fn keeps_hosts_of(&self, former: &ServerTls) -> bool {
        former.stores.keys.certificates().all(|old| {
            let names = old.alternative_names();
            self.stores.keys.certificates().any(|new| names.iter().all(|name| new.alternative_names().contains(name)))
        })
    }

    /// Encrypts a connection that a client has opened.
    ///
    /// # Errors
    /// The other end does not speak TLS, or cannot be trusted.
    pub async fn accept(&self, stream: Box<dyn Stream>) -> io::Result<TlsStream> {
        let connection = UnbufferedServerConnection::new(self.config.clone()).map_err(io::Error::other)?;
        TlsStream::open(stream, Side::Server(connection)).await
    }
}

impl ClientTls {
    /// Opens the stores that the settings name. Blocks.
    ///
    /// # Errors
    /// A store that cannot be used.
    pub fn open(disk: &dyn Disk, settings: &TlsSettings) -> Result<ClientTls, TlsError> {
        let provider = provider(settings)?;
        let trusted = Arc::new(Trusted::new(settings.trusted(disk)?, provider.signature_verification_algorithms));
        let servers = Servers { trusted: trusted.clone(), checks_host: settings.checks_host };
        let own = settings.keystore.as_ref().map(|store| store.keys(disk, &provider)).transpose()?;
        let keys = Arc::new(own.unwrap_or_default());
        let builder = versions(ClientConfig::builder_with_provider(provider), settings)?;
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(servers));
        let mut config = builder.with_client_cert_resolver(keys.clone());
        config.enable_secret_extraction = true;
        Ok(ClientTls { config: Arc::new(config), stores: OpenStores { keys, trusted } })
    }

    /// Returns the configuration for a library that has streams of its own.
    #[must_use]
    pub fn config(&self) -> ClientConfig {
        ClientConfig::clone(&self.config)
    }

    /// Encrypts a connection to `host`, whose certificate has to name it.
    ///
    /// # Errors
    /// The other end does not speak TLS, or cannot be trusted.
    pub async fn connect(&self, stream: Box<dyn Stream>, host: &str) -> io::Result<TlsStream> {
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
        let connection = UnbufferedClientConnection::new(self.config.clone(), name).map_err(io::Error::other)?;
        TlsStream::open(stream, Side::Client(connection)).await
    }
}

impl TlsStream {
    /// Returns the subject of the certificate that the other end has shown, as Java prints it; None if it has shown none.
    #[must_use]
    pub fn subject(&self) -> Option<String> {
        name::subject(self.certificate.as_ref()?)
    }
}

/// Makes the check of clients.
fn clients(settings: &TlsSettings, trusted: Arc<Trusted>) -> Result<Clients, TlsError> {
    let missing = TlsError::Missing {
        name: "ssl.truststore.location",
        reason: "ssl.client.auth needs the authorities that clients are trusted by",
    };
    let store = settings.truststore.as_ref().ok_or(missing)?;
    let hints: Vec<DistinguishedName> = trusted.subjects().map(DistinguishedName::from).collect();
    if hints.is_empty() {
        return Err(store.error("it has no usable certificate".to_owned()));
    }
    Ok(Clients { trusted, hints, is_mandatory: settings.client_auth == ClientAuth::Required })
}

/// The cryptography, with the ciphers that the settings allow.
fn provider(settings: &TlsSettings) -> Result<Arc<CryptoProvider>, TlsError> {
    let mut provider = aws_lc_rs::default_provider();
    if !settings.ciphers.is_empty() {
        // Java has no prefix of its own for the ciphers of TLSv1.3.
        let java = |suite: &rustls::SupportedCipherSuite| format!("{:?}", suite.suite()).replace("TLS13_", "TLS_");
        provider.cipher_suites.retain(|suite| settings.ciphers.contains(&java(suite)));
        if provider.cipher_suites.is_empty() {
            let known: Vec<String> = aws_lc_rs::DEFAULT_CIPHER_SUITES.iter().map(java).collect();
            return Err(TlsError::Store {
                name: "ssl.cipher.suites",
                place: String::new(),
                reason: format!("it has none of {}", known.join(", ")),
            });
        }
    }
    Ok(Arc::new(provider))
}

fn versions<S: ConfigSide>(
    builder: ConfigBuilder<S, WantsVersions>,
    settings: &TlsSettings,
) -> Result<ConfigBuilder<S, WantsVerifier>, TlsError> {
    let given = [(settings.has_tls13, &TLS13), (settings.has_tls12, &TLS12)];
    let versions: Vec<&'static SupportedProtocolVersion> =
        given.into_iter().filter_map(|(is_enabled, version)| is_enabled.then_some(version)).collect();
    Ok(builder.with_protocol_versions(&versions)?)
}
