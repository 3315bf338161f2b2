//! The keys of a segment's objects.

use super::custom::Custom;
use super::indexes::IndexKind;
use super::segment::{Malformed, SegmentRef};
use ottla_objects::Key;

/// The folder that `LocalTieredStorage` makes in its directory.
const LOCAL_FOLDER: &str = "kafka-tiered-storage";

/// The three objects of the plug-in.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PluginKeys {
    /// Of the chunks.
    pub log: Key,
    /// Of the indexes.
    pub indexes: Key,
    /// Of the manifest.
    pub manifest: Key,
}

impl PluginKeys {
    /// Returns the keys under the setting `key.prefix`. Custom metadata can move log and indexes, but not the manifest.
    pub fn of(prefix: &str, segment: &SegmentRef) -> Result<PluginKeys, Malformed> {
        let custom = Custom::read(segment.custom_metadata.as_deref().unwrap_or_default())?;
        let path = main_path(segment);
        let moved = format!("{}{}", custom.prefix.as_deref().unwrap_or(prefix), custom.path.as_ref().unwrap_or(&path));
        Ok(PluginKeys {
            log: key(format!("{moved}.log"))?,
            indexes: key(format!("{moved}.indexes"))?,
            manifest: key(format!("{prefix}{path}.rsm-manifest"))?,
        })
    }
}

/// Returns what the plug-in puts between prefix and suffix.
#[must_use]
pub fn main_path(segment: &SegmentRef) -> String {
    let SegmentRef { topic, topic_id, partition, id, start_offset, .. } = segment;
    format!("{topic}-{topic_id}/{partition}/{:020}-{id}", start_offset.0)
}

/// Returns the key that `LocalTieredStorage` gives an index, or for None the log.
pub fn local_key(segment: &SegmentRef, index: Option<IndexKind>) -> Result<Key, Malformed> {
    let SegmentRef { topic, topic_id, partition, id, start_offset, .. } = segment;
    let suffix = match index {
        None => "log",
        Some(IndexKind::Offset) => "index",
        Some(IndexKind::Time) => "timeindex",
        Some(IndexKind::ProducerSnapshot) => "snapshot",
        Some(IndexKind::LeaderEpochs) => "leader_epoch_checkpoint",
        Some(IndexKind::Aborted) => "txnindex",
    };
    key(format!("{LOCAL_FOLDER}/{topic}-{partition}-{topic_id}/{:020}-{id}.{suffix}", start_offset.0))
}

fn key(name: String) -> Result<Key, Malformed> {
    Key::new(name).ok_or_else(|| "its metadata gives no valid name for an object".into())
}
