//! Whether a tiered partition takes records. On disks from an earlier time, they would get offsets that the store holds.

use super::Tier;
use ottla_host::Watched;
use ottla_replica::Partition;
use ottla_wire::Uuid;
use ottla_wire::ids::{LeaderEpoch, PartitionIndex};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Longest time for which producers wait for a store that does not respond.
pub(super) const PATIENCE: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(10);

/// What this broker knows of the age of its cluster's disks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Trust {
    /// The store's token was not read yet.
    Undecided,
    /// They are the ones that ran last.
    Full,
    /// They may be a copy, so each partition is first compared with the store.
    Wary,
    /// They are a stale copy.
    Stale,
}

/// The outcome of comparing a partition with the store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Review {
    /// Nothing is left to do in this leader epoch.
    Passed(LeaderEpoch),
    /// The store does not respond. Producers go on, as in any outage.
    Unread,
    /// The partition takes no record, for this reason.
    Held(String),
}

pub(crate) struct Intake {
    pub(super) trust: Watched<Trust>,
    /// Lock order: a leaf.
    pub(super) reviews: Mutex<BTreeMap<(Uuid, PartitionIndex), Review>>,
}

impl Intake {
    pub(super) fn new() -> Intake {
        Intake { trust: Watched::new(Trust::Undecided), reviews: Mutex::default() }
    }

    pub(super) fn review(&self, partition: &Partition) -> Option<Review> {
        self.reviews.lock().get(&(partition.topic_id(), partition.index())).cloned()
    }

    pub(super) fn note(&self, partition: &Partition, review: Review) {
        self.reviews.lock().insert((partition.topic_id(), partition.index()), review);
    }

    pub(super) fn first_hold(&self) -> Option<String> {
        self.reviews.lock().values().find_map(|review| match review {
            Review::Held(why) => Some(why.clone()),
            Review::Passed(_) | Review::Unread => None,
        })
    }
}

impl Tier {
    /// Returns why a tiered partition takes no record now.
    pub(crate) fn refusal(&self, partition: &Partition) -> Option<String> {
        self.admission(partition)
            .unwrap_or_else(|| Err("The partition is being compared with tiered storage.".to_owned()))
            .err()
    }

    /// Returns whether the log may yet continue behind the store. A reader must not take its end for a truncation.
    pub(crate) fn may_skip_ahead(&self, partition: &Partition) -> bool {
        partition.view().is_tiered() && self.intake.trust.get() != Trust::Stale && self.refusal(partition).is_some()
    }

    /// Returns whether [`Tier::refusal`] waits for the store.
    pub(crate) fn is_undecided(&self, partition: &Partition) -> bool {
        self.admission(partition).is_none() && partition.leads().is_ok()
    }

    /// Waits a bounded time for that decision.
    pub(crate) async fn until_decided(&self, partitions: &[&Arc<Partition>]) {
        let deadline = self.host.clock.monotonic() + 2 * PATIENCE;
        while partitions.iter().any(|partition| self.is_undecided(partition)) && self.host.clock.monotonic() < deadline
        {
            self.host.sleep(POLL).await;
        }
    }

    fn admission(&self, partition: &Partition) -> Option<Result<(), String>> {
        match self.intake.trust.get() {
            Trust::Full => Some(Ok(())),
            Trust::Undecided => None,
            Trust::Stale => {
                Some(Err("Another copy of this cluster owns its tiered storage; see `ottla health`.".to_owned()))
            }
            Trust::Wary => match self.intake.review(partition) {
                Some(Review::Passed(_) | Review::Unread) => Some(Ok(())),
                Some(Review::Held(why)) => Some(Err(why)),
                None => self.objects.trouble().map(|_| Ok(())),
            },
        }
    }
}
