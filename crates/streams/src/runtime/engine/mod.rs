//! The tasks of a worker: what they read, in which order, and up to where. No clock and no network.

mod deletions;
mod expired;
mod idle;
mod offsets;
mod outbox;
mod progress;
mod shown;
mod stamped;
mod state;
mod time;
mod turn;

use super::port::Counts;
use super::query::Shelves;
use super::time::{ArrivedRecord, LookupGate, TaskTimeline, TimeRules};
use super::topics::{Shape, TaskId};
use super::writer::Limits;
use crate::chain::{Cx, Fault, Handler, RawRecord};
use crate::plan::Topology;
use crate::stores::{Bases, CacheMemory, Lease, Place, StateDir, StateError, Store};
use crate::task::{Parts, Queues, SourceId, Task};
use deletions::HeldDeletions;
pub(super) use expired::ShortenedChangelog;
use idle::Drained;
pub(super) use idle::Idling;
use ottla_client::{Partitions, TopicPartition};
use ottla_host::CollectTree;
use outbox::Sender;
pub(super) use outbox::{Chosen, Outbox, Produced};
pub(super) use progress::{Progress, SEAL_PREFIX, saved_time};
use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;
pub(super) use time::Extractor;
pub(super) use turn::Turn;

/// A partition that a task reads.
struct Input {
    topic: Arc<str>,
    partition: i32,
    source: SourceId,
    extractor: Extractor,
    /// Records behind the one in the queue. They have no time yet: who decides about a record without one may write a dead
    /// letter, which belongs into the same commit as the position behind the record.
    waiting: VecDeque<ArrivedRecord>,
    /// Whether the next record is in the queue.
    is_queued: bool,
    /// Offset of the next record to be processed; None as long as it is not known.
    next: Option<i64>,
    /// Largest timestamp of its records.
    time: Option<i64>,
    /// Whether something was processed since the last commit.
    is_changed: bool,
    /// Records that were processed since the task was opened.
    processed: u64,
    drained: Drained,
    /// None unless the task has stamps, and a closure computes the times of the records.
    deletions: Option<HeldDeletions>,
    /// The offset from which the [`LookupGate`] holds its records back.
    admitted_end: i64,
    /// Whether that gate waits for its records. They are read before all others.
    is_looked_up: bool,
}

impl Input {
    fn new(topic: &str, partition: i32, source: SourceId, extractor: Extractor) -> Input {
        Input {
            topic: Arc::from(topic),
            partition,
            source,
            extractor,
            waiting: VecDeque::new(),
            is_queued: false,
            next: None,
            time: None,
            is_changed: false,
            processed: 0,
            drained: Drained::default(),
            deletions: None,
            admitted_end: i64::MAX,
            is_looked_up: false,
        }
    }

    /// Returns how many records the task can take without a further fetch.
    fn readable(&self) -> usize {
        let is_held = self.deletions.as_ref().is_some_and(|deletions| deletions.holds_all(&self.waiting));
        if is_held { 0 } else { self.waiting.len() + usize::from(self.is_queued) }
    }

    /// Whether a task with stamps may take the next record.
    fn has_next(&self) -> bool {
        self.waiting.front().is_some_and(|next| next.record.offset < self.admitted_end) && self.readable() > 0
    }

    fn follow(&mut self, gate: &LookupGate) {
        self.admitted_end = gate.admitted_end(&self.place());
        self.is_looked_up = gate.rounds.iter().flatten().any(|topic| **topic == *self.topic);
    }

    /// The record at an offset is done with.
    fn pass(&mut self, offset: i64) {
        (self.next, self.is_changed) = (Some(offset + 1), true);
        self.processed += 1;
    }

    fn place(&self) -> TopicPartition {
        TopicPartition::new(&*self.topic, self.partition)
    }
}

struct Running {
    task: Task,
    queues: Queues,
    /// The queues have the numbers of the inputs.
    inputs: Vec<Input>,
    /// Whether it keeps in step with other tasks, by `ottla.task.skew.max.ms`.
    is_aligned: bool,
    /// Takes the place of the queues in a task with stamps.
    timeline: Option<TaskTimeline>,
    /// It is dropped last, because another worker writes the rows on disk from then on.
    _lease: Option<Lease>,
}

impl Running {
    /// Does something of the task. It fails if a closure panics.
    fn caught<T>(&mut self, run: impl FnOnce(&mut Running) -> Result<T, Fault>) -> Result<T, Fault> {
        let cx = self.task.cx.clone();
        cx.catch(|| run(self))
    }

    fn input(&mut self, topic: &str, partition: i32) -> Option<usize> {
        self.inputs.iter().position(|input| input.partition == partition && *input.topic == *topic)
    }

    /// Puts the next record of an input into the queue. Those that have to be dropped are done with.
    fn advance(&mut self, index: usize) -> Result<(), Fault> {
        let input = &mut self.inputs[index];
        while !input.is_queued
            && self.timeline.is_none()
            && let Some(ArrivedRecord { record, .. }) = input.waiting.pop_front()
        {
            let usual = || input.extractor.extract(record.timestamp, input.time, self.task.cx.wall_clock.get());
            match self.task.timestamp(input.source, &record, usual)? {
                Some(timestamp) => {
                    self.queues.push(index, RawRecord { timestamp, ..record });
                    input.is_queued = true;
                }
                None => input.pass(record.offset),
            }
        }
        Ok(())
    }
}

/// What all tasks have in common.
pub(super) struct Common {
    pub(super) topology: Topology,
    pub(super) application: String,
    pub(super) shape: Shape,
    /// Memory of the caches of one worker; with 0, each change is handed on at once.
    pub(super) cache_bytes_max: usize,
    pub(super) idling: Idling,
    pub(super) skew_max_ms: Option<i64>,
    pub(super) emit_interval_ms: i64,
    pub(super) extractor: Extractor,
    pub(super) handler: Handler,
    pub(super) dead_letters: Option<Arc<str>>,
    pub(super) limits: Limits,
    /// None with Kafka Streams' notion of time.
    pub(super) time: Option<TimeRules>,
}

impl Common {
    /// Records of repartition topics keep the time that they got at their first source.
    fn extractor_of(&self, topic: &str) -> Extractor {
        if self.is_internal(topic) { Extractor::SkipInvalid } else { self.extractor }
    }

    pub(super) fn is_internal(&self, topic: &str) -> bool {
        self.shape.internal.iter().any(|internal| internal.name == topic)
    }
}

/// The tasks of one worker.
pub(super) struct Engine {
    common: Arc<Common>,
    globals: Vec<Task>,
    tasks: BTreeMap<TaskId, Running>,
    /// None if no store is on disk.
    state: Option<Arc<StateDir>>,
    shelves: Arc<Shelves>,
    outbox: Rc<RefCell<Outbox>>,
    memory: Rc<CacheMemory>,
    wall_clock: i64,
    /// The task that was running when the time was up. The next run begins behind it.
    interrupted: Option<TaskId>,
    /// Of tasks that have ended.
    ended: Counts,
    /// None unless streams join the present rows of tables.
    gate: Option<LookupGate>,
}

/// A store that has to be filled from its changelog before its task runs.
pub(super) struct Restoring {
    pub(super) store: Rc<Store>,
    pub(super) changelog: TopicPartition,
}

impl Engine {
    pub(super) fn new(common: Arc<Common>, state: Option<Arc<StateDir>>, shelves: Arc<Shelves>) -> Engine {
        let (outbox, memory) = (Rc::default(), Rc::new(CacheMemory::new(common.cache_bytes_max)));
        let (globals, tasks, ended) = (Vec::new(), BTreeMap::new(), Counts::default());
        let gate = common.time.as_ref().and_then(|rules| LookupGate::new(rules, &common.application));
        let mut engine = Engine {
            common,
            globals,
            tasks,
            state,
            shelves,
            outbox,
            memory,
            wall_clock: 0,
            interrupted: None,
            ended,
            gate,
        };
        let groups = 0..engine.common.topology.0.groups.len();
        let global: Vec<usize> = groups
            .filter(|group| engine.common.topology.0.is_global(&engine.common.topology.0.groups[*group]))
            .collect();
        engine.globals = global.into_iter().map(|group| engine.build_global(group)).collect();
        engine
    }

    fn build(&self, id: TaskId, bases: &HashMap<String, Bases>) -> Task {
        let plan = &*self.common.topology.0;
        let group = &plan.groups[id.group];
        let sender = Sender { outbox: self.outbox.clone(), common: self.common.clone() };
        let mut cx = Cx::new(id.partition, Box::new(sender), self.common.handler.clone());
        cx.emit_interval_ms.set(self.common.emit_interval_ms);
        cx.group = id.group;
        cx.stamps = self.common.stamps(id.group);
        cx.dead_letters = self.common.dead_letters.clone();
        cx.wall_clock.set(self.wall_clock);
        let shared: Vec<Rc<Store>> = self.globals.iter().flat_map(|task| task.stores.clone()).collect();
        let memory = (self.common.cache_bytes_max > 0 && !plan.is_global(group)).then_some(&self.memory);
        let application = &self.common.application;
        Task::build(&Parts { plan, processors: group, application, memory, bases, shared: &shared }, Rc::new(cx))
    }

    /// Makes the task of a global table, whose rows are in memory.
    fn build_global(&self, group: usize) -> Task {
        let id = TaskId { group, partition: 0 };
        let bases = self.common.specs(id).map(|spec| (spec.name.clone(), Bases::default())).collect();
        let task = self.build(id, &bases);
        self.publish(id, &task, &bases);
        task
    }

    /// Begins a task. Returns its stores that have a changelog. Returns None if another worker of this process has not given the
    /// task up yet.
    pub(super) fn open(&mut self, id: TaskId) -> Result<Option<Vec<Restoring>>, StateError> {
        let on_disk = self.common.specs(id).filter(|spec| !spec.in_memory);
        let places = on_disk.map(|spec| Place { store: &spec.name, partition: id.partition });
        let lease = self.state.as_ref().map(|state| state.lease(places));
        if matches!(lease, Some(None)) {
            return Ok(None);
        }
        let bases = self.bases(id)?;
        let task = self.build(id, &bases);
        self.publish(id, &task, &bases);
        let logged = task.stores.iter().filter(|store| store.spec.has_changelog());
        let restoring = |store: &Rc<Store>| Restoring {
            store: store.clone(),
            changelog: TopicPartition::new(store.topic.clone(), id.partition),
        };
        let restoring = logged.map(restoring).collect();
        let input = |(topic, partition)| {
            let source = task.source(topic)?;
            let deletions = (task.cx.stamps.is_some() && task.has_clock(source)).then(HeldDeletions::default);
            Some(Input { deletions, ..Input::new(topic, partition, source, self.common.extractor_of(topic)) })
        };
        let mut inputs: Vec<Input> = self.common.shape.inputs(id).filter_map(input).collect();
        if let Some(gate) = &self.gate {
            inputs.iter_mut().for_each(|input| input.follow(gate));
        }
        let is_aligned =
            self.common.skew_max_ms.is_some() && inputs.iter().all(|it| !self.common.is_internal(&it.topic));
        let timeline = self.common.timeline(id, &task, &inputs);
        self.tasks.insert(
            id,
            Running { task, queues: Queues::default(), inputs, is_aligned, timeline, _lease: lease.flatten() },
        );
        Ok(Some(restoring))
    }

    /// Drops a task with everything that was not committed.
    pub(super) fn close(&mut self, id: TaskId) {
        self.shelves.remove(id);
        if let Some(running) = self.tasks.remove(&id) {
            running.end(&self.common, &mut self.ended);
        }
    }

    /// Drops all tasks, and what they have produced since the last `take`.
    pub(super) fn close_all(&mut self) {
        self.tasks.keys().for_each(|id| self.shelves.remove(*id));
        std::mem::take(&mut self.tasks).into_values().for_each(|running| running.end(&self.common, &mut self.ended));
        self.outbox.borrow_mut().clear();
    }

    pub(super) fn runs(&self, id: TaskId) -> bool {
        self.tasks.contains_key(&id)
    }

    pub(super) fn set_clock(&mut self, now_ms: i64) {
        self.wall_clock = now_ms;
        for task in self.tasks.values().map(|running| &running.task).chain(&self.globals) {
            task.cx.wall_clock.set(now_ms);
        }
    }

    /// Returns the partitions of global tables.
    pub(super) fn global_inputs(&self) -> Partitions {
        let topics = self.common.shape.global.iter();
        topics
            .flat_map(|(topic, count)| (0..*count).map(move |partition| TopicPartition::new(topic, partition)))
            .collect_tree()
    }

    /// Takes in a record of a global table.
    pub(super) fn learn(&self, record: &RawRecord) -> Result<(), Fault> {
        self.globals.iter().try_for_each(|global| global.cx.catch(|| global.learn(record)))
    }

    /// Takes in records of a partition that its task will process.
    pub(super) fn push(
        &mut self,
        (topic, partition): (&str, i32),
        records: impl IntoIterator<Item = impl Into<ArrivedRecord>>,
    ) -> Result<(), Fault> {
        let id = self.common.shape.task_of(topic, partition);
        let Some(running) = id.and_then(|id| self.tasks.get_mut(&id)) else { return Ok(()) };
        let Some(index) = running.input(topic, partition) else { return Ok(()) };
        let input = &mut running.inputs[index];
        let note = |arrived: &ArrivedRecord| input.deletions.iter_mut().for_each(|it| it.note_arrival(arrived));
        input.waiting.extend(records.into_iter().map(Into::into).inspect(note));
        input.next = input.next.or(input.waiting.front().map(|first| first.record.offset));
        running.caught(|running| running.advance(index))
    }

    /// Returns how many records of a partition wait, apart from those that wait for a further fetch.
    pub(super) fn waiting(&self, place: &TopicPartition) -> usize {
        let id = self.common.shape.task_of(&place.topic, place.partition);
        let inputs = id.and_then(|id| self.tasks.get(&id)).map(|running| &running.inputs);
        let input = inputs.into_iter().flatten().find(|input| *input.topic == *place.topic);
        input.map_or(0, Input::readable)
    }

    /// Runs what is due by the clock.
    pub(super) fn punctuate(&self) -> Result<(), Fault> {
        self.tasks.values().try_for_each(|Running { task, .. }| task.cx.catch(|| task.punctuate(true)))
    }

    /// Closes windows by the clock where no record arrives. `quiet` returns up to when it is known that a partition has no more
    /// records than were read. All times are milliseconds of a clock that never goes back.
    pub(super) fn close_idle(&self, now: i64, quiet: &dyn Fn(&str, i32) -> Option<i64>) -> Result<(), Fault> {
        for Running { task, queues, inputs, timeline, .. } in
            self.tasks.values().filter(|running| running.task.closes_when_idle())
        {
            let mut each = inputs.iter().map(|input| quiet(&input.topic, input.partition));
            let all = each.try_fold(now, |all, one| Some(all.min(one?)));
            let is_done = queues.is_empty() && timeline.as_ref().is_none_or(TaskTimeline::is_idle);
            let silence = task.cx.silence.measure(now, all.filter(|_| is_done));
            task.cx.catch(|| task.close_idle(silence))?;
        }
        Ok(())
    }

    /// Returns how many records tasks have produced since the last `take`.
    pub(super) fn produced(&self) -> usize {
        self.outbox.borrow().len()
    }

    /// Takes what tasks have produced.
    pub(super) fn take(&self) -> Outbox {
        self.outbox.take()
    }

    /// Uses the memory of records that the producer has got.
    pub(super) fn reuse(&self, mut outbox: Outbox) {
        outbox.clear();
        if self.produced() == 0 {
            self.outbox.replace(outbox);
        }
    }

    /// Hands on what waits in caches, so that a commit covers it.
    pub(super) fn flush(&self) -> Result<(), Fault> {
        self.tasks.values().try_for_each(|Running { task, .. }| task.cx.catch(|| task.flush()))?;
        self.expire()
    }
}

#[cfg(test)]
mod tests;
