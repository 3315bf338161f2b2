//! Random chains of applications with stamps give the results of a plain model, whatever their workers do and when.
//!
//! The engines, timelines and surveys are the real ones. Topics, commits and the clock are simulated from a seed.

mod cluster;
mod model;

use super::time::TimeBug;
use cluster::SimulatedCluster;
use model::{ChainScenario, ChainStep};
use ottla_sim::seeds;

const SEEDS: u64 = 160;

/// SplitMix64.
struct SeededDice(u64);

impl SeededDice {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ mixed >> 31) as usize % end
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }
}

/// Returns how the results of a seed differ from the model's.
fn difference(seed: u64) -> Option<String> {
    let mut dice = SeededDice(seed);
    let scenario = ChainScenario::draw(&mut dice);
    let results = SimulatedCluster::run(&scenario, dice).results(i64::MAX);
    let (found, expected) = (scenario.comparable(&results), scenario.expected(i64::MAX));
    let only = |one: &[_], other: &[_]| Vec::from_iter(one.iter().filter(|row| !other.contains(*row)).copied());
    let text = || format!("extra {:?}, missing {:?}", only(&found, &expected), only(&expected, &found));
    (found != expected)
        .then(|| format!("seed {seed}, {:?}: {} rows, not {}; {}", scenario.steps, found.len(), expected.len(), text()))
}

#[test]
fn chains_give_the_rows_of_the_model() {
    assert_eq!(seeds(SEEDS).find_map(difference), None);
}

#[test]
fn table_has_the_rows_of_each_time_outside_of_its_gaps() {
    let (mut right_beside_gaps, mut wrong_in_gaps) = (0, 0);
    for seed in seeds(SEEDS) {
        let mut dice = SeededDice(seed);
        let mut scenario = ChainScenario::draw(&mut dice);
        scenario.steps =
            vec![[ChainStep::Fold, ChainStep::Windows { is_final: false, is_rekeyed: true }][dice.below(2)]];
        let (cluster, gaps) = SimulatedCluster::with_later_history(&scenario, dice);
        for time in scenario.bursts.iter().map(|burst| burst[0].timestamp) {
            let is_right = scenario.comparable(&cluster.results(time)) == scenario.expected(time);
            let is_in_gap = gaps.iter().any(|gap| gap.contains(&time));
            assert!(is_right || is_in_gap, "seed {seed}: the table of {time} is wrong, outside of {gaps:?}");
            right_beside_gaps += usize::from(!is_in_gap && gaps.iter().any(|gap| !gap.is_empty()));
            wrong_in_gaps += usize::from(!is_right);
        }
    }
    assert!(right_beside_gaps > 0 && wrong_in_gaps > 0, "{right_beside_gaps}, {wrong_in_gaps}");
}

#[test]
fn each_planted_bug_changes_a_result() {
    use TimeBug::{
        EarlyAdoption, FastestTask, ForgottenStamp, FutureStamp, LostStamp, NoOrder, OwnTime, PassedRows, RepeatedRows,
        StreamsFirst, UnverifiedIdleness,
    };
    let of_stamps = [OwnTime, LostStamp, FutureStamp, ForgottenStamp];
    let of_order = [NoOrder, StreamsFirst, PassedRows, RepeatedRows];
    for bug in of_stamps.into_iter().chain(of_order).chain([FastestTask, EarlyAdoption, UnverifiedIdleness]) {
        bug.plant();
        // Most seeds find most bugs, but only one of the last finds `UnverifiedIdleness`.
        let seed = (0..SEEDS).rfind(|seed| difference(*seed).is_some());
        println!("{bug:?} is caught by seed {}", seed.unwrap_or_else(|| panic!("{bug:?} is not found")));
    }
}
