//! The decisions of tiered storage: facts in, the next step out.
//!
//! No acknowledged record is lost, because of three rules:
//! 1. A local segment is deleted only below [`crate::RemoteLog::copied_end`], or if the whole log's retention is over.
//! 2. A remote record is deleted only if it has expired, or if a segment that finished earlier also holds it.
//! 3. The segments of a whole partition are deleted only if the cluster's current metadata asks for that.

mod collect;
mod copy;
mod expire;
mod repair;
mod resume;
#[cfg(test)]
mod tests;

pub use collect::{Absence, CollectStep, collect};
pub use copy::copy;
pub use expire::{Leader, expired_start, garbage};
pub use repair::{has_gap, lost_epochs};
pub use resume::{resume_behind, resumed_start};

use ottla_metadata::TopicConfig;
use ottla_metadata::settings::TopicTiering;

/// The settings of a topic that the decisions go by.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TierRules {
    /// None if the topic is not tiered.
    pub tiering: Option<TopicTiering>,
    /// `retention.ms`; None without a limit.
    pub retention_ms: Option<i64>,
    /// `retention.bytes`; None without a limit.
    pub retention_bytes: Option<u64>,
}

impl TierRules {
    /// Returns the rules of a topic. An empty `cleanup.policy` keeps records for ever, whatever the retention is.
    #[must_use]
    pub fn of(config: &TopicConfig) -> TierRules {
        TierRules {
            tiering: config.tiering,
            retention_ms: Some(config.retention_ms).filter(|limit| config.delete && *limit >= 0),
            retention_bytes: u64::try_from(config.retention_bytes).ok().filter(|_| config.delete),
        }
    }

    /// Returns the rules that keep what either of both keeps.
    #[must_use]
    pub fn longest(self, other: TierRules) -> TierRules {
        TierRules {
            tiering: self.tiering,
            retention_ms: self.retention_ms.zip(other.retention_ms).map(|(own, other)| own.max(other)),
            retention_bytes: self.retention_bytes.zip(other.retention_bytes).map(|(own, other)| own.max(other)),
        }
    }

    /// Returns whether closed segments are copied.
    #[must_use]
    pub fn copies(&self) -> bool {
        self.tiering.is_some_and(|tiering| tiering.copies)
    }
}
