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

/// How the hosts of storage accounts end in each cloud of Azure.
const AZURE_CLOUDS: [&str; 3] = ["core.windows.net", "core.chinacloudapi.cn", "core.usgovcloudapi.net"];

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
                settings = azure_account(settings, host)?;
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

/// Returns the settings for the host of an `abfss` URL. Credentials go only to a cloud of Azure or to a configured endpoint.
fn azure_account(settings: StoreSettings, host: &str) -> Result<StoreSettings, Fault> {
    const ENDPOINT: &str = "azure.endpoint.url";
    let account = host.split('.').next().unwrap_or_default();
    let is_configured = [ENDPOINT, "azure.connection.string"].iter().any(|name| settings.get(name).is_some());
    let settings = settings.with("azure.account.name", Some(account));
    if is_configured || host == account {
        return Ok(settings);
    }
    let cloud = AZURE_CLOUDS.iter().find(|cloud| host.strip_suffix(*cloud).is_some_and(|rest| rest.ends_with('.')));
    let cloud =
        cloud.ok_or_else(|| Fault(format!("{host} is in no cloud of Azure; set {}", settings.name(ENDPOINT))))?;
    Ok(settings.with(ENDPOINT, Some(&format!("https://{account}.blob.{cloud}"))))
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.root)?;
        self.folder.iter().try_for_each(|folder| write!(f, "/{folder}"))
    }
}

#[cfg(test)]
mod tests {
    use super::{Location, StoreSettings};
    use ottla_host::setting::Setting;

    const ROWS: &[Setting] = crate::store_rows!("a.");

    #[test]
    fn abfss_stays_in_the_cloud_of_its_host() {
        let settings = StoreSettings::read(ROWS, "a.location", &Default::default()).unwrap();
        let endpoint = |host| {
            let location = Location::parse(&format!("abfss://c@{host}/p"), &settings).ok()?;
            location.settings.get("azure.endpoint.url").map(str::to_owned)
        };
        assert_eq!(endpoint("one.dfs.core.chinacloudapi.cn").unwrap(), "https://one.blob.core.chinacloudapi.cn");
        assert_eq!(endpoint("one.dfs.core.windows.net").unwrap(), "https://one.blob.core.windows.net");
        assert_eq!(endpoint("one.dfs.example.com"), None);
    }
}
