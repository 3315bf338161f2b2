//! Deduplicates logged denials, so that a client that keeps retrying cannot flood the log.

use ottla_host::Monotonic;
use std::collections::BTreeSet;
use std::time::Duration;

/// Time after which the same denial is logged again.
const QUIET: Duration = Duration::from_secs(600);
/// Different denials that are logged within [`QUIET`].
const DENIALS_MAX: usize = 1_000;
/// Length of the prefix by which denials are compared.
const BYTES_MAX: usize = 512;

/// The denials logged since `since`.
#[derive(Default)]
pub(super) struct Denials {
    since: Option<Monotonic>,
    logged: BTreeSet<Box<[u8]>>,
}

impl Denials {
    /// Returns whether `denial` is to be logged now.
    pub(super) fn is_news(&mut self, now: Monotonic, denial: &str) -> bool {
        if self.since.is_none_or(|since| now >= since + QUIET) {
            *self = Denials { since: Some(now), logged: BTreeSet::new() };
        }
        let key = &denial.as_bytes()[..denial.len().min(BYTES_MAX)];
        self.logged.len() < DENIALS_MAX && !self.logged.contains(key) && self.logged.insert(key.into())
    }
}

#[cfg(test)]
mod tests {
    use super::{DENIALS_MAX, Denials, QUIET};
    use ottla_host::Monotonic;

    #[test]
    fn a_denial_is_logged_once_for_a_while() {
        let mut denials = Denials::default();
        let start = Monotonic(5);
        let said = ["a", "b", "a"].map(|one| denials.is_news(start, one));
        assert_eq!(said, [true, true, false]);
        assert!(!denials.is_news(start + QUIET / 2, "a"));
        assert!(denials.is_news(start + QUIET, "a"));
    }

    #[test]
    fn many_names_do_not_fill_log_and_memory() {
        let mut denials = Denials::default();
        let long = "x".repeat(100_000);
        let logged = (0..5_000).filter(|at| denials.is_news(Monotonic(0), &format!("{at} {long}"))).count();
        assert_eq!(logged, DENIALS_MAX);
        assert!(denials.logged.iter().all(|key| key.len() <= 512));
    }
}
