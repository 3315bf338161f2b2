//! What the application and the tasks of a share consumer have in common, behind one short lock.

use super::builder::Options;
use super::delivery::Delivery;
use super::record::OwnedShareRecord;
use super::session::{Demand, Kind, LotId, Place, Session, Unconfirmed};
use crate::client::Finish;
use crate::cluster::{Cluster, within};
use crate::consume::ConsumeError;
use crate::partition::TopicPartition;
use ottla_host::{BoxFuture, Monotonic};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::pin::pin;
use std::sync::Arc;
use tokio::sync::Notify;

/// Decisions that the broker has not confirmed. Their records may be delivered again.
#[derive(Clone, thiserror::Error)]
#[error("acknowledgements were not confirmed, so their records may be delivered again: {}", reasons(.partitions))]
pub struct AcknowledgeError {
    /// The partitions concerned, each with its first error. INVALID_RECORD_STATE means that a lock had ended.
    pub partitions: BTreeMap<TopicPartition, ErrorCode>,
}

fn reasons(partitions: &BTreeMap<TopicPartition, ErrorCode>) -> String {
    partitions.iter().map(|(place, code)| format!("{place} ({code})")).collect::<Vec<_>>().join(", ")
}

/// Records that one fetch has acquired in one partition, and the session that holds them.
#[derive(Debug)]
pub(super) struct Held {
    pub(super) broker: BrokerId,
    pub(super) lot: LotId,
    pub(super) delivery: Delivery,
}

pub(super) struct Shared {
    pub(super) cluster: Arc<Cluster>,
    pub(super) options: Options,
    /// Lock order: before the cluster's metadata.
    pub(super) state: Mutex<State>,
    /// Wakes the application: records, an error, a confirmation, or the end of a task.
    pub(super) news: Notify,
    /// Wakes the task of the heartbeats.
    pub(super) member_bell: Notify,
    /// Wakes the task that finds the leaders.
    pub(super) routing_bell: Notify,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) demand: Demand,
    /// Most records that a fetch acquires, and whether that limit is exact.
    pub(super) appetite: (usize, bool),
    /// The application is inside of a call that waits for records.
    pub(super) is_waiting: bool,
    /// The member has left for want of progress, and joins again at the next call.
    pub(super) is_away: bool,
    pub(super) assigned: BTreeSet<Place>,
    /// Each session with the bell of its task.
    pub(super) sessions: BTreeMap<BrokerId, (Session, Arc<Notify>)>,
    /// Deliveries with records that the application has yet to take. Each broker adds at most one response.
    pub(super) ready: VecDeque<Arc<Held>>,
    /// An error that the application gets once.
    pub(super) error: Option<ConsumeError>,
    /// Why the membership is over.
    pub(super) failure: Option<ConsumeError>,
    /// Failed decisions since the last commit.
    pub(super) unconfirmed: BTreeMap<TopicPartition, ErrorCode>,
    /// Tasks of sessions that have not ended.
    pub(super) exchanges: usize,
    pub(super) has_left: bool,
}

impl State {
    pub(super) fn session(&mut self, broker: BrokerId) -> &mut Session {
        &mut self.sessions.entry(broker).or_default().0
    }

    pub(super) fn ring_sessions(&self) {
        self.sessions.values().for_each(|(_, bell)| bell.notify_one());
    }

    pub(super) fn decide(&mut self, now: Monotonic, record: &OwnedShareRecord, kind: Kind) {
        self.demand.progress_at = now;
        let (session, bell) = self.sessions.entry(record.held.broker).or_default();
        let is_first = !session.has_unsent();
        if !session.decide(now, record.held.lot, record.index, kind) {
            self.fail(record.held.delivery.partition.clone(), ErrorCode::INVALID_RECORD_STATE);
        } else if is_first {
            bell.notify_one();
        }
    }

    /// Returns the next buffered record whose lock still runs.
    pub(super) fn take(&mut self, now: Monotonic) -> Option<OwnedShareRecord> {
        self.demand.progress_at = now;
        while let Some(held) = self.ready.front() {
            let index = self.sessions.get_mut(&held.broker).and_then(|(session, _)| session.take(now, held.lot));
            if let Some(index) = index {
                return Some(OwnedShareRecord { held: held.clone(), index });
            }
            self.ready.pop_front();
        }
        None
    }

    fn fail(&mut self, partition: TopicPartition, code: ErrorCode) {
        self.unconfirmed.entry(partition).or_insert_with_key(|partition| {
            tracing::warn!(%partition, %code, "acknowledgements were not confirmed, so their records may be delivered again");
            code
        });
    }
}

impl Shared {
    pub(super) fn new(cluster: Arc<Cluster>, options: Options) -> Shared {
        let demand = Demand { progress_at: cluster.now(), fetch_wait: options.fetch_wait, ..Demand::default() };
        let state = Mutex::new(State { demand, appetite: options.appetite(None), ..State::default() });
        Shared { cluster, options, state, news: Notify::new(), member_bell: Notify::new(), routing_bell: Notify::new() }
    }

    /// Returns a partition by its topic's name, or by the id if the topic is gone.
    pub(super) fn name(&self, (topic, partition): Place) -> TopicPartition {
        let name = self.cluster.metadata().topic_of(topic).map(|topic| topic.name.to_string());
        TopicPartition::new(name.unwrap_or_else(|| topic.to_string()), partition)
    }

    pub(super) fn note_unconfirmed(&self, state: &mut State, unconfirmed: Unconfirmed) {
        unconfirmed.into_iter().for_each(|(place, code)| state.fail(self.name(place), code));
    }

    /// Returns the first value that `look` finds in the state.
    pub(super) async fn until<T>(&self, mut look: impl FnMut(&mut State) -> Option<T>) -> T {
        loop {
            let mut news = pin!(self.news.notified());
            news.as_mut().enable();
            let found = look(&mut self.state.lock());
            match found {
                Some(found) => return found,
                None => news.await,
            }
        }
    }

    /// Sends all decisions, and returns those that have failed since the last call. Each request has a deadline, and a failed
    /// one settles its session, so the wait is bounded.
    pub(super) async fn flush(&self) -> Result<(), AcknowledgeError> {
        self.until(|state| {
            let is_settled = state.sessions.values().all(|(session, _)| session.is_settled());
            if !std::mem::replace(&mut state.demand.is_flushing, !is_settled) {
                state.ring_sessions();
            }
            is_settled.then_some(())
        })
        .await;
        self.take_unconfirmed()
    }

    fn take_unconfirmed(&self) -> Result<(), AcknowledgeError> {
        let partitions = std::mem::take(&mut self.state.lock().unconfirmed);
        if partitions.is_empty() { Ok(()) } else { Err(AcknowledgeError { partitions }) }
    }

    /// Makes the tasks close their sessions and leave the group. They end by themselves.
    pub(super) fn begin_closing(&self) {
        let mut state = self.state.lock();
        state.demand.is_closing = true;
        state.ring_sessions();
        drop(state);
        self.member_bell.notify_one();
        self.routing_bell.notify_one();
        self.news.notify_waiters();
    }

    /// Closes, and waits for the tasks. Returns the decisions that have failed meanwhile.
    pub(super) async fn close(&self) -> Result<(), AcknowledgeError> {
        self.state.lock().unconfirmed.clear();
        self.begin_closing();
        self.until(|state| (state.exchanges == 0).then_some(())).await;
        let left = self.until(|state| state.has_left.then_some(()));
        within(self.cluster.host(), self.cluster.answer_until(self.cluster.deadline()), left).await;
        self.take_unconfirmed()
    }
}

impl Finish for Shared {
    fn finish(self: Arc<Self>) -> BoxFuture<'static, ()> {
        // Each failure is in the log already.
        Box::pin(async move { drop(self.close().await) })
    }
}
