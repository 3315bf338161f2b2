//! The pause of a leader before a planned change: it appends nothing more, and its followers catch up.
//!
//! The controller elects a member of the ISR. Once every member holds the whole log, the change truncates nothing. So no record
//! is lost, whatever its `acks`, and no stored record has to be sent again.

use super::Replica;
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::{BrokerId, Offset};

impl Replica {
    /// Pauses this leader until its epoch ends, at most until `until`. Returns false if it needs no pause: no replica can
    /// succeed it, or its successor fetches missing records from a mirror's source.
    pub fn pause(&mut self, until: Monotonic) -> bool {
        let is_needed = self.leader().is_some_and(|leader| leader.members().len() > 1 && !leader.intake().is_copy());
        if !is_needed || planted::active(Bug::AbruptHandOver) {
            return false;
        }
        self.paused_until = self.paused_until.max(Some(until));
        true
    }

    /// Returns whether batches have to wait in the queue.
    pub fn is_paused(&self, now: impl FnOnce() -> Monotonic) -> bool {
        self.paused_until.is_some_and(|until| now() < until)
    }

    /// Returns a possible successor of this leader that lacks records before `end`.
    #[must_use]
    pub fn successor_behind(&self, end: Offset) -> Option<BrokerId> {
        let leader = self.leader().filter(|_| self.watermark < end)?;
        leader.members().into_iter().find(|id| *id != self.me && leader.end_of(*id) < Some(end))
    }
}
