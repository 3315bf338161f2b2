//! Tracks failed log directories not yet reported to a controller. Other brokers cannot take over their partitions
//! until then.

use ottla_host::Monotonic;
use ottla_wire::Uuid;
use std::time::Duration;

/// Reporting state of failed directories.
#[derive(Debug, Default)]
pub(super) struct Untold {
    told: Vec<Uuid>,
    /// Time since which a failure has been unreported.
    since: Option<Monotonic>,
}

impl Untold {
    /// Records a heartbeat that listed the directories `failed`, and whether it got a response. Returns how long a
    /// failure has been unreported.
    pub(super) fn note(&mut self, now: Monotonic, failed: Vec<Uuid>, is_answered: bool) -> Duration {
        if is_answered {
            self.told = failed;
            self.since = None;
        } else if failed.iter().any(|directory| !self.told.contains(directory)) {
            self.since.get_or_insert(now);
        }
        self.since.map_or(Duration::ZERO, |since| now.since(since))
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, Monotonic, Untold, Uuid};

    #[test]
    fn a_failed_directory_is_untold_until_a_heartbeat_with_it_is_answered() {
        let (one, other) = (Uuid([1; 16]), Uuid([2; 16]));
        let at = |seconds| Monotonic::default() + Duration::from_secs(seconds);
        let mut untold = Untold::default();
        assert_eq!(untold.note(at(1), vec![], false), Duration::ZERO, "nothing has failed");
        assert_eq!(untold.note(at(2), vec![one], false), Duration::ZERO);
        assert_eq!(untold.note(at(5), vec![one], false), Duration::from_secs(3));
        assert_eq!(untold.note(at(6), vec![one], true), Duration::ZERO);
        assert_eq!(untold.note(at(9), vec![one], false), Duration::ZERO, "the controller knows of it");
        untold.note(at(10), vec![one, other], false);
        assert_eq!(untold.note(at(12), vec![one, other], false), Duration::from_secs(2));
    }
}
