//! Decides the heartbeats and timers of a streams group, without changing the group.

mod admit;
mod endpoints;
mod heartbeat;
mod leave;
mod reconcile;
mod target;

use super::request::{Beat, Heartbeat, Timer, VolatileChange};
use super::settings::Settings;
use super::state::{JOIN_EPOCH, LEAVE_EPOCH, Member, MemberState, STATIC_LEAVE_EPOCH, StreamsGroup};
use crate::group::{Change, ChangeList, DecisionContext, Fault, Found};
use std::sync::Arc;
use std::time::Duration;

/// Decides a heartbeat that has passed [`Heartbeat::check`].
///
/// # Errors
/// Kafka's refusals; nothing changes then.
pub fn decide(
    context: DecisionContext<'_>,
    found: Found<'_, StreamsGroup>,
    beat: &Heartbeat,
) -> Result<(Vec<Change>, Beat), Fault> {
    let leaves = matches!(beat.epoch, LEAVE_EPOCH | STATIC_LEAVE_EPOCH);
    let mut out = ChangeList::new(context.group);
    let answer = match found {
        Found::Group(group) if leaves => leave::decide(group, beat, &mut out)?,
        Found::Group(group) => heartbeat::decide(context, group, beat, &mut out)?,
        Found::Nothing if beat.epoch == JOIN_EPOCH => {
            heartbeat::decide(context, &StreamsGroup::default(), beat, &mut out)?
        }
        Found::Nothing if leaves => return Err(Fault::GroupNotFound(Arc::clone(context.group))),
        Found::Nothing => return Err(Fault::NoStreamsGroup(Arc::clone(context.group))),
        Found::OtherKind => return Err(Fault::NotStreamsGroup(Arc::clone(context.group))),
    };
    Ok((out.changes, answer))
}

/// Decides an expired timer, which is then cancelled.
#[must_use]
pub fn due(context: DecisionContext<'_>, group: Option<&StreamsGroup>, timer: &Timer) -> Vec<Change> {
    let mut out = ChangeList::<StreamsGroup>::new(context.group);
    out.end_timer(timer.clone());
    let Some(group) = group else { return out.changes };
    let (member, reason) = match timer {
        Timer::Session(id) => (group.members.get(id), "its session has expired"),
        // An absent static member has only its session timeout.
        Timer::Revoke(id) => (
            group.members.get(id).filter(|member| member.state == MemberState::Unrevoked && member.epoch >= 0),
            "it has not released its tasks within its rebalance timeout",
        ),
        Timer::InitialDelay => {
            out.note(VolatileChange::Delayed(false));
            target::after_delay(context, group, &mut out);
            return out.changes;
        }
    };
    if let Some(member) = member {
        tracing::info!(group = %context.group, member = %member.id, "member removed from the streams group because {reason}");
        leave::remove(group, member, &mut out);
    }
    out.changes
}

/// Restarts the session and revocation timers after the group was loaded.
pub(super) fn begin(context: DecisionContext<'_>, group: &StreamsGroup) -> Vec<Change> {
    let mut out = ChangeList::<StreamsGroup>::new(context.group);
    let session_ends = context.now.monotonic + Settings::of(context).session;
    for member in group.members.values() {
        out.set_timer(Timer::Session(Arc::clone(&member.id)), session_ends);
        out.watch_revocation(context, member);
    }
    out.changes
}

impl ChangeList<StreamsGroup> {
    /// Starts the rebalance timeout of a member that has to release tasks, and cancels that of any other member.
    fn watch_revocation(&mut self, context: DecisionContext<'_>, member: &Member) {
        let timer = Timer::Revoke(Arc::clone(&member.id));
        if member.state == MemberState::Unrevoked {
            let timeout = Duration::from_millis(u64::try_from(member.rebalance_ms).unwrap_or(0));
            self.set_timer(timer, context.now.monotonic + timeout);
        } else {
            self.end_timer(timer);
        }
    }

    fn end_timers(&mut self, member: &Arc<str>) {
        self.end_timer(Timer::Session(Arc::clone(member)));
        self.end_timer(Timer::Revoke(Arc::clone(member)));
    }
}
