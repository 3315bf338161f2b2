//! `ottla.delete.protection`: the topic stays, and no change of its settings deletes records that it would have kept.

use ottla_wire::error::ErrorCode;

use crate::controller::Refusal;
use crate::image::Image;
use crate::mirror::MirrorTopic;
use crate::settings::describe::Configs;
use crate::settings::topic::{DELETE_PROTECTION, is_protected};
use crate::settings::{Layers, TopicConfig};

pub(super) fn check_deletion(image: &Image, topic: &str) -> Result<(), Refusal> {
    if image.topic_configs(topic).is_some_and(|configs| is_protected(configs)) {
        Err(refusal(topic, "delete it"))
    } else {
        Ok(())
    }
}

/// A mirror topic follows its source, where the change was checked.
pub(in crate::controller) fn check_change(
    layers: &Layers<'_>,
    topic: &str,
    before: &Configs,
    after: &Configs,
) -> Result<(), Refusal> {
    if !is_protected(before) || !is_protected(after) || MirrorTopic::of(before).is_some_and(|own| own.state.is_copy()) {
        return Ok(());
    }
    let [before, after] =
        [before, after].map(|own| TopicConfig::effective(&Layers { topic: Some(own), ..layers.clone() }));
    let keeps_less = after.limit(after.retention_ms) < before.limit(before.retention_ms)
        || after.limit(after.retention_bytes) < before.limit(before.retention_bytes)
        || (after.compact && !before.compact);
    if keeps_less { Err(refusal(topic, "keep fewer of its records")) } else { Ok(()) }
}

fn refusal(topic: &str, action: &str) -> Refusal {
    Refusal::new(
        ErrorCode::POLICY_VIOLATION,
        format!("Topic {topic} has {DELETE_PROTECTION}=true. Remove that setting to {action}."),
    )
}
