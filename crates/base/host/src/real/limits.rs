//! The limits of this process: its rlimits, its control groups and the memory of the machine.

use super::runtime::{THREADS, default_threads};
use crate::reserves::{ProcessLimits, Reserves};
use rustix::process::{Resource, getrlimit};
use std::path::Path;
use std::sync::{Arc, LazyLock, OnceLock};

/// The memory that is assumed if the system has no `/proc/meminfo`.
const ASSUMED_MEMORY: u64 = 2 << 30;

/// Returns the budgets of this process. They are static because its runtimes share one table of descriptors.
#[must_use]
pub fn process_reserves() -> Arc<Reserves> {
    static RESERVES: LazyLock<Arc<Reserves>> = LazyLock::new(|| Reserves::new(Arc::new(RealLimits::default())));
    RESERVES.clone()
}

#[derive(Default)]
struct RealLimits {
    /// Read at the first use, so that a client reads no files.
    memory_bytes: OnceLock<usize>,
    processors: OnceLock<usize>,
}

impl ProcessLimits for RealLimits {
    fn descriptors(&self) -> usize {
        getrlimit(Resource::Nofile).current.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX)
    }

    fn processors(&self) -> usize {
        // The start of the runtime reports a wrong value.
        *self.processors.get_or_init(|| default_threads(&std::env::var_os(THREADS).unwrap_or_default()).unwrap_or(1))
    }

    fn memory_bytes(&self) -> usize {
        *self.memory_bytes.get_or_init(|| {
            let of_files = memory_in_files(|path| std::fs::read_to_string(path).ok());
            let rlimits = [Resource::Data, Resource::As].into_iter().filter_map(|resource| getrlimit(resource).current);
            usize::try_from(rlimits.fold(of_files, u64::min)).unwrap_or(usize::MAX)
        })
    }
}

/// Returns the lowest limit of the machine, of the control groups of the process, and of their parents.
fn memory_in_files(read: impl Fn(&Path) -> Option<String>) -> u64 {
    let mut lowest = read(Path::new("/proc/meminfo")).as_deref().and_then(machine_bytes).unwrap_or(ASSUMED_MEMORY);
    for line in read(Path::new("/proc/self/cgroup")).unwrap_or_default().lines() {
        let Some((controllers, group)) = line.split_once(':').and_then(|(_, rest)| rest.split_once(":/")) else {
            continue;
        };
        let names: &[&str] = match controllers {
            "" => &["memory.max", "memory.high"],
            "memory" => &["memory.limit_in_bytes"],
            _ => continue,
        };
        // A container may see its own group as the root, which is the last ancestor.
        for ancestor in Path::new(group).ancestors() {
            let dir = Path::new("/sys/fs/cgroup").join(controllers).join(ancestor);
            let limits = names.iter().filter_map(|name| read(&dir.join(name))?.trim().parse().ok());
            lowest = limits.fold(lowest, u64::min);
        }
    }
    lowest
}

fn machine_bytes(meminfo: &str) -> Option<u64> {
    let total = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    total.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::{ASSUMED_MEMORY, Path, memory_in_files};

    fn memory_with(files: &[(&str, &str)]) -> u64 {
        memory_in_files(|path| {
            files.iter().find(|(name, _)| Path::new(name) == path).map(|(_, text)| (*text).to_owned())
        })
    }

    #[test]
    fn lowest_limit_of_a_group_and_its_parents_counts() {
        let own = ("/sys/fs/cgroup/a/b/memory.max", "max\n");
        assert_eq!(
            memory_with(&[("/proc/self/cgroup", "0::/a/b\n"), own, ("/sys/fs/cgroup/a/memory.max", "700\n")]),
            700
        );
        let root = ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "500\n");
        assert_eq!(memory_with(&[("/proc/self/cgroup", "5:cpu:/\n4:memory:/docker/1\n"), root]), 500);
    }

    #[test]
    fn without_a_group_the_machine_is_the_limit() {
        assert_eq!(memory_with(&[("/proc/meminfo", "MemTotal:   8388608 kB\n")]), 8 << 30);
        assert_eq!(memory_with(&[]), ASSUMED_MEMORY);
    }
}
