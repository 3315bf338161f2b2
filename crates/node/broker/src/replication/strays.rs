//! Deletes the former replicas of a broker that was replaced while it was down.
//!
//! # Why no record is lost
//!
//! A stray log goes only if all of this holds. Any other one stays for the operator.
//!
//! - The cluster has its partition under the topic id in the log's directory. So the topic was neither deleted nor forgotten.
//! - Every replica of the partition is in sync. So the cluster is not short of copies.
//! - The leader has committed the log's last record: its first batch from that offset on has the record's leader epoch. One broker
//!   wrote both, so the logs were equal up to there. Or the leader's log starts behind that record, and the stray log is older than
//!   the topic's `retention.ms`.
//!
//! A log with records that only this broker had, after a kill or an unclean election, fails the last test until they have expired.

use super::Around;
use super::leader_logs::{LeaderLog, query};
use crate::peers::brokers::Brokers;
use crate::peers::replica_reads::ReplicaRead;
use crate::storage::Storage;
use crate::storage::other_files::StrayDir;
use crate::storage::threads::on_thread;
use ottla_host::planted::{self, Bug};
use ottla_log::epochs::EpochEnd;
use ottla_log::stray::{self, StrayContent};
use ottla_metadata::Image;
use ottla_metadata::image::{NO_LEADER, Partition as Fact};
use ottla_metadata::survey::Question;
use ottla_replica::fetch::PartitionId;
use ottla_wire::batch::StoredHeader;
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Pause between two rounds.
const PAUSE: Duration = Duration::from_secs(10);
/// Time limit of a query.
const QUERY_MAX: Duration = Duration::from_secs(5);

/// A stray log with records, whose partition is whole in the cluster.
struct FormerReplica<'a> {
    dir: &'a StrayDir,
    last: EpochEnd,
    /// Whether all its records are older than the topic keeps any.
    is_expired: bool,
    question: Question,
}

/// Deletes stray logs for as long as the broker runs.
pub(super) async fn run(around: Arc<Around>, storage: Arc<Storage>, brokers: Brokers) {
    // Nothing writes to a stray log, so each one is read once.
    let mut contents: BTreeMap<PathBuf, Option<StrayContent>> = BTreeMap::new();
    loop {
        around.host.sleep(PAUSE).await;
        let Some(files) = storage.other_files().filter(|files| !files.strays.is_empty()) else { continue };
        let mut known = Vec::new();
        for dir in files.strays.iter().filter(|dir| !dir.log_dir.is_offline() && !dir.log_dir.is_hung()) {
            if !contents.contains_key(&dir.path) {
                contents.insert(dir.path.clone(), read(&storage, dir).await);
            }
            known.extend(contents[&dir.path].map(|content| (dir, content)));
        }
        brokers.follow(&around.image.load_full());
        for dir in redundant(&storage, &brokers, known).await {
            contents.insert(dir.path.clone(), None);
            let path = dir.path.display();
            match storage.delete_stray(dir).await {
                Ok(()) => {
                    tracing::info!(%path, "a former replica is deleted: its records are in the cluster, or expired")
                }
                Err(error) => tracing::warn!(%path, %error, "a former replica could not be deleted; remove it"),
            }
        }
    }
}

async fn read(storage: &Storage, dir: &StrayDir) -> Option<StrayContent> {
    let (disk, path) = (storage.host().disk.clone(), dir.path.clone());
    let thread = format!("{} strays", dir.log_dir.lane());
    let content = on_thread(storage.host(), &thread, move || stray::read(&*disk, &path)).await;
    let path = dir.path.display();
    content
        .inspect_err(|error| tracing::warn!(%path, %error, "a stray log stays, because its records are unknown"))
        .ok()
}

/// Returns the stray logs that have no record which the cluster lacks.
async fn redundant<'a>(
    storage: &Storage,
    brokers: &Brokers,
    strays: Vec<(&'a StrayDir, StrayContent)>,
) -> Vec<&'a StrayDir> {
    let image = brokers.image().clone();
    let mut redundant = Vec::new();
    // A request names a partition once, so a second log of one partition goes into a further request.
    let mut requests: BTreeMap<(BrokerId, usize), BTreeMap<PartitionId, FormerReplica<'a>>> = BTreeMap::new();
    let mut counts: BTreeMap<PartitionId, usize> = BTreeMap::new();
    for (dir, StrayContent { topic_id, last, newest }) in strays {
        let id = PartitionId { topic: topic_id, index: dir.name.partition };
        let Some(fact) = whole_partition(&image, id) else { continue };
        let Some(last) = last else {
            redundant.push(dir);
            continue;
        };
        let question = Question { topic_id, index: id.index, current_epoch: fact.leader_epoch, epoch: last.epoch };
        let is_expired = image.topic_by_id(&topic_id).is_some_and(|topic| {
            let config = storage.topic_config(&image, topic);
            let age_ms = storage.host().expiry_time().0.saturating_sub(newest.0);
            config.delete && (0..age_ms).contains(&config.retention_ms)
        });
        let count = counts.entry(id).and_modify(|count| *count += 1).or_default();
        requests
            .entry((fact.leader, *count))
            .or_default()
            .insert(id, FormerReplica { dir, last, is_expired, question });
    }
    for ((leader, _), replicas) in requests {
        let questions = replicas.iter().map(|(id, replica)| (*id, replica.question)).collect();
        let logs = query(brokers, leader, questions, storage.host().clock.monotonic() + QUERY_MAX).await;
        for (id, log) in logs.unwrap_or_default() {
            let Some(&FormerReplica { dir, last, is_expired, .. }) = replicas.get(&id) else { continue };
            let read = ReplicaRead { partition: id, from: last.end.plus(-1), bytes_max: 1 };
            if (is_expired && last.end <= log.start)
                || (is_committed(&log, last) && has_epoch(storage, brokers, leader, read, last.epoch).await)
            {
                redundant.push(dir);
            }
        }
    }
    redundant
}

/// Returns whether the first batch of `read` has this epoch. The leader's table of epochs is no proof: in a log that was copied
/// after a compaction, an epoch seems to last until the first remaining batch of the next one.
async fn has_epoch(
    storage: &Storage,
    brokers: &Brokers,
    leader: BrokerId,
    read: ReplicaRead,
    epoch: LeaderEpoch,
) -> bool {
    let batches = read.fetch(brokers, leader, storage.host().clock.monotonic() + QUERY_MAX).await.unwrap_or_default();
    StoredHeader::read(&batches).is_ok_and(|first| first.leader_epoch() == epoch && first.last_offset() >= read.from)
        || planted::active(Bug::TrustedEpochs)
}

fn whole_partition(image: &Image, id: PartitionId) -> Option<&Fact> {
    let fact = image.topic_by_id(&id.topic)?.partitions.get(&id.index)?;
    let is_whole = fact.replicas.as_slice().iter().all(|replica| fact.isr.contains(*replica));
    (is_whole && fact.leader != NO_LEADER).then_some(fact)
}

/// Returns whether the leader's epochs and its high watermark cover `last`.
fn is_committed(log: &LeaderLog, last: EpochEnd) -> bool {
    log.holds(last.end) && last.end <= log.watermark
}

#[cfg(test)]
mod tests {
    use super::{EpochEnd, LeaderLog, is_committed};
    use ottla_metadata::survey::LogEnd;
    use ottla_wire::ids::{LeaderEpoch, Offset};

    #[test]
    fn record_is_committed_only_in_its_epoch_and_below_the_watermark() {
        let last = EpochEnd { epoch: LeaderEpoch(3), end: Offset(10) };
        let has = |epoch, end, start, watermark| {
            let epoch_end = LogEnd { epoch: LeaderEpoch(epoch), end: Offset(end) };
            is_committed(
                &LeaderLog { asked: last.epoch, epoch_end, start: Offset(start), watermark: Offset(watermark) },
                last,
            )
        };
        assert!(has(3, 10, 0, 10));
        assert!(!has(3, 10, 0, 9), "the record is not committed");
        assert!(!has(3, 9, 0, 20), "another record has its offset");
        assert!(!has(2, 15, 0, 20), "the leader never had its epoch");
        assert!(!has(3, 12, 12, 20), "the leader has forgotten where the epoch ended");
    }
}
