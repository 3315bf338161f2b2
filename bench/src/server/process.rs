//! What the system knows of a process: CPU time, memory, descriptors, output.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use crate::failure::{Doing, Failure, Result};

/// Position of utime among the fields of `/proc/PID/stat` after the name in parentheses; stime follows.
const USER_TIME_AT: usize = 11;
const FLAGS_AT: usize = 6;
const PF_KTHREAD: u64 = 0x0020_0000;

/// CPU time in user space and in the kernel.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Times {
    pub(crate) user: Duration,
    pub(crate) system: Duration,
}

impl Times {
    /// Returns the sum over the processes with all their threads.
    pub(crate) fn of(pids: &[u32]) -> Result<Times> {
        let rate = rustix::param::clock_ticks_per_second() as f64;
        let mut sum = Times::default();
        for pid in pids {
            let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).doing("read the server's CPU time")?;
            let ticks = stat_ticks(&stat);
            let [user, system] = ticks.ok_or_else(|| Failure::Said(format!("/proc/{pid}/stat has another shape")))?;
            sum.user += Duration::from_secs_f64(user as f64 / rate);
            sum.system += Duration::from_secs_f64(system as f64 / rate);
        }
        Ok(sum)
    }

    /// Returns the time that was used after `earlier`.
    pub(crate) fn since(self, earlier: Times) -> Times {
        Times { user: self.user.saturating_sub(earlier.user), system: self.system.saturating_sub(earlier.system) }
    }

    /// Returns user and system time together.
    pub(crate) fn total(self) -> Duration {
        self.user + self.system
    }
}

/// User and system time of the process with all its threads.
pub(crate) fn cpu(pid: u32) -> Result<Duration> {
    Times::of(&[pid]).map(Times::total)
}

/// Returns the CPU time of the kernel's threads, which write pages back and free them. A thread that has ended keeps the time
/// that it had at the last call. In a container, which sees none of them, the time is zero.
pub(crate) fn kernel_threads() -> Result<Duration> {
    static SEEN: Mutex<BTreeMap<u32, u64>> = Mutex::new(BTreeMap::new());
    let mut seen = SEEN.lock().unwrap_or_else(PoisonError::into_inner);
    let entries = std::fs::read_dir("/proc").doing("list /proc")?.flatten();
    for pid in entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok()) {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        if let Some([user, system]) = stat_ticks(&stat).filter(|_| is_kernel_thread(&stat)) {
            seen.insert(pid, user + system);
        }
    }
    Ok(Duration::from_secs_f64(seen.values().sum::<u64>() as f64 / rustix::param::clock_ticks_per_second() as f64))
}

fn is_kernel_thread(stat: &str) -> bool {
    let flags = stat.rsplit_once(") ").and_then(|(_, after_name)| after_name.split(' ').nth(FLAGS_AT)?.parse().ok());
    flags.is_some_and(|flags: u64| flags & PF_KTHREAD != 0)
}

fn stat_ticks(stat: &str) -> Option<[u64; 2]> {
    let (_, after_name) = stat.rsplit_once(") ")?;
    let mut fields = after_name.split(' ').skip(USER_TIME_AT);
    Some([fields.next()?.parse().ok()?, fields.next()?.parse().ok()?])
}

/// Resident memory in bytes.
pub(crate) fn resident(pid: u32) -> Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).doing("read the server's memory")?;
    bytes_of(&status, "VmRSS:").ok_or_else(|| Failure::Said(format!("/proc/{pid}/status names no VmRSS")))
}

/// Returns the most resident memory since the last call, in bytes.
pub(crate) fn take_peak(pid: u32) -> Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).doing("read the server's memory")?;
    std::fs::write(format!("/proc/{pid}/clear_refs"), "5").doing("reset the server's peak of memory")?;
    bytes_of(&status, "VmHWM:").ok_or_else(|| Failure::Said(format!("/proc/{pid}/status names no VmHWM")))
}

/// Returns the bytes of a line such as `MemFree: 12 kB` in a file of `/proc`.
pub(crate) fn bytes_of(facts: &str, name: &str) -> Option<u64> {
    let line = facts.lines().find_map(|line| line.strip_prefix(name))?;
    line.trim().trim_end_matches(" kB").parse::<u64>().ok().map(|kib| kib << 10)
}

/// Open descriptors.
pub(crate) fn descriptors(pid: u32) -> Result<usize> {
    Ok(std::fs::read_dir(format!("/proc/{pid}/fd")).doing("count the server's descriptors")?.count())
}

/// Runs a command to its end; returns its output, or fails with what it has said of its failure.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let done = command.output().doing(&format!("run {program}"))?;
    if done.status.success() {
        return Ok(String::from_utf8_lossy(&done.stdout).into_owned());
    }
    Err(Failure::Said(format!("{program} ends with {}: {}", done.status, String::from_utf8_lossy(&done.stderr))))
}

#[cfg(test)]
mod tests {
    use super::{cpu, descriptors, is_kernel_thread, resident, stat_ticks};

    #[test]
    fn names_with_spaces_and_parentheses_do_not_shift_the_fields() {
        assert_eq!(stat_ticks("7 (a) b (c)) S 1 1 1 0 -1 4 1 0 0 0 30 12 0 0 20"), Some([30, 12]));
    }

    #[test]
    fn kernel_thread_is_known_by_its_flag() {
        assert!(is_kernel_thread("9 (kworker/u8:0) I 2 0 0 0 -1 69238880 0 0 0 0 0 12"));
        assert!(!is_kernel_thread("9 (kworker) S 2 1 1 0 -1 4194560 0 0 0 0 0 12"));
    }

    #[test]
    fn own_process_can_be_read() {
        let pid = std::process::id();
        assert!(cpu(pid).is_ok());
        assert!(resident(pid).unwrap() > 100_000);
        assert!(descriptors(pid).unwrap() >= 3);
    }
}
