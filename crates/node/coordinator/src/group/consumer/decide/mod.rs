//! Decides the commands and timers of a KIP-848 group, without changing the group.

mod classic;
mod embedded;
mod heartbeat;
mod leave;
mod migrate;
mod patterns;
mod reconcile;
mod target;

pub use classic::decide_classic;
pub use migrate::upgrade;

use super::request::{Answer, Command, Timer, VolatileChange};
use super::settings;
use super::state::{ConsumerGroup, Member, MemberState};
use crate::group::{Change, ChangeList, DecisionContext, Fault, Found};
use std::sync::Arc;
use std::time::Duration;

/// The changes and the caller's answer.
pub(crate) type Outcome = (Vec<Change>, Result<Answer, Fault>);

/// Decides a command.
pub fn decide(context: DecisionContext<'_>, found: Found<'_, ConsumerGroup>, command: Command) -> Outcome {
    let decided = match command {
        Command::Heartbeat(beat) => heartbeat::decide(context, found, &beat),
        Command::Resolved(looked) => patterns::resolved(context, found, &looked),
    };
    match decided {
        Ok((changes, answer)) => (changes, Ok(answer)),
        Err(fault) => (Vec::new(), Err(fault)),
    }
}

/// Decides an expired timer, which is then cancelled or postponed.
#[must_use]
pub fn due(context: DecisionContext<'_>, group: Option<&ConsumerGroup>, timer: Timer) -> Vec<Change> {
    let mut out = ChangeList::new(context.group);
    let member = group.and_then(|group| group.members.get(timer.member()));
    let (Some(group), Some(member)) = (group, member) else {
        out.end_timer(timer);
        return out.changes;
    };
    let now = context.now.monotonic;
    let is_over = match &timer {
        Timer::Session(member) => {
            let ends = group.sessions.get(member).map_or(now, |session| session.ends);
            if ends > now {
                let change = VolatileChange::Session { member: Arc::clone(member), ends, rings: Some(ends) };
                out.set_timer(timer, ends);
                out.note(change);
                return out.changes;
            }
            true
        }
        // A member leaves this state when it revokes its partitions. An absent static member has only its session
        // timeout.
        Timer::Revoke(_) => member.state == MemberState::Unrevoked && member.epoch >= 0,
        Timer::Join(_) | Timer::Sync(_) => true,
    };
    if is_over {
        leave::fence(context, group, &[Arc::clone(member)], &mut out);
    } else {
        out.end_timer(timer);
    }
    out.changes
}

/// Restarts the session and revocation timers after the group was loaded.
pub(super) fn begin(context: DecisionContext<'_>, group: &ConsumerGroup) -> Vec<Change> {
    let mut out = ChangeList::<ConsumerGroup>::new(context.group);
    let session = settings::session(context);
    for member in group.members.values() {
        out.session(group, &member.id, context, session);
        if member.state == MemberState::Unrevoked {
            out.revoke_by(context, member);
        }
    }
    out.changes
}

impl ChangeList<ConsumerGroup> {
    /// Extends a member's session. The timer is moved only when it fires, so it fires early at most once per session
    /// timeout.
    pub(super) fn session(
        &mut self,
        group: &ConsumerGroup,
        member: &Arc<str>,
        context: DecisionContext<'_>,
        session: Duration,
    ) {
        let ends = context.now.monotonic + session;
        let rings = group.sessions.get(member).map(|session| session.rings).filter(|rings| rings.0 > 0);
        let is_anew = rings.is_none_or(|rings| rings > ends);
        if is_anew {
            self.set_timer(Timer::Session(Arc::clone(member)), context.now.monotonic + session);
        }
        self.note(VolatileChange::Session { member: Arc::clone(member), ends, rings: is_anew.then_some(ends) });
    }

    /// Requires the member to revoke partitions within its rebalance timeout.
    pub(super) fn revoke_by(&mut self, context: DecisionContext<'_>, member: &Member) {
        let after = Duration::from_millis(u64::try_from(member.rebalance_ms).unwrap_or(0));
        self.set_timer(Timer::Revoke(Arc::clone(&member.id)), context.now.monotonic + after);
    }

    /// Cancels the revocation timer of a member.
    pub(super) fn end_revoke(&mut self, member: &Arc<str>) {
        self.end_timer(Timer::Revoke(Arc::clone(member)));
    }

    pub(super) fn end_timers(&mut self, member: &Arc<str>) {
        for timer in [Timer::Session, Timer::Revoke, Timer::Join, Timer::Sync] {
            self.end_timer(timer(Arc::clone(member)));
        }
    }
}
