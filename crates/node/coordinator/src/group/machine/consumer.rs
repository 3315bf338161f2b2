//! Routes commands and records to KIP-848 groups.

use super::Groups;
use crate::group::classic;
use crate::group::consumer::{self, ConsumerGroup, Description, Standing};
use crate::group::{Answer, Fault, Found, Record};
use crate::machine::{Decision, Now, Ticket};
use std::sync::Arc;

impl Groups {
    fn consumer(&self, group: &str) -> Option<&ConsumerGroup> {
        self.get(group)
    }

    /// Returns whether the command is an unchanged heartbeat to an unchanged group, which most likely writes no record.
    pub(super) fn is_light_consumer(&self, command: &consumer::Command) -> bool {
        match command {
            consumer::Command::Heartbeat(beat) => {
                beat.is_news_free() && self.consumer(&beat.group).is_some_and(ConsumerGroup::is_at_rest)
            }
            consumer::Command::Resolved(_) => false,
        }
    }

    /// Decides a ConsumerGroupHeartbeat or the result of its pattern look-up.
    pub(super) fn decide_consumer(&self, command: consumer::Command, ticket: Ticket, now: Now) -> Decision<Groups> {
        let group_id = command.group().clone();
        let context = self.context(&group_id, now);
        let mut decision = Decision::default();
        let upgraded;
        let found = match self.classic(&group_id).filter(|_| command.creates()) {
            None => self.find(&group_id),
            Some(group) if group.is_empty() => {
                decision = classic::end(&group_id, group).into();
                Found::Nothing
            }
            Some(group) => match consumer::upgrade(context, group) {
                Ok((made, changes)) => {
                    upgraded = made;
                    decision = classic::end(&group_id, group).into();
                    decision.changes.extend(changes);
                    Found::Group(&upgraded)
                }
                Err(fault) => return Decision::answer(ticket, Err(fault)),
            },
        };
        let (changes, answer) = consumer::decide(context, found, command);
        if answer.is_err() {
            decision = Decision::default();
        }
        decision.changes.extend(changes);
        decision.answers.push((ticket, answer.map(Answer::Consumer)));
        decision
    }

    /// JoinGroup, SyncGroup, Heartbeat and LeaveGroup of classic members of a KIP-848 group.
    pub(super) fn decide_classic_member(
        &self,
        group: &ConsumerGroup,
        command: classic::Command,
        ticket: Ticket,
        now: Now,
    ) -> Decision<Groups> {
        let group_id = command.group().clone();
        let (changes, answer) = consumer::decide_classic(self.context(&group_id, now), group, command);
        Decision { changes, answers: vec![(ticket, answer.map(Answer::Classic))] }
    }

    /// Decides an expired timer of a KIP-848 group.
    pub(super) fn consumer_due(&self, group_id: &Arc<str>, timer: consumer::Timer, now: Now) -> Decision<Groups> {
        let changes = consumer::due(self.context(group_id, now), self.consumer(group_id), timer);
        Decision { changes, answers: Vec::new() }
    }

    /// ConsumerGroupDescribe.
    pub(super) fn describe_consumer(&self, groups: &[Arc<str>]) -> Answer {
        let default = self.settings.consumer.assignors.first().map_or("", String::as_str);
        let describe = |group_id: &Arc<str>| match self.find::<ConsumerGroup>(group_id) {
            Found::Group(group) => group.describe(group_id, default),
            Found::OtherKind => Description::refused(group_id, Fault::NotConsumerGroup(group_id.clone())),
            Found::Nothing => Description::refused(group_id, Fault::GroupNotFound(group_id.clone())),
        };
        Answer::DescribedConsumer(groups.iter().map(describe).collect())
    }

    /// Replays a record of a KIP-848 group. A record with a value creates the group, and replaces a classic group that
    /// only has offsets. A tombstone creates nothing.
    pub(super) fn replay_consumer(&mut self, record: &Record<'_>) {
        let Some((group_id, states)) = consumer::group_of(record) else { return };
        if !states && self.consumer(group_id).is_none() {
            return;
        }
        if self.get_or_replace::<ConsumerGroup>(group_id).replay(record) == Standing::Gone {
            self.groups.remove(group_id);
        }
    }
}

#[cfg(test)]
impl Groups {
    /// The counts of each KIP-848 group agree with its members.
    pub(in crate::group) fn check_consumer(&self) {
        self.groups.keys().filter_map(|id| self.consumer(id)).for_each(ConsumerGroup::check);
    }

    /// A group that there is.
    pub(in crate::group) fn consumer_for_test(&self, group: &str) -> ConsumerGroup {
        self.consumer(group).unwrap().clone()
    }

    /// Returns the KIP-848 groups without their volatile state.
    pub(in crate::group) fn written(&self) -> Vec<(Arc<str>, ConsumerGroup)> {
        self.groups.keys().filter_map(|id| Some((id.clone(), self.consumer(id)?.written()))).collect()
    }
}
