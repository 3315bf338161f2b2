//! What is lost if a cluster with older metadata takes the store over.

use super::saved::SavedMetadata;
use ottla_messages::records::metadata::MetadataRecord;
use ottla_wire::Uuid;
use std::collections::BTreeMap;

/// A tiered topic.
struct Shape<'a> {
    name: &'a str,
    partitions: usize,
}

impl SavedMetadata {
    /// Returns a sentence for each difference from the owner's metadata that costs remote records.
    #[must_use]
    pub fn losses_against(&self, owner: &SavedMetadata) -> Vec<String> {
        let mut own = self.tiered();
        let mut losses = Vec::new();
        for (id, Shape { name, partitions }) in owner.tiered() {
            let Some(here) = own.remove(&id) else {
                losses.push(format!(
                    "The owner's tiered topic {name} is missing or not tiered here, so its records are lost."
                ));
                continue;
            };
            if here.partitions < partitions {
                losses.push(format!("The owner's topic {name} has more partitions: ottla topics --alter --topic {name} --partitions {partitions}"));
            }
            let kept = self.retentions[here.name];
            let wanted = owner.retentions[name];
            losses.extend(shorter(name, "retention.ms", kept.ms, wanted.ms));
            losses.extend(shorter(name, "retention.bytes", kept.bytes, wanted.bytes));
        }
        losses.extend(own.values().map(|Shape { name, .. }| {
            format!("The owner has no tiered topic {name}, so consumers may wait for deleted objects. Delete it here, or its remote records.")
        }));
        losses
    }

    fn tiered(&self) -> BTreeMap<Uuid, Shape<'_>> {
        let mut topics = BTreeMap::new();
        for record in &self.records {
            if let MetadataRecord::Topic(topic) = record
                && self.retentions.contains_key(&*topic.name)
            {
                topics.insert(topic.topic_id, Shape { name: &topic.name, partitions: 0 });
            } else if let MetadataRecord::Partition(partition) = record
                && let Some(shape) = topics.get_mut(&partition.topic_id)
            {
                shape.partitions += 1;
            }
        }
        topics
    }
}

fn shorter(topic: &str, setting: &str, kept: i64, wanted: i64) -> Option<String> {
    (kept >= 0 && (wanted < 0 || kept < wanted)).then(|| {
        format!("{setting}={kept} would delete records that the owner keeps: ottla configs --alter --topic {topic} --add-config {setting}={wanted}")
    })
}
