//! How busy some processes and the whole machine are.

use std::collections::BTreeMap;
use std::fs::read_to_string;
use std::path::PathBuf;
use std::time::Instant;

use super::process::Times;
use crate::failure::{Doing, Result};

pub(crate) struct BusySample {
    at: Instant,
    /// The CPU time of the processes, including threads that have ended.
    processes: Times,
    /// The nanoseconds of each compiler thread of a JVM. They are left out, because they rest in a server that has run for long.
    compilers: BTreeMap<PathBuf, f64>,
    /// The ticks of all processors: user, nice, system, idle, iowait, irq, softirq and steal.
    ticks: Vec<f64>,
}

impl BusySample {
    pub(crate) fn of(pids: &[u32]) -> Result<BusySample> {
        let mut compilers = BTreeMap::new();
        for pid in pids {
            for thread in std::fs::read_dir(format!("/proc/{pid}/task")).doing("list the server's threads")?.flatten() {
                // The thread may have ended.
                let read = |name| read_to_string(thread.path().join(name)).unwrap_or_default();
                if read("comm").contains("CompilerThre") {
                    compilers.extend(numbers(&read("schedstat")).next().map(|time| (thread.path(), time)));
                }
            }
        }
        let ticks = numbers(&read_to_string("/proc/stat").doing("read /proc/stat")?).take(8).collect();
        Ok(BusySample { at: Instant::now(), processes: Times::of(pids)?, compilers, ticks })
    }

    /// Returns the milliseconds of CPU in each second.
    pub(crate) fn busy_since(&self, earlier: &BusySample) -> f64 {
        let compiled_ns: f64 =
            self.compilers.iter().map(|(thread, time)| time - earlier.compilers.get(thread).unwrap_or(&0.0)).sum();
        let used_ms = self.processes.since(earlier.processes).total().as_secs_f64() * 1e3 - compiled_ns / 1e6;
        used_ms / (self.at - earlier.at).as_secs_f64()
    }

    /// Returns the percentage of the machine that was idle.
    pub(crate) fn idle_since(&self, earlier: &BusySample) -> f64 {
        let passed = || self.ticks.iter().zip(&earlier.ticks).map(|(now, before)| now - before);
        100.0 * passed().skip(3).take(2).sum::<f64>() / passed().sum::<f64>()
    }
}

fn numbers(text: &str) -> impl Iterator<Item = f64> {
    text.split_whitespace().filter_map(|word| word.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::{BusySample, numbers, read_to_string};

    #[test]
    fn thread_that_has_ended_counts() {
        let own_ms = || numbers(&read_to_string("/proc/thread-self/schedstat").unwrap()).next().unwrap() / 1e6;
        let before = BusySample::of(&[std::process::id()]).unwrap();
        std::thread::spawn(move || while own_ms() < 200.0 {}).join().unwrap();
        let after = BusySample::of(&[std::process::id()]).unwrap();

        let used_ms = after.busy_since(&before) * (after.at - before.at).as_secs_f64();
        assert!(used_ms > 150.0, "{used_ms}");
    }
}
