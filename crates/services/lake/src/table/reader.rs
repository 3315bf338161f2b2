//! Reads a Parquet file of a table, one row group at a time.

use crate::columns::{Batch, Layout};
use crate::error::{InFile, TableError};
use crate::files::{Footer, Group, TAIL_BYTES, Window};
use crate::format::manifest::DataFile;
use crate::store::Folder;
use std::ops::Range;
use std::sync::Arc;

pub(super) struct Reader {
    folder: Folder,
    pub(super) path: String,
    pub(super) footer: Footer,
    /// The end of the file, which is all of a small one.
    tail: Window,
}

impl Reader {
    pub(super) async fn open(folder: &Folder, file: &DataFile) -> Result<Reader, TableError> {
        let path = file.path.clone();
        let size = file.bytes.unsigned_abs();
        let last = async |length: u64| {
            let start = size.saturating_sub(length);
            folder.read(&path, start..size).await.map(|bytes| Window { start, bytes })
        };
        let mut tail = last(TAIL_BYTES).await?;
        let length = Footer::length(&tail.bytes).in_file(&path)?;
        if length > TAIL_BYTES {
            tail = last(length).await?;
        }
        let footer = Footer::parse(&tail.bytes).in_file(&path)?;
        let reader = Reader { folder: folder.clone(), path, footer, tail };
        if reader.groups().last().map_or(0, |rows| rows.end) as i64 != file.rows {
            return Err(TableError::file(&file.path, "it does not have the rows that its manifest counts"));
        }
        Ok(reader)
    }

    /// Returns the positions of the rows of each row group.
    pub(super) fn groups(&self) -> Vec<Range<usize>> {
        let mut end = 0;
        let next = |group| {
            let start = end;
            end += self.footer.rows(group);
            start..end
        };
        (0..self.footer.groups()).map(next).collect()
    }

    /// Fetches the columns of a layout in a row group.
    pub(super) async fn group<'a>(&'a self, number: usize, layout: &'a Arc<Layout>) -> Result<Group<'a>, TableError> {
        let range = self.footer.range(number, layout);
        let window = match self.tail.covers(&range) || range.is_empty() {
            true => self.tail.clone(),
            false => Window { start: range.start, bytes: self.folder.read(&self.path, range).await? },
        };
        Ok(Group { footer: &self.footer, number, layout, window: window.into() })
    }

    /// Calls `take` with all rows in small batches, and with the position of the first row of each.
    pub(super) async fn scan(
        &self,
        layout: &Arc<Layout>,
        take: impl FnMut(usize, &Batch) -> Result<(), TableError>,
    ) -> Result<(), TableError> {
        self.scan_where(layout, |_| true, take).await
    }

    /// Does the same for the row groups whose positions are wanted.
    pub(super) async fn scan_where(
        &self,
        layout: &Arc<Layout>,
        is_wanted: impl Fn(Range<usize>) -> bool,
        mut take: impl FnMut(usize, &Batch) -> Result<(), TableError>,
    ) -> Result<(), TableError> {
        for (number, rows) in self.groups().into_iter().enumerate() {
            let mut first = rows.start;
            if !is_wanted(rows) {
                continue;
            }
            for batch in self.group(number, layout).await?.batches().in_file(&self.path)? {
                let batch = batch.in_file(&self.path)?;
                take(first, &batch)?;
                first += batch.rows;
            }
        }
        Ok(())
    }
}
