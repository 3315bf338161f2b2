//! How far a connection is encrypted and its server is checked, and the stores for that.

use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_connect::{Done, Fault, Properties, host};
use ottla_host::Disk;
use ottla_host::tls::{ClientTls, Credentials, TlsError, TlsSettings};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, SignatureScheme};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::oneshot;

/// Largest certificate or key that is read.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The TLS settings of a connection.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Tls {
    pub(crate) mode: SslMode,
    /// The trusted certificates. Without a store, those of the system count.
    pub(crate) trust: Option<Store>,
    pub(crate) identity: Option<Identity>,
}

/// PostgreSQL's `sslmode`. MySQL's modes are among them.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum SslMode {
    Disable,
    /// Works like `Prefer`, so it reaches every server that libpq's `allow` reaches.
    Allow,
    /// Encrypts if the server offers it.
    #[default]
    Prefer,
    /// Encrypts, but accepts any certificate.
    Require,
    /// The certificate must be trusted.
    VerifyCa,
    /// The certificate must also name the host.
    VerifyFull,
}

/// A file in PEM, JKS or PKCS12.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Store {
    pub(crate) path: PathBuf,
    pub(crate) password: Option<String>,
}

/// The client's certificate and key.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Identity {
    Store(Store),
    /// Both are in PEM or DER. As in pgjdbc, a key that ends in `.p12` or `.pfx` is a store with the certificate.
    Files {
        certificate: PathBuf,
        key: PathBuf,
        password: Option<String>,
    },
}

impl SslMode {
    /// Returns the mode that pgjdbc, Connector/J, MariaDB's driver or Debezium calls `name`.
    pub(crate) fn named(name: &str) -> Option<SslMode> {
        Some(match name.to_ascii_lowercase().replace('_', "-").as_str() {
            "disable" | "disabled" => SslMode::Disable,
            "allow" => SslMode::Allow,
            "prefer" | "preferred" => SslMode::Prefer,
            "require" | "required" | "trust" => SslMode::Require,
            "verify-ca" => SslMode::VerifyCa,
            "verify-full" | "verify-identity" => SslMode::VerifyFull,
            _ => return None,
        })
    }
}

impl Tls {
    /// Returns the configuration of a client that checks servers as the mode demands.
    pub(super) async fn config(&self) -> Done<ClientConfig> {
        let mut config = self.open(ClientTls::open).await?.config();
        if self.mode < SslMode::VerifyCa {
            let schemes = config.crypto_provider().signature_verification_algorithms.supported_schemes();
            config.dangerous().set_certificate_verifier(Arc::new(AnyServer(schemes)));
        }
        Ok(config)
    }

    /// Returns the contents of the stores.
    pub(super) async fn credentials(&self) -> Done<Credentials> {
        self.open(|disk, settings| settings.credentials(disk)).await
    }

    /// Reads the stores on a thread that may block.
    async fn open<T: Send + 'static>(&self, open: fn(&dyn Disk, &TlsSettings) -> Result<T, TlsError>) -> Done<T> {
        let (tls, disk, (sender, opened)) = (self.clone(), host().disk, oneshot::channel());
        let read = move || {
            let given = tls.as_kafka_settings(&*disk)?;
            let settings = TlsSettings::read(&|name| given.get(name).cloned());
            settings.and_then(|settings| open(&*disk, &settings)).map_err(|error| match error {
                TlsError::Store { place, reason, .. } => {
                    Fault::Stuck(format!("the store{place} is unusable: {reason}"))
                }
                other => Fault::stuck(other),
            })
        };
        host().tasks.offload("connect-stores", Box::new(move || drop(sender.send(read())))).await;
        opened.await?
    }

    fn as_kafka_settings(&self, disk: &dyn Disk) -> Done<Properties> {
        let mut given = Properties::new();
        let mut set =
            |name: &str, value: Option<String>| given.extend(value.map(|value| (format!("ssl.{name}"), value)));
        let shown = |path: &Path| Some(path.display().to_string());
        set("endpoint.identification.algorithm", (self.mode != SslMode::VerifyFull).then(String::new));
        if let Some(store) = &self.trust {
            set("truststore.location", shown(&store.path));
            set("truststore.password", store.password.clone());
        }
        match &self.identity {
            None => {}
            Some(Identity::Files { certificate, key, password })
                if key.extension().is_none_or(|end| end != "p12" && end != "pfx") =>
            {
                let label = if password.is_some() { "ENCRYPTED PRIVATE KEY" } else { "PRIVATE KEY" };
                set("keystore.certificate.chain", Some(pem(disk, certificate, "CERTIFICATE")?));
                set("keystore.key", Some(pem(disk, key, label)?));
                set("key.password", password.clone());
            }
            Some(Identity::Store(Store { path, password }) | Identity::Files { key: path, password, .. }) => {
                set("keystore.location", shown(path));
                set("keystore.password", password.clone());
            }
        }
        Ok(given)
    }
}

/// Returns a file in PEM. One in DER gets the label.
fn pem(disk: &dyn Disk, path: &Path, label: &str) -> Done<String> {
    let unusable = |reason: String| Fault::Stuck(format!("{} is unusable: {reason}", path.display()));
    let bytes = disk.read(path, FILE_BYTES_MAX).map_err(|error| unusable(error.to_string()))?;
    let bytes = bytes.ok_or_else(|| unusable("there is no such file".to_owned()))?;
    Ok(match str::from_utf8(&bytes) {
        Ok(text) => text.to_owned(),
        Err(_) => format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64_STANDARD.encode(&bytes)),
    })
}

/// Accepts every server, as the modes up to `require` do. A signature by an unchecked certificate proves nothing.
#[derive(Debug)]
struct AnyServer(Vec<SignatureScheme>);

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.clone()
    }
}
