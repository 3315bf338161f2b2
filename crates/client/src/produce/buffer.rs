//! Records that are not on their way yet: each partition gathers batches, and `buffer.memory` bounds them all.

mod spares;

use super::error::SendError;
use super::options::Options;
use super::partitioner::{Load, Sticky};
use super::scope::Scope;
use super::statistics::ProducerStatistics;
use super::ticket::{Delivery, Ticket};
use crate::cluster::Watch;
use crate::partition::TopicPartition;
use ottla_host::{Chance, Monotonic};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Codec;
use ottla_wire::ids::Offset;
use parking_lot::Mutex;
use spares::Spares;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::{Notify, Semaphore};

/// What producers fill and their sender empties.
pub(super) struct Buffer {
    pub(super) options: Options,
    pub(super) scope: Option<Arc<Scope>>,
    /// Lock order: before those of a ticket and of `spares`.
    front: Mutex<Front>,
    /// At most `buffer.memory` bytes. Lock order: a leaf.
    pub(super) spares: Mutex<Spares>,
    /// Free bytes of `buffer.memory`. Those who wait are served in their order.
    pub(super) room: Semaphore,
    /// Wakes the sender.
    pub(super) work: Notify,
    /// Callers that wait for everything to be written, or for room.
    hurry: AtomicUsize,
}

#[derive(Default)]
struct Front {
    topics: BTreeMap<Arc<str>, Topic>,
    places: Vec<Place>,
    /// Places that have got their first batch since the sender has looked.
    filled: Vec<PlaceId>,
    /// Batches some of whose records have not ended, with the room that they hold.
    open: BTreeMap<u64, (Arc<Ticket>, usize)>,
    next_number: u64,
    /// The first failure since the last flush.
    failure: Option<SendError>,
    is_closed: bool,
    totals: ProducerStatistics,
}

struct Topic {
    /// Places of its partitions.
    places: Vec<PlaceId>,
    sticky: Sticky,
    /// Whether the cluster has it. Otherwise it is looked up again before the next record.
    is_known: bool,
    /// Keeps it in the metadata.
    _watch: Watch,
}

/// Names a partition among all that the producer has written to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct PlaceId(pub(super) usize);

struct Place {
    name: (Arc<str>, i32),
    load: Load,
    /// Bytes beyond which a batch takes no record. Less than in the options if the topic allows less.
    bytes_max: usize,
    /// Uncompressed bytes of the newest batch. The next one is expected to be as large.
    newest_bytes: usize,
    /// The last one takes records, the others are full.
    batches: VecDeque<Gathered>,
}

/// A batch that is not encoded yet.
pub(super) struct Gathered {
    pub(super) builder: BatchBuilder,
    pub(super) ticket: Arc<Ticket>,
    pub(super) number: u64,
    pub(super) since: Monotonic,
    /// Room that its records hold.
    held: usize,
}

/// A record with what its place depends on.
pub(super) struct Item<'r> {
    pub(super) topic: &'r str,
    pub(super) partition: Option<i32>,
    /// Part of the key that chooses the partition.
    pub(super) spread_by: Option<&'r [u8]>,
    pub(super) record: NewRecord<'r>,
    /// Bytes of room that were taken for it.
    pub(super) size: usize,
    /// The record goes into a new batch if it would make the last one larger than this.
    pub(super) batch_bytes_max: usize,
}

impl Buffer {
    pub(super) fn new(options: Options, scope: Option<Arc<Scope>>) -> Buffer {
        let room = Semaphore::new(options.memory.min(Semaphore::MAX_PERMITS));
        let (front, work, hurry) = (Mutex::default(), Notify::new(), AtomicUsize::new(0));
        let spares = Mutex::new(Spares::new(options.memory));
        Buffer { options, scope, front, spares, room, work, hurry }
    }

    /// Takes note of a topic and its partitions. The number of partitions may only grow.
    pub(super) fn learn(&self, name: &Arc<str>, partitions: usize, watch: impl FnOnce() -> Watch) {
        let mut front = self.front.lock();
        let Front { topics, places, .. } = &mut *front;
        let topic = topics.entry(name.clone()).or_insert_with(|| Topic {
            places: Vec::new(),
            sticky: Sticky::default(),
            is_known: true,
            _watch: watch(),
        });
        topic.is_known = true;
        for partition in topic.places.len()..partitions {
            topic.places.push(PlaceId(places.len()));
            let name = (name.clone(), i32::try_from(partition).expect("Kafka numbers partitions in 32 bits"));
            let load = Load { has_leader: true, is_near: false, batches: 0 };
            let bytes_max = self.options.batch_bytes_max;
            places.push(Place { name, load, bytes_max, newest_bytes: 0, batches: VecDeque::new() });
        }
    }

    /// Takes in what metadata says of each topic: its partitions, None if the cluster does not have it.
    pub(super) fn refresh(&self, partitions: impl Fn(&str) -> Option<usize>) {
        let known: Vec<_> = self.front.lock().topics.keys().cloned().collect();
        for name in known {
            match partitions(&name) {
                Some(count) => self.learn(&name, count, || unreachable!("the topic is there")),
                None => {
                    if let Some(topic) = self.front.lock().topics.get_mut(&name) {
                        topic.is_known = false;
                    }
                }
            }
        }
    }

    /// Adds a record to a batch of its partition. Returns None if its topic has to be looked up first.
    pub(super) fn add(
        &self,
        item: &Item<'_>,
        now: Monotonic,
        chance: &dyn Chance,
    ) -> Result<Option<Delivery>, SendError> {
        let mut front = self.front.lock();
        if front.is_closed {
            return Err(SendError::Closed);
        }
        let Front { topics, places, filled, open, next_number, totals, .. } = &mut *front;
        let Some(topic) = topics.get_mut(item.topic).filter(|topic| topic.is_known) else { return Ok(None) };
        let count = topic.places.len();
        let options = &self.options;
        let by_key = || options.partitioner.of_key(item.spread_by, count);
        let by_program =
            || (options.own_partitioner.as_ref()?.0)(item.topic, item.record.key, i32::try_from(count).ok()?);
        let named = item.partition.or_else(by_program);
        let (index, is_free) = match (named, named.map_or_else(by_key, |_| None)) {
            (Some(partition), _) => {
                let place = || TopicPartition::new(item.topic, partition);
                let index = usize::try_from(partition).ok().filter(|index| *index < count);
                (index.ok_or_else(|| SendError::NoPartition { place: place(), count })?, false)
            }
            (None, Some(index)) => (index, false),
            (None, None) => {
                let loads = || topic.places.iter().map(|id| places[id.0].load).collect();
                (topic.sticky.next(loads, options.is_adaptive, chance), true)
            }
        };
        let id = topic.places[index];
        let place = &mut places[id.0];
        let has_room = |last: &Gathered| last.builder.size() + item.size <= place.bytes_max.min(item.batch_bytes_max);
        let is_new = !place.batches.back().is_some_and(has_room);
        if is_new {
            if place.batches.is_empty() {
                filled.push(id);
            }
            let ticket = Arc::new(Ticket::new(place.name.0.clone(), place.name.1));
            open.insert(*next_number, (ticket.clone(), 0));
            let (builder, number) = (self.builder(place.newest_bytes), *next_number);
            place.batches.push_back(Gathered { builder, ticket, number, since: now, held: 0 });
            place.load.batches += 1;
            *next_number += 1;
        }
        let last = place.batches.back_mut().expect("there is one now");
        let before = last.builder.size();
        // The size was checked against max.request.size, which is far below what a batch can say.
        last.builder.append(&item.record).expect("a record of a checked size fits");
        let size = last.builder.size();
        place.newest_bytes = size;
        last.held += item.size;
        totals.records += 1;
        totals.bytes += (size - before) as u64;
        let index = u32::try_from(last.builder.count() - 1).expect("a count is positive");
        let delivery = Delivery { ticket: last.ticket.clone(), index, timestamp: item.record.timestamp, since: now };
        if is_free {
            topic.sticky.took(size - before, is_new || size >= options.batch_size, options.batch_size);
        }
        drop(front);
        if is_new || before < options.batch_size && size >= options.batch_size {
            self.work.notify_one();
        }
        Ok(Some(delivery))
    }

    fn builder(&self, expected_bytes: usize) -> BatchBuilder {
        let memory = self.spares.lock().take(expected_bytes);
        let builder = BatchBuilder::with_buffer(Offset(0), memory).compression(self.options.compression);
        if self.scope.is_some() { builder.transactional() } else { builder }
    }

    /// Returns the batch as it is sent, compressed if the options say so.
    pub(super) fn finish(&self, builder: BatchBuilder, now: Monotonic) -> Vec<u8> {
        let is_compressed = self.options.compression.codec() != Codec::None;
        let mut spare = if is_compressed { self.spares.lock().take(builder.size()) } else { Vec::new() };
        let batch = builder.finish_in_place(&mut spare);
        self.spares.lock().keep(spare, now);
        batch
    }

    /// Returns the partitions that have got batches since the last call.
    pub(super) fn filled(&self) -> Vec<PlaceId> {
        std::mem::take(&mut self.front.lock().filled)
    }

    /// Topic and partition of a place.
    pub(super) fn name(&self, place: PlaceId) -> (Arc<str>, i32) {
        self.front.lock().places[place.0].name.clone()
    }

    /// Takes the oldest batch of a partition if it is time for it. `is_idle` says that nothing of the partition is on its way.
    pub(super) fn take(&self, place: PlaceId, is_idle: bool, now: Monotonic) -> Option<Gathered> {
        let is_hurried = self.hurry.load(Ordering::Acquire) > 0;
        self.take_if(place, |first, is_last| {
            let is_full = !is_last || first.builder.size() >= self.options.batch_size;
            let is_due = self.options.linger.map_or(is_idle, |linger| now >= first.since + linger);
            is_full || is_due || is_hurried
        })
    }

    /// Takes the oldest batch of a partition if its time is over.
    pub(super) fn take_overdue(&self, place: PlaceId, now: Monotonic) -> Option<Gathered> {
        self.take_if(place, |first, _| now >= first.since + self.options.delivery)
    }

    /// Takes the oldest batch of a partition.
    pub(super) fn take_any(&self, place: PlaceId) -> Option<Gathered> {
        self.take_if(place, |_, _| true)
    }

    fn take_if(&self, place: PlaceId, is_wanted: impl FnOnce(&Gathered, bool) -> bool) -> Option<Gathered> {
        let mut front = self.front.lock();
        let Front { places, open, .. } = &mut *front;
        let batches = &mut places[place.0].batches;
        let is_last = batches.len() == 1;
        let first = batches.pop_front_if(|first| is_wanted(first, is_last))?;
        if let Some((_, held)) = open.get_mut(&first.number) {
            *held = first.held;
        }
        Some(first)
    }

    /// Returns when a partition has to be looked at again: its oldest batch is due or over. None if it has none.
    pub(super) fn next_event(&self, place: PlaceId, now: Monotonic) -> Option<Monotonic> {
        let front = self.front.lock();
        let since = front.places[place.0].batches.front()?.since;
        let due = self.options.linger.map(|linger| since + linger).filter(|due| *due > now);
        Some(due.unwrap_or(since + self.options.delivery))
    }

    /// The topic refuses batches of so many bytes: later ones stay smaller.
    pub(super) fn shrink(&self, place: PlaceId, refused: usize) {
        let bytes_max = &mut self.front.lock().places[place.0].bytes_max;
        *bytes_max = (refused / 2).clamp(1, *bytes_max);
    }

    /// Notes whether a partition has a leader, and whether that is in the preferred rack.
    pub(super) fn set_leader(&self, place: PlaceId, has_leader: bool, is_near: bool) {
        let load = &mut self.front.lock().places[place.0].load;
        (load.has_leader, load.is_near) = (has_leader, is_near);
    }

    /// All records of a batch have ended: its room is free.
    pub(super) fn release(&self, place: PlaceId, number: u64) {
        let mut front = self.front.lock();
        let load = &mut front.places[place.0].load;
        load.batches = load.batches.saturating_sub(1);
        let released = front.open.remove(&number);
        drop(front);
        if let Some((_, held)) = released {
            self.room.add_permits(held);
        }
    }

    /// Notes a failure for the next flush, and for the transaction.
    pub(super) fn failed(&self, error: &SendError) {
        if let Some(scope) = &self.scope {
            scope.fail(error);
        }
        let mut front = self.front.lock();
        front.totals.failures += 1;
        front.failure.get_or_insert_with(|| error.clone());
    }

    pub(super) fn statistics(&self) -> ProducerStatistics {
        let front = self.front.lock();
        ProducerStatistics {
            batches: front.next_number,
            waiting_batches: front.open.len(),
            waiting_bytes: self.options.memory.min(Semaphore::MAX_PERMITS) - self.room.available_permits(),
            ..front.totals
        }
    }

    /// Has batches leave at once until the result is dropped.
    pub(super) fn hurry(&self) -> Hurry<'_> {
        self.hurry.fetch_add(1, Ordering::AcqRel);
        self.work.notify_one();
        Hurry(self)
    }

    /// Like [`Buffer::written`]; returns the first failure since the last flush.
    pub(super) async fn flush(&self) -> Result<(), SendError> {
        self.written().await;
        self.front.lock().failure.take().map_or(Ok(()), Err)
    }

    /// Ends when every record that was added before has ended.
    pub(super) async fn written(&self) {
        let hurry = self.hurry();
        let tickets: Vec<Arc<Ticket>> = self.front.lock().open.values().map(|(ticket, _)| ticket.clone()).collect();
        for ticket in tickets {
            std::future::poll_fn(|cx| ticket.poll_done(cx)).await;
        }
        drop(hurry);
    }

    /// Takes no more records. What is there still leaves.
    pub(super) fn close(&self) {
        let was_closed = std::mem::replace(&mut self.front.lock().is_closed, true);
        if !was_closed {
            self.hurry.fetch_add(1, Ordering::AcqRel);
        }
        self.work.notify_one();
    }

    /// Whether no records are there and none will come.
    pub(super) fn is_over(&self) -> bool {
        let front = self.front.lock();
        front.is_closed && front.open.is_empty()
    }
}

/// Has batches leave at once.
pub(super) struct Hurry<'b>(&'b Buffer);

impl Drop for Hurry<'_> {
    fn drop(&mut self) {
        self.0.hurry.fetch_sub(1, Ordering::AcqRel);
    }
}
