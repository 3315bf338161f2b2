//! How a worker stays within its shares of the memory budget: it shrinks its caches, commits early, and pauses its input.

use super::{Shared, Worker};
use crate::runtime::StreamsError;
use crate::runtime::engine::Outbox;
use crate::runtime::settings::Role;
use crate::runtime::time::ArrivedRecord;
use crate::stores::{CHANGE_OVERHEAD, MemoryPool, MemoryShare, StoreSpec};
use bytes::Bytes;
use ottla_client::config::producer::BUFFER_MEMORY;
use ottla_client::{Partitions, TopicPartition};
use ottla_host::CollectTree;
use std::collections::BTreeMap;

/// The shares of one worker.
pub(super) struct WorkerMemory {
    uncommitted: MemoryShare,
    cached: MemoryShare,
    fetched: MemoryShare,
    queued: MemoryShare,
    produced: MemoryShare,
    out_of_turn: MemoryShare,
    /// What the producer has got since the last commit. It has no more than that, and no more than `producer_bytes_max`.
    produced_bytes: usize,
    producer_bytes_max: usize,
    /// The records that partitions have brought since their queues were last empty.
    arrived: BTreeMap<TopicPartition, ArrivedRecords>,
    /// Partitions that are paused for lack of memory.
    held: Partitions,
}

#[derive(Default)]
struct ArrivedRecords {
    count: usize,
    bytes: usize,
}

/// Returns the memory of a record in the queue of its task.
pub(super) fn weight(ArrivedRecord { record, .. }: &ArrivedRecord) -> usize {
    let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers: usize = record.headers.iter().map(|header| header.name.len() + length(&header.value)).sum();
    size_of::<ArrivedRecord>() + length(&record.key) + length(&record.value) + headers
}

impl WorkerMemory {
    pub(super) fn new(shared: &Shared) -> WorkerMemory {
        let given = shared.given.of_client(Role::Producer, BUFFER_MEMORY.name);
        let buffer = given.as_deref().or(BUFFER_MEMORY.default.text());
        WorkerMemory {
            uncommitted: shared.budget.share(MemoryPool::Uncommitted),
            cached: shared.budget.share(MemoryPool::Cached),
            fetched: shared.budget.share(MemoryPool::Fetched),
            queued: shared.budget.share(MemoryPool::Queued),
            produced: shared.budget.share(MemoryPool::Produced),
            out_of_turn: shared.budget.share(MemoryPool::OutOfTurn),
            produced_bytes: 0,
            producer_bytes_max: buffer.and_then(|bytes| bytes.trim().parse().ok()).unwrap_or(usize::MAX),
            arrived: BTreeMap::new(),
            held: Partitions::new(),
        }
    }

    pub(super) fn note_arrived(&mut self, place: &TopicPartition, count: usize, bytes: usize) {
        let arrived = self.arrived.entry(place.clone()).or_default();
        arrived.count += count;
        arrived.bytes += bytes;
    }

    pub(super) fn note_produced(&mut self, produced: &Outbox) {
        self.produced_bytes = self.produced_bytes.saturating_add(produced.bytes()).min(self.producer_bytes_max);
    }
}

impl Worker {
    /// Fits the caches to their share. Returns whether a commit has to free memory.
    pub(super) fn must_free_memory(&self) -> bool {
        let WorkerMemory { uncommitted, cached, produced, produced_bytes, .. } = &self.memory;
        let (cache, options) = (self.engine.cache(), &self.shared.options);
        cached.set(cache.bytes() * CHANGE_OVERHEAD);
        cache.resize(options.cache_bytes_max.min(cached.limit() / CHANGE_OVERHEAD));
        let changes = self.engine.uncommitted();
        let has_many_changes = uncommitted.is_exceeded_by(changes * CHANGE_OVERHEAD);
        produced.is_exceeded_by(*produced_bytes) || has_many_changes || changes >= options.uncommitted_max
    }

    /// Moves rows that wait for their turn to disk, as far as they exceed their share.
    pub(super) fn spill(&mut self) -> Result<(), StreamsError> {
        let share = &self.memory.out_of_turn;
        share.set(self.engine.spill(share.limit())?);
        Ok(())
    }

    /// Makes the state of the commit that has just ended the committed one.
    pub(super) fn settle(&mut self) -> Result<(), StreamsError> {
        let producer = self.shared.clients.of(Role::Producer);
        let epoch_at = |store: &StoreSpec, place: &TopicPartition, offset| match store.source {
            Some(_) => self.consumer.position_at(place, offset).leader_epoch,
            // An acknowledgement has no epoch. The producer has sent its records to the leader of this one.
            None => producer.known_leader_epoch(&place.topic, place.partition),
        };
        self.engine.settle(&self.ends.take(), &epoch_at, self.shared.host.clock.monotonic())?;
        self.memory.produced_bytes = 0;
        self.memory.produced.set(0);
        self.memory.uncommitted.set(0);
        Ok(())
    }

    /// Pauses partitions while the queues of tasks exceed their share. If no task can go on, one may be waiting for a partition
    /// without records, so such partitions are read.
    pub(super) fn hold_input(&mut self, is_busy: bool) {
        let WorkerMemory { fetched, queued, arrived, held, .. } = &mut self.memory;
        let ahead = if is_busy { fetched.limit() } else { fetched.equal_part() };
        fetched.set(if is_busy { ahead } else { 0 });
        self.consumer.limit_memory(ahead);
        let mut bytes = 0;
        arrived.retain(|place, arrived| {
            let waiting = self.engine.waiting(place);
            bytes += waiting * (arrived.bytes / arrived.count.max(1));
            waiting > 0
        });
        let wanted = match queued.is_exceeded_by(bytes) {
            false => Partitions::new(),
            true if is_busy || self.shared.control.is_paused() => self.assigned.clone(),
            true => arrived.keys().cloned().collect_tree(),
        };
        // A task that does not run resumes its partitions when it begins.
        let shape = &self.shared.common.shape;
        let runs = |place: &TopicPartition| {
            shape.task_of(&place.topic, place.partition).is_some_and(|task| self.engine.runs(task))
        };
        let freed = held.difference(&wanted).filter(|place| !self.paused.contains(*place) && runs(place));
        let freed: Partitions = freed.cloned().collect_tree();
        if !freed.is_empty() {
            self.consumer.resume(&freed);
        }
        if !wanted.is_empty() {
            self.consumer.pause(&wanted);
        }
        *held = wanted;
    }
}
