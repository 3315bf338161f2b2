//! What an S3 store is made from, and the address of its bucket.

use super::address::{check_name, endpoint};
use super::signer::Signer;
use crate::bucket::client::{Client, no_retries};
use crate::bucket::http::connector::{Connector, origin};
use crate::bucket::http::failure::Remedies;
use crate::settings::{PART_BYTES, STALL_TIMEOUT, StoreSettings};
use hyper::Uri;
use object_store::aws::{AmazonS3Builder, Checksum};
use ottla_auth::aws::{Credentials, KeyError, KeySource, Keys, Provider, domain, is_loopback};
use ottla_host::Host;
use ottla_host::setting::Fault;
use ottla_net::http::Proxy;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// The settings of an S3 store.
#[derive(Clone)]
pub struct S3Config {
    /// Name of the bucket.
    pub bucket: String,
    /// Region for signatures, and for the address if there is no endpoint.
    pub region: String,
    /// URL of a server other than Amazon's.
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

impl S3Config {
    /// Returns the settings of a bucket.
    ///
    /// # Errors
    /// The region is unknown, half of the keys is missing, or the proxy is unusable.
    pub fn of(bucket: &str, settings: &StoreSettings) -> Result<S3Config, Fault> {
        let text = |name: &str| settings.get(name).map(str::to_owned);
        let names = SettingNames {
            bucket: settings.location_name(),
            region: settings.name("s3.region"),
            endpoint: settings.name("s3.endpoint.url"),
            access_key: settings.name("s3.access.key.id"),
            secret_key: settings.name("s3.secret.access.key"),
        };
        let credentials = match (text("s3.access.key.id"), text("s3.secret.access.key")) {
            (Some(id), Some(secret)) => Credentials::Keys(Keys { id, secret, token: text("s3.session.token") }),
            (None, None) => Credentials::of_process(Provider::ALL),
            _ => return Err(Fault(format!("{} and {} must be set together", names.access_key, names.secret_key))),
        };
        let endpoint = text("s3.endpoint.url");
        let region = text("s3.region").or_else(|| endpoint.as_ref().map(|_| "us-east-1".to_owned()));
        let region = region.or_else(|| std::env::var("AWS_REGION").ok());
        Ok(S3Config {
            bucket: bucket.to_owned(),
            region: region.ok_or_else(|| {
                Fault(format!("set {} or {}, because the region is unknown", names.region, names.endpoint))
            })?,
            endpoint,
            path_style: settings.flag("s3.path.style.access.enabled"),
            proxy: settings.proxy("s3.proxy.url")?,
            credentials,
            storage_class: None,
            part_bytes: PART_BYTES,
            call_timeout: None,
            attempt_timeout: None,
            stall_timeout: STALL_TIMEOUT,
            names,
        })
    }

    /// Makes the signer of a service such as `glue`, with this region and these keys. It contacts nothing.
    ///
    /// # Errors
    /// There is no source of credentials, or a name cannot stand in a signature.
    pub fn signer(&self, host: &Host, service: &str) -> Result<Signer, Fault> {
        check_name("the name of the service", service)?;
        check_name(self.names.region, &self.region)?;
        let mut credentials = self.credentials.clone();
        // A server on this machine does not know the instance's role, so missing keys are reported at the start.
        if self.endpoint.as_deref().is_some_and(is_loopback) {
            credentials = credentials.without_unasked_instance();
        }
        let keys = KeySource::new(host, credentials, &self.region, self.proxy.clone()).map_err(|error| match error {
            KeyError::Absent => Fault(format!(
                "there are no credentials for {}; set {} and {}, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment",
                if service == "s3" { format!("bucket {}", self.bucket) } else { format!("the service {service}") },
                self.names.access_key, self.names.secret_key
            )),
            KeyError::Unusable(_) | KeyError::NotIssued { .. } => Fault(error.to_string()),
        })?;
        Ok(Signer { keys: Arc::new(keys), service: service.to_owned(), region: self.region.clone() })
    }

    /// Takes the endpoint from the environment if the settings have none, as the AWS SDK does.
    pub(crate) fn with_environment(mut self, variable: &dyn Fn(&str) -> Option<String>) -> S3Config {
        let is_ignored =
            variable("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS").is_some_and(|text| text.eq_ignore_ascii_case("true"));
        let given = |name| Some((name, variable(name).filter(|url| !url.trim().is_empty())?));
        let found = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"].into_iter().find_map(given);
        if let Some((name, url)) = found.filter(|_| self.endpoint.is_none() && !is_ignored) {
            self.names.endpoint = name;
            self.endpoint = Some(url);
        }
        self
    }

    pub(crate) fn into_client(mut self, host: &Host, encryption: &Encryption) -> Result<Client, Fault> {
        self = self.with_environment(&|name| std::env::var(name).ok());
        let url = self.bucket_url()?;
        let signer = self.signer(host, "s3")?;
        let connector =
            Connector::new(host, &url, self.proxy.clone(), self.stall_timeout, Some(Box::new(signer.clone())))?;
        let builder = encrypting(encryption)
            .with_bucket_name(&self.bucket)
            .with_region(&self.region)
            // With this flag the endpoint is taken as the URL of the bucket, in either style.
            .with_virtual_hosted_style_request(true)
            .with_endpoint(url.to_string().trim_end_matches('/'))
            .with_disable_bulk_delete(true)
            .with_retry(no_retries())
            .with_credentials(Arc::new(signer))
            .with_http_connector(connector.clone());
        let build = |builder: AmazonS3Builder| builder.build().map_err(|error| Fault(error.to_string()));
        let mut client =
            Client::new(host, &connector, Arc::new(build(builder.clone())?), self.remedies(&url), self.part_bytes);
        client.with_crc =
            Some(Arc::new(build(builder.with_checksum_algorithm(Checksum::CRC64NVME).with_unsigned_payload(true))?));
        client.storage_class = self.storage_class;
        client.call_timeout = self.call_timeout;
        client.attempt_timeout = self.attempt_timeout;
        client.lists_in_order = false;
        Ok(client)
    }

    fn remedies(&self, url: &Uri) -> Remedies {
        Remedies {
            origin: origin(url),
            bucket: self.bucket.clone(),
            region: self.region.clone(),
            rights: "s3:GetObject, s3:PutObject, s3:DeleteObject, s3:AbortMultipartUpload and s3:ListBucket",
            bucket_setting: self.names.bucket,
            region_setting: self.names.region,
            endpoint_setting: self.names.endpoint,
            identity_setting: self.names.access_key,
            secret_setting: self.names.secret_key,
        }
    }

    /// Returns the URL to which keys are appended.
    pub(crate) fn bucket_url(&self) -> Result<Uri, Fault> {
        let S3Config { bucket, region, names, .. } = self;
        check_name(names.bucket, bucket)?;
        check_name(names.region, region)?;
        let usual = || format!("https://s3.{region}.{}", domain(region));
        let uri = endpoint(names.endpoint, &self.endpoint.clone().unwrap_or_else(usual))?;
        let scheme = uri.scheme_str().unwrap_or_default();
        let authority = uri.authority().expect("an endpoint has a host");
        let path = uri.path().trim_end_matches('/');
        let is_address = authority.host().trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
        // Amazon's certificates do not cover a bucket whose name has a dot.
        let path_style = self.path_style.unwrap_or(self.endpoint.is_some() || bucket.contains(['.', '_']));
        let url = match path_style || is_address {
            true => format!("{scheme}://{authority}{path}/{bucket}"),
            false => format!("{scheme}://{bucket}.{authority}{path}"),
        };
        endpoint(names.endpoint, &url)
    }
}

fn encrypting(encryption: &Encryption) -> AmazonS3Builder {
    let builder = AmazonS3Builder::new();
    let kind = "aws_server_side_encryption".parse().expect("object_store has this setting");
    match encryption {
        Encryption::OfBucket => builder,
        Encryption::Aes256 => builder.with_config(kind, "AES256"),
        Encryption::Kms(None) => builder.with_config(kind, "aws:kms"),
        Encryption::Kms(Some(key)) => builder.with_sse_kms_encryption(key),
    }
}
