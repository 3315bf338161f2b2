//! Finds the offsets at which all partitions of a view's topic have the same commit.
//!
//! A view has one transaction at a time, so the last stable offset of one partition is always the end of a commit. But the markers
//! of a commit reach several partitions one after the other. Meanwhile, some partitions have an open transaction and others have none.

use super::cache::{Isolation, ReadableLog};
use super::topics::ClusterTopics;
use ottla_client::Wait;
use ottla_search::Cursor;
use std::time::Duration;

const POLLS_MAX: usize = 200;
const POLL_INTERVAL: Duration = Duration::from_millis(5);

impl ClusterTopics {
    /// Returns the offsets of a view's last commit, or None if they were not found in time.
    pub(super) fn commit_offsets(&self, ReadableLog { topic, offsets }: &ReadableLog) -> Option<Cursor> {
        for _ in 0..POLLS_MAX {
            let stable = self.ends(topic, Isolation::Committed)?;
            if stable.len() == 1
                || is_one_commit(
                    &stable,
                    &self.ends(topic, Isolation::Uncommitted)?,
                    &self.ends(topic, Isolation::Committed)?,
                )
            {
                let logs = offsets.0.iter().zip(stable);
                return Some(Cursor(
                    logs.map(|((partition, log), end)| (*partition, log.start.min(end)..end)).collect(),
                ));
            }
            self.client.host().sleep(POLL_INTERVAL).wait();
        }
        None
    }
}

/// The arguments are the ends of all partitions, in the order in which they were read.
fn is_one_commit(stable: &[i64], written: &[i64], stable_again: &[i64]) -> bool {
    let open = stable.iter().zip(written).filter(|(stable, written)| stable < written).count();
    stable == stable_again && (open == 0 || open == stable.len())
}

#[cfg(test)]
mod tests {
    use super::is_one_commit;

    #[test]
    fn ends_are_one_commit_unless_its_markers_may_be_under_way() {
        assert!(is_one_commit(&[5, 7], &[5, 7], &[5, 7]));
        assert!(is_one_commit(&[5, 7], &[6, 9], &[5, 7]));
        assert!(!is_one_commit(&[5, 7], &[5, 9], &[5, 7]));
        assert!(!is_one_commit(&[5, 7], &[6, 9], &[7, 7]));
    }
}
