//! The progress topic, which keeps the last commit of each input. A group forgets its offsets after a week without members.
//!
//! Each transaction writes its offsets to the group and to this topic, so both have the same commit. An offset of the group has
//! priority, because an operator may have reset it. The topic supplies the offsets that the group lacks, and the seals for which
//! the metadata of an offset has no room.

mod log;
mod reader;
mod record;
mod resets;

pub(super) use log::{ProgressLog, group_offsets};
pub use reader::{ApplicationProgress, ProgressReader};
pub use record::progress_topic;
pub(super) use record::{ProgressRecord, ProgressRule, TopicIdentity};
pub use resets::ProgressEditor;
