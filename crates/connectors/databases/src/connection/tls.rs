//! How far a connection is encrypted and its server is checked, and the stores for that.

use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_connector::{Done, Fault, Properties, host};
use ottla_host::Disk;
use ottla_net::tls::{ClientTls, TlsError, TlsSettings};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, SignatureScheme};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::oneshot;

/// Largest certificate or key that is read.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// In place of a file, this word of libpq selects the certificates of the system.
pub(super) const SYSTEM: &str = "system";

/// The TLS settings of a connection.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Tls {
    pub(crate) mode: SslMode,
    /// The trusted certificates. Without a store, those of the system count.
    pub(crate) trust: Option<Store>,
    pub(crate) identity: Option<Identity>,
    /// PostgreSQL's `channelBinding=require`: the login must prove that the server owns its certificate.
    pub(crate) requires_binding: bool,
}

/// PostgreSQL's `sslmode`. MySQL's modes are among them.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum SslMode {
    Disable,
    /// Encrypts if the server refuses a login without TLS.
    Allow,
    /// Encrypts if the server offers it. PostgreSQL gets a second attempt without TLS if it refuses the first.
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
            "disable" | "disabled" | "false" | "0" => SslMode::Disable,
            "allow" => SslMode::Allow,
            "prefer" | "preferred" => SslMode::Prefer,
            "require" | "required" | "trust" => SslMode::Require,
            "verify-ca" => SslMode::VerifyCa,
            "verify-full" | "verify-identity" | "true" | "1" => SslMode::VerifyFull,
            _ => return None,
        })
    }
}

impl Tls {
    /// Returns the configuration of a client that checks the server's chain as the mode demands, but not its name.
    pub(super) async fn config(&self) -> Done<ClientConfig> {
        self.open(None).await
    }

    /// Like [`Tls::config`]. As in libpq and pgjdbc, the files in `~/.postgresql` stand in for missing settings.
    pub(super) async fn config_with_home(&self) -> Done<ClientConfig> {
        self.open(std::env::home_dir().map(|home| home.join(".postgresql"))).await
    }

    /// Reads the stores on a thread that may block.
    async fn open(&self, defaults: Option<PathBuf>) -> Done<ClientConfig> {
        let mut tls = self.clone();
        let disk = host().disk;
        let (sender, opened) = oneshot::channel();
        let mut read = move || {
            defaults.iter().for_each(|folder| tls.complete(&*disk, folder));
            let given = tls.as_kafka_settings(&*disk)?;
            let settings = TlsSettings::read(&|name| given.get(name).cloned());
            settings.and_then(|settings| ClientTls::open(&*disk, &settings)).map_err(|error| match error {
                TlsError::Store { place, reason, .. } => {
                    Fault::Stuck(format!("the store{place} is unusable: {reason}"))
                }
                other => Fault::stuck(other),
            })
        };
        host().tasks.offload("connect-stores", Box::new(move || drop(sender.send(read())))).await;
        let mut config = opened.await??.config();
        if self.mode < SslMode::VerifyCa {
            let algorithms = config.crypto_provider().signature_verification_algorithms;
            let verifier = AnyServer { algorithms, checks_key: self.requires_binding };
            config.dangerous().set_certificate_verifier(Arc::new(verifier));
        }
        Ok(config)
    }

    /// Takes the files of a folder for the stores that no setting names.
    fn complete(&mut self, disk: &dyn Disk, folder: &Path) {
        let found =
            |name| Some(folder.join(name)).filter(|path| matches!(disk.read(path, FILE_BYTES_MAX), Ok(Some(_))));
        self.trust = self.trust.take().or_else(|| Some(Store { path: found("root.crt")?, password: None }));
        self.identity = self.identity.take().or_else(|| {
            let key = found("postgresql.pk8").or_else(|| found("postgresql.key"))?;
            Some(Identity::Files { certificate: found("postgresql.crt")?, key, password: None })
        });
    }

    fn as_kafka_settings(&self, disk: &dyn Disk) -> Done<Properties> {
        let mut given = Properties::new();
        let mut set =
            |name: &str, value: Option<String>| given.extend(value.map(|value| (format!("ssl.{name}"), value)));
        let shown = |path: &Path| Some(path.display().to_string());
        set("endpoint.identification.algorithm", Some(String::new()));
        // As in the JDBC drivers, a mode that checks no certificate does not open the store.
        match self.trust.as_ref().filter(|store| self.mode >= SslMode::VerifyCa && store.path != Path::new(SYSTEM)) {
            None => {}
            // MariaDB's `serverSslCert` may be the certificate itself.
            Some(store) if store.path.to_string_lossy().starts_with("-----BEGIN") => {
                set("truststore.certificates", shown(&store.path));
            }
            Some(store) => {
                set("truststore.location", shown(&store.path));
                set("truststore.password", store.password.clone());
            }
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

/// Accepts every server, as the modes up to `require` do.
#[derive(Debug)]
struct AnyServer {
    algorithms: WebPkiSupportedAlgorithms,
    /// A signature by an unchecked certificate proves nothing, unless the login is bound to that certificate.
    checks_key: bool,
}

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
        message: &[u8],
        certificate: &CertificateDer<'_>,
        proof: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        if self.checks_key {
            return verify_tls12_signature(message, certificate, proof, &self.algorithms);
        }
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        proof: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        if self.checks_key {
            return verify_tls13_signature(message, certificate, proof, &self.algorithms);
        }
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
