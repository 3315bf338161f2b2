//! A state of a backup: how far each partition is copied, which packs count, and the last complete point.

use super::clock::ClockStep;
use super::pack::{History, Pack};
use super::role::Role;
use crate::settings::RETENTION_MS;
use ottla_host::CollectTree;
use ottla_host::planted::{self, Bug};
use ottla_metadata::own_names::is_own_topic;
use ottla_mirror::inventory::Inventory;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The incidents that a state keeps.
const INCIDENTS_MAX: usize = 100;

/// All that a writer needs to go on. The packs of the newest state serve every point that is kept.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct State {
    /// States count from 1, without a gap.
    pub(crate) number: u64,
    /// It rises between two of `clock_steps`, so that states can be searched by time.
    pub(crate) time_ms: i64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) clock_steps: Vec<ClockStep>,
    /// The last state that was encrypted for each key pair.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) key_uses: BTreeMap<String, u64>,
    /// The first state whose point is still whole.
    pub(crate) oldest: u64,
    /// When the first point that is kept was complete.
    pub(crate) oldest_ms: i64,
    /// None until a writer has named one; negative for no limit.
    pub(crate) retention_ms: Option<i64>,
    /// The regular expressions that select the topics; None for all.
    pub(crate) selection: Option<String>,
    /// Whether a continuous writer has used the backup. From then on, a single run changes neither of the two rules above.
    #[serde(default)]
    pub(crate) is_continuous: bool,
    pub(crate) last_history: History,
    pub(crate) copies: BTreeMap<String, TopicCopy>,
    pub(crate) packs: Vec<Pack>,
    /// The names of packs without a readable index, each with the last history that it may hold.
    pub(crate) damaged: BTreeMap<String, History>,
    /// The histories that only earlier points have, each with the last state that has such a point.
    pub(crate) retired: BTreeMap<History, u64>,
    pub(crate) deleted: Vec<DeletedTopic>,
    pub(crate) incidents: Vec<Incident>,
    /// When all packs were last searched for records that no point needs.
    pub(crate) reviewed_ms: i64,
    pub(crate) point: Option<Point>,
}

/// The copy of a topic.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct TopicCopy {
    pub(crate) id: String,
    pub(crate) cursors: Vec<Cursor>,
}

/// The copy of a partition. The packs cover `start..end` of its history without a gap.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(crate) struct Cursor {
    pub(crate) history: History,
    pub(crate) start: i64,
    pub(crate) end: i64,
    /// The batch before `end`.
    pub(crate) last: Option<Fingerprint>,
    /// The leader epoch in which the source has last shown that it continues this history.
    pub(crate) checked_epoch: Option<i32>,
    pub(crate) role: Option<Role>,
    pub(crate) bytes: u64,
    /// None until the history has reached the end of its partition once.
    pub(crate) base: Option<Base>,
}

/// The first whole copy in a history.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Base {
    pub(crate) bytes: u64,
    pub(crate) time_ms: i64,
}

/// What tells a batch from another one at its offset.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Fingerprint {
    pub(crate) epoch: i32,
    /// None if compaction has rewritten the batch.
    pub(crate) crc: Option<u32>,
}

/// A cluster as a restore brings it back. It has everything that was committed before `began_ms`, apart from `lacks`.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Point {
    pub(crate) began_ms: i64,
    pub(crate) completed_ms: i64,
    /// If positions of groups or connectors come from an earlier point: when that point began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) held_since_ms: Option<i64>,
    /// The id of `__consumer_offsets`, which tells the cluster from a new one with the same cluster id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) offsets_topic_id: Option<String>,
    pub(crate) topics: BTreeMap<String, SavedTopic>,
    /// The offsets of the commit markers that a restore turns into aborts, because the spans may have their transactions in part.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) withdrawn: BTreeMap<History, BTreeSet<i64>>,
    pub(crate) inventory: Inventory,
    /// A sentence for each thing that could not be read, and is missing or older.
    pub(crate) lacks: Vec<String>,
    /// A sentence for each thing that a restore has to mention.
    pub(crate) notes: Vec<String>,
}

/// A topic in a point.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct SavedTopic {
    pub(crate) id: String,
    pub(crate) replicas: usize,
    pub(crate) role: Role,
    pub(crate) spans: Vec<Span>,
}

/// A partition in a point. `start ≤ copied ≤ end`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Span {
    pub(crate) history: History,
    pub(crate) start: i64,
    /// The end of the last batch. Compaction may have left no batch from here to `end`.
    pub(crate) copied: i64,
    pub(crate) end: i64,
    /// No batch has a higher leader epoch.
    pub(crate) epoch: i32,
    /// If the partition could not be read for this point: when its copy was last current.
    pub(crate) behind_since_ms: Option<i64>,
}

/// A topic that earlier points have.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DeletedTopic {
    /// Its name, which another topic may have by now.
    pub name: String,
    /// When the last point with it was complete.
    pub last_point_ms: i64,
    /// When a point first lacked it.
    pub missed_ms: i64,
    pub(crate) id: String,
    /// The last state whose point has it.
    pub(crate) last_state: u64,
}

/// A break in the copy: records that were missed, a source that has lost some, or a damaged object.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Incident {
    /// When it was noticed.
    pub time_ms: i64,
    /// What has happened.
    pub sentence: String,
}

impl Point {
    /// Returns the time before which all commits of groups and connectors are in this point.
    pub(crate) fn positions_ms(&self) -> i64 {
        self.held_since_ms.unwrap_or(self.began_ms)
    }

    pub(crate) fn spans(&self) -> impl Iterator<Item = &Span> {
        self.topics.values().flat_map(|topic| &topic.spans)
    }

    /// Returns false if each topic is empty or belongs to one of our servers. A new cluster has such topics by itself.
    pub(crate) fn has_own_records(&self) -> bool {
        self.topics.iter().any(|(name, it)| it.role == Role::Records && it.offsets() > 0 && !is_own_topic(name))
    }
}

impl SavedTopic {
    /// Returns the offsets from the starts of its partitions to their ends.
    pub(crate) fn offsets(&self) -> i64 {
        self.spans.iter().map(|span| span.end - span.start).fold(0, i64::saturating_add)
    }
}

impl TopicCopy {
    pub(crate) fn role(&self) -> Role {
        self.cursors.iter().filter_map(|cursor| cursor.role).max().unwrap_or_default()
    }
}

impl State {
    /// Returns the retention, or None if nothing is ever deleted.
    pub(crate) fn kept_ms(&self) -> Option<i64> {
        Some(self.retention_ms.unwrap_or(RETENTION_MS)).filter(|ms| *ms >= 0)
    }

    /// Returns a cursor that has copied nothing.
    pub(crate) fn new_cursor(&mut self) -> Cursor {
        self.last_history.0 += 1;
        Cursor { history: self.last_history, ..Cursor::default() }
    }

    pub(crate) fn record(&mut self, time_ms: i64, sentence: String) {
        tracing::warn!("backup: {sentence}");
        self.incidents.drain(..(self.incidents.len() + 1).saturating_sub(INCIDENTS_MAX));
        self.incidents.push(Incident { time_ms, sentence });
    }

    pub(crate) fn remove_pack(&mut self, pack: &Pack) {
        self.damaged.remove(&pack.id.to_string());
        self.packs.retain(|other| other.id != pack.id);
    }

    /// Replaces the point. `number` is still that of the last state with the former one.
    pub(crate) fn publish(&mut self, point: Point) {
        let has = |name: &str, id: &str| point.topics.get(name).is_some_and(|topic| topic.id == id);
        self.deleted.retain(|topic| !has(&topic.name, &topic.id));
        if let Some(former) = &self.point {
            let kept: BTreeSet<History> = point.spans().map(|span| span.history).collect_tree();
            let ended = former.spans().filter(|span| !kept.contains(&span.history));
            self.retired.extend(ended.map(|span| (span.history, self.number)));
            let gone = former.topics.iter().filter(|(name, topic)| !has(name, &topic.id));
            self.deleted.extend(gone.map(|(name, topic)| DeletedTopic {
                name: name.clone(),
                last_point_ms: former.completed_ms,
                missed_ms: point.began_ms,
                id: topic.id.clone(),
                last_state: self.number,
            }));
        } else {
            self.oldest = self.number + 1;
            self.oldest_ms = point.completed_ms;
        }
        self.point = Some(point);
    }

    /// Gives up the points before that of `oldest`.
    pub(crate) fn expire_before(&mut self, oldest: &State) {
        self.oldest = oldest.number;
        self.oldest_ms = oldest.point.as_ref().map_or(oldest.time_ms, |point| point.completed_ms);
        self.clock_steps.retain(|step| step.number > oldest.number);
        self.retired.retain(|_, last| *last >= oldest.number);
        self.deleted.retain(|topic| topic.last_state >= oldest.number);
        self.incidents.retain(|incident| incident.time_ms >= self.oldest_ms);
    }

    /// Returns the first offset that a kept or a coming point needs of each history. The start of a history only rises, so
    /// the oldest point has the lowest.
    pub(crate) fn needs(&self, oldest: Option<&Point>) -> BTreeMap<History, i64> {
        let copied = self.copies.values().flat_map(|copy| &copy.cursors).map(|cursor| cursor.history);
        let named = self.point.iter().flat_map(Point::spans).map(|span| span.history);
        let retired = self.retired.keys().filter(|_| !planted::active(Bug::ForgottenHistory));
        let all = copied.chain(named).chain(retired.copied());
        let mut needs: BTreeMap<History, i64> = all.map(|history| (history, 0)).collect_tree();
        needs.extend(oldest.into_iter().flat_map(Point::spans).map(|span| (span.history, span.start)));
        needs
    }
}
