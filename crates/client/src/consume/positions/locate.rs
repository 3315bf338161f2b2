//! The task that finds out where to read: the group's offsets, offsets of the log, and whether a new leader has what was read.
//! It also starts a fetching task for each broker that has partitions.

use crate::cluster::{CheckGoal, RequestError, Route};
use crate::consume::error::ConsumeError;
use crate::consume::fetch::fetch;
use crate::consume::keep::commit::LastCommit;
use crate::consume::positions::{Need, is_elsewhere};
use crate::consume::shared::{Shared, leader_epoch};
use crate::consume::{Position, Start};
use crate::group::{self, Partitions, Reading, topic_id};
use crate::partition::{TopicPartition, by_topic};
use ottla_host::tasks::TaskHandle;
use ottla_host::{BoxFuture, CollectTree};
use ottla_host::{Monotonic, WallClock};
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_messages::offset_for_leader_epoch::{
    OffsetForLeaderEpochRequest, OffsetForLeaderPartition, OffsetForLeaderTopic,
};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// Failed attempts between two warnings of a partition that waits for the successor of its leader.
const ATTEMPTS_PER_WARNING: u32 = 30;

/// Timestamps by which ListOffsets means the ends of a log.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;
/// How much longer than `request.timeout.ms` a partition that was asked about rests, in case its question is lost.
const ASKED_AGAIN: Duration = Duration::from_secs(5);

/// The fetching tasks, which end with this.
#[derive(Default)]
pub(in crate::consume) struct Fetchers(Mutex<BTreeMap<BrokerId, Arc<dyn TaskHandle>>>);

impl Drop for Fetchers {
    fn drop(&mut self) {
        self.0.lock().values().for_each(|task| task.abort());
    }
}

/// Partitions with the version that a question is about.
type Asked<T> = Vec<(TopicPartition, u64, T)>;

/// Learns what the positions need, for ever.
pub(in crate::consume) fn locate(shared: Arc<Shared>) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let fetchers = Fetchers::default();
        let mut version = 0;
        loop {
            let metadata = shared.cluster.metadata();
            if metadata.version > version {
                version = metadata.version;
                shared.note_move();
            }
            let now = shared.cluster.now();
            let (needs, due) = {
                let mut state = shared.state.lock();
                state.identify(&metadata);
                state.positions.follow_leaders(|place| leader_epoch(&metadata, place));
                (state.positions.needs(now, |place| leader_epoch(&metadata, place)), state.positions.due(now))
            };
            ask(&shared, needs);
            start_fetchers(&shared, &fetchers);
            shared.wake_fetchers();
            tokio::select! {
                biased;
                () = shared.work.notified() => {}
                _ = shared.cluster.newer_than(version) => {}
                error = shared.cluster.next_failure() => shared.report_refusal(&error),
                () = shared.cluster.host().tasks.sleep_until(due.unwrap_or(Monotonic(u64::MAX))) => {}
            }
        }
    })
}

/// Starts a task for each broker that leads or follows a partition of ours.
fn start_fetchers(shared: &Arc<Shared>, fetchers: &Fetchers) {
    let metadata = shared.cluster.metadata();
    let now = shared.cluster.now();
    let state = shared.state.lock();
    let fetchable = state.positions.fetchable(now, |place| leader_epoch(&metadata, place));
    let brokers = fetchable.filter_map(|(place, _, _, replica)| {
        replica.or_else(|| metadata.leader(&place.topic, place.partition).map(|(leader, _)| leader))
    });
    for broker in brokers {
        fetchers.0.lock().entry(broker).or_insert_with(|| {
            let bell = Arc::new(Notify::new());
            shared.fetchers.lock().push(bell.clone());
            let task = fetch(shared.clone(), broker, bell);
            shared.cluster.host().tasks.spawn("consumer fetch", Box::pin(task))
        });
    }
}

/// Sends one question to each broker that is concerned. The partitions rest until it has answered.
fn ask(shared: &Arc<Shared>, needs: Asked<Need>) {
    if needs.is_empty() {
        return;
    }
    let answered = shared.cluster.answer_until(Monotonic(u64::MAX)) + ASKED_AGAIN;
    let metadata = shared.cluster.metadata();
    let mut committed = Vec::new();
    let mut offsets: BTreeMap<BrokerId, Asked<Start>> = BTreeMap::new();
    let mut epochs: BTreeMap<BrokerId, Asked<Position>> = BTreeMap::new();
    let mut lacked = Vec::new();
    for (place, version, need) in needs {
        let leader = metadata.leader(&place.topic, place.partition).map(|(leader, _)| leader);
        shared.state.lock().positions.rest(&place, version, answered);
        match (need, leader) {
            (Need::Committed, _) => committed.push((place, version, ())),
            (Need::Successor(at), _) => lacked.push((place, version, at)),
            (Need::Offset(start), Some(leader)) => offsets.entry(leader).or_default().push((place, version, start)),
            (Need::Check(at), Some(leader)) => epochs.entry(leader).or_default().push((place, version, at)),
            (Need::Offset(_) | Need::Check(_), None) | (Need::Leader, _) => {
                shared.cluster.refresh();
                shared.back_off(&place, version);
            }
        }
    }
    if !committed.is_empty() {
        shared.spawn("committed offsets", Box::pin(ask_committed(shared.clone(), committed)));
    }
    if !lacked.is_empty() {
        shared.spawn("successors", Box::pin(ask_successors(shared.clone(), lacked)));
    }
    for (leader, asked) in offsets {
        shared.spawn("offsets", Box::pin(ask_offsets(shared.clone(), leader, asked)));
    }
    for (leader, asked) in epochs {
        shared.spawn("epochs", Box::pin(ask_epochs(shared.clone(), leader, asked)));
    }
}

fn settle(shared: &Shared, place: &TopicPartition, version: u64) {
    shared.state.lock().positions.rest(place, version, Monotonic(0));
}

async fn ask_committed(shared: Arc<Shared>, asked: Asked<()>) {
    let Some(desk) = &shared.desk else {
        // Without a group there is no offset, so that the policy decides.
        asked.iter().for_each(|(place, version, ())| take_committed(&shared, place, *version, None));
        shared.work.notify_one();
        return;
    };
    let partitions: Partitions = asked.iter().map(|(place, ..)| place.clone()).collect_tree();
    let reading = Reading { is_stable: shared.options.is_committed, has_epoch: desk.is_consumer_group() };
    let deadline = shared.cluster.answer_until(Monotonic(u64::MAX));
    let metadata = shared.cluster.metadata();
    let found = group::committed(&shared.cluster, &desk.identity(), &partitions, reading, deadline).await;
    match found {
        Ok(mut found) => {
            for (place, version, ()) in &asked {
                let committed = found.remove(place);
                if let Some(committed) = &committed {
                    let known = LastCommit::fetched(topic_id(&metadata, &place.topic), committed.clone());
                    shared.committing.lock().await.insert(place.clone(), known);
                }
                let position = committed.map(|one| Position { offset: one.offset, leader_epoch: one.leader_epoch });
                take_committed(&shared, place, *version, position);
            }
        }
        Err(error) => {
            let has_moved = error.code().is_some_and(is_members_affair);
            if !error.may_pass() && !has_moved {
                shared.fail(ConsumeError::Group(error.into()));
            }
            asked.iter().for_each(|(place, version, ())| shared.back_off(place, *version));
        }
    }
    shared.work.notify_one();
}

/// Whether the next heartbeat brings what there is to do.
fn is_members_affair(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::STALE_MEMBER_EPOCH
            | ErrorCode::UNKNOWN_MEMBER_ID
            | ErrorCode::FENCED_MEMBER_EPOCH
            | ErrorCode::ILLEGAL_GENERATION
            | ErrorCode::REBALANCE_IN_PROGRESS
    )
}

fn take_committed(shared: &Shared, place: &TopicPartition, version: u64, position: Option<Position>) {
    let taken = {
        let mut state = shared.state.lock();
        state.positions.rest(place, version, Monotonic(0));
        state.positions.committed(place, version, position)
    };
    if let Err(fault) = taken {
        shared.fail(ConsumeError::of(place, fault));
        shared.back_off(place, version);
    }
}

/// Returns the timestamp by which a broker understands a start.
fn timestamp(start: Start, now: WallClock) -> i64 {
    match start {
        Start::Earliest => EARLIEST,
        Start::Time(ms) => ms,
        Start::Ago(ago) => now.0.saturating_sub(i64::try_from(ago.as_millis()).unwrap_or(i64::MAX)).max(0),
        Start::Latest | Start::Committed | Start::Offset(_) => LATEST,
    }
}

async fn ask_offsets(shared: Arc<Shared>, leader: BrokerId, asked: Asked<Start>) {
    let metadata = shared.cluster.metadata();
    let now = shared.cluster.host().clock.wall();
    let topics = by_topic(asked.iter().map(|(place, _, start)| (place, *start))).into_iter();
    let partition = |topic: &str, (partition_index, start): (i32, Start)| ListOffsetsPartition {
        partition_index,
        current_leader_epoch: metadata.leader(topic, partition_index).map_or(-1, |(_, epoch)| epoch.0),
        timestamp: timestamp(start, now),
    };
    let topics = topics.map(|(name, partitions)| ListOffsetsTopic {
        name: name.into(),
        partitions: partitions.into_iter().map(|one| partition(name, one)).collect(),
    });
    let request = ListOffsetsRequest {
        replica_id: -1,
        isolation_level: i8::from(shared.options.is_committed),
        topics: topics.collect(),
        ..Default::default()
    };
    let deadline = shared.cluster.answer_until(Monotonic(u64::MAX));
    let reply = shared.cluster.once(&Route::Broker(leader), &request, deadline).await;
    let mut found = BTreeMap::new();
    match &reply {
        Ok(reply) => {
            let topics = reply.body().map(|response| response.topics).unwrap_or_default();
            for topic in &topics {
                for one in &topic.partitions {
                    let epoch = Some(one.leader_epoch).filter(|epoch| *epoch >= 0);
                    let position = Position { offset: one.offset, leader_epoch: epoch };
                    let place = TopicPartition::new(&*topic.name, one.partition_index);
                    found.insert(place, (ErrorCode::from_code(one.error_code), position));
                }
            }
        }
        Err(error) => has_failed(&shared, error),
    }
    for (place, version, start) in &asked {
        match found.get(place) {
            Some((ErrorCode::NONE, position)) if position.offset >= 0 => {
                settle(&shared, place, *version);
                shared.state.lock().positions.found(place, *version, *position);
                shared.note_move();
            }
            // No record is as young as that: the next to come is.
            Some((ErrorCode::NONE, _)) if *start != Start::Latest => {
                settle(&shared, place, *version);
                shared.state.lock().positions.find(place, *version, Start::Latest);
            }
            Some((code, _)) => refused(&shared, place, *version, *code),
            None => shared.back_off(place, *version),
        }
    }
    shared.work.notify_one();
}

async fn ask_epochs(shared: Arc<Shared>, leader: BrokerId, asked: Asked<Position>) {
    let metadata = shared.cluster.metadata();
    let epoch_of = |place: &TopicPartition| leader_epoch(&metadata, place).unwrap_or(-1);
    let topics = by_topic(asked.iter().map(|(place, _, at)| (place, *at))).into_iter();
    let topics = topics.map(|(name, partitions)| OffsetForLeaderTopic {
        topic: name.into(),
        partitions: partitions
            .into_iter()
            .map(|(partition, at)| OffsetForLeaderPartition {
                partition,
                current_leader_epoch: metadata.leader(name, partition).map_or(-1, |(_, epoch)| epoch.0),
                leader_epoch: at.leader_epoch.unwrap_or(-1),
            })
            .collect(),
    });
    let request = OffsetForLeaderEpochRequest { replica_id: -1, topics: topics.collect() };
    let deadline = shared.cluster.answer_until(Monotonic(u64::MAX));
    let reply = shared.cluster.once(&Route::Broker(leader), &request, deadline).await;
    let mut found = BTreeMap::new();
    match &reply {
        Ok(reply) => {
            let topics = reply.body().map(|response| response.topics).unwrap_or_default();
            for topic in &topics {
                for one in &topic.partitions {
                    let end = Position { offset: one.end_offset, leader_epoch: Some(one.leader_epoch) };
                    let end = (one.end_offset >= 0 && one.leader_epoch >= 0).then_some(end);
                    let place = TopicPartition::new(&*topic.topic, one.partition);
                    found.insert(place, (ErrorCode::from_code(one.error_code), end));
                }
            }
        }
        Err(error) => has_failed(&shared, error),
    }
    for (place, version, at) in &asked {
        match found.get(place) {
            Some((ErrorCode::NONE, end)) => {
                settle(&shared, place, *version);
                shared.judge(place, *version, |positions| match positions.last_fetched_epoch(place) {
                    // The former leader has sent a later epoch meanwhile, which needs its own check.
                    Some(epoch) if Some(epoch) != at.leader_epoch => Ok(()),
                    Some(_) | None => positions.checked(place, *version, epoch_of(place), *end),
                });
            }
            Some((code, _)) => refused(&shared, place, *version, *code),
            None => shared.back_off(place, *version),
        }
    }
}

/// A leader that lacks a position may be cut off from its successor, and a reset would then repeat or skip records.
async fn ask_successors(shared: Arc<Shared>, asked: Asked<Position>) {
    let partitions = asked.iter().map(|(place, ..)| place.clone()).collect_tree();
    let leaders = shared.cluster.check_leaders(shared.cluster.metadata(), &partitions, CheckGoal::Proof).await;
    for (place, version, at) in &asked {
        let Some(leader) = leaders.get(place) else {
            shared.back_off(place, *version);
            continue;
        };
        // A later epoch in the position proves a successor, unless all replicas have started from an old copy.
        if leader.epoch.0 >= 0 && at.leader_epoch > Some(leader.epoch.0) && !leader.silent.is_empty() {
            if shared.state.lock().positions.failures(place).is_multiple_of(ATTEMPTS_PER_WARNING) {
                tracing::warn!(%place, %at, "the leader has an earlier epoch than the position: waiting for the other replicas");
            }
            shared.cluster.refresh();
            shared.back_off(place, *version);
        } else {
            settle(&shared, place, *version);
            shared.judge(place, *version, |positions| positions.reset(place, *version, leader.epoch.0));
        }
    }
}

fn has_failed(shared: &Shared, error: &RequestError) {
    tracing::debug!(%error, "offsets cannot be asked for");
    shared.report_refusal(error);
    shared.cluster.refresh();
}

/// A broker refuses a question about one partition.
fn refused(shared: &Shared, place: &TopicPartition, version: u64, code: ErrorCode) {
    if is_elsewhere(code) {
        shared.cluster.refresh();
    } else if !code.retriable() {
        shared.fail(ConsumeError::Refused { place: place.clone(), code });
    }
    shared.back_off(place, version);
}
