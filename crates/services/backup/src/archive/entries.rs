//! The content of a small compacted partition in a backup: the last committed record of each key.

use super::catalog::{Catalog, offsets_of};
use super::folder::Archive;
use crate::error::BackupError;
use crate::format::state::Span;
use ottla_host::CollectTree;
use ottla_wire::batch::{BatchError, ControlKind, INFLATED_BYTES_MAX, StoredBatches, ValidBatch};
use std::collections::BTreeMap;

/// The value of a target state that stops a connector. Workers before Kafka 3.5 pause it.
const STOPPED: &[u8] = br#"{"state":"PAUSED","state.v2":"STOPPED"}"#;

/// A key with its value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The key.
    pub key: Vec<u8>,
    /// The value; None for a tombstone.
    pub value: Option<Vec<u8>>,
}

#[derive(Default)]
struct Replay {
    /// The last committed record of each key, with its offset.
    last: BTreeMap<Vec<u8>, (i64, Entry)>,
    /// The records of open transactions, by producer and offset.
    open: BTreeMap<i64, BTreeMap<i64, Entry>>,
}

/// Returns the entries of a partition of `topic` in the order of their offsets.
pub(crate) async fn read(
    archive: &Archive,
    catalog: &Catalog,
    topic: &str,
    span: &Span,
) -> Result<Vec<Entry>, BackupError> {
    if let Some(hole) = catalog.holes(span).first() {
        return Err(BackupError::damaged(format!("with {}", offsets_of(topic, hole)), "is missing or damaged"));
    }
    let mut replay = Replay::default();
    for read in catalog.reads(&[*span]) {
        for chunk in archive.chunks(&catalog.packs[read.pack], &read.extents).await? {
            replay
                .take(&chunk?, span)
                .map_err(|error| BackupError::damaged(format!("with {topic}"), format!("has {error}")))?;
        }
    }
    let by_offset: BTreeMap<i64, Entry> = replay.last.into_values().collect_tree();
    Ok(by_offset.into_values().collect())
}

impl Replay {
    fn take(&mut self, batches: &[u8], span: &Span) -> Result<(), BatchError> {
        let mut inflated = Vec::new();
        for stored in StoredBatches::new(batches) {
            let (header, bytes) = stored?;
            let bytes = header.to_current(bytes)?;
            let batch = ValidBatch::trusted(&bytes)?;
            let producer = batch.header().producer_id().0;
            for record in batch.records(&mut inflated, INFLATED_BYTES_MAX)? {
                let record = record?;
                let entry =
                    Entry { key: record.key.unwrap_or_default().to_vec(), value: record.value.map(<[u8]>::to_vec) };
                if !(span.start..span.copied).contains(&record.offset.0) {
                    continue;
                } else if batch.header().is_control() {
                    let ended = self
                        .open
                        .remove(&producer)
                        .filter(|_| ControlKind::parse(record.key) == Ok(ControlKind::Commit));
                    ended.into_iter().flatten().for_each(|(offset, entry)| self.commit(offset, entry));
                } else if batch.header().is_transactional() {
                    self.open.entry(producer).or_default().insert(record.offset.0, entry);
                } else {
                    self.commit(record.offset.0, entry);
                }
            }
        }
        Ok(())
    }

    fn commit(&mut self, offset: i64, entry: Entry) {
        if self.last.get(&entry.key).is_none_or(|(other, _)| *other < offset) {
            self.last.insert(entry.key.clone(), (offset, entry));
        }
    }
}

/// Returns the names of the connectors in Connect's config topic.
pub(crate) fn connectors(entries: &[Entry]) -> Vec<String> {
    let names =
        entries.iter().filter(|entry| entry.value.is_some()).filter_map(|entry| entry.key.strip_prefix(b"connector-"));
    names.map(|name| String::from_utf8_lossy(name).into_owned()).collect()
}

/// Returns the record of Connect's config topic that stops a connector.
pub(crate) fn stop(connector: &str) -> Entry {
    Entry { key: format!("target-state-{connector}").into(), value: Some(STOPPED.to_vec()) }
}
