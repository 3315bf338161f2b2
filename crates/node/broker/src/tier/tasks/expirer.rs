//! Total retention of a partition that this broker leads: the log start rises, and then remote segments are deleted.

use super::steps::StepError;
use super::work::{Next, Work, key};
use crate::storage::RemoteSegments;
use crate::storage::holds::Retention;
use crate::storage::tasks::write_log_starts;
use crate::tier::name_of;
use ottla_host::planted::{self, Bug};
use ottla_replica::Partition;
use ottla_tier::plan::{self, Leader};
use ottla_tier::{Lineage, RemoteLog};
use ottla_wire::Uuid;
use ottla_wire::ids::Offset;

/// Segments that a partition deletes in one turn.
const TURN_MAX: usize = 256;

/// Returns whether the partition has remote segments, or had some above its log start.
pub(super) fn is_due(work: &Work, partition: &Partition) -> bool {
    let has_work = |remote: &RemoteLog| remote.segments().len() > 0 || remote.deleted_end() > partition.view().start();
    partition.leads().is_ok() && work.tier.remote_log(partition).is_some_and(|remote| has_work(&remote))
}

pub(super) async fn expire(work: &Work, partition: &Partition) -> Next {
    let interval = work.setting(|config| config.task_interval);
    match turn(work, partition).await {
        Ok(TURN_MAX) => Next::Now,
        Ok(_) => Next::After(interval),
        Err(error) => {
            tracing::debug!(partition = %partition.view().name(), %error, "remote segments are deleted later");
            Next::After(interval.min(work.backoff(2)))
        }
    }
}

fn leader(work: &Work, partition: &Partition) -> Option<Leader> {
    Some(Leader {
        epoch: partition.leader_epoch(),
        rules: work.rules_of_led(partition)?,
        lineage: Lineage::of(partition.view()),
        segments: partition.view().sizes_from(Offset(0)).collect(),
        copying: work.copying.lock().get(&key(partition)).copied(),
        leftover_delay: work.setting(|config| config.leftover_delay),
        now: work.host.clock.wall(),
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
    // A broker that is cut off from the controller still leads, by settings that may have changed since.
    if !has_work(work, partition) || !work.confirm_image().await {
        return Ok(0);
    }
    let name = name_of(partition);
    let remote = work.current(&name).await?;
    let Some(before) = leader(work, partition) else { return Ok(0) };
    let doomed = raise_start(work, partition, &before, &remote).await;
    drop(remote);
    if !doomed.is_empty() {
        // After a crash, the log start is served from the checkpoint until the metadata of the segments is loaded.
        write_log_starts(&work.storage, partition.view().log_dir()).await;
    }
    let is_wanted = || work.rules_of_led(partition) == Some(before.rules);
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
        let rules = plan::TierRules { retention_ms: ms, retention_bytes: bytes, ..leader.rules };
        plan::expired_start(&Leader { rules, ..leader.clone() }, remote)
    }))
}

fn doomed(work: &Work, leader: &Leader, remote: &RemoteLog) -> Vec<Uuid> {
    let garbage = plan::garbage(leader, remote).map(|segment| segment.id);
    garbage.filter(|id| !work.tier.cleared.contains(*id)).take(TURN_MAX).collect()
}
