//! Moves a member one step towards its tasks: first it releases, then it gets what others have released.
//!
//! A task has one active owner because it is granted only while no other member holds it as active, and a member holds
//! a task until it has reported the release or is removed.

use crate::group::Fault;
use crate::group::streams::state::{Member, MemberState, StreamsGroup};
use crate::group::streams::tasks::{Role, TaskId, Tasks};
use ottla_host::planted::{self, Bug};

/// The reconciliation of one member.
pub(super) struct Reconciliation<'a> {
    pub group: &'a StreamsGroup,
    pub member: &'a Member,
    /// The id under which `group` has the member.
    pub known_as: &'a str,
    /// The epoch of the target assignment.
    pub epoch: i32,
    /// The tasks that the member should have.
    pub wanted: &'a Tasks,
    /// The tasks that it reports; None if it reports nothing.
    pub owned: Option<&'a Tasks>,
}

impl Reconciliation<'_> {
    /// Returns the member after its step, or None if it cannot move.
    pub(super) fn next(&self) -> Result<Option<Member>, Fault> {
        let member = self.member;
        let epoch_while_revoking = match member.state {
            MemberState::Stable if member.epoch == self.epoch => return Ok(None),
            MemberState::Stable | MemberState::Unreleased => member.epoch,
            MemberState::Unrevoked if self.may_run(&member.revoking) => return Ok(None),
            // A member that is asked to release once more can tell the two requests apart by the epoch.
            MemberState::Unrevoked => (member.epoch + 1).min(self.epoch),
            MemberState::Unknown if self.owned.is_some_and(Tasks::is_empty) => self.epoch,
            MemberState::Unknown => return Err(Fault::UnknownStreamsState),
        };
        let (kept, revoking) = self.split();
        let mut next = Member { previous_epoch: member.epoch, assigned: kept, ..member.clone() };
        if !revoking.is_empty() && self.may_run(&revoking) {
            (next.state, next.epoch, next.revoking) = (MemberState::Unrevoked, epoch_while_revoking, revoking);
        } else {
            (next.epoch, next.revoking) = (self.epoch, Tasks::default());
            self.grant(&mut next);
        }
        next.since
            .retain(|task, _| [&next.assigned, &next.revoking].iter().any(|all| all.of(Role::Active).contains(task)));
        Ok(Some(next).filter(|next| next != member))
    }

    /// Returns whether the member may still run one of `tasks`.
    fn may_run(&self, tasks: &Tasks) -> bool {
        self.owned.is_none_or(|owned| !owned.is_disjoint(tasks))
    }

    /// Returns the tasks that the member keeps, and those that it has to release. A task that changes its role is never
    /// missing in between, so that the client keeps its state open.
    fn split(&self) -> (Tasks, Tasks) {
        let (mut kept, mut revoking) = (Tasks::default(), Tasks::default());
        for (role, task) in self.member.assigned.iter() {
            match (role, self.wanted.role(task)) {
                (_, None) => revoking.insert(role, task.clone()),
                // A replica stays until the task is granted as active.
                (_, Some(Role::Active)) => kept.insert(role, task.clone()),
                (Role::Active, Some(replica)) => {
                    revoking.insert(role, task.clone());
                    kept.insert(replica, task.clone());
                }
                (Role::Standby | Role::Warmup, Some(replica)) => kept.insert(replica, task.clone()),
            }
        }
        (kept, revoking)
    }

    /// Adds the wanted tasks that are free.
    fn grant(&self, next: &mut Member) {
        next.state = MemberState::Stable;
        for (role, task) in self.wanted.iter() {
            if next.assigned.of(role).contains(task) {
                continue;
            }
            if self.is_held(role, task) && !planted::active(Bug::EarlyTask) {
                next.state = MemberState::Unreleased;
                continue;
            }
            next.assigned.remove(task);
            next.assigned.insert(role, task.clone());
            if role == Role::Active {
                next.since.insert(task.clone(), self.epoch);
            }
        }
    }

    /// Returns whether another member prevents that this one gets the task. Members of one process share a state
    /// directory, so they never have the same task in any role.
    fn is_held(&self, wanted: Role, task: &TaskId) -> bool {
        let mut others = self.group.holders(task).filter(|(holder, _)| *holder.id != *self.known_as);
        others.any(|(holder, role)| {
            (role, wanted) == (Role::Active, Role::Active) || holder.process == self.member.process
        })
    }
}
