//! The logs that a restored broker begins with. They depend only on the plan, so all replicas have the same bytes.

use ottla_backup::platform::Platform;
use ottla_client::partition_of_key;
use ottla_coordinator::group::Record;
use ottla_host::CollectTree;
use ottla_host::Disk;
use ottla_log::dir::checkpoint::write_epochs;
use ottla_log::dir::meta::write_partition_metadata;
use ottla_log::dir::names::{FileKind, LEADER_EPOCHS, PARTITION_METADATA};
use ottla_log::epochs::EpochStart;
use ottla_messages::records::group::{OffsetCommitKey, OffsetCommitValue};
use ottla_metadata::Image;
use ottla_metadata::internal::{OFFSETS, REMOTE_LOG_METADATA};
use ottla_tier::record::partitioning_key;
use ottla_tier::restore::{GroupOffset, Plan};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use ottla_wire::{EncodeError, Uuid};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

/// Records of one batch.
const BATCH_RECORDS: usize = 100;
/// The leader epoch of the first records. The first leader has the next one.
const EPOCH: LeaderEpoch = LeaderEpoch(0);

/// A record.
struct Entry {
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
}

/// The records of a topic by partition.
type Entries = BTreeMap<i32, Vec<Entry>>;

/// Writes and syncs the replicas that `node` has of the metadata topic, of `__consumer_offsets` and of the platform's topics.
pub(super) fn write(disk: &dyn Disk, dir: &Path, node: BrokerId, plan: &Plan, platform: &Platform) -> io::Result<()> {
    let mut image = Image::default();
    image.apply(&plan.metadata.records).map_err(io::Error::other)?;
    let saved = image.topics().filter_map(|topic| Some((&*topic.name, Ok(saved(platform, topic.id)?))));
    for (name, entries) in saved.chain([(REMOTE_LOG_METADATA, segments(&image, plan)), (OFFSETS.name, offsets(plan))]) {
        let entries = entries.map_err(io::Error::other)?;
        let Some(topic) = image.topic(name) else { continue };
        for (index, _) in topic.partitions.iter().filter(|(_, partition)| partition.replicas.contains(node)) {
            let log = batches(entries.get(&index.0).map_or(&[], Vec::as_slice), plan.time).map_err(io::Error::other)?;
            write_log(disk, &dir.join(format!("{name}-{index}")), topic.id, &log)?;
        }
    }
    disk.sync_dir(dir)
}

fn saved(platform: &Platform, topic_id: Uuid) -> Option<Entries> {
    let partitions = platform.topics.get(&topic_id.to_string())?.iter().cloned();
    let entries =
        partitions.map(|saved| saved.into_iter().map(|it| Entry { key: Some(it.key), value: it.value }).collect());
    Some((0..).zip(entries).collect_tree())
}

fn segments(image: &Image, plan: &Plan) -> Result<Entries, EncodeError> {
    let count = image.topic(REMOTE_LOG_METADATA).and_then(|topic| i32::try_from(topic.partitions.len()).ok());
    let mut entries = Entries::new();
    for record in &plan.segments {
        let key = partitioning_key(record.partition.topic_id, record.partition.index);
        let index = partition_of_key(&key, count.unwrap_or(1)).unwrap_or(0);
        entries.entry(index).or_default().push(Entry { key: None, value: Some(record.encode()?) });
    }
    Ok(entries)
}

fn offsets(plan: &Plan) -> Result<Entries, EncodeError> {
    let commits =
        |offsets: &[GroupOffset]| offsets.iter().map(|offset| commit(offset, plan.time)).collect::<Result<_, _>>();
    plan.offsets.iter().map(|(index, offsets)| Ok((*index, commits(offsets)?))).collect()
}

fn commit(offset: &GroupOffset, time: i64) -> Result<Entry, EncodeError> {
    let key = OffsetCommitKey {
        group: offset.group.as_str().into(),
        topic: offset.topic.as_str().into(),
        partition: offset.partition,
    };
    let value = OffsetCommitValue {
        offset: offset.offset,
        leader_epoch: LeaderEpoch::UNKNOWN.0,
        metadata: "".into(),
        commit_timestamp: time,
        expire_timestamp: -1,
        topic_id: Uuid::parse(&offset.topic_id).unwrap_or_default(),
    };
    let (key, value) = Record::Offset(key, Some(value)).encode()?;
    Ok(Entry { key: Some(key), value })
}

fn batches(entries: &[Entry], timestamp: i64) -> Result<Vec<u8>, EncodeError> {
    let mut log = Vec::new();
    let mut next = Offset(0);
    for chunk in entries.chunks(BATCH_RECORDS) {
        let mut batch = BatchBuilder::new(next).leader_epoch(EPOCH);
        for Entry { key, value } in chunk {
            batch.append(&NewRecord { timestamp, key: key.as_deref(), value: value.as_deref(), headers: &[] })?;
        }
        next = next.plus(batch.count().into());
        batch.finish_into(&mut log);
    }
    Ok(log)
}

/// The broker builds the indexes when it opens the log.
fn write_log(disk: &dyn Disk, folder: &Path, topic_id: Uuid, log: &[u8]) -> io::Result<()> {
    disk.create_dir_all(folder)?;
    if !log.is_empty() {
        let epochs = write_epochs(&[EpochStart { epoch: EPOCH, start: Offset(0) }]);
        disk.replace(&folder.join(LEADER_EPOCHS), epochs.as_bytes(), true)?;
        disk.replace(&folder.join(FileKind::Log.name(0)), log, true)?;
    }
    disk.replace(&folder.join(PARTITION_METADATA), write_partition_metadata(topic_id).as_bytes(), true)
}
