//! The result of a survey: its winner, and what it found at each replica.

use ottla_host::CollectTree;
use std::fmt;
use std::sync::Arc;

use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, Offset, PartitionIndex};

use super::search::LogEnd;
use crate::controller::{Command, ElectionKind, PartitionChoice, Winner, Winners};

/// What a survey found at one replica, from worst to best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Finding {
    /// Its broker does not serve, or its log directory does not work.
    Absent,
    /// Its log has a newer epoch than the last leader's, and other records.
    Diverged(LogEnd),
    /// The last leader has deleted all its records, so even an empty log is better.
    Outdated(LogEnd),
    Empty,
    /// Its broker serves but did not respond. Its log cannot be worse than an empty one.
    Silent,
    /// The last leader has deleted all its records, up to this offset. A log that is not known could bring them back.
    Expired(Offset),
    Holds(LogEnd),
}

/// The result of one survey. Its text is a line for the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Verdict {
    pub(super) topic: Arc<str>,
    pub(super) topic_id: Uuid,
    pub(super) index: PartitionIndex,
    pub(super) winner: Winner,
    pub(super) findings: Vec<(BrokerId, Finding)>,
}

/// Returns the winners for [`ElectionKind::Unclean`].
#[must_use]
pub fn winners(verdicts: &[Verdict]) -> Winners {
    verdicts.iter().map(|verdict| ((verdict.topic_id, verdict.index), verdict.winner)).collect_tree()
}

/// Returns the command that elects the winners.
#[must_use]
pub fn election(verdicts: &[Verdict]) -> Command {
    let of_topic = |same: &[Verdict]| (same[0].topic.to_string(), same.iter().map(|one| one.index.0).collect());
    let chosen: PartitionChoice = verdicts.chunk_by(|one, next| one.topic_id == next.topic_id).map(of_topic).collect();
    Command::ElectLeaders { kind: ElectionKind::Unclean(winners(verdicts)), partitions: Some(chosen) }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let findings: Vec<String> =
            self.findings.iter().map(|(id, finding)| format!("broker {id} {finding}")).collect();
        let winner = self.winner.broker;
        write!(
            f,
            "the unclean election of {}-{} chooses broker {winner}: {}",
            self.topic,
            self.index,
            findings.join(", ")
        )
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Finding::Absent => write!(f, "is not available"),
            Finding::Diverged(LogEnd { epoch, end }) => {
                write!(f, "ends at offset {end} in leader epoch {epoch} but does not continue the last leader's log")
            }
            Finding::Outdated(LogEnd { end, .. }) => {
                write!(f, "ends at offset {end} and has only records that the last leader has deleted")
            }
            Finding::Empty => write!(f, "has an empty log"),
            Finding::Silent => write!(f, "did not respond in time"),
            Finding::Expired(start) => write!(f, "has an empty log that starts at offset {start}"),
            Finding::Holds(LogEnd { epoch, end }) => write!(f, "ends at offset {end} in leader epoch {epoch}"),
        }
    }
}
