//! Segments that compaction has replaced. Their file names now belong to other files, but readers that still hold a
//! replaced segment continue to read the old files.

use super::Segment;
use crate::dir::names::FileKind;
use crate::home::Home;
use ottla_host::File;
use std::io;
use std::sync::Arc;

/// The files of a replaced segment, open until its last reader is done.
#[derive(Debug)]
pub(super) struct Retired {
    pub(super) log: Arc<dyn File>,
    pub(super) offsets: Option<Arc<dyn File>>,
    pub(super) times: Option<Arc<dyn File>>,
    pub(super) aborted: Vec<u8>,
}

impl Retired {
    /// An index file.
    pub(super) fn index_file(&self, kind: FileKind) -> Option<Arc<dyn File>> {
        if kind == FileKind::TimeIndex { self.times.clone() } else { self.offsets.clone() }
    }
}

impl Segment {
    /// Keeps the segment readable after its files are renamed. Must be called before the rename. A reader that opens a
    /// file by name checks `retired` again afterwards. If it is still empty, the file was opened before the rename.
    pub(crate) fn retire(&self, home: &Home) -> io::Result<()> {
        let retired = Retired {
            log: self.log_file(home)?,
            offsets: self.index_file(home, FileKind::OffsetIndex)?,
            times: self.index_file(home, FileKind::TimeIndex)?,
            aborted: self.stored_aborted(home)?,
        };
        // The writer alone retires a segment, and never twice.
        let _ = self.retired.set(retired);
        self.close_files();
        Ok(())
    }
}
