//! Finds out what the page cache and the cache of names hold, without waiting for a device.

use crate::real::syscall::linux::cachestat;
use rustix::fs::{CWD, Mode, OFlags, ResolveFlags, openat2};
use rustix::io::{Errno, ReadWriteFlags, preadv2, retry_on_intr};
use std::fs::File;
use std::io::{self, IoSliceMut};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;

/// One byte of a clean range is read at this distance. The kernel reads ahead in larger pieces.
const PROBE_STRIDE: usize = 64 << 10;
/// A position beyond the end of any file that is read without waiting.
const BEYOND_END: u64 = 1 << 40;

/// Returns how many pages of a range are being written to the device. Fails before Linux 6.5.
pub(crate) fn pages_under_writeback(file: BorrowedFd<'_>, at: u64, len: u64) -> io::Result<u64> {
    cachestat(file, at, len).map(|[_, _, writeback, ..]| writeback)
}

/// Returns whether the file system supports `RWF_NOWAIT`, as ext4, XFS and Btrfs do.
pub(crate) fn can_refuse_to_wait(file: &File) -> bool {
    matches!(read_nowait(file, &mut [0], BEYOND_END), Ok(_) | Err(Errno::AGAIN))
}

/// Reads the bytes from `at` on that are in memory. Returns None if the first byte is not.
pub(crate) fn read_cached(file: &File, buffer: &mut [u8], at: u64) -> Option<usize> {
    // A failed `RWF_NOWAIT` still submits a read, and that blocks once the device's queue is full.
    if matches!(cachestat(file.as_fd(), at, 1), Ok([0, ..])) {
        return None;
    }
    // A read that may wait finds any error again. It also confirms the end of the file, which Linux 5.9 and 5.10 misreport.
    read_nowait(file, buffer, at).ok().filter(|read| *read > 0)
}

/// Returns whether all bytes of a range are in memory. The range is not empty.
pub(crate) fn is_range_cached(file: &File, at: u64, len: u64) -> bool {
    let last = at + len - 1;
    let page = rustix::param::page_size() as u64;
    let pages = last / page - at / page + 1;
    let has_byte = |position| read_nowait(file, &mut [0], position) == Ok(1);
    let are_probes_cached = || (at..last).step_by(PROBE_STRIDE).chain([last]).all(has_byte);
    match cachestat(file.as_fd(), at, len) {
        // A page counts as cached while the device is still filling it, but such a page is not dirty.
        Ok([cached, dirty, ..]) => dirty >= pages || (cached >= pages && are_probes_cached()),
        Err(_) => are_probes_cached(),
    }
}

/// Returns false if resolving `path` would read directories or inodes. Only Linux 5.12 and later can report that.
pub(crate) fn is_path_cached(path: &Path) -> bool {
    openat2(CWD, path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty(), ResolveFlags::CACHED).err() != Some(Errno::AGAIN)
}

fn read_nowait(file: &File, buffer: &mut [u8], at: u64) -> rustix::io::Result<usize> {
    retry_on_intr(|| preadv2(file, &mut [IoSliceMut::new(buffer)], at, ReadWriteFlags::NOWAIT))
}
