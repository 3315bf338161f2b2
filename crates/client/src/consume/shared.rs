//! What the application and the background tasks of a consumer share.

use super::consumer::event::Event;
use super::error::ConsumeError;
use super::fetch::batch::{Batch, Part};
use super::fetch::buffer::Buffers;
use super::keep::commit::LastCommit;
use super::keep::subscribe::Subscription;
use super::options::Options;
use super::positions::{Fault, Positions, Ticket};
use super::{Position, Start};
use crate::cluster::{Cluster, Metadata, RequestError};
use crate::group::{Desk, MemberError, Partitions};
use crate::partition::TopicPartition;
use ottla_host::BoxFuture;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use tokio::sync::Notify;

/// Bytes of all partitions that wait for the application before nothing more is fetched.
const BUFFERED_BYTES_MAX: usize = 64 << 20;

/// One consumer. Lock order: `committing`, then `state`; locks of the cluster and the desk are leaves.
pub(super) struct Shared {
    pub(super) cluster: Arc<Cluster>,
    pub(super) options: Options,
    /// What is read, and how often that has changed.
    pub(super) subscription: Mutex<(Subscription, u64)>,
    /// Woken when that changes.
    pub(super) subscribed: Notify,
    /// The membership, if there is a group.
    pub(super) desk: Option<Arc<Desk>>,
    pub(super) state: Mutex<State>,
    /// Held while offsets are committed, so that an older one never overtakes a newer one. It has what was committed last.
    pub(super) committing: tokio::sync::Mutex<BTreeMap<TopicPartition, LastCommit>>,
    /// Woken when there is something for the application.
    pub(super) news: Notify,
    /// Woken when a partition may need to be located or fetched.
    pub(super) work: Notify,
    /// Woken when a buffer has room again, or when more partitions can be fetched. One for each fetching task.
    pub(super) fetchers: Mutex<Vec<Arc<Notify>>>,
    /// Bounds a response, the bytes that wait in partitions that are not paused, and the decompressed bytes of one batch.
    pub(super) memory_bytes: AtomicUsize,
    /// Whether a commit waits for the application to say how far it is.
    wants_progress: AtomicBool,
    is_closed: AtomicBool,
}

/// What changes while a consumer runs.
pub(super) struct State {
    pub(super) positions: Positions,
    pub(super) buffers: Buffers,
    /// Changes of the assignment that the application has yet to see, if it wants to see them.
    pub(super) events: Option<VecDeque<Event>>,
    /// Without `events`, the partitions that were lost since the application last asked for records.
    lost_since_read: Partitions,
    /// How often all partitions were lost, as far as `events` says so. The desk may know of more.
    pub(super) losses: u64,
    pub(super) failure: Option<ConsumeError>,
    /// How often a position has moved without a record for the application, or its leader may have changed.
    pub(super) passes: u64,
    /// Why the membership in the group is over. No more records come then.
    pub(super) ended: Option<MemberError>,
}

/// Records on their way to the application.
pub(super) struct Handed {
    pub(super) batch: Batch,
    pub(super) ticket: Ticket,
}

impl State {
    /// Has partitions begin anew whose topic was created again.
    pub(super) fn identify(&mut self, metadata: &Metadata) {
        let id = |name: &str| metadata.topic(name).map(|topic| topic.id);
        self.positions.identify(metadata.version, id);
    }

    /// Returns the lost partitions that the application may still work on.
    pub(super) fn unseen_losses(&self) -> impl Iterator<Item = &TopicPartition> {
        let told = self.events.iter().flatten().filter_map(|event| match event {
            Event::Lost(partitions) => Some(partitions),
            Event::Records(_) | Event::Assigned(_) | Event::Revoked(_) => None,
        });
        told.flatten().chain(&self.lost_since_read)
    }

    /// Moves the position behind markers and aborted records that are next.
    pub(super) fn pass(&mut self, place: &TopicPartition, version: u64) {
        if let Some(end) = self.buffers.passed(place, version) {
            self.positions.pass(place, version, end);
            self.passes += 1;
        }
    }
}

impl Shared {
    pub(super) fn new(
        cluster: Arc<Cluster>,
        options: Options,
        desk: Option<Arc<Desk>>,
        subscription: Subscription,
    ) -> Shared {
        let positions = Positions::new(options.reset, options.resets.clone());
        let state = State {
            positions,
            buffers: Buffers::default(),
            events: None,
            lost_since_read: Partitions::new(),
            losses: 0,
            failure: None,
            passes: 0,
            ended: None,
        };
        Shared {
            cluster,
            options,
            subscription: Mutex::new((subscription, 0)),
            subscribed: Notify::new(),
            desk,
            state: Mutex::new(state),
            committing: tokio::sync::Mutex::default(),
            news: Notify::new(),
            work: Notify::new(),
            fetchers: Mutex::default(),
            memory_bytes: AtomicUsize::new(usize::MAX),
            wants_progress: AtomicBool::new(false),
            is_closed: AtomicBool::new(false),
        }
    }

    /// Takes the next records out of the buffers. Their partition has them in hand from now on.
    pub(super) fn take(&self) -> Result<Option<Handed>, ConsumeError> {
        loop {
            let taken = {
                let State { positions, buffers, lost_since_read, .. } = &mut *self.state.lock();
                lost_since_read.clear();
                positions.losses.publish();
                let is_readable = |place: &TopicPartition, version| positions.is_readable(place, version);
                if let Some(error) = buffers.take_damage(is_readable) {
                    return Err(error);
                }
                buffers.take(self.options.records_max, is_readable)
            };
            let Some((place, version, parts)) = taken else { return Ok(None) };
            // Records are decompressed without the lock. A seek or a revocation meanwhile is noticed below.
            let again = parts.clone();
            let place = Arc::new(place);
            let Options { records_max, record_bytes_max, .. } = self.options;
            let bytes_max = self.memory_bytes.load(Ordering::Relaxed);
            let (batch, left) = match Batch::open(place.clone(), parts, records_max, bytes_max, record_bytes_max) {
                Ok(opened) => opened,
                Err((offset, error)) => {
                    let mut state = self.state.lock();
                    state.buffers.settle(&place);
                    state.buffers.put_back(&place, version, again);
                    return Err(ConsumeError::Corrupt { place: TopicPartition::clone(&place), offset, error });
                }
            };
            let ticket = self.hand(&place, version, &batch, left, again);
            self.wake_fetchers();
            if let Some(ticket) = ticket {
                return Ok(Some(Handed { batch, ticket }));
            }
        }
    }

    fn hand(
        &self,
        place: &TopicPartition,
        version: u64,
        batch: &Batch,
        left: Vec<Part>,
        taken: Vec<Part>,
    ) -> Option<Ticket> {
        let mut state = self.state.lock();
        let State { positions, buffers, .. } = &mut *state;
        buffers.settle(place);
        if !positions.is_readable(place, version) {
            // A paused partition goes on with the same records. Those of an older version are dropped by the buffer.
            buffers.put_back(place, version, taken);
            return None;
        }
        buffers.put_back(place, version, left);
        let ticket = if batch.is_empty() {
            positions.pass(place, version, batch.end());
            state.passes += 1;
            None
        } else {
            positions.hand(place, version, batch.end())
        };
        state.pass(place, version);
        ticket
    }

    /// The application has finished the records of a ticket before `reached`, or all of them.
    pub(super) fn finished(&self, place: &TopicPartition, ticket: Ticket, reached: Option<Position>) {
        let mut state = self.state.lock();
        match reached {
            Some(reached) => state.positions.reach(place, ticket, reached),
            None => state.positions.finish(place, ticket),
        }
        drop(state);
        if self.wants_progress.swap(false, Ordering::AcqRel) {
            self.wake_group();
        }
    }

    /// Wakes the task that does what the group decides.
    pub(super) fn wake_group(&self) {
        if let Some(desk) = &self.desk {
            desk.owner.notify_one();
        }
    }

    /// The application wants to see changes of the assignment from now on. What it has missed comes first.
    pub(super) fn listen(&self) {
        let mut state = self.state.lock();
        if state.events.is_none() {
            let assigned = state.positions.assigned();
            let missed = (!assigned.is_empty()).then_some(Event::Assigned(assigned));
            state.events = Some(missed.into_iter().collect());
            state.lost_since_read.clear();
        }
    }

    /// Takes the oldest change of the assignment that the application has yet to see.
    pub(super) fn take_change(&self) -> Option<Event> {
        self.state.lock().events.as_mut()?.pop_front()
    }

    /// Reads other topics from now on.
    pub(super) fn subscribe(&self, subscription: Subscription) {
        let mut current = self.subscription.lock();
        *current = (subscription, current.1 + 1);
        drop(current);
        self.subscribed.notify_one();
    }

    /// The application has dropped unfinished records. It gets an error, because they would hold back the group's offset.
    pub(super) fn dropped(&self, place: &TopicPartition, ticket: Ticket) {
        let is_held = self.state.lock().positions.is_held(place, ticket);
        if is_held && !self.is_closed() {
            self.fail(ConsumeError::Unfinished(place.clone()));
        }
    }

    /// Whether a commit waits for [`Shared::finished`].
    pub(super) fn wants_progress(&self) -> bool {
        self.wants_progress.load(Ordering::Relaxed)
    }

    /// Has the application say how far it is at its next step.
    pub(super) fn ask_progress(&self) {
        self.wants_progress.store(true, Ordering::Release);
    }

    /// The application gets an error instead of records.
    pub(super) fn fail(&self, error: ConsumeError) {
        self.state.lock().failure.get_or_insert(error);
        self.news.notify_one();
    }

    /// Wakes an application that waits for positions.
    pub(super) fn note_move(&self) {
        self.state.lock().passes += 1;
        self.news.notify_one();
    }

    /// Applies what a broker says of a position. After a fault, the partition rests and the application gets an error.
    pub(super) fn judge(
        &self,
        place: &TopicPartition,
        version: u64,
        change: impl FnOnce(&mut Positions) -> Result<(), Fault>,
    ) {
        let changed = change(&mut self.state.lock().positions);
        if let Err(fault) = changed {
            self.back_off(place, version);
            self.fail(ConsumeError::of(place, fault));
        }
        self.note_move();
        self.work.notify_one();
    }

    /// Passes on a refused login or certificate to the application, because a retry does not mend it.
    pub(super) fn report_refusal(&self, error: &RequestError) {
        if error.is_refused_connection() {
            self.fail(ConsumeError::Group(error.clone().into()));
        }
    }

    /// Pauses the requests for a partition after a failure, longer with each failure in a row.
    pub(super) fn back_off(&self, place: &TopicPartition, version: u64) {
        let leader = leader_epoch(&self.cluster.metadata(), place);
        let until = |failures| self.cluster.now() + self.cluster.pause_after(failures);
        self.state.lock().positions.back_off(place, version, leader, until);
        self.work.notify_one();
    }

    /// Returns why there are no records: an error of a partition once, the end of the membership each time.
    pub(super) fn failure(&self) -> Option<ConsumeError> {
        let mut state = self.state.lock();
        state.positions.losses.publish();
        let ended = state.ended.clone().map(ConsumeError::Group);
        state.failure.take().or(ended)
    }

    /// Tells the application of a change, if it listens to events.
    pub(super) fn tell(&self, event: Event) {
        match (&mut *self.state.lock(), event) {
            (State { events: Some(events), .. }, event) => events.push_back(event),
            (state, Event::Lost(partitions)) => state.lost_since_read.extend(partitions),
            (_, Event::Records(_) | Event::Assigned(_) | Event::Revoked(_)) => {}
        }
        self.news.notify_one();
    }

    pub(super) fn wake_fetchers(&self) {
        self.fetchers.lock().iter().for_each(|fetcher| fetcher.notify_one());
    }

    /// Reads partitions from now on. Those that are read already go on as they are.
    pub(super) fn assign(&self, partitions: &Partitions, start: Start) {
        let mut state = self.state.lock();
        partitions.iter().for_each(|place| state.positions.assign(place, start));
        drop(state);
        self.work.notify_one();
    }

    /// Assigns and tells under one lock, so that an application that begins to listen learns of it once.
    pub(super) fn assign_and_tell(&self, partitions: Partitions) {
        let mut state = self.state.lock();
        partitions.iter().for_each(|place| state.positions.assign(place, Start::Committed));
        if let Some(events) = &mut state.events {
            events.push_back(Event::Assigned(partitions));
        }
        drop(state);
        self.work.notify_one();
        self.news.notify_one();
    }

    /// Brings records of paused partitions again.
    pub(super) fn resume(&self, partitions: &Partitions) {
        self.state.lock().positions.resume(partitions);
        self.news.notify_one();
        self.work.notify_one();
    }

    /// Forgets partitions.
    pub(super) fn remove(&self, partitions: &Partitions) {
        let mut state = self.state.lock();
        state.positions.remove(partitions);
        state.buffers.retain(|place, _| !partitions.contains(place));
        drop(state);
        // Records in hand may be of these partitions. The application notices at its next step.
        self.ask_progress();
    }

    /// Whether nothing more may be fetched before the application has read some of what waits.
    pub(super) fn is_full(&self, state: &State) -> bool {
        let State { positions, buffers, .. } = state;
        match self.options.ahead_bytes {
            Some(limit) => buffers.total(|place, version| positions.is_wanted(place, version)) >= limit,
            None => {
                let limit = self.memory_bytes.load(Ordering::Relaxed).min(BUFFERED_BYTES_MAX);
                buffers.total(|place, version| positions.is_readable(place, version)) >= limit
            }
        }
    }

    /// No more records are handed out.
    pub(super) fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        // An event that nobody takes any more would keep this alive, because it has a handle to it.
        let events = self.state.lock().events.take();
        drop(events);
        self.news.notify_one();
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    /// Runs something short of this consumer in the background.
    pub(super) fn spawn(&self, name: &str, task: BoxFuture<'static, ()>) {
        drop(self.cluster.host().tasks.spawn_brief(name, task));
    }
}

/// Epoch of a partition's leader, None while there is none.
pub(super) fn leader_epoch(metadata: &Metadata, place: &TopicPartition) -> Option<i32> {
    metadata.leader(&place.topic, place.partition).map(|(_, epoch)| epoch.0)
}
