//! The twin of `linux` for other Unix systems. It is as durable, and leaves out the calls that only make Linux faster.

use rustix::process::{Signal, geteuid, getpid, getppid, kill_process};
use rustix::time::ClockId;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::num::NonZeroU64;
use std::os::fd::BorrowedFd;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

/// On macOS, this clock goes on while the machine sleeps.
pub(crate) const UPTIME: ClockId = ClockId::Monotonic;
/// On macOS, `O_DSYNC` leaves a write in the drive's cache. So `sync` has to follow each durable write.
pub(crate) const WRITES_THROUGH: bool = false;
/// Time between two looks at the parent process.
const PARENT_PAUSE: Duration = Duration::from_millis(200);

pub(crate) fn open_durable(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    options.open(path)
}

/// On macOS, only `F_FULLFSYNC` flushes the drive's cache.
pub(crate) fn sync(file: &File) -> io::Result<()> {
    #[cfg(target_vendor = "apple")]
    rustix::fs::fcntl_fullfsync(file)?;
    #[cfg(not(target_vendor = "apple"))]
    rustix::fs::fsync(file)?;
    Ok(())
}

pub(crate) fn can_sync_file_system() -> bool {
    false
}

pub(crate) fn sync_file_system(_: &File) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn reserve(_: &File, _len: u64) -> io::Result<()> {
    Ok(())
}

pub(crate) fn start_writeback(_: BorrowedFd<'_>, _at: u64, _len: u64) -> io::Result<()> {
    Ok(())
}

/// Returns 0, because `start_writeback` starts nothing.
pub(crate) fn pages_under_writeback(_: BorrowedFd<'_>, _at: u64, _len: u64) -> io::Result<u64> {
    Ok(0)
}

pub(crate) fn start_read_ahead(_: &File, _at: u64, _len: u64) -> io::Result<()> {
    Ok(())
}

/// POSIX has no read that refuses to wait. So every range is read at once, and a cold one blocks its thread.
pub(crate) fn is_byte_cached(_: &File, _at: u64) -> bool {
    true
}

/// Leaves the page cache to the kernel.
pub fn drop_pages(_: BorrowedFd<'_>, _at: u64, _len: NonZeroU64) {}

/// Does not run the write, because POSIX has no direct I/O.
///
/// # Errors
/// Always `InvalidInput`.
pub fn with_direct_io(_: BorrowedFd<'_>, _write: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    Err(ErrorKind::InvalidInput.into())
}

pub(crate) fn boot_id() -> io::Result<String> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn mount_id(_: &Path) -> io::Result<String> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn send_file(_socket: BorrowedFd<'_>, _file: BorrowedFd<'_>, _at: u64, _len: usize) -> io::Result<usize> {
    Err(ErrorKind::Unsupported.into())
}

pub(crate) fn cork(_: BorrowedFd<'_>, _is_corked: bool) {}

/// Returns the address of a Unix socket of this user in the temporary directory.
///
/// # Errors
/// The path is too long.
pub fn named_socket(name: &str) -> io::Result<SocketAddr> {
    SocketAddr::from_pathname(socket_path(name))
}

/// Listens at [`named_socket`], and replaces the file of a listener that has ended.
///
/// # Errors
/// Another process listens there.
pub fn listen_by_name(name: &str) -> io::Result<UnixListener> {
    let path = socket_path(name);
    if UnixStream::connect(&path).is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused) {
        fs::remove_file(&path)?;
    }
    UnixListener::bind(path)
}

fn socket_path(name: &str) -> PathBuf {
    std::env::temp_dir().join(format!("{name}.{}", geteuid().as_raw()))
}

/// Does nothing, because only Linux has transparent huge pages.
pub fn refuse_huge_pages() {}

/// Does nothing, because in POSIX the niceness belongs to the whole process.
pub fn set_thread_niceness(_niceness: i32) {}

/// Sends SIGTERM to this process when its present parent ends.
///
/// # Errors
/// The system has no thread.
pub fn terminate_with_parent() -> io::Result<()> {
    let parent = getppid();
    let watch = move || {
        while getppid() == parent {
            thread::sleep(PARENT_PAUSE);
        }
        kill_process(getpid(), Signal::TERM).expect("a process may signal itself");
    };
    thread::Builder::new().name("ottla-parent".to_owned()).spawn(watch).map(drop)
}
