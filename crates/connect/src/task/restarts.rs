//! Decides what a task shows after a fault, and when it starts again.

use super::reports::State;
use crate::Fault;
use crate::config::rows::Limits;
use ottla_host::Backoff;
use std::time::Duration;

/// The faults in a row that show as RESTARTING.
const QUIET_FAULTS: u32 = 2;
/// A task that has run this long and has committed something counts as recovered.
const RECOVERY: Duration = Duration::from_secs(10);

/// Counts the faults in a row.
#[derive(Default)]
pub(super) struct Restarts {
    faults: u32,
}

/// An attempt that has ended with a fault.
pub(super) struct Failure {
    pub(super) fault: Fault,
    /// The time in the state RUNNING.
    pub(super) ran: Duration,
    pub(super) commits: u64,
    pub(super) recovery: Recovery,
}

/// How a task returns after a fault.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Recovery {
    Usual,
    /// Another connector has caused the fault, so the wait does not grow.
    Blameless,
    /// A restart could skip a record.
    ByOperator,
}

impl Restarts {
    /// Returns the state and the wait. Without a wait, only a request restarts the task.
    pub(super) fn after(&mut self, failure: &Failure, limits: &Limits) -> (State, Option<Duration>) {
        // An idle task commits nothing. It has recovered once it has outlived the time in which a hang is found.
        let idle = RECOVERY.max(limits.progress_timeout.saturating_mul(3));
        let has_recovered = failure.ran >= if failure.commits > 0 { RECOVERY } else { idle };
        self.faults =
            if has_recovered || failure.recovery == Recovery::Blameless { 1 } else { self.faults.saturating_add(1) };
        let failed = State::Failed(failure.fault.to_string());
        if failure.recovery == Recovery::ByOperator || (0..i64::from(self.faults)).contains(&limits.restarts_max) {
            return (failed, None);
        }
        let wait = Backoff::up_to(limits.backoff, limits.backoff_max).after(self.faults);
        match failure.fault {
            Fault::Retry(_) if self.faults <= QUIET_FAULTS => (State::Restarting, Some(wait)),
            Fault::Retry(_) => (failed, Some(wait)),
            Fault::Stuck(_) => (failed, Some(limits.backoff_max)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Settings;

    /// Returns state and wait after each attempt, which is given as its seconds and its commits.
    fn verdicts(settings: &str, fault: fn(String) -> Fault, attempts: &[(u64, u64)]) -> String {
        let limits = Limits::read(&ottla_host::properties::parse(settings).unwrap()).unwrap();
        let mut restarts = Restarts::default();
        let verdicts = attempts.iter().map(|&(seconds, commits)| {
            let failure = Failure {
                fault: fault("why".into()),
                ran: Duration::from_secs(seconds),
                commits,
                recovery: Recovery::Usual,
            };
            let (state, wait) = restarts.after(&failure, &limits);
            format!("{state:?}")[..1].to_owned() + &wait.map_or("-".into(), |wait| wait.as_secs().to_string())
        });
        verdicts.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn wait_doubles_up_to_its_limit_and_the_third_fault_shows() {
        assert_eq!(verdicts("errors.restart.backoff.max.ms=9000", Fault::Retry, &[(0, 0); 6]), "R1 R2 F4 F8 F9 F9");
        assert_eq!(verdicts("", Fault::Stuck, &[(0, 0)]), "F300");
    }

    #[test]
    fn work_ends_a_row_of_faults_and_a_hang_does_not() {
        assert_eq!(
            verdicts("", Fault::Retry, &[(61, 0), (61, 0), (1, 5), (20, 5), (0, 0), (999, 0)]),
            "R1 R2 F4 R1 R2 R1"
        );
    }

    #[test]
    fn restarts_end_at_their_maximum() {
        assert_eq!(verdicts("errors.restart.max=0", Fault::Retry, &[(0, 0)]), "F-");
        assert_eq!(verdicts("errors.restart.max=1", Fault::Retry, &[(0, 0); 2]), "R1 F-");
    }
}
