//! Selects store and layout from `remote.log.storage.manager.class.name` and the `rsm.config.*` settings.

mod rows;

use ottla_host::setting::{Fault, Setting, Settings, nearest};
use ottla_host::{CollectTree, Disk, Host};
use ottla_objects::cipher::{KeyPair, PairFiles};
use ottla_objects::s3::{Credentials, Keys, Provider, Proxy, S3Config, SettingNames};
use ottla_objects::{Bucket, Directory, Key, Location, PART_BYTES, Store, StoreSettings};
use rows::{
    ACCESS_KEY, BACKEND, BUCKET, CLOUD_ROWS, CONTAINER, DIR, ENDPOINT, GCS_BUCKET, KEY_FILE, PAIR_ID, PAIRS, PREFIX,
    PROVIDER, REGION, ROOT, Rows, SECRET_KEY, SOCKS_PROXY,
};
use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

const USUAL_PREFIX: &str = "rsm.config.";
const PLUGIN: &str = "io.aiven.kafka.tieredstorage.RemoteStorageManager";
const LOCAL: &str = "org.apache.kafka.server.log.remote.storage.LocalTieredStorage";
const S3_BACKEND: &str = "io.aiven.kafka.tieredstorage.storage.s3.S3Storage";
const GCS_BACKEND: &str = "io.aiven.kafka.tieredstorage.storage.gcs.GcsStorage";
const AZURE_BACKEND: &str = "io.aiven.kafka.tieredstorage.storage.azure.AzureBlobStorage";
const FILE_BACKEND: &str = "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage";
/// The class of each store, with the setting that names its place.
const BACKENDS: [(&str, &str); 4] =
    [(S3_BACKEND, BUCKET), (GCS_BACKEND, GCS_BUCKET), (AZURE_BACKEND, CONTAINER), (FILE_BACKEND, ROOT)];
const PROVIDER_PACKAGE: &str = "software.amazon.awssdk.auth.credentials.";
/// A request without progress for this long is repeated.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The size of the cache file if its setting is -1.
const CACHE_BYTES_MAX: u64 = 64 << 30;
/// Longest key prefix. The rest of a key has up to 360 bytes.
const PREFIX_BYTES_MAX: usize = 512;

/// The checked settings of the store. `Debug` shows none of them, because some are secret.
#[derive(Clone)]
pub struct StorageSettings {
    backend: Backend,
    /// Its key pairs are read when the store is opened.
    pairs: Vec<PairFiles>,
    /// Names under the prefix that have no row.
    unknown: Vec<String>,
    pub(super) layout: Layout,
    pub(super) upload_rate: Option<u64>,
    pub(super) cache_bytes: u64,
    pub(super) cache_dir: Option<PathBuf>,
}

#[derive(Clone)]
enum Backend {
    Directory(PathBuf),
    S3(Box<S3Config>),
    /// A bucket of Google or Azure.
    Cloud(Location),
}

/// Whose objects are read and written.
#[derive(Clone)]
pub(super) enum Layout {
    Plugin(PluginLayout),
    /// Those of Kafka's `LocalTieredStorage`.
    Local,
}

/// How new segments are written in the plug-in's layout. Each manifest says how its segment is read.
#[derive(Clone)]
pub(super) struct PluginLayout {
    pub(super) prefix: String,
    pub(super) chunk_bytes: u32,
    pub(super) compression: Compression,
    /// The id of the key pair, if segments are encrypted.
    pub(super) pair_id: Option<String>,
    pub(super) custom_fields: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Compression {
    Never,
    Always,
    UnlessCompressed,
}

impl StorageSettings {
    /// Returns all rows.
    pub fn rows() -> impl Iterator<Item = &'static Setting> {
        Rows::ROWS.iter().chain(CLOUD_ROWS.iter().filter(|row| !row.name.contains(".s3.")))
    }

    /// Reads the settings whose names begin with `prefix` (`remote.log.storage.manager.impl.prefix`).
    ///
    /// # Errors
    /// A value is invalid or refused, or no store is named.
    pub fn read(
        class_name: Option<&str>,
        prefix: &str,
        given: &BTreeMap<String, String>,
    ) -> Result<StorageSettings, Fault> {
        let renamed = |(name, value): (&String, &String)| {
            Some((format!("{USUAL_PREFIX}{}", name.strip_prefix(prefix)?), value.clone()))
        };
        let given = given.iter().filter_map(renamed).collect_tree();
        StorageSettings::read_usual(class_name, given).map_err(|fault| Fault(fault.0.replace(USUAL_PREFIX, prefix)))
    }

    fn read_usual(class_name: Option<&str>, mut given: BTreeMap<String, String>) -> Result<StorageSettings, Fault> {
        let rows = Rows::read(&given)?;
        let pairs = rows.pairs.iter().map(|id| PairFiles::take(PAIRS, id, &mut given)).collect::<Result<_, _>>()?;
        let (backend, layout) = match class_name.map(str::trim) {
            None | Some(PLUGIN) => (backend(&rows, &given)?, Layout::Plugin(plugin_layout(&rows)?)),
            Some(LOCAL) if rows.encrypts => {
                return Err(Fault(format!("LocalTieredStorage cannot encrypt; use {PLUGIN}")));
            }
            Some(LOCAL) => (Backend::Directory(rows.dir.clone().ok_or_else(|| missing(DIR))?), Layout::Local),
            Some(other) => {
                return Err(Fault(format!(
                    "remote.log.storage.manager.class.name is {other}, whose objects Ottla cannot read; keep this node on Kafka, or remove the setting if nothing was copied yet"
                )));
            }
        };
        let cache_bytes = match backend {
            // The page cache already keeps the files of a directory.
            Backend::Directory(_) => 0,
            Backend::S3(_) | Backend::Cloud(_) => u64::try_from(rows.cache_bytes).unwrap_or(CACHE_BYTES_MAX),
        };
        let unknown = given.into_keys().filter(|name| StorageSettings::rows().all(|row| row.name != name)).collect();
        Ok(StorageSettings {
            backend,
            pairs,
            unknown,
            layout,
            upload_rate: rows.upload_rate,
            cache_bytes,
            cache_dir: rows.cache_dir,
        })
    }

    /// Returns the bytes of each part of an upload, or 0 if the store takes pieces of any size.
    #[must_use]
    pub fn part_bytes(&self) -> usize {
        match &self.backend {
            Backend::Directory(_) => 0,
            Backend::S3(config) => config.part_bytes,
            Backend::Cloud(_) => PART_BYTES,
        }
    }

    /// Returns the bytes of one download. A request to S3 costs money and a round trip. In a directory only the bytes
    /// cost time, and the first record after a seek waits for all of them.
    pub(super) fn block_bytes(&self) -> u64 {
        match &self.backend {
            Backend::Directory(_) => 512 << 10,
            Backend::S3(_) | Backend::Cloud(_) => 4 << 20,
        }
    }

    /// Returns whether the store is an S3 bucket.
    #[must_use]
    pub fn is_bucket(&self) -> bool {
        matches!(self.backend, Backend::S3(_))
    }

    /// Returns the beginning of all object names.
    #[must_use]
    pub fn key_prefix(&self) -> &str {
        match &self.layout {
            Layout::Plugin(layout) => &layout.prefix,
            Layout::Local => "",
        }
    }

    /// Makes the store without contacting it.
    ///
    /// # Errors
    /// The endpoint, the credentials or the directory cannot be used.
    pub fn store(&self, host: &Host) -> Result<Arc<dyn Store>, Fault> {
        match (&self.backend, &self.layout) {
            (Backend::S3(config), _) => Ok(Arc::new(Bucket::s3(host, (**config).clone())?)),
            (Backend::Cloud(location), _) => Ok(location.open(host)?.store),
            (Backend::Directory(root), Layout::Plugin(_)) => Ok(Arc::new(Directory::new(host, root.clone()))),
            (Backend::Directory(root), Layout::Local) => {
                // `LocalTieredStorage` makes its directory, whereas the plug-in requires one.
                host.disk
                    .create_dir_durably(root)
                    .map_err(|error| Fault(format!("create {DIR} {}: {error}", root.display())))?;
                Ok(Arc::new(Directory::new(host, root.clone())))
            }
        }
    }

    /// Returns whether a cluster can be restored from the store.
    #[must_use]
    pub fn is_restorable(&self) -> bool {
        matches!(self.layout, Layout::Plugin(_))
    }

    /// Returns the id of the key pair for new objects, if they are encrypted.
    #[must_use]
    pub fn pair_id(&self) -> Option<&str> {
        let Layout::Plugin(layout) = &self.layout else { return None };
        layout.pair_id.as_deref()
    }

    /// Returns the URL of the bucket, or the path of the directory.
    #[must_use]
    pub fn root(&self) -> String {
        match &self.backend {
            Backend::Directory(path) => path.display().to_string(),
            Backend::S3(config) => format!("s3://{}", config.bucket),
            Backend::Cloud(location) => location.to_string(),
        }
    }

    /// Reads the key pairs.
    pub fn key_pairs(&self, disk: &dyn Disk) -> Result<Vec<KeyPair>, Fault> {
        self.pairs.iter().map(|files| files.read(disk)).collect()
    }

    pub(super) fn warn_of_unknown(&self) {
        for name in &self.unknown {
            match nearest(name, StorageSettings::rows().map(|row| row.name)) {
                Some(known) => tracing::warn!("the setting {name} is unknown and has no effect; did you mean {known}?"),
                None => tracing::warn!("the setting {name} is unknown and has no effect"),
            }
        }
    }
}

impl fmt::Debug for StorageSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StorageSettings").finish_non_exhaustive()
    }
}

fn missing(name: &str) -> Fault {
    Fault(format!("Missing required configuration \"{name}\" which has no default value."))
}

fn plugin_layout(rows: &Rows) -> Result<PluginLayout, Fault> {
    if rows.prefix.len() > PREFIX_BYTES_MAX || Key::new(format!("{}topic", rows.prefix)).is_none() {
        return Err(Fault(format!(
            "{PREFIX} must be a short relative path without empty parts, '.' or '..', such as cluster-1/"
        )));
    }
    let pair_id = rows.encrypts.then(|| rows.pair_id.clone().ok_or_else(|| missing(PAIR_ID))).transpose()?;
    if let Some(id) = pair_id.as_ref().filter(|id| !rows.pairs.contains(id)) {
        return Err(Fault(format!("{PAIR_ID} is {id}; add that id to {PAIRS}")));
    }
    let compression = match (rows.compresses, rows.spares_compressed) {
        (false, false) => Compression::Never,
        (true, false) => Compression::Always,
        (true, true) => Compression::UnlessCompressed,
        (false, true) => {
            return Err(Fault(
                "rsm.config.compression.enabled must be enabled if rsm.config.compression.heuristic.enabled is".into(),
            ));
        }
    };
    let custom_fields = rows.custom_fields.clone();
    Ok(PluginLayout { prefix: rows.prefix.clone(), chunk_bytes: rows.chunk_bytes, compression, pair_id, custom_fields })
}

fn backend(rows: &Rows, given: &BTreeMap<String, String>) -> Result<Backend, Fault> {
    let setting = place_setting(rows.backend.as_deref(), given)?;
    let place = given.get(setting).ok_or_else(|| missing(setting))?.trim();
    let scheme = match setting {
        ROOT => return Ok(Backend::Directory(place.into())),
        BUCKET => return Ok(Backend::S3(Box::new(s3(rows, place)?))),
        GCS_BUCKET => "gs",
        _ => "az",
    };
    if given.contains_key(SOCKS_PROXY) {
        return Err(Fault(format!(
            "{SOCKS_PROXY} names a SOCKS proxy, which is not built in; name an HTTP proxy in \
             rsm.config.storage.gcs.proxy.url or rsm.config.storage.azure.proxy.url"
        )));
    }
    if place.contains('/') {
        return Err(Fault(format!("{setting} is {place:?}; give only the name, and a folder in {PREFIX}")));
    }
    Location::parse(&format!("{scheme}://{place}"), &StoreSettings::read(CLOUD_ROWS, setting, given)?)
        .map(Backend::Cloud)
}

/// Returns the setting with the place of the store: that of the class, or else the only one that is set.
fn place_setting(class: Option<&str>, given: &BTreeMap<String, String>) -> Result<&'static str, Fault> {
    let fitting =
        BACKENDS.iter().filter(|(known, setting)| class.map_or(given.contains_key(*setting), |class| class == *known));
    match (&fitting.map(|(_, setting)| *setting).collect::<Vec<_>>()[..], class) {
        ([setting], _) => Ok(setting),
        ([one, other, ..], _) => Err(Fault(format!("{one} and {other} are both set; remove one of them"))),
        ([], None) => Err(Fault(format!(
            "tiered storage needs a store: set {BUCKET} and {REGION}, or {ROOT} for a directory, or {GCS_BUCKET} or {CONTAINER}"
        ))),
        ([], Some(other)) => Err(Fault(format!(
            "{BACKEND} is {other}, which is not built in; remove it, and set {ENDPOINT} to an S3-compatible interface of that store"
        ))),
    }
}

fn s3(rows: &Rows, bucket: &str) -> Result<S3Config, Fault> {
    let region = rows.region.clone().or_else(|| rows.endpoint.as_ref().map(|_| "us-east-1".to_owned()));
    Ok(S3Config {
        bucket: bucket.to_owned(),
        region: region.ok_or_else(|| missing(REGION))?,
        endpoint: rows.endpoint.clone(),
        path_style: rows.path_style,
        proxy: Proxy::of_setting(rows::PROXY, &rows.proxy).map_err(|error| Fault(error.to_string()))?,
        credentials: credentials(rows)?,
        storage_class: Some(rows.storage_class.clone()).filter(|class| class != "STANDARD"),
        part_bytes: rows.part_bytes,
        call_timeout: rows.call_timeout,
        attempt_timeout: rows.attempt_timeout,
        stall_timeout: STALL_TIMEOUT,
        names: SettingNames {
            bucket: BUCKET,
            region: REGION,
            endpoint: ENDPOINT,
            access_key: ACCESS_KEY,
            secret_key: SECRET_KEY,
        },
    })
}

fn credentials(rows: &Rows) -> Result<Credentials, Fault> {
    if rows.access_key.is_some() != rows.secret_key.is_some() {
        return Err(Fault(format!("{ACCESS_KEY} and {SECRET_KEY} must be set together")));
    }
    match (rows.access_key.clone().zip(rows.secret_key.clone()), &rows.key_file, &rows.provider) {
        (Some((id, secret)), None, None) => Ok(Credentials::Keys(Keys { id, secret, token: rows.token.clone() })),
        (None, Some(path), None) => Ok(Credentials::File(path.clone())),
        (None, None, class) => Ok(Credentials::of_process(providers(class.as_deref())?)),
        _ => Err(Fault(format!("set only one of {ACCESS_KEY}, {KEY_FILE} and {PROVIDER}"))),
    }
}

fn providers(class: Option<&str>) -> Result<&'static [Provider], Fault> {
    let Some(class) = class else { return Ok(Provider::ALL) };
    Ok(match class.strip_prefix(PROVIDER_PACKAGE) {
        Some("DefaultCredentialsProvider") => Provider::ALL,
        Some("EnvironmentVariableCredentialsProvider") => &[Provider::Environment],
        Some("WebIdentityTokenFileCredentialsProvider") => &[Provider::WebIdentity],
        Some("ProfileCredentialsProvider") => &[Provider::Profile],
        Some("ContainerCredentialsProvider") => &[Provider::Container],
        Some("InstanceProfileCredentialsProvider") => &[Provider::Instance],
        Some(_) | None => {
            return Err(Fault(format!(
                "{PROVIDER} is {class}, which is not built in; remove it, and write the keys to {KEY_FILE}"
            )));
        }
    })
}

#[cfg(test)]
mod tests;
