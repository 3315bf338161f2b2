//! What a cluster saves for its restore, as JSON.

use crate::plan::TierRules;
use ottla_host::CollectTree;
use ottla_messages::records::metadata::{ConfigRecord, MetadataRecord, PartitionRecord};
use ottla_metadata::image::NO_LEADER;
use ottla_metadata::settings::Layers;
use ottla_metadata::{ConfigResource, Image, Topic};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The metadata of a cluster without the state of its nodes.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct SavedMetadata {
    /// Records that apply to an empty image.
    #[serde(with = "records")]
    pub records: Vec<MetadataRecord<'static>>,
    /// The brokers and controllers that have registered.
    pub(super) nodes: BTreeSet<i32>,
    /// The retention of each tiered topic, which may come from a file that is lost with its node.
    pub(super) retentions: BTreeMap<String, Retention>,
    /// The secrets that were left out, for the report.
    pub(super) withheld: BTreeSet<String>,
}

/// The limits of a whole log; -1 is none.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Retention {
    pub(super) ms: i64,
    pub(super) bytes: i64,
}

/// A committed offset.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct GroupOffset {
    /// Id of the group.
    pub group: String,
    /// Name of the topic.
    pub topic: String,
    /// Id of the topic, because another topic may take the name.
    pub topic_id: String,
    /// Index of the partition.
    pub partition: i32,
    /// The next offset to read.
    pub offset: i64,
}

impl Retention {
    pub(super) const NONE: Retention = Retention { ms: -1, bytes: -1 };

    /// Returns None if the topic is not tiered.
    pub(super) fn of(rules: TierRules) -> Option<Retention> {
        let bytes = rules.retention_bytes.and_then(|bytes| i64::try_from(bytes).ok());
        rules.tiering.map(|_| Retention { ms: rules.retention_ms.unwrap_or(-1), bytes: bytes.unwrap_or(-1) })
    }
}

impl SavedMetadata {
    /// Returns all that a restore uses of an image. `rules` returns the effective rules of a topic.
    #[must_use]
    pub fn of(image: &Image, rules: impl Fn(&Topic) -> TierRules) -> SavedMetadata {
        let retention = |topic: &Topic| Some((topic.name.to_string(), Retention::of(rules(topic))?));
        let brokers = image.brokers().map(|broker| broker.id.0);
        SavedMetadata {
            records: image.to_records().filter_map(lasting).collect(),
            nodes: brokers.chain(image.controllers().map(|controller| controller.id.0)).collect_tree(),
            retentions: image.topics().filter_map(|topic| retention(topic)).collect_tree(),
            withheld: BTreeSet::new(),
        }
    }

    /// Removes credentials and secret settings, and notes their kinds.
    pub fn withhold_secrets(&mut self) {
        self.withheld.extend(self.records.iter().filter_map(secret));
        self.records.retain(|record| secret(record).is_none());
    }
}

/// Returns what is left of a record without the nodes.
fn lasting(record: MetadataRecord<'static>) -> Option<MetadataRecord<'static>> {
    match record {
        MetadataRecord::RegisterBroker(_) | MetadataRecord::RegisterController(_) | MetadataRecord::FeatureLevel(_) => {
            None
        }
        MetadataRecord::Config(config) if is_of_nodes(&config) => None,
        MetadataRecord::Partition(partition) => Some(MetadataRecord::Partition(PartitionRecord {
            partition_id: partition.partition_id,
            topic_id: partition.topic_id,
            replicas: partition.replicas.into_iter().filter(|id| !partition.adding_replicas.contains(id)).collect(),
            leader: NO_LEADER.0,
            leader_epoch: partition.leader_epoch,
            ..PartitionRecord::default()
        })),
        other => Some(other),
    }
}

fn is_of_nodes(config: &ConfigRecord<'_>) -> bool {
    let is_of_one = config.resource_type == ConfigResource::BROKER && !config.resource_name.is_empty();
    is_of_one || config.name.ends_with(".replication.throttled.replicas")
}

/// Names the secret that a record holds. A broker's setting is one unless it is known to be no password.
fn secret(record: &MetadataRecord<'_>) -> Option<String> {
    match record {
        MetadataRecord::UserScramCredential(_) => Some("SCRAM users".to_owned()),
        MetadataRecord::DelegationToken(_) => Some("delegation tokens".to_owned()),
        MetadataRecord::Config(config) if config.resource_type == ConfigResource::BROKER => {
            Layers::default().describe_foreign(&config.name).sensitive.then(|| format!("the setting {}", config.name))
        }
        _ => None,
    }
}

/// Metadata records as Kafka's bytes in base64.
mod records {
    use base64::Engine;
    use base64::prelude::BASE64_STANDARD;
    use ottla_messages::records::metadata::MetadataRecord;
    use ottla_metadata::MetadataVersion;
    use ottla_wire::Encoder;
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

    pub(super) fn serialize<S: Serializer>(records: &[MetadataRecord<'static>], to: S) -> Result<S::Ok, S::Error> {
        let text = |record: &MetadataRecord<'_>| {
            let mut out = Encoder::new();
            record.encode(&mut out, MetadataVersion::LATEST.record_version(record)).map_err(ser::Error::custom)?;
            Ok(BASE64_STANDARD.encode(out.bytes()))
        };
        records.iter().map(text).collect::<Result<Vec<_>, S::Error>>()?.serialize(to)
    }

    pub(super) fn deserialize<'a, D: Deserializer<'a>>(from: D) -> Result<Vec<MetadataRecord<'static>>, D::Error> {
        let record = |text: &String| {
            let bytes = BASE64_STANDARD.decode(text).map_err(de::Error::custom)?;
            Ok(MetadataRecord::decode(&bytes).map_err(de::Error::custom)?.0.into_owned())
        };
        Vec::<String>::deserialize(from)?.iter().map(record).collect()
    }
}
