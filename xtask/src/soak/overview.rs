//! The table at the top of the page of results: what has run on one commit, or after it.

use super::results::{LatestResults, SuiteResult, result_of};
use super::suites::SoakSuite;
use super::totals::SearchTotals;

/// These tests are not in the repository, so the soak has no result for them.
const SYSTEM_TESTS: &str =
    "[Apache Kafka's system tests](testing.md#apache-kafkas-system-tests), whose section names their commit";

/// The table is about the commit with the most results. A suite that has run again after a fix counts with its later commit.
pub(super) fn overview_table<'a>(suites: &'a [SoakSuite], results: &LatestResults) -> String {
    let all = Vec::from_iter(suites.iter().filter_map(|suite| result_of(suite, results)));
    let results_at = |commit: &str| Vec::from_iter(all.iter().filter(|result| result.commit == commit));
    let Some(commit) = all.iter().map(|result| &result.commit).max_by_key(|commit| results_at(commit).len()) else {
        return String::new();
    };
    let begun = results_at(commit).into_iter().map(|result| &result.time).min();
    let current = |suite| result_of(suite, results).filter(|result| Some(&result.time) >= begun);
    let names = |is_chosen: &dyn Fn(&'a SoakSuite) -> bool| {
        Vec::from_iter(suites.iter().filter(|suite| is_chosen(suite)).map(|suite| format!("`{}`", suite.name)))
    };
    let passed = Vec::from_iter(suites.iter().filter_map(current).filter(|result| result.has_passed));
    let later = passed.iter().filter(|result| result.commit != *commit).count();
    // A failure on older code stands until the suite has passed.
    let failed = match names(&|suite| result_of(suite, results).is_some_and(|result| !result.has_passed)) {
        names if names.is_empty() => "No latest run has failed".to_owned(),
        names => format!("The latest run has failed for {}", names.join(", ")),
    };
    let outcomes = format!(
        "Of {}, {} passed on that commit, and {later} on later commits with fixes or on other builds. {failed}",
        suites.len(),
        passed.len() - later
    );
    let missing = Some(names(&|suite| current(suite).is_none())).filter(|names| !names.is_empty());
    let missing = missing.map(|names| ("not run on this code", names.join(", ")));
    let outside = ("run outside the soak", SYSTEM_TESTS.to_owned());
    let rows = [("suites", outcomes)].into_iter().chain(search_rows(&passed)).chain([outside]).chain(missing);
    let rows: String = rows.map(|(name, text)| format!("| {name} | {text} |\n")).collect();
    format!("| commit | {commit} |\n|---|---|\n{rows}")
}

/// Returns a row for each kind of search that has passed.
fn search_rows(passed: &[&SuiteResult]) -> impl Iterator<Item = (&'static str, String)> {
    let sum = |part: fn(SearchTotals) -> u64| passed.iter().map(|result| part(result.totals)).sum::<u64>();
    let [seeds, inputs, bugs] = [sum(|it| it.seeds), sum(|it| it.fuzz_inputs), sum(|it| it.caught_bugs)];
    let hours = sum(|it| it.simulated_ms) / 3_600_000;
    [
        (seeds, "new seeds", format!("{} runs, with {} simulated hours", grouped(seeds), grouped(hours))),
        (inputs, "fuzzing", format!("{} inputs for {} targets", grouped(inputs), sum(|it| it.fuzz_targets))),
        (bugs, "planted bugs", format!("{bugs} were searched for and caught")),
    ]
    .into_iter()
    .filter_map(|(count, name, text)| (count > 0).then_some((name, text)))
}

/// Returns a number with commas between its thousands.
fn grouped(number: u64) -> String {
    if number < 1000 { number.to_string() } else { format!("{},{:03}", grouped(number / 1000), number % 1000) }
}
