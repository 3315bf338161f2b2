//! The records of the progress topic. They are a stored format: the key is `TOPIC PARTITION`, and the value is JSON.

use crate::stores::changelog_of;
use ottla_client::admin::TopicDescription;
use ottla_client::{Committed, TopicPartition};
use serde_json::{Value as Json, json};

/// A reset has a key of its own, so that compaction keeps the last commit beside it.
const RESET_SUFFIX: &str = " reset";
/// A mirror or a restore raises the leader epochs of a topic by at least so much.
const COPY_EPOCHS: i32 = 50_000;

/// `ottla.progress.topic`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::runtime) enum ProgressRule {
    Off,
    /// The application runs without the topic if the cluster refuses to create it.
    Optional,
    Required,
}

/// The last commit of one input.
#[derive(Clone, PartialEq, Debug)]
pub(in crate::runtime) struct ProgressRecord {
    pub(in crate::runtime) place: TopicPartition,
    /// [`TopicIdentity::id`] of the input.
    pub(in crate::runtime) topic_id: u32,
    pub(in crate::runtime) committed: Committed,
    /// None if the metadata of the offset has the whole seal.
    pub(in crate::runtime) whole_seal: Option<String>,
    /// None unless an operator has set the offset. It then replaces the commits before this offset of the progress topic.
    pub(in crate::runtime) reset_at: Option<i64>,
}

/// Tells the topics of one name apart.
#[derive(Clone, Copy, Default, Debug)]
pub(in crate::runtime) struct TopicIdentity {
    /// The digest of its id, or 0 if that is unknown.
    pub(in crate::runtime) id: u32,
    /// It is above 0 if a mirror or a restore has written the topic, and rises with each further one.
    pub(in crate::runtime) generation: i32,
}

impl TopicIdentity {
    pub(in crate::runtime) fn of(topic: &TopicDescription) -> TopicIdentity {
        TopicIdentity {
            id: if topic.id.is_zero() { 0 } else { ottla_wire::batch::crc(&topic.id.0).max(1) },
            generation: topic.partitions.first().map_or(0, |first| first.leader_epoch.0 / COPY_EPOCHS),
        }
    }
}

/// Returns the progress topic of an application. It is named like a changelog, so tools hide, guard and reset it with the state.
#[must_use]
pub fn progress_topic(application: &str) -> String {
    changelog_of(application, "ottla-progress")
}

impl ProgressRule {
    pub(in crate::runtime) const NAMES: &[&str] = &["off", "optional", "required"];

    pub(in crate::runtime) fn of_setting(name: &str) -> ProgressRule {
        match name {
            "required" => ProgressRule::Required,
            "optional" => ProgressRule::Optional,
            _ => ProgressRule::Off,
        }
    }
}

impl ProgressRecord {
    pub(in crate::runtime) fn key(&self) -> String {
        format!("{} {}{}", self.place.topic, self.place.partition, self.reset_at.map_or("", |_| RESET_SUFFIX))
    }

    pub(in crate::runtime) fn value(&self) -> String {
        let Committed { offset, leader_epoch, metadata } = &self.committed;
        let seal = &self.whole_seal;
        let mut value =
            json!({ "epoch": leader_epoch, "id": self.topic_id, "metadata": metadata, "offset": offset, "seal": seal });
        self.reset_at.into_iter().for_each(|at| value["reset_at"] = at.into());
        value.to_string()
    }

    pub(super) fn parse(key: &[u8], value: &[u8]) -> Option<ProgressRecord> {
        let (topic, partition) = str::from_utf8(key).ok()?.split_once(' ')?;
        let place = TopicPartition::new(topic, partition.trim_end_matches(RESET_SUFFIX).parse().ok()?);
        let value: Json = serde_json::from_slice(value).ok()?;
        let committed = Committed {
            offset: value["offset"].as_i64().filter(|offset| *offset >= 0)?,
            leader_epoch: value["epoch"].as_i64().and_then(|epoch| epoch.try_into().ok()),
            metadata: value["metadata"].as_str()?.to_owned(),
        };
        let whole_seal = value["seal"].as_str().map(str::to_owned);
        let topic_id = value["id"].as_u64()?.try_into().ok()?;
        Some(ProgressRecord { place, topic_id, committed, whole_seal, reset_at: value["reset_at"].as_i64() })
    }

    /// Returns whether the offset is one of this topic or of its copy. The offsets of a deleted topic end with it, as in a group.
    pub(super) fn is_of(&self, topic: &TopicDescription) -> bool {
        let TopicIdentity { id, generation } = TopicIdentity::of(topic);
        topic.name == self.place.topic && (self.topic_id == id || self.topic_id == 0 || id == 0 || generation > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::ProgressRecord;

    #[test]
    fn record_has_a_fixed_format() {
        let value = r#"{"epoch":3,"id":9,"metadata":"AgAAAAAAAAPo","offset":50,"seal":null}"#;
        let record = ProgressRecord::parse(b"orders 2", value.as_bytes()).unwrap();
        assert_eq!((record.place.partition, record.committed.offset, record.committed.leader_epoch), (2, 50, Some(3)));
        assert_eq!((&*record.key(), &*record.value()), ("orders 2", value));
        assert_eq!(ProgressRecord::parse(b"orders 2", b"[]"), None);
    }
}
