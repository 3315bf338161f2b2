//! Ranges of offsets as a short text for URLs and forms.

use super::error::InputError;
use std::fmt;
use std::ops::Range;
use std::str::FromStr;

/// Ranges of offsets, each with its partition. The text of one is `partition.start.length` in hexadecimal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cursor(pub Vec<(i32, Range<i64>)>);

impl Cursor {
    /// Returns the ranges that hold exactly these offsets, in the order of the log.
    pub fn of_offsets(mut offsets: Vec<(i32, i64)>) -> Cursor {
        offsets.sort_unstable();
        let mut ranges: Vec<(i32, Range<i64>)> = Vec::new();
        for (partition, offset) in offsets {
            match ranges.last_mut() {
                Some((last, range)) if *last == partition && range.end >= offset => range.end = offset + 1,
                Some(_) | None => ranges.push((partition, offset..offset + 1)),
            }
        }
        Cursor(ranges)
    }

    /// Returns true if it has no offset.
    pub fn is_empty(&self) -> bool {
        self.count() == 0
    }

    /// Returns the number of offsets.
    pub fn count(&self) -> i64 {
        self.0.iter().fold(0, |sum: i64, (_, range)| sum.saturating_add(range.end - range.start))
    }

    /// Returns the first range of a partition.
    pub fn get(&self, partition: i32) -> Option<&Range<i64>> {
        self.0.iter().find(|(own, _)| *own == partition).map(|(_, range)| range)
    }
}

impl fmt::Display for Cursor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, (partition, range)) in self.0.iter().enumerate() {
            let separator = if at == 0 { "" } else { "-" };
            write!(out, "{separator}{partition:x}.{:x}.{:x}", range.start, range.end - range.start)?;
        }
        Ok(())
    }
}

impl FromStr for Cursor {
    type Err = InputError;

    fn from_str(text: &str) -> Result<Cursor, InputError> {
        let range = |text: &str| {
            let mut numbers = text.splitn(3, '.').map(|number| i64::from_str_radix(number, 16).ok());
            let (partition, start, length) = (numbers.next()??, numbers.next()??, numbers.next()??);
            Some((i32::try_from(partition).ok()?, start..start.checked_add(length)?))
        };
        let ranges: Option<_> = text.split('-').filter(|text| !text.is_empty()).map(range).collect();
        ranges.map(Cursor).ok_or(InputError::Cursor)
    }
}
