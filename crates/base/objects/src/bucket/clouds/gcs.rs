//! A bucket of Google Cloud Storage, through its XML API.

use super::address::{check_name, endpoint};
use crate::bucket::client::{Client, no_retries};
use crate::bucket::http::connector::{Connector, origin};
use crate::bucket::http::failure::Remedies;
use crate::settings::{PART_BYTES, STALL_TIMEOUT, StoreSettings};
use async_trait::async_trait;
use object_store::CredentialProvider;
use object_store::gcp::{GcpCredential, GoogleCloudStorageBuilder};
use ottla_auth::aws::is_loopback;
use ottla_host::setting::Fault;
use ottla_host::{Disk, Host};
use serde_json::Value;
use std::fmt;
use std::sync::Arc;

const ENDPOINT: &str = "gcs.endpoint.url";
const JSON: &str = "gcs.credentials.json";
const PATH: &str = "gcs.credentials.path";
const DEFAULT: &str = "gcs.credentials.default";
const FILE_BYTES_MAX: u64 = 1 << 20;

/// A file with an access token. It is read for each request, because another program renews it.
struct TokenFile {
    disk: Arc<dyn Disk>,
    path: String,
}

pub(crate) fn client(host: &Host, bucket: &str, settings: &StoreSettings) -> Result<Client, Fault> {
    check_name(settings.location_name(), bucket)?;
    let address = settings.get(ENDPOINT).unwrap_or("https://storage.googleapis.com").trim_end_matches('/');
    let url = endpoint(settings.name(ENDPOINT), address)?;
    let connector = Connector::new(host, &url, settings.proxy("gcs.proxy.url")?, STALL_TIMEOUT, None)?;
    let builder = with_credentials(host, settings)?
        .with_bucket_name(bucket)
        .with_base_url(address)
        .with_disable_bulk_delete(true);
    // The library's error may quote the credentials.
    let backend = builder.with_retry(no_retries()).with_http_connector(connector.clone()).build().map_err(|_| {
        Fault(format!(
            "the credentials for bucket {bucket} cannot be used; set {} to a file with the key of a service account, a \
             user's login or an access_token",
            settings.name(PATH)
        ))
    })?;
    let remedies = Remedies {
        origin: origin(&url),
        bucket: bucket.to_owned(),
        rights: "the role Storage Object User",
        bucket_setting: settings.location_name(),
        endpoint_setting: settings.name(ENDPOINT),
        identity_setting: settings.name(PATH),
        ..Remedies::default()
    };
    Ok(Client::new(host, &connector, Arc::new(backend), remedies, PART_BYTES))
}

fn with_credentials(host: &Host, settings: &StoreSettings) -> Result<GoogleCloudStorageBuilder, Fault> {
    let builder = GoogleCloudStorageBuilder::new();
    let is_emulated = settings.get(ENDPOINT).is_some_and(is_loopback);
    match (settings.get(JSON), settings.get(PATH), settings.flag(DEFAULT)) {
        (Some(json), None, None | Some(false)) => Ok(match access_token(json.as_bytes()) {
            Some(token) => builder.with_bearer_token(token),
            None => builder.with_service_account_key(json),
        }),
        (None, Some(path), None | Some(false)) => with_file(host, path),
        (None, None, searches) if searches.unwrap_or(!is_emulated) => {
            std::env::var("GOOGLE_APPLICATION_CREDENTIALS").map_or(Ok(builder), |path| with_file(host, &path))
        }
        (None, None, _) => Ok(builder.with_bearer_token("").with_skip_signature(true)),
        _ => {
            Err(Fault(format!("set only one of {}", [JSON, PATH, DEFAULT].map(|name| settings.name(name)).join(", "))))
        }
    }
}

fn with_file(host: &Host, path: &str) -> Result<GoogleCloudStorageBuilder, Fault> {
    let builder = GoogleCloudStorageBuilder::new();
    let file = TokenFile { disk: host.disk.clone(), path: path.to_owned() };
    Ok(match file.token()? {
        Some(_) => builder.with_credentials(Arc::new(file)),
        None => builder.with_application_credentials(path),
    })
}

fn access_token(json: &[u8]) -> Option<String> {
    let document: Value = serde_json::from_slice(json).ok()?;
    document["access_token"]
        .as_str()
        .filter(|token| token.bytes().all(|byte| byte.is_ascii_graphic()))
        .map(str::to_owned)
}

impl TokenFile {
    fn token(&self) -> Result<Option<String>, Fault> {
        let unusable = |why: &dyn fmt::Display| Fault(format!("the credentials file {}: {why}", self.path));
        let bytes = self.disk.read(self.path.as_ref(), FILE_BYTES_MAX).map_err(|error| unusable(&error))?;
        Ok(access_token(&bytes.ok_or_else(|| unusable(&"it does not exist"))?))
    }
}

#[async_trait]
impl CredentialProvider for TokenFile {
    type Credential = GcpCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<GcpCredential>> {
        let failed = |why: String| object_store::Error::Generic { store: "GCS", source: why.into() };
        let token = self.token().map_err(|fault| failed(fault.0))?;
        Ok(Arc::new(GcpCredential {
            bearer: token.ok_or_else(|| failed(format!("{} has no access_token", self.path)))?,
        }))
    }
}

impl fmt::Debug for TokenFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.path)
    }
}
