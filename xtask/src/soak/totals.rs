//! How much a search has covered, by the lines that its tests print.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Clone, Copy, Default, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct SearchTotals {
    /// The runs of simulations and judges with seeds that the gate does not use.
    pub(super) seeds: u64,
    pub(super) simulated_ms: u64,
    pub(super) fuzz_targets: u64,
    pub(super) fuzz_inputs: u64,
    /// A suite fails if one of its planted bugs escapes, so this holds only for a suite that has passed.
    pub(super) caught_bugs: u64,
}

impl SearchTotals {
    pub(super) fn of_output(output: &str) -> SearchTotals {
        // libFuzzer ends with `Done N runs in S second(s)`.
        let fuzzed =
            output.lines().filter_map(|line| line.strip_prefix("Done ")?.split_once(" runs in ")?.0.parse().ok());
        let fuzzed: Vec<u64> = fuzzed.collect();
        let bugs = output.lines().filter_map(|line| Some(line.split_once(" is caught by seed ")?.0));
        SearchTotals {
            seeds: sum_after("new seeds: ", output),
            simulated_ms: sum_after("simulated milliseconds: ", output),
            fuzz_targets: fuzzed.len() as u64,
            fuzz_inputs: fuzzed.iter().sum(),
            caught_bugs: bugs.collect::<BTreeSet<_>>().len() as u64,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        *self == SearchTotals::default()
    }
}

/// Adds up the numbers that follow a label.
fn sum_after(label: &str, output: &str) -> u64 {
    output.split(label).skip(1).filter_map(|rest| rest.split([',', '\n']).next()?.parse::<u64>().ok()).sum()
}
