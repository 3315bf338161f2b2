//! A task: the operators of sub-topologies for one partition number, with their stores. It takes records one at a time.

mod heap;
mod order;
mod punctuation;

pub(crate) use order::Queues;

use crate::chain::{Child, Cx, END_OF_INPUT, Fault, IdleClose, Punctuator, RawRecord};
use crate::plan::{Building, Entry, Kind, Made, Plan, TimeNeeds, WatermarkClose};
use crate::stores::{Bases, CacheMemory, Store};
use punctuation::Punctuation;
use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;
use std::sync::Arc;

/// The sources that read a topic, by the names of their operators.
type Entries = Vec<(Arc<str>, Rc<dyn Entry>)>;

/// Names a topic that a task reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SourceId(usize);

/// Operators and stores of one task.
pub(crate) struct Task {
    pub(crate) cx: Rc<Cx>,
    entries: Vec<(String, Entries)>,
    /// Stores in the order in which they are flushed.
    pub(crate) stores: Vec<Rc<Store>>,
    by_stream: Punctuation,
    by_clock: Punctuation,
    /// In the order of the operators.
    idle_closes: Vec<IdleClose>,
    /// In the order of the operators.
    watermark_closes: Vec<(Arc<str>, WatermarkClose)>,
    /// Whether a result depends on the order of the rows.
    pub(crate) needs_order: bool,
}

/// What a task is built from.
pub(crate) struct Parts<'a> {
    pub(crate) plan: &'a Plan,
    /// Operators of the task.
    pub(crate) processors: &'a [usize],
    pub(crate) application: &'a str,
    /// Memory of caches; None if each change is handed on at once.
    pub(crate) memory: Option<&'a Rc<CacheMemory>>,
    /// Committed rows of stores. All others begin empty, in memory.
    pub(crate) bases: &'a HashMap<String, Bases>,
    /// Global tables, which all tasks share.
    pub(crate) shared: &'a [Rc<Store>],
}

impl Drop for Task {
    fn drop(&mut self) {
        self.stores.iter().for_each(|store| store.release());
    }
}

impl Task {
    /// Builds the operators from the last to the first, so that each is linked to those behind it.
    pub(crate) fn build(parts: &Parts<'_>, cx: Rc<Cx>) -> Task {
        let Parts { plan, processors, application, memory, bases, shared } = *parts;
        let mut by_name: HashMap<String, Rc<Store>> =
            shared.iter().map(|store| (store.spec.name.clone(), store.clone())).collect();
        let mut stores = Vec::new();
        for name in processors.iter().flat_map(|id| &plan.processors[*id].stores) {
            if by_name.contains_key(name) {
                continue;
            }
            let spec = plan.stores.iter().find(|spec| spec.name == *name).expect("operators use stores of the plan");
            let bases = bases.get(name).cloned().unwrap_or_default();
            let store = Rc::new(Store::new(spec.clone(), spec.changelog(application), memory.cloned(), bases));
            if cx.stamps.is_some() {
                store.follow_watermark();
            }
            by_name.insert(name.clone(), store.clone());
            stores.push(store);
        }
        let mut children: HashMap<usize, Vec<Child>> = HashMap::new();
        let mut entries: BTreeMap<String, Entries> = BTreeMap::new();
        let (punctuators, idle_closes) = (RefCell::default(), RefCell::default());
        let time = TimeNeeds::default();
        for id in processors.iter().rev() {
            let node = &plan.processors[*id];
            let mut next = children.remove(id).unwrap_or_default();
            next.reverse();
            let (stores, punctuators, idle_closes) = (&by_name, &punctuators, &idle_closes);
            let building = Building { plan, node, stores, application, punctuators, idle_closes, time: &time };
            for maker in &node.makers {
                match maker.make(&building, &next) {
                    Made::Operator(port) => {
                        let child = Child { name: node.name.clone(), port };
                        node.parents.iter().for_each(|parent| children.entry(*parent).or_default().push(child.clone()));
                    }
                    Made::Entry(entry) => {
                        for topic in plan.topics(*id) {
                            let entries = entries.entry(topic.full_name(application)).or_default();
                            entries.push((node.name.clone(), entry.clone()));
                        }
                    }
                }
            }
            debug_assert!(matches!(node.kind, Kind::Inner | Kind::Sink(_)) != node.parents.is_empty());
        }
        let punctuators: Vec<Punctuator> = punctuators.into_inner();
        punctuators.into_iter().rev().for_each(|punctuator| cx.schedule(punctuator));
        let (by_stream, by_clock) = Default::default();
        let mut idle_closes: Vec<IdleClose> = idle_closes.into_inner();
        idle_closes.reverse();
        Task {
            cx,
            entries: entries.into_iter().collect(),
            stores,
            by_stream,
            by_clock,
            idle_closes,
            watermark_closes: time.closes.into_inner().into_iter().rev().collect(),
            needs_order: time.needs_order.get(),
        }
    }

    /// Returns the source of a topic, or `None` if the task does not read it.
    pub(crate) fn source(&self, topic: &str) -> Option<SourceId> {
        self.entries.iter().position(|(name, _)| name == topic).map(SourceId)
    }

    /// Whether a closure computes the times of a source's records.
    pub(crate) fn has_clock(&self, source: SourceId) -> bool {
        self.entries[source.0].1.first().is_some_and(|(_, entry)| entry.has_clock())
    }

    /// Returns the time of a record, or `None` if it has to be dropped. `usual` computes it unless the source has a closure for it.
    pub(crate) fn timestamp(
        &self,
        source: SourceId,
        record: &RawRecord,
        usual: impl FnOnce() -> Result<i64, Fault>,
    ) -> Result<Option<i64>, Fault> {
        let Some((name, entry)) = self.entries[source.0].1.first() else { return Ok(None) };
        match entry.timestamp(record).and_then(|own| own.map_or_else(usual, Ok)) {
            Ok(timestamp @ 0..) => return Ok(Some(timestamp)),
            Ok(_) => self.cx.drop_record(),
            Err(fault) => self.decide_about(record, name, fault)?,
        }
        Ok(None)
    }

    /// Like `timestamp`, without effects: a record that has no time is neither counted nor given to the error handler.
    /// It fails only in an outage of a schema registry, because the record has a time then, which is unknown.
    pub(crate) fn peek_timestamp(
        &self,
        source: SourceId,
        record: &RawRecord,
        usual: impl FnOnce() -> Result<i64, Fault>,
    ) -> Result<Option<i64>, Fault> {
        let Some((name, entry)) = self.entries[source.0].1.first() else { return Ok(None) };
        match entry.timestamp(record).and_then(|own| own.map_or_else(usual, Ok)) {
            Err(Fault::Open(cause)) if cause.is_outage() => {
                self.decide_about(record, name, Fault::Open(cause)).map(|()| None)
            }
            time => Ok(time.ok().filter(|time| *time >= 0)),
        }
    }

    /// Decides about the fault of a record that has not entered the operators.
    fn decide_about(&self, record: &RawRecord, operator: &str, fault: Fault) -> Result<(), Fault> {
        let before = self.cx.set_source(Rc::new(record.clone()));
        let decided = self.cx.decide(operator, fault);
        self.cx.set_source(before);
        decided
    }

    /// Runs a record, with the time it has, through the operators.
    #[inline(always)]
    pub(crate) fn process(&self, source: SourceId, record: RawRecord) -> Result<(), Fault> {
        let cx = &self.cx;
        cx.silence.end();
        cx.stream_time.set(cx.stream_time.get().max(cx.stamp().unwrap_or(record.timestamp)));
        let record = cx.take_up(record);
        for (name, entry) in &self.entries[source.0].1 {
            entry.process(cx, &record).or_else(|fault| cx.decide(name, fault))?;
        }
        cx.propagation.end();
        Ok(())
    }

    /// Takes in a record of a global table, if this is its task.
    pub(crate) fn learn(&self, record: &RawRecord) -> Result<(), Fault> {
        if let Some(source) = self.source(&record.topic)
            && let Some(timestamp) = self.timestamp(source, record, || Ok(record.timestamp))?
        {
            self.process(source, RawRecord { timestamp, ..record.clone() })?;
        }
        Ok(())
    }

    /// Runs the closures whose time has come: by stream time after each record, or by the wall clock.
    pub(crate) fn punctuate(&self, by_clock: bool) -> Result<(), Fault> {
        let cx = &self.cx;
        // Timers that a punctuator starts wait for the next call, so this call ends even if each timer starts another.
        for (punctuator, clock) in cx.scheduled.take() {
            if punctuator.rhythm.by_clock { &self.by_clock } else { &self.by_stream }.add(punctuator, clock);
        }
        if by_clock { self.by_clock.run(cx, cx.wall_clock.get()) } else { self.by_stream.run(cx, cx.stream_time.get()) }
    }

    /// Whether windows close by the clock if no record arrives.
    pub(crate) fn closes_when_idle(&self) -> bool {
        self.idle_closes.iter().any(|close| close.after_ms < END_OF_INPUT)
    }

    /// Closes windows by the clock after a silence of so many milliseconds. What waits in caches goes first, because it may change
    /// a window that is about to close.
    pub(crate) fn close_idle(&self, silence_ms: i64) -> Result<(), Fault> {
        let cx = &self.cx;
        for IdleClose { operator, after_ms, close } in &self.idle_closes {
            if silence_ms >= *after_ms {
                self.flush()?;
                cx.without_record(operator, cx.stream_time.get(), || close(cx, silence_ms - after_ms))?;
            }
        }
        Ok(())
    }

    /// Whether the task has windows, which the watermark closes.
    pub(crate) fn has_windows(&self) -> bool {
        !self.watermark_closes.is_empty()
    }

    /// Emits the windows that a watermark has closed.
    pub(crate) fn close_behind(&self, watermark: i64) -> Result<(), Fault> {
        let cx = &self.cx;
        let mut closes = self.watermark_closes.iter();
        closes.try_for_each(|(operator, close)| cx.without_record(operator, watermark, || close(cx, watermark)))
    }

    /// Hands on what waits in caches, so that a commit covers it.
    pub(crate) fn flush(&self) -> Result<(), Fault> {
        self.flush_stores(|_| true)
    }

    /// Hands on what takes memory in caches. The changelog of a suppression waits for the commit.
    pub(crate) fn empty_caches(&self) -> Result<(), Fault> {
        self.flush_stores(|store| store.waiting() > 0)
    }

    fn flush_stores(&self, is_due: fn(&Store) -> bool) -> Result<(), Fault> {
        self.cx.is_flushing.set(true);
        let flushed = self.stores.iter().filter(|store| is_due(store)).try_for_each(|store| store.flush(&self.cx));
        self.cx.is_flushing.set(false);
        self.cx.propagation.end();
        self.stores.iter().for_each(|store| store.advance_hold());
        flushed
    }
}
