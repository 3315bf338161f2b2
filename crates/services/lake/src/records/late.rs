//! How long the table of a mirror topic waits for an unknown schema, because a mirror copies schemas later than records.

use ottla_host::WallClock;
use std::time::Duration;
use tokio::sync::watch;

/// A mirror copies the schemas every 30 s, and a fault of the source can hold that up for minutes.
const PATIENCE_MS: i64 = 600_000;

/// A schema is older than its records. So one wait serves all records that were written before it began, and a topic with
/// many wrong ids stays at most one wait behind.
#[derive(Clone, Default)]
pub(crate) struct LateSchemas {
    pub(super) last_wait: Option<WallClock>,
    /// Describes a wait while it lasts. Clones share it.
    pub(crate) notices: watch::Sender<String>,
}

impl LateSchemas {
    /// Returns how long to wait for the schema of a record with this timestamp.
    pub(super) fn patience(&mut self, now: WallClock, timestamp: i64) -> Duration {
        // Each record of a producer whose clock is far ahead would begin another wait.
        let is_covered = |begun: &WallClock| timestamp <= begun.0 || timestamp > now.0 + PATIENCE_MS;
        let begun = self.last_wait.filter(is_covered).unwrap_or(now);
        self.last_wait = Some(begun);
        Duration::from_millis((begun.0 + PATIENCE_MS - now.0).clamp(0, PATIENCE_MS).unsigned_abs())
    }
}

#[cfg(test)]
mod tests {
    use super::{LateSchemas, WallClock};

    #[test]
    fn one_wait_serves_all_older_records() {
        let mut late = LateSchemas::default();
        let mut seconds = |now: i64, written: i64| late.patience(WallClock(now * 1000), written * 1000).as_secs();
        assert_eq!([seconds(100, 7), seconds(110, 99), seconds(700, 100)], [600, 590, 0]);
        assert_eq!([seconds(701, 9_999), seconds(701, 101), seconds(1301, 701)], [0, 600, 0]);
    }
}
