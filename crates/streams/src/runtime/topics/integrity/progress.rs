//! The progress topic, which keeps the last commit of each input. A group forgets its offsets after a week without members.
//!
//! Each transaction writes its offsets to the group and to this topic, so both have the same commit. An offset of the group has
//! priority, because an operator may have reset it. The topic supplies the offsets that the group lacks, and the seals for which
//! the metadata of an offset has no room. Its records are a stored format: the key is `TOPIC PARTITION`, and the value is JSON.

use super::IntegrityError;
use super::seal::OffsetSeal;
use super::tracked::TrackedTopic;
use crate::runtime::StreamsError;
use crate::stores::changelog_of;
use ottla_client::admin::LogOffsets;
use ottla_client::consume::ReadRange;
use ottla_client::{At, Client, Committed, TopicPartition};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::time::Duration;

const FETCH_BYTES: i32 = 1 << 20;
/// The time between two fetches while a transaction is open.
const OPEN_PAUSE: Duration = Duration::from_millis(50);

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
    pub(super) place: TopicPartition,
    /// The digest of the id of the input's topic, or 0.
    pub(super) topic_id: u32,
    pub(super) committed: Committed,
    /// None if the metadata of the offset has the whole seal.
    pub(super) whole_seal: Option<OffsetSeal>,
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
        format!("{} {}", self.place.topic, self.place.partition)
    }

    pub(in crate::runtime) fn value(&self) -> String {
        let Committed { offset, leader_epoch, metadata } = &self.committed;
        let seal = self.whole_seal.as_ref().map(|seal| seal.text(&self.place));
        json!({ "epoch": leader_epoch, "id": self.topic_id, "metadata": metadata, "offset": offset, "seal": seal })
            .to_string()
    }

    fn parse(key: &[u8], value: &[u8]) -> Option<ProgressRecord> {
        let (topic, partition) = str::from_utf8(key).ok()?.split_once(' ')?;
        let place = TopicPartition::new(topic, partition.parse().ok()?);
        let value: Json = serde_json::from_slice(value).ok()?;
        let committed = Committed {
            offset: value["offset"].as_i64().filter(|offset| *offset >= 0)?,
            leader_epoch: value["epoch"].as_i64().and_then(|epoch| epoch.try_into().ok()),
            metadata: value["metadata"].as_str()?.to_owned(),
        };
        let whole_seal = value["seal"].as_str().and_then(|text| OffsetSeal::parse(&place, text, committed.offset));
        Some(ProgressRecord { topic_id: value["id"].as_u64()?.try_into().ok()?, place, committed, whole_seal })
    }

    /// Returns whether the offset is one of this topic or of its copy. The offsets of a deleted topic end with it, as in a group.
    pub(super) fn is_of(&self, topic: &TrackedTopic) -> bool {
        let is_same = self.topic_id == topic.id || self.topic_id == 0 || topic.id == 0;
        topic.name == self.place.topic && (is_same || topic.generation > 0)
    }
}

/// Returns the last record of each input. It waits for open transactions, which end by their timeout at the latest.
pub(super) async fn read(client: &Client, application: &str) -> Result<Vec<ProgressRecord>, StreamsError> {
    let place = TopicPartition::new(progress_topic(application), 0);
    let mut next = offset(client, LogOffsets::of([place.clone()], At::Earliest)).await?;
    let end = offset(client, LogOffsets::of([place.clone()], At::Latest).checked()).await?;
    let mut last = BTreeMap::new();
    while next < end {
        let range = ReadRange { offsets: next..end, bytes_max: FETCH_BYTES, is_committed: true };
        let batches = client.read_range(&place, &range).await?;
        if std::mem::replace(&mut next, batches.reached) == next {
            client.host().sleep(OPEN_PAUSE).await;
        }
        for batch in batches {
            for record in batch?.records() {
                last.insert(record.key.unwrap_or_default().to_vec(), record.value.map(<[u8]>::to_vec));
            }
        }
    }
    let parsed = last.iter().filter_map(|(key, value)| Some(ProgressRecord::parse(key, value.as_ref()?)));
    Ok(parsed.collect::<Option<_>>().ok_or(IntegrityError::Shortened { place })?)
}

async fn offset(client: &Client, wanted: LogOffsets) -> Result<i64, StreamsError> {
    let found = client.admin().describe(wanted).await?.into_values().next().transpose()?;
    Ok(found.flatten().map_or(0, |found| found.offset))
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
