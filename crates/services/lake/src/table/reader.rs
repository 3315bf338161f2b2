//! Reads a Parquet file of a table, one row group at a time.

use crate::columns::{Batch, Layout};
use crate::error::{InFile, TableError};
use crate::files::{Footer, TAIL_BYTES, Window};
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
    pub(super) async fn window(&self, group: usize, layout: &Layout) -> Result<Window, TableError> {
        let range = self.footer.range(group, layout);
        if self.tail.covers(&range) || range.is_empty() {
            return Ok(self.tail.clone());
        }
        Ok(Window { start: range.start, bytes: self.folder.read(&self.path, range).await? })
    }

    pub(super) async fn batch(&self, group: usize, layout: &Arc<Layout>) -> Result<Batch, TableError> {
        self.footer.read(group, &self.window(group, layout).await?, layout).in_file(&self.path)
    }
}
