//! A file of the machine, read and written at explicit positions.

use super::platform;
use crate::cold;
use crate::disk::File;
use rustix::io::retry_on_intr;
use std::fs;
use std::io::{self, IoSlice, IoSliceMut};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Once, OnceLock};
use std::time::Duration;

/// Bytes that are loaded in one step. Linux shortens a larger advice to the limits of the device.
const LOAD_STEP: usize = 128 << 10;
/// Bytes of blocks beyond its end that a file may keep. To free blocks can take milliseconds.
const UNUSED_MAX: u64 = 1 << 20;
/// The unit of `st_blocks`.
const STAT_BLOCK: u64 = 512;
/// Bounds of the pause between two looks at a writeback. The pause grows while the device does not respond.
const WRITEBACK_PAUSE_MIN: Duration = Duration::from_millis(1);
const WRITEBACK_PAUSE_MAX: Duration = Duration::from_millis(100);

/// An open file.
#[derive(Debug)]
pub(super) struct RealFile {
    file: fs::File,
    /// Whether each write must be on the device when it returns.
    is_durable: bool,
    can_refuse_to_wait: OnceLock<bool>,
}

impl RealFile {
    pub(super) fn new(file: fs::File) -> RealFile {
        RealFile { file, is_durable: false, can_refuse_to_wait: OnceLock::new() }
    }

    pub(super) fn open_durable(path: &Path) -> io::Result<RealFile> {
        let file = platform::open_durable(fs::File::options().read(true).write(true).create(true), path)?;
        Ok(RealFile { is_durable: true, ..RealFile::new(file) })
    }

    /// Returns whether the file system reports a miss. The files of other file systems, such as tmpfs, are read at once.
    fn can_refuse_to_wait(&self) -> bool {
        *self.can_refuse_to_wait.get_or_init(|| platform::can_refuse_to_wait(&self.file))
    }
}

impl File for RealFile {
    fn read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        if !cold::may_wait() && self.can_refuse_to_wait() {
            return platform::read_cached(&self.file, buffer, at).ok_or_else(cold::miss);
        }
        Ok(retry_on_intr(|| rustix::io::pread(&self.file, &mut *buffer, at))?)
    }

    /// The memory is not zeroed first.
    fn read_new(&self, length: usize, at: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(length);
        retry_on_intr(|| rustix::io::pread(&self.file, rustix::buffer::spare_capacity(&mut bytes), at))?;
        bytes.truncate(length);
        Ok(bytes)
    }

    fn read_parts_at(&self, parts: &mut [IoSliceMut<'_>], at: u64) -> io::Result<usize> {
        Ok(retry_on_intr(|| rustix::io::preadv(&self.file, &mut *parts, at))?)
    }

    fn write_at(&self, parts: &[IoSlice<'_>], at: u64) -> io::Result<usize> {
        let written = match parts {
            [one] => retry_on_intr(|| rustix::io::pwrite(&self.file, one, at))?,
            several => retry_on_intr(|| rustix::io::pwritev(&self.file, several, at))?,
        };
        if self.is_durable && !platform::WRITES_THROUGH {
            self.sync()?;
        }
        Ok(written)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(u64::try_from(rustix::fs::fstat(&self.file)?.st_size).unwrap_or(0))
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        Ok(retry_on_intr(|| rustix::fs::ftruncate(&self.file, len))?)
    }

    fn reserve(&self, len: u64) -> io::Result<()> {
        if len == 0 {
            return Ok(());
        }
        platform::reserve(&self.file, len)
    }

    fn free_unused(&self) -> io::Result<()> {
        let found = self.file.metadata()?;
        if found.blocks().saturating_mul(STAT_BLOCK) <= found.len().saturating_add(UNUSED_MAX) {
            return Ok(());
        }
        self.set_len(found.len())?;
        // The truncation counts as a change, and retention judges records without timestamps by the time of the last one.
        self.file.set_modified(found.modified()?)
    }

    fn sync(&self) -> io::Result<()> {
        platform::sync(&self.file)
    }

    fn start_writeback(&self, at: u64, len: u64) -> io::Result<()> {
        platform::start_writeback(self.file.as_fd(), at, len)
    }

    // `sync_file_range` could wait without polling. But it also consumes the error of a failed write, which `sync` must report.
    fn wait_for_writeback(&self, at: u64, len: u64) {
        static REFUSED: Once = Once::new();
        let mut waited = Duration::ZERO;
        loop {
            match platform::pages_under_writeback(self.file.as_fd(), at, len) {
                Ok(0) => return,
                Ok(_) => {}
                Err(error) => {
                    return REFUSED.call_once(|| {
                        tracing::info!(%error, "writeback is not paced, so appends may stall when the disk is saturated; \
                            pacing needs the system call cachestat of Linux 6.5");
                    });
                }
            }
            let pause = (waited / 8).clamp(WRITEBACK_PAUSE_MIN, WRITEBACK_PAUSE_MAX);
            std::thread::sleep(pause);
            waited += pause;
        }
    }

    fn read_ahead(&self, at: u64, len: u64) -> io::Result<()> {
        let steps = || (at..at + len).step_by(LOAD_STEP).map(|from| (from, (at + len - from).min(LOAD_STEP as u64)));
        steps().try_for_each(|(from, len)| platform::start_read_ahead(&self.file, from, len))?;
        // The advice returns before the device has responded, and Linux may ignore it.
        steps().try_for_each(|(from, len)| self.read_new(len as usize, from).map(drop))
    }

    fn is_cached(&self, at: u64, len: u64) -> bool {
        len == 0 || !self.can_refuse_to_wait() || platform::is_range_cached(&self.file, at, len)
    }

    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        Some(self.file.as_fd())
    }
}
