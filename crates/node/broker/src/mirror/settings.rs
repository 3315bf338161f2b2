//! The settings of a mirror as this broker uses them.

use ottla_client::config::Given;
use ottla_host::java::SystemProperties;
use ottla_host::properties::providers::{self, PROVIDERS};
use ottla_metadata::mirror::{
    FETCH_BYTES, Mirror, PARTITION_FETCH_BYTES, SOURCE_CLUSTER_ID, TOPIC_PROPERTIES_EXCLUDE, UNCLEAN,
};
use ottla_metadata::settings::describe::Configs;
use ottla_metadata::settings::mirror::{KEY_ROWS, is_secret};
use ottla_mirror::status::Trouble;

/// Returns the mirror with the references in its secrets resolved, and without its config providers (KIP-421). Other values stay
/// as they are, because error messages quote them and would expose local files. Blocks while providers read their files.
pub(super) fn resolved(mirror: &Mirror) -> Result<Mirror, Trouble> {
    let trouble = |error: &dyn std::fmt::Display| {
        Trouble::new(
            format!("A secret of the mirror cannot be read: {error}."),
            "Correct its config.providers. Every broker needs the files and variables that they name.",
        )
    };
    let allowed = SystemProperties::of_environment().check_providers(|name| mirror.get(name));
    allowed.map_err(|error| trouble(&error))?;
    let (secret, mut settings): (Configs, Configs) = mirror
        .settings
        .clone()
        .into_iter()
        .partition(|(key, value)| key.starts_with(PROVIDERS) || is_secret(key, value));
    let secret = providers::resolve(&secret, ottla_java::pattern::matches).map_err(|error| trouble(&error))?;
    settings.extend(secret.values.into_iter().filter(|(key, _)| !key.starts_with(PROVIDERS)));
    Ok(Mirror { name: mirror.name.clone(), settings })
}

/// Returns the part of a mirror that its connections depend on. Tools change other keys often.
pub(super) fn of_connections(mirror: &Mirror) -> Mirror {
    let is_needed = |key: &str| {
        Given::is_known(key)
            || key.starts_with(PROVIDERS)
            || [SOURCE_CLUSTER_ID, FETCH_BYTES, PARTITION_FETCH_BYTES].contains(&key)
    };
    let settings = mirror.settings.clone().into_iter().filter(|(key, _)| is_needed(key)).collect();
    Mirror { name: mirror.name.clone(), settings }
}

/// Returns the number that a key has, or its default.
pub(super) fn bytes(mirror: &Mirror, key: &str) -> i32 {
    let default = || KEY_ROWS.iter().find(|row| row.name == key)?.default.text();
    mirror.get(key).or_else(default).and_then(|text| text.parse().ok()).unwrap_or(i32::MAX)
}

/// Returns whether records that the source has lost are removed without a recovery.
pub(super) fn always_truncates(mirror: &Mirror) -> bool {
    mirror.get(UNCLEAN).is_some_and(|text| text.eq_ignore_ascii_case("true"))
}

/// Returns whether logs start where those of the source do. They do not if the mirror has a retention of its own.
pub(super) fn follows_start(mirror: &Mirror) -> bool {
    let mut excluded = mirror.get(TOPIC_PROPERTIES_EXCLUDE).unwrap_or_default().split(',');
    !excluded.any(|pattern| ottla_java::pattern::matches(pattern.trim(), "retention.ms").unwrap_or(false))
}
