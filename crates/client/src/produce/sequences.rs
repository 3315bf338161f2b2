//! The unacknowledged batches of one partition: which one is sent next, under which numbers, and what an answer means.
//!
//! A broker writes a batch of an idempotent producer only if its sequence number follows that of the batch before. This
//! keeps retries in order and free of duplicates, as long as a batch keeps its numbers until it is known whether it was
//! written. New numbers are given only to batches that the broker cannot have written. They begin at 0 in a higher epoch,
//! and each partition has its own epoch, because brokers compare epochs within a partition only.

use ottla_host::Monotonic;
use ottla_host::planted::{Bug, active};
use ottla_wire::ErrorCode;
use ottla_wire::batch::Producer;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::collections::VecDeque;

/// What holds for all partitions of a producer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Rules {
    /// Whether batches are numbered (`enable.idempotence`).
    pub(crate) is_numbered: bool,
    /// Whether the partition goes on with a higher epoch after a gap. In a transaction the coordinator chooses epochs, so
    /// that a gap ends the transaction.
    pub(crate) restarts: bool,
    /// How often a batch may be sent again (`retries`).
    pub(crate) retries: u32,
    /// Batches on their way at a time; brokers recognise the last five.
    pub(crate) in_flight_max: usize,
}

/// Names a batch in its partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct BatchId(pub(crate) u64);

/// The batches of a partition, oldest first. `T` is what belongs to a batch: its bytes and who waits for it.
#[derive(Debug)]
pub(crate) struct Sequences<T> {
    rules: Rules,
    producer: (ProducerId, ProducerEpoch),
    /// Sequence number of the next batch that is sent for the first time.
    next: i32,
    batches: VecDeque<Entry<T>>,
    next_id: u64,
    in_flight: usize,
    /// The batches from this place on come after one that was not written, so that the broker refuses them.
    gap: Option<usize>,
    /// A batch before this place was given up, and it is not known whether it was written. If a batch from here on is
    /// written, it was.
    unresolved: Option<usize>,
}

#[derive(Debug)]
struct Entry<T> {
    id: BatchId,
    records: i32,
    /// When it is given up.
    due: Monotonic,
    tries: u32,
    /// Its numbers since it was sent first.
    stamp: Option<Producer>,
    state: State,
    /// Whether the broker may have written it although no answer says so.
    may_be_written: bool,
    /// None once it was given up while it is on its way.
    load: Option<T>,
}

impl<T> Entry<T> {
    fn is_early(&self, now: Monotonic) -> bool {
        matches!(self.state, State::Waiting(until) if until > now)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    /// To be sent, but not before this time.
    Waiting(Monotonic),
    InFlight,
}

/// What the refusal of a batch leads to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Refusal<T> {
    /// It is sent again.
    Again,
    /// It is too large: [`Sequences::split`] replaces it by smaller ones.
    Split,
    /// It has failed for good.
    Failed(T),
    /// Nobody waits for it any more.
    Forgotten,
}

/// A batch that was given up.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Expired<T> {
    pub(crate) load: T,
    /// Whether the broker may have written it.
    pub(crate) may_be_written: bool,
}

impl<T> Sequences<T> {
    pub(crate) fn new(rules: Rules, producer: (ProducerId, ProducerEpoch)) -> Sequences<T> {
        Sequences {
            rules,
            producer,
            next: 0,
            batches: VecDeque::new(),
            next_id: 0,
            in_flight: 0,
            gap: None,
            unresolved: None,
        }
    }

    /// Adds a batch behind all others. It is given up at `due`.
    pub(crate) fn push(&mut self, records: i32, due: Monotonic, load: T) -> BatchId {
        let entry = self.entry(records, due, load);
        let id = entry.id;
        self.batches.push_back(entry);
        id
    }

    fn entry(&mut self, records: i32, due: Monotonic, load: T) -> Entry<T> {
        let id = BatchId(self.next_id);
        self.next_id += 1;
        let state = State::Waiting(Monotonic(0));
        Entry { id, records, due, tries: 0, stamp: None, state, may_be_written: false, load: Some(load) }
    }

    /// Whether there is no batch.
    pub(crate) fn is_empty(&self) -> bool {
        self.batches.is_empty()
    }

    /// Batches on their way.
    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight
    }

    /// Whether a batch waits to be sent.
    pub(crate) fn has_waiting(&self) -> bool {
        self.batches.iter().any(|entry| entry.state != State::InFlight)
    }

    /// Whether a further batch may be on its way.
    pub(crate) fn has_room(&self) -> bool {
        self.in_flight < self.rules.in_flight_max && self.unresolved.is_none()
    }

    /// What belongs to a batch, None if it was given up.
    pub(crate) fn load(&self, id: BatchId) -> Option<&T> {
        self.batches.iter().find(|entry| entry.id == id)?.load.as_ref()
    }

    /// Whether a gap has to be bridged by an epoch that this producer id does not have: [`Sequences::identify`] goes on.
    pub(crate) fn needs_id(&self) -> bool {
        self.must_restart() && self.in_flight == 0 && self.producer.1.0 == i16::MAX && self.rules.restarts
    }

    /// Begins anew under a producer id and epoch that the partition has not seen.
    pub(crate) fn identify(&mut self, producer: (ProducerId, ProducerEpoch)) {
        debug_assert!(self.in_flight == 0, "a batch on its way keeps its numbers");
        self.producer = producer;
        self.next = 0;
        (self.gap, self.unresolved) = (None, None);
        self.batches.iter_mut().for_each(|entry| entry.stamp = None);
    }

    /// The partition is another one by now, whose log has no record of this producer. Batches get new numbers as soon as those on
    /// their way are settled. In a transaction the next one brings them.
    pub(crate) fn begin_anew(&mut self) {
        if self.rules.is_numbered && self.rules.restarts {
            self.gap = Some(0);
        }
    }

    fn must_restart(&self) -> bool {
        let is_settled = || self.batches.iter().all(|entry| entry.stamp.is_none());
        self.rules.is_numbered && (self.gap == Some(0) || self.unresolved.is_some() && is_settled())
    }

    /// Takes the next batch to be sent, if there is one now. The numbers are None without idempotence.
    pub(crate) fn send(&mut self, now: Monotonic) -> Option<(BatchId, Option<Producer>, &mut T)> {
        if self.must_restart() {
            let (id, epoch) = self.producer;
            // Answers on their way still belong to the old numbers.
            if self.in_flight > 0 || !self.rules.restarts || epoch.0 == i16::MAX {
                return None;
            }
            self.identify((id, ProducerEpoch(epoch.0 + 1)));
        }
        let at = self.sendable(now)?;
        let entry = &mut self.batches[at];
        if self.rules.is_numbered && entry.stamp.is_none() {
            let (id, epoch) = self.producer;
            entry.stamp = Some(Producer { id, epoch, base_sequence: self.next });
            self.next = following(self.next, entry.records);
        }
        entry.state = State::InFlight;
        entry.tries += 1;
        self.in_flight += 1;
        Some((entry.id, entry.stamp, entry.load.as_mut().expect("a batch that waits was not given up")))
    }

    /// Returns what belongs to the batch that [`Sequences::send`] would take now.
    pub(crate) fn next_load(&self, now: Monotonic) -> Option<&T> {
        let at = if self.must_restart() {
            let may_restart = self.in_flight == 0 && self.rules.restarts && self.producer.1.0 < i16::MAX;
            let first = self.batches.front().filter(|first| !first.is_early(now));
            first.filter(|_| may_restart).map(|_| 0)
        } else {
            self.sendable(now)
        };
        self.batches[at?].load.as_ref()
    }

    fn sendable(&self, now: Monotonic) -> Option<usize> {
        let at = self.batches.iter().position(|entry| entry.state != State::InFlight)?;
        let entry = &self.batches[at];
        let is_behind_gap = self.gap.is_some_and(|gap| at >= gap);
        let has_room = self.in_flight < self.rules.in_flight_max;
        let in_turn = match entry.stamp {
            // A batch is sent again only when all before it are settled, so that the broker sees them in order.
            Some(_) => at == 0,
            None => self.unresolved.is_none(),
        };
        (!entry.is_early(now) && !is_behind_gap && has_room && (in_turn || !self.rules.is_numbered)).then_some(at)
    }

    /// When a batch that waits can be sent again or is given up, whichever comes first.
    pub(crate) fn next_event(&self, now: Monotonic) -> Option<Monotonic> {
        let due = self.batches.iter().filter(|entry| entry.load.is_some()).map(|entry| entry.due).min();
        let again = self.batches.iter().filter_map(|entry| match entry.state {
            State::Waiting(until) if until > now => Some(until),
            State::Waiting(_) | State::InFlight => None,
        });
        due.into_iter().chain(again).min()
    }

    /// The broker has written a batch. Returns what belongs to it, None if it was given up.
    pub(crate) fn written(&mut self, id: BatchId) -> Option<T> {
        let at = self.landed(id)?;
        // The broker writes a batch only behind the one before it.
        self.unresolved = self.unresolved.filter(|unresolved| at < *unresolved);
        self.remove(at)
    }

    /// The broker has not written a batch. It may be sent again at `again`.
    pub(crate) fn refused(&mut self, id: BatchId, code: ErrorCode, again: Monotonic) -> Refusal<T> {
        let Some(at) = self.landed(id) else { return Refusal::Forgotten };
        let entry = &mut self.batches[at];
        entry.may_be_written |= LEAVES_OPEN.contains(&code);
        if entry.load.is_none() {
            self.give_up(at);
            return Refusal::Forgotten;
        }
        let is_out_of_order = [ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode::UNKNOWN_PRODUCER_ID].contains(&code);
        if is_out_of_order && self.rules.is_numbered && (at > 0 || self.rules.restarts) {
            // Behind others it only has to wait for them. As the next one, it shows that the broker has lost some.
            entry.state = State::Waiting(if at > 0 { Monotonic(0) } else { again });
            if at == 0 {
                self.gap = Some(0);
            }
            return Refusal::Again;
        }
        if TOO_LARGE.contains(&code) && entry.records > 1 {
            entry.tries -= 1;
            entry.state = State::Waiting(Monotonic(0));
            return Refusal::Split;
        }
        if code.retriable() && entry.tries <= self.rules.retries {
            entry.state = State::Waiting(again);
            return Refusal::Again;
        }
        self.give_up(at).map_or(Refusal::Forgotten, Refusal::Failed)
    }

    /// No answer came for a batch: it may have been written or not.
    pub(crate) fn lost(&mut self, id: BatchId, again: Monotonic) -> Refusal<T> {
        let Some(at) = self.landed(id) else { return Refusal::Forgotten };
        let entry = &mut self.batches[at];
        entry.may_be_written = true;
        if active(Bug::RenumberedRetry) {
            entry.stamp = None;
        }
        if entry.load.is_some() && entry.tries <= self.rules.retries {
            entry.state = State::Waiting(again);
            return Refusal::Again;
        }
        self.give_up(at).map_or(Refusal::Forgotten, Refusal::Failed)
    }

    /// Returns how often a batch was sent.
    pub(crate) fn tries(&self, id: BatchId) -> u32 {
        self.batches.iter().find(|entry| entry.id == id).map_or(0, |entry| entry.tries)
    }

    /// Lets batches be sent again without a pause, because the partition has a new leader (KIP-951).
    pub(crate) fn end_pauses(&mut self) {
        for entry in self.batches.iter_mut().filter(|entry| entry.state != State::InFlight) {
            entry.state = State::Waiting(Monotonic(0));
        }
    }

    /// A batch was not sent after all.
    pub(crate) fn unsent(&mut self, id: BatchId, again: Monotonic) {
        if let Some(at) = self.landed(id) {
            self.batches[at].tries -= 1;
            self.batches[at].state = State::Waiting(again);
        }
    }

    /// Replaces a batch by smaller ones with the same records. They have its sequence numbers, which are still free.
    pub(crate) fn split(&mut self, id: BatchId, parts: Vec<(i32, T)>) {
        let Some(at) = self.batches.iter().position(|entry| entry.id == id) else { return };
        let Some(whole) = self.batches.remove(at) else { return };
        debug_assert_eq!(whole.records, parts.iter().map(|(records, _)| records).sum::<i32>());
        let shifted = |place| if place > at { place + parts.len() - 1 } else { place };
        (self.gap, self.unresolved) = (self.gap.map(shifted), self.unresolved.map(shifted));
        let mut stamp = whole.stamp;
        for ((records, load), place) in parts.into_iter().zip(at..) {
            let part = Entry { stamp, tries: whole.tries, ..self.entry(records, whole.due, load) };
            self.batches.insert(place, part);
            stamp = stamp.map(|stamp| Producer { base_sequence: following(stamp.base_sequence, records), ..stamp });
        }
    }

    /// Gives up the batches whose time is over. Those on their way keep their place until their answer comes.
    pub(crate) fn expire(&mut self, now: Monotonic) -> Vec<Expired<T>> {
        self.give_up_where(|entry| entry.due <= now)
    }

    /// Gives up every batch that is not on its way.
    pub(crate) fn clear_waiting(&mut self) -> Vec<Expired<T>> {
        self.give_up_where(|entry| entry.state != State::InFlight)
    }

    /// Producer id and epoch of the next batches.
    pub(crate) fn producer(&self) -> (ProducerId, ProducerEpoch) {
        self.producer
    }

    fn give_up_where(&mut self, is_over: impl Fn(&Entry<T>) -> bool) -> Vec<Expired<T>> {
        let mut expired = Vec::new();
        let mut at = 0;
        while at < self.batches.len() {
            let entry = &mut self.batches[at];
            if !is_over(entry) {
                at += 1;
                continue;
            }
            let may_be_written = entry.may_be_written || entry.state == State::InFlight;
            let load = if entry.state == State::InFlight {
                at += 1;
                entry.load.take()
            } else {
                self.give_up(at)
            };
            expired.extend(load.map(|load| Expired { load, may_be_written }));
        }
        expired
    }

    /// Finds a batch whose answer has come.
    fn landed(&mut self, id: BatchId) -> Option<usize> {
        let at = self.batches.iter().position(|entry| entry.id == id && entry.state == State::InFlight)?;
        self.in_flight -= 1;
        Some(at)
    }

    /// Removes a batch that is not sent again, and notes what that means for those behind it.
    fn give_up(&mut self, at: usize) -> Option<T> {
        let entry = &self.batches[at];
        if entry.stamp.is_some() {
            if entry.may_be_written {
                self.unresolved = Some(self.unresolved.map_or(at, |place| place.max(at)));
            } else {
                self.gap = Some(self.gap.map_or(at, |gap| gap.min(at)));
            }
        }
        self.remove(at)
    }

    fn remove(&mut self, at: usize) -> Option<T> {
        let shifted = |place| if place > at { place - 1 } else { place };
        (self.gap, self.unresolved) = (self.gap.map(shifted), self.unresolved.map(shifted));
        self.batches.remove(at)?.load
    }
}

/// Refusals after which the batch may be in the log all the same.
const LEAVES_OPEN: [ErrorCode; 2] = [ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND, ErrorCode::REQUEST_TIMED_OUT];
/// Refusals of a batch that may be written in parts.
const TOO_LARGE: [ErrorCode; 2] = [ErrorCode::MESSAGE_TOO_LARGE, ErrorCode::RECORD_LIST_TOO_LARGE];

/// Returns the sequence number behind so many records. After the highest comes 0.
fn following(sequence: i32, records: i32) -> i32 {
    let next = (i64::from(sequence) + i64::from(records)) % (i64::from(i32::MAX) + 1);
    i32::try_from(next).expect("the rest is no higher than the highest sequence number")
}

#[cfg(test)]
mod tests;
