//! Routes commands and records to streams groups.

use super::Groups;
use crate::group::streams::{self, Heartbeat, StreamsGroup};
use crate::group::{Answer, Fault, Found, GroupKind, Record};
use crate::machine::{Decision, Now, Ticket};
use ottla_host::planted::{self, Bug};
use std::sync::Arc;

impl Groups {
    /// Returns whether the command is an unchanged heartbeat to an unchanged group, which most likely writes no record.
    pub(super) fn is_light_streams(&self, beat: &Heartbeat) -> bool {
        beat.is_news_free() && self.get::<StreamsGroup>(&beat.group).is_some_and(|group| group.is_at_rest(&beat.member))
    }

    /// Decides a StreamsGroupHeartbeat. A member that joins converts an empty classic group, whose offsets stay.
    pub(super) fn decide_streams(&self, beat: &Heartbeat, ticket: Ticket, now: Now) -> Decision<Groups> {
        let (mut changes, found) = match self.classic(&beat.group).filter(|_| beat.joins()) {
            None => (Vec::new(), self.find(&beat.group)),
            Some(classic) if classic.is_empty() => (classic.end(&beat.group), Found::Nothing),
            Some(classic) => {
                let fault =
                    Fault::ClassicMembersRemain { group: Arc::clone(&beat.group), count: classic.member_count() };
                return Decision::answer(ticket, Err(fault));
            }
        };
        if !changes.is_empty() && planted::active(Bug::LostOffsets) {
            changes.extend(self.end_offsets(&beat.group));
        }
        match streams::decide(self.context(&beat.group, now), found, beat) {
            Ok((own, answer)) => {
                changes.extend(own);
                Decision { changes, answers: vec![(ticket, Ok(Answer::Streams(Box::new(answer))))] }
            }
            Err(fault) => Decision::answer(ticket, Err(fault)),
        }
    }

    /// Decides an expired timer of a streams group.
    pub(super) fn streams_due(&self, id: &Arc<str>, timer: &streams::Timer, now: Now) -> Decision<Groups> {
        Decision { changes: streams::due(self.context(id, now), self.get(id), timer), answers: Vec::new() }
    }

    /// StreamsGroupDescribe.
    pub(super) fn describe_streams(&self, ids: &[Arc<str>]) -> Answer {
        let describe = |id: &Arc<str>| match self.find::<StreamsGroup>(id) {
            Found::Group(group) => Ok(group.describe(&self.image)),
            Found::OtherKind => Err(Fault::NotStreamsGroup(Arc::clone(id))),
            Found::Nothing => Err(Fault::GroupNotFound(Arc::clone(id))),
        };
        Answer::DescribedStreams(ids.iter().map(describe).collect())
    }

    /// Replays a record of a streams group. A record with a value creates the group, and a tombstone creates nothing.
    pub(super) fn replay_streams(&mut self, record: &Record<'_>) {
        let Some((id, has_value)) = streams::group_of(record) else { return };
        if !has_value && self.get::<StreamsGroup>(id).is_none() {
            return;
        }
        if matches!(record, Record::Streams(_, None)) {
            self.groups.remove(id);
        } else {
            self.get_or_replace::<StreamsGroup>(id).replay(record);
        }
    }
}
