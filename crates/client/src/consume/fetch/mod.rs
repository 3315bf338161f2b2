//! The task that fetches from one broker. The next fetch leaves before the records of the last one are consumed.

pub(super) mod aborted;
pub(super) mod batch;
pub(super) mod buffer;
pub(super) mod session;

use crate::cluster::{RequestError, Route, within};
use crate::connection::{Connection, Reply};
use crate::consume::Position;
use crate::consume::error::ConsumeError;
use crate::consume::fetch::aborted::{Aborted, Written};
use crate::consume::fetch::batch::Part;
use crate::consume::fetch::session::{Ask, Session, Wanted};
use crate::consume::positions::{Ends, Fetched, is_elsewhere};
use crate::consume::shared::{Shared, leader_epoch};
use crate::group::Partitions;
use crate::partition::{TopicPartition, by_topic};
use bytes::Bytes;
use ottla_host::{CollectTree, Monotonic};
use ottla_messages::api::ApiKey;
use ottla_messages::fetch::{self, FetchApi, FetchPartition, FetchRequest, FetchTopic, ForgottenTopic, PartitionData};
use ottla_wire::batch::{BatchError, StoredBatches, ValidBatch};
use ottla_wire::ids::{BrokerId, Uuid};
use ottla_wire::{ApiVersion, ErrorCode};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::Notify;

/// First wait of a broker while a full buffer keeps a partition out of the fetch. It doubles as long as that lasts, because the
/// buffer may be empty at any moment, and the broker holds the answer for the others only.
const CROWDED_WAIT: Duration = Duration::from_millis(10);
const CROWDED_DOUBLINGS_MAX: u32 = 8;
/// Stands for a read replica that the broker does not name.
const NO_REPLICA: i32 = -1;

/// What to fetch now.
#[derive(PartialEq)]
struct Plan {
    partitions: BTreeMap<TopicPartition, Wanted>,
    versions: BTreeMap<TopicPartition, u64>,
    /// Partitions of which it is unknown where their logs end.
    unknown: Partitions,
    /// Whether a partition is left out because the application has yet to read what came of it.
    is_crowded: bool,
    /// When a partition that rests can be fetched again.
    due: Option<Monotonic>,
}

/// Fetches what `broker` has of the consumer's partitions, for ever.
pub(in crate::consume) async fn fetch(shared: Arc<Shared>, broker: BrokerId, bell: Arc<Notify>) {
    let mut session = Session::default();
    let mut connection = None;
    let (mut failures, mut crowded) = (0, 0);
    let mut last = None;
    loop {
        let plan = plan(&shared, broker);
        if plan.partitions.is_empty() {
            let due = plan.due.unwrap_or(Monotonic(u64::MAX));
            within(shared.cluster.host(), due, bell.notified()).await;
            continue;
        }
        crowded = if plan.is_crowded { (crowded + 1).min(CROWDED_DOUBLINGS_MAX) } else { 0 };
        let wait = match crowded {
            0 => shared.options.fetch_wait,
            rounds => shared.options.fetch_wait.min(CROWDED_WAIT * (1 << (rounds - 1))),
        };
        // With the same plan, the last fetch has moved no position.
        let is_idle = last.take().is_some_and(|last: Plan| last == plan) && !plan.is_crowded && plan.due.is_none();
        let idle_wait = shared.options.idle_wait.filter(|_| is_idle);
        let answer = tokio::select! {
            biased;
            answer = exchange(&shared, broker, (&mut session, &mut connection), &plan, idle_wait.unwrap_or(wait)) => answer,
            // The connection and its session are dropped with the fetch. Only an answer moves positions, so nothing is lost.
            () = outdated(&shared, broker, &plan, &bell), if idle_wait.is_some() => continue,
        };
        match answer {
            Ok(reply) => {
                failures = 0;
                let has_records = take_in(&shared, &mut session, &plan, &reply);
                drop(reply);
                if has_records {
                    shared.news.notify_one();
                    pause_at_ends(&shared, broker).await;
                }
                last = Some(plan);
            }
            Err(error) => {
                tracing::debug!(broker = broker.0, %error, "no records can be fetched");
                session.lost();
                return_to_leaders(&shared, &plan);
                shared.report_refusal(&error);
                failures += 1;
                shared.cluster.refresh();
                shared.cluster.sleep(shared.cluster.pause_after(failures)).await;
            }
        }
    }
}

/// Waits for `fetch_pause`, unless the broker has further records.
async fn pause_at_ends(shared: &Shared, broker: BrokerId) {
    let Some(pause) = shared.options.fetch_pause else { return };
    let next = plan(shared, broker);
    let is_at_end = |(place, wanted): (&TopicPartition, &Wanted)| {
        let end = |ends: Ends| if shared.options.is_committed { ends.last_stable } else { ends.high_watermark };
        shared.state.lock().positions.ends(place).is_some_and(|ends| wanted.offset >= end(ends))
    };
    if !next.is_crowded && !next.partitions.is_empty() && next.partitions.iter().all(is_at_end) {
        shared.cluster.sleep(pause).await;
    }
}

/// Forgets the read replica of a failed fetch, which may be dead. The leaders know a better one, or serve the partitions.
fn return_to_leaders(shared: &Shared, plan: &Plan) {
    for (place, version) in &plan.versions {
        shared.state.lock().positions.moved(place, *version);
    }
    shared.work.notify_one();
}

/// Ends when something else is to be fetched.
async fn outdated(shared: &Shared, broker: BrokerId, current: &Plan, bell: &Notify) {
    loop {
        bell.notified().await;
        if plan(shared, broker) != *current {
            return;
        }
    }
}

fn plan(shared: &Shared, broker: BrokerId) -> Plan {
    let metadata = shared.cluster.metadata();
    let now = shared.cluster.now();
    let mut state = shared.state.lock();
    state.identify(&metadata);
    let mut plan = Plan {
        partitions: BTreeMap::new(),
        versions: BTreeMap::new(),
        unknown: Partitions::new(),
        is_crowded: false,
        due: state.positions.due(now),
    };
    let room = usize::try_from(shared.options.partition_bytes).unwrap_or_default().max(1);
    let is_full = shared.is_full(&state);
    for (place, version, position, replica) in state.positions.fetchable(now, |place| leader_epoch(&metadata, place)) {
        let Some((leader, epoch)) = metadata.leader(&place.topic, place.partition) else { continue };
        if replica.unwrap_or(leader) != broker {
            continue;
        }
        if is_full || state.buffers.size(place, version) >= room {
            plan.is_crowded = true;
            continue;
        }
        let topic_id = metadata.topic(&place.topic).map_or(Uuid::ZERO, |topic| topic.id);
        let (offset, leader_epoch, bytes_max) = (position.offset, epoch.0, shared.options.partition_bytes);
        let last_fetched_epoch = state.positions.last_fetched_epoch(place).unwrap_or(-1);
        plan.partitions.insert(place.clone(), Wanted { topic_id, offset, leader_epoch, last_fetched_epoch, bytes_max });
        plan.versions.insert(place.clone(), version);
        if state.positions.ends(place).is_none() {
            plan.unknown.insert(place.clone());
        }
    }
    plan
}

/// Sends one fetch on the task's own connection, because the broker holds the answer until there are records.
async fn exchange(
    shared: &Shared,
    broker: BrokerId,
    (session, connection): (&mut Session, &mut Option<Connection>),
    plan: &Plan,
    wait: Duration,
) -> Result<Reply<FetchApi>, RequestError> {
    let deadline = shared.cluster.answer_until(Monotonic(u64::MAX)) + wait;
    let open = match connection.take().filter(Connection::is_open) {
        Some(open) => open,
        None => {
            // A broker forgets the sessions of a connection that it has lost.
            session.lost();
            shared.cluster.open(&Route::Broker(broker), deadline).await?
        }
    };
    let ask = session.ask(plan.partitions.clone(), &plan.unknown);
    let mut request = request(shared, &ask, wait);
    if !open.versions(ApiKey::Fetch).is_some_and(|both| ApiVersion(both.max).can(fetch::DIVERGING_EPOCH)) {
        request.topics.iter_mut().flat_map(|topic| &mut topic.partitions).for_each(|one| one.last_fetched_epoch = -1);
    }
    // Brokers before 3.1 know topics by their names.
    let has_ids = plan.partitions.values().all(|wanted| wanted.topic_id != Uuid::ZERO);
    let at_most = (!has_ids).then_some(ApiVersion(fetch::TOPIC_IDS.since - 1));
    let reply = open.call(&request, at_most, deadline).await?;
    *connection = Some(open);
    Ok(reply)
}

fn request<'r>(shared: &'r Shared, ask: &'r Ask, wait: Duration) -> FetchRequest<'r> {
    let options = &shared.options;
    let memory_bytes = i32::try_from(shared.memory_bytes.load(Ordering::Relaxed)).unwrap_or(i32::MAX);
    let topics = by_topic(ask.partitions.iter().map(|(place, wanted)| (place, *wanted))).into_iter();
    let topics = topics.map(|(name, partitions)| FetchTopic {
        topic: name.into(),
        topic_id: partitions.first().map_or(Uuid::ZERO, |(_, wanted)| wanted.topic_id),
        partitions: partitions.into_iter().map(partition).collect(),
    });
    let forgotten = ask.forgotten.iter().map(|(place, topic_id)| ForgottenTopic {
        topic: place.topic.as_str().into(),
        topic_id: *topic_id,
        partitions: vec![place.partition],
    });
    FetchRequest {
        max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
        min_bytes: options.fetch_min_bytes,
        max_bytes: options.fetch_max_bytes.min(memory_bytes),
        isolation_level: i8::from(options.is_committed),
        session_id: ask.session,
        session_epoch: ask.epoch,
        topics: topics.collect(),
        forgotten_topics_data: forgotten.collect(),
        rack_id: options.rack.as_str().into(),
        ..Default::default()
    }
}

fn partition((partition, wanted): (i32, Wanted)) -> FetchPartition {
    FetchPartition {
        partition,
        current_leader_epoch: wanted.leader_epoch,
        fetch_offset: wanted.offset,
        last_fetched_epoch: wanted.last_fetched_epoch,
        partition_max_bytes: wanted.bytes_max,
        ..Default::default()
    }
}

/// Takes an answer in: records go to the buffers, errors change the positions. Returns whether it had any batch.
fn take_in(shared: &Shared, session: &mut Session, plan: &Plan, reply: &Reply<FetchApi>) -> bool {
    let response = match reply.body() {
        Ok(response) => response,
        Err(error) => {
            tracing::warn!(%error, "the answer to a fetch cannot be read");
            session.lost();
            return false;
        }
    };
    if !session.answered(ErrorCode::from_code(response.error_code), response.session_id) {
        return false;
    }
    let by_id: BTreeMap<Uuid, &str> =
        plan.partitions.iter().map(|(place, wanted)| (wanted.topic_id, place.topic.as_str())).collect_tree();
    for topic in &response.responses {
        let is_named = topic.topic_id == Uuid::ZERO;
        let name = if is_named { Some(&*topic.topic) } else { by_id.get(&topic.topic_id).copied() };
        for data in &topic.partitions {
            let place = TopicPartition::new(name.unwrap_or_default(), data.partition_index);
            if let Some((wanted, version)) = plan.partitions.get(&place).zip(plan.versions.get(&place)) {
                take_partition(shared, (&place, *version), *wanted, data, reply.frame());
            }
        }
    }
    let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.any(|data| data.records.is_some_and(|records| !records.bytes().is_empty()))
}

fn take_partition(
    shared: &Shared,
    (place, version): (&TopicPartition, u64),
    wanted: Wanted,
    data: &PartitionData<'_>,
    frame: &Bytes,
) {
    let now = shared.cluster.now();
    let code = ErrorCode::from_code(data.error_code);
    let diverging = &data.diverging_epoch;
    let end = (diverging.epoch >= 0 && diverging.end_offset >= 0)
        .then_some(Position { offset: diverging.end_offset, leader_epoch: Some(diverging.epoch) });
    match code {
        ErrorCode::NONE if end.is_none() => {}
        ErrorCode::NONE | ErrorCode::OFFSET_OUT_OF_RANGE => {
            let Wanted { offset, leader_epoch, .. } = wanted;
            return shared.judge(place, version, |it| it.refused(place, version, offset, leader_epoch, end));
        }
        code => {
            shared.state.lock().positions.moved(place, version);
            shared.back_off(place, version);
            if is_elsewhere(code) {
                shared.cluster.refresh();
            } else if !code.retriable() && code != ErrorCode::UNKNOWN_SERVER_ERROR {
                shared.fail(ConsumeError::Refused { place: place.clone(), code });
            }
            return;
        }
    }
    if data.preferred_read_replica != NO_REPLICA {
        let until = now + shared.options.metadata_age_max;
        shared.state.lock().positions.prefer(place, version, BrokerId(data.preferred_read_replica), until);
        return shared.work.notify_one();
    }
    take_records(shared, (place, version), wanted, data, frame);
}

/// Buffers the records of a partition. The position stops before a damaged batch, which is fetched again after a pause.
fn take_records(
    shared: &Shared,
    (place, version): (&TopicPartition, u64),
    wanted: Wanted,
    data: &PartitionData<'_>,
    frame: &Bytes,
) {
    let mut good = Read::at(wanted.offset);
    let damage = read(data, frame, shared.options.is_committed, &mut good).err();
    let Read { parts, next, epochs } = good;
    let ends = Ends {
        log_start: data.log_start_offset,
        high_watermark: data.high_watermark,
        last_stable: data.last_stable_offset,
        at: shared.cluster.now(),
    };
    let fetched = Fetched { from: wanted.offset, next, leader_epoch: wanted.leader_epoch, ends };
    let mut state = shared.state.lock();
    let has_moved = next.offset > wanted.offset;
    if !has_moved && damage.is_some() {
        state.positions.unreadable(place, version);
    }
    if !state.positions.fetched(place, version, fetched, &epochs) {
        // The response may have decided whether the log has diverged.
        drop(state);
        shared.work.notify_one();
        return shared.news.notify_one();
    }
    if !has_moved && damage.is_none() {
        return;
    }
    if has_moved && parts.is_empty() {
        state.buffers.pass(place, version, next);
        state.pass(place, version);
    }
    state.buffers.push(place, version, parts);
    if let Some(error) = damage {
        let error = ConsumeError::Corrupt { place: place.clone(), offset: next.offset, error };
        state.buffers.push_damage(place, version, error);
        drop(state);
        shared.back_off(place, version);
    }
}

/// Records for the application, and the position behind all that came.
pub(super) struct Read {
    pub(super) parts: Vec<Part>,
    pub(super) next: Position,
    /// The first offset of each leader epoch.
    epochs: Vec<Position>,
}

impl Read {
    pub(super) fn at(offset: i64) -> Read {
        Read { parts: Vec::new(), next: Position::at(offset), epochs: Vec::new() }
    }
}

/// Adds the batches of a partition to `read`, up to a damaged one. Markers and aborted records are left out, and positions pass
/// them.
pub(super) fn read(
    data: &PartitionData<'_>,
    frame: &Bytes,
    is_committed: bool,
    read: &mut Read,
) -> Result<(), BatchError> {
    let mut aborted = Aborted::new(data.aborted_transactions.as_deref().unwrap_or_default());
    let bytes = data.records.map(|records| records.bytes()).unwrap_or_default();
    // A batch that is cut off at the end of the answer comes whole with the next fetch.
    for batch in StoredBatches::new(bytes) {
        let at = read.next.offset;
        let converted;
        let (frame, bytes) = match batch.and_then(|(header, bytes)| header.to_current(bytes))? {
            Cow::Borrowed(bytes) => (frame, bytes),
            Cow::Owned(bytes) => {
                converted = Bytes::from(bytes);
                (&converted, &converted[..])
            }
        };
        let batch = ValidBatch::trusted(bytes)?;
        let header = batch.header();
        if header.next_offset().0 <= at {
            continue;
        }
        let written = Written {
            last_offset: header.last_offset().0,
            producer: header.producer_id().0,
            is_transactional: header.is_transactional(),
            is_control: header.is_control(),
        };
        let is_hidden = aborted.hides(written) && is_committed;
        let leader_epoch = Some(header.leader_epoch().0).filter(|epoch| *epoch >= 0);
        if leader_epoch != read.next.leader_epoch {
            read.epochs.push(Position { offset: at, leader_epoch });
        }
        read.next = Position { offset: header.next_offset().0, leader_epoch };
        if header.is_control() || is_hidden || header.record_count() == 0 {
            if let Some(last) = read.parts.last_mut() {
                last.end = read.next;
            }
        } else {
            read.parts.push(Part::new(frame, &batch, at, read.next));
        }
    }
    Ok(())
}
