//! Where reading begins: offsets, times, and `auto.offset.reset`.

use std::fmt;
use std::time::Duration;

/// The next record to read, and what was known of the log there.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Position {
    /// Offset of the next record.
    pub offset: i64,
    /// Leader epoch of the record before it, by which a truncated log is noticed (KIP-320).
    pub leader_epoch: Option<i32>,
}

impl Position {
    /// A position of which only the offset is known.
    #[must_use]
    pub fn at(offset: i64) -> Position {
        Position { offset, leader_epoch: None }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.leader_epoch {
            Some(epoch) => write!(f, "{} (epoch {epoch})", self.offset),
            None => write!(f, "{}", self.offset),
        }
    }
}

/// Where to begin in a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Start {
    /// At the offset that the group has committed. Without one, `auto.offset.reset` decides.
    Committed,
    /// At the first record.
    Earliest,
    /// At the next record to come.
    Latest,
    /// At an offset.
    Offset(i64),
    /// At the first record that is not older than a time in ms since 1970, or at the next to come.
    Time(i64),
    /// At the first record of this last while, or at the next to come.
    Ago(Duration),
}

/// Reads `auto.offset.reset`. `none` asks for an error instead of a position.
pub(in crate::consume) fn reset(text: &str) -> Result<Option<Start>, String> {
    match text.trim() {
        "earliest" => Ok(Some(Start::Earliest)),
        "latest" => Ok(Some(Start::Latest)),
        "none" => Ok(None),
        other => match other.strip_prefix("by_duration:").and_then(ottla_java::duration::parse) {
            Some(ago) => Ok(Some(Start::Ago(ago))),
            None => Err(format!(
                "auto.offset.reset must be earliest, latest, none or by_duration:PnDTnHnMnS, not {other:?}"
            )),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, Start, reset};

    #[test]
    fn reset_policy_has_kafkas_four_forms() {
        let read = |text: &str| reset(text).unwrap();
        assert_eq!(
            (read("earliest"), read("latest"), read("none")),
            (Some(Start::Earliest), Some(Start::Latest), None)
        );
        let ago = |text: &str| match read(&format!("by_duration:{text}")) {
            Some(Start::Ago(ago)) => ago,
            other => panic!("{other:?}"),
        };
        assert_eq!(ago("P1DT2H3M4.5S"), Duration::from_millis(93_784_500));
        assert_eq!(ago("PT0S"), Duration::ZERO);
        for wrong in ["", "newest", "by_duration:", "by_duration:PT", "by_duration:-PT1S", "by_duration:PT1X"] {
            assert!(reset(wrong).is_err(), "{wrong}");
        }
    }
}
