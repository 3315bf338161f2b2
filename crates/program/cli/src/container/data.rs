//! Where the data of a container is, and whether that is the place which its user has mounted for it.

use super::mounts::{Mount, MountTable};
use super::sources::{Files, Image};
use std::ffi::OsStr;
use std::path::Path;

/// The volume of the image.
pub(super) const VOLUME: &str = "/var/lib/kafka/data";
const BITNAMI_VOLUME: &str = "/bitnami/kafka/data";
const BITNAMI_MOUNTS: [&str; 3] = [BITNAMI_VOLUME, "/bitnami/kafka", "/bitnami"];
/// The volumes of Debezium's and wurstmeister's images. Each has the log directory one level below.
const PARENT_MOUNTS: [&str; 2] = ["/kafka/data", "/kafka"];
/// Where Apache's image keeps data: without any settings, and with settings that name no directory.
const APACHE_DIRS: [&str; 2] = ["/tmp/kraft-combined-logs", "/tmp/kafka-logs"];
/// Where the data is if the volume cannot be written.
const FALLBACK_DIR: &str = "/tmp/ottla-logs";

/// Returns the log directory on a volume that is mounted as for an image with ZooKeeper, or for Debezium's, if there is one.
///
/// Data on the volume is always chosen, so that a start either serves it or says why it cannot.
pub(super) fn older_volume(files: &dyn Files) -> Option<String> {
    let mounts = MountTable::read(files);
    if BITNAMI_MOUNTS.iter().any(|dir| mounts.is_mount_point(dir)) {
        return Some(BITNAMI_VOLUME.to_owned());
    }
    let parent = Path::new(PARENT_MOUNTS.into_iter().find(|dir| mounts.is_mount_point(dir))?);
    let below = PARENT_MOUNTS.iter().flat_map(|dir| files.list(dir.as_ref()));
    let mut used = below.filter(|dir| files.read(&dir.join("meta.properties")).is_ok());
    Some(used.next().unwrap_or_else(|| parent.join("ottla-logs")).display().to_string())
}

/// Chooses the log directory. The images differ in their defaults, and the user's volume is at one of them.
pub(super) fn log_dir(files: &dyn Files, image: Image, older: Option<String>) -> String {
    let own = if image == Image::Bitnami { BITNAMI_VOLUME } else { VOLUME };
    let has_data = |dir: &&str| files.exists(&Path::new(dir).join("meta.properties"));
    let mounts = MountTable::read(files);
    let mounted = APACHE_DIRS.into_iter().find(|dir| mounts.is_mount_point(dir));
    if let Some(dir) = [own].into_iter().chain(APACHE_DIRS).find(has_data).or(mounted).map(str::to_owned).or(older) {
        return dir;
    }
    // Apache's image never writes to its volume by default, so it starts whoever owns the volume.
    let falls_back = !files.is_writable(own.as_ref()) && files.is_writable("/tmp".as_ref());
    if image == Image::Apache && (has_data(&FALLBACK_DIR) || falls_back) { FALLBACK_DIR } else { own }.to_owned()
}

/// Returns the cause and the remedy if a log directory ends with the container, although the user has mounted a place for data.
pub(super) fn unused_mount(files: &dyn Files, log_dirs: &[String]) -> Option<String> {
    let mounts = MountTable::read(files);
    let dir = log_dirs.iter().find(|dir| mounts.holding(dir.as_ref()).is_some_and(|mount| !mount.is_durable))?;
    let is_used = |mount: &Mount| {
        log_dirs.iter().any(|dir| mounts.holding(dir.as_ref()).is_some_and(|holder| holder.point == mount.point))
    };
    let advice = if dir == FALLBACK_DIR {
        format!(
            "{VOLUME} was not writable at the first start, so the data is in {dir}. Give that volume to the container's user, or \
             run the container as the volume's owner"
        )
    } else {
        let unused =
            mounts.iter().find(|mount| mount.is_durable && is_for_data(files, mount, dir) && !is_used(mount))?;
        let point = unused.point.display();
        if Path::new(dir).starts_with(VOLUME) && Path::new(VOLUME).starts_with(&unused.point) {
            format!("The volume at {point} is hidden by the image's own volume at {VOLUME}. Mount yours at {VOLUME}")
        } else {
            let first_step =
                if unused.point == Path::new(VOLUME) { "Set" } else { &format!("Mount it at {VOLUME}, and set") };
            format!(
                "The volume at {point} is not used, because the data is in {dir}. {first_step} KAFKA_LOG_DIRS to {VOLUME}"
            )
        }
    };
    Some(format!("{advice}. A new container starts empty, so first copy {dir} out of the stopped one."))
}

/// Returns whether a mount is at or above a place where one of Kafka's images keeps data. A mount at `/tmp`, or one whose name
/// only suggests data, also has to be empty or to have a log directory.
fn is_for_data(files: &dyn Files, mount: &Mount, log_dir: &str) -> bool {
    let mut known = [log_dir, VOLUME, BITNAMI_VOLUME, PARENT_MOUNTS[0]].into_iter().chain(APACHE_DIRS);
    let is_above = known.any(|dir| Path::new(dir).starts_with(&mount.point));
    if is_above && mount.point != Path::new("/tmp") {
        return true;
    }
    let name = mount.point.file_name().unwrap_or_default().to_string_lossy();
    let is_named = ["data", "-logs"].iter().any(|end| name.ends_with(end)) && !mount.is_read_only;
    let entries = files.list(&mount.point);
    let is_hidden = |name: &OsStr| name == "lost+found" || name.as_encoded_bytes().starts_with(b".");
    let is_empty = entries.iter().filter_map(|path| path.file_name()).all(is_hidden);
    let has_log = entries.iter().chain([&mount.point]).any(|dir| files.read(&dir.join("meta.properties")).is_ok());
    (is_above || is_named) && (is_empty || has_log)
}
