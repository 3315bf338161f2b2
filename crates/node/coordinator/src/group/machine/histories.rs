//! Stores the text in which the broker sums up how each group reads, so that the next coordinator continues it.
//!
//! The record has a kind of its own in `__consumer_offsets`. Apache Kafka and earlier releases skip kinds that they do not know.

use super::Groups;
use crate::group::share::ShareGroup;
use crate::group::{Answer, Change};
use crate::machine::{Decision, Now, Stored, Ticket};
use ottla_metadata::reading::GroupHistory;
use ottla_wire::Uuid;
use std::sync::Arc;

/// The key is this kind and the id of the group. Kafka counts its kinds up from 0.
const KIND: [u8; 2] = *b"OT";
/// The value is this version and the text.
const VERSION: [u8; 2] = [0, 0];

/// Where a group reads.
#[derive(Debug)]
pub struct GroupReading {
    /// Its id.
    pub group: Arc<str>,
    /// See [`GroupKind::subscriptions`](crate::group::GroupKind::subscriptions).
    pub subscriptions: Option<Vec<Arc<str>>>,
    /// Topic, partition and committed offset.
    pub offsets: Vec<(Arc<str>, i32, i64)>,
    /// The partitions for which a share group has state.
    pub shared: Vec<(Uuid, i32)>,
    /// Its stored history. The text is empty if the group was loaded without one, and None if it was created since.
    pub history: Option<Arc<str>>,
}

impl Groups {
    /// Returns where each group reads.
    #[must_use]
    pub fn readings(&self) -> Vec<GroupReading> {
        let reading = |id: &Arc<str>| {
            let shared = self.get::<ShareGroup>(id).into_iter().flat_map(|group| group.initialized().iter());
            GroupReading {
                group: id.clone(),
                subscriptions: self.subscriptions(id),
                offsets: self
                    .offsets
                    .of_group(id)
                    .map(|(topic, index, it)| (topic.clone(), index, it.offset))
                    .collect(),
                shared: shared.flat_map(|(topic, list)| list.iter().map(|index| (*topic, *index))).collect(),
                history: self.histories.get(id).cloned(),
            }
        };
        self.groups.keys().map(reading).collect()
    }

    /// Returns the topics to which the members of a group subscribe, if they are known.
    #[must_use]
    pub fn subscriptions(&self, group: &str) -> Option<Vec<Arc<str>>> {
        self.any(group).and_then(|group| if group.is_empty() { Some(Vec::new()) } else { group.subscriptions() })
    }

    /// Returns the groups that have ended, and whose history is still stored.
    pub fn ended_with_history(&self) -> impl Iterator<Item = &Arc<str>> {
        self.histories.keys().filter(|id| !self.groups.contains_key(*id))
    }

    /// A crash loop that has never committed has neither members nor offsets between two runs. Expiry leaves such a group to a
    /// later pass, because its history would end with it.
    pub(super) fn awaits_first_commit(&self, group: &str, now: Now) -> bool {
        let history = self.histories.get(group).and_then(|text| text.parse::<GroupHistory>().ok());
        history.is_some_and(|history| history.awaits_first_commit(now.wall.0))
    }

    pub(super) fn store_history(&self, group: Arc<str>, text: Option<Arc<str>>, ticket: Ticket) -> Decision<Groups> {
        let text = text.filter(|_| self.groups.contains_key(&group));
        Decision { changes: vec![Change::History(group, text)], answers: vec![(ticket, Ok(Answer::Done))] }
    }

    pub(super) fn replay_history(&mut self, group: Arc<str>, text: Option<Arc<str>>) {
        match text {
            Some(text) => self.histories.insert(group, text),
            None => self.histories.remove(&group),
        };
    }

    pub(super) fn mark_missing_histories(&mut self) {
        for id in self.groups.keys() {
            self.histories.entry(id.clone()).or_default();
        }
    }

    /// Loads a record of this kind. A history only advises, so one that cannot be read counts as absent.
    pub(super) fn load_history(&mut self, key: &[u8], value: Option<&[u8]>) {
        if let Some(group) = key.strip_prefix(&KIND).and_then(|id| str::from_utf8(id).ok()) {
            let text = value.and_then(|value| str::from_utf8(value.strip_prefix(&VERSION)?).ok());
            self.replay_history(group.into(), text.map(Arc::from));
        }
    }
}

pub(super) fn encode(group: &str, text: Option<&str>) -> Stored {
    ([&KIND, group.as_bytes()].concat(), text.map(|text| [&VERSION, text.as_bytes()].concat()))
}
