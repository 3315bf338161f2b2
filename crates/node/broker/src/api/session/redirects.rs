//! The redirects to nearer replicas that one connection has been sent.
//!
//! A consumer comes back if its library ignores redirects, or if it cannot reach the replica. The leader then serves it.

use ottla_host::Monotonic;
use ottla_replica::fetch::PartitionId;
use std::collections::BTreeMap;
use std::time::Duration;

/// Redirects at one offset after which the leader serves the partition.
const ATTEMPTS_MAX: u8 = 3;
/// Time for which the leader then serves it.
const SERVED: Duration = Duration::from_secs(30);
/// Time after which a partition without a fetch is forgotten.
const KEPT: Duration = Duration::from_secs(3_600);
/// Time between two checks of the idle partitions that the consumer reads from a follower.
const REVIEW: Duration = Duration::from_secs(5);

/// The state of one connection. It has at most one entry for each partition that this broker has lately led.
#[derive(Default)]
pub(crate) struct Redirects {
    partitions: BTreeMap<PartitionId, RedirectAttempts>,
    next_sweep: Monotonic,
    next_review: Monotonic,
    /// Whether the consumer's subnet has been in this broker's rack at some time.
    pub(crate) was_mapped_here: bool,
    /// Whether the consumer has fetched a partition that this broker follows.
    pub(crate) reads_followers: bool,
}

#[derive(Default)]
struct RedirectAttempts {
    offset: i64,
    count: u8,
    at: Monotonic,
    served_until: Monotonic,
}

impl Redirects {
    /// Counts a redirect at `offset`. Returns false if the leader has to serve the fetch instead.
    pub(crate) fn attempt(&mut self, partition: PartitionId, offset: i64, now: Monotonic) -> bool {
        if now >= self.next_sweep {
            self.partitions.retain(|_, attempts| now.since(attempts.at) < KEPT);
            self.next_sweep = now + KEPT;
        }
        let attempts = self.partitions.entry(partition).or_default();
        if now < attempts.served_until {
            return false;
        }
        let count = if attempts.offset == offset { attempts.count + 1 } else { 1 };
        if count > ATTEMPTS_MAX {
            *attempts = RedirectAttempts { offset, count: 0, at: now, served_until: now + SERVED };
            return false;
        }
        *attempts = RedirectAttempts { offset, count, at: now, served_until: now };
        true
    }

    /// Returns true once in each interval in which all partitions of the fetch session are to be checked.
    pub(crate) fn begin_review(&mut self, now: Monotonic) -> bool {
        let is_due = self.reads_followers && now >= self.next_review;
        if is_due {
            self.next_review = now + REVIEW;
        }
        is_due
    }
}
