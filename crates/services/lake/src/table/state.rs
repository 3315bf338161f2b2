//! A table as its owner has last seen it, and the commits that change it.

use super::{Context, Job};
use crate::catalog::{Loaded, TableName};
use crate::columns::Layout;
use crate::error::{InFile, TableError};
use crate::format::fields::{Field, parse_fields};
use crate::format::manifest::{self, Content, Entry, Status};
use crate::format::manifest_list::{self, ManifestFile};
use crate::format::metadata::{Metadata, Properties, Snapshot, Update};
use crate::format::partition::Partitioning;
use crate::format::progress::{OFFSETS, OFFSETS_BEFORE, Progress};
use crate::plan::commit::{self, Change, Manifest, Numbers};
use crate::plan::names::{self, Kind};
use crate::plan::spec;
use crate::store::Folder;
use ottla_objects::Put;
use std::sync::Arc;
use std::time::Duration;

/// The attempts of one commit while other processes commit too.
const ATTEMPTS_MAX: u32 = 10;
/// The pause between two of them is random, up to this time for each attempt so far.
const PAUSE_MS: u64 = 20;

/// What makes a table that of a topic.
pub(super) struct Identity<'a> {
    pub(super) name: TableName,
    /// The property that has the topic's name.
    pub(super) property: &'static str,
    pub(super) job: &'a Job,
    /// The columns of a new table.
    pub(super) fields: Vec<Field>,
    /// The UUID that the table has had while this process has written it.
    pub(super) uuid: Option<&'a str>,
}

pub(super) struct Table {
    pub(super) context: Arc<Context>,
    pub(super) name: TableName,
    topic_id: String,
    loaded: Loaded,
    pub(super) layout: Arc<Layout>,
    manifests: Vec<Manifest>,
    pub(super) progress: Progress,
}

impl Table {
    /// Loads a table, or creates it.
    pub(super) async fn open(context: &Arc<Context>, identity: Identity<'_>) -> Result<Table, TableError> {
        let Identity { name, property, job, fields, uuid } = identity;
        let topic = &job.topic;
        context.confirm().await?;
        let found = context.catalog.load(&name).await?;
        check_same(&name, uuid, found.as_ref())?;
        let loaded = match found {
            Some(loaded) => loaded,
            None => context.catalog.create(&name, &fields, &[(property.to_owned(), topic.to_owned())].into()).await?,
        };
        if loaded.metadata.properties.get(property).is_none_or(|owner| owner != topic) {
            return Err(TableError::Refused(format!(
                "the table {name} exists, and its property {property} is not {topic}; set ottla.lake.table to another name"
            )));
        }
        let layout = Arc::new(Layout::new(Vec::new()));
        let mut table = Table {
            context: context.clone(),
            name,
            topic_id: job.topic_id.clone(),
            loaded: loaded.clone(),
            layout,
            manifests: Vec::new(),
            progress: Progress::default(),
        };
        table.take(loaded, Vec::new()).await?;
        context.catalog.repair(&table.name, &table.loaded).await?;
        Ok(table)
    }

    pub(super) fn metadata(&self) -> &Metadata {
        &self.loaded.metadata
    }

    pub(super) fn folder(&self) -> &Folder {
        &self.loaded.folder
    }

    pub(super) fn now_ms(&self) -> i64 {
        self.context.host.clock.wall().0
    }

    pub(super) fn head(&self) -> Option<i64> {
        self.metadata().current().map(|current| current.snapshot_id)
    }

    /// Returns whether `main` has only grown since it had this head.
    pub(super) fn descends_from(&self, head: Option<i64>) -> bool {
        head.is_none_or(|head| self.metadata().ancestors().any(|snapshot| snapshot.snapshot_id == head))
    }

    /// Returns the files of one kind that are in the table.
    pub(super) fn files(&self, content: Content) -> impl Iterator<Item = &Entry> {
        self.manifests
            .iter()
            .flat_map(|manifest| manifest.entries.iter())
            .filter(move |entry| entry.file.content == content)
    }

    pub(super) fn new_path(&self, kind: Kind) -> String {
        let mut random = [0; 16];
        self.context.host.chance.fill("lake file", &mut random);
        self.folder().path(&names::name(kind, self.now_ms(), u128::from_le_bytes(random)))
    }

    pub(super) fn partitioning(&self, spec: i32) -> Result<Partitioning, TableError> {
        let bound = self.metadata().spec(spec).and_then(|spec| spec::bind(spec, &self.layout));
        bound.ok_or_else(|| {
            TableError::Refused(format!(
                "another program has given {} the partition spec {spec}, which Ottla cannot write",
                self.name
            ))
        })
    }

    /// Loads the newest version.
    pub(super) async fn refresh(&mut self) -> Result<(), TableError> {
        let found = self.context.catalog.load(&self.name).await?;
        check_same(&self.name, Some(&self.metadata().table_uuid), found.as_ref())?;
        self.take(found.ok_or(TableError::Conflict)?, Vec::new()).await
    }

    /// Decides after a failed commit. Returns when another attempt may follow, with the table loaded again.
    pub(super) async fn prepare_retry(&mut self, error: TableError, attempts: &mut u32) -> Result<(), TableError> {
        *attempts += 1;
        if !matches!(error, TableError::Conflict) || *attempts >= ATTEMPTS_MAX {
            return Err(error);
        }
        let host = &self.context.host;
        host.sleep(Duration::from_millis(host.chance.below("lake retry", PAUSE_MS * u64::from(*attempts)))).await;
        self.refresh().await
    }

    /// Becomes a version. `written` are its manifests, if this process has just written them.
    async fn take(&mut self, loaded: Loaded, written: Vec<Manifest>) -> Result<(), TableError> {
        let metadata = &loaded.metadata;
        if metadata.format_version != 2 {
            let version = metadata.format_version;
            return Err(TableError::Refused(format!(
                "the table {} has the format version {version}, and Ottla writes 2",
                self.name
            )));
        }
        let is_same_schema = !self.layout.fields.is_empty() && metadata.schema() == self.metadata().schema();
        let layout =
            if is_same_schema { self.layout.clone() } else { Layout::new(parse_fields(metadata.schema())?).into() };
        let progress = metadata.progress().in_file(&format!("{OFFSETS} of {}", self.name))?;
        let progress = progress.claimed(&self.context.cluster, &self.topic_id).map_err(|other| {
            TableError::Refused(format!(
                "the table {} belongs to the cluster {other}; give this cluster another ottla.lake.namespace, or delete the table. \
                 If the topic was mirrored from there, set ottla.lake.former.cluster.id={other}",
                self.name
            ))
        })?;
        let mut manifests = written;
        if let Some(current) = metadata.current().filter(|_| manifests.is_empty()) {
            for file in read_list(&loaded.folder, current).await? {
                let entries = match self.manifests.iter().find(|known| known.file.path == file.path) {
                    Some(known) => known.entries.clone(),
                    None => read_manifest(&loaded.folder, &file).await?.into(),
                };
                manifests.push(Manifest { file, entries });
            }
        }
        self.loaded = loaded;
        self.layout = layout;
        self.manifests = manifests;
        self.progress = progress;
        Ok(())
    }

    /// Commits an update without a snapshot.
    pub(super) async fn update(&mut self, update: &Update) -> Result<(), TableError> {
        self.context.confirm().await?;
        let loaded = self.context.catalog.commit(&self.name, &self.loaded, update).await?;
        let is_same_head = loaded.metadata.current().map(|current| current.snapshot_id) == self.head();
        self.take(loaded, if is_same_head { self.manifests.clone() } else { Vec::new() }).await
    }

    /// Commits a snapshot with a change of files, and with the records of `step`.
    pub(super) async fn commit(&mut self, change: &Change, step: Option<&Progress>) -> Result<(), TableError> {
        let snapshot = self.context.host.chance.below("snapshot id", i64::MAX.cast_unsigned()).cast_signed().max(1);
        let numbers = Numbers { snapshot, sequence: self.metadata().last_sequence_number + 1 };
        let plan = commit::plan(&self.manifests, change, numbers);
        let mut progress = self.progress.clone();
        step.into_iter().for_each(|step| progress.advance(step));
        let offsets = serde_json::to_string(&progress).in_file(OFFSETS)?;
        let properties: Properties = [(OFFSETS.to_owned(), offsets)].into();
        let mut summary = commit::summary(change, &plan);
        summary.extend(properties.clone());
        if self.metadata().current().is_some_and(|parent| !parent.summary.contains_key(OFFSETS)) {
            summary.insert(OFFSETS_BEFORE.to_owned(), serde_json::to_string(&self.progress).in_file(OFFSETS)?);
        }
        let mut manifests = plan.kept;
        for (class, entries) in &plan.written {
            manifests.push(self.write_manifest(class.spec, entries, numbers).await?);
        }
        let manifest_list = self.new_path(Kind::ManifestList);
        let list = manifest_list::encode(manifests.iter().map(|manifest| &manifest.file), snapshot, numbers.sequence);
        self.folder().write(&manifest_list, list, Put::Replace).await?;
        let added = Snapshot {
            snapshot_id: snapshot,
            parent_snapshot_id: self.head(),
            sequence_number: numbers.sequence,
            // Readers refuse a history whose times go back.
            timestamp_ms: self.now_ms().max(self.metadata().last_updated_ms + 1),
            manifest_list,
            summary,
            schema_id: Some(self.metadata().current_schema_id),
        };
        let update = Update { snapshot: Some(added), properties, ..Update::default() };
        self.context.confirm().await?;
        let loaded = self.context.catalog.commit(&self.name, &self.loaded, &update).await?;
        let is_head = loaded.metadata.current().is_some_and(|current| current.snapshot_id == snapshot);
        self.take(loaded, if is_head { manifests } else { Vec::new() }).await
    }

    async fn write_manifest(&self, spec: i32, entries: &[Entry], numbers: Numbers) -> Result<Manifest, TableError> {
        let is_foreign =
            |entry: &&Entry| entry.file.content == Content::EqualityDeletes || !entry.file.path.ends_with(".parquet");
        if let Some(entry) = entries.iter().find(is_foreign) {
            return Err(TableError::file(
                &entry.file.path,
                "Ottla rewrites only manifests of Parquet files without equality deletes",
            ));
        }
        let partitioning = self.partitioning(spec)?;
        let bytes = manifest::encode(entries, self.metadata().schema(), &partitioning);
        let manifest = commit::describe(self.new_path(Kind::Manifest), bytes.len(), entries, &partitioning, numbers);
        self.folder().write(&manifest.file.path, bytes, Put::Replace).await?;
        Ok(manifest)
    }
}

fn check_same(name: &TableName, uuid: Option<&str>, found: Option<&Loaded>) -> Result<(), TableError> {
    if uuid.is_none_or(|uuid| found.is_some_and(|found| found.metadata.table_uuid == uuid)) {
        return Ok(());
    }
    Err(TableError::Refused(format!(
        "the table {name} was dropped or replaced; to fill a new one, turn ottla.lake.enable off and on, or restart the process"
    )))
}

pub(super) async fn read_list(folder: &Folder, snapshot: &Snapshot) -> Result<Vec<ManifestFile>, TableError> {
    manifest_list::decode(&folder.read_whole(&snapshot.manifest_list).await?).in_file(&snapshot.manifest_list)
}

/// Returns the files that a manifest keeps in the table.
pub(super) async fn read_manifest(folder: &Folder, file: &ManifestFile) -> Result<Vec<Entry>, TableError> {
    let mut entries = manifest::decode(&folder.read_whole(&file.path).await?, file).in_file(&file.path)?;
    entries.retain(|entry| entry.status != Status::Deleted);
    Ok(entries)
}
