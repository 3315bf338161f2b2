//! The `ssl.*` settings of one listener or client.

mod nodes;
mod unsupported;

pub use nodes::{BETWEEN_NODES, NodeChecks};

use super::TlsError;
use ottla_host::java::SystemProperties;
use std::path::PathBuf;

/// Finds the text of a setting by its name; None where it was not given.
pub type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Whether clients show certificates (`ssl.client.auth`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ClientAuth {
    /// They are not asked for one.
    None,
    /// They may.
    Requested,
    /// They must.
    Required,
}

/// What `ssl.*` settings say.
#[derive(Clone, PartialEq, Eq)]
pub struct TlsSettings {
    /// `ssl.client.auth`, for servers.
    pub(super) client_auth: ClientAuth,
    /// Certificate and key of this end.
    pub(super) keystore: Option<Store>,
    /// Certificates of the authorities that this end trusts.
    pub(super) truststore: Option<Store>,
    /// `ssl.enabled.protocols` has TLSv1.2.
    pub(super) has_tls12: bool,
    /// `ssl.enabled.protocols` has TLSv1.3.
    pub(super) has_tls13: bool,
    /// `ssl.cipher.suites`; all if it is empty.
    pub(super) ciphers: Vec<String>,
    /// `ssl.endpoint.identification.algorithm`: clients check that the certificate names the host.
    pub(super) checks_host: bool,
    /// Set if nodes connect to each other with these stores.
    pub(super) between_nodes: Option<NodeChecks>,
}

/// Where certificates and keys are.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Store {
    /// Name of the setting that has the path or the text.
    pub(super) name: &'static str,
    pub(super) place: Place,
    /// Password of the key, if it is not that of the store.
    pub(super) key_password: Option<String>,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Place {
    /// A file. JKS, PKCS12 and PEM are told apart by their content, as Java does it for the first two.
    File { path: PathBuf, password: Option<String> },
    /// The settings themselves, as PEM.
    Inline(String),
}

/// Names of the settings of a store.
struct Names {
    kind: &'static str,
    location: &'static str,
    password: &'static str,
    /// Settings that have PEM texts. They belong together.
    inline: &'static [&'static str],
}

const KEYSTORE: Names = Names {
    kind: "ssl.keystore.type",
    location: "ssl.keystore.location",
    password: "ssl.keystore.password",
    inline: &["ssl.keystore.certificate.chain", "ssl.keystore.key"],
};
const TRUSTSTORE: Names = Names {
    kind: "ssl.truststore.type",
    location: "ssl.truststore.location",
    password: "ssl.truststore.password",
    inline: &["ssl.truststore.certificates"],
};

impl TlsSettings {
    /// Reads the settings that `find` knows.
    ///
    /// # Errors
    /// A value that cannot be kept to.
    pub fn read(find: Lookup<'_>) -> Result<TlsSettings, TlsError> {
        let given = |name: &str| find(name).map(|text| text.trim().to_owned()).filter(|text| !text.is_empty());
        unsupported::check(&given, &SystemProperties::of_environment())?;
        let protocols = given("ssl.enabled.protocols").unwrap_or_else(|| "TLSv1.2,TLSv1.3".to_owned());
        let (mut has_tls12, mut has_tls13) = (false, false);
        for protocol in listed(&protocols) {
            match protocol {
                "TLSv1.2" => has_tls12 = true,
                "TLSv1.3" => has_tls13 = true,
                // Java has disabled them too, and many files still list them.
                "TLSv1" | "TLSv1.1" if protocols.contains("TLSv1.2") || protocols.contains("TLSv1.3") => {}
                other => {
                    let (name, value) = ("ssl.enabled.protocols", other.to_owned());
                    return Err(TlsError::Value { name, value, expected: "it takes TLSv1.2 and TLSv1.3" });
                }
            }
        }
        Ok(TlsSettings {
            client_auth: client_auth(given("ssl.client.auth").as_deref())?,
            keystore: store(&given, &KEYSTORE)?,
            truststore: store(&given, &TRUSTSTORE)?.or_else(default_truststore),
            between_nodes: given(BETWEEN_NODES).as_deref().map(NodeChecks::parse),
            has_tls12,
            has_tls13,
            ciphers: given("ssl.cipher.suites").iter().flat_map(|text| listed(text)).map(str::to_owned).collect(),
            checks_host: checks_host(find("ssl.endpoint.identification.algorithm").as_deref())?,
        })
    }
}

/// Returns the store that Java trusts if the settings name none.
fn default_truststore() -> Option<Store> {
    const NAME: &str = "javax.net.ssl.trustStore";
    let java = SystemProperties::of_environment();
    let password = java.get("javax.net.ssl.trustStorePassword").map(str::to_owned);
    let path = java.get(NAME).filter(|path| !matches!(*path, "" | "NONE"))?.into();
    Some(Store { name: NAME, place: Place::File { path, password }, key_password: None })
}

fn listed(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty())
}

fn client_auth(given: Option<&str>) -> Result<ClientAuth, TlsError> {
    match given {
        None | Some("none") => Ok(ClientAuth::None),
        Some("requested") => Ok(ClientAuth::Requested),
        Some("required") => Ok(ClientAuth::Required),
        Some(other) => {
            let (name, value) = ("ssl.client.auth", other.to_owned());
            Err(TlsError::Value { name, value, expected: "it takes required, requested and none" })
        }
    }
}

/// An empty text switches the check off, no text leaves it on.
fn checks_host(given: Option<&str>) -> Result<bool, TlsError> {
    match given.map(str::trim) {
        None => Ok(true),
        Some("") => Ok(false),
        Some(text) if text.eq_ignore_ascii_case("https") => Ok(true),
        Some(other) => {
            let (name, value) = ("ssl.endpoint.identification.algorithm", other.to_owned());
            Err(TlsError::Value { name, value, expected: "it takes https, or nothing for no check" })
        }
    }
}

fn store(given: &dyn Fn(&str) -> Option<String>, names: &Names) -> Result<Option<Store>, TlsError> {
    if let Some(value) = given(names.kind)
        && !["JKS", "PKCS12", "PEM"].iter().any(|kind| kind.eq_ignore_ascii_case(&value))
    {
        return Err(TlsError::Value { name: names.kind, value, expected: "it takes JKS, PKCS12 and PEM" });
    }
    let key_password = given("ssl.key.password");
    let inline: Vec<(&'static str, Option<String>)> = names.inline.iter().map(|name| (*name, given(name))).collect();
    let texts: Vec<&str> = inline.iter().filter_map(|(_, text)| text.as_deref()).collect();
    match given(names.location) {
        None if texts.is_empty() => Ok(None),
        Some(path) if texts.is_empty() => {
            let place = Place::File { path: path.into(), password: given(names.password) };
            Ok(Some(Store { name: names.location, place, key_password }))
        }
        Some(value) => {
            let expected = "a store is in a file or in the settings, not in both";
            Err(TlsError::Value { name: names.location, value, expected })
        }
        None => match inline.iter().find(|(_, text)| text.is_none()) {
            None => Ok(Some(Store { name: names.inline[0], place: Place::Inline(texts.join("\n")), key_password })),
            Some((name, _)) => {
                Err(TlsError::Missing { name, reason: "a certificate chain and its key are given together" })
            }
        },
    }
}
