//! Deletes the remote segments of deleted topics.
//!
//! Every broker can do that, so it does not matter which ones were down at the deletion. The live brokers take turns for
//! each partition of the metadata topic, because those that run Kafka do nothing. Two collectors at once do no harm.

use super::restore::claim;
use super::steps::StepError;
use super::work::{Key, Work};
use crate::tier::intake::Review;
use futures_util::StreamExt;
use futures_util::stream;
use ottla_host::Monotonic;
use ottla_tier::plan::{self, Absence, CollectStep};
use ottla_tier::record::{Change, Deletion, DeletionState};
use ottla_tier::{RemoteLog, TierPartition};
use ottla_wire::Uuid;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Maximum time between two looks for deleted topics.
const LOOK_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Default)]
struct Collector {
    /// The topics with remote segments that an image of this process has had.
    witnessed: BTreeSet<Uuid>,
    /// Since when the next step of a partition is due.
    due_since: BTreeMap<Key, Monotonic>,
}

pub(super) async fn keep_collecting(work: Arc<Work>) {
    let mut collector = Collector::default();
    loop {
        work.tier.cleared.release(work.host.expiry_time());
        forget_others(&work);
        let mut jobs = Vec::new();
        for (partition, absence) in collector.look(&work) {
            jobs.push(collect(&work, partition, absence));
        }
        stream::iter(jobs).buffer_unordered(work.setting(|config| config.deletions_max)).collect::<()>().await;
        work.host.sleep(work.setting(|config| config.task_interval).min(LOOK_INTERVAL)).await;
    }
}

/// Forgets what is kept about partitions that have left this broker, and the holds of those that it no longer leads.
fn forget_others(work: &Work) {
    let hosted = |(topic_id, index): &Key| work.storage.registry().by_id(*topic_id)?.partition(index.0).cloned();
    work.saved_starts.lock().retain(|key, _| hosted(key).is_some());
    work.tier.intake.reviews.lock().retain(|key, review| {
        let tiered = hosted(key).filter(|partition| partition.view().is_tiered());
        tiered.is_some_and(|it| !matches!(review, Review::Held(_)) || it.leads().is_ok() || it.awaits_tier().is_some())
    });
}

impl Collector {
    /// Returns the partitions for which it is this broker's turn.
    fn look(&mut self, work: &Work) -> Vec<(TierPartition, Absence)> {
        let image = work.cluster.image();
        let now = work.host.clock.monotonic();
        let before = std::mem::take(self);
        let mut due = Vec::new();
        work.tier.meters.retain(|topic| image.topic(topic).is_some());
        work.tier.logs.each(|entry| {
            let partition = &entry.partition;
            let exists = image.topic_by_id(&partition.topic_id).is_some();
            let is_witnessed = exists || before.witnessed.contains(&partition.topic_id);
            self.witnessed.extend(is_witnessed.then_some(partition.topic_id));
            let absence = if is_witnessed { Absence::Witnessed } else { Absence::Presumed };
            if !exists && next_step(work, &entry.log, absence).is_some() {
                let key = (partition.topic_id, partition.index);
                let since = *self.due_since.entry(key).or_insert(before.due_since.get(&key).copied().unwrap_or(now));
                if now.since(since) >= wait_for_turn(work, partition) {
                    due.push((partition.clone(), absence));
                }
            }
        });
        due
    }
}

/// Returns how long this broker leaves a step to the brokers before it.
fn wait_for_turn(work: &Work, partition: &TierPartition) -> Duration {
    let image = work.cluster.image();
    let live: Vec<_> = image.brokers().filter(|broker| !broker.fenced).map(|broker| broker.id).collect();
    let shard = work.tier.logs.shard_of(partition.topic_id, partition.index).0.unsigned_abs() as usize;
    let mut in_turn = live.iter().cycle().skip(shard % live.len().max(1)).take(live.len());
    let ahead = in_turn.position(|id| *id == work.cluster.config.node_id).unwrap_or(live.len());
    work.setting(|config| config.task_interval).saturating_mul(u32::try_from(ahead).unwrap_or(u32::MAX))
}

fn next_step(work: &Work, remote: &RemoteLog, absence: Absence) -> Option<CollectStep> {
    plan::collect(remote, absence, work.setting(|config| config.leftover_delay), work.host.expiry_time(), |id| {
        work.tier.cleared.contains(id)
    })
}

async fn collect(work: &Work, partition: TierPartition, absence: Absence) {
    if let Err(error) = take_steps(work, &partition, absence).await {
        tracing::debug!(%partition, %error, "remote segments of a deleted topic are deleted later");
    }
}

async fn take_steps(work: &Work, partition: &TierPartition, absence: Absence) -> Result<(), StepError> {
    let is_absent = || work.cluster.image().topic_by_id(&partition.topic_id).is_none();
    let mut last = None;
    loop {
        let step = next_step(work, &*work.current(partition).await?, absence);
        let Some(step) = step.filter(|step| is_absent() && last.replace(*step) != Some(*step)) else { return Ok(()) };
        match step {
            CollectStep::Delete(id) => work.delete(partition, id, is_absent).await?,
            CollectStep::Mark => record(work, partition, DeletionState::Marked).await?,
            CollectStep::Start if work.confirm_image().await && is_absent() => {
                record(work, partition, DeletionState::Started).await?;
            }
            CollectStep::Start => return Ok(()),
            CollectStep::Finish => {
                claim::confirm(work).await?;
                work.folder(partition.clone()).delete_start().await?;
                return record(work, partition, DeletionState::Finished).await;
            }
        }
    }
}

async fn record(work: &Work, partition: &TierPartition, state: DeletionState) -> Result<(), StepError> {
    let deletion = Deletion { state, broker: work.cluster.config.node_id, event_time: work.host.clock.wall() };
    let is_due =
        |remote: &RemoteLog| remote.deletion().map_or(state == DeletionState::Marked, |known| known.state < state);
    work.record(partition, Change::Deletion(deletion), is_due).await?;
    Ok(())
}
