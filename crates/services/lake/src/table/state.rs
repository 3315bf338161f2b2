//! A table as its owner has last seen it, and the commits that change it.

use super::{Context, Job};
use crate::catalog::{Loaded, TableName};
use crate::columns::Layout;
use crate::error::{InFile, TableError};
use crate::format::bindings::{self, BINDINGS};
use crate::format::fields::{Field, parse_fields};
use crate::format::manifest::{self, Content, Entry, Status};
use crate::format::manifest_list::{self, ManifestFile};
use crate::format::metadata::{DELETES_VERSIONS, Metadata, Properties, Snapshot, Update};
use crate::format::partition::Partitioning;
use crate::format::progress::{OFFSETS, OFFSETS_BEFORE, Progress};
use crate::plan::commit::{self, Change, Manifest, Numbers};
use crate::plan::names::{self, Kind};
use crate::plan::spec;
use crate::records::{KEY_FIELDS, KeyFields};
use crate::store::Folder;
use ottla_objects::Put;
use std::sync::Arc;
use std::time::Duration;

/// The attempts of one commit while other processes commit too.
const ATTEMPTS_MAX: u32 = 10;
/// The pause between two of them is random, up to this time for each attempt so far.
const PAUSE_MS: u64 = 20;
/// The property with the sequence number of the last snapshot that has replaced a column.
pub(super) const RETYPED_AT: &str = "ottla.retyped-at";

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
    pub(super) key_fields: Arc<KeyFields>,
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
            None => {
                // The table is this cluster's before its first row, which a standby with the same lake could read first.
                let claim = Progress { cluster_id: context.cluster.id.clone(), ..Progress::default() };
                let claim = serde_json::to_string(&claim).in_file(OFFSETS)?;
                let properties = [(property.to_owned(), topic.to_owned()), (OFFSETS.to_owned(), claim)].into();
                context.catalog.create(&name, &fields, &properties).await?
            }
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
            key_fields: Arc::default(),
            manifests: Vec::new(),
            progress: Progress::default(),
        };
        table.take(loaded, Vec::new()).await?;
        context.catalog.repair(&table.name, &table.loaded).await?;
        if job.settings.is_maintained
            && context.catalog.is_foreign()
            && !table.metadata().properties.contains_key(DELETES_VERSIONS)
        {
            let properties = [(DELETES_VERSIONS.to_owned(), "true".to_owned())].into();
            table.update(&Update { properties, ..Update::default() }).await?;
        }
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

    /// Returns whether a rollback has brought back files with columns that were replaced since.
    pub(super) fn is_before_retyping(&self) -> bool {
        let numbers = self.metadata().current().zip(self.metadata().number(RETYPED_AT));
        numbers.is_some_and(|(head, retyped)| head.sequence_number < retyped)
            && self.layout.paths.iter().any(|path| !path.formers.is_empty())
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
        self.folder().path(&names::name(kind, &self.metadata().table_uuid, self.now_ms(), u128::from_le_bytes(random)))
    }

    pub(super) fn partitioning(&self, spec: i32) -> Result<Partitioning, TableError> {
        let former = |spec| spec::bind(spec, &Layout::new(parse_fields(self.metadata().schema_of(spec)).ok()?));
        let bound = self.metadata().spec(spec).and_then(|spec| spec::bind(spec, &self.layout).or_else(|| former(spec)));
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

    /// Replaces the keys that the catalog has handed out, before they expire.
    pub(super) async fn renew_keys(&mut self) -> Result<(), TableError> {
        if self.loaded.grant.renew_at_ms.is_some_and(|time| time <= self.now_ms()) {
            let found = self.context.catalog.load(&self.name).await?;
            check_same(&self.name, Some(&self.metadata().table_uuid), found.as_ref())?;
            let Loaded { folder, grant, .. } = found.ok_or(TableError::Conflict)?;
            self.loaded.folder = folder;
            self.loaded.grant = grant;
        }
        Ok(())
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
        let layout = self.layout_of(metadata)?;
        let key_fields =
            metadata.properties.get(KEY_FIELDS).map_or(Ok(KeyFields::default()), |text| serde_json::from_str(text));
        let key_fields = key_fields.in_file(&format!("{KEY_FIELDS} of {}", self.name))?;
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
        self.key_fields = key_fields.into();
        self.manifests = manifests;
        self.progress = progress;
        Ok(())
    }

    fn layout_of(&self, metadata: &Metadata) -> Result<Arc<Layout>, TableError> {
        let known = self.metadata();
        let text = metadata.properties.get(BINDINGS);
        if !self.layout.fields.is_empty()
            && metadata.schema() == known.schema()
            && text == known.properties.get(BINDINGS)
        {
            return Ok(self.layout.clone());
        }
        let mut fields = parse_fields(metadata.schema())?;
        bindings::apply(text.map_or("{}", String::as_str), &mut fields)
            .in_file(&format!("{BINDINGS} of {}", self.name))?;
        Ok(Layout::new(fields).into())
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
        // A new head would hide that the files must be rewritten first.
        if self.is_before_retyping() {
            return Err(TableError::Conflict);
        }
        self.commit_with(Update::default(), change, step).await
    }

    /// Commits such a snapshot together with an update.
    pub(super) async fn commit_with(
        &mut self,
        mut update: Update,
        change: &Change,
        step: Option<&Progress>,
    ) -> Result<(), TableError> {
        self.renew_keys().await?;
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
            schema_id: Some(
                update.schema.as_ref().map_or(self.metadata().current_schema_id, |_| self.metadata().next_schema_id()),
            ),
        };
        update.snapshot = Some(added);
        update.properties.extend(properties);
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
        let bytes = manifest::encode(entries, self.metadata().schema_of(&partitioning.spec), &partitioning);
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
