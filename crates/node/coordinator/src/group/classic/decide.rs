//! Decides the commands and timers of a classic group.

use super::Timer;
use super::command::{Answer, Command, Heartbeat};
use super::draft::{Draft, key};
use super::expire;
use super::group::{ClassicGroup, State};
use crate::group::{self, ChangeList, DecisionContext, Fault, Record};
use crate::machine::Ticket;
use ottla_host::Monotonic;
use std::sync::Arc;

/// Returns a decision that changes nothing and answers `ticket`.
pub(super) fn answer(
    context: DecisionContext<'_>,
    ticket: Ticket,
    answer: Result<Answer, Fault>,
) -> ChangeList<ClassicGroup> {
    let mut out = ChangeList::new(context.group);
    out.answers.push((ticket, answer.map(group::Answer::Classic)));
    out
}

/// Decides `command`. `group` is None if the group does not exist.
#[must_use]
pub fn decide(
    context: DecisionContext<'_>,
    group: Option<&ClassicGroup>,
    command: Command,
    ticket: Ticket,
) -> ChangeList<ClassicGroup> {
    match command {
        Command::Join(join) => super::join::join(context, group, *join, ticket),
        Command::Sync(sync) => super::sync::sync(context, group, *sync, ticket),
        Command::Heartbeat(beat) => heartbeat(context, group, &beat, ticket),
        Command::Leave(leave) => super::leave::leave(context, group, leave, ticket),
    }
}

fn heartbeat(
    context: DecisionContext<'_>,
    group: Option<&ClassicGroup>,
    beat: &Heartbeat,
    ticket: Ticket,
) -> ChangeList<ClassicGroup> {
    let member = group
        .ok_or_else(|| Fault::UnknownMember(beat.who.member_id.clone()))
        .and_then(|group| Ok((group, group.validate_member(&beat.who)?)))
        .and_then(|(group, member)| group.validate_generation(beat.generation).map(|()| (group, member)));
    let (group, member) = match member {
        Ok(found) => found,
        Err(fault) => return answer(context, ticket, Err(fault)),
    };
    let heard = match group.state() {
        State::Preparing(_) => Err(Fault::RebalanceInProgress),
        State::Empty | State::Completing | State::Stable => Ok(Answer::Heard),
    };
    let mut out = answer(context, ticket, heard);
    out.set_timer(Timer::Session(member.id.clone()), context.now.monotonic + member.session());
    out
}

/// Returns the new session deadline after an offset commit, or None if the commit does not extend the session.
#[must_use]
pub fn session(context: DecisionContext<'_>, group: &ClassicGroup, member_id: &str) -> Option<(Timer, Monotonic)> {
    let member = match group.state() {
        State::Stable | State::Preparing(_) => group.member(member_id)?,
        State::Empty | State::Completing => return None,
    };
    Some((Timer::Session(member.id.clone()), context.now.monotonic + member.session()))
}

/// Decides the expiry of `timer`.
#[must_use]
pub fn due(context: DecisionContext<'_>, group: Option<&ClassicGroup>, timer: Timer) -> ChangeList<ClassicGroup> {
    let Some(group) = group else {
        let mut out = ChangeList::new(context.group);
        out.end_timer(timer);
        return out;
    };
    let mut draft = Draft::new(context, group);
    draft.end_timer(timer.clone());
    match timer {
        Timer::Session(id) => expire::session(&mut draft, &id),
        Timer::Join => expire::join(&mut draft),
        Timer::Sync => expire::sync(&mut draft),
    }
    draft.finish()
}

/// Restarts the members' sessions after the group was loaded.
pub(super) fn begin(context: DecisionContext<'_>, group: &ClassicGroup) -> ChangeList<ClassicGroup> {
    let mut draft = Draft::new(context, group);
    for member in group.members() {
        draft.extend_session(member);
    }
    if group.members().len() > context.settings.classic_size_max {
        draft.prepare_rebalance("it has more members than group.max.size allows");
    }
    draft.finish()
}

/// Deletes a group: writes its tombstone and cancels its timers. Waiting members must rejoin.
#[must_use]
pub fn end(group_id: &Arc<str>, group: &ClassicGroup) -> ChangeList<ClassicGroup> {
    let mut out = ChangeList::new(group_id);
    out.record(Record::Classic(key(group_id), None));
    let sessions = group.members.keys().chain(&group.pending).map(|id| Timer::Session(id.clone()));
    sessions.chain([Timer::Join, Timer::Sync]).for_each(|timer| out.end_timer(timer));
    let waiting = group.members().flat_map(|member| member.joining.into_iter().chain(member.syncing));
    out.answers.extend(waiting.map(|ticket| (ticket, Err(Fault::RebalanceInProgress))));
    out
}
