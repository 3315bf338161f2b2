//! Tables without a catalog. A commit creates `metadata/vN.metadata.json` if that name is free.

use super::{Grant, Loaded, TableName};
use crate::error::{InFile, TableError};
use crate::format::fields::Field;
use crate::format::metadata::{DELETES_VERSIONS, Metadata, Properties, Update};
use crate::plan::planted::{Bug, active};
use crate::store::{AccessError, Folder, normal};
use bytes::Bytes;
use ottla_host::Host;
use ottla_objects::{Conditions, Put, StoreError};

/// The versions that stay, unless the table asks for more.
const VERSIONS_KEPT: u64 = 100;
/// The first bytes of a version, which have the table's UUID, the time and the snapshot.
const START_BYTES: usize = 256;
const HINT: &str = "metadata/version-hint.text";
/// The folder with an empty object for each table, because a store can only list all objects below a folder.
const NAMES: &str = ".tables";
/// The object by which nodes see that they share one lake.
const MARKER: &str = ".ottla-lake";

#[derive(Clone)]
pub(crate) struct PathCatalog {
    pub(crate) host: Host,
    pub(crate) lake: Folder,
}

#[derive(Clone, Default)]
pub(super) struct Version {
    number: u64,
    /// No lower version exists.
    oldest: u64,
    start: Vec<u8>,
}

/// The newest metadata file of a table.
pub(super) struct Newest {
    pub(super) path: String,
    pub(super) bytes: Bytes,
    version: Version,
}

fn version_path(folder: &Folder, number: u64) -> String {
    folder.path(&format!("metadata/v{number}.metadata.json"))
}

fn start_of(bytes: &[u8]) -> Vec<u8> {
    bytes[..bytes.len().min(START_BYTES)].to_vec()
}

/// Returns None for a missing object.
fn if_present<T>(result: Result<T, AccessError>) -> Result<Option<T>, AccessError> {
    match result {
        Err(AccessError { error: StoreError::Missing, .. }) => Ok(None),
        result => result.map(Some),
    }
}

async fn versions(folder: &Folder) -> Result<Vec<u64>, AccessError> {
    let number = |path: &String| path.rsplit_once("/metadata/v")?.1.strip_suffix(".metadata.json")?.parse().ok();
    Ok(folder.list("metadata", Some("v")).await?.iter().filter_map(number).collect())
}

impl PathCatalog {
    /// Returns the id of the lake, after a probe has shown that the store refuses to create an object twice.
    pub(crate) async fn marker(&self) -> Result<String, TableError> {
        let path = self.lake.path(MARKER);
        let new_id = |_| format!("{:016x}", self.host.chance.below("lake marker", u64::MAX)).into();
        let id = self.lake.read(&path, 0..64).await.unwrap_or_else(new_id);
        let probe = |store, key| async move { Conditions::probe(store, &key, id).await };
        let flaw = match self.lake.request("write", &path, probe).await? {
            // Another node may have created the marker first.
            Conditions::Honoured => return Ok(String::from_utf8_lossy(&self.lake.read(&path, 0..64).await?).into()),
            Conditions::Ignored => "ignores conditional writes (If-None-Match)".to_owned(),
            Conditions::Refused(why) => format!("refuses conditional writes (If-None-Match): {why}"),
        };
        Err(TableError::Refused(format!(
            "the store of {} {flaw}, so commits could overwrite each other; update it, or set ottla.lake.catalog.uri",
            self.lake.location()
        )))
    }

    /// Returns the tables that exist.
    pub(super) async fn tables(&self) -> Result<Vec<TableName>, TableError> {
        let mut tables = Vec::new();
        for path in self.lake.list(NAMES, None).await? {
            let mut parts = path.rsplit('/');
            let name =
                parts.next().zip(parts.next()).and_then(|(name, space)| TableName::parse(&format!("{space}.{name}")));
            let Some(name) = name else { continue };
            let folder = name.folder(&self.lake)?;
            if if_present(folder.read(&folder.path(HINT), 0..1).await)?.is_some() {
                tables.push(name);
            }
        }
        Ok(tables)
    }

    /// Reads the highest listed version. The hint may be behind it.
    pub(super) async fn newest(&self, name: &TableName) -> Result<Option<Newest>, TableError> {
        let folder = name.folder(&self.lake)?;
        let versions = versions(&folder).await?;
        let Some((&number, &oldest)) = versions.iter().max().zip(versions.iter().min()) else { return Ok(None) };
        let path = version_path(&folder, number);
        let bytes = folder.read_whole(&path).await?;
        Ok(Some(Newest { path, version: Version { number, oldest, start: start_of(&bytes) }, bytes }))
    }

    pub(super) async fn load(&self, name: &TableName) -> Result<Option<Loaded>, TableError> {
        let Some(Newest { path, bytes, version }) = self.newest(name).await? else { return Ok(None) };
        let metadata: Metadata = serde_json::from_slice(&bytes).in_file(&path)?;
        let folder = name.folder(&self.lake)?;
        if normal(&metadata.location) != folder.location() {
            return Err(TableError::Refused(format!(
                "the table in {} was written in {}, and Iceberg's paths are absolute; move it back, or delete it to fill a new table",
                folder.location(),
                metadata.location
            )));
        }
        Ok(Some(Loaded { metadata, folder, version, grant: Grant::default() }))
    }

    pub(super) async fn create(
        &self,
        name: &TableName,
        fields: &[Field],
        properties: &Properties,
    ) -> Result<Loaded, TableError> {
        let folder = name.folder(&self.lake)?;
        let mut random = [0; 16];
        self.host.chance.fill("table uuid", &mut random);
        let hex = format!("{:032x}", u128::from_be_bytes(random) & !(0xf << 76 | 3 << 62) | 4 << 76 | 2 << 62);
        let uuid = [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &hex[part]).join("-");
        let metadata = Metadata::new(&uuid, &folder.location(), fields, properties, self.host.clock.wall().0);
        let start = write_version(&folder, 1, &metadata).await?;
        // The name is also free if the table has deleted its first version long ago.
        if versions(&folder).await? != [1] {
            return Err(TableError::Conflict);
        }
        Ok(Loaded { metadata, folder, version: Version { number: 1, oldest: 1, start }, grant: Grant::default() })
    }

    pub(super) async fn repair(&self, name: &TableName, loaded: &Loaded) -> Result<(), TableError> {
        self.lake
            .write(&self.lake.path(&format!("{NAMES}/{}/{}", name.namespace, name.name)), "", Put::Replace)
            .await?;
        write_hint(&loaded.folder, loaded.version.number).await
    }

    pub(super) async fn commit(&self, base: &Loaded, update: &Update) -> Result<Loaded, TableError> {
        let folder = base.folder.clone();
        let metadata = base.metadata.updated(update, self.host.clock.wall().0);
        let number = base.version.number + 1;
        // This check keeps a dropped table from getting a version.
        check_present(base).await?;
        let start = write_version(&folder, number, &metadata).await?;
        // A former owner finds its name free again when that version has been deleted. Versions are deleted in ascending
        // order, so its base is then gone too.
        check_present(base).await?;
        write_hint(&folder, number).await?;
        let mut oldest = base.version.oldest;
        // The deletions follow each other, and a failed one is repeated after the next commit.
        while number - oldest >= versions_kept(&metadata) && folder.delete(&version_path(&folder, oldest)).await.is_ok()
        {
            oldest += 1;
        }
        Ok(Loaded { metadata, folder, version: Version { number, oldest, start }, grant: Grant::default() })
    }
}

fn versions_kept(metadata: &Metadata) -> u64 {
    let previous = metadata.number("write.metadata.previous-versions-max").map_or(0, i64::unsigned_abs);
    if metadata.forbids(DELETES_VERSIONS) { u64::MAX } else { VERSIONS_KEPT.max(previous + 1) }
}

async fn check_present(base: &Loaded) -> Result<(), TableError> {
    let path = version_path(&base.folder, base.version.number);
    let start = if_present(base.folder.read(&path, 0..START_BYTES as u64).await)?;
    let is_present = start.is_some_and(|start| start == base.version.start) || active(Bug::UncheckedVersion);
    if is_present { Ok(()) } else { Err(TableError::Conflict) }
}

/// Creates a version, and returns its first bytes.
async fn write_version(folder: &Folder, number: u64, metadata: &Metadata) -> Result<Vec<u8>, TableError> {
    let path = version_path(folder, number);
    let bytes = serde_json::to_vec(metadata).in_file(&path)?;
    let start = start_of(&bytes);
    match folder.write(&path, bytes, Put::Create).await {
        Ok(()) => Ok(start),
        // A directory is busy while another process creates an object in it.
        Err(AccessError { error: StoreError::Exists | StoreError::Busy, .. }) => Err(TableError::Conflict),
        Err(error) => Err(error.into()),
    }
}

async fn write_hint(folder: &Folder, number: u64) -> Result<(), TableError> {
    Ok(folder.write(&folder.path(HINT), number.to_string(), Put::Replace).await?)
}
