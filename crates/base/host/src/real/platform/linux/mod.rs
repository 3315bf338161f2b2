//! Linux's own calls for files, sockets and processes.

mod cache;
mod mount;

pub(crate) use crate::real::syscall::linux::start_writeback;
pub(crate) use cache::{can_refuse_to_wait, is_path_cached, is_range_cached, pages_under_writeback, read_cached};
pub(crate) use mount::mount_id;

use rustix::fs::{Advice, FallocateFlags, OFlags, fadvise, fcntl_getfl, fcntl_setfl};
use rustix::io::{Errno, retry_on_intr};
use rustix::process::Signal;
use rustix::time::ClockId;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::num::NonZeroU64;
use std::os::fd::BorrowedFd;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::path::Path;

/// The clock that goes on while the machine is suspended.
pub(crate) const UPTIME: ClockId = ClockId::Boottime;
/// Whether a write to a file of `open_durable` is on the device when it returns.
pub(crate) const WRITES_THROUGH: bool = true;

pub(crate) fn open_durable(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    match options.custom_flags(libc::O_DIRECT | libc::O_DSYNC).open(path) {
        // A file system without direct I/O still writes through.
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => options.custom_flags(libc::O_DSYNC).open(path),
        opened => opened,
    }
}

pub(crate) fn sync(file: &File) -> io::Result<()> {
    Ok(rustix::fs::fdatasync(file)?)
}

/// Returns whether `sync_file_system` reports the failed writes since its file was opened, as it does since Linux 5.8.
pub(crate) fn can_sync_file_system() -> bool {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    let mut numbers = release.split(|letter: char| !letter.is_ascii_digit()).map_while(|part| part.parse::<u32>().ok());
    matches!((numbers.next(), numbers.next()), (Some(major), Some(minor)) if (major, minor) >= (5, 8))
}

pub(crate) fn sync_file_system(file: &File) -> io::Result<()> {
    Ok(rustix::fs::syncfs(file)?)
}

pub(crate) fn reserve(file: &File, len: u64) -> io::Result<()> {
    match retry_on_intr(|| rustix::fs::fallocate(file, FallocateFlags::KEEP_SIZE, 0, len)) {
        // A file system without reservations serves as well, only slower.
        Err(Errno::OPNOTSUPP) | Ok(()) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

pub(crate) fn start_read_ahead(file: &File, at: u64, len: u64) -> io::Result<()> {
    Ok(fadvise(file, at, NonZeroU64::new(len), Advice::WillNeed)?)
}

/// Drops the clean pages of a range from the page cache.
pub fn drop_pages(file: BorrowedFd<'_>, at: u64, len: NonZeroU64) {
    // The advice only saves memory, so its failure has no consequence.
    let _ = fadvise(file, at, Some(len), Advice::DontNeed);
}

/// Runs `write` while the file bypasses the page cache.
///
/// # Errors
/// The error of `write`, or `InvalidInput` if the file system has no direct I/O.
pub fn with_direct_io(file: BorrowedFd<'_>, write: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let flags = fcntl_getfl(file)?;
    fcntl_setfl(file, flags | OFlags::DIRECT).or(Err(io::ErrorKind::InvalidInput))?;
    let written = write();
    fcntl_setfl(file, flags)?;
    written
}

pub(crate) fn sync_dir(dir: &File) -> io::Result<()> {
    dir.sync_all()
}

pub(crate) fn boot_id() -> io::Result<String> {
    Ok(fs::read_to_string("/proc/sys/kernel/random/boot_id")?.trim().to_owned())
}

pub(crate) fn send_file(socket: BorrowedFd<'_>, file: BorrowedFd<'_>, mut at: u64, len: usize) -> io::Result<usize> {
    Ok(rustix::fs::sendfile(socket, file, Some(&mut at), len)?)
}

pub(crate) fn cork(socket: BorrowedFd<'_>, is_corked: bool) {
    // Without it the pieces leave one by one, which is slower and nothing else.
    let _ = rustix::net::sockopt::set_tcp_cork(socket, is_corked);
}

/// Returns the address of an abstract Unix socket. It belongs to a network namespace, and ends with its process.
///
/// # Errors
/// The name is too long.
pub fn named_socket(name: &str) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(name)
}

/// Listens at [`named_socket`].
///
/// # Errors
/// Another process listens there.
pub fn listen_by_name(name: &str) -> io::Result<UnixListener> {
    UnixListener::bind_addr(&named_socket(name)?)
}

/// Keeps the memory of this process in pages of 4 KB, from the first lines of `main` on: with transparent huge pages an
/// allocator's arenas take 2 MB for each touch of a few bytes, and an idle broker twice its memory.
pub fn refuse_huge_pages() {
    // A kernel that was built without them has nothing to refuse.
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}

/// Sets the niceness of this thread and of those that it starts. An unprivileged process that is nicer already stays so.
pub fn set_thread_niceness(niceness: i32) {
    let _ = rustix::process::setpriority_process(None, niceness);
}

/// Sends SIGTERM to this process when its present parent ends.
///
/// # Errors
/// The system refuses the call.
pub fn terminate_with_parent() -> io::Result<()> {
    Ok(rustix::process::set_parent_process_death_signal(Some(Signal::TERM))?)
}
