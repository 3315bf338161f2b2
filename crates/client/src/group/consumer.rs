//! The protocol of KIP-848: one heartbeat says what the member reads and learns what it is to read.

use super::{Answer, Closing, Effect, Identity, Loss, Partitions, Request};
use ottla_host::CollectTree;
use ottla_wire::error::ErrorCode;
use std::time::Duration;

/// Epoch of a member that joins.
const JOINING: i32 = 0;
/// Epoch of a member that leaves.
const LEAVING: i32 = -1;
/// Epoch of a static member that is going to come back.
const AWAY: i32 = -2;

/// A member of a group of the type `consumer`.
#[derive(Debug)]
pub struct Consumer {
    member: String,
    epoch: i32,
    /// What the effects so far let the owner read.
    owned: Partitions,
    beat_at: Duration,
    tell: Tell,
    /// Whether the coordinator has yet to be told the subscription.
    tell_topics: bool,
    /// Whether a response with an assignment may be lost. The coordinator repeats it only for a heartbeat with all fields.
    may_lack_assignment: bool,
}

/// What the coordinator knows of `owned`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Tell {
    /// All.
    Told,
    /// It is to be told once the owner has changed over: others get then what was given up.
    OnceApplied,
    /// It is to be told now.
    Now,
    /// It is to be told as soon as the owner knows that all is lost: the member joins then.
    OnceLost,
}

impl Consumer {
    /// A member of the given id that has yet to join.
    pub fn new(member: String) -> Consumer {
        let (owned, beat_at) = (Partitions::new(), Duration::ZERO);
        Consumer {
            member,
            epoch: JOINING,
            owned,
            beat_at,
            tell: Tell::Now,
            tell_topics: true,
            may_lack_assignment: false,
        }
    }

    /// When there is something to ask; None while the owner has something to do first.
    pub fn due(&self) -> Option<Duration> {
        match self.tell {
            Tell::OnceLost => None,
            Tell::Now => Some(Duration::ZERO),
            Tell::Told | Tell::OnceApplied if self.tell_topics => Some(Duration::ZERO),
            Tell::Told | Tell::OnceApplied => Some(self.beat_at),
        }
    }

    /// What to ask when it is due.
    pub fn request(&self) -> Request {
        Request::Heartbeat {
            epoch: self.epoch,
            owned: (self.tell == Tell::Now || self.sends_all()).then(|| self.owned.clone()),
            subscribe: self.tell_topics || self.sends_all(),
        }
    }

    /// The owned partitions are not sent while the owner still reads revoked ones, because another member would get those.
    fn sends_all(&self) -> bool {
        self.may_lack_assignment && self.tell != Tell::OnceApplied
    }

    /// Takes an answer in; an error that no joining again mends is returned.
    pub fn step(&mut self, now: Duration, answer: Answer, effects: &mut Vec<Effect>) -> Result<(), ErrorCode> {
        match answer {
            Answer::Heartbeat { epoch, interval, assignment } => {
                (self.epoch, self.beat_at) = (epoch, now + interval);
                self.tell_topics = false;
                self.may_lack_assignment &= !self.sends_all();
                if self.tell == Tell::Now {
                    self.tell = Tell::Told;
                }
                if let Some(assignment) = assignment {
                    self.assigned(assignment, effects);
                }
                Ok(())
            }
            Answer::Refused { error: ErrorCode::UNKNOWN_MEMBER_ID | ErrorCode::FENCED_MEMBER_EPOCH, .. } => {
                self.lose(Loss::Gone, effects);
                Ok(())
            }
            Answer::Refused { error, .. } if error.retriable() => {
                self.may_lack_assignment = true;
                Ok(())
            }
            Answer::Refused { error, .. } => Err(error),
            Answer::Joined { .. } | Answer::Shared(_) | Answer::Synced(_) | Answer::Beaten => Ok(()),
        }
    }

    /// The owner has done all that the effects so far say.
    pub fn applied(&mut self) {
        match self.tell {
            Tell::OnceApplied | Tell::OnceLost => self.tell = Tell::Now,
            Tell::Told | Tell::Now => {}
        }
    }

    /// Tells the coordinator the subscription again.
    pub fn resubscribe(&mut self) {
        self.tell_topics = true;
    }

    /// Is out of the group, having left it: the owner does not poll.
    pub fn left(&mut self, effects: &mut Vec<Effect>) {
        self.lose(Loss::Late, effects);
    }

    /// Returns what to send when the member closes.
    pub fn leave(&self, is_static: bool, closing: Closing) -> Option<Request> {
        let epoch = if closing.leaves(is_static) { LEAVING } else { AWAY };
        // The session of a dynamic member that stays ends by itself.
        let is_told = self.is_member() && (is_static || epoch == LEAVING);
        is_told.then_some(Request::Heartbeat { epoch, owned: None, subscribe: false })
    }

    /// Whether the coordinator counts on this member.
    pub fn is_member(&self) -> bool {
        self.epoch != JOINING
    }

    /// Who this member is.
    pub fn identity(&self) -> Identity {
        Identity { member: self.member.clone(), generation: self.epoch }
    }

    /// Changes over to a new assignment.
    fn assigned(&mut self, assignment: Partitions, effects: &mut Vec<Effect>) {
        let revoked: Partitions = self.owned.difference(&assignment).cloned().collect_tree();
        if !revoked.is_empty() {
            effects.push(Effect::Revoke(revoked));
        }
        if assignment != self.owned {
            self.tell = Tell::OnceApplied;
        }
        self.owned = assignment.clone();
        effects.push(Effect::Assign(assignment));
    }

    fn lose(&mut self, loss: Loss, effects: &mut Vec<Effect>) {
        self.epoch = JOINING;
        (self.tell, self.tell_topics) = (Tell::OnceLost, true);
        self.owned.clear();
        effects.push(Effect::Lose(loss));
    }
}
