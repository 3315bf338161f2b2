//! Keys, and the documents in which services and programs issue them.

use ottla_host::{Disk, WallClock};
use std::path::Path;

/// Largest file or output with keys.
pub(super) const DOCUMENT_BYTES_MAX: u64 = 1 << 20;

/// An access key with its secret.
#[derive(Clone)]
pub struct Keys {
    /// The access key id.
    pub id: String,
    /// The secret access key.
    pub secret: String,
    /// The token of temporary keys.
    pub token: Option<String>,
}

/// A role whose keys STS issues.
#[derive(Clone, Debug)]
pub struct Role {
    /// Its ARN.
    pub arn: String,
    /// The name of the session in the account's audit log.
    pub session_name: Option<String>,
    /// The id that the role's trust policy demands.
    pub external_id: Option<String>,
}

/// Why there are no keys. No text has a secret.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum KeyError {
    /// The environment selects no provider.
    #[error("neither the environment nor a profile has credentials of AWS")]
    Absent,
    /// A variable or a file is wrong. The text names the remedy.
    #[error("{0}")]
    Unusable(String),
    /// A service or a program has issued none. A retry is safe.
    #[error("no credentials were obtained from {issuer}: {why}")]
    NotIssued {
        /// Its URL or name.
        issuer: String,
        /// Its reason.
        why: String,
    },
}

/// Keys with the end of their validity, if that is known.
pub(super) struct Issued {
    pub(super) keys: Keys,
    pub(super) expires: Option<WallClock>,
}

impl Keys {
    /// Fails unless the keys can stand in the headers of a request.
    pub(super) fn check(&self) -> Result<(), KeyError> {
        let mut bytes = self.id.bytes().chain(self.token.iter().flat_map(|token| token.bytes()));
        if bytes.all(|byte| (b' '..=b'~').contains(&byte)) {
            return Ok(());
        }
        Err(KeyError::Unusable(
            "the access key or the session token has a character that is not printable ASCII".into(),
        ))
    }
}

impl KeyError {
    pub(super) fn not_issued(issuer: &str, why: impl std::fmt::Display) -> KeyError {
        KeyError::NotIssued { issuer: issuer.to_owned(), why: why.to_string() }
    }
}

impl Issued {
    pub(super) fn of_json(issuer: &str, text: &str) -> Result<Issued, KeyError> {
        let document: serde_json::Value = serde_json::from_str(text).unwrap_or_default();
        Issued::of_fields(issuer, &|name| document[name].as_str().map(str::to_owned))
    }

    pub(super) fn of_xml(issuer: &str, text: &str) -> Result<Issued, KeyError> {
        Issued::of_fields(issuer, &|name| element(text, name).map(str::to_owned))
    }

    fn of_fields(issuer: &str, field: &dyn Fn(&str) -> Option<String>) -> Result<Issued, KeyError> {
        let required =
            |name| field(name).ok_or_else(|| KeyError::not_issued(issuer, format!("its response has no {name}")));
        let keys = Keys {
            id: required("AccessKeyId")?,
            secret: required("SecretAccessKey")?,
            token: field("SessionToken").or_else(|| field("Token")),
        };
        keys.check()?;
        let expires = field("Expiration").map(|text| text.parse::<jiff::Timestamp>()).transpose();
        let expires = expires.map_err(|_| KeyError::not_issued(issuer, "its Expiration is no time of RFC 3339"))?;
        Ok(Issued { keys, expires: expires.map(|time| WallClock(time.as_millisecond())) })
    }
}

/// Returns the text of the first XML element with a name.
pub(super) fn element<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.split_once(&format!("<{name}>"))?.1.split('<').next().map(str::trim)
}

/// Returns the text of a file that must exist.
pub(super) fn read_file(disk: &dyn Disk, path: &Path) -> Result<String, KeyError> {
    let unusable = |why: String| KeyError::Unusable(format!("the credentials file {}: {why}", path.display()));
    let bytes = disk.read(path, DOCUMENT_BYTES_MAX).map_err(|error| unusable(error.to_string()))?;
    let bytes = bytes.ok_or_else(|| unusable("it does not exist".to_owned()))?;
    Ok(String::from_utf8_lossy(&bytes).trim().to_owned())
}
