//! Takes the records of a topic, and commits them to its table. After an error the writer is dropped.

mod errors;

use super::deletes::Deletes;
use super::garbage::Garbage;
use super::index::{Index, Origin};
use super::recreated::check_new_topic;
use super::staging::Staging;
use super::state::{Identity, Table};
use super::tidy;
use super::upserts::Upserts;
use super::{Context, Job};
use crate::columns::{Tape, VALUE, kafka_fields};
use crate::error::TableError;
use crate::format::manifest::Content;
use crate::format::metadata::Update;
use crate::format::progress::Next;
use crate::records::{Action, Choice, Decoder, Input, Key, LateSchemas, Refusal, placeholders};
use crate::settings::{Format, Mode, TableSettings, name_of};
use ottla_balance::table_report::TableContents;
use ottla_connector::data::Schema;
use ottla_host::skips::{RecentSkips, SkipShare};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// About the memory of a changed key.
const KEY_BYTES: usize = 96;
/// The most schemas whose columns are known to exist.
const DECLARED_MAX: usize = 64;
const WORKER_SECRETS: &str = "the topic has the settings of a Connect worker, and a table would show their passwords; set \
    ottla.lake.enable=false on the topic, or leave it out of ottla.lake.topics, and delete the table";
const LACKS_DELETES: &str = "the table may have rows that were deleted, because the topic was compacted while the table was \
    behind by more than delete.retention.ms; set ottla.lake.table to fill a new table";

/// What an owner keeps from one writer to the next.
#[derive(Default)]
pub(crate) struct Caches {
    uuid: Option<String>,
    /// The offset of the last bad record of each partition that was logged.
    logged: BTreeMap<i32, i64>,
    skips: RecentSkips,
    /// The columns that could not be replaced.
    kept_types: BTreeSet<i32>,
    index: Index,
    deletes: Deletes,
    garbage: Garbage,
    garbage_of_errors: Garbage,
    pub(crate) late_schemas: LateSchemas,
}

pub(crate) struct Writer<'a> {
    job: &'a Job,
    caches: &'a mut Caches,
    pub(super) rows: Staging,
    /// The errors table, once it is needed.
    errors: Option<Box<Staging>>,
    decoder: Decoder,
    /// None until a record with a value has been seen.
    choice: Option<Choice>,
    upserts: Upserts,
    declared: Vec<Arc<Schema>>,
    /// The schemas of keys whose fields the table has.
    key_schemas: Vec<Arc<Schema>>,
    /// The time of the table's last commit before this writer began.
    pub(crate) resumed_from_ms: Option<i64>,
    tape: Tape,
    /// This writer's part of [`Context::buffered`].
    buffered: usize,
}

impl<'a> Writer<'a> {
    pub(crate) async fn open(
        context: &Arc<Context>,
        job: &'a Job,
        caches: &'a mut Caches,
    ) -> Result<Writer<'a>, TableError> {
        let name = job.settings.name.clone();
        let identity =
            Identity { name, property: "ottla.topic", job, fields: kafka_fields(), uuid: caches.uuid.as_deref() };
        let table = Table::open(context, identity).await?;
        caches.uuid = Some(table.metadata().table_uuid.clone());
        let choice = Choice::stored(&table.metadata().properties, &job.settings)?;
        check_new_topic(&table, job, choice)?;
        let late = job.is_copy.then_some(&caches.late_schemas);
        let decoder = Decoder::new(&context.host, &job.topic, context.registry.as_ref(), late)?;
        let mut writer = Writer {
            job,
            caches,
            resumed_from_ms: table.metadata().current().map(|current| current.timestamp_ms),
            rows: Staging::new(table, &job.topic_id, &job.settings.shaping),
            key_schemas: Vec::new(),
            errors: None,
            decoder,
            choice,
            upserts: Upserts::default(),
            declared: Vec::new(),
            tape: Tape::default(),
            buffered: 0,
        };
        writer.rows.builder.keep_types(&writer.caches.kept_types);
        if let Some(choice) = choice {
            writer.store(choice).await?;
            // Changed settings of columns take effect without a record.
            Box::pin(writer.write_files()).await?;
        }
        if job.writer == 0 {
            writer.errors = Box::pin(errors::open_existing(context, job)).await?;
        }
        Ok(writer)
    }

    /// Returns where reading goes on in a partition, or None if the table has nothing of it.
    pub(crate) fn position(&self, partition: i32) -> Option<Next> {
        self.rows.step.partitions.get(&partition).copied().or_else(|| self.committed(partition))
    }

    pub(crate) fn committed(&self, partition: i32) -> Option<Next> {
        self.rows.base.next(&self.job.topic_id, partition)
    }

    /// Moves on in a partition without records. `lost` offsets were deleted before they were read.
    pub(crate) fn skip_to(&mut self, partition: i32, next: Next, lost: u64) {
        self.rows.step.partitions.insert(partition, next);
        self.rows.step.lost_offsets += lost;
    }

    /// Returns whether a tombstone that the table misses is news.
    pub(crate) fn needs_tombstones(&self) -> bool {
        self.is_upsert() && !self.rows.base.may_lack_deletes && !self.rows.step.may_lack_deletes
    }

    /// Lets the next commit say that compaction may have removed tombstones before they were read.
    pub(crate) fn miss_tombstones(&mut self) {
        tracing::error!("{}: {LACKS_DELETES}", self.job.settings.name);
        self.rows.step.may_lack_deletes = true;
    }

    /// Takes records of one partition.
    pub(crate) async fn take(&mut self, records: &[Input<'_>]) -> Result<(), TableError> {
        let choice = match self.choice {
            Some(choice) => choice,
            None => Box::pin(self.choose(records)).await?,
        };
        let mut skipped = 0;
        let mut taken = 0;
        let mut outcome = Ok(());
        for record in records {
            if !self.job.is_named && self.job.tombstone_ms.is_some() && record.has_worker_secrets() {
                return Err(TableError::Refused(WORKER_SECRETS.to_owned()));
            }
            let added = match self.decoder.key(choice, record).await {
                Ok(key) => {
                    if let Some(schema) = self.new_key_schema(key.as_ref()).filter(|_| choice.mode == Mode::Upsert) {
                        Box::pin(self.learn_key(schema, &records[..taken])).await?;
                    }
                    self.add_row(choice, record, key.as_ref().map(|key| &*key.bytes)).await
                }
                Err(refusal) => Err(refusal),
            };
            outcome = match added {
                Ok(()) => Ok(()),
                Err(Refusal::Bad(why)) => {
                    skipped += 1;
                    Box::pin(self.add_error(record, &why)).await
                }
                Err(Refusal::Unavailable(why)) => Err(TableError::Unavailable(why)),
            };
            if outcome.is_err() {
                break;
            }
            taken += 1;
            // Few bytes of records can be many bytes of nulls.
            if self.rows.builder.size() >= 2 * self.rows.table.context.group_bytes() {
                Box::pin(self.flush()).await?;
            }
        }
        self.caches.skips.add(self.rows.table.now_ms(), SkipShare { read: taken as u64, skipped });
        self.decoder.forget_unknown_ids();
        self.pass(&records[..taken]);
        if outcome.is_err() || self.choice.is_none() {
            // The records before one that stops the table are in the table.
            Box::pin(self.commit()).await?;
        }
        outcome?;
        Box::pin(self.keep_budget()).await
    }

    fn pass(&mut self, taken: &[Input<'_>]) {
        if let Some(last) = taken.last() {
            self.skip_to(last.partition, Next { offset: last.offset + 1, epoch: last.epoch }, 0);
        }
    }

    fn new_key_schema(&self, key: Option<&Key<'_>>) -> Option<Arc<Schema>> {
        key?.schema.as_ref().filter(|schema| !self.key_schemas.contains(schema)).cloned()
    }

    /// Adds the fields of a key's schema to the table, after a commit of the records that were `taken` before that key.
    async fn learn_key(&mut self, schema: Arc<Schema>, taken: &[Input<'_>]) -> Result<(), TableError> {
        let fields = self.rows.key_fields.with(&schema);
        if fields != *self.rows.key_fields {
            self.pass(taken);
            self.commit().await?;
            self.rows.store_key_fields(fields).await?;
        }
        self.key_schemas.insert(0, schema);
        self.key_schemas.truncate(DECLARED_MAX);
        Ok(())
    }

    /// Records under a provisional choice are committed at once, and the choice is not stored.
    async fn choose(&mut self, records: &[Input<'_>]) -> Result<Choice, TableError> {
        let choice =
            Choice::of(records, &mut self.decoder, &self.job.settings, self.job.tombstone_ms.is_some()).await?;
        if !choice.is_provisional {
            self.store(choice).await?;
            self.choice = Some(choice);
        }
        Ok(choice)
    }

    async fn store(&mut self, choice: Choice) -> Result<(), TableError> {
        if choice.mode == Mode::Upsert && self.job.settings.writers > 1 {
            return Err(TableError::Refused("an upsert table has one writer; set ottla.lake.writers=1".to_owned()));
        }
        let properties = choice.properties();
        let stored = &self.rows.table.metadata().properties;
        if properties.iter().all(|(name, value)| stored.get(name) == Some(value)) {
            return Ok(());
        }
        self.rows.table.update(&Update { properties, ..Update::default() }).await
    }

    async fn add_row(&mut self, choice: Choice, record: &Input<'_>, key: Option<&[u8]>) -> Result<(), Refusal> {
        self.tape.clear();
        let decoded = self.decoder.value(choice.format, record, &mut self.tape).await?;
        let of_registry = decoded.as_ref().filter(|_| choice.format == Format::Registry);
        let value = match of_registry.and_then(|decoded| Some((decoded.root, decoded.schema.as_ref()?))) {
            Some((root, schema)) if self.decoder.is_plain_json(record) => {
                Some(self.tape.conformed(root, schema, &self.job.settings.shaping))
            }
            Some(_) | None => decoded.as_ref().map(|decoded| decoded.root),
        };
        let row = if choice.mode == Mode::Upsert {
            let action = Action::of(&mut self.tape, value)?;
            let Some(row) = self.apply(action, key, record)? else { return Ok(()) };
            Some(row)
        } else {
            value.map(|value| self.shape(value)).transpose()?
        };
        let own = record.add_to(&mut self.tape, key, of_registry.and_then(|decoded| decoded.type_name()));
        if let Some(schema) = decoded.and_then(|decoded| decoded.schema) {
            self.declare(schema, choice.mode);
        }
        match row {
            Some(row) => self.rows.builder.push(&mut self.tape, &[row, own]),
            None => self.rows.builder.push(&mut self.tape, &[own]),
        }
        Ok(())
    }

    /// Returns a value as a struct whose fields have their fixed types.
    fn shape(&mut self, value: usize) -> Result<usize, Refusal> {
        let row = self.tape.as_struct(value, VALUE);
        self.job.settings.shaping.apply(&mut self.tape, row).map_or(Ok(row), |why| Err(Refusal::Bad(why)))
    }

    /// Notes a change to an upsert table. Returns the struct that becomes the next row, if there is one.
    fn apply(&mut self, action: Action, key: Option<&[u8]>, record: &Input<'_>) -> Result<Option<usize>, Refusal> {
        let bad = |why: &str| Err(Refusal::Bad(why.to_owned()));
        let origin = Origin { partition: record.partition, timestamp: record.timestamp };
        match (action, key.map(|key| self.rows.key_fields.hash(key))) {
            // The table has no rows before its first choice.
            (Action::Truncate, _) if self.choice.is_none() && self.job.partitions == 1 => {}
            (Action::Truncate, _) if self.job.partitions == 1 => self.upserts.truncate(),
            (Action::Truncate, _) => return bad("a truncate has no order among the changes of several partitions"),
            (_, None) => return bad("the record has no key, and the table has a row for each key"),
            (_, Some(key)) if self.upserts.is_outdated(key, origin) => {}
            (Action::Delete, Some(key)) => self.upserts.delete(key, origin),
            (Action::Put(value), Some(key)) => {
                let unchanged = placeholders(&self.tape, value, record);
                let row = self.shape(value)?;
                self.upserts.put(key, origin, unchanged);
                return Ok(Some(row));
            }
        }
        Ok(None)
    }

    /// Makes the columns of a schema, also those that are null in all records so far.
    fn declare(&mut self, schema: Arc<Schema>, mode: Mode) {
        if self.declared.iter().any(|known| Arc::ptr_eq(known, &schema)) {
            return;
        }
        let field = |name: &str| schema.fields().iter().find(|field| &*field.name == name).map(|field| &field.schema);
        let is_envelope = mode == Mode::Upsert && field("op").and(field("source")).is_some();
        self.rows
            .builder
            .declare(field("after").filter(|_| is_envelope).unwrap_or(&schema), &self.job.settings.shaping);
        self.declared.insert(0, schema);
        self.declared.truncate(DECLARED_MAX);
    }

    /// Writes a file if the rows fill a row group, or if the tables together have used their memory and this one has more
    /// than its part. Changed keys leave the memory only with a commit.
    async fn keep_budget(&mut self) -> Result<(), TableError> {
        let context = self.rows.table.context.clone();
        let keys = self.upserts.len() * KEY_BYTES;
        let columns = self.rows.builder.size() + self.errors.as_ref().map_or(0, |errors| errors.builder.size());
        let all = self.count_buffered(keys + columns);
        let is_over = all > context.memory_bytes / 2 && keys + columns >= all / context.tables.load(Relaxed).max(1);
        if keys > context.memory_bytes / 4 || (is_over && keys > columns) {
            self.commit().await?;
        } else if is_over || columns >= context.group_bytes() {
            self.flush().await?;
        }
        Ok(())
    }

    /// Returns the bytes of all tables.
    fn count_buffered(&mut self, bytes: usize) -> usize {
        let added = bytes.wrapping_sub(std::mem::replace(&mut self.buffered, bytes));
        self.rows.table.context.buffered.fetch_add(added, Relaxed).wrapping_add(added)
    }

    /// Writes the rows to files. If a column cannot be replaced, the next writer gives the field a sibling column.
    pub(super) async fn flush(&mut self) -> Result<(), TableError> {
        match self.write_files().await {
            Err(TableError::Unconvertible { id, column, why }) if self.caches.kept_types.insert(id) => {
                tracing::warn!("the column {column} of {} keeps its type, because {why}", self.job.settings.name);
                Err(TableError::Conflict)
            }
            outcome => outcome,
        }
    }

    async fn write_files(&mut self) -> Result<(), TableError> {
        if let Some(errors) = &mut self.errors {
            errors.flush(&[]).await?;
        }
        let terms = &self.job.settings.terms;
        match self.is_upsert() {
            true => self.upserts.flush(&mut self.rows, terms, &mut self.caches.index, &mut self.caches.deletes).await?,
            false => self.rows.flush(terms).await?,
        }
        self.count_buffered(self.upserts.len() * KEY_BYTES);
        Ok(())
    }

    fn is_upsert(&self) -> bool {
        self.choice.map_or(self.upserts.len() > 0, |choice| choice.mode == Mode::Upsert)
    }

    /// Commits all that was taken.
    pub(crate) async fn commit(&mut self) -> Result<(), TableError> {
        if self.rows.step.partitions.is_empty() {
            return Ok(());
        }
        Box::pin(self.flush()).await?;
        if let Some(errors) = self.errors.as_mut().filter(|errors| !errors.files.is_empty()) {
            Box::pin(errors.append()).await?;
        }
        if self.is_upsert() {
            let upserts = std::mem::take(&mut self.upserts);
            Box::pin(upserts.commit(&mut self.rows, &mut self.caches.index, &mut self.caches.deletes)).await?;
        } else {
            Box::pin(self.rows.append()).await?;
        }
        self.count_buffered(0);
        Ok(())
    }

    /// Loads the table again, and fails if another program has rolled it back or dropped it.
    pub(crate) async fn check(&mut self) -> Result<(), TableError> {
        self.rows.table.refresh().await?;
        let table = &self.rows.table;
        let is_same = |partition| table.progress.next(&self.job.topic_id, partition) == self.committed(partition);
        if self.job.share().all(is_same) && !table.is_before_retyping() { Ok(()) } else { Err(TableError::Conflict) }
    }

    /// Does one round of maintenance. Returns whether another one may find work. After an error the writer can go on.
    pub(crate) async fn tidy(&mut self) -> Result<bool, TableError> {
        let settings = &self.job.settings;
        if self.job.writer != 0 || !settings.is_maintained {
            return Ok(false);
        }
        let Caches { deletes, garbage, garbage_of_errors, .. } = &mut *self.caches;
        let mut has_more = Box::pin(tidy_table(&mut self.rows.table, deletes, garbage, settings)).await?;
        if let Some(errors) = &mut self.errors {
            has_more |=
                Box::pin(tidy_table(&mut errors.table, &mut Deletes::default(), garbage_of_errors, settings)).await?;
        }
        Ok(has_more)
    }

    /// Returns what the table has.
    pub(crate) fn contents(&self) -> TableContents {
        let table = &self.rows.table;
        let rows = |content| table.files(content).map(|entry| entry.file.rows).sum::<i64>();
        let files = || table.files(Content::Rows).chain(table.files(Content::PositionDeletes));
        let absent = self.job.settings.terms.iter().filter(|term| table.layout.find(&term.column).is_none());
        let mut differences = self.job.settings.shaping.differences(&table.layout.fields);
        differences.extend(self.bad_news());
        differences.extend(table.progress.may_lack_deletes.then(|| LACKS_DELETES.to_owned()));
        TableContents {
            differences: if table.head().is_some() { differences } else { Vec::new() },
            location: table.folder().location(),
            format: self.choice.map(|choice| name_of(&Format::NAMES, &choice.format).to_owned()),
            mode: self.choice.map(|choice| name_of(&Mode::NAMES, &choice.mode).to_owned()),
            rows: rows(Content::Rows) - rows(Content::PositionDeletes),
            files: files().count() as i64,
            bytes: files().map(|entry| entry.file.bytes).sum(),
            bad_records: table.progress.bad_records.cast_signed(),
            lost_offsets: table.progress.lost_offsets.cast_signed(),
            committed_ms: table.metadata().current().map(|current| current.timestamp_ms),
            absent_columns: absent.map(|term| term.column.clone()).filter(|_| table.head().is_some()).collect(),
        }
    }
}

impl Drop for Writer<'_> {
    fn drop(&mut self) {
        self.count_buffered(0);
    }
}

async fn tidy_table(
    table: &mut Table,
    deletes: &mut Deletes,
    garbage: &mut Garbage,
    settings: &TableSettings,
) -> Result<bool, TableError> {
    table.renew_keys().await?;
    garbage.collect(table, settings.snapshot_retention_ms).await?;
    if let Some(retention_ms) = settings.retention_ms {
        tidy::drop_old(table, deletes, retention_ms).await?;
    }
    tidy::merge(table, deletes, settings.retention_ms).await
}
