//! The share session with one broker as a pure machine: which records it holds, what is decided, and what to send next.
//!
//! A session has one request in flight. It ends with its connection, and the broker then releases its records. So after any
//! failure the session forgets all of them: they are delivered again, here or elsewhere, and none is lost.

mod lot;

use lot::Lot;
use ottla_host::Monotonic;
use ottla_wire::{ErrorCode, Uuid};
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::time::Duration;

/// Epoch of the fetch that opens a session.
const OPENING: i32 = 0;
/// Epoch of the request that closes it.
const CLOSING: i32 = -1;
/// Time that a decision waits for others, and for a fetch to travel with.
const LINGER: Duration = Duration::from_millis(20);
/// Bounds of a fetch's wait while records are held. Their acknowledgements and renewals queue behind that fetch, and with
/// order by key the next record does not come before them.
const HOLDING_WAIT: (Duration, Duration) = (Duration::from_millis(2), Duration::from_millis(200));

/// A partition by its topic's id.
pub(super) type Place = (Uuid, i32);
/// Sorted, disjoint ranges for each partition.
pub(super) type Acknowledgements = BTreeMap<Place, Vec<Acknowledged>>;
/// Partitions whose decisions the broker may not have stored.
pub(super) type Unconfirmed = Vec<(Place, ErrorCode)>;

/// The protocol's types of acknowledgement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(i8)]
pub(super) enum Kind {
    /// The offset has no record for the application.
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
}

/// Neighbouring offsets with the same acknowledgement; `last` is one of them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Acknowledged {
    pub(super) first: i64,
    pub(super) last: i64,
    pub(super) kind: Kind,
}

/// Names a lot within its session. Numbers are never used twice.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct LotId(u64);

/// What the application wants of all sessions.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Demand {
    /// It waits for records, and none is buffered. Nothing is fetched ahead, because a lock runs from the fetch on.
    pub(super) wants_records: bool,
    /// It waits until its decisions are confirmed.
    pub(super) is_flushing: bool,
    pub(super) is_closing: bool,
    /// When it last took, decided or renewed a record.
    pub(super) progress_at: Monotonic,
    /// How long it may work without progress and keep its records; None for one lock duration.
    pub(super) patience: Option<Duration>,
    /// `fetch.max.wait.ms`.
    pub(super) fetch_wait: Duration,
}

/// A request of a session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Request {
    pub(super) epoch: i32,
    pub(super) acknowledgements: Acknowledgements,
    pub(super) purpose: Purpose,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Purpose {
    Fetch {
        added: Vec<Place>,
        forgotten: Vec<Place>,
        wait: Duration,
    },
    Acknowledge,
    /// Renewals travel alone: if the group forbids them, the broker refuses all else of the partition too.
    Renew(Vec<LotId>),
}

/// What the session's task does next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Step {
    Send(Request),
    /// It waits until then, or for a change.
    Wait(Monotonic),
    End,
}

/// The session with one broker.
#[derive(Debug, Default)]
pub(super) struct Session {
    /// The member's partitions that this broker leads.
    pub(super) wanted: BTreeSet<Place>,
    /// No fetch is sent before this time.
    pub(super) rests_until: Monotonic,
    /// Epoch of the next request.
    epoch: i32,
    /// The partitions that the broker has in the session.
    fetched: BTreeSet<Place>,
    lots: BTreeMap<LotId, Lot>,
    lots_made: u64,
    /// Decisions that were not sent yet, in the order in which they were made.
    decided: Acknowledgements,
    /// When the first of them was made.
    decided_at: Monotonic,
    /// The partitions whose decisions are in flight.
    sent: Vec<Place>,
    /// When records last came or were decided.
    active_at: Monotonic,
}

impl Session {
    /// Returns the next step. After [`Step::Send`], either `answered` or `lose` is called before the next one.
    pub(super) fn step(&mut self, now: Monotonic, demand: &Demand) -> Step {
        self.lots.retain(|_, lot| lot.is_held(now));
        if demand.is_closing || self.wanted.is_empty() && self.lots.is_empty() {
            return match (self.epoch, demand.is_closing) {
                (OPENING, true) => Step::End,
                (OPENING, false) => Step::Wait(Monotonic(u64::MAX)),
                _ => Step::Send(self.close(now)),
            };
        }
        if let Some(renewal) = self.renewal(now, demand) {
            return Step::Send(renewal);
        }
        let wants_fetch = demand.wants_records && !self.wanted.is_empty();
        let may_fetch = wants_fetch && now >= self.rests_until;
        // A partition that a fetch mentions enters the session, so decisions of other partitions are sent by themselves.
        if may_fetch && self.decided.keys().all(|place| self.wanted.contains(place)) {
            return Step::Send(self.fetch(now, demand.fetch_wait));
        }
        let lingers_until = (!self.decided.is_empty()).then_some(self.decided_at + LINGER);
        if lingers_until.is_some_and(|until| may_fetch || demand.is_flushing || now >= until) {
            return Step::Send(self.with_decisions(Purpose::Acknowledge));
        }
        let due = self.lots.values().map(|lot| lot.due(now));
        let due = due.chain(lingers_until).chain(wants_fetch.then_some(self.rests_until));
        Step::Wait(due.min().unwrap_or(Monotonic(u64::MAX)))
    }

    fn fetch(&mut self, now: Monotonic, fetch_wait: Duration) -> Request {
        let added = self.wanted.difference(&self.fetched).copied().collect();
        let forgotten = self.fetched.difference(&self.wanted).copied().collect();
        self.fetched.clone_from(&self.wanted);
        let holding_wait = ((now - self.active_at) / 4).clamp(HOLDING_WAIT.0, HOLDING_WAIT.1);
        let wait = if self.lots.is_empty() { fetch_wait } else { fetch_wait.min(holding_wait) };
        self.with_decisions(Purpose::Fetch { added, forgotten, wait })
    }

    fn renewal(&self, now: Monotonic, demand: &Demand) -> Option<Request> {
        let (mut ids, mut renewals) = (Vec::new(), Acknowledgements::new());
        for (id, lot) in self.lots.iter().filter(|(_, lot)| lot.is_to_renew(now, demand.progress_at, demand.patience)) {
            ids.push(*id);
            renewals.entry(lot.place).or_default().extend(lot.undecided(Kind::Renew));
        }
        renewals.values_mut().for_each(merge);
        (!ids.is_empty()).then_some(Request {
            epoch: self.epoch,
            acknowledgements: renewals,
            purpose: Purpose::Renew(ids),
        })
    }

    /// The broker releases the records of the partitions in the session. Those of forgotten partitions are released here.
    fn close(&mut self, now: Monotonic) -> Request {
        for lot in mem::take(&mut self.lots).into_values() {
            if !self.fetched.contains(&lot.place) {
                lot.undecided(Kind::Release).for_each(|range| self.note(now, lot.place, range));
            }
        }
        Request { epoch: CLOSING, ..self.with_decisions(Purpose::Acknowledge) }
    }

    fn with_decisions(&mut self, purpose: Purpose) -> Request {
        let mut acknowledgements = mem::take(&mut self.decided);
        acknowledgements.values_mut().for_each(merge);
        self.sent = acknowledgements.keys().copied().collect();
        Request { epoch: self.epoch, acknowledgements, purpose }
    }

    /// Takes in a response without a top-level error. `results` has the code of each partition's acknowledgements.
    pub(super) fn answered(
        &mut self,
        now: Monotonic,
        request: &Request,
        results: &BTreeMap<Place, ErrorCode>,
    ) -> Unconfirmed {
        let result = |place: &Place| results.get(place).copied().unwrap_or(ErrorCode::INVALID_RECORD_STATE);
        self.epoch = if request.epoch == CLOSING { OPENING } else { request.epoch.checked_add(1).unwrap_or(1) };
        if request.epoch == CLOSING {
            self.fetched.clear();
        }
        if let Purpose::Renew(ids) = &request.purpose {
            for (_, lot) in self.lots.iter_mut().filter(|(id, _)| ids.contains(id)) {
                match result(&lot.place) {
                    ErrorCode::NONE => lot.renewed(now),
                    _ => lot.is_renewable = false,
                }
            }
        }
        // A new leader knows no locks, and delivers these records again.
        let has_moved = |place| request.acknowledgements.contains_key(place) && is_moved(result(place));
        let moved: Vec<Place> = results.keys().filter(|place| has_moved(place)).copied().collect();
        self.lots.retain(|_, lot| !moved.contains(&lot.place));
        let results = mem::take(&mut self.sent).into_iter().map(|place| (place, result(&place)));
        results.filter(|(_, code)| code.is_error()).collect()
    }

    /// Forgets the session and its records, because its connection is closed.
    pub(super) fn lose(&mut self, code: ErrorCode) -> Unconfirmed {
        (self.epoch, self.fetched, self.lots) = (OPENING, BTreeSet::new(), BTreeMap::new());
        let places = mem::take(&mut self.sent).into_iter().chain(mem::take(&mut self.decided).into_keys());
        places.map(|place| (place, code)).collect()
    }

    /// Takes in the records that a fetch has acquired in a partition, by their ascending offsets.
    pub(super) fn acquired(
        &mut self,
        now: Monotonic,
        place: Place,
        offsets: impl Iterator<Item = i64>,
        lock: Duration,
    ) -> LotId {
        self.lots_made += 1;
        self.active_at = now;
        let id = LotId(self.lots_made);
        self.lots.insert(id, Lot::new(now, place, offsets, lock));
        id
    }

    /// Returns the index of a lot's next record; None if all are taken or their lock has ended.
    pub(super) fn take(&mut self, now: Monotonic, lot: LotId) -> Option<usize> {
        self.lots.get_mut(&lot)?.take(now)
    }

    /// Returns how many records of a lot the application has yet to take.
    pub(super) fn waiting(&self, lot: LotId) -> usize {
        self.lots.get(&lot).map_or(0, Lot::waiting)
    }

    /// Decides a record. Returns false if its lock has ended: the broker would refuse it, and with it the decisions of all
    /// other records of the partition in that request.
    pub(super) fn decide(&mut self, now: Monotonic, lot: LotId, index: usize, kind: Kind) -> bool {
        let Some(lot) = self.lots.get_mut(&lot) else { return false };
        let Some(offset) = lot.decide(now, index) else { return false };
        let place = lot.place;
        self.note(now, place, Acknowledged { first: offset, last: offset, kind });
        true
    }

    /// Notes that the application still works on a lot.
    pub(super) fn touch(&mut self, now: Monotonic, lot: LotId) {
        self.lots.get_mut(&lot).into_iter().for_each(|lot| lot.touch(now));
    }

    /// Notes a decision, also of offsets that are in no lot.
    pub(super) fn note(&mut self, now: Monotonic, place: Place, range: Acknowledged) {
        if self.decided.is_empty() {
            self.decided_at = now;
        }
        self.active_at = now;
        let ranges = self.decided.entry(place).or_default();
        if !ranges.last_mut().is_some_and(|last| extend(last, &range)) {
            ranges.push(range);
        }
    }

    /// Returns whether a decision waits to be sent.
    pub(super) fn has_unsent(&self) -> bool {
        !self.decided.is_empty()
    }

    /// Returns whether every decision is confirmed or has failed.
    pub(super) fn is_settled(&self) -> bool {
        self.decided.is_empty() && self.sent.is_empty()
    }

    /// Returns whether the end of the connection would lose nothing.
    pub(super) fn is_idle(&self, now: Monotonic) -> bool {
        self.is_settled() && !self.lots.values().any(|lot| lot.is_held(now))
    }
}

/// Returns whether an error means that another broker leads the partition, or that the partition is gone.
fn is_moved(code: ErrorCode) -> bool {
    [
        ErrorCode::NOT_LEADER_OR_FOLLOWER,
        ErrorCode::FENCED_LEADER_EPOCH,
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode::UNKNOWN_TOPIC_ID,
    ]
    .contains(&code)
}

/// Appends `next` to `range` if it continues it.
fn extend(range: &mut Acknowledged, next: &Acknowledged) -> bool {
    let continues = range.kind == next.kind && range.last.checked_add(1) == Some(next.first);
    if continues {
        range.last = next.last;
    }
    continues
}

fn merge(ranges: &mut Vec<Acknowledged>) {
    ranges.sort_by_key(|range| range.first);
    ranges.dedup_by(|next, range| extend(range, next));
}

#[cfg(test)]
mod tests;
