//! The offsets topic: `["connector",{partition}]` → `{offset}`.
//!
//! Compaction compares the bytes of keys, so one partition can have several keys that differ in the order of their fields.
//! The newest record counts, and the next write deletes the other keys.

use super::{Entry, Image, Stamp};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// The image of an offsets topic: by connector, then by the partition with sorted fields.
#[derive(Clone, Default)]
pub(crate) struct SourceOffsets(BTreeMap<String, BTreeMap<String, Vec<Spelling>>>);

#[derive(Clone)]
struct Spelling {
    key: Vec<u8>,
    partition: Json,
    offset: Json,
    stamp: Stamp,
}

impl Image for SourceOffsets {
    fn apply(&mut self, entry: &Entry, stamp: Stamp) -> Option<()> {
        let (connector, partition): (String, Json) = serde_json::from_slice(&entry.key).ok()?;
        let offset = if entry.value.is_some() { entry.parse()? } else { Json::Null };
        let (partitions, name) = (self.0.entry(connector).or_default(), sorted(&partition));
        let mut spellings = partitions.remove(&name).unwrap_or_default();
        spellings.retain(|spelling| spelling.key != entry.key);
        if !offset.is_null() {
            spellings.push(Spelling { key: entry.key.clone(), partition, offset, stamp });
            spellings.sort_by_key(|spelling| spelling.stamp);
        }
        if !spellings.is_empty() {
            partitions.insert(name, spellings);
        }
        Some(())
    }
}

impl SourceOffsets {
    pub(crate) fn get(&self, connector: &str, partition: &Json) -> Option<Json> {
        self.spellings(connector, partition).last().map(|newest| newest.offset.clone())
    }

    /// Returns each partition of a connector with its offset.
    pub(crate) fn all(&self, connector: &str) -> Vec<(Json, Json)> {
        let partitions = self.0.get(connector).into_iter().flat_map(BTreeMap::values);
        let newest = partitions.filter_map(|spellings| spellings.last());
        newest.map(|newest| (newest.partition.clone(), newest.offset.clone())).collect()
    }

    /// Returns the records that set or delete the offset of a partition.
    pub(crate) fn entries(&self, connector: &str, partition: &Json, offset: Option<&Json>) -> Vec<Entry> {
        let key = json!([connector, partition]).to_string().into_bytes();
        let others = self.spellings(connector, partition).iter().filter(|spelling| spelling.key != key);
        let entry = Entry { key: key.clone(), value: offset.map(|offset| offset.to_string().into_bytes()) };
        [entry].into_iter().chain(others.map(|other| Entry::tombstone(other.key.clone()))).collect()
    }

    /// Returns key and value of every record that compaction would keep.
    pub(super) fn pairs(&self) -> impl Iterator<Item = (&[u8], String)> {
        let spellings = self.0.values().flat_map(BTreeMap::values).flatten();
        spellings.map(|spelling| (spelling.key.as_slice(), spelling.offset.to_string()))
    }

    fn spellings(&self, connector: &str, partition: &Json) -> &[Spelling] {
        let found = self.0.get(connector).and_then(|partitions| partitions.get(&sorted(partition)));
        found.map_or(&[], Vec::as_slice)
    }
}

fn sorted(partition: &Json) -> String {
    let mut partition = partition.clone();
    partition.sort_all_objects();
    partition.to_string()
}
