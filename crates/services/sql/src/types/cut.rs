//! The types of the times that a query without [`TimeRules::Exact`](super::TimeRules::Exact) reads or has written.

use super::SqlType;

impl SqlType {
    pub(crate) fn is_cut(&self) -> bool {
        matches!(self, SqlType::CutTimestamp | SqlType::CutTime)
    }

    /// Returns the type that its times have after they are cut to a ms.
    pub(crate) fn cut(&self) -> SqlType {
        self.with_leaves(&|leaf| match leaf {
            _ if leaf.is_timestamp() => SqlType::CutTimestamp,
            _ if leaf.is_time_of_day() => SqlType::CutTime,
            other => other.clone(),
        })
    }

    /// Returns the type whose times without microseconds are cut times.
    pub(crate) fn with_cut_ms(&self) -> SqlType {
        self.with_leaves(&|leaf| if leaf.has_micros() { leaf.clone() } else { leaf.cut() })
    }

    /// Returns the type with the same values whose times cut no others.
    pub(crate) fn uncut(&self) -> SqlType {
        self.with_leaves(&|leaf| if leaf.is_cut() { leaf.declarable() } else { leaf.clone() })
    }

    /// Returns the type in which the values of two columns are compared. Beside a cut time, that is a cut time.
    pub(crate) fn compared(&self, other: &SqlType) -> Option<SqlType> {
        let common = self.common(other)?;
        Some(if self.contains(SqlType::is_cut) || other.contains(SqlType::is_cut) { common.cut() } else { common })
    }
}
