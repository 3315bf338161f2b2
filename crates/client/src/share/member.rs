//! A member of a share group as a pure machine: when it sends heartbeats, and which partitions it may read.

use super::session::Place;
use ottla_host::Monotonic;
use std::collections::BTreeSet;
use std::time::Duration;

/// Epoch of a member that joins.
const JOINING: i32 = 0;
/// Epoch of a member that leaves.
const LEAVING: i32 = -1;
/// Time to the next heartbeat after the first empty assignment. It doubles up to the group's interval. A group assigns only
/// partitions whose state is initialised, so a member that waited the whole interval would start five seconds late.
const EAGER_FIRST: Duration = Duration::from_millis(50);

/// What the member does next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Step {
    /// It sends a heartbeat with this epoch and its subscription. The subscription makes the coordinator return the whole
    /// assignment, so a lost response loses nothing.
    Beat(i32),
    /// It sends a heartbeat with this epoch, by which it leaves.
    Leave(i32),
    /// It waits until then.
    Wait(Monotonic),
}

/// A member of a share group.
#[derive(Debug, Default)]
pub(super) struct Member {
    epoch: i32,
    beat_at: Monotonic,
    /// Responses in a row without a partition.
    empty: u32,
    assigned: BTreeSet<Place>,
}

impl Member {
    /// Returns the next step. A member that is not wanted leaves, so that others get its partitions.
    pub(super) fn step(&mut self, now: Monotonic, is_wanted: bool) -> Step {
        if !is_wanted && self.epoch != JOINING {
            self.fenced();
            return Step::Leave(LEAVING);
        }
        match is_wanted {
            true if now >= self.beat_at => Step::Beat(self.epoch),
            true => Step::Wait(self.beat_at),
            false => Step::Wait(Monotonic(u64::MAX)),
        }
    }

    /// Takes in the response to a heartbeat.
    pub(super) fn answered(
        &mut self,
        now: Monotonic,
        epoch: i32,
        interval: Duration,
        assigned: Option<BTreeSet<Place>>,
    ) {
        self.epoch = epoch;
        if let Some(assigned) = assigned {
            self.assigned = assigned;
        }
        let eager = EAGER_FIRST.saturating_mul(2_u32.saturating_pow(self.empty));
        self.empty = if self.assigned.is_empty() { self.empty.saturating_add(1) } else { 0 };
        let wait = if self.assigned.is_empty() { eager.min(interval) } else { interval };
        self.beat_at = now + wait.max(EAGER_FIRST);
    }

    /// The coordinator no longer knows the member, which joins again with the same id.
    pub(super) fn fenced(&mut self) {
        *self = Member::default();
    }

    /// Returns the partitions that the member may read.
    pub(super) fn assigned(&self) -> &BTreeSet<Place> {
        &self.assigned
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_wire::Uuid;

    const INTERVAL: Duration = Duration::from_secs(5);
    const START: Monotonic = Monotonic(0);

    fn assigned() -> Member {
        let mut member = Member::default();
        member.answered(START, 3, INTERVAL, Some(BTreeSet::from([(Uuid::ZERO, 0)])));
        member
    }

    #[test]
    fn member_without_partitions_beats_sooner_up_to_the_interval() {
        let mut member = Member::default();
        let mut wait = || {
            member.answered(START, 1, INTERVAL, Some(BTreeSet::new()));
            (member.beat_at - START).as_millis()
        };
        assert_eq!([(); 9].map(|()| wait()), [50, 100, 200, 400, 800, 1600, 3200, 5000, 5000]);
    }

    #[test]
    fn response_without_an_assignment_keeps_the_partitions() {
        let mut member = assigned();
        member.answered(START, 4, INTERVAL, None);
        assert_eq!(member.step(START, true), Step::Wait(START + INTERVAL));
        assert_eq!((member.step(START + INTERVAL, true), member.assigned().len()), (Step::Beat(4), 1));
    }

    #[test]
    fn unwanted_member_leaves_once_and_joins_again_without_partitions() {
        let mut member = assigned();
        assert_eq!(member.step(START, false), Step::Leave(-1));
        assert_eq!(member.step(START, false), Step::Wait(Monotonic(u64::MAX)));
        assert_eq!((member.step(START, true), member.assigned().len()), (Step::Beat(0), 0));
    }
}
