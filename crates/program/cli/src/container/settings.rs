//! Turns the variables and the mounted files of a container into the settings of its node.

use super::sources::{Image, Sources};
use super::variables::{Settings, set_default};
use super::{apache, bitnami, data, debezium, single};
use crate::failure::Failure;

const STATE_DIR: &str = "ottla.connect.ottla.state.dir";
const SHARED_MEMORY: &str = "/dev/shm";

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
    let lacks = |name: &str| settings.get(name).is_none_or(|value| value.trim().is_empty());
    let lacks_roles = lacks("process.roles");
    if lacks("log.dirs") && lacks("log.dir") {
        let older = data::older_volume(sources.files).filter(|_| lacks_roles);
        settings.insert("log.dirs".to_owned(), data::log_dir(sources.files, image, older));
    }
    if lacks_roles {
        if let Some(roles) = debezium::cluster_roles(sources, &settings) {
            debezium::complete(sources, roles, &mut settings);
        } else {
            debezium::name_single_node(sources, &mut settings);
            warnings.push(single::complete(sources, &mut settings)?);
        }
    }
    // On a read-only root, the node's own worker has no temporary directory, and a log directory may only hold logs.
    if settings.contains_key("ottla.quick.start") && !sources.files.is_writable(&std::env::temp_dir()) {
        set_default(&mut settings, STATE_DIR, SHARED_MEMORY);
        warnings.extend((settings[STATE_DIR] == SHARED_MEMORY).then(|| {
            format!("The root is read-only, so views keep their state in {SHARED_MEMORY}, which usually holds 64 MiB. For larger views, mount a volume at /tmp")
        }));
    }
    settings.retain(|name, _| !name.starts_with("zookeeper."));
    Ok(Plan { settings, warnings })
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
