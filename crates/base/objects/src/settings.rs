//! The settings by which buckets are reached. Every user of a store has them under its own prefix.

use ottla_host::setting::{Fault, Setting};
use ottla_net::http::Proxy;
use std::collections::BTreeMap;
use std::time::Duration;

/// A request without progress for this long is repeated.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Bytes of each part of an upload.
pub const PART_BYTES: usize = 8 << 20;

/// Declares the rows of [`StoreSettings`] under a prefix: `const ROWS: &[Setting] = store_rows!("ottla.lake.");`.
#[macro_export]
macro_rules! store_rows {
    ($prefix:literal) => {{
        use ::ottla_host::setting::{Kind, Setting};
        &[
            Setting::new(concat!($prefix, "s3.region"), Kind::String, "").null()
                .doc("Region of the S3 bucket. It is `us-east-1` if only an endpoint is given, and otherwise `AWS_REGION`."),
            Setting::new(concat!($prefix, "s3.endpoint.url"), Kind::String, "").null()
                .doc("URL of the S3 server, if that is not Amazon's."),
            Setting::new(concat!($prefix, "s3.path.style.access.enabled"), Kind::Boolean, "").null()
                .doc("Whether the S3 bucket is named in the path instead of the host. By default it is if there is an endpoint."),
            Setting::new(concat!($prefix, "s3.proxy.url"), Kind::Password, "")
                .doc("HTTP proxy before S3, as `http://HOST:PORT` or `http://USER:PASSWORD@HOST:PORT`."),
            Setting::new(concat!($prefix, "s3.access.key.id"), Kind::Password, "").null()
                .doc("Access key for the S3 bucket. Without it, the keys are found as by the AWS SDK."),
            Setting::new(concat!($prefix, "s3.secret.access.key"), Kind::Password, "").null()
                .doc("Secret key for the S3 bucket."),
            Setting::new(concat!($prefix, "s3.session.token"), Kind::Password, "").null().low()
                .doc("Session token of temporary keys for the S3 bucket."),
            Setting::new(concat!($prefix, "gcs.endpoint.url"), Kind::String, "").null()
                .doc("URL of Google Cloud Storage, if that is not the public one."),
            Setting::new(concat!($prefix, "gcs.proxy.url"), Kind::Password, "")
                .doc("HTTP proxy before Google Cloud Storage, as `http://HOST:PORT` or `http://USER:PASSWORD@HOST:PORT`."),
            Setting::new(concat!($prefix, "gcs.credentials.json"), Kind::Password, "").null()
                .doc("Key of a Google service account, as JSON."),
            Setting::new(concat!($prefix, "gcs.credentials.path"), Kind::String, "").null()
                .doc("JSON file with the key of a Google service account, a user's login, or an `access_token` that another program renews."),
            Setting::new(concat!($prefix, "gcs.credentials.default"), Kind::Boolean, "").null()
                .doc("Whether Google's default credentials are used if no others are set; otherwise requests are anonymous. By default they are, unless the endpoint is on loopback."),
            Setting::new(concat!($prefix, "azure.account.name"), Kind::String, "").null()
                .doc("Storage account of the Azure container."),
            Setting::new(concat!($prefix, "azure.account.key"), Kind::Password, "").null()
                .doc("Key of the Azure account. Without a key or a SAS token, the application, workload identity or managed identity of the environment is used."),
            Setting::new(concat!($prefix, "azure.sas.token"), Kind::Password, "").null()
                .doc("Shared access signature for the Azure container."),
            Setting::new(concat!($prefix, "azure.connection.string"), Kind::Password, "").null()
                .doc("Connection string of the Azure account, in place of its name, key and endpoint."),
            Setting::new(concat!($prefix, "azure.endpoint.url"), Kind::String, "").null()
                .doc("URL of the Azure account's blobs, if that is not `https://ACCOUNT.blob.core.windows.net`."),
            Setting::new(concat!($prefix, "azure.proxy.url"), Kind::Password, "")
                .doc("HTTP proxy before Azure, as `http://HOST:PORT` or `http://USER:PASSWORD@HOST:PORT`."),
        ]
    }};
}

/// The checked values of the rows of [`store_rows`]. Its methods take names without the prefix, such as `s3.region`.
#[derive(Clone, PartialEq, Eq)]
pub struct StoreSettings {
    location_name: &'static str,
    /// It has the whole name of every row.
    values: BTreeMap<&'static str, Option<String>>,
}

impl StoreSettings {
    /// Reads the values of `rows`. Errors about the bucket will name the setting or flag `location_name`.
    ///
    /// # Errors
    /// A value is invalid.
    pub fn read(
        rows: &[Setting],
        location_name: &'static str,
        given: &BTreeMap<String, String>,
    ) -> Result<StoreSettings, Fault> {
        let mut values = BTreeMap::new();
        for row in rows {
            row.read(given)?;
            values.insert(
                row.name,
                given.get(row.name).map(|text| text.trim().to_owned()).filter(|text| !text.is_empty()),
            );
        }
        Ok(StoreSettings { location_name, values })
    }

    /// Returns a value.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.values[self.name(name)].as_deref()
    }

    /// Returns these settings with another value, if one is given.
    #[must_use]
    pub fn with(mut self, name: &str, value: Option<&str>) -> StoreSettings {
        if let Some(value) = value {
            self.values.insert(self.name(name), Some(value.to_owned()));
        }
        self
    }

    /// Returns these settings with a value, unless they have one.
    #[must_use]
    pub fn or(self, name: &str, value: Option<&str>) -> StoreSettings {
        if self.get(name).is_some() { self } else { self.with(name, value) }
    }

    /// Returns a name with its prefix.
    pub(crate) fn name(&self, name: &str) -> &'static str {
        self.values.keys().find(|whole| whole.ends_with(name)).expect("store_rows declares every name in use")
    }

    pub(crate) fn location_name(&self) -> &'static str {
        self.location_name
    }

    pub(crate) fn flag(&self, name: &str) -> Option<bool> {
        self.get(name).map(|text| text.eq_ignore_ascii_case("true"))
    }

    pub(crate) fn proxy(&self, name: &str) -> Result<Option<Proxy>, Fault> {
        Proxy::of_setting(self.name(name), self.get(name).unwrap_or_default()).map_err(|error| Fault(error.to_string()))
    }
}
