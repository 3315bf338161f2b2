//! Where the task of a membership and the owner of its positions meet: each leaves there what the other has to know.

use super::{Closing, Effect, GroupMember, Identity, MemberError};
use ottla_host::Monotonic;
use parking_lot::Mutex;
use std::collections::VecDeque;
use tokio::sync::Notify;

/// The desk. Its lock is a leaf.
pub(crate) struct Desk {
    group: String,
    instance: Option<String>,
    state: Mutex<State>,
    /// Woken when the owner wants something.
    pub(super) member: Notify,
    /// Woken when the group has decided something.
    pub(crate) owner: Notify,
    /// Woken when the member has left.
    ended: Notify,
}

#[derive(Default)]
struct State {
    /// When the owner has last shown progress; None while it waits for records.
    progress: Option<Monotonic>,
    /// Whether a member that has left for want of progress waits for some.
    is_missed: bool,
    orders: Orders,
    is_subscribed: bool,
    closing: Option<Closing>,
    /// Whether there were effects whose end the member has not learned.
    is_told: bool,
    /// What the owner has yet to do.
    effects: VecDeque<Effect>,
    /// How often all was lost: what was begun before that is of no use.
    losses: u64,
    identity: Identity,
    /// Whether the group has the protocol of KIP-848.
    is_consumer_group: bool,
    /// Why the membership is over.
    failure: Option<MemberError>,
    has_ended: bool,
}

/// What the owner wants of the member.
#[derive(Default, Debug)]
pub(super) struct Orders {
    /// Topics to read from now on.
    pub(super) topics: Option<Vec<String>>,
    /// Join again, for this reason.
    pub(super) rejoin: Option<String>,
    /// All effects are done.
    pub(super) applied: bool,
}

impl Desk {
    pub(crate) fn new(group: &str, instance: Option<&str>) -> Desk {
        let state = State { identity: Identity { member: String::new(), generation: -1 }, ..State::default() };
        let (group, instance) = (group.to_owned(), instance.map(str::to_owned));
        Desk {
            group,
            instance,
            state: Mutex::new(state),
            member: Notify::new(),
            owner: Notify::new(),
            ended: Notify::new(),
        }
    }

    // The owner's side.

    /// The owner shows progress, or waits for records from now on.
    pub(crate) fn progress(&self, at: Option<Monotonic>) {
        let mut state = self.state.lock();
        state.progress = at;
        if std::mem::take(&mut state.is_missed) {
            self.member.notify_one();
        }
    }

    /// Returns the next effect to do. When there is none, the member learns that all are done.
    pub(crate) fn begin(&self) -> Option<Effect> {
        let mut state = self.state.lock();
        if let Some(effect) = state.effects.pop_front() {
            return Some(effect);
        }
        if std::mem::take(&mut state.is_told) {
            state.orders.applied = true;
            self.member.notify_one();
        }
        None
    }

    /// A number that grows whenever all partitions are lost.
    pub(crate) fn losses(&self) -> u64 {
        self.state.lock().losses
    }

    /// Other topics are to be read.
    pub(crate) fn subscribe(&self, topics: Vec<String>) {
        let mut state = self.state.lock();
        (state.orders.topics, state.is_subscribed) = (Some(topics), true);
        drop(state);
        self.member.notify_one();
    }

    /// The member is to join again.
    pub(crate) fn rejoin(&self, reason: &str) {
        self.state.lock().orders.rejoin = Some(reason.to_owned());
        self.member.notify_one();
    }

    /// The member is to leave the group and end.
    pub(crate) fn close(&self, closing: Closing) {
        self.state.lock().closing.get_or_insert(closing);
        self.member.notify_one();
    }

    /// Ends when the member has left.
    pub(crate) async fn ended(&self) {
        while !self.state.lock().has_ended {
            self.ended.notified().await;
        }
        // Others may wait as well.
        self.ended.notify_one();
    }

    /// Returns why the membership is over, once.
    pub(crate) fn failure(&self) -> Option<MemberError> {
        self.state.lock().failure.take()
    }

    /// Who the member is now.
    pub(crate) fn identity(&self) -> GroupMember {
        self.member_of(&self.state.lock())
    }

    fn member_of(&self, state: &State) -> GroupMember {
        let Identity { member, generation } = state.identity.clone();
        GroupMember { group: self.group.clone(), generation, member, instance: self.instance.clone() }
    }

    /// Returns who the member is. None while the group assigns partitions but does not have it, and if it has lost its
    /// partitions since [`Desk::losses`] was `losses`. After a later loss, the coordinator refuses the returned member.
    pub(crate) fn identity_since(&self, losses: u64) -> Option<GroupMember> {
        let state = self.state.lock();
        let generation = state.identity.generation;
        let is_out = generation < 0 || (state.is_consumer_group && generation == 0);
        (state.losses == losses && (!state.is_subscribed || !is_out)).then(|| self.member_of(&state))
    }

    /// Whether offsets are asked for with the member's epoch (KIP-848).
    pub(crate) fn is_consumer_group(&self) -> bool {
        self.state.lock().is_consumer_group
    }

    // The member's side.

    /// What the owner wants, and since when it has shown no progress.
    pub(super) fn orders(&self) -> (Orders, Option<Monotonic>) {
        let mut state = self.state.lock();
        (std::mem::take(&mut state.orders), state.progress)
    }

    /// The member joins again when the owner shows more progress than that.
    pub(super) fn miss_owner(&self, progress: Option<Monotonic>) {
        let mut state = self.state.lock();
        state.is_missed = state.progress == progress;
        if !state.is_missed {
            self.member.notify_one();
        }
    }

    /// How the owner wants the membership to end.
    pub(super) fn closing(&self) -> Option<Closing> {
        self.state.lock().closing
    }

    /// Leaves effects for the owner, and who the member is now. A loss makes void what was there.
    pub(super) fn tell(&self, effects: Vec<Effect>, identity: Identity, is_consumer_group: bool) {
        let mut state = self.state.lock();
        (state.identity, state.is_consumer_group) = (identity, is_consumer_group);
        if effects.is_empty() {
            return;
        }
        for effect in effects {
            if matches!(effect, Effect::Lose(_)) {
                state.effects.clear();
                state.losses += 1;
            }
            state.effects.push_back(effect);
        }
        (state.is_told, state.orders.applied) = (true, false);
        drop(state);
        self.owner.notify_one();
    }

    /// The membership is over.
    pub(super) fn fail(&self, error: MemberError) {
        self.state.lock().failure = Some(error);
        self.owner.notify_one();
    }

    /// The member has left.
    pub(super) fn end(&self) {
        self.state.lock().has_ended = true;
        self.ended.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::{Desk, Effect};
    use crate::group::{Identity, Loss, Partitions};

    fn told(desk: &Desk, effect: Effect) {
        desk.tell(vec![effect], Identity::default(), false);
    }

    #[test]
    fn member_learns_once_that_all_effects_are_done() {
        let desk = Desk::new("g", None);
        told(&desk, Effect::Assign(Partitions::new()));
        assert!(!desk.orders().0.applied);
        assert_eq!(desk.begin(), Some(Effect::Assign(Partitions::new())));
        assert!(desk.begin().is_none() && desk.orders().0.applied);
        assert!(desk.begin().is_none() && !desk.orders().0.applied, "there was nothing new to do");
    }

    #[test]
    fn loss_makes_void_what_was_to_be_done() {
        let desk = Desk::new("g", None);
        told(&desk, Effect::Assign(Partitions::new()));
        told(&desk, Effect::Lose(Loss::Gone));
        assert_eq!((desk.begin(), desk.losses()), (Some(Effect::Lose(Loss::Gone)), 1));
        assert!(desk.begin().is_none());
    }
}
