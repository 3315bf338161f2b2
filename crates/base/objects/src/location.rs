//! Opens the store that a URL or a path names.

use crate::bucket::Bucket;
use crate::directory::Directory;
use crate::s3::S3Config;
use crate::settings::StoreSettings;
use crate::store::{Key, Store};
use ottla_host::Host;
use ottla_host::setting::Fault;
use std::fmt;
use std::sync::Arc;

/// A folder in a bucket, or a directory. `Display` gives its URL or absolute path, without a slash at the end.
#[derive(Clone)]
pub struct Location {
    kind: Kind,
    /// The URL of the bucket, or the directory.
    root: String,
    folder: Option<Key>,
    settings: StoreSettings,
}

#[derive(Clone)]
enum Kind {
    Directory,
    S3(Box<S3Config>),
    Gcs(String),
    Azure(String),
}

/// The store of a location.
#[derive(Clone)]
pub struct Opened {
    /// The whole bucket, or the directory.
    pub store: Arc<dyn Store>,
    /// Its URL or path, without a slash at the end.
    pub root: String,
    /// The beginning of the location's keys. It is empty or ends with a slash.
    pub prefix: String,
}

impl Location {
    /// Reads `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX`, `az://CONTAINER/PREFIX`,
    /// `abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PREFIX` or the path of a directory.
    ///
    /// # Errors
    /// The text is none of them, or the settings of an S3 bucket are incomplete.
    pub fn parse(text: &str, settings: &StoreSettings) -> Result<Location, Fault> {
        let name = settings.location_name();
        let unusable = || {
            Fault(format!(
                "{name}={text} is neither a directory nor s3://bucket/prefix, gs://bucket/prefix or az://container/prefix"
            ))
        };
        let mut settings = settings.clone();
        let (scheme, rest) = text.split_once("://").unwrap_or(("file", text));
        if scheme == "file" {
            let path = std::path::absolute(rest).map_err(|_| unusable())?;
            let root = path.to_str().map(|path| path.trim_end_matches('/')).filter(|path| !path.is_empty());
            return Ok(Location {
                kind: Kind::Directory,
                root: root.ok_or_else(unusable)?.to_owned(),
                folder: None,
                settings,
            });
        }
        let (bucket, folder) = rest.split_once('/').unwrap_or((rest, ""));
        let kind = match (scheme, bucket.split_once('@')) {
            ("s3", None) => Kind::S3(Box::new(S3Config::of(bucket, &settings)?)),
            ("gs", None) => Kind::Gcs(bucket.to_owned()),
            ("az", None) => Kind::Azure(bucket.to_owned()),
            ("abfss", Some((container, host))) => {
                settings = settings.with("azure.account.name", host.split('.').next());
                Kind::Azure(container.to_owned())
            }
            _ => return Err(unusable()),
        };
        let folder = Some(folder.trim_end_matches('/')).filter(|folder| !folder.is_empty());
        let folder = folder.map(|folder| Key::new(folder).ok_or_else(unusable)).transpose()?;
        Ok(Location { kind, root: format!("{scheme}://{bucket}"), folder, settings })
    }

    /// Makes the store without contacting it. A directory must exist when the store is used.
    ///
    /// # Errors
    /// A name, the endpoint or the credentials cannot be used.
    pub fn open(&self, host: &Host) -> Result<Opened, Fault> {
        let store: Arc<dyn Store> = match &self.kind {
            Kind::Directory => Arc::new(Directory::new(host, self.root.clone().into())),
            Kind::S3(config) => Arc::new(Bucket::s3(host, S3Config::clone(config))?),
            Kind::Gcs(bucket) => Arc::new(Bucket::gcs(host, bucket, &self.settings)?),
            Kind::Azure(container) => Arc::new(Bucket::azure(host, container, &self.settings)?),
        };
        let prefix = self.folder.as_ref().map(|folder| format!("{folder}/")).unwrap_or_default();
        Ok(Opened { store, root: self.root.clone(), prefix })
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.root)?;
        self.folder.iter().try_for_each(|folder| write!(f, "/{folder}"))
    }
}
