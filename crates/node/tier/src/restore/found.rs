//! The segments that a listing of the store shows.

use crate::layout::indexes::IndexKind;
use crate::layout::manifest::Manifest;
use crate::layout::names::main_path;
use crate::layout::{Malformed, SegmentRef};
use crate::remote_log::RemoteLog;
use crate::segment::{RemoteSegment, SegmentState, TierPartition};
use ottla_host::{CollectTree, WallClock};
use ottla_log::epochs::EpochStart;
use ottla_metadata::controller::check_topic_name;
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

const MANIFEST: &str = ".rsm-manifest";
/// Characters of an id in Kafka's base64.
const ID_CHARS: usize = 22;
/// A name with a higher index is not that of a partition.
const INDEX_MAX: i32 = 100_000;

/// The remote records of a partition.
#[derive(Clone, Debug, Default)]
pub(super) struct Found {
    pub(super) log: RemoteLog,
    /// The offsets that the restored log has.
    pub(super) span: Range<i64>,
    /// The offsets within `span` that no segment has.
    pub(super) holes: Vec<Range<i64>>,
    /// Segments that a later history has replaced.
    pub(super) abandoned: usize,
    /// The largest timestamp of the last segment.
    pub(super) last_time: i64,
    /// The highest producer id in the last producer snapshot.
    pub(super) producer_id_max: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Document {
    remote_log_segment_metadata: MetadataText,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct MetadataText {
    remote_log_segment_id: IdText,
    start_offset: i64,
    end_offset: i64,
    max_timestamp_ms: i64,
    broker_id: i32,
    event_timestamp_ms: i64,
    segment_leader_epochs: BTreeMap<i32, i64>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct IdText {
    topic_id_partition: PartitionText,
    id: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PartitionText {
    topic_partition: NameText,
}

#[derive(Deserialize)]
struct NameText {
    topic: String,
}

/// Returns the names of the manifests whose other two objects exist, by their partition.
pub(super) fn manifests(names: &[String]) -> BTreeMap<TierPartition, Vec<&str>> {
    let all: BTreeSet<&str> = names.iter().map(String::as_str).collect_tree();
    let is_whole = |stem: &str| ["log", "indexes"].iter().all(|suffix| all.contains(&*format!("{stem}.{suffix}")));
    let mut manifests = BTreeMap::<_, Vec<_>>::new();
    for name in all.iter().filter(|name| name.strip_suffix(MANIFEST).is_some_and(is_whole)) {
        if let Some(partition) = partition_of(name) {
            manifests.entry(partition).or_default().push(*name);
        }
    }
    manifests
}

/// Returns the first offset and the id in the name of a manifest.
pub(super) fn named_by(name: &str) -> Option<(Offset, Uuid)> {
    let (start, id) = name.strip_suffix(MANIFEST)?.rsplit('/').next()?.split_once('-')?;
    Some((Offset(start.parse().ok()?), Uuid::parse(id)?))
}

fn partition_of(name: &str) -> Option<TierPartition> {
    let [folder, index, _] = name.split('/').collect::<Vec<_>>()[..] else { return None };
    let (topic, id) = folder.split_at_checked(folder.len().checked_sub(ID_CHARS)?)?;
    let topic = topic.strip_suffix('-').filter(|topic| check_topic_name(topic).is_ok())?;
    let index = index.parse().ok().filter(|index| (0..INDEX_MAX).contains(index))?;
    Some(TierPartition { topic: topic.into(), topic_id: Uuid::parse(id)?, index: PartitionIndex(index) })
}

/// Reads the finished segment that a manifest describes. It must belong under the manifest's name.
pub(super) fn segment(partition: &TierPartition, name: &str, text: &str) -> Result<RemoteSegment, Malformed> {
    let manifest = Manifest::read(text.as_bytes())?;
    let document: Document = serde_json::from_str(text).map_err(|_| "it lacks the metadata of its segment")?;
    let metadata = document.remote_log_segment_metadata;
    let epoch = |(epoch, start): (&i32, &i64)| EpochStart { epoch: LeaderEpoch(*epoch), start: Offset(*start) };
    let segment = RemoteSegment {
        id: Uuid::parse(&metadata.remote_log_segment_id.id).ok_or("the id of its segment is malformed")?,
        start: Offset(metadata.start_offset),
        end: Offset(metadata.end_offset.saturating_add(1)),
        max_timestamp: metadata.max_timestamp_ms,
        broker: BrokerId(metadata.broker_id),
        event_time: WallClock(metadata.event_timestamp_ms),
        epochs: metadata.segment_leader_epochs.iter().map(epoch).collect(),
        size: manifest.chunks.size(),
        custom: None,
        state: SegmentState::CopyFinished,
        txn_index_empty: manifest.spans.of(IndexKind::Aborted).is_empty(),
    };
    if segment.start.0 < 0 || segment.last_epoch().0 < 0 || i32::try_from(segment.size).is_err() {
        return Err("its offsets, leader epochs or size are impossible".into());
    }
    let topic = &metadata.remote_log_segment_id.topic_id_partition.topic_partition.topic;
    if **topic != *partition.topic || name.strip_suffix(MANIFEST) != Some(&main_path(&reference(partition, &segment))) {
        return Err("it describes another segment than its name".into());
    }
    Ok(segment)
}

/// Returns the segments of the history that was copied last.
///
/// A cluster that went back to a backup copies other records at the same offsets, possibly in the same leader epoch. If a
/// copy begins within a different earlier one and does not continue it, no earlier copy from there on is part of the log.
pub(super) fn last_history(mut segments: Vec<&RemoteSegment>) -> Vec<&RemoteSegment> {
    segments.sort_by_key(|segment| (segment.event_time.0, segment.start));
    let content = |segment: &RemoteSegment| (segment.start, segment.end, segment.size, segment.max_timestamp);
    let mut kept: Vec<&RemoteSegment> = Vec::new();
    let mut end = Offset(0);
    for later in segments {
        let is_replaced = |earlier: &RemoteSegment| {
            let is_within = earlier.start == later.start || (earlier.start < later.start && later.end < earlier.end);
            is_within && content(earlier) != content(later)
        };
        if later.start < end && kept.iter().any(|earlier| is_replaced(earlier)) {
            kept.retain(|earlier| earlier.start < later.start && !is_replaced(earlier));
        }
        end = end.max(later.end);
        kept.push(later);
    }
    kept
}

/// Returns what the object store needs to find a segment.
#[must_use]
pub fn reference(partition: &TierPartition, segment: &RemoteSegment) -> SegmentRef {
    SegmentRef {
        topic: partition.topic.clone(),
        topic_id: partition.topic_id,
        partition: partition.index.0,
        id: segment.id,
        start_offset: segment.start,
        end_offset: segment.last(),
        size: segment.size,
        custom_metadata: segment.custom.as_deref().map(bytes::Bytes::copy_from_slice),
    }
}
