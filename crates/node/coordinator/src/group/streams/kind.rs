//! A streams group among the other kinds of groups, and the checks of its offset commits.

use super::request::{Timer, VolatileChange};
use super::state::{Member, StreamsGroup};
use super::tasks::TaskId;
use super::topology::Topology;
use crate::group::command::Listing;
use crate::group::offsets::Commit;
use crate::group::{self, Change, ChangeList, Changeable, DecisionContext, Fault, GroupKind, TopicChanges, Validated};
use crate::memory::{Footprint, ID_BYTES, MEMBER_BYTES, texts_bytes};
use std::sync::Arc;

/// A commit with an older member epoch. It may name the partitions of tasks that the member has had since that epoch.
#[derive(Clone, PartialEq, Debug)]
pub struct OlderCommit {
    member: Arc<Member>,
    topology: Option<Arc<Topology>>,
    epoch: i32,
}

impl OlderCommit {
    /// Checks that the partition may be committed.
    ///
    /// # Errors
    /// STALE_MEMBER_EPOCH.
    pub fn check(&self, topic: &str, partition: i32) -> Result<(), Fault> {
        let reader = self.topology.as_ref().and_then(|topology| topology.reader(topic));
        let since = reader.and_then(|id| self.member.since.get(&TaskId { subtopology: Arc::clone(id), partition }));
        if since.is_some_and(|since| self.epoch >= *since) { Ok(()) } else { Err(stale(&self.member, self.epoch)) }
    }
}

fn stale(member: &Member, request: i32) -> Fault {
    Fault::StaleEpoch { group: member.epoch, request }
}

impl Footprint for StreamsGroup {
    fn memory_bytes(&self) -> usize {
        let topics = self.topology.iter().flat_map(|topology| topology.required_topics());
        let mut bytes = topics.map(|topic| ID_BYTES + topic.len()).sum::<usize>();
        bytes += self.topology.as_ref().map_or(0, |topology| topology.subtopologies.len() * ID_BYTES);
        for member in self.members.values() {
            let texts = [&member.id, &member.client.id, &member.process].into_iter().chain(&member.instance);
            bytes += MEMBER_BYTES + texts_bytes(texts.chain(member.tags.keys()).chain(member.tags.values()));
            bytes += member.assigned.iter().count() * ID_BYTES;
        }
        bytes
    }
}

impl GroupKind for StreamsGroup {
    fn listing(&self, id: &Arc<str>) -> Listing {
        Listing { group: Arc::clone(id), protocol_type: "streams".into(), state: self.state(), kind: "streams" }
    }

    fn has_member(&self, id: &str) -> bool {
        self.members.contains_key(id)
    }

    fn member_count(&self) -> usize {
        self.members.len()
    }

    fn subscriptions(&self) -> Option<Vec<Arc<str>>> {
        Some(self.topology.as_ref()?.read_topics().map(Arc::from).collect())
    }

    fn is_subscribed(&self, topic: &str) -> bool {
        !self.is_empty() && self.topology.as_ref().is_some_and(|topology| topology.reader(topic).is_some())
    }

    fn validate_commit(&self, commit: &Commit) -> Result<Validated, Fault> {
        let is_transactional = commit.transaction.is_some();
        if (commit.epoch < 0 && self.is_empty()) || (is_transactional && commit.is_anonymous()) {
            return Ok(Validated::All);
        }
        let member = self.member(&commit.group, &commit.who.member_id)?;
        if !is_transactional && !commit.knows_epochs {
            return Err(Fault::Unsupported);
        }
        match commit.epoch {
            epoch if epoch == member.epoch => Ok(Validated::All),
            epoch if epoch > member.epoch => Err(stale(member, epoch)),
            epoch => {
                let (member, topology) = (Arc::clone(member), self.topology.clone());
                Ok(Validated::OlderStreams(OlderCommit { member, topology, epoch }))
            }
        }
    }

    fn validate_fetch(&self, id: &Arc<str>, member: Option<&str>, epoch: i32) -> Result<(), Fault> {
        if member.is_none() && epoch < 0 {
            return Ok(());
        }
        let member = self.member(id, member.unwrap_or_default())?;
        if member.epoch == epoch { Ok(()) } else { Err(stale(member, epoch)) }
    }

    fn begin(&self, context: DecisionContext<'_>) -> Vec<Change> {
        super::decide::begin(context, self)
    }

    fn end(&self, id: &Arc<str>) -> Vec<Change> {
        let mut out = ChangeList::<StreamsGroup>::new(id);
        out.no_group();
        out.end_timer(Timer::InitialDelay);
        out.changes
    }

    fn on_topics(&mut self, changes: &TopicChanges<'_>) {
        let is_affected = |topology: &Topology| topology.required_topics().iter().any(|name| changes.is_changed(name));
        if self.volatile.layout.is_some() && self.topology.as_deref().is_some_and(is_affected) {
            self.volatile.layout = None;
        }
    }
}

impl Changeable for StreamsGroup {
    type Timer = Timer;
    type VolatileChange = VolatileChange;

    fn timer(group: Arc<str>, timer: Timer) -> group::Timer {
        group::Timer::Streams(group, timer)
    }

    fn volatile(group: Arc<str>, change: VolatileChange) -> Change {
        Change::Streams(group, change)
    }
}
