//! Processors: operators with a state of their own, which can also run when time has passed.

use super::{Finder, Forward, Hand, Opening, Use};
use crate::chain::{Act, At, Cx, Fault, Headers, Outputs, Punctuator, Record, Rhythm, Timer, Values};
use crate::operators::{made, next};
use crate::plan::Maker;
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// An operator that each task makes for itself. `S` are the stores that it uses.
pub trait Processor<K, V, S: Opening>: 'static {
    /// Type of the keys that it hands on.
    type Key: 'static;
    /// Type of the values that it hands on.
    type Value: 'static;

    /// Says when `punctuate` is called. It is not, unless this asks for it. Keep a clone of `schedule` to start timers later.
    fn init(&mut self, _schedule: &mut Schedule) {}

    /// Handles a record. What it hands on is delivered when it returns.
    fn process(&mut self, record: Record<'_, K, V>, stores: S::Open<'_>, out: &mut Forward<Self::Key, Self::Value>);

    /// Runs at the times of the schedule. `now` is the stream time or the time of the clock, in milliseconds since 1970.
    fn punctuate(&mut self, _now: i64, _stores: S::Open<'_>, _out: &mut Forward<Self::Key, Self::Value>) {}

    /// Like `punctuate`, with the timer that is due. By default it calls `punctuate`.
    fn on_timer(&mut self, _timer: &Timer, now: i64, stores: S::Open<'_>, out: &mut Forward<Self::Key, Self::Value>) {
        self.punctuate(now, stores, out);
    }
}

/// When a processor is called without a record. Clones belong to the same processor, which may use them while it runs.
///
/// Timers are not stored: a task that moves or begins again has only those of `init`.
#[derive(Clone, Default, Debug)]
pub struct Schedule {
    /// Timers that the task has not taken yet. No other lock is taken under it.
    started: Arc<Mutex<Vec<Rhythm>>>,
}

impl Schedule {
    /// Calls `punctuate` each time so much stream time has passed, that is, when records with later timestamps arrive.
    pub fn every_stream_time(&mut self, every: Duration) {
        self.stream_timer(every);
    }

    /// Calls `punctuate` each time so much time has passed on the clock.
    pub fn every_wall_clock(&mut self, every: Duration) {
        self.wall_clock_timer(every);
    }

    /// Starts a timer by stream time. As in Kafka Streams, it is due as soon as a record is processed, and then at multiples of `every`.
    pub fn stream_timer(&self, every: Duration) -> Timer {
        self.add(every, false)
    }

    /// Starts a timer by the clock, which is due each time `every` has passed from now on.
    pub fn wall_clock_timer(&self, every: Duration) -> Timer {
        self.add(every, true)
    }

    fn add(&self, every: Duration, by_clock: bool) -> Timer {
        let (every_ms, timer) = (i64::try_from(every.as_millis()).unwrap_or(i64::MAX).max(1), Timer::new());
        self.started().push(Rhythm { every_ms, by_clock, timer: timer.clone() });
        timer
    }

    fn started(&self) -> MutexGuard<'_, Vec<Rhythm>> {
        self.started.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A processor in one task.
struct Instance<K, V, S: Opening, P: Processor<K, V, S>> {
    name: Arc<str>,
    processor: RefCell<P>,
    found: S::Found,
    next: Outputs<P::Key, Values<P::Value>>,
    schedule: Schedule,
}

impl<K: 'static, V: 'static, S: Opening, P: Processor<K, V, S>> Instance<K, V, S, P> {
    /// Calls a method of the processor, schedules the timers that it has started, and delivers its results.
    fn call(
        self: &Rc<Self>,
        cx: &Cx,
        at: At<'_>,
        method: impl FnOnce(&mut P, &Hand<'_>, S::Open<'_>, &mut Forward<P::Key, P::Value>),
    ) -> Result<(), Fault> {
        let (hand, mut out) = (Hand::new(cx, at), Forward::new(cx, at));
        method(&mut self.processor.borrow_mut(), &hand, S::open(&self.found, Use(&hand)), &mut out);
        self.new_punctuators().for_each(|punctuator| cx.schedule(punctuator));
        hand.finish()?;
        out.deliver(cx, |key, value, at| self.next.forward(cx, key, value, at))
    }

    fn new_punctuators(self: &Rc<Self>) -> impl DoubleEndedIterator<Item = Punctuator> {
        let started = std::mem::take(&mut *self.schedule.started());
        started.into_iter().map(|rhythm| self.punctuator(rhythm))
    }

    fn punctuator(self: &Rc<Self>, rhythm: Rhythm) -> Punctuator {
        let (instance, timer) = (self.clone(), rhythm.timer.clone());
        Punctuator::new(self.name.clone(), rhythm, move |cx, now| {
            let at = At { timestamp: now, headers: &Headers::default() };
            instance.call(cx, at, |processor, _, stores, out| processor.on_timer(&timer, now, stores, out))
        })
    }
}

/// Makes an operator from a processor.
pub(crate) fn process_with<K, V, S, P>(stores: &S, make: impl Fn() -> P + Send + Sync + 'static) -> Maker
where
    K: 'static,
    V: 'static,
    S: Opening,
    P: Processor<K, V, S>,
{
    let finding = stores.finding();
    Maker::new::<()>(move |building, children| {
        let (mut processor, mut schedule) = (make(), Schedule::default());
        processor.init(&mut schedule);
        let instance = Rc::new(Instance::<K, V, S, P> {
            name: building.node.name.clone(),
            processor: RefCell::new(processor),
            found: finding(&Finder::new(building)),
            next: next(children),
            schedule,
        });
        // A task builds its operators, and so its punctuators, from the last to the first.
        building.punctuators.borrow_mut().extend(instance.new_punctuators().rev());
        made::<K, Values<V>>(Act(move |cx: &Cx, key: &K, value: &V, at: At<'_>| {
            instance
                .call(cx, at, |processor, hand, stores, out| processor.process(hand.record(key, value), stores, out))
        }))
    })
}
