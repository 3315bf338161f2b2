//! Repeats a workload until a JVM has compiled its code, so that no figure measures the compiler.

use std::time::{Duration, Instant};

use super::Kind;
use crate::failure::Result;

/// The least time of a round. The cost of a cold JVM falls so slowly that shorter rounds would agree too early.
pub(crate) const ROUND: Duration = Duration::from_secs(20);
/// A JVM is warm when the highest cost of `AGREEING` rounds in a row is at most `SPREAD_MAX` times the lowest.
const AGREEING: usize = 3;
const SPREAD_MAX: f64 = 1.1;

/// The option that limits a warm-up.
#[derive(clap::Args, Clone, Copy, Debug)]
pub(crate) struct WarmUp {
    /// The most seconds for which a JVM repeats a workload before it is measured. It ends earlier when three rounds agree.
    #[arg(long, default_value_t = 600.0)]
    prepare: f64,
}

impl WarmUp {
    /// Warms a server with a workload if the server is a JVM. Returns false if its costs have not settled.
    pub(crate) fn server(self, kind: Kind, work: &str, cost_of_run: impl FnMut() -> Result<f64>) -> Result<bool> {
        if kind.is_jvm() { self.jvm(&format!("{} in {work}", kind.name()), cost_of_run) } else { Ok(true) }
    }

    /// Repeats a run, which returns its CPU in any unit. Prints and returns whether the costs have settled in time.
    pub(crate) fn jvm(self, name: &str, mut cost_of_run: impl FnMut() -> Result<f64>) -> Result<bool> {
        let start = Instant::now();
        let has_time = || start.elapsed().as_secs_f64() < self.prepare;
        let mut costs = Vec::new();
        while has_time() && !is_settled(&costs) {
            let begun = Instant::now();
            let mut runs = vec![cost_of_run()?];
            while has_time() && begun.elapsed() < ROUND {
                runs.push(cost_of_run()?);
            }
            costs.push(runs.iter().sum::<f64>() / runs.len() as f64);
        }
        let verdict = if is_settled(&costs) { "three rounds agree within a tenth" } else { "NOT SETTLED at the limit" };
        println!("warm-up of {name}: {verdict}, after {:.0?}; the rounds cost {costs:.2?}", start.elapsed());
        Ok(is_settled(&costs))
    }
}

fn is_settled(costs: &[f64]) -> bool {
    let Some(last) = costs.last_chunk::<AGREEING>() else { return false };
    last.iter().all(|cost| last.iter().all(|other| *cost <= other * SPREAD_MAX))
}

#[cfg(test)]
mod tests {
    use super::is_settled;

    #[test]
    fn only_the_last_three_rounds_have_to_agree() {
        assert!(is_settled(&[54.0, 12.9, 12.0, 13.1]));
        assert!(!is_settled(&[12.0, 12.0]));
        assert!(!is_settled(&[12.0, 12.0, 12.0, 14.0]));
    }

    #[test]
    fn slowly_falling_or_unknown_costs_are_not_settled() {
        assert!(!is_settled(&[54.0, 51.0, 48.0]));
        assert!(!is_settled(&[f64::NAN; 3]));
    }
}
