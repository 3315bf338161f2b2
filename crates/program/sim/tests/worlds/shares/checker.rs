//! What members and the dead letter topic have seen, over all leaders.

use super::coordinator::batch_at;
use super::log::Log;
use ottla_coordinator::share::StoredState;
use ottla_share::{AcknowledgeType, Context};
use ottla_wire::ids::Offset;
use std::collections::{BTreeMap, BTreeSet};

/// Kafka's number of the stored state "available".
const AVAILABLE: i8 = 0;

#[derive(Default)]
pub(super) struct Checker {
    /// The first start that was stored.
    pub(super) start: Option<Offset>,
    /// The leader epoch that has confirmed a record's acceptance.
    confirmed: BTreeMap<Offset, i32>,
    /// Records that a holder has accepted, with or without a confirmation.
    accepted: BTreeSet<Offset>,
    /// Records that a holder has rejected, or that were delivered for the last time.
    given_up: BTreeSet<Offset>,
    pub(super) letters: BTreeSet<Offset>,
    /// Confirmations before the state was last replaced.
    earlier_confirmations: u64,
}

impl Checker {
    /// Returns the checker for a state that replaces the one of `former`.
    pub(super) fn after(former: &Checker) -> Checker {
        Checker { earlier_confirmations: former.confirmations(), ..Checker::default() }
    }

    /// Forgets the records that the log has lost. The records that get their offsets must be delivered.
    pub(super) fn forget_from(&mut self, end: Offset) {
        self.start = self.start.map(|start| start.min(end));
        self.confirmed.retain(|offset, _| *offset < end);
        for offsets in [&mut self.accepted, &mut self.given_up, &mut self.letters] {
            offsets.retain(|offset| *offset < end);
        }
    }

    /// Checks a delivery by the leader of `epoch`. `stored` is what the share coordinator has now.
    pub(super) fn delivered(
        &mut self,
        cx: &Context<'_>,
        epoch: i32,
        delivery: (Offset, i16),
        (log, stored): (&Log, &StoredState),
    ) {
        let (offset, deliveries) = delivery;
        // A deposed leader that does not know of its successor may still deliver. It cannot confirm anything.
        let is_confirmed = self.confirmed.get(&offset).is_some_and(|by| *by <= epoch);
        assert!(!is_confirmed, "offset {offset} is delivered after its acceptance was confirmed");
        assert!(!log.is_aborted(offset), "offset {offset} is delivered although it is aborted");
        assert!(
            self.start.is_some_and(|start| start <= offset),
            "offset {offset} is delivered before a start is stored"
        );
        if deliveries >= cx.settings.delivery_limit {
            self.given_up.insert(offset);
        }
        let Some(record) = log.records.get(&offset) else { return };
        let delay = cx.settings.delay.map(|delay| delay.as_millis() as i64);
        assert!(delay.is_none_or(|delay| record.timestamp + delay <= cx.wall.0), "offset {offset} is delivered early");
        if cx.settings.orders_by_key && record.key.is_some() {
            let before = log.records.range(Offset(stored.start).min(offset)..offset);
            for (earlier, _) in before.filter(|(_, other)| other.key == record.key) {
                let has_ended = batch_at(stored, earlier.0).is_some_and(|batch| batch.state != AVAILABLE);
                assert!(has_ended, "offset {offset} overtakes offset {earlier} of its key");
            }
        }
    }

    /// Notes an acknowledgement of a record's holder.
    pub(super) fn acknowledged(&mut self, offset: Offset, kind: AcknowledgeType) {
        match kind {
            AcknowledgeType::Accept => drop(self.accepted.insert(offset)),
            AcknowledgeType::Reject => drop(self.given_up.insert(offset)),
            AcknowledgeType::Gap | AcknowledgeType::Release | AcknowledgeType::Renew => {}
        }
    }

    pub(super) fn confirm(&mut self, offset: Offset, epoch: i32) {
        self.confirmed.entry(offset).and_modify(|by| *by = epoch.min(*by)).or_insert(epoch);
    }

    pub(super) fn confirmations(&self) -> u64 {
        self.earlier_confirmations + self.confirmed.len() as u64
    }

    /// Checks that every record has come to a proper end.
    pub(super) fn check_end(&self, log: &Log, has_letters: bool) {
        for (offset, _) in
            log.records.range(self.start.unwrap()..).filter(|(offset, _)| !self.accepted.contains(offset))
        {
            assert!(self.given_up.contains(offset), "offset {offset} is lost");
            assert!(!has_letters || self.letters.contains(offset), "offset {offset} is archived without a dead letter");
        }
    }
}
