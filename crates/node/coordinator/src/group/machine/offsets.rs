//! Routes offset commands and records, and removes expired offsets.

use super::Groups;
use crate::group::classic::ClassicGroup;
use crate::group::offsets::{self, Command, Commit};
use crate::group::timers::Timer;
use crate::group::{Answer, Change, Fault, classic};
use crate::machine::{Decision, Now, Origin, Refused, Ticket};
use ottla_host::Monotonic;
use ottla_messages::records::group::{OffsetCommitKey, OffsetCommitValue};
use ottla_metadata::image::TopicChange;
use ottla_metadata::internal::OFFSETS;
use ottla_metadata::{Image, Topic};
use std::sync::Arc;
use std::time::Duration;

/// Delay between a metadata change and the check for deleted topics, so that a burst of changes causes one check.
const TOPICS_AFTER: Duration = Duration::from_millis(100);
/// Most groups that one expiry pass visits, and most offsets that it deletes.
const LOOK_MAX: (usize, usize) = (1000, 1000);
/// Pause between two expiry passes, in which other commands run.
const LOOK_PAUSE: Duration = Duration::from_millis(1);

impl Groups {
    /// OffsetCommit, OffsetFetch, OffsetDelete.
    pub(super) fn decide_offsets(&self, command: &Command, ticket: Ticket, now: Now) -> Decision<Groups> {
        let group = self.any(command.group());
        let decided = match command {
            Command::Claim(_, producer) => {
                let claim = self.claims.claim(*producer, now.monotonic);
                Ok((vec![Change::Claim(*producer, claim)], offsets::Answer::Claimed(claim)))
            }
            Command::Commit(commit) if !self.has_claim(commit) || self.is_late(commit) => {
                Err(Refused::Unavailable.into())
            }
            Command::Commit(commit) if commit.is_copied() => {
                offsets::commit_copied(&self.settings, &self.image, group, commit, now)
            }
            Command::Commit(commit) => {
                offsets::commit(&self.settings, group, commit, now).map(|(mut changes, answer)| {
                    changes.extend(self.heard_of(commit, now));
                    (changes, answer)
                })
            }
            Command::Fetch(fetch) => {
                offsets::fetch(&self.image, &self.offsets, group, fetch).map(|answer| (Vec::new(), answer))
            }
            Command::HasTransactions(group) => {
                Ok((Vec::new(), offsets::Answer::HasTransactions(self.offsets.has_transactional(group))))
            }
            // No topic has the empty name.
            Command::Barrier(_) => Ok((vec![offsets::tombstone("", "", 0)], offsets::Answer::Barrier)),
            Command::Delete(delete) => offsets::delete(&self.offsets, group, delete),
        };
        let (mut changes, answer) = match decided {
            Ok((changes, answer)) => (changes, Ok(Answer::Offsets(answer))),
            Err(fault) => (Vec::new(), Err(fault)),
        };
        if let Command::Commit(commit) = command {
            changes.extend(self.arrived(commit));
        }
        Decision { changes, answers: vec![(ticket, answer)] }
    }

    /// Whether the transaction that offsets belong to, if any, has not ended since it was verified.
    fn has_claim(&self, commit: &Commit) -> bool {
        commit.transaction.is_none_or(|one| self.claims.holds(one.producer_id, one.claim))
    }

    /// Whether the commit was delayed, and the client has repeated it by a later connection.
    fn is_late(&self, commit: &Commit) -> bool {
        commit.transaction.is_some_and(|one| self.connections.is_late(&one))
    }

    /// The change that remembers the connection of a commit in the ongoing transaction.
    fn arrived(&self, commit: &Commit) -> Option<Change> {
        let transaction = commit.transaction.filter(|_| self.has_claim(commit))?;
        self.connections.is_news(&transaction).then_some(Change::Arrived(transaction))
    }

    /// Extends the session of a classic member that commits.
    fn heard_of(&self, commit: &Commit, now: Now) -> Option<Change> {
        let group = self.classic(&commit.group)?;
        let (timer, deadline) = classic::session(self.context(&commit.group, now), group, &commit.who.member_id)?;
        Some(Change::Timer(Timer::Classic(commit.group.clone(), timer), Some(deadline)))
    }

    /// Returns the tombstones for the offsets of a deleted group.
    pub(super) fn end_offsets(&self, group: &str) -> Vec<Change> {
        offsets::tombstones(&self.offsets, group)
    }

    /// Deletes expired offsets, starting at the group `from`, and groups that have neither members nor offsets left.
    pub(super) fn offsets_due(&self, from: Option<Arc<str>>, now: Now) -> Decision<Groups> {
        let mut changes = vec![Change::Timer(Timer::Offsets(from.clone()), None)];
        let mut next = None;
        let (groups_max, offsets_max) = LOOK_MAX;
        let first: Arc<str> = from.unwrap_or_default();
        for (at, (id, group)) in self.groups.range(first..).enumerate() {
            if at == groups_max || changes.len() > offsets_max {
                next = Some(id.clone());
                break;
            }
            let expired = offsets::expire(&self.settings.offsets, &self.offsets, (id, &**group), now.expiry_time());
            changes.extend(expired.changes);
            if expired.is_all && group.is_disposable() && !self.awaits_first_commit(id, now) {
                changes.extend(group.end(id));
            }
        }
        let again = if next.is_some() { LOOK_PAUSE } else { self.settings.offsets.check_interval };
        changes.push(Change::Timer(Timer::Offsets(next), Some(now.monotonic + again)));
        Decision { changes, answers: Vec::new() }
    }

    /// Deletes the offsets of deleted topics, and removes the topics from share groups.
    pub(super) fn topics_due(&self, now: Now) -> Decision<Groups> {
        let mut changes = vec![Change::Timer(Timer::Topics, None)];
        // An image without `__consumer_offsets` is incomplete, so a missing topic does not prove a deletion.
        if self.image.topic(OFFSETS.name).is_some() {
            changes.extend(offsets::outdated(&self.offsets, &self.image));
            changes.extend(self.forget_shared_topics(now));
        }
        Decision { changes, answers: Vec::new() }
    }

    /// Schedules the check for deleted topics, if `next` can change its result and it is not scheduled already.
    pub(super) fn plan_topics(&self, next: &Image, now: Now) -> Option<Change> {
        let is_known = |topic: &Topic| *topic.name == *OFFSETS.name || self.offsets.has_topic(&topic.name);
        let matters = |change: &TopicChange<'_>| change.deleted().is_some() || change.created().is_some_and(is_known);
        let is_due = !self.has_followed || next.topic_changes(&self.image).iter().any(matters);
        let deadline = now.monotonic + TOPICS_AFTER;
        (is_due && !self.timers.is_set(&Timer::Topics)).then_some(Change::Timer(Timer::Topics, Some(deadline)))
    }

    /// The looks begin.
    pub(super) fn begin_offsets(&self, now: Now) -> Vec<Change> {
        let first: Monotonic = now.monotonic + self.settings.offsets.check_interval;
        vec![Change::Timer(Timer::Offsets(None), Some(first))]
    }

    /// Replays an offset record. A commit for an unknown group creates a group that only has offsets.
    pub(super) fn replay_offset(
        &mut self,
        key: &OffsetCommitKey<'_>,
        value: Option<&OffsetCommitValue<'_>>,
        origin: Origin,
    ) {
        let id: Arc<str> = match self.groups.get_key_value(&*key.group) {
            Some((id, _)) => id.clone(),
            None => {
                let id: Arc<str> = key.group.as_ref().into();
                if value.is_some() {
                    self.groups.insert(id.clone(), Box::new(ClassicGroup::new(None)));
                }
                id
            }
        };
        self.offsets.replay(&id, key, value, origin);
    }

    /// Deletes a group without members, and its offsets.
    pub(super) fn delete(&self, id: &Arc<str>, ticket: Ticket) -> Decision<Groups> {
        let answer = match self.groups.get(id) {
            None => Err(Fault::GroupNotFound(id.clone())),
            Some(group) if !group.is_empty() => Err(Fault::NonEmptyGroup(id.clone())),
            Some(group) => {
                let mut changes = self.end_offsets(id);
                changes.extend(group.end(id));
                return Decision { changes, answers: vec![(ticket, Ok(Answer::Done))] };
            }
        };
        Decision::answer(ticket, answer)
    }
}
