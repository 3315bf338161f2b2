//! The waits of a produce request between its appends and its response.

use super::{Batch, Progress};
use crate::api::call::Call;
use crate::api::context::{Partition, RequestContext, Written};
use crate::api::records::outcome;
use crate::timings::Timeline;
use ottla_host::Monotonic;
use ottla_messages::produce::{ProduceRequest, ProduceResponse};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// A batch that was stored here before the leader changed. After an error its producer would write it a second time.
struct InheritedBatch {
    confirmation: oneshot::Receiver<()>,
    /// Indexes into the response.
    topic: usize,
    at: usize,
}

/// The longest wait of a timed request for one partition.
#[derive(Default)]
struct Longest {
    time: Duration,
    /// The replica that ended it.
    by: Option<BrokerId>,
    /// When the wait for the previous partition ended.
    last_end: Option<Monotonic>,
}

/// Waits for the syncs that `flush.messages` demands.
pub(super) async fn await_flushes(response: &mut ProduceResponse<'_>, batches: &[Batch]) {
    for Batch { partition, progress, topic, at, .. } in batches {
        let Progress::Written(written) = progress else { continue };
        if let Err(why) = partition.flush_as_configured(written.next_offset).await {
            let answer = &mut response.responses[*topic].partition_responses[*at];
            answer.error_code = outcome::unavailable(why).code();
            answer.base_offset = -1;
        }
    }
}

/// Waits until every batch is committed, at most for the request's timeout in all.
pub(super) async fn await_commits(
    cx: &RequestContext,
    call: &Call<'_, ProduceRequest<'_>>,
    response: &mut ProduceResponse<'_>,
    batches: &[Batch],
) {
    let timeout = Duration::from_millis(u64::try_from(call.request.timeout_ms).unwrap_or(0));
    let mut deadline: Option<Monotonic> = None;
    let mut longest = Longest::default();
    let mut inherited = Vec::new();
    for Batch { partition, progress, is_idempotent, topic, at, .. } in batches {
        let Progress::Written(written) = progress else { continue };
        let committed = committed(cx, partition, written, &mut deadline, timeout).await;
        call.note(|timeline| {
            longest.note(timeline, cx.host.clock.monotonic(), committed.ok().and(partition.committed_by()))
        });
        let failed = match committed {
            Err(ErrorCode::NOT_LEADER_OR_FOLLOWER) if !is_idempotent => {
                let confirmation = cx.partitions.storage.ask_successor(partition, *written);
                inherited.push(InheritedBatch { confirmation, topic: *topic, at: *at });
                continue;
            }
            Err(code) => code,
            // Every in-sync replica has the batch, but the ISR has shrunk below `min.insync.replicas`.
            Ok(()) if call.request.acks == -1 && partition.lacks_replicas() => {
                ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND
            }
            Ok(()) => continue,
        };
        let answer = &mut response.responses[*topic].partition_responses[*at];
        answer.error_code = failed.code();
        answer.base_offset = -1;
    }
    if !inherited.is_empty() {
        let deadline = deadline.unwrap_or_else(|| cx.host.clock.monotonic() + timeout);
        Box::pin(await_successors(cx, response, inherited, deadline)).await;
    }
    call.note(|timeline| {
        if longest.by == Some(cx.config.node_id) {
            // The wait for this broker's own journal is part of the append.
            timeline.waits = None;
        } else {
            timeline.follower = longest.by;
        }
    });
}

/// Waits until the new leaders have committed the batches, or are known to lack them.
async fn await_successors(
    cx: &RequestContext,
    response: &mut ProduceResponse<'_>,
    batches: Vec<InheritedBatch>,
    deadline: Monotonic,
) {
    for InheritedBatch { confirmation, topic, at } in batches {
        let failed = match cx.host.within(deadline.since(cx.host.clock.monotonic()), confirmation).await {
            Some(Ok(())) => continue,
            Some(Err(_)) => ErrorCode::NOT_LEADER_OR_FOLLOWER,
            None => ErrorCode::REQUEST_TIMED_OUT,
        };
        let answer = &mut response.responses[topic].partition_responses[at];
        answer.error_code = failed.code();
        answer.base_offset = -1;
    }
}

/// Waits until a batch is committed, at most `timeout` from the first wait with the same `deadline`.
async fn committed(
    cx: &RequestContext,
    partition: &Arc<Partition>,
    written: &Written,
    deadline: &mut Option<Monotonic>,
    timeout: Duration,
) -> Result<(), ErrorCode> {
    if partition.is_committed(written.next_offset, written.leader_epoch).map_err(outcome::unavailable)? {
        return Ok(());
    }
    let deadline = *deadline.get_or_insert_with(|| cx.host.clock.monotonic() + timeout);
    Box::pin(async move {
        tokio::select! {
            biased;
            committed = partition.committed(written) => committed.map_err(outcome::unavailable),
            () = cx.host.tasks.sleep_until(deadline) => Err(ErrorCode::REQUEST_TIMED_OUT),
        }
    })
    .await
}

impl Longest {
    fn note(&mut self, timeline: &Timeline, now: Monotonic, by: Option<BrokerId>) {
        let time = now.since(self.last_end.replace(now).or(timeline.waits).unwrap_or(now));
        if time >= self.time {
            (self.time, self.by) = (time, by);
        }
    }
}
