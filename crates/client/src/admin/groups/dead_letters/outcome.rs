//! What has come of sending dead letters back.

use crate::admin::topics::ranges::RangeError;
use crate::cluster::RequestError;
use crate::partition::TopicPartition;
use std::fmt;

/// A record that was sent back so often is only listed.
pub(super) const COUNT_MAX: u32 = 3;

/// Records that went to one topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SentBack {
    /// The topic.
    pub topic: String,
    /// How many records went there.
    pub records: i64,
    /// Other groups that have offsets of the topic and so get the records a second time, as far as the user may see them.
    pub other_readers: Vec<String>,
}

/// How far a run is. It counts offsets of the dead letter topic, so letters of other groups in that topic count too.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[non_exhaustive]
pub struct RedriveProgress {
    /// Letters that this run has sent back or left out.
    pub done: u64,
    /// Letters that were waiting when it began.
    pub total: u64,
}

/// A letter whose record is not sent back.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LeftOut {
    /// Where the letter is: `dlq.jobs-0@17`.
    pub letter: String,
    /// The partition of its record.
    pub place: TopicPartition,
    /// The offset of its record.
    pub offset: i64,
    /// The reason.
    pub why: Obstacle,
}

/// Why the record of a letter is not sent back.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Obstacle {
    /// An earlier letter stands for the same record.
    Repeated,
    /// The record is deleted, and the letter holds no copy.
    Gone,
    /// The record has failed again after each of several redrives.
    TooOften,
    /// The letter holds no copy, and the record at its offset is another one, or cannot be shown to be the same.
    Replaced,
    /// The record's transaction was not committed, so readers with `read_committed` must not get it.
    Aborted,
    /// The record would go to another topic, and the group does not read the topic that the letter names.
    Foreign,
    /// The record exceeds `max.message.bytes` of the topic that it would go to.
    TooLarge,
    /// The topic that the record would go to refuses it as invalid.
    Invalid,
}

/// Why dead letters cannot be sent back. Those that were sent before stay sent.
#[derive(Debug, thiserror::Error)]
pub enum RedriveError {
    /// The group with this id has no such setting.
    #[error("The group {0} has no dead letter topic (errors.deadletterqueue.topic.name).")]
    NoTopic(String),
    /// The group's setting names this topic.
    #[error("The dead letter topic {0} does not exist.")]
    UnknownTopic(String),
    /// The caller has named this topic as the target.
    #[error("The topic {0} does not exist.")]
    UnknownTarget(String),
    /// The records came from this partition.
    #[error("Dead letters name {0}, which does not exist")]
    UnknownOrigin(TopicPartition),
    /// A broker refuses or does not answer.
    #[error(transparent)]
    Request(#[from] RequestError),
    /// Letters or records cannot be read.
    #[error(transparent)]
    Read(#[from] RangeError),
    /// The producer or its transaction has failed, or a record lies behind a transaction that stays open.
    #[error("The redrive has stopped, and a new run continues it: {0}")]
    Write(Box<dyn std::error::Error + Send + Sync>),
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Obstacle::Repeated => f.write_str("an earlier letter stands for the same record"),
            Obstacle::Gone => f.write_str("the record is gone, and the letter holds no copy"),
            Obstacle::TooOften => write!(f, "it was sent back {COUNT_MAX} times already"),
            Obstacle::Replaced => {
                f.write_str("the record at that offset is newer than the letter, which holds no copy")
            }
            Obstacle::Aborted => f.write_str("its transaction was not committed"),
            Obstacle::Foreign => f.write_str("the group does not read that topic"),
            Obstacle::TooLarge => f.write_str("with the headers of the redrive, it exceeds max.message.bytes"),
            Obstacle::Invalid => f.write_str("the topic refuses it, as a compacted topic does without a key"),
        }
    }
}
