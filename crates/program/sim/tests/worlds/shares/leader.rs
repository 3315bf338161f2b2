//! A share partition in one leader epoch, beside a model of its locks with one entry for each record.

use super::checker::Checker;
use super::log::{Log, each};
use ottla_coordinator::share::{StateBatch, StoredState};
use ottla_host::Monotonic;
use ottla_share::{
    AcknowledgeError, AcknowledgeType, Acknowledgement, Context, Departure, Effect, Event, FetchLimits, Holder,
    Provenance, SharePartition, StoredRange, Ticket,
};
use ottla_wire::ids::Offset;
use std::collections::BTreeMap;
use std::time::Duration;

/// A member's word on one record.
pub(super) type Verdict = (Offset, AcknowledgeType);

/// The last delivery of a record by this leader.
struct Delivery {
    count: i16,
    holder: Holder,
    /// The end of the lock.
    until: Monotonic,
    /// The wait between the end of the lock and the next delivery.
    backoff: Duration,
    /// An acknowledgement is being written.
    is_pending: bool,
}

impl Delivery {
    fn is_held_by(&self, holder: Holder, now: Monotonic) -> bool {
        self.holder == holder && now < self.until && !self.is_pending
    }
}

pub(super) struct Leader {
    pub(super) epoch: i32,
    pub(super) machine: SharePartition,
    pub(super) timer: Option<Monotonic>,
    /// What is left for the story to do.
    pub(super) effects: Vec<Effect>,
    pub(super) state_epoch: i32,
    loaded: ottla_share::StoredState,
    deliveries: BTreeMap<Offset, Delivery>,
    requests: BTreeMap<Ticket, Vec<Verdict>>,
    tickets: u64,
}

/// Returns the coordinator's state as a share partition loads it. `fresh_start` is the start if none is stored.
pub(super) fn loadable(stored: &StoredState, fresh_start: Offset, provenance: Provenance) -> ottla_share::StoredState {
    let range = |batch: &StateBatch| StoredRange {
        first: Offset(batch.first),
        last: Offset(batch.last),
        state: batch.state,
        deliveries: batch.deliveries,
    };
    let ranges = stored.batches.iter().map(range).collect();
    match stored.start {
        -1 => ottla_share::StoredState::Fresh(fresh_start),
        start => ottla_share::StoredState::Written { start: Offset(start), ranges, provenance },
    }
}

impl Leader {
    pub(super) fn load(cx: &Context<'_>, epoch: i32, state_epoch: i32, loaded: ottla_share::StoredState) -> Leader {
        let mut effects = Vec::new();
        let machine = SharePartition::load(cx, &loaded, &mut effects).unwrap();
        Leader {
            epoch,
            machine,
            timer: None,
            effects,
            state_epoch,
            loaded,
            deliveries: BTreeMap::new(),
            requests: BTreeMap::new(),
            tickets: 0,
        }
    }

    /// Replaces the machine. The model of the locks and waits goes on.
    pub(super) fn load_again(&mut self, cx: &Context<'_>, loaded: ottla_share::StoredState) {
        self.machine = SharePartition::load(cx, &loaded, &mut self.effects).unwrap();
        self.timer = None;
        self.loaded = loaded;
    }

    fn loaded_deliveries(&self, offset: Offset) -> i16 {
        let ottla_share::StoredState::Written { ranges, .. } = &self.loaded else { return 0 };
        ranges.iter().find(|range| (range.first..=range.last).contains(&offset)).map_or(0, |range| range.deliveries)
    }

    /// Returns the delivered offsets with their counts.
    pub(super) fn fetch(
        &mut self,
        cx: &Context<'_>,
        holder: Holder,
        limits: FetchLimits,
        log: &mut Log,
    ) -> Vec<(Offset, i16)> {
        let acquired = self.machine.acquire(cx, (holder, limits), log, &mut self.effects);
        assert!(
            acquired.ranges.is_sorted_by(|one, next| one.offsets.end <= next.offsets.start),
            "{acquired:?} overlap"
        );
        let records =
            acquired.ranges.iter().flat_map(|range| each(&range.offsets).map(|offset| (offset, range.deliveries)));
        let records: Vec<_> = records.collect();
        for (offset, count) in records.iter().copied() {
            let (until, backoff) = (cx.now + cx.settings.lock_duration, backoff(cx, count));
            let before =
                match self.deliveries.insert(offset, Delivery { count, holder, until, backoff, is_pending: false }) {
                    Some(last) => {
                        assert!(!last.is_pending && last.until <= cx.now, "offset {offset} has two holders");
                        assert!(last.until + last.backoff <= cx.now, "offset {offset} is retried too early");
                        last.count
                    }
                    None => self.loaded_deliveries(offset),
                };
            assert_eq!(count, before + 1, "the delivery count of offset {offset}");
        }
        records
    }

    /// Checks that the machine takes the verdicts exactly if the member holds their records.
    pub(super) fn acknowledge(
        &mut self,
        cx: &Context<'_>,
        holder: Holder,
        verdicts: Vec<Verdict>,
        (log, checker): (&Log, &mut Checker),
    ) {
        let one = |(offset, kind): &Verdict| Acknowledgement { offsets: *offset..offset.plus(1), kind: *kind };
        let acknowledgements = &verdicts.iter().map(one).collect::<Vec<_>>();
        self.tickets += 1;
        let (ticket, first_unfinished) = (Ticket(self.tickets), self.machine.progress().window.start);
        self.machine.step(cx, Event::Acknowledge { ticket, holder, acknowledgements }, &mut self.effects);
        let is_refused = self.effects.iter().any(|effect| matches!(effect, Effect::Reply(to, Err(_)) if *to == ticket));
        let is_held = |offset: &Offset| self.deliveries.get(offset).is_some_and(|last| last.is_held_by(holder, cx.now));
        let (held, others): (Vec<Verdict>, Vec<Verdict>) =
            verdicts.into_iter().partition(|(offset, _)| is_held(offset));
        if is_refused {
            assert!(!others.is_empty(), "the holder of {held:?} is refused");
            return;
        }
        for (offset, _) in others {
            let is_over = offset < first_unfinished || !log.records.contains_key(&offset);
            assert!(is_over, "offset {offset} is acknowledged by a member whose lock has ended");
        }
        for (offset, kind) in &held {
            checker.acknowledged(*offset, *kind);
            let delivery = self.deliveries.get_mut(offset).unwrap();
            match kind {
                AcknowledgeType::Renew => delivery.until = cx.now + cx.settings.lock_duration,
                AcknowledgeType::Gap | AcknowledgeType::Accept | AcknowledgeType::Release | AcknowledgeType::Reject => {
                    delivery.is_pending = true;
                }
            }
        }
        self.requests.insert(ticket, held.into_iter().filter(|(_, kind)| *kind != AcknowledgeType::Renew).collect());
    }

    pub(super) fn replied(
        &mut self,
        now: Monotonic,
        (ticket, result): (Ticket, Result<(), AcknowledgeError>),
        checker: &mut Checker,
    ) {
        for (offset, kind) in self.requests.remove(&ticket).unwrap_or_default() {
            let delivery = self.deliveries.get_mut(&offset).unwrap();
            delivery.is_pending = false;
            if result.is_ok() {
                delivery.until = now;
                if kind == AcknowledgeType::Accept {
                    checker.confirm(offset, self.epoch);
                }
            }
        }
    }

    pub(super) fn leave(&mut self, cx: &Context<'_>, holder: Holder, departure: Departure) {
        self.machine.step(cx, Event::Left(holder, departure), &mut self.effects);
        for delivery in self.deliveries.values_mut().filter(|last| last.holder == holder && cx.now < last.until) {
            delivery.until = cx.now;
            if departure == Departure::Closed && !delivery.is_pending {
                delivery.backoff = Duration::ZERO;
            }
        }
    }
}

fn backoff(cx: &Context<'_>, count: i16) -> Duration {
    (cx.settings.retry_backoff * 2_u32.pow(count as u32 - 1)).min(cx.settings.retry_backoff_max)
}
