//! An old cluster at two sizes, ten times apart. A single change should cost at most twice as much in the larger one, and work
//! on everything at most twelve times as much.

mod cluster;
mod works;

use std::path::PathBuf;
use std::time::Duration;

use crate::failure::Result;
use crate::server::{Kind, process};
use cluster::AgedCluster;
use works::{SINGLE, WHOLE};

/// The ratio of the two sizes.
const FACTOR: usize = 10;
/// The marks for the ratios.
const SINGLE_RATIO_MAX: f64 = 2.0;
const WHOLE_RATIO_MAX: f64 = 12.0;
/// The kernel counts CPU time in steps of this size.
const CPU_STEP: Duration = Duration::from_millis(10);
/// A smaller rise of the resident memory is noise.
const MEMORY_STEP: u64 = 4 << 20;

/// Arguments of `aged`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// The server.
    #[arg(long, default_value = "ottla")]
    server: Kind,
    /// Topics of the smaller cluster. It also has so many groups, users and ACLs.
    #[arg(long, default_value_t = 1_000)]
    topics: usize,
    /// Leader epochs with records in each partition. Each costs a kill and a start.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(2..))]
    epochs: u8,
    /// Repetitions of each single change.
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..))]
    repeats: u32,
    /// Folder for the server's data.
    #[arg(long)]
    folder: Option<PathBuf>,
}

/// What one work has cost the server.
#[derive(Clone, Copy, Debug)]
struct WorkCost {
    cpu: Duration,
    /// The peak of the resident memory in bytes: its rise for a single change, all of it for work on everything.
    memory: u64,
}

/// Measures and prints.
pub(crate) fn run(options: &Options) -> Result<()> {
    let small = measure(options, options.topics)?;
    let large = measure(options, options.topics * FACTOR)?;
    println!("{} with {} and with {} topics", options.server.name(), options.topics, options.topics * FACTOR);
    println!("| work | CPU, ms | ratio | memory, MiB | ratio | mark |\n|---|---|---|---|---|---|");
    let single = SINGLE.iter().map(|(name, _)| (name, SINGLE_RATIO_MAX));
    let marks = single.chain(WHOLE.iter().map(|(name, _)| (name, WHOLE_RATIO_MAX)));
    for ((name, mark), (small, large)) in marks.zip(small.into_iter().zip(large)) {
        println!("{}", row(name, mark, small, large));
    }
    Ok(())
}

fn measure(options: &Options, topics: usize) -> Result<Vec<WorkCost>> {
    let folder = crate::scratch_folder(options.folder.as_deref())?;
    let mut cluster = AgedCluster::build(options.server, folder.path(), topics, options.epochs)?;
    let mut costs = Vec::new();
    for (_, change) in SINGLE {
        let pid = cluster.server.pid()?;
        process::take_peak(pid)?;
        let resident = process::resident(pid)?;
        let cost =
            cost_of(&mut cluster, |cluster| (0..options.repeats as usize).try_for_each(|turn| change(cluster, turn)))?;
        costs.push(WorkCost { cpu: cost.cpu / options.repeats, memory: cost.memory.saturating_sub(resident) });
    }
    for (_, work) in WHOLE {
        costs.push(cost_of(&mut cluster, work)?);
    }
    cluster.server.kill()?;
    Ok(costs)
}

/// Returns the CPU time and the peak of memory of a work. If it restarts the server, only the new process counts.
fn cost_of(cluster: &mut AgedCluster, work: impl Fn(&mut AgedCluster) -> Result<()>) -> Result<WorkCost> {
    let former = cluster.server.pid()?;
    let before = process::cpu(former)?;
    process::take_peak(former)?;
    work(cluster)?;
    let pid = cluster.server.pid()?;
    let cpu = process::cpu(pid)?.saturating_sub(if pid == former { before } else { Duration::ZERO });
    Ok(WorkCost { cpu: cpu.max(CPU_STEP), memory: process::take_peak(pid)? })
}

fn row(name: &str, mark: f64, small: WorkCost, large: WorkCost) -> String {
    let cpu_ratio = large.cpu.div_duration_f64(small.cpu);
    let memory_ratio = large.memory.max(MEMORY_STEP) as f64 / small.memory.max(MEMORY_STEP) as f64;
    let [small_ms, large_ms] = [small, large].map(|cost| cost.cpu.as_secs_f64() * 1e3);
    let [small_mib, large_mib] = [small, large].map(|cost| cost.memory >> 20);
    let verdict = if cpu_ratio.max(memory_ratio) <= mark { "met" } else { "missed" };
    format!(
        "| {name} | {small_ms:.2} → {large_ms:.2} | {cpu_ratio:.1} | {small_mib} → {large_mib} | {memory_ratio:.1} | {mark}: {verdict} |"
    )
}

#[cfg(test)]
mod tests {
    use super::{WorkCost, row};
    use std::time::Duration;

    #[test]
    fn either_ratio_misses_the_mark_and_noise_of_memory_does_not() {
        let cost = |ms, mib: u64| WorkCost { cpu: Duration::from_millis(ms), memory: mib << 20 };
        assert_eq!(row("x", 2.0, cost(2, 0), cost(3, 3)), "| x | 2.00 → 3.00 | 1.5 | 0 → 3 | 1.0 | 2: met |");
        assert!(row("x", 2.0, cost(2, 0), cost(5, 0)).ends_with("missed |"));
        assert!(row("x", 2.0, cost(2, 5), cost(2, 50)).ends_with("missed |"));
    }
}
