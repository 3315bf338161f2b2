//! Routes commands and records to share groups.

use super::Groups;
use crate::group::consumer::Standing;
use crate::group::share::{self, Command, ShareGroup};
use crate::group::{Answer, Change, ChangeList, Fault, Found, Record};
use crate::machine::{Decision, Now, Ticket};
use std::sync::Arc;

impl Groups {
    /// Returns whether the command is a heartbeat that most likely writes no record.
    pub(super) fn is_light_share(&self, id: &str, command: &Command) -> bool {
        let Command::Heartbeat(beat) = command else { return false };
        let is_plain = beat.epoch > 0 && beat.topics.is_none();
        is_plain && self.get::<ShareGroup>(id).is_some_and(|group| group.is_steady(&beat.member))
    }

    /// Decides a command of the share group APIs.
    pub(super) fn decide_share(&self, id: &Arc<str>, command: Command, ticket: Ticket, now: Now) -> Decision<Groups> {
        let mut out = ChangeList::new(id);
        let answer = self.answer_share(id, command, now, &mut out);
        out.answers.push((ticket, answer));
        out.into()
    }

    fn answer_share(
        &self,
        id: &Arc<str>,
        command: Command,
        now: Now,
        out: &mut ChangeList<ShareGroup>,
    ) -> Result<Answer, Fault> {
        let context = self.context(id, now);
        let answer = match command {
            Command::Heartbeat(beat) => {
                share::Answer::Heartbeat(Box::new(share::heartbeat(context, self.find(id), &beat, out)?))
            }
            Command::Describe => share::Answer::Described(self.share(id)?.describe()),
            Command::ListPartitions => {
                share::Answer::Partitions(self.get(id).map(ShareGroup::initialized).cloned().unwrap_or_default())
            }
            Command::Alter { starts, stored_epoch } => {
                let fresh = ShareGroup::default();
                let group = if self.any(id).is_some() { self.share(id)? } else { &fresh };
                share::Answer::Planned(share::alter(context, group, starts, stored_epoch, out)?)
            }
            Command::DeleteOffsets(topics) => {
                share::Answer::Planned(share::delete_offsets(context, self.share(id)?, &topics, out)?)
            }
            Command::Finish(outcome) => {
                share::finish(context, self.share(id)?, &outcome, out)?;
                return Ok(Answer::Done);
            }
        };
        Ok(Answer::Share(answer))
    }

    fn share(&self, id: &Arc<str>) -> Result<&ShareGroup, Fault> {
        match self.find(id) {
            Found::Group(group) => Ok(group),
            Found::OtherKind => Err(Fault::NotShareGroup(id.clone())),
            Found::Nothing => Err(Fault::GroupNotFound(id.clone())),
        }
    }

    /// Answers DeleteGroups with a plan if the group has state in share coordinators. The broker carries out the plan
    /// and repeats the command.
    pub(super) fn delete_share_state(&self, id: &Arc<str>, ticket: Ticket, now: Now) -> Option<Decision<Groups>> {
        let group = self.get::<ShareGroup>(id).filter(|group| group.has_state())?;
        let mut out = ChangeList::new(id);
        let plan = share::delete_state(self.context(id, now), group, &mut out);
        out.answers.push((ticket, plan.map(|plan| Answer::Share(share::Answer::Planned(plan)))));
        Some(out.into())
    }

    /// Decides an expired timer of a share group.
    pub(super) fn share_due(&self, id: &Arc<str>, timer: &share::Timer, now: Now) -> Decision<Groups> {
        let mut out = ChangeList::new(id);
        share::expire(self.context(id, now), self.get(id).unwrap_or(&ShareGroup::default()), timer, &mut out);
        out.into()
    }

    /// Returns the records that remove deleted topics from all share groups.
    pub(super) fn forget_shared_topics(&self, now: Now) -> Vec<Change> {
        let of_group = |id: &Arc<str>| {
            let mut out = ChangeList::new(id);
            share::forget_deleted_topics(self.context(id, now), self.get(id)?, &mut out);
            Some(out.changes)
        };
        self.groups.keys().filter_map(of_group).flatten().collect()
    }

    /// Replays a record of a share group. A record with a value creates the group; a tombstone creates nothing.
    pub(super) fn replay_share(&mut self, record: &Record<'_>) {
        let Some((id, has_value)) = share::group_of(record) else { return };
        if !has_value && self.get::<ShareGroup>(id).is_none() {
            return;
        }
        if self.get_or_replace::<ShareGroup>(id).replay(record) == Standing::Gone {
            self.groups.remove(id);
        }
    }
}
