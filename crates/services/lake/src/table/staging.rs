//! Rows on their way into a table: first in columns, then in files that no snapshot has yet.

use super::retype::Retyping;
use super::state::Table;
use crate::columns::{Batch, Builder, Layout, Shaping};
use crate::error::{InFile, TableError};
use crate::files::{FileWriter, Purpose, metrics};
use crate::format::fields::last_id;
use crate::format::manifest::{Content, DataFile};
use crate::format::metadata::Update;
use crate::format::partition::Partition;
use crate::format::progress::Progress;
use crate::plan::commit::Change;
use crate::plan::evolve;
use crate::plan::names::{Kind, written_ms};
use crate::plan::planted::{Bug, active};
use crate::plan::spec::{self, Term};
use crate::records::{KEY_FIELDS, KeyFields};
use ottla_objects::Put;
use std::sync::Arc;

/// Older files are given up, so that no commit names a file that a sweep may take for an orphan.
const STAGED_MS_MAX: i64 = 3_600_000;
/// The partitions whose rows are copied out of a batch at a time. Each takes memory for every column.
const PARTITIONS_MAX: usize = 64;

pub(super) struct Staging {
    pub(super) table: Table,
    pub(super) builder: Builder,
    /// The columns and the fields of keys that the table has had since these rows began.
    columns: Arc<Layout>,
    last_column_id: i32,
    pub(super) key_fields: Arc<KeyFields>,
    /// The highest id of a column before the first record.
    last_asked_id: i32,
    pub(super) files: Vec<Arc<DataFile>>,
    /// The progress of the table at which these rows begin.
    pub(super) base: Progress,
    /// The positions behind these rows, and their counts.
    pub(super) step: Progress,
}

impl Staging {
    pub(super) fn new(table: Table, topic_id: &str, shaping: &Shaping) -> Staging {
        let builder = Builder::new(&table.layout.fields, table.metadata().last_column_id, shaping);
        Staging {
            columns: table.layout.clone(),
            last_column_id: table.metadata().last_column_id,
            key_fields: table.key_fields.clone(),
            last_asked_id: last_id(&builder.layout().fields),
            builder,
            files: Vec::new(),
            base: table.progress.clone(),
            step: Progress { topic_id: topic_id.to_owned(), ..Progress::default() },
            table,
        }
    }

    /// Commits new columns and a new partition spec, before any file uses them.
    pub(super) async fn evolve(&mut self, layout: &Arc<Layout>, terms: &[Term]) -> Result<(), TableError> {
        self.table.renew_keys().await?;
        let mut attempts = 0;
        loop {
            self.check_schema()?;
            let retyping = Retyping::of(&self.table, layout, self.last_asked_id)?;
            let update = evolve::update(self.table.metadata(), &self.table.layout, layout, terms);
            let update = update.map_err(|misfit| TableError::Refused(misfit.to_string()))?;
            if let Some(retyping) = retyping {
                Box::pin(retyping.commit(&mut self.table, update.unwrap_or_default(), &mut self.files)).await?;
                break;
            }
            let Some(update) = update else { return Ok(()) };
            match self.table.update(&update).await {
                Ok(()) => break,
                Err(error) => self.table.prepare_retry(error, &mut attempts).await?,
            }
        }
        self.columns = self.table.layout.clone();
        self.last_column_id = self.table.metadata().last_column_id;
        if self.columns.has_columns_of(layout) { Ok(()) } else { Err(TableError::Conflict) }
    }

    /// Commits new fields of keys. No change may be waiting, because the hashes of its keys would be outdated.
    pub(super) async fn store_key_fields(&mut self, fields: KeyFields) -> Result<(), TableError> {
        self.check_schema()?;
        let properties = [(KEY_FIELDS.to_owned(), serde_json::to_string(&fields).in_file(KEY_FIELDS)?)].into();
        self.key_fields = fields.into();
        self.table.update(&Update { properties, ..Update::default() }).await
    }

    /// Fails if another process has changed the columns or the keys, because ids and hashes may then mean other things.
    fn check_schema(&self) -> Result<(), TableError> {
        let is_same = self.table.layout == self.columns && self.table.key_fields == self.key_fields;
        if is_same && self.table.metadata().last_column_id == self.last_column_id {
            Ok(())
        } else {
            Err(TableError::Conflict)
        }
    }

    /// Writes some rows of a batch as one file for each partition. Returns the rows of each new file.
    pub(super) async fn write(&mut self, batch: Batch, rows: Vec<usize>) -> Result<Vec<Vec<usize>>, TableError> {
        let partitioning = self.table.partitioning(self.table.metadata().default_spec_id)?;
        let groups = spec::divide(&batch, rows, &partitioning);
        let lists: Vec<&[usize]> = groups.values().map(Vec::as_slice).collect();
        let partitions: Vec<&Partition> = groups.keys().collect();
        if lists.first().is_some_and(|rows| rows.len() == batch.rows) {
            self.write_file(batch, partitions[0].clone()).await?;
        } else {
            for (lists, partitions) in lists.chunks(PARTITIONS_MAX).zip(partitions.chunks(PARTITIONS_MAX)) {
                for (batch, partition) in batch.split(lists).into_iter().zip(partitions) {
                    self.write_file(batch, Partition::clone(partition)).await?;
                }
            }
        }
        Ok(groups.into_values().collect())
    }

    async fn write_file(&mut self, batch: Batch, partition: Partition) -> Result<(), TableError> {
        let path = self.table.new_path(Kind::Rows);
        let layout = batch.layout.clone();
        let rows = batch.rows as i64;
        let mut writer = FileWriter::new(&layout, Purpose::Rows, &self.table.metadata().properties).in_file(&path)?;
        writer.write(batch).in_file(&path)?;
        let finished = writer.finish().in_file(&path)?;
        self.table.folder().write(&path, finished.bytes, Put::Replace).await?;
        let columns = metrics(&finished.footer, &layout);
        self.files.push(
            DataFile { content: Content::Rows, path, partition, rows, bytes: finished.size.cast_signed(), columns }
                .into(),
        );
        Ok(())
    }

    /// Writes all rows that are in columns.
    pub(super) async fn flush(&mut self, terms: &[Term]) -> Result<(), TableError> {
        let batch = self.builder.take();
        self.evolve(&batch.layout, terms).await?;
        let rows = (0..batch.rows).collect();
        self.write(batch, rows).await.map(drop)
    }

    /// Returns the change that appends the files.
    pub(super) fn change(&self) -> Change {
        Change { added: self.files.iter().cloned().map(Into::into).collect(), ..Change::default() }
    }

    /// Makes one attempt. Returns false if another one may follow, on the table as it then is.
    ///
    /// No record becomes two rows: a commit succeeds only on the version that was loaded, and that version has the
    /// offsets at which these rows begin. If an earlier attempt has succeeded unseen, it has not.
    pub(super) async fn try_commit(&mut self, change: &Change, attempts: &mut u32) -> Result<bool, TableError> {
        self.check_schema()?;
        let is_stale = |file: &Arc<DataFile>| {
            written_ms(&file.path).is_some_and(|time| self.table.now_ms() - time > STAGED_MS_MAX)
        };
        let is_continued = self.table.progress.is_continued_by(&self.step, &self.base) || active(Bug::UncheckedOffsets);
        if !is_continued || self.files.iter().any(is_stale) {
            return Err(TableError::Conflict);
        }
        if let Err(error) = self.table.commit(change, Some(&self.step)).await {
            if active(Bug::DeletedAfterTimeout) && matches!(error, TableError::Store(_)) {
                for file in &self.files {
                    self.table.folder().delete(&file.path).await?;
                }
            }
            return self.table.prepare_retry(error, attempts).await.map(|()| false);
        }
        self.files.clear();
        self.base.advance(&self.step);
        self.step = Progress { topic_id: self.base.topic_id.clone(), ..Progress::default() };
        Ok(true)
    }

    /// Commits the files as new rows.
    pub(super) async fn append(&mut self) -> Result<(), TableError> {
        let change = self.change();
        let mut attempts = 0;
        while !self.try_commit(&change, &mut attempts).await? {}
        Ok(())
    }
}
