//! The twin of `linux` for other Unix systems. It is as durable, and leaves out the calls that only make Linux faster.

use rustix::io::Errno;
use rustix::process::{Signal, geteuid, getpid, getppid, kill_process};
use rustix::time::ClockId;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::num::NonZeroU64;
use std::os::fd::BorrowedFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{SocketAddr, UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Duration;

/// On macOS, this clock goes on while the machine sleeps.
pub(crate) const UPTIME: ClockId = ClockId::Monotonic;
/// On macOS, `O_DSYNC` leaves a write in the drive's cache. So `sync` has to follow each durable write.
pub(crate) const WRITES_THROUGH: bool = false;
/// The volumes that cannot be unmounted. The second has the files of macOS's users.
const BOOT_VOLUMES: [&str; 2] = ["/", "/System/Volumes/Data"];
/// Time between two looks at the parent process.
const PARENT_PAUSE: Duration = Duration::from_millis(200);

pub(crate) fn open_durable(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    options.open(path)
}

/// On macOS, only `F_FULLFSYNC` flushes the drive's cache.
pub(crate) fn sync(file: &File) -> io::Result<()> {
    #[cfg(target_vendor = "apple")]
    let full = rustix::fs::fcntl_fullfsync(file);
    #[cfg(not(target_vendor = "apple"))]
    let full = Err(Errno::NOTSUP);
    or_fsync(full, file)
}

pub(crate) use sync as sync_dir;

/// Some file systems, such as SMB, lack `F_FULLFSYNC`. Any other error stays, because a second sync could hide lost pages.
fn or_fsync(full: rustix::io::Result<()>, file: &File) -> io::Result<()> {
    match full {
        Err(Errno::NOTSUP | Errno::INVAL | Errno::NOTTY) => Ok(rustix::fs::fsync(file)?),
        full => Ok(full?),
    }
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
pub(crate) fn can_refuse_to_wait(_: &File) -> bool {
    false
}

pub(crate) fn read_cached(_: &File, _buffer: &mut [u8], _at: u64) -> Option<usize> {
    None
}

pub(crate) fn is_range_cached(_: &File, _at: u64, _len: u64) -> bool {
    false
}

pub(crate) fn is_path_cached(_: &Path) -> bool {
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
    let output = Command::new("/usr/sbin/sysctl").args(["-n", "kern.bootsessionuuid"]).output()?;
    let id = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    if output.status.success() { Ok(id) } else { Err(ErrorKind::Unsupported.into()) }
}

/// Nothing tells two mounts of a device apart. So only a directory on a volume that stays mounted for a whole boot has an id.
pub(crate) fn mount_id(dir: &Path) -> io::Result<String> {
    let found = fs::metadata(dir)?;
    let is_on = |volume: &str| fs::metadata(volume).is_ok_and(|it| it.dev() == found.dev());
    if !BOOT_VOLUMES.into_iter().any(is_on) {
        return Err(ErrorKind::Unsupported.into());
    }
    Ok(format!("{}/{}", found.dev(), found.ino()))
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

#[cfg(test)]
mod tests {
    use super::{Errno, Path, mount_id, or_fsync};

    #[test]
    fn only_a_missing_full_sync_is_replaced() {
        let file = tempfile::tempfile().unwrap();
        assert!(or_fsync(Err(Errno::NOTSUP), &file).is_ok());
        assert_eq!(or_fsync(Err(Errno::IO), &file).unwrap_err().raw_os_error(), Some(Errno::IO.raw_os_error()));
    }

    #[test]
    fn only_directories_of_the_boot_volume_have_ids() {
        assert_ne!(mount_id(Path::new("/")).unwrap(), mount_id(Path::new("/usr")).unwrap());
        assert!(mount_id(Path::new("/dev")).is_err());
    }
}
