//! Fetch: reads slices of partitions and waits for data (KIP-74 sizes, KIP-227 sessions, KIP-320 epochs, KIP-516 topic
//! ids, KIP-392 closest replica, KIP-595 divergence, KIP-951 new leaders, KIP-405 remote records). Record data goes from its file to the socket
//! without being parsed.

mod local;
mod look;
mod nearest;
mod probes;
mod remote;
mod response;
mod return_trip;
mod traffic;
mod withheld;

pub(crate) use look::check_epoch;

use crate::api::call::Call;
use crate::api::context::{ReadLimit, RequestContext};
use crate::api::records::{is_end_provisional, topic};
use crate::api::serving::rounds::ROUND_BYTES;
use crate::api::serving::sessions::{Audience, Turn, Wanted, fresh_id};
use crate::api::session::Stage;
use crate::partitions::TopicReplicas;
use crate::peers::epoch_ends::DEBUGGING_REPLICA;
use crate::peers::replica_reads::UP_TO_LOG_END;
use crate::timings::{FETCH_CONSUMER, FETCH_FOLLOWER};
use local::LocalReads;
use look::{Follower, Look, Looked, Place, Replicas, Tiered, note_progress, reading};
use nearest::ConsumerRack;
use ottla_host::Monotonic;
use ottla_messages::fetch::{self, FetchRequest, FetchResponse};
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use remote::RemoteReads;
use std::sync::Arc;
use std::time::Duration;

/// How long a new high watermark waits for records that take it to a follower, if consumers read from followers.
const WATERMARK_LINGER: Duration = Duration::from_millis(5);
/// How long the records for a consumer wait for those of its other partitions that are on a disk.
const COLD_LINGER: Duration = Duration::from_millis(10);

/// How far a request reads.
struct Limits {
    upto: ReadLimit,
    replicas: Replicas,
    max_bytes: usize,
    min_bytes: usize,
}

/// The reads of one request.
struct FetchReads<'a> {
    limits: Limits,
    local: LocalReads<'a>,
    remote: RemoteReads<'a>,
}

/// Reads the partitions, waiting for enough data if necessary, and returns the response.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Call<'a, FetchRequest<'a>>) -> FetchResponse<'a> {
    let follower = follower(&call.request);
    let audience = if follower.is_some() { Audience::Followers } else { Audience::Consumers };
    call.note(|timeline| timeline.request = if follower.is_some() { FETCH_FOLLOWER } else { FETCH_CONSUMER });
    if let Some(follower) = follower
        && cx.access.shows(call.peer, Operation::ClusterAction, Resource::Cluster)
    {
        call.peer.set_follower();
        cx.partitions.storage.note_fetch(follower.id);
    }
    if is_replica_read(cx, &call) {
        call.throttle.exempt();
    }
    let kind = (call.version.can(fetch::TOPIC_IDS), audience);
    let mut turn = match cx.partitions.sessions.begin(&call.request, kind, cx.host.clock.monotonic()) {
        Ok(begun) => begun,
        Err(code) => return FetchResponse { error_code: code.code(), ..FetchResponse::default() },
    };
    call.set_stage(Stage::Settled);
    let rack = if follower.is_some() { None } else { ConsumerRack::of(cx, &call) };
    let may_return = follower.is_none() && return_trip::applies(cx, &call);
    if may_return && call.peer.redirects.lock().begin_review(cx.host.clock.monotonic()) {
        turn.wake_all();
    }
    let remote = RemoteReads::new(cx.partitions.remote.as_ref());
    let mut reads = FetchReads { limits: limits(cx, &call, follower), local: LocalReads::new(call.peer), remote };
    let mut looked = look_or_wait(cx, &call, &turn, &mut reads, rack.as_ref()).await;
    // A wait for the disk counts as local time, and not as a wait for new records.
    call.note(|timeline| timeline.resumed = Some(reads.local.cold_since.unwrap_or_else(|| cx.host.clock.monotonic())));
    if reads.local.has_missed() {
        Box::pin(await_cold(cx, &call.request, &mut reads, &mut looked)).await;
    }
    if may_return {
        looked.iter_mut().for_each(|one| return_trip::leave_offset_to_leader(cx, one));
    }
    if audience == Audience::Consumers && call.request.replica_id != DEBUGGING_REPLICA {
        for one in looked.iter_mut().filter(|one| one.is_ahead() && !has_final_end(cx, &call.request, one)) {
            one.look = Look::failed(ErrorCode::NOT_LEADER_OR_FOLLOWER);
        }
    }
    if audience == Audience::Consumers
        && let Some(wait) = hold(cx, &call, &looked)
    {
        call.throttle.add(wait);
        turn.rest(&looked, Looked::seen);
        return FetchResponse { session_id: turn.id(), ..FetchResponse::default() };
    }
    cx.partitions.sessions.keep(&mut turn, || fresh_id(&cx.host), kind, cx.host.clock.monotonic());
    turn.settle(&mut looked, Looked::seen);
    if audience == Audience::Followers {
        note_sent(cx, &looked);
    }
    traffic::note_rack(cx, &call, follower);
    response::respond(cx, &call, turn.id(), looked)
}

/// Returns whether a consumer may be reset by the end of this log. A follower knows that the leader's log may be longer.
/// A consumer with a rack reads from a follower on purpose, and checks with the leader before it resets (KIP-392).
fn has_final_end(cx: &RequestContext, request: &FetchRequest<'_>, one: &Looked) -> bool {
    one.place.as_ref().is_ok_and(|Place { partition, .. }| {
        (partition.leads().is_ok() || !request.rack_id.is_empty()) && !is_end_provisional(cx, partition)
    })
}

/// Records the bytes sent to followers for throttled partitions.
fn note_sent(cx: &RequestContext, looked: &[Looked]) {
    for one in looked.iter().filter(|one| one.look.size() > 0) {
        if let Ok(place) = &one.place {
            let index = place.partition.index().0;
            cx.partitions.storage.throttles().sent(&place.hosted, index, &*cx.host.clock, one.look.size());
        }
    }
}

/// Returns the throttle time if the data exceeds the client's quota. The client then gets an empty response and retries
/// (KIP-219).
fn hold(cx: &RequestContext, call: &Call<'_, FetchRequest<'_>>, looked: &[Looked]) -> Option<Duration> {
    if !cx.access.quotas.exist() || call.throttle.is_exempt() {
        return None;
    }
    let bytes: usize = looked.iter().map(|one| one.look.size()).sum();
    if bytes == 0 { None } else { cx.access.quotas.hold_fetch(call.peer, call.client_id, bytes) }
}

/// Returns the broker that fetches as a follower, if one does.
fn follower(request: &FetchRequest<'_>) -> Option<Follower> {
    let state = &request.replica_state;
    let (id, epoch) =
        if state.replica_id >= 0 { (state.replica_id, state.replica_epoch) } else { (request.replica_id, -1) };
    (id >= 0).then_some(Follower { id: BrokerId(id), epoch })
}

/// Finds the partitions that the request must read.
async fn take(
    cx: &RequestContext,
    call: &Call<'_, FetchRequest<'_>>,
    turn: &Turn,
    rack: Option<&ConsumerRack<'_>>,
) -> Vec<Looked> {
    let mut looked = turn.take(Looked::unread);
    for of_topic in looked.chunk_by_mut(|one, next| one.item.wanted.is_of_topic(&next.item.wanted)) {
        let hosted = locate(cx, call, &of_topic[0].item.wanted);
        for one in of_topic {
            one.place = hosted.clone().and_then(|hosted| {
                let partition = hosted.find(one.item.wanted.spec.index)?.clone();
                Ok(Place { hosted, partition })
            });
        }
    }
    withheld::find(cx, call, rack, &mut looked).await;
    if looked.iter().any(|one| one.item.wanted.spec.is_probe()) {
        Box::pin(probes::await_journals(cx, &looked)).await;
    }
    looked
}

fn locate(
    cx: &RequestContext,
    call: &Call<'_, FetchRequest<'_>>,
    wanted: &Wanted,
) -> Result<Arc<TopicReplicas>, ErrorCode> {
    if wanted.topic_id.is_zero() && call.version.can(fetch::TOPIC_IDS) {
        return Err(ErrorCode::UNKNOWN_TOPIC_ID);
    }
    topic(cx, wanted.name(), wanted.topic_id, |name| may_read(cx, call, name))
}

/// Returns whether the caller may read a topic; brokers may read all.
fn may_read(cx: &RequestContext, call: &Call<'_, FetchRequest<'_>>, topic: &str) -> bool {
    match follower(&call.request) {
        Some(_) => cx.access.allows(call.peer, Operation::ClusterAction, Resource::Cluster),
        None => is_replica_read(cx, call) || call.may(cx, Resource::Topic(topic)),
    }
}

/// Returns whether a broker reads this replica to repair or to check its own. It needs no right on the topic, and has no quota.
fn is_replica_read(cx: &RequestContext, call: &Call<'_, FetchRequest<'_>>) -> bool {
    call.request.replica_id == DEBUGGING_REPLICA
        && cx.access.shows(call.peer, Operation::ClusterAction, Resource::Cluster)
}

fn limits(cx: &RequestContext, call: &Call<'_, FetchRequest<'_>>, follower: Option<Follower>) -> Limits {
    let mut max_bytes = usize::try_from(call.request.max_bytes.min(cx.config.network.fetch_bytes_max)).unwrap_or(0);
    if follower.is_none() && !call.throttle.is_exempt() {
        max_bytes = max_bytes.min(cx.access.quotas.fetch_bytes_max(call.peer, call.client_id));
    }
    let is_consumer = follower.is_none();
    Limits {
        upto: match (follower, call.request.isolation_level) {
            (Some(_), _) => ReadLimit::End,
            (None, _) if call.request.rack_id == UP_TO_LOG_END && is_replica_read(cx, call) => ReadLimit::End,
            (None, 1) => ReadLimit::Stable,
            (None, _) => ReadLimit::Watermark,
        },
        replicas: if is_consumer && call.version.can(fetch::PREFERRED_READ_REPLICA) {
            Replicas::All
        } else {
            Replicas::Leader
        },
        max_bytes,
        min_bytes: usize::try_from(call.request.min_bytes).unwrap_or(0).min(max_bytes),
    }
}

/// Reads partitions until there is enough data or the client's maximum wait has passed.
async fn look_or_wait(
    cx: &RequestContext,
    call: &Call<'_, FetchRequest<'_>>,
    turn: &Turn,
    reads: &mut FetchReads<'_>,
    rack: Option<&ConsumerRack<'_>>,
) -> Vec<Looked> {
    let follower = follower(&call.request);
    let max_wait = Duration::from_millis(u64::try_from(call.request.max_wait_ms).unwrap_or(0));
    let mut looked = Vec::new();
    if !follower.is_some_and(|follower| is_caught_up(cx, call, turn, follower)) {
        looked = take(cx, call, turn, rack).await;
        if let Some(follower) = follower {
            note_all(&mut looked, follower, cx.host.clock.monotonic());
        }
        look_all(reads, &mut looked);
    }
    // As in Kafka, a fetch with nothing but remote records waits for them even if the client wants no wait.
    let remote_wait = reads.remote.wait_max().filter(|_| looked.iter().all(|one| one.look.size() == 0));
    let max_wait = max_wait.max(remote_wait.unwrap_or_default());
    let is_held = follower.is_some() && cx.partitions.rounds.is_held() && can_wait(&looked);
    if max_wait.is_zero()
        || turn.is_empty()
        || (is_enough(&reads.limits, &looked) && !is_held)
        || cx.partitions.is_stopping()
    {
        return looked;
    }
    // The end of a transaction can release records that are hours old.
    reads.local.is_fresh = reads.limits.upto != ReadLimit::Stable && looked.iter().all(|one| one.seen().is_at_end);
    let deadline = cx.host.clock.monotonic() + max_wait;
    let mut timer = cx.host.tasks.sleep_until(deadline);
    // The consumers of a follower see a record only when the follower has learnt that it is committed.
    let mut awaits_commit = follower.is_some() && turn.is_incremental() && nearest::is_enabled(cx);
    if awaits_commit {
        turn.wake_at_commits();
    }
    loop {
        if awaits_commit && turn.has_news(&looked, Looked::seen) {
            awaits_commit = false;
            timer = cx.host.tasks.sleep_until(deadline.min(cx.host.clock.monotonic() + WATERMARK_LINGER));
        }
        // A newly watched partition may have changed before the watch began.
        let is_late = !turn.rest(&looked, Looked::seen)
            && !is_enough(&reads.limits, &looked)
            && tokio::select! {
                biased;
                () = turn.changed() => false,
                () = reads.remote.ended() => false,
                () = reads.local.loaded() => false,
                () = &mut timer => true,
                // A follower sends another request when it has a partition to add.
                () = call.peer.pipeline.until_followed(call.slot), if follower.is_some() => true,
            };
        if follower.is_some() {
            cx.partitions.rounds.until_released(&cx.host).await;
        }
        if turn.is_incremental() {
            looked = take(cx, call, turn, rack).await;
        }
        look_all(reads, &mut looked);
        if is_late || is_enough(&reads.limits, &looked) || cx.partitions.is_stopping() {
            return looked;
        }
    }
}

/// Records a follower's positions, and returns true if its fetch has nothing to read before it waits. The partitions then stay
/// in the session's list, and are read once, after the wait. Any change after this check ends that wait.
fn is_caught_up(cx: &RequestContext, call: &Call<'_, FetchRequest<'_>>, turn: &Turn, follower: Follower) -> bool {
    let waits = call.request.max_wait_ms > 0 && call.request.min_bytes > 0 && call.request.max_bytes > 0;
    // With `nearest`, a new high watermark shortens the wait, which only a read shows.
    if !waits
        || !turn.is_incremental()
        || nearest::is_enabled(cx)
        || !cx.access.shows(call.peer, Operation::ClusterAction, Resource::Cluster)
    {
        return false;
    }
    let Some(ready) = turn.peek() else { return false };
    let now = cx.host.clock.monotonic();
    let is_caught_up = ready.iter().all(|(spec, partition)| partition.view().end().0 == spec.offset)
        && ready.iter().all(|(spec, partition)| note_progress(partition, spec, follower, now) == Ok(true));
    // Otherwise the caller records all positions again.
    ready.iter().filter(|_| is_caught_up).for_each(|(_, partition)| partition.write_queued());
    is_caught_up
}

/// Records a follower's position in all partitions, then advances their high watermarks. This completes waiting produce
/// requests, and this response carries the new high watermarks.
fn note_all(looked: &mut [Looked], follower: Follower, now: Monotonic) {
    for one in looked.iter_mut() {
        let noted =
            one.place.as_ref().map(|place| note_progress(&place.partition, &one.item.wanted.spec, follower, now));
        if let Ok(Err(code)) = noted {
            one.place = Err(code);
        }
    }
    for place in looked.iter().flat_map(|one| &one.place) {
        place.partition.write_queued();
    }
}

fn is_enough(limits: &Limits, looked: &[Looked]) -> bool {
    let available = looked.iter().map(Looked::available).fold(0, usize::saturating_add);
    available >= limits.min_bytes || looked.iter().any(|one| one.look.is_urgent())
}

/// Returns whether a response can wait for further records. An error cannot, and neither can a follower that catches up.
fn can_wait(looked: &[Looked]) -> bool {
    looked.iter().map(|one| one.look.size()).sum::<usize>() < ROUND_BYTES
        && !looked.iter().any(|one| one.look.is_urgent())
}

fn look_all(FetchReads { limits, local, remote }: &mut FetchReads<'_>, looked: &mut [Looked]) {
    local.begin_look();
    let mut left = limits.max_bytes;
    let mut any = false;
    for one in looked {
        let spec = &one.item.wanted.spec;
        // The first batch of the first partition that has one is sent whatever its size (KIP-74).
        let reading = reading(spec, limits.upto, left, !any);
        let found = one.place.as_ref().map_err(|code| *code);
        let read = found.and_then(|place| {
            if one.look.renew(&place.partition, spec, limits.replicas, one.withheld)? {
                local.read(&place.partition, reading, &mut one.look)?;
            }
            match one.look.tiered {
                Tiered::Awaited => remote.complete(&place.partition, reading, &mut one.look, local),
                Tiered::No | Tiered::Read(_) => Ok(()),
            }
        });
        if let Err(code) = read {
            one.look = Look::failed(code);
        }
        any |= one.look.size() > 0;
        left = left.saturating_sub(one.look.size());
    }
}

/// Waits for the partitions that the last look has left out, as far as the reader expects their records. As in Kafka, a
/// consumer gets no empty response while there are records, and a reader that wants no long poll gets all partitions.
/// Backups and mirrors rely on the first rule: they take an empty response for a gap in a compacted log.
async fn await_cold(
    cx: &RequestContext,
    request: &FetchRequest<'_>,
    reads: &mut FetchReads<'_>,
    looked: &mut [Looked],
) {
    let wants_all = request.max_wait_ms <= 0 || request.replica_id == DEBUGGING_REPLICA;
    // Producers wait for a follower's next fetch, and a follower that sends none for seconds counts as cut off.
    if follower(request).is_some() && !wants_all {
        return;
    }
    let mut linger = cx.host.tasks.sleep_until(cx.host.clock.monotonic() + COLD_LINGER);
    while reads.local.has_missed() {
        let may_respond = !wants_all && looked.iter().any(|one| one.look.size() > 0 || one.look.is_urgent());
        tokio::select! {
            biased;
            () = &mut linger, if may_respond => return,
            () = reads.local.loaded() => look_all(reads, looked),
        }
    }
}
