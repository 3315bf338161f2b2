//! Writes the rows of some files that are not deleted as one file, while it is uploaded.

use super::deletes::Deletes;
use super::reader::Reader;
use super::state::Table;
use crate::columns::Batch;
use crate::error::{InFile, TableError};
use crate::files::{FileWriter, Finished, Purpose, metrics};
use crate::format::manifest::DataFile;
use crate::plan::names::Kind;
use bytes::Bytes;
use futures_util::stream;
use ottla_objects::{Put, StoreError};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Small row groups are joined up to so many bytes of values.
const GROUP_BYTES: usize = 16 << 20;
/// A row group with so many compressed bytes is copied as it is.
const COPIED_BYTES: u64 = 256 << 10;

struct Rewriter<'a> {
    table: &'a Table,
    deletes: &'a Deletes,
    path: &'a str,
    sources: std::slice::Iter<'a, Arc<DataFile>>,
    reader: Option<Reader>,
    /// The reader's row groups that are left, with their numbers.
    groups: VecDeque<(usize, Range<usize>)>,
    joined: Batch,
    writer: Option<FileWriter>,
    /// The end of the file, or why it has none.
    outcome: Option<Result<Finished, TableError>>,
}

/// Returns the new file, or None if all rows are deleted. The sources are of one partition.
pub(super) async fn rewrite(
    table: &Table,
    deletes: &Deletes,
    sources: &[Arc<DataFile>],
) -> Result<Option<Arc<DataFile>>, TableError> {
    let rows = sources.iter().map(|file| file.rows - deletes.of(&file.path).map_or(0, |rows| rows.count)).sum();
    let Some(first) = sources.first().filter(|_| rows > 0) else { return Ok(None) };
    let path = table.new_path(Kind::Rows);
    let writer = Some(FileWriter::new(&table.layout, Purpose::Rows).in_file(&path)?);
    let joined = Batch::empty(table.layout.clone());
    let mut rewriter = Rewriter {
        table,
        deletes,
        path: &path,
        sources: sources.iter(),
        reader: None,
        groups: VecDeque::new(),
        joined,
        writer,
        outcome: None,
    };
    let parts = Box::pin(stream::unfold(&mut rewriter, Rewriter::next_part));
    let upload = table
        .folder()
        .request("write", &path, |store, key| async move { store.put(&key, parts, Put::Replace).await })
        .await;
    let finished = rewriter.outcome.transpose()?;
    upload?;
    let finished = finished.filter(|finished| finished.footer.file_metadata().num_rows() == rows);
    let finished =
        finished.ok_or_else(|| TableError::file(&path, "it does not have the rows of the files that it replaces"))?;
    let columns = metrics(&finished.footer, &table.layout);
    Ok(Some(DataFile { path, rows, bytes: finished.size.cast_signed(), columns, ..DataFile::clone(first) }.into()))
}

impl Rewriter<'_> {
    async fn next_part(&mut self) -> Option<(Result<Bytes, StoreError>, &mut Self)> {
        let mut writer = self.writer.take()?;
        let outcome = match self.step(&mut writer).await {
            Ok(Some(bytes)) => {
                self.writer = Some(writer);
                return Some((Ok(bytes), self));
            }
            Ok(None) => writer.finish().in_file(self.path),
            Err(error) => Err(error),
        };
        let last = outcome
            .as_ref()
            .map(|finished| finished.bytes.clone())
            .map_err(|error| StoreError::Failed(error.to_string()));
        self.outcome = Some(outcome);
        Some((last, self))
    }

    /// Takes row groups until one is written, and returns its bytes. Returns None after the last one.
    async fn step(&mut self, writer: &mut FileWriter) -> Result<Option<Bytes>, TableError> {
        let layout = &self.table.layout;
        loop {
            let Some(((group, rows), reader)) = self.groups.pop_front().zip(self.reader.as_ref()) else {
                let Some(source) = self.sources.next() else {
                    return write_joined(&mut self.joined, writer).in_file(self.path).map(|()| None);
                };
                let reader = self.reader.insert(Reader::open(self.table.folder(), source).await?);
                self.groups = reader.groups().into_iter().enumerate().collect();
                continue;
            };
            let deleted = self.deletes.of(&reader.path);
            let live: Vec<usize> =
                (0..rows.len()).filter(|row| deleted.is_none_or(|set| !set.contains(rows.start + row))).collect();
            let range = reader.footer.range(group, layout);
            if live.len() == rows.len() && range.end - range.start >= COPIED_BYTES && writer.can_copy(&reader.footer) {
                write_joined(&mut self.joined, writer).in_file(self.path)?;
                writer.copy(&reader.footer, group, &reader.window(group, layout).await?).in_file(&reader.path)?;
                return writer.drain().in_file(self.path).map(Some);
            }
            self.joined.append(&reader.batch(group, layout).await?, &live);
            if self.joined.size() >= GROUP_BYTES {
                return write_joined(&mut self.joined, writer)
                    .and_then(|()| writer.drain())
                    .in_file(self.path)
                    .map(Some);
            }
        }
    }
}

fn write_joined(joined: &mut Batch, writer: &mut FileWriter) -> parquet::errors::Result<()> {
    let batch = std::mem::replace(joined, Batch::empty(joined.layout.clone()));
    if batch.rows == 0 { Ok(()) } else { writer.write(batch) }
}
