//! What an S3 store is made from, and the address of its bucket.

use super::credentials::Credentials;
use hyper::Uri;
use ottla_net::http::Proxy;
use std::net::IpAddr;
use std::time::Duration;

/// The settings of an S3 store.
#[derive(Clone)]
pub struct S3Config {
    /// Name of the bucket.
    pub bucket: String,
    /// Region for signatures, and for the address if there is no endpoint.
    pub region: String,
    /// URL of a server other than Amazon's. With it, the metadata service of the instance is never contacted.
    pub endpoint: Option<String>,
    /// Whether the bucket is named in the path instead of the host name. None: if there is an endpoint.
    pub path_style: Option<bool>,
    /// The HTTP proxy before the store.
    pub proxy: Option<Proxy>,
    /// Source of the keys.
    pub credentials: Credentials,
    /// Storage class of new objects. None: the bucket's default.
    pub storage_class: Option<String>,
    /// Bytes of each part of a multipart upload. S3 requires 5 MiB.
    pub part_bytes: usize,
    /// Longest time of a request with all its retries.
    pub call_timeout: Option<Duration>,
    /// Longest time of one attempt.
    pub attempt_timeout: Option<Duration>,
    /// An attempt ends when no byte has passed for this long.
    pub stall_timeout: Duration,
    /// How the caller's users know these settings.
    pub names: SettingNames,
}

/// How the server encrypts new objects.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Encryption {
    /// As the bucket's settings say.
    OfBucket,
    /// SSE-S3.
    Aes256,
    /// SSE-KMS, with the id of a key or else with the account's default.
    Kms(Option<String>),
}

/// The names of settings, for the remedies in errors.
#[derive(Clone, Copy, Debug)]
pub struct SettingNames {
    /// Of the bucket.
    pub bucket: &'static str,
    /// Of the region.
    pub region: &'static str,
    /// Of the endpoint.
    pub endpoint: &'static str,
    /// Of the access key.
    pub access_key: &'static str,
    /// Of the secret key.
    pub secret_key: &'static str,
}

/// Why an S3 store cannot be made. The text names the setting and the remedy.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct ConfigError(pub(super) String);

impl S3Config {
    /// Returns the URL to which keys are appended.
    pub(super) fn bucket_url(&self) -> Result<Uri, ConfigError> {
        let S3Config { bucket, region, names, .. } = self;
        for (name, value) in [(names.bucket, bucket), (names.region, region)] {
            if value.is_empty() || !value.chars().all(|letter| letter.is_ascii_alphanumeric() || "-._".contains(letter))
            {
                return Err(ConfigError(format!("{name} is {value:?}; use only letters, digits, '-', '.' and '_'")));
            }
        }
        let domain = if region.starts_with("cn-") { "amazonaws.com.cn" } else { "amazonaws.com" };
        let endpoint = self.endpoint.clone().unwrap_or_else(|| format!("https://s3.{region}.{domain}"));
        let unusable = || {
            ConfigError(format!(
                "{} must be a URL such as https://s3.example.com, without user or query",
                names.endpoint
            ))
        };
        let uri: Uri = endpoint.parse().map_err(|_| unusable())?;
        let scheme = uri.scheme_str().filter(|scheme| ["http", "https"].contains(scheme)).ok_or_else(unusable)?;
        let authority = uri.authority().filter(|_| !endpoint.contains(['@', '?', '#'])).ok_or_else(unusable)?;
        let path = uri.path().trim_end_matches('/');
        let is_address = authority.host().trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
        // Amazon's certificates do not cover a bucket whose name has a dot.
        let path_style = self.path_style.unwrap_or(self.endpoint.is_some() || bucket.contains(['.', '_']));
        let url = match path_style || is_address {
            true => format!("{scheme}://{authority}{path}/{bucket}"),
            false => format!("{scheme}://{bucket}.{authority}{path}"),
        };
        url.parse().map_err(|_| unusable())
    }
}
