//! Where tables lie: a directory or a bucket, and the paths by which readers know its objects.

use bytes::Bytes;
use ottla_host::setting::{Fault, Kind, Setting};
use ottla_host::{CollectTree, Host};
use ottla_objects::s3::{Credentials, Keys, Provider, Proxy, S3Config, SettingNames};
use ottla_objects::{Directory, Key, LISTED_MAX, Put, S3, Store, StoreError, whole};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// The setting with the folder of all tables.
pub(crate) const LOCATION: &str = "ottla.lake.location";
const NAMES: SettingNames = SettingNames {
    bucket: LOCATION,
    region: "ottla.lake.s3.region",
    endpoint: "ottla.lake.s3.endpoint.url",
    access_key: "ottla.lake.s3.access.key.id",
    secret_key: "ottla.lake.s3.secret.access.key",
};
const PROXY: &str = "ottla.lake.s3.proxy.url";
const PART_BYTES: usize = 8 << 20;
/// A request without progress for this long is repeated.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The most bytes of a metadata file or of a manifest.
const WHOLE_BYTES_MAX: u64 = 256 << 20;

ottla_host::settings! {
    /// How buckets are reached.
    #[derive(Clone)]
    pub(crate) struct S3Settings {
        region: Option<String> = Setting::new(NAMES.region, Kind::String, "").null()
            .doc("Region of the lake's bucket. It is `us-east-1` if only an endpoint is given."),
        endpoint: Option<String> = Setting::new(NAMES.endpoint, Kind::String, "").null()
            .doc("URL of the S3 server with the lake's bucket, if that is not Amazon's."),
        path_style: Option<bool> = Setting::new("ottla.lake.s3.path.style.access.enabled", Kind::Boolean, "").null()
            .doc("Whether the lake's bucket is named in the path instead of the host. By default it is if there is an endpoint."),
        proxy: String = Setting::new(PROXY, Kind::Password, "")
            .doc("HTTP proxy before the lake's bucket, as `http://HOST:PORT` or `http://USER:PASSWORD@HOST:PORT`."),
        access_key: Option<String> = Setting::new(NAMES.access_key, Kind::Password, "").null()
            .doc("Access key for the lake's bucket. Without it, the keys are found as by the AWS SDK."),
        secret_key: Option<String> = Setting::new(NAMES.secret_key, Kind::Password, "").null()
            .doc("Secret key for the lake's bucket."),
        session_token: Option<String> = Setting::new("ottla.lake.s3.session.token", Kind::Password, "").null().low()
            .doc("Session token of temporary keys for the lake's bucket."),
    }
}

/// A folder of a store.
#[derive(Clone)]
pub(crate) struct Folder {
    store: Arc<dyn Store>,
    /// The path of the store's root, with a slash at its end.
    root: String,
    /// The keys in the folder begin with this. It is empty or ends with a slash.
    prefix: String,
}

/// A request for an object that has failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{verb} {path}: {error}")]
pub(crate) struct AccessError {
    verb: &'static str,
    path: String,
    pub(crate) error: StoreError,
}

impl S3Settings {
    /// Returns these settings with the keys that a catalog hands out, unless they have keys or there are none.
    pub(crate) fn with_vended(&self, configs: &[&serde_json::Value]) -> Option<S3Settings> {
        let text = |name: &str| configs.iter().find_map(|config| config[name].as_str()).map(str::to_owned);
        Some(S3Settings {
            access_key: Some(text("s3.access-key-id").filter(|_| self.access_key.is_none())?),
            secret_key: text("s3.secret-access-key"),
            session_token: text("s3.session-token"),
            region: self.region.clone().or_else(|| text("client.region")).or_else(|| text("s3.region")),
            endpoint: self.endpoint.clone().or_else(|| text("s3.endpoint")),
            path_style: self.path_style,
            proxy: self.proxy.clone(),
        })
    }

    /// Returns these settings with another region, if one is given.
    pub(crate) fn in_region(&self, region: Option<String>) -> S3Settings {
        S3Settings { region: region.or_else(|| self.region.clone()), ..self.clone() }
    }

    /// Returns the settings of a bucket.
    pub(crate) fn config(&self, bucket: &str) -> Result<S3Config, Fault> {
        let region = self.region.clone().or_else(|| self.endpoint.as_ref().map(|_| "us-east-1".to_owned()));
        let credentials = match (self.access_key.clone(), self.secret_key.clone()) {
            (Some(id), Some(secret)) => Credentials::Keys(Keys { id, secret, token: self.session_token.clone() }),
            (None, None) => chain(Provider::ALL),
            _ => return Err(Fault(format!("{} and {} must be set together", NAMES.access_key, NAMES.secret_key))),
        };
        Ok(S3Config {
            bucket: bucket.to_owned(),
            region: region.ok_or_else(|| {
                Fault(format!("set {} or {}, because the region is unknown", NAMES.region, NAMES.endpoint))
            })?,
            endpoint: self.endpoint.clone(),
            path_style: self.path_style,
            proxy: Proxy::of_setting(PROXY, &self.proxy).map_err(|error| Fault(error.to_string()))?,
            credentials,
            storage_class: None,
            part_bytes: PART_BYTES,
            call_timeout: None,
            attempt_timeout: None,
            stall_timeout: STALL_TIMEOUT,
            names: NAMES,
        })
    }
}

/// Returns the keys of the first provider that the environment of the process selects.
pub(crate) fn chain(providers: &'static [Provider]) -> Credentials {
    let variables =
        std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    Credentials::Chain { providers, environment: variables.collect_tree() }
}

/// Returns a path in the one spelling that Ottla writes: `s3://bucket/key` or `/path`.
pub(crate) fn normal(path: &str) -> String {
    match path.split_once(':') {
        Some(("s3a" | "s3n", rest)) => format!("s3:{rest}"),
        Some(("file", rest)) => format!("/{}", rest.trim_start_matches('/')),
        Some(_) | None => path.to_owned(),
    }
}

impl Folder {
    /// Makes the store of `s3://bucket/prefix` or of an absolute path, without contacting it.
    pub(crate) fn open(host: &Host, location: &str, s3: &S3Settings) -> Result<Folder, Fault> {
        let path = normal(location.trim_end_matches('/'));
        if path.starts_with('/') {
            return Ok(Folder::new(Arc::new(Directory::new(host, path.clone().into())), &path));
        }
        let unusable = || Fault(format!("{location} is neither a directory nor s3://bucket/prefix"));
        let bucket = path.strip_prefix("s3://").and_then(|rest| rest.split('/').next()).ok_or_else(unusable)?;
        let store = S3::new(host, s3.config(bucket)?).map_err(|error| Fault(error.to_string()))?;
        Folder::new(Arc::new(store), &format!("s3://{bucket}")).at(&path).ok_or_else(unusable)
    }

    /// Returns the root of a store, whose path is `root`.
    pub(crate) fn new(store: Arc<dyn Store>, root: &str) -> Folder {
        Folder { store, root: format!("{root}/"), prefix: String::new() }
    }

    /// Returns another folder of this store, or None if the path lies outside of it.
    pub(crate) fn at(&self, path: &str) -> Option<Folder> {
        let prefix = format!("{}/", normal(path).trim_end_matches('/')).strip_prefix(&self.root)?.to_owned();
        Key::new(format!("{prefix}data")).map(|_| Folder { prefix, ..self.clone() })
    }

    /// Returns the path of this folder.
    pub(crate) fn location(&self) -> String {
        self.path("").trim_end_matches('/').to_owned()
    }

    /// Returns the path of an object in this folder.
    pub(crate) fn path(&self, name: &str) -> String {
        format!("{}{}{name}", self.root, self.prefix)
    }

    /// Runs a request for the object with a path.
    pub(crate) async fn request<'a, T, F>(
        &'a self,
        verb: &'static str,
        path: &str,
        send: impl FnOnce(&'a dyn Store, Key) -> F,
    ) -> Result<T, AccessError>
    where
        F: Future<Output = Result<T, StoreError>>,
    {
        let result = match normal(path).strip_prefix(&self.root).and_then(Key::new) {
            Some(key) => send(&*self.store, key).await,
            None => Err(StoreError::Refused(format!("it lies outside of {}", self.root))),
        };
        result.map_err(|error| AccessError { verb, path: path.to_owned(), error })
    }

    pub(crate) async fn read(&self, path: &str, range: Range<u64>) -> Result<Bytes, AccessError> {
        self.request("read", path, |store, key| async move { store.get(&key, range).await }).await
    }

    pub(crate) async fn read_whole(&self, path: &str) -> Result<Bytes, AccessError> {
        self.read(path, 0..WHOLE_BYTES_MAX).await
    }

    pub(crate) async fn write(&self, path: &str, bytes: impl Into<Bytes>, how: Put) -> Result<(), AccessError> {
        let parts = whole(bytes.into());
        self.request("write", path, |store, key| async move { store.put(&key, parts, how).await }).await
    }

    pub(crate) async fn delete(&self, path: &str) -> Result<(), AccessError> {
        self.request("delete", path, |store, key| async move { store.delete(&key).await }).await
    }

    /// Returns the paths of the objects in a subfolder. With `after`, only those whose names follow it.
    pub(crate) async fn list(&self, name: &str, after: Option<&str>) -> Result<Vec<String>, AccessError> {
        let all = |_, folder: Key| {
            let mut after = after.and_then(|after| Key::new(format!("{folder}/{after}")));
            async move {
                let mut paths = Vec::new();
                loop {
                    let page = self.store.list(Some(&folder), after.as_ref()).await?;
                    paths.extend(page.iter().map(|listed| format!("{}{}", self.root, listed.key)));
                    if page.len() < LISTED_MAX {
                        return Ok(paths);
                    }
                    after = page.last().map(|listed| listed.key.clone());
                }
            }
        };
        self.request("list", &self.path(name), all).await
    }
}
