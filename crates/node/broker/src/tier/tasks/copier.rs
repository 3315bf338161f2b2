//! Copies the next closed segment of a partition that this broker leads.
//!
//! ```text
//! COPY_SEGMENT_STARTED → objects → COPY_SEGMENT_FINISHED → local retention may delete the segment
//! ```
//!
//! A copy can end at any arrow. No object exists without a record, so the expirer finds whatever is left.

use super::location;
use super::restore::claim;
use super::steps::StepError;
use super::work::{Next, Work, key};
use crate::storage::RemoteSegments;
use crate::storage::threads::on_thread;
use crate::tier::{Count, name_of, segment_ref};
use bytes::Bytes;
use ottla_host::planted::{self, Bug};
use ottla_log::ClosedSegment;
use ottla_replica::Partition;
use ottla_tier::record::Change;
use ottla_tier::storage::{Indexes, RemoteError, SegmentFacts, Upload};
use ottla_tier::{RemoteLog, RemoteSegment, SegmentState, TierPartition, plan};
use ottla_wire::Uuid;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// The thread that reads the indexes of closed segments.
const THREAD: &str = "tier-indexes";
/// Time between two checks that a running copy is still wanted.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Wait after the store has refused a request for a reason that needs a person.
const REFUSED_WAIT: Duration = Duration::from_secs(60);

/// Attempts to delete the objects of a copy that came too late.
const CLEARINGS_MAX: u32 = 4;

/// Why a segment was not copied.
#[derive(Debug, thiserror::Error)]
enum CopyError {
    #[error(transparent)]
    Step(StepError),
    #[error("{0}")]
    Unreadable(String),
    #[error("its custom metadata has {0} bytes")]
    Oversized(usize),
    #[error("{0}")]
    Misplaced(String),
}

impl<E: Into<StepError>> From<E> for CopyError {
    fn from(error: E) -> CopyError {
        CopyError::Step(error.into())
    }
}

/// Returns whether the first segment that is not known to be copied is closed and stable.
pub(super) fn is_due(work: &Work, partition: &Partition) -> bool {
    let view = partition.view();
    if !view.is_tiered() {
        return false;
    }
    let mut segments = view.sizes_from(view.copied_end().max(view.local_start()));
    let is_stable = |end| end <= partition.stable() || planted::active(Bug::UnstableCopy);
    segments.len() > 1 && segments.next().is_some_and(|first| is_stable(first.end)) && is_wanted(work, partition)
}

fn is_wanted(work: &Work, partition: &Partition) -> bool {
    // A copy of a log from an earlier time would look like the latest history.
    work.rules_of_led(partition).is_some_and(|rules| rules.copies()) && work.tier.refusal(partition).is_none()
}

/// Returns whether a failing copy only keeps the file of an expired segment on the disk.
fn is_pointless(work: &Work, partition: &Partition) -> bool {
    let id = work.copying.lock().get(&key(partition)).copied();
    let end = id.and_then(|id| Some(work.tier.remote_log(partition)?.segment(id)?.end));
    end.is_some_and(|end| end <= partition.view().start()) && work.tier.objects.trouble().is_some()
}

pub(super) async fn copy_next(work: &Work, partition: &Arc<Partition>) -> Next {
    let until_unwanted = async {
        while is_wanted(work, partition) && !is_pointless(work, partition) {
            work.host.sleep(CHECK_INTERVAL).await;
        }
    };
    let mut begun = None;
    let outcome = tokio::select! {
        biased;
        () = until_unwanted => Ok(Next::Now),
        outcome = copy(work, partition, &mut begun) => outcome,
    };
    work.copying.lock().remove(&key(partition));
    if let Some(segment) = begun {
        Box::pin(clear_if_deleted(work, &name_of(partition), &segment)).await;
    }
    outcome.unwrap_or_else(|error| after_failure(work, partition, &error))
}

fn after_failure(work: &Work, partition: &Partition, error: &CopyError) -> Next {
    let name = partition.view().name();
    match error {
        CopyError::Step(error) => {
            tracing::debug!(partition = %name, %error, "a copy to the object store begins anew");
            Next::After(work.backoff(1))
        }
        CopyError::Unreadable(_) => {
            tracing::error!(
                partition = %name,
                %error,
                "a local segment cannot be copied to the object store, so it and all later ones stay on the disk until it \
                 is repaired: see `ottla health`, or remove the segment with `ottla delete-records`"
            );
            Next::After(work.setting(|config| config.leftover_delay))
        }
        CopyError::Misplaced(_) => {
            tracing::error!(
                partition = %name,
                %error,
                "nothing is copied, because the object store lacks the segments that were copied before: mount the directory, or \
                 set the bucket and rsm.config.key.prefix back; if the objects are lost, give them up \
                 with `ottla delete-records`"
            );
            Next::After(REFUSED_WAIT)
        }
        CopyError::Oversized(_) => {
            tracing::error!(
                partition = %name,
                %error,
                "copies to the object store have ended: raise remote.log.metadata.custom.metadata.max.bytes and restart"
            );
            Next::NewEpoch
        }
    }
}

/// Sets `begun` once objects may exist.
async fn copy(work: &Work, partition: &Arc<Partition>, begun: &mut Option<RemoteSegment>) -> Result<Next, CopyError> {
    let name = name_of(partition);
    // A copy harms no restored cluster, so it goes on if the claim cannot be read. A claim makes it unwanted.
    drop(claim::read(work).await);
    work.current(&name).await?;
    work.tier.refresh_copied(partition).await;
    if !is_due(work, partition) {
        return Ok(Next::Now);
    }
    let Some(closed) = next_segment(work, partition).await? else {
        return Ok(Next::After(work.setting(|config| config.task_interval)));
    };
    // The upload deals with a store that is away, and checks again at its end.
    if let Err(RemoteError::Missing(what)) = location::confirm(work, &name).await {
        return Err(CopyError::Misplaced(what));
    }
    let mut segment = describe(work, &closed)?;
    work.copying.lock().insert(key(partition), segment.id);
    work.record(&name, Change::Segment(segment.clone()), |remote| remote.segment(segment.id).is_none()).await?;
    *begun = Some(segment.clone());
    let uploaded = upload(work, &name, &segment, &closed).await;
    if let Err(CopyError::Unreadable(_)) = uploaded {
        partition.view().report_damage(closed.base);
    }
    segment.custom = uploaded?.map(|custom| custom.to_vec().into());
    finish(work, &name, &segment, &closed).await?;
    work.tier.refresh_copied(partition).await;
    // A copy that does not advance the copied end must not be repeated at full speed.
    let has_advanced = partition.view().copied_end() >= segment.end || partition.view().start() >= segment.end;
    Ok(if has_advanced { Next::Now } else { Next::After(work.setting(|config| config.task_interval)) })
}

async fn next_segment(work: &Work, partition: &Arc<Partition>) -> Result<Option<ClosedSegment>, CopyError> {
    let Some(rules) = work.rules_of_led(partition) else { return Ok(None) };
    let partition = partition.clone();
    let now = work.host.clock.wall();
    let read = move || -> io::Result<_> {
        let view = partition.view();
        let from = view.copied_end().max(view.local_start());
        let base = plan::copy(&view.segment_facts()?, from, partition.stable(), &rules, now);
        base.map_or(Ok(None), |base| partition.closed_segment(base))
    };
    match on_thread(&work.host, THREAD, read).await {
        // Retention or a move has removed a file meanwhile.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => read.map_err(|error| CopyError::Unreadable(error.to_string())),
    }
}

fn describe(work: &Work, closed: &ClosedSegment) -> Result<RemoteSegment, CopyError> {
    let unfit = |why: &str| CopyError::Unreadable(format!("the segment at offset {} {why}", closed.base));
    // Kafka's brokers stop tiering at a record without leader epochs.
    if closed.epochs.is_empty() {
        return Err(unfit("has no leader epoch"));
    }
    let mut chance = [0; 16];
    work.host.chance.fill("remote segment id", &mut chance);
    Ok(RemoteSegment {
        id: Uuid::from_chance(chance),
        start: closed.base,
        end: closed.end,
        max_timestamp: closed.max_timestamp,
        broker: work.cluster.config.node_id,
        event_time: work.host.clock.wall(),
        epochs: closed.epochs.as_slice().into(),
        size: i32::try_from(closed.size).map_err(|_| unfit("is larger than 2 GiB"))?.unsigned_abs(),
        custom: None,
        state: SegmentState::CopyStarted,
        txn_index_empty: closed.transaction_index.is_none(),
    })
}

fn prepare(work: &Work, name: &TierPartition, segment: &RemoteSegment, closed: &ClosedSegment) -> Upload {
    let facts = SegmentFacts {
        max_timestamp: segment.max_timestamp,
        broker_id: segment.broker.0,
        event_timestamp: segment.event_time.0,
        leader_epochs: segment.epochs.iter().map(|entry| (entry.epoch, entry.start)).collect(),
    };
    let indexes = Indexes {
        offset: Bytes::copy_from_slice(&closed.offset_index),
        time: Bytes::copy_from_slice(&closed.time_index),
        producer_snapshot: Bytes::copy_from_slice(&closed.producer_snapshot),
        leader_epochs: Bytes::copy_from_slice(&closed.leader_epochs),
        aborted: closed.transaction_index.as_deref().map(Bytes::copy_from_slice).unwrap_or_default(),
    };
    work.tier.objects.prepare(segment_ref(name, segment), facts, closed.log.clone(), indexes)
}

/// Writes the objects and returns the custom metadata. Every attempt has the same keys and bytes, so a delayed request of
/// an earlier one does no harm. After a long time of failures, the copy gives its turn to other partitions.
async fn upload(
    work: &Work,
    name: &TierPartition,
    segment: &RemoteSegment,
    closed: &ClosedSegment,
) -> Result<Option<Bytes>, CopyError> {
    let upload = prepare(work, name, segment, closed);
    let began = work.host.clock.monotonic();
    let is_started = |remote: &RemoteLog| remote.segment(segment.id).is_some_and(|own| own.state == segment.state);
    let mut failures = 0;
    loop {
        work.tier.meters.add(Count::CopyRequests, &name.topic, 1);
        let attempt = async {
            claim::ask_guard(work).await?;
            work.tier.objects.upload(&upload).await
        };
        let error = match attempt.await {
            // A directory may have lost its mount since the first attempt.
            Ok(custom) => match location::confirm(work, name).await {
                Ok(()) => return Ok(custom),
                Err(RemoteError::Missing(what)) => return Err(CopyError::Misplaced(what)),
                Err(error) => error,
            },
            Err(error) => error,
        };
        work.tier.meters.add(Count::CopyErrors, &name.topic, 1);
        let wait = match &error {
            RemoteError::Local(why) if closed.is_valid() => return Err(CopyError::Unreadable(why.clone())),
            RemoteError::Local(_) => return Err(error.into()),
            RemoteError::Refused(_) => REFUSED_WAIT.min(2 * work.setting(|config| config.backoff_max)),
            RemoteError::Missing(_) | RemoteError::Unavailable(_) | RemoteError::Damaged(_) => work.backoff(failures),
        };
        work.host.sleep(wait).await;
        failures += 1;
        let is_late = work.host.clock.monotonic().since(began) >= work.setting(|config| config.leftover_delay);
        if is_late || work.tier.logs.get(name.topic_id, name.index).is_some_and(|remote| !is_started(&remote)) {
            return Err(error.into());
        }
    }
}

async fn finish(
    work: &Work,
    name: &TierPartition,
    segment: &RemoteSegment,
    closed: &ClosedSegment,
) -> Result<(), CopyError> {
    let custom_bytes = segment.custom.as_ref().map_or(0, |custom| custom.len());
    if custom_bytes > work.setting(|config| config.custom_metadata_bytes_max) {
        work.tier.meters.add(Count::CopyErrors, &name.topic, 1);
        work.delete_objects(name, segment).await?;
        return Err(CopyError::Oversized(custom_bytes));
    }
    // After a truncation, the objects may have other bytes than the segment had.
    let is_valid = closed.is_valid();
    if work.advance(name, segment, SegmentState::CopyFinished, || is_valid).await?.is_some_and(|own| own.is_finished())
    {
        work.tier.meters.add(Count::CopyBytes, &name.topic, segment.size.into());
    }
    Ok(())
}

/// Deletes the objects of a copy that another broker has deleted, possibly before they were written. No record names them.
async fn clear_if_deleted(work: &Work, name: &TierPartition, segment: &RemoteSegment) {
    let is_finished = |remote: Arc<RemoteLog>| remote.segment(segment.id).is_some_and(RemoteSegment::is_finished);
    if work.tier.logs.get(name.topic_id, name.index).is_some_and(is_finished) {
        return;
    }
    for failures in 0..CLEARINGS_MAX {
        if let Ok(remote) = work.current(name).await {
            let is_kept = remote.segment(segment.id).is_some_and(|own| own.state < SegmentState::DeleteStarted);
            if is_kept || work.delete_objects(name, segment).await.is_ok() {
                return;
            }
        }
        work.host.sleep(work.backoff(failures)).await;
    }
}
