//! Where the time of an input record comes from, unless its source has a closure for it.

use crate::chain::{Failure, Fault};

/// The built-in classes for `default.timestamp.extractor`. A negative timestamp is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::runtime) enum Extractor {
    SkipInvalid,
    FailOnInvalid,
    PartitionTimeOnInvalid,
    WallClock,
}

impl Extractor {
    /// Returns the time of a record. The task drops the record if the time is negative.
    pub(super) fn extract(self, timestamp: i64, partition_time: Option<i64>, wall_clock: i64) -> Result<i64, Fault> {
        let invalid = || Failure::new(format!("default.timestamp.extractor refuses the timestamp {timestamp}")).into();
        match self {
            Extractor::WallClock => Ok(wall_clock),
            Extractor::FailOnInvalid if timestamp < 0 => Err(invalid()),
            Extractor::PartitionTimeOnInvalid if timestamp < 0 => partition_time.ok_or_else(invalid),
            Extractor::SkipInvalid | Extractor::FailOnInvalid | Extractor::PartitionTimeOnInvalid => Ok(timestamp),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Extractor::{FailOnInvalid, PartitionTimeOnInvalid, SkipInvalid, WallClock};

    #[test]
    fn extractors_differ_in_invalid_timestamps() {
        let all = [SkipInvalid, FailOnInvalid, PartitionTimeOnInvalid, WallClock];
        let times = |timestamp, known| all.map(|extractor| extractor.extract(timestamp, known, 99).ok());
        assert_eq!(times(5, Some(7)), [Some(5), Some(5), Some(5), Some(99)]);
        assert_eq!(times(-1, Some(7)), [Some(-1), None, Some(7), Some(99)]);
        assert_eq!(times(-1, None), [Some(-1), None, None, Some(99)]);
    }
}
