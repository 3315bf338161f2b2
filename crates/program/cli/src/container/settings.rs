//! Turns the variables and the mounted files of a container into the settings of its node.

use super::sources::{Files, Image, Sources};
use super::variables::Settings;
use super::{apache, bitnami, single};
use crate::failure::Failure;
use std::path::Path;

/// The volume of the image.
const VOLUME: &str = "/var/lib/kafka/data";
const BITNAMI_VOLUME: &str = "/bitnami/kafka/data";
const BITNAMI_MOUNTS: [&str; 3] = [BITNAMI_VOLUME, "/bitnami/kafka", "/bitnami"];
/// The volumes of Debezium's and wurstmeister's images. Each has the log directory one level below.
const PARENT_MOUNTS: [&str; 2] = ["/kafka/data", "/kafka"];
/// Where Apache's image keeps data: without any settings, and with settings that name no directory.
const APACHE_DIRS: [&str; 2] = ["/tmp/kraft-combined-logs", "/tmp/kafka-logs"];
/// Where the data is if the volume cannot be written. It is none of Apache's directories, so it is never taken for a mount.
const FALLBACK_DIR: &str = "/tmp/ottla-logs";

/// The settings of a node, and what its operator should know about them.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) settings: Settings,
    pub(super) warnings: Vec<String>,
}

/// Returns the settings by the rules of an image.
pub(super) fn plan(sources: &Sources<'_>, image: Image) -> Result<Plan, Failure> {
    let mut settings = match image {
        Image::Apache | Image::Confluent => apache::settings(sources)?,
        Image::Bitnami => bitnami::settings(sources)?,
    };
    let mut warnings = Vec::new();
    if image == Image::Bitnami {
        warnings.extend(bitnami::jaas_warning(sources));
    }
    let mut volume = None;
    if settings.get("process.roles").is_none_or(|roles| roles.trim().is_empty()) {
        warnings.push(single::complete(sources, &mut settings)?);
        volume = older_volume(sources.files);
    }
    settings.retain(|name, _| !name.starts_with("zookeeper."));
    if ["log.dirs", "log.dir"].iter().all(|name| settings.get(*name).is_none_or(|dirs| dirs.trim().is_empty())) {
        settings.insert("log.dirs".to_owned(), data_dir(sources.files, image, volume, &mut warnings));
    }
    Ok(Plan { settings, warnings })
}

/// Returns the log directory on a volume that is mounted as for an image with ZooKeeper, if there is one.
///
/// Data on the volume is always chosen, so that a start either serves it or says why it cannot.
fn older_volume(files: &dyn Files) -> Option<String> {
    let mounts = files.read("/proc/self/mounts".as_ref()).unwrap_or_default();
    let is_mounted = |dir: &&str| mounts.lines().any(|line| line.split(' ').nth(1) == Some(dir));
    if BITNAMI_MOUNTS.iter().any(is_mounted) {
        return Some(BITNAMI_VOLUME.to_owned());
    }
    let parent = Path::new(PARENT_MOUNTS.into_iter().find(is_mounted)?);
    let below = PARENT_MOUNTS.iter().flat_map(|dir| files.list(dir.as_ref()));
    let mut used = below.filter(|dir| files.read(&dir.join("meta.properties")).is_ok());
    Some(used.next().unwrap_or_else(|| parent.join("ottla-logs")).display().to_string())
}

/// Chooses the log directory. The images differ in their defaults, and the user's volume is at one of them.
fn data_dir(files: &dyn Files, image: Image, older: Option<String>, warnings: &mut Vec<String>) -> String {
    let own = if image == Image::Bitnami { BITNAMI_VOLUME } else { VOLUME };
    let has_data = |dir: &&str| files.exists(&Path::new(dir).join("meta.properties"));
    // The image has none of Apache's directories, so one that exists is a mount.
    let is_mounted = |dir: &&str| files.exists(dir.as_ref());
    let found = [own].into_iter().chain(APACHE_DIRS).find(has_data);
    if let Some(dir) = found.or_else(|| APACHE_DIRS.into_iter().find(is_mounted)).map(str::to_owned).or(older) {
        return dir;
    }
    // Apache's image never writes to its volume by default, so it starts whoever owns the volume.
    if image == Image::Apache && (has_data(&FALLBACK_DIR) || !files.is_writable(own.as_ref())) {
        warnings.push(format!(
            "{own} was not writable at the first start, so the data is in {FALLBACK_DIR} and ends with the container. To keep \
             data, give the volume to the container's user and make a new container"
        ));
        return FALLBACK_DIR.to_owned();
    }
    own.to_owned()
}

/// Returns a properties file that has exactly these settings.
pub(super) fn text(settings: &Settings) -> String {
    let mut text = "# Written at each start from the environment and the mounted files.\n".to_owned();
    for (name, value) in settings {
        push_escaped(&mut text, name, "=: #!");
        text.push('=');
        if value.starts_with(' ') {
            text.push('\\');
        }
        push_escaped(&mut text, value, "");
        text.push('\n');
    }
    text
}

fn push_escaped(text: &mut String, word: &str, special: &str) {
    for letter in word.chars() {
        match letter {
            '\n' => text.push_str("\\n"),
            _ if letter.is_ascii_control() => text.push_str(&format!("\\u{:04x}", u32::from(letter))),
            _ if letter == '\\' || special.contains(letter) => text.extend(['\\', letter]),
            _ => text.push(letter),
        }
    }
}

#[cfg(test)]
mod tests;
