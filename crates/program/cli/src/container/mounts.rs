//! The mounts of a container, and whether they outlive it.

use super::sources::Files;
use std::path::{Path, PathBuf};

/// The length of the name that Docker, Podman and containerd give to an anonymous volume.
const ANONYMOUS_NAME_LENGTH: usize = 64;

/// One line of `/proc/self/mountinfo`.
pub(super) struct Mount {
    pub(super) point: PathBuf,
    /// False for the root, for memory, and for the anonymous volumes that an engine makes for the image's `VOLUME`.
    pub(super) is_durable: bool,
    pub(super) is_read_only: bool,
}

/// All mounts, in the kernel's order.
pub(super) struct MountTable(Vec<Mount>);

impl MountTable {
    /// Returns an empty table on a system without `/proc`.
    pub(super) fn read(files: &dyn Files) -> MountTable {
        MountTable(files.read("/proc/self/mountinfo".as_ref()).unwrap_or_default().lines().filter_map(parse).collect())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Mount> {
        self.0.iter()
    }

    pub(super) fn is_mount_point(&self, path: &str) -> bool {
        self.iter().any(|mount| mount.point == Path::new(path))
    }

    /// Returns the mount that holds a path.
    pub(super) fn holding(&self, path: &Path) -> Option<&Mount> {
        self.iter().filter(|mount| path.starts_with(&mount.point)).max_by_key(|mount| mount.point.components().count())
    }
}

fn parse(line: &str) -> Option<Mount> {
    let (of_mount, of_file_system) = line.split_once(" - ")?;
    let mut fields = of_mount.split(' ').skip(3);
    let source = fields.next()?;
    let point = fields.next()?.replace("\\040", " ");
    let is_read_only = fields.next()?.split(',').any(|option| option == "ro");
    let name = source.trim_end_matches("/_data").rsplit('/').next()?;
    let is_anonymous = name.len() == ANONYMOUS_NAME_LENGTH && name.bytes().all(|byte| byte.is_ascii_hexdigit());
    // A directory of the host's own tmpfs outlives the container.
    let is_memory = of_file_system.starts_with("tmpfs ") && source == "/";
    let is_durable = !(point == "/" || is_anonymous || is_memory || source.contains("kubernetes.io~empty-dir"));
    Some(Mount { point: point.into(), is_durable, is_read_only })
}
