//! Takes the records of a topic, and commits them to its table. After an error the writer is dropped.

use super::deletes::Deletes;
use super::garbage::Garbage;
use super::index::{Index, Origin, hash};
use super::staging::Staging;
use super::state::{Identity, Table};
use super::tidy;
use super::upserts::Upserts;
use super::{Context, Job};
use crate::columns::{Item, REASON, Tape, VALUE, kafka_fields};
use crate::error::TableError;
use crate::format::fields::Primitive;
use crate::format::manifest::Content;
use crate::format::metadata::Update;
use crate::format::progress::Next;
use crate::records::{Action, Choice, Decoder, Input, Refusal, placeholders};
use crate::settings::{Format, Mode, OnError, TableSettings, name_of};
use crate::table::status::Contents;
use ottla_connector::data::Schema;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// The most bytes of values in one row group.
const GROUP_BYTES: usize = 16 << 20;
/// About the memory of a changed key.
const KEY_BYTES: usize = 96;
/// The most schemas whose columns are known to exist.
const DECLARED_MAX: usize = 64;

/// What an owner keeps from one writer to the next.
#[derive(Default)]
pub(crate) struct Caches {
    uuid: Option<String>,
    /// The offset of the last bad record of each partition that was logged.
    logged: BTreeMap<i32, i64>,
    index: Index,
    deletes: Deletes,
    garbage: Garbage,
    garbage_of_errors: Garbage,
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
        if !table.progress.partitions.is_empty() && table.progress.topic_id != job.topic_id {
            tracing::warn!(
                "the topic {} was created anew; the table {} keeps its rows and goes on at the start",
                job.topic,
                table.name
            );
        }
        let mut writer = Writer {
            job,
            caches,
            rows: Staging::new(table, &job.topic_id),
            errors: None,
            decoder: Decoder::new(&context.host, &job.topic, context.registry.as_ref())?,
            choice,
            upserts: Upserts::default(),
            declared: Vec::new(),
            tape: Tape::default(),
            buffered: 0,
        };
        if let Some(choice) = choice {
            writer.store(choice).await?;
        }
        if job.writer == 0 && context.catalog.load(&job.settings.name.of_errors()).await?.is_some() {
            // The name may be that of another topic's table. That is an error only when a record is bad.
            writer.errors = Box::pin(open_errors(context, job)).await.ok();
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

    /// Takes records of one partition.
    pub(crate) async fn take(&mut self, records: &[Input<'_>]) -> Result<(), TableError> {
        let choice = match self.choice {
            Some(choice) => choice,
            None => Box::pin(self.choose(records)).await?,
        };
        let mut taken = 0;
        let mut outcome = Ok(());
        for record in records {
            outcome = match self.add_row(choice, record).await {
                Ok(()) => Ok(()),
                Err(Refusal::Bad(why)) => Box::pin(self.add_error(record, &why)).await,
                Err(Refusal::Unavailable(why)) => Err(TableError::Unavailable(why)),
            };
            if outcome.is_err() {
                break;
            }
            taken += 1;
            // Few bytes of records can be many bytes of nulls.
            if self.rows.builder.size() >= 2 * GROUP_BYTES {
                Box::pin(self.flush()).await?;
            }
        }
        self.decoder.forget_unknown_ids();
        if let Some(last) = records[..taken].last() {
            self.skip_to(last.partition, Next { offset: last.offset + 1, epoch: last.epoch }, 0);
        }
        if outcome.is_err() || self.choice.is_none() {
            // The records before one that stops the table are in the table.
            Box::pin(self.commit()).await?;
        }
        outcome?;
        Box::pin(self.keep_budget()).await
    }

    /// Tombstones alone do not show the format. They are committed under a choice that is not stored.
    async fn choose(&mut self, records: &[Input<'_>]) -> Result<Choice, TableError> {
        let choice = Choice::of(records, &mut self.decoder, &self.job.settings, self.job.is_compacted).await?;
        if records.iter().any(|record| record.value.is_some()) {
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

    async fn add_row(&mut self, choice: Choice, record: &Input<'_>) -> Result<(), Refusal> {
        self.tape.clear();
        let key = self.decoder.key(choice, record).await?;
        let decoded = self.decoder.value(choice.format, record, &mut self.tape).await?;
        let mut value = decoded.as_ref().map(|decoded| decoded.root);
        if choice.mode == Mode::Upsert {
            let action = Action::of(&mut self.tape, value)?;
            let Some(row) = self.apply(action, key.as_deref(), record)? else { return Ok(()) };
            value = Some(row);
        }
        if let Some(schema) = decoded.and_then(|decoded| decoded.schema) {
            self.declare(schema, choice.mode);
        }
        let own = record.add_to(&mut self.tape, key.as_deref());
        match value {
            Some(value) => {
                let fields = self.tape.as_struct(value, VALUE);
                self.rows.builder.push(&mut self.tape, &[fields, own]);
            }
            None => self.rows.builder.push(&mut self.tape, &[own]),
        }
        Ok(())
    }

    /// Notes a change to an upsert table. Returns the value that becomes the next row, if there is one.
    fn apply(&mut self, action: Action, key: Option<&[u8]>, record: &Input<'_>) -> Result<Option<usize>, Refusal> {
        let bad = |why: &str| Err(Refusal::Bad(why.to_owned()));
        let origin = Origin { partition: record.partition, timestamp: record.timestamp };
        match (action, key.map(hash)) {
            (Action::Truncate, _) if self.job.partitions == 1 => self.upserts.truncate(),
            (Action::Truncate, _) => return bad("a truncate has no order among the changes of several partitions"),
            (_, None) => return bad("the record has no key, and the table has a row for each key"),
            (_, Some(key)) if self.upserts.is_outdated(key, origin) => {}
            (Action::Delete, Some(key)) => self.upserts.delete(key, origin),
            (Action::Put(row), Some(key)) => {
                self.upserts.put(key, origin, placeholders(&self.tape, row));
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
        let mut tape = Tape::default();
        let root = tape.add_sample(&schema);
        let is_envelope = mode == Mode::Upsert && ["op", "source"].iter().all(|name| tape.member(root, name).is_some());
        let row = tape.member(root, "after").filter(|_| is_envelope).unwrap_or(root);
        self.rows.builder.declare(&tape, row);
        self.declared.insert(0, schema);
        self.declared.truncate(DECLARED_MAX);
    }

    /// The errors table has its own offsets, and is committed first. A record that is read again is therefore in it once.
    async fn add_error(&mut self, record: &Input<'_>, why: &str) -> Result<(), TableError> {
        let Input { partition, offset, epoch, .. } = *record;
        let Job { topic, topic_id, settings, .. } = self.job;
        if settings.on_error == OnError::Stop {
            return Err(TableError::Refused(format!(
                "the record at offset {offset} of {topic}-{partition} is bad: {why}; set ottla.lake.errors to table or skip to go on"
            )));
        }
        if settings.on_error == OnError::Table {
            let errors = match self.errors.take() {
                Some(errors) => self.errors.insert(errors),
                None => self.errors.insert(open_errors(&self.rows.table.context, self.job).await?),
            };
            if errors.base.next(topic_id, partition).is_none_or(|next| offset >= next.offset || epoch > next.epoch) {
                self.tape.clear();
                let fields = self.tape.add(b"", Item::Struct);
                self.tape.add_bytes(REASON, Primitive::String, why.as_bytes());
                record.value.into_iter().for_each(|value| _ = self.tape.add_bytes(VALUE, Primitive::Binary, value));
                self.tape.close(fields);
                let own = record.add_to(&mut self.tape, record.key);
                errors.builder.push(&mut self.tape, &[fields, own]);
                errors.step.partitions.insert(partition, Next { offset: offset + 1, epoch });
            }
        }
        if self.rows.step.bad_records == 0 && self.caches.logged.insert(partition, offset) != Some(offset) {
            let fate = if settings.on_error == OnError::Table {
                format!("go to {}", settings.name.of_errors())
            } else {
                "are skipped".to_owned()
            };
            tracing::warn!(
                "bad records of {topic} {fate}, such as that at offset {offset} of partition {partition}: {why}"
            );
        }
        self.rows.step.bad_records += 1;
        Ok(())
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
        } else if is_over || columns >= GROUP_BYTES {
            self.flush().await?;
        }
        Ok(())
    }

    /// Returns the bytes of all tables.
    fn count_buffered(&mut self, bytes: usize) -> usize {
        let added = bytes.wrapping_sub(std::mem::replace(&mut self.buffered, bytes));
        self.rows.table.context.buffered.fetch_add(added, Relaxed).wrapping_add(added)
    }

    pub(super) async fn flush(&mut self) -> Result<(), TableError> {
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
        if self.job.share().all(is_same) { Ok(()) } else { Err(TableError::Conflict) }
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
    pub(crate) fn contents(&self) -> Contents {
        let table = &self.rows.table;
        let rows = |content| table.files(content).map(|entry| entry.file.rows).sum::<i64>();
        let files = || table.files(Content::Rows).chain(table.files(Content::PositionDeletes));
        let absent = self.job.settings.terms.iter().filter(|term| table.layout.find(&term.column).is_none());
        Contents {
            location: table.folder().location(),
            format: self.choice.map(|choice| name_of(&Format::NAMES, &choice.format)),
            mode: self.choice.map(|choice| name_of(&Mode::NAMES, &choice.mode)),
            rows: rows(Content::Rows) - rows(Content::PositionDeletes),
            files: files().count(),
            bytes: files().map(|entry| entry.file.bytes).sum(),
            bad_records: table.progress.bad_records,
            lost_offsets: table.progress.lost_offsets,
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

async fn open_errors(context: &Arc<Context>, job: &Job) -> Result<Box<Staging>, TableError> {
    let name = job.settings.name.of_errors();
    let identity = Identity { name, property: "ottla.errors-of", job, fields: kafka_fields(), uuid: None };
    Ok(Staging::new(Table::open(context, identity).await?, &job.topic_id).into())
}

async fn tidy_table(
    table: &mut Table,
    deletes: &mut Deletes,
    garbage: &mut Garbage,
    settings: &TableSettings,
) -> Result<bool, TableError> {
    garbage.collect(table, settings.snapshot_retention_ms).await?;
    if let Some(retention_ms) = settings.retention_ms {
        tidy::drop_old(table, deletes, retention_ms).await?;
    }
    tidy::merge(table, deletes, settings.retention_ms).await
}
