//! Routes commands and records to classic groups.

use super::Groups;
use crate::group::classic::{self, ClassicGroup};
use crate::group::consumer::ConsumerGroup;
use crate::group::{Answer, Change, Fault, Found};
use crate::machine::{Decision, Now, Ticket};
use ottla_messages::records::group::{GroupMetadataKey, GroupMetadataValue};
use std::sync::Arc;

impl Groups {
    /// Whether it is a heartbeat of a classic group's member: nothing is written for it.
    pub(super) fn is_light_classic(&self, command: &classic::Command) -> bool {
        matches!(command, classic::Command::Heartbeat(beat) if self.classic(&beat.group).is_some())
    }

    /// JoinGroup, SyncGroup, Heartbeat, LeaveGroup.
    pub(super) fn decide_classic(&self, command: classic::Command, ticket: Ticket, now: Now) -> Decision<Groups> {
        let group_id = command.group().clone();
        let context = self.context(&group_id, now);
        let is_join = matches!(command, classic::Command::Join(_));
        if let classic::Command::Join(join) = &command
            && let Err(fault) = classic::validate_join(context, join)
        {
            return Decision::answer(ticket, Err(fault));
        }
        let other = match (self.any(&group_id), self.classic(&group_id)) {
            (Some(other), None) => other,
            (_, group) => return classic::decide(context, group, command, ticket).into(),
        };
        if let Some(group) = self.get::<ConsumerGroup>(&group_id).filter(|group| !group.is_empty()) {
            return self.decide_classic_member(group, command, ticket, now);
        }
        if is_join && !other.is_disposable() {
            return Decision::answer(ticket, Err(Fault::InconsistentProtocol));
        }
        let mut out = classic::decide(context, None, command, ticket);
        if out.changes.iter().any(|change| matches!(change, Change::Classic(..))) {
            out.changes.splice(0..0, other.end(&group_id));
        }
        out.into()
    }

    /// Decides an expired timer of a classic group.
    pub(super) fn classic_due(&self, group_id: &Arc<str>, timer: classic::Timer, now: Now) -> Decision<Groups> {
        classic::due(self.context(group_id, now), self.classic(group_id), timer).into()
    }

    /// DescribeGroups.
    pub(super) fn describe_classic(&self, groups: &[Arc<str>]) -> Answer {
        let describe = |group_id: &Arc<str>| match self.find::<ClassicGroup>(group_id) {
            Found::Group(group) => Ok(group.describe()),
            Found::OtherKind => Err(Fault::NotClassic(group_id.clone())),
            Found::Nothing => Err(Fault::GroupNotFound(group_id.clone())),
        };
        Answer::DescribedClassic(groups.iter().map(describe).collect())
    }

    /// Replays a record that this coordinator has just decided. The volatile change of the same decision carries the
    /// full state.
    pub(super) fn replay_classic(&mut self, key: &GroupMetadataKey<'_>, value: Option<&GroupMetadataValue<'_>>) {
        match value {
            None => {
                if self.classic(&key.group).is_some() {
                    self.groups.remove(&*key.group);
                }
            }
            Some(_) if self.classic(&key.group).is_some() => {}
            Some(value) => self.load_classic(key, value),
        }
    }

    /// Loads a classic group from a record in the log.
    pub(super) fn load_classic(&mut self, key: &GroupMetadataKey<'_>, value: &GroupMetadataValue<'_>) {
        self.groups.insert(Arc::from(&*key.group), Box::new(ClassicGroup::load(value)));
    }

    /// A classic group by its id.
    pub(in crate::group) fn classic(&self, group_id: &str) -> Option<&ClassicGroup> {
        self.get(group_id)
    }
}
