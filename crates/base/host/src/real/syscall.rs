//! The few system calls that no safe library offers. The only file of this crate that may say `unsafe`.
#![expect(
    unsafe_code,
    reason = "sync_file_range, cachestat, open-file-description locks and glibc's name services have no safe wrapper"
)]

use std::io;
use std::os::fd::{AsRawFd, BorrowedFd};

#[cfg(all(target_os = "linux", not(feature = "posix")))]
pub(super) mod linux {
    use std::io;
    use std::os::fd::{AsRawFd, BorrowedFd};

    /// Starts writing the dirty pages of a range to the device and returns without waiting for them.
    pub(crate) fn start_writeback(file: BorrowedFd<'_>, at: u64, len: u64) -> io::Result<()> {
        let at = i64::try_from(at).map_err(|_| io::ErrorKind::InvalidInput)?;
        let len = i64::try_from(len).map_err(|_| io::ErrorKind::InvalidInput)?;
        // SAFETY: the descriptor is open for the length of the borrow, and no memory is passed.
        let done = unsafe { libc::sync_file_range(file.as_raw_fd(), at, len, libc::SYNC_FILE_RANGE_WRITE) };
        if done == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
    }

    /// Returns the counters of `struct cachestat` for a range: pages that are cached, dirty, under writeback, evicted and
    /// recently evicted. Fails before Linux 6.5.
    pub(crate) fn cachestat(file: BorrowedFd<'_>, at: u64, len: u64) -> io::Result<[u64; 5]> {
        /// The number of `cachestat` on x86-64 and arm64.
        const CACHESTAT: libc::c_long = 451;
        let range = [at, len];
        let mut counters = [0_u64; 5];
        let no_flags: libc::c_uint = 0;
        // SAFETY: the descriptor is open for the length of the borrow. The kernel reads two and writes five 64-bit numbers.
        let done =
            unsafe { libc::syscall(CACHESTAT, file.as_raw_fd(), range.as_ptr(), counters.as_mut_ptr(), no_flags) };
        if done == 0 { Ok(counters) } else { Err(io::Error::last_os_error()) }
    }
}

/// Locks the whole file for writing, or fails with `WouldBlock`. The lock belongs to this open file, so that closing
/// another descriptor of the file keeps it; it conflicts with the record locks that a JVM takes, both ways.
pub(super) fn lock_exclusively(file: BorrowedFd<'_>) -> io::Result<()> {
    let whole_file = libc::flock {
        l_type: libc::F_WRLCK as libc::c_short,
        l_whence: libc::SEEK_SET as libc::c_short,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    };
    // SAFETY: the descriptor is open for the length of the borrow, and the kernel only reads `whole_file`.
    let done = unsafe { libc::fcntl(file.as_raw_fd(), libc::F_OFD_SETLK, &raw const whole_file) };
    if done == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Makes a static program look names up in `/etc/hosts`, DNS and `/etc/passwd` only. Call it before any thread starts.
///
/// Otherwise glibc loads the plugins of `/etc/nsswitch.conf`. Those belong to the machine's own glibc and may crash ours.
pub fn refuse_name_plugins() {
    #[cfg(all(target_env = "gnu", target_feature = "crt-static"))]
    {
        unsafe extern "C" {
            fn __nss_configure_lookup(database: *const libc::c_char, services: *const libc::c_char) -> libc::c_int;
        }
        for (database, services) in [(c"hosts", c"files dns"), (c"passwd", c"files"), (c"services", c"files")] {
            // SAFETY: both texts end with a zero byte and are only read. The call fails only for an unknown database.
            unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
        }
    }
}
