//! What the store itself knows of one partition: its segments, the state at their end, and its log start.
//!
//! A log start within a segment shows in no object of the plug-in's layout. It is kept in `ottla/starts/`, so that records
//! which were deleted on purpose stay deleted when the disks are lost.

use super::found;
use crate::lineage::Lineage;
use crate::plan::resumed_start;
use crate::remote_log::RemoteLog;
use crate::segment::{RemoteSegment, TierPartition};
use crate::storage::archive::FOLDER;
use crate::storage::{RemoteError, RemoteStorage};
use futures_util::future::join_all;
use ottla_host::CollectTree;
use ottla_log::TierEnd;
use ottla_log::dir::checkpoint::read_epochs;
use ottla_log::epochs::Epochs;
use ottla_objects::{Put, StoreError};
use ottla_wire::Uuid;
use ottla_wire::ids::Offset;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Manifests that are read at a time.
const REQUESTS_MAX: usize = 16;

/// The objects of a partition. In the layout of `LocalTieredStorage` they have no manifests and no log start.
pub struct PartitionFolder<'a> {
    /// The store.
    pub storage: &'a RemoteStorage,
    /// The partition.
    pub partition: TierPartition,
}

/// The segments that have all their objects.
#[derive(Default)]
pub struct Listing(BTreeMap<Uuid, Listed>);

struct Listed {
    start: Offset,
    manifest: String,
}

/// The segments of the history that was copied last.
#[derive(Default)]
pub struct History {
    /// Those that can be read, as finished ones.
    pub log: RemoteLog,
    /// The highest start of a segment whose manifest the store refuses, such as one in an archive class.
    pub refused: Option<Offset>,
}

impl Listing {
    /// Returns whether the metadata lacks one of the segments.
    #[must_use]
    pub fn exceeds(&self, known: &RemoteLog) -> bool {
        self.0.keys().any(|id| known.segment(*id).is_none())
    }
}

impl PartitionFolder<'_> {
    /// Lists the segments that start at or after an offset.
    pub async fn list(&self, from: Offset) -> Result<Listing, RemoteError> {
        let Some(archive) = self.storage.archive() else { return Ok(Listing::default()) };
        let TierPartition { topic, topic_id, index } = &self.partition;
        let folder = format!("{topic}-{topic_id}/{index}/");
        let names = archive.list_after(&folder, Some(&format!("{folder}{:020}", from.0))).await?;
        let listed =
            |name: &str| found::named_by(name).map(|(start, id)| (id, Listed { start, manifest: name.to_owned() }));
        Ok(Listing(found::manifests(&names).into_values().flatten().filter_map(listed).collect_tree()))
    }

    /// Reads the manifests of the listed segments that `known` does not have as finished ones.
    pub async fn history(&self, listing: Listing, known: &RemoteLog) -> Result<History, RemoteError> {
        let mut history = History::default();
        let Some(archive) = self.storage.archive() else { return Ok(history) };
        let mut unread = listing.0;
        let finished = known.segments().filter(|one| one.is_finished() && unread.remove(&one.id).is_some());
        let mut segments: Vec<_> = finished.cloned().collect();
        for some in Vec::from_iter(unread.into_values()).chunks(REQUESTS_MAX) {
            let texts = join_all(some.iter().map(|listed| archive.text(&listed.manifest))).await;
            for (listed, text) in some.iter().zip(texts) {
                match text {
                    Err(StoreError::Refused(_)) => history.refused = history.refused.max(Some(listed.start)),
                    text => segments
                        .extend(text?.and_then(|text| found::segment(&self.partition, &listed.manifest, &text).ok())),
                }
            }
        }
        found::last_history(segments.iter().collect())
            .into_iter()
            .for_each(|segment| history.log.restore(segment.clone()));
        Ok(history)
    }

    /// Returns the state and the history of a log that continues behind `newest`. Records below `start` stay deleted.
    pub async fn end_behind(
        &self,
        remote: &RemoteLog,
        newest: &RemoteSegment,
        start: Offset,
    ) -> Result<(TierEnd, Lineage), RemoteError> {
        let reference = found::reference(&self.partition, newest);
        let indexes = self.storage.indexes(&reference).await?;
        let epochs = read_epochs(&String::from_utf8_lossy(&indexes.leader_epochs));
        let epochs = epochs
            .map_err(|error| RemoteError::Damaged(format!("remote {reference} has damaged leader epochs: {error}")))?;
        let epochs = Epochs::from_entries(epochs);
        let start = resumed_start(remote, newest, epochs.clone(), start);
        let mut lineage = Lineage { epochs: Arc::new(epochs), start, local_start: newest.end, end: newest.end };
        lineage.start = self.saved_start(remote, &lineage).await?;
        let end = TierEnd {
            log_start: lineage.start,
            end: newest.end,
            leader_epochs: indexes.leader_epochs.to_vec(),
            producer_snapshot: indexes.producer_snapshot.to_vec(),
        };
        Ok((end, lineage))
    }

    /// Returns the log's start, or the saved one if that is higher and lies in a segment of this log.
    pub async fn saved_start(&self, remote: &RemoteLog, lineage: &Lineage) -> Result<Offset, RemoteError> {
        let Some(archive) = self.storage.archive() else { return Ok(lineage.start) };
        let bytes = match archive.read(&self.start_name()).await {
            // S3 refuses the read of a missing object to a user who may not list the bucket.
            Err(StoreError::Refused(_)) => None,
            read => read?,
        };
        let saved = bytes.and_then(|bytes| {
            let (id, start) = str::from_utf8(&bytes).ok()?.split_once(' ')?;
            let start = Offset(start.parse().ok()?);
            lineage.shared_end(remote.segment(Uuid::parse(id)?)?, start).map(|_| start)
        });
        Ok(saved.map_or(lineage.start, |saved| saved.max(lineage.start)))
    }

    /// Saves a log start that lies within the segment with this id.
    pub async fn save_start(&self, segment: Uuid, start: Offset) -> Result<(), RemoteError> {
        let Some(archive) = self.storage.archive() else { return Ok(()) };
        Ok(archive.write(&self.start_name(), format!("{segment} {start}").into_bytes(), Put::Replace).await?)
    }

    /// Deletes the saved log start of a deleted partition.
    pub async fn delete_start(&self) -> Result<(), RemoteError> {
        let Some(archive) = self.storage.archive() else { return Ok(()) };
        Ok(archive.delete(&self.start_name()).await?)
    }

    fn start_name(&self) -> String {
        format!("{FOLDER}starts/{}-{}", self.partition.topic_id, self.partition.index)
    }
}
