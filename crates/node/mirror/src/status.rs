//! The reports in the compacted topic `_ottla_mirrors`. Keys and values are JSON, and readers ignore unknown fields.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

/// The topic of the reports. It has one partition, whose leader runs the sync task.
pub const TOPIC: &str = "_ottla_mirrors";
/// The settings of that topic. Small segments keep it short, because tools read all of it.
pub const TOPIC_SETTINGS: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    ("segment.bytes", "4194304"),
    ("segment.ms", "600000"),
    ("min.cleanable.dirty.ratio", "0.1"),
];
/// The longest time between two reports of the same key.
pub const INTERVAL: Duration = Duration::from_secs(5);
/// The kind of [`Key::Copied`] for each context of the schema registry here that is in the mode IMPORT.
pub(crate) const IMPORTING: &str = "importing context";

/// The subject of a report.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Key {
    /// A [`PartitionReport`], which the partition's leader writes.
    Partition {
        /// The name of the mirror.
        mirror: String,
        /// The name of the topic.
        topic: String,
        /// The number of the partition.
        partition: i32,
    },
    /// A [`SyncReport`].
    Sync {
        /// The name of the mirror.
        mirror: String,
    },
    /// Something that the sync task has copied, and has to know again after a restart.
    Copied {
        /// The name of the mirror.
        mirror: String,
        /// What it is, such as `group` or `acl`.
        what: String,
        /// Which one it is.
        name: String,
    },
}

/// Something that keeps a mirror from copying. Both texts are full sentences.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Trouble {
    /// What has happened, and to which object.
    pub cause: String,
    /// What the operator can do.
    pub remedy: String,
}

/// What the leader of a mirror partition is doing.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PartitionState {
    /// It fetches, or retries after a trouble that may pass.
    #[default]
    Mirroring,
    /// It rests.
    Paused,
    /// It fetches the last records of a planned switch.
    Draining,
    /// It aborts the open transactions.
    Stopping,
    /// It is an ordinary partition.
    Stopped,
    /// It does not fetch until the operator acts. The report has the cause.
    Failed,
}

/// A transaction that was open when a partition was stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Aborted {
    /// The id of its producer on the source.
    pub producer_id: i64,
    /// The offset of its first record in this partition.
    pub first_offset: i64,
}

/// The state of one mirror partition, as its leader has it.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct PartitionReport {
    /// The leader's wall clock, in ms since 1970.
    pub time_ms: i64,
    /// The leader.
    pub broker: i32,
    /// The partition's leader epoch here. A report from an earlier epoch than the present one is outdated.
    pub leader_epoch: i32,
    /// What the leader is doing.
    pub state: PartitionState,
    /// The log start offset here.
    pub start_offset: i64,
    /// The high watermark here.
    pub high_watermark: i64,
    /// The source's high watermark in its last response, None before the first.
    pub source_high_watermark: Option<i64>,
    /// The source's high watermark minus ours, None while it is unknown.
    pub lag_records: Option<i64>,
    /// The age of the newest response whose high watermark is committed here, None while it is unknown.
    pub lag_ms: Option<u64>,
    /// Why the partition has failed, or why it does not advance at the moment.
    pub trouble: Option<Trouble>,
    /// The first offset that a recovery removes, if the partition has failed because the source lacks records.
    pub diverges_at: Option<i64>,
    /// The transactions that a stop has aborted.
    pub aborted: Vec<Aborted>,
}

/// The result of the sync task's last round.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct SyncReport {
    /// The broker's wall clock at the end of the round, in ms since 1970.
    pub time_ms: i64,
    /// The value of `sync.request` with which the round began.
    pub request: i64,
    /// Why the round has ended early. Without a failure, the source was reached and is the right one.
    pub failure: Option<Trouble>,
    /// What is not copied although it should be.
    pub obstacles: Vec<Obstacle>,
    /// Sentences on what is left out by design.
    pub notes: Vec<String>,
    /// What a draining topic still lacks. A switch ends only without any.
    pub lagging: Vec<Obstacle>,
    /// The groups that would not go on where they should, as last seen.
    #[serde(flatten)]
    pub positions: Positions,
    /// The number of groups with offsets in mirror topics.
    pub groups: usize,
    /// The number of the source's ACLs that exist here.
    pub acls: usize,
    /// The number of the source's quotas that exist here.
    pub quotas: usize,
    /// The number of the source's schema versions that exist here.
    pub schemas: usize,
}

/// A trouble that stands in the way of a switch.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Obstacle {
    /// The topic, if the trouble concerns only one.
    pub topic: Option<String>,
    /// What is wrong.
    #[serde(flatten)]
    pub trouble: Trouble,
}

/// The groups that would not go on where they should after a failover.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Positions {
    /// The groups that have read further here than on the source.
    pub ahead: BTreeSet<String>,
    /// The groups whose first offsets in a partition still wait for records.
    pub unplaced: BTreeSet<String>,
    /// The groups whose offsets were copied although the topics `stuck` lack records of that time.
    pub exposed: BTreeSet<String>,
    /// Those topics.
    pub stuck: BTreeSet<String>,
}

impl Positions {
    /// Returns a note on each kind of group. `list` joins their names.
    pub fn notes(&self, list: impl Fn(&BTreeSet<String>) -> String) -> Vec<String> {
        let reset = "`ottla consumer-groups --reset-offsets`";
        let mut notes = Vec::new();
        let mut note = |groups: &BTreeSet<String>, state: &str, advice: String| {
            notes.extend((!groups.is_empty()).then(|| format!("These groups {state}: {}. {advice}.", list(groups))));
        };
        note(
            &self.ahead,
            "have read further here than on the source",
            format!("They go on from there, unless {reset} sets them back"),
        );
        note(
            &self.unplaced,
            "lack offsets here, because the records of that time have not all arrived",
            format!("After a failover they begin at their auto.offset.reset, unless {reset} places them"),
        );
        let state = format!("have newer offsets than the copy of {}", listed(&self.stuck));
        note(
            &self.exposed,
            &state,
            format!("If one writes there, a failover loses that output, unless {reset} sets it back"),
        );
        notes
    }
}

impl SyncReport {
    /// Returns all notes.
    #[must_use]
    pub fn all_notes(&self) -> Vec<String> {
        [self.positions.notes(|names| listed(names)), self.notes.clone()].concat()
    }
}

impl Key {
    /// Returns the name of the mirror.
    #[must_use]
    pub fn mirror(&self) -> &str {
        match self {
            Key::Partition { mirror, .. } | Key::Sync { mirror } | Key::Copied { mirror, .. } => mirror,
        }
    }
}

impl Trouble {
    /// Returns the trouble as an obstacle of one topic.
    #[must_use]
    pub fn of_topic(self, topic: &str) -> Obstacle {
        Obstacle { topic: Some(topic.to_owned()), trouble: self }
    }

    /// Returns the trouble as an obstacle of the whole mirror.
    #[must_use]
    pub fn of_mirror(self) -> Obstacle {
        Obstacle { topic: None, trouble: self }
    }

    /// Returns a trouble of two sentences. The cause may end with an error that is a question.
    pub fn new(cause: impl Into<String>, remedy: impl Into<String>) -> Trouble {
        let mut cause = cause.into();
        if cause.ends_with("?.") {
            cause.pop();
        }
        Trouble { cause, remedy: remedy.into() }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.cause, self.remedy)
    }
}

/// Returns the bytes of a key or a report.
#[must_use]
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("keys and reports consist of numbers, texts and lists")
}

/// Returns names for a sentence: `a, b, c`, or the first of them and `and 7 more`.
pub fn listed(names: impl IntoIterator<Item = impl fmt::Display>) -> String {
    const NAMES_MAX: usize = 12;
    let mut names = names.into_iter();
    let shown: Vec<String> = names.by_ref().take(NAMES_MAX).map(|name| name.to_string()).collect();
    match names.count() {
        0 => shown.join(", "),
        rest => format!("{} and {rest} more", shown.join(", ")),
    }
}
