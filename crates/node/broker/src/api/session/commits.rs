//! Tells resets of offsets from the commits of a consumer that assigns its partitions itself.
//!
//! Both send the same request, but the consumer keeps sending it.

use ottla_host::Monotonic;
use ottla_wire::batch::crc;
use std::collections::BTreeMap;
use std::time::Duration;

/// A longer series of commits is that of a consumer.
const RESETS_MAX: u32 = 10;
/// A longer pause ends a series.
const PAUSE_MAX: Duration = Duration::from_secs(120);
const GROUPS_MAX: usize = 1_000;

/// The commits that one connection has sent as no member, by the checksum of the group's name.
#[derive(Default)]
pub(crate) struct OutsideCommits(BTreeMap<u32, Series>);

#[derive(Default)]
struct Series {
    length: u32,
    last: Monotonic,
}

impl OutsideCommits {
    /// Notes a commit, and returns whether it may be a reset.
    pub(crate) fn note(&mut self, group: &str, now: Monotonic) -> bool {
        if self.0.len() > GROUPS_MAX {
            self.0.clear();
        }
        let series = self.0.entry(crc(group.as_bytes())).or_default();
        series.length = if now.since(series.last) > PAUSE_MAX { 1 } else { series.length.saturating_add(1) };
        series.last = now;
        series.length <= RESETS_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_series_for_one_group_is_a_consumer() {
        let mut commits = OutsideCommits::default();
        assert_eq!((0..50).filter(|_| commits.note("a", Monotonic(0))).count(), 10);
        assert!(commits.note("b", Monotonic(0)));
        assert!(commits.note("a", Monotonic(1) + PAUSE_MAX));
    }
}
