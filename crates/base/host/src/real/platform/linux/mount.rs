//! Tells one mount of a file system from the next.
//!
//! Device and mount number are often the same again after `umount` and `mount`. ext4, xfs and f2fs make a directory in
//! sysfs when they are mounted, and its inode number comes only once in a boot. Containers see the same directory, and a
//! bind mount changes nothing. On other file systems, overlayfs for instance, the kernel's unique id of the mount serves
//! (Linux 6.8); it also changes when a container is made anew, which costs one check more than needed.

use rustix::fs::{AtFlags, CWD, StatxFlags};
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// File systems with a directory in sysfs for each mounted device.
const IN_SYSFS: [&str; 3] = ["ext4", "xfs", "f2fs"];
/// `STATX_MNT_ID_UNIQUE`, which is asked for and returned by the same bit.
const UNIQUE_ID: u32 = 0x4000;

/// An id of `dir` and of the mount that it lies on, as `Disk::mount_id` describes it.
pub(crate) fn mount_id(dir: &Path) -> io::Result<String> {
    let found = fs::metadata(dir)?;
    let device = format!("{}:{}", rustix::fs::major(found.dev()), rustix::fs::minor(found.dev()));
    let mount = match of_device(&device) {
        Some(mount) => mount,
        None => unique_id(dir)?,
    };
    Ok(format!("{device}/{}/{mount}", found.ino()))
}

/// The inode number of the directory in sysfs that the file system of a block device has made.
fn of_device(device: &str) -> Option<String> {
    let link = fs::read_link(format!("/sys/dev/block/{device}")).ok()?;
    let name = link.file_name()?.to_str()?;
    IN_SYSFS.iter().find_map(|kind| {
        let mounted = fs::metadata(format!("/sys/fs/{kind}/{name}")).ok()?;
        Some(format!("{kind}-{}", mounted.ino()))
    })
}

/// The number of the mount that comes only once in a boot. An older kernel has none.
fn unique_id(dir: &Path) -> io::Result<String> {
    let found = rustix::fs::statx(CWD, dir, AtFlags::empty(), StatxFlags::from_bits_retain(UNIQUE_ID))?;
    if found.stx_mask & UNIQUE_ID == 0 {
        return Err(io::ErrorKind::Unsupported.into());
    }
    Ok(format!("mount-{}", found.stx_mnt_id))
}
