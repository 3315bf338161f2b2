//! Which topic names are allowed.

use ottla_wire::error::ErrorCode;

use super::Refusal;
use crate::image::{ConfigResource, Image};
use crate::settings::config::tiering::REMOTE_LOG_METADATA;
use crate::settings::topic_config;

const NAME_LENGTH_MAX: usize = 249;
/// The metadata log looks like a topic and is none.
pub(super) const METADATA_TOPIC: &str = "__cluster_metadata";

/// Refuses to delete or grow the metadata topic of tiered storage while a topic is tiered. Kafka allows both, and then
/// finds no remote record any more.
pub(super) fn check_dispensable(image: &Image, name: &str) -> Result<(), Refusal> {
    if name != REMOTE_LOG_METADATA {
        return Ok(());
    }
    let mut topics = image.all_configs().filter(|(resource, _)| resource.kind == ConfigResource::TOPIC);
    let Some((tiered, _)) = topics.find(|(_, configs)| topic_config::is_tiered(configs)) else { return Ok(()) };
    let text = format!(
        "{REMOTE_LOG_METADATA} locates the remote records of tiered topics such as {}. It cannot be deleted or get more \
         partitions while a topic has remote.storage.enable=true.",
        tiered.name
    );
    Err(Refusal::new(ErrorCode::POLICY_VIOLATION, text))
}

/// Checks a topic name: 1 to 249 of `a-z A-Z 0-9 . _ -`, but not `.` or `..`.
///
/// # Errors
/// What is wrong with it, in Kafka's words.
pub fn check_topic_name(name: &str) -> Result<(), String> {
    let wrong = if name.is_empty() {
        "the empty string is not allowed".to_owned()
    } else if matches!(name, "." | "..") {
        format!("'{name}' is not allowed")
    } else if name.encode_utf16().count() > NAME_LENGTH_MAX {
        format!("the length of '{name}' is longer than the max allowed length {NAME_LENGTH_MAX}")
    } else if !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-')) {
        format!("'{name}' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'")
    } else {
        return Ok(());
    };
    Err(format!("Topic name is invalid: {wrong}"))
}

/// Checks the name of a topic that does not exist. Metrics treat `.` and `_` alike, so two names may not differ only in them.
pub(super) fn check_new_name(image: &Image, name: &str) -> Result<(), Refusal> {
    let wrong = |text| Refusal::new(ErrorCode::INVALID_TOPIC_EXCEPTION, text);
    check_topic_name(name).map_err(wrong)?;
    match colliding(image, name) {
        Some(other) => Err(wrong(format!("Topic '{name}' collides with existing topic: {other}"))),
        None => Ok(()),
    }
}

/// Tries both characters at each separator, and follows only the spellings with which some topic's name begins.
fn colliding(image: &Image, name: &str) -> Option<String> {
    let is_used =
        |prefix: &String| image.topics_from(prefix).next().is_some_and(|topic| topic.name.starts_with(prefix));
    let mut parts = name.split(['.', '_']);
    let mut spellings = vec![parts.next()?.to_owned()];
    for part in parts {
        let longer = spellings.iter().flat_map(|start| ['.', '_'].map(|separator| format!("{start}{separator}{part}")));
        spellings = longer.filter(is_used).collect();
    }
    spellings.into_iter().find(|spelling| image.topic(spelling).is_some())
}
