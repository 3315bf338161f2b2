//! Where tables lie: a directory or a bucket, and the paths by which readers know its objects.

use bytes::Bytes;
use ottla_guard::{Guard, TokenObject};
use ottla_host::Host;
use ottla_host::setting::{Fault, Setting};
use ottla_objects::{Key, LISTED_MAX, Location, Put, Store, StoreError, StoreSettings, whole};
use std::ops::Range;
use std::sync::Arc;

/// The setting with the folder of all tables.
pub(crate) const LOCATION: &str = "ottla.lake.location";
/// The settings by which buckets are reached.
pub(crate) const STORE_ROWS: &[Setting] = ottla_objects::store_rows!("ottla.lake.");
/// The most bytes of a metadata file or of a manifest.
const WHOLE_BYTES_MAX: u64 = 256 << 20;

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

/// Returns the settings with the keys that a catalog hands out, unless they have keys or there are none.
pub(crate) fn with_vended(own: &StoreSettings, configs: &[&serde_json::Value]) -> Option<StoreSettings> {
    let text = |name: &str| configs.iter().find_map(|config| config[name].as_str());
    let access_key = text("s3.access-key-id").filter(|_| own.get("s3.access.key.id").is_none())?;
    let vended = own
        .clone()
        .with("s3.access.key.id", Some(access_key))
        .with("s3.secret.access.key", text("s3.secret-access-key"))
        .with("s3.session.token", text("s3.session-token"))
        .or("s3.region", text("client.region").or_else(|| text("s3.region")))
        .or("s3.endpoint.url", text("s3.endpoint"));
    Some(vended)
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
    /// Makes the store of a URL or of an absolute path, without contacting it.
    pub(crate) fn open(host: &Host, location: &str, settings: &StoreSettings) -> Result<Folder, Fault> {
        let path = normal(location);
        if !path.starts_with('/') && !path.contains("://") {
            return Err(Fault(format!("{location} is neither an absolute path nor the URL of a bucket")));
        }
        let opened = Location::parse(&path, settings)?.open(host)?;
        Ok(Folder { prefix: opened.prefix, ..Folder::new(opened.store, &opened.root) })
    }

    /// Returns the place of a guard's token in this folder, or None if the name is too long.
    pub(crate) fn token_object(&self, name: &str) -> Option<TokenObject> {
        Some(TokenObject { store: self.store.clone(), key: Key::new(format!("{}{name}", self.prefix))? })
    }

    /// Returns this folder with a store that refuses changes unless the guard allows them.
    pub(crate) fn guarded(&self, guard: &Guard) -> Folder {
        Folder { store: guard.protect(self.store.clone()), ..self.clone() }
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
