//! What others report to a leader, until whoever holds the writer tells the state: followers that fetch, and answers of the
//! controller. Reporting never waits for a write.

use crate::state::{FollowerFetch, IsrOutcome};
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

/// The reports of a partition. `state` is a leaf of the lock order.
#[derive(Default)]
pub(super) struct Reports {
    any: AtomicBool,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The leader epoch that `followers` are of; None while this replica does not lead.
    epoch: Option<LeaderEpoch>,
    /// The followers with their last fetches that the state has not heard of.
    followers: Vec<(BrokerId, Option<FollowerFetch>)>,
    looks: bool,
    answers: Vec<(LeaderEpoch, u64, IsrOutcome)>,
}

/// What was reported since the last look, apart from fetches.
pub(super) struct Reported {
    pub(super) answers: Vec<(LeaderEpoch, u64, IsrOutcome)>,
    /// Whether followers that lag shall leave.
    pub(super) looks: bool,
}

impl Reports {
    /// Whether there is something to be told. Costs one load.
    pub(super) fn are_there(&self) -> bool {
        self.any.load(Ordering::SeqCst)
    }

    /// Notes a fetch; false if the follower is none in this epoch. A fetch that the state has not heard of yet is replaced:
    /// the later one says more.
    pub(super) fn fetched(&self, epoch: LeaderEpoch, fetch: FollowerFetch) -> bool {
        let mut state = self.state.lock();
        if state.epoch != Some(epoch) {
            return false;
        }
        let Some((_, last)) = state.followers.iter_mut().find(|(id, _)| *id == fetch.follower) else { return false };
        *last = Some(fetch);
        self.any.store(true, Ordering::SeqCst);
        true
    }

    pub(super) fn look(&self) {
        self.state.lock().looks = true;
        self.any.store(true, Ordering::SeqCst);
    }

    pub(super) fn answered(&self, epoch: LeaderEpoch, number: u64, outcome: IsrOutcome) {
        self.state.lock().answers.push((epoch, number, outcome));
        self.any.store(true, Ordering::SeqCst);
    }

    /// Takes out what was reported.
    pub(super) fn take(&self, fetches: &mut impl Extend<FollowerFetch>) -> Reported {
        let mut state = self.state.lock();
        self.any.store(false, Ordering::SeqCst);
        fetches.extend(state.followers.iter_mut().filter_map(|(_, fetch)| fetch.take()));
        Reported { answers: std::mem::take(&mut state.answers), looks: std::mem::take(&mut state.looks) }
    }

    /// Takes over who follows in `epoch`. Fetches of another epoch are void: the log may have been another one.
    pub(super) fn lead(&self, epoch: Option<LeaderEpoch>, followers: impl Iterator<Item = BrokerId>) {
        let mut state = self.state.lock();
        let former = std::mem::take(&mut state.followers);
        let is_same = state.epoch == epoch;
        let fetch_of =
            |id: BrokerId| former.iter().find(|(other, _)| is_same && *other == id).and_then(|(_, fetch)| *fetch);
        state.followers = followers.map(|id| (id, fetch_of(id))).collect();
        state.epoch = epoch;
    }
}
