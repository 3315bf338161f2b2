//! The statuses of `retry.on.status.codes`.

use ottla_connector::{Done, Fault};
use std::ops::RangeInclusive;

pub(super) struct Statuses(Vec<RangeInclusive<u16>>);

impl Statuses {
    /// Reads a list such as `404,408-410,500-`.
    pub(super) fn parse(text: &str) -> Done<Statuses> {
        let range = |item: &str| {
            let (first, last) = item.split_once('-').unwrap_or((item, item));
            let last = if last.is_empty() { u16::MAX } else { last.trim().parse().ok()? };
            Some(first.trim().parse().ok()?..=last).filter(|range| !range.is_empty())
        };
        let ranges = text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(range).collect::<Option<_>>();
        ranges
            .map(Statuses)
            .ok_or_else(|| Fault::stuck("retry.on.status.codes must be a list such as 408,420-429,500-"))
    }

    pub(super) fn has(&self, status: u16) -> bool {
        self.0.iter().any(|range| range.contains(&status))
    }
}
