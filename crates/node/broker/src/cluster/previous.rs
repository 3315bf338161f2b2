//! Whether the logs have all that the former process of this broker wrote. Only then does the broker present that
//! process's epoch when it registers, and stay eligible to lead (KIP-966).

use ottla_log::LogDir;
use ottla_log::dir::boot::LastEnd;
use ottla_wire::Uuid;
use std::sync::Arc;

/// How the former process ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Previous {
    /// It stopped cleanly in this broker epoch.
    Stopped(i64),
    /// It was killed in this broker epoch. All its writes are in the page cache or on the disks.
    Killed(i64),
    /// Records may be missing.
    Incomplete,
}

impl Previous {
    /// Examines the log directories that work; `ids` are theirs, and `configured` is the length of `log.dirs`. The result
    /// is recorded in them, in case this process is killed before it has registered.
    pub(crate) fn examine(dirs: &[Arc<LogDir>], ids: &[Uuid], configured: usize) -> Previous {
        let epoch =
            common_epoch(dirs, ids).filter(|_| dirs.len() == configured && dirs.iter().all(|dir| has_all_logs(dir)));
        let Some(epoch) = epoch else {
            dirs.iter().for_each(|dir| dir.forget_broker_epoch());
            return Previous::Incomplete;
        };
        dirs.iter().for_each(|dir| dir.note_broker_epoch(epoch, ids));
        let is_clean = dirs.iter().all(|dir| dir.last_end() == LastEnd::Clean);
        if is_clean { Previous::Stopped(epoch) } else { Previous::Killed(epoch) }
    }
}

fn common_epoch(dirs: &[Arc<LogDir>], ids: &[Uuid]) -> Option<i64> {
    let mut epochs = dirs.iter().map(|dir| dir.previous_broker_epoch().or_else(|| dir.killed_broker_epoch(ids)));
    let first = epochs.next().flatten().filter(|epoch| *epoch >= 0)?;
    epochs.all(|other| other == Some(first)).then_some(first)
}

fn has_all_logs(dir: &LogDir) -> bool {
    let path = dir.path().display();
    match dir.missing_log() {
        Ok(None) => return true,
        Ok(Some(partition)) => tracing::warn!(
            dir = %path, %partition,
            "the directory of a partition is gone, so this broker starts as after a power loss"
        ),
        Err(error) => tracing::warn!(
            dir = %path, %error,
            "a log directory cannot be listed, so this broker starts as after a power loss"
        ),
    }
    false
}

#[cfg(test)]
mod tests;
