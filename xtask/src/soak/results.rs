//! The latest result of each suite, and which suites are due.

use super::suites::SoakSuite;
use super::totals::SearchTotals;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The results by the names of their suites.
pub(super) type LatestResults = BTreeMap<String, SuiteResult>;

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct SuiteResult {
    /// With uncommitted changes, `+` and their hash follow.
    pub(super) commit: String,
    /// In UTC, as `2026-12-23 14:00`.
    pub(super) time: String,
    /// A result does not count for a suite whose command has changed.
    pub(super) command: String,
    pub(super) has_passed: bool,
    /// What the suite says about its checks.
    pub(super) counts: String,
    pub(super) seconds: u64,
    #[serde(default, skip_serializing_if = "SearchTotals::is_empty")]
    pub(super) totals: SearchTotals,
}

pub(super) fn result_of<'a>(suite: &SoakSuite, results: &'a LatestResults) -> Option<&'a SuiteResult> {
    results.get(&suite.name).filter(|result| result.command == suite.command)
}

pub(super) fn counted_outcomes(results: &[Option<&SuiteResult>]) -> String {
    let count = |wanted| results.iter().filter(|result| result.map(|it| it.has_passed) == wanted).count();
    let [passed, failed, missing] = [Some(true), Some(false), None].map(count);
    format!("{passed} passed, {failed} failed, and {missing} have not run")
}

/// Returns the suites without a result for a commit. The oldest results come first, so that short runs reach every suite in turn.
pub(super) fn due_suites<'a>(suites: &'a [SoakSuite], results: &LatestResults, commit: &str) -> Vec<&'a SoakSuite> {
    let mut due: Vec<&SoakSuite> =
        suites.iter().filter(|suite| result_of(suite, results).is_none_or(|result| result.commit != commit)).collect();
    due.sort_by_key(|suite| result_of(suite, results).map(|result| result.time.clone()));
    due
}

/// Adds up the lines `N passed, M failed` of the lanes and `N passed; M failed` of Cargo. Returns None without such a line.
pub(super) fn counted_checks(output: &str) -> Option<[u64; 2]> {
    let counts = |line: &str| {
        let words: Vec<&str> = line.split([' ', ',', ';']).filter(|word| !word.is_empty()).collect();
        let [passed, _, failed, _] = words.windows(4).find(|it| it[1] == "passed" && it[3] == "failed")? else {
            return None;
        };
        Some([passed.parse().ok()?, failed.parse().ok()?])
    };
    output.lines().filter_map(counts).reduce(|sum: [u64; 2], more| [sum[0] + more[0], sum[1] + more[1]])
}
