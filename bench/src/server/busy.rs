//! How busy the threads of some processes and the whole machine are, to the nanosecond.

use std::collections::BTreeMap;
use std::fs::read_to_string;
use std::path::PathBuf;
use std::time::Instant;

use crate::failure::{Doing, Result};

pub(crate) struct BusySample {
    at: Instant,
    /// The nanoseconds of each thread. A JVM's compilers are left out, because they rest in a server that has run for long.
    threads: BTreeMap<PathBuf, f64>,
    /// The ticks of all processors: user, nice, system, idle, iowait, irq, softirq and steal.
    ticks: Vec<f64>,
}

impl BusySample {
    pub(crate) fn of(pids: &[u32]) -> Result<BusySample> {
        let mut threads = BTreeMap::new();
        for pid in pids {
            for thread in std::fs::read_dir(format!("/proc/{pid}/task")).doing("list the server's threads")?.flatten() {
                // The thread may have ended.
                let read = |name| read_to_string(thread.path().join(name)).unwrap_or_default();
                if !read("comm").contains("CompilerThre") {
                    threads.extend(numbers(&read("schedstat")).next().map(|time| (thread.path(), time)));
                }
            }
        }
        let ticks = numbers(&read_to_string("/proc/stat").doing("read /proc/stat")?).take(8).collect();
        Ok(BusySample { at: Instant::now(), threads, ticks })
    }

    /// Returns the milliseconds of CPU in each second.
    pub(crate) fn busy_since(&self, earlier: &BusySample) -> f64 {
        let used: f64 =
            self.threads.iter().map(|(thread, time)| time - earlier.threads.get(thread).unwrap_or(&0.0)).sum();
        used / 1e6 / (self.at - earlier.at).as_secs_f64()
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
