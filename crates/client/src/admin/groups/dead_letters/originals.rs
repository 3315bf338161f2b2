//! Reads the records that now lie at the offsets which dead letters name.

use super::letter::{Content, Origin, Original};
use super::outcome::RedriveError;
use crate::admin::Admin;
use crate::admin::topics::log_offsets::{At, LogOffsets};
use crate::admin::topics::ranges::{PartitionRanges, RangeError, RangeReader};
use crate::admin::topics::{Topic, TopicDescription};
use crate::cluster::RequestError;
use crate::consume::Record;
use crate::partition::TopicPartition;
use crate::pipeline::pipelined;
use ottla_host::CollectTree;
use ottla_wire::error::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::time::Duration;

/// Offsets between two wanted records from which on a new fetch is cheaper than reading on.
const GAP_MAX: i64 = 1000;
/// Time between two looks at an open transaction.
const TRANSACTION_PAUSE: Duration = Duration::from_millis(100);

/// Sorted offsets by partition.
pub(super) type WantedOffsets = BTreeMap<TopicPartition, Vec<i64>>;
/// Records by partition and offset.
pub(super) type FoundOriginals = BTreeMap<TopicPartition, BTreeMap<i64, Original>>;

/// It is not known yet whether readers with `read_committed` get a record.
#[derive(Debug, thiserror::Error)]
#[error(
    "offset {offset} of {place} lies behind an open transaction; `ottla transactions find-hanging` finds stuck ones"
)]
struct OpenTransaction {
    place: TopicPartition,
    offset: i64,
}

/// Reads records with both isolation levels, which tells aborted records from deleted ones.
pub(super) struct Originals<'a> {
    admin: &'a Admin,
    committed: RangeReader,
    all: RangeReader,
    /// How long an open transaction is awaited.
    timeout: Duration,
}

impl<'a> Originals<'a> {
    pub(super) async fn open(admin: &'a Admin, timeout: Duration) -> Result<Originals<'a>, RangeError> {
        let committed = RangeReader::open_at_level(admin, timeout, "read_committed").await?;
        Ok(Originals { admin, committed, all: RangeReader::open(admin, timeout).await?, timeout })
    }

    /// Returns those of the wanted records that their partitions hold. Each partition has an entry.
    pub(super) async fn read(&mut self, mut wanted: WantedOffsets) -> Result<FoundOriginals, RedriveError> {
        let mut found: FoundOriginals = wanted.keys().map(|place| (place.clone(), BTreeMap::new())).collect_tree();
        let extents = self.all.extents(&wanted.keys().cloned().collect_tree()).await?;
        for (place, offsets) in &mut wanted {
            offsets.retain(|offset| extents[place].contains(offset));
        }
        wanted.retain(|_, offsets| !offsets.is_empty());
        self.wait_until_stable(&wanted).await?;
        let committed = scan(&mut self.committed, &wanted).await?;
        for (place, offsets) in &mut wanted {
            offsets.retain(|offset| !committed.contains_key(&(place.clone(), *offset)));
        }
        let mut aborted = scan(&mut self.all, &wanted).await?;
        aborted.values_mut().for_each(|record| record.is_aborted = true);
        // A topic that has a letter's id now has had it since the letter was written, and so during the reads.
        let topics = find_topics(self.admin, wanted.keys().map(|place| place.topic.as_str()).collect_tree()).await?;
        for ((place, offset), record) in committed.into_iter().chain(aborted) {
            let topic_id = topics.get(&place.topic).map(|topic| topic.id);
            found.entry(place).or_default().insert(offset, Original { topic_id, ..record });
        }
        Ok(found)
    }

    async fn wait_until_stable(&mut self, wanted: &WantedOffsets) -> Result<(), RedriveError> {
        let cluster = self.admin.cluster();
        let begin = cluster.now();
        loop {
            let stable = self.all.offsets(LogOffsets::of(wanted.keys().cloned(), At::Latest).committed()).await?;
            let mut lasts = wanted.iter().filter_map(|(place, offsets)| Some((place, *offsets.last()?)));
            let open = lasts.find(|(place, last)| stable.get(place).is_none_or(|end| end <= last));
            let Some(open) = open.map(|(place, offset)| OpenTransaction { place: place.clone(), offset }) else {
                return Ok(());
            };
            if cluster.now().since(begin) > self.timeout {
                return Err(RedriveError::Write(Box::new(open)));
            }
            cluster.host().sleep(TRANSACTION_PAUSE).await;
        }
    }
}

/// Each pass reads one run of near offsets in every partition.
async fn scan(log: &mut RangeReader, wanted: &WantedOffsets) -> Result<BTreeMap<Origin, Original>, RangeError> {
    let mut passes: Vec<PartitionRanges> = Vec::new();
    for (place, offsets) in wanted {
        for (pass, near) in offsets.chunk_by(|before, after| after - before <= GAP_MAX).enumerate() {
            passes.resize_with(passes.len().max(pass + 1), BTreeMap::new);
            passes[pass].insert(place.clone(), near[0]..near[near.len() - 1] + 1);
        }
    }
    let mut found = BTreeMap::new();
    for ranges in passes {
        log.scan_all(ranges, &mut |record| {
            let place = TopicPartition::new(record.topic, record.partition);
            if wanted[&place].binary_search(&record.offset).is_ok() {
                found.insert((place, record.offset), original(&record));
            }
            ControlFlow::<()>::Continue(())
        })
        .await?;
    }
    Ok(found)
}

fn original(record: &Record<'_>) -> Original {
    Original {
        content: Content::of(record),
        topic_id: None,
        leader_epoch: record.leader_epoch,
        timestamp: record.timestamp,
        is_aborted: false,
    }
}

/// Returns those of the topics that exist.
pub(super) async fn find_topics(
    admin: &Admin,
    names: BTreeSet<&str>,
) -> Result<BTreeMap<String, TopicDescription>, RequestError> {
    let mut topics = BTreeMap::new();
    for described in pipelined(names.into_iter().map(|name| admin.describe(Topic::named(name)))).await {
        match described {
            Ok(found) => drop(topics.insert(found.name.clone(), found)),
            Err(error) if error.code() == Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(topics)
}
