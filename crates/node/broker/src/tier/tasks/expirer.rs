//! Total retention of a partition that this broker leads: the log start rises, and then remote segments are deleted.

use super::restore::claim;
use super::steps::StepError;
use super::work::{Next, Work, key};
use crate::storage::RemoteSegments;
use crate::storage::holds::Retention;
use crate::storage::threads::on_thread;
use crate::tier::{name_of, noted};
use ottla_host::planted::{self, Bug};
use ottla_log::log::SegmentFacts;
use ottla_replica::Partition;
use ottla_tier::plan::{self, Leader, TierRules};
use ottla_tier::{Lineage, RemoteLog};
use ottla_wire::Uuid;
use ottla_wire::ids::Offset;

/// The thread that reads the timestamps of local segments.
const THREAD: &str = "tier-indexes";
/// Segments that a partition deletes in one turn.
const TURN_MAX: usize = 256;

/// Returns whether the partition has remote segments, had some above its log start, or has a backlog.
pub(super) fn is_due(work: &Work, partition: &Partition) -> bool {
    let has_work = |remote: &RemoteLog| remote.segments().len() > 0 || remote.deleted_end() > partition.view().start();
    partition.leads().is_ok()
        && work.tier.remote_log(partition).is_some_and(|remote| has_work(&remote) || has_backlog(partition))
}

pub(super) async fn expire(work: &Work, partition: &Partition) -> Next {
    let interval = work.setting(|config| config.task_interval);
    let outcome = turn(work, partition).await;
    match save_start(work, partition).await.and(outcome) {
        Ok(TURN_MAX) => Next::Now,
        Ok(_) => Next::After(interval),
        Err(error) => {
            tracing::debug!(partition = %partition.view().name(), %error, "remote segments are deleted later");
            Next::After(interval.min(work.backoff(2)))
        }
    }
}

/// Returns the retention on which the brokers agree. Settings from an earlier time expire nothing.
fn rules(work: &Work, partition: &Partition) -> Option<TierRules> {
    let own =
        work.rules_of_led(partition).filter(|own| own.tiering.is_none() || work.tier.refusal(partition).is_none())?;
    Some(noted::agreed(&work.cluster.image(), partition.topic(), own))
}

fn has_backlog(partition: &Partition) -> bool {
    let view = partition.view();
    view.is_tiered() && view.sizes_from(view.copied_end().max(view.local_start())).len() > 1
}

/// Returns the closed and stable segments if some wait for their copy. The copier reports those that cannot be read.
async fn uncopied(work: &Work, partition: &Partition) -> Vec<SegmentFacts> {
    if !has_backlog(partition) {
        return Vec::new();
    }
    let config = partition.when_free(|log| log.config().clone()).await;
    let view = partition.view().clone();
    let now = work.host.clock.wall();
    let read = move || view.confirm_expired(&config, now).and_then(|()| view.segment_facts());
    let mut segments = on_thread(&work.host, THREAD, read).await.unwrap_or_default();
    segments.pop();
    segments.retain(|segment| segment.end <= partition.stable());
    segments
}

/// Saves a log start that lies within a remote segment.
async fn save_start(work: &Work, partition: &Partition) -> Result<(), StepError> {
    let lineage = Lineage::of(partition.view());
    let start = lineage.start;
    let cut = |remote: &RemoteLog| {
        remote.find(&lineage, start).filter(|held| held.segment.first() < start).map(|held| held.segment.id)
    };
    let Some(id) = work.tier.remote_log(partition).and_then(|remote| cut(&remote)) else { return Ok(()) };
    if work.saved_starts.lock().get(&key(partition)) != Some(&start) && rules(work, partition).is_some() {
        claim::confirm(work).await?;
        work.folder(name_of(partition)).save_start(id, start).await?;
        work.saved_starts.lock().insert(key(partition), start);
    }
    Ok(())
}

fn leader(work: &Work, partition: &Partition) -> Option<Leader> {
    Some(Leader {
        epoch: partition.leader_epoch(),
        rules: rules(work, partition)?,
        uncopied: Vec::new(),
        lineage: Lineage::of(partition.view()),
        segments: partition.view().sizes_from(Offset(0)).collect(),
        copying: work.copying.lock().get(&key(partition)).copied(),
        leftover_delay: work.setting(|config| config.leftover_delay),
        now: work.host.expiry_time(),
    })
}

/// Returns whether anything is to be done by the metadata that is at hand. Most checks end here, without a request.
fn has_work(work: &Work, partition: &Partition) -> bool {
    leader(work, partition).zip(work.tier.remote_log(partition)).is_some_and(|(leader, remote)| {
        expired_start(work, partition, &leader, &remote) > leader.lineage.start
            || !doomed(work, &leader, &remote).is_empty()
    })
}

/// Returns the number of segments that it has deleted.
async fn turn(work: &Work, partition: &Partition) -> Result<usize, StepError> {
    let epoch = partition.leader_epoch();
    let uncopied = uncopied(work, partition).await;
    // A broker that is cut off from the controller still leads, by settings that may have changed since.
    if (uncopied.is_empty() && !has_work(work, partition)) || !work.confirm_image().await {
        return Ok(0);
    }
    let name = name_of(partition);
    let remote = work.current(&name).await?;
    let Some(before) = leader(work, partition).filter(|leader| leader.epoch == epoch) else { return Ok(0) };
    let before = Leader { uncopied, ..before };
    let doomed = raise_start(work, partition, &before, &remote).await;
    drop(remote);
    if !doomed.is_empty() {
        // After a crash, the log start is served from the checkpoint until the metadata of the segments is loaded.
        partition.checkpoint_start(partition.view().start()).await;
    }
    let is_wanted = || rules(work, partition) == Some(before.rules);
    for id in &doomed {
        work.delete(&name, *id, is_wanted).await?;
    }
    if !doomed.is_empty() {
        work.tier.refresh_copied(partition).await;
    }
    Ok(doomed.len())
}

/// Raises the log start, and returns the segments that may then be deleted.
async fn raise_start(work: &Work, partition: &Partition, before: &Leader, remote: &RemoteLog) -> Vec<Uuid> {
    let start = expired_start(work, partition, before, remote);
    if planted::active(Bug::HastyRemoteDeletion) {
        return doomed(
            work,
            &Leader { lineage: Lineage { start, ..before.lineage.clone() }, ..before.clone() },
            remote,
        );
    }
    if partition.expire_to(before.epoch, start).await.is_err() {
        return Vec::new();
    }
    let after = leader(work, partition).filter(|after| after.rules == before.rules);
    after.map_or_else(Vec::new, |after| doomed(work, &after, remote))
}

/// Returns the log start that the retention calls for, or a lower one if the topic's table needs records.
fn expired_start(work: &Work, partition: &Partition, leader: &Leader, remote: &RemoteLog) -> Offset {
    let start = plan::expired_start(leader, remote);
    let Some(hold) = work.storage.hold_on(partition) else { return start };
    let retention = Retention { ms: leader.rules.retention_ms, bytes: leader.rules.retention_bytes };
    start.min(hold.first_kept(retention, |Retention { ms, bytes }| {
        let rules = TierRules { retention_ms: ms, retention_bytes: bytes, ..leader.rules };
        plan::expired_start(&Leader { rules, ..leader.clone() }, remote)
    }))
}

fn doomed(work: &Work, leader: &Leader, remote: &RemoteLog) -> Vec<Uuid> {
    let garbage = plan::garbage(leader, remote).map(|segment| segment.id);
    garbage.filter(|id| !work.tier.cleared.contains(*id)).take(TURN_MAX).collect()
}
