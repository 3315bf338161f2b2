//! What applications find in a mirror topic during a planned switch: nothing that they could start from.
//!
//! Its records, its end and the offsets of its groups still change on the source. A client that loaded state now would later
//! get the final offsets, and skip the input in between. So joins, offsets, ends and records all get errors that clients retry.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::partitions::TopicReplicas;
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_metadata::mirror::{MirrorTopic, State};
use ottla_metadata::own_names::is_observer;
use ottla_wire::ErrorCode;
use ottla_wire::batch::BatchHeader;
use std::borrow::Cow;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The longest hold of a request that gets a response. Clients wait about 30 s for one.
const HOLD_MAX: Duration = Duration::from_secs(20);
/// The longest hold of a request with `acks=0`, whose records are lost after it.
const SILENT_HOLD_MAX: Duration = Duration::from_secs(300);
/// The time between two looks at a held request's partitions.
const LOOK_AGAIN: Duration = Duration::from_millis(50);
/// A request that follows a refused one this closely has waited behind it, and may be near its timeout.
const QUEUED_WITHIN: Duration = Duration::from_millis(50);

/// Returns whether one of the topics drains.
pub(crate) fn has_any(cx: &RequestContext, topics: impl IntoIterator<Item = impl AsRef<str>>) -> bool {
    let image = cx.cluster.image();
    topics.into_iter().any(|topic| MirrorTopic::state_of(&image, topic.as_ref()) == State::Draining)
}

/// Refuses a new member of a group while one of its topics drains.
pub(crate) fn admit_member(
    cx: &RequestContext,
    topics: impl IntoIterator<Item = impl AsRef<str>>,
) -> Result<(), ErrorCode> {
    if has_any(cx, topics) { Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS) } else { Ok(()) }
}

/// Like [`admit_member`], and first waits for the end of the switch. Some clients repeat JoinGroup only a few times, but
/// all expect it to be slow.
pub(crate) async fn hold_member(
    cx: &RequestContext,
    topics: &[Cow<'_, str>],
    timeout_ms: i32,
) -> Result<(), ErrorCode> {
    let deadline = cx.host.clock.monotonic() + longest_hold(timeout_ms);
    while has_any(cx, topics) && cx.host.clock.monotonic() < deadline && !cx.partitions.is_stopping() {
        cx.host.sleep(LOOK_AGAIN).await;
    }
    admit_member(cx, topics)
}

fn longest_hold(timeout_ms: i32) -> Duration {
    HOLD_MAX.min(Duration::from_millis(u64::try_from(timeout_ms).unwrap_or(0)) * 3 / 4)
}

/// Returns whether a client gets neither the records nor the end of a topic.
pub(crate) fn hides(topic: &TopicReplicas, client_id: &str) -> bool {
    topic.mirror.as_ref().is_some_and(|mirror| mirror.state == State::Draining) && !is_observer(client_id)
}

/// Holds a produce request until the switch has ended, for producers that retry only a few times or never.
///
/// The connection starts no later request meanwhile, so records keep their order. The hold ends before the request's timeout,
/// so no batch is appended that its producer has already sent again. Idempotent producers retry for minutes, and are not held.
pub(crate) async fn hold(
    cx: &RequestContext,
    call: &Call<'_, ProduceRequest<'_>>,
    name: &str,
    topic: &TopicProduceData<'_>,
) {
    let begun = cx.host.clock.monotonic();
    let patience = match call.request.acks {
        0 => SILENT_HOLD_MAX,
        -1 | 1 if begun.0 < call.peer.unheld_until.load(Ordering::Relaxed) => Duration::ZERO,
        -1 | 1 if !topic.partition_data.iter().any(is_idempotent) => longest_hold(call.request.timeout_ms),
        _ => return,
    };
    while is_switching(cx, name, topic) && !cx.partitions.is_stopping() {
        let now = cx.host.clock.monotonic();
        if now.since(begun) >= patience {
            return call.peer.unheld_until.store((now + QUEUED_WITHIN).0, Ordering::Relaxed);
        }
        cx.host.sleep(LOOK_AGAIN).await;
    }
}

fn is_idempotent(data: &PartitionProduceData<'_>) -> bool {
    data.records
        .and_then(|records| BatchHeader::read(records.bytes()).ok())
        .is_some_and(|batch| batch.producer_id().0 >= 0)
}

fn is_switching(cx: &RequestContext, name: &str, topic: &TopicProduceData<'_>) -> bool {
    let Some(hosted) = cx.partitions.topic(name) else { return false };
    let Some(mirror) = &hosted.mirror else { return false };
    let mut led =
        topic.partition_data.iter().filter_map(|data| hosted.partition(data.index)).filter(|it| it.leads().is_ok());
    led.any(|partition| matches!(mirror.state_at(partition.leader_epoch()), State::Draining | State::Stopping))
}
