//! The damaged segments of this broker, from their discovery until their repair.

use ottla_host::{Backoff, Host, Monotonic};
use ottla_log::verify::SegmentDamage;
use ottla_metadata::condition::DamagedSegment;
use ottla_replica::Partition;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// Most segments in a report, which is one string of the protocol.
const REPORTED_MAX: usize = 8;
/// Pauses between the attempts of a repair.
const RETRIES: Backoff = Backoff::up_to(Duration::from_secs(2), Duration::from_secs(300));
/// Interval at which known damage is reviewed, because its partition may have got another leader or other segments.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);
/// Least pause before a replica that leads again hands over again. Its successor may be damaged too.
const YIELD_PAUSE: Duration = Duration::from_secs(15);

/// A damaged segment, and the state of its repair.
#[derive(Clone)]
pub(crate) struct KnownDamage {
    pub(crate) partition: Arc<Partition>,
    pub(crate) damage: SegmentDamage,
    /// When the last attempt failed, unless the replica led then.
    followed_at: Option<Monotonic>,
    path: PathBuf,
    failures: u32,
    last_failure: Option<String>,
    due: Monotonic,
}

impl KnownDamage {
    fn is_due(&self, now: Monotonic) -> bool {
        self.due <= now
            || (self.partition.leads().is_ok() && self.followed_at.is_some_and(|at| at + YIELD_PAUSE <= now))
    }
}

/// Lock order: the lock is a leaf.
#[derive(Default)]
pub(crate) struct Damages {
    known: Mutex<BTreeMap<PathBuf, KnownDamage>>,
    added: Notify,
}

impl Damages {
    /// Waits until a repair may be due.
    pub(crate) async fn until_changed(&self, host: &Host) {
        if self.known.lock().is_empty() {
            return self.added.notified().await;
        }
        host.within(REVIEW_INTERVAL, self.added.notified()).await;
    }

    /// Adds a damaged segment, unless it is known.
    pub(super) fn add(&self, partition: &Arc<Partition>, damage: SegmentDamage) {
        let path = damage.path(partition.view());
        self.known.lock().entry(path.clone()).or_insert_with(|| {
            tracing::error!(
                file = %path.display(), position = damage.position, first_offset = damage.offset.0, last_offset = damage.end().0 - 1,
                "damaged segment found; it is repaired if other replicas have its records. Check the disk"
            );
            let partition = partition.clone();
            KnownDamage { partition, damage, followed_at: None, path, failures: 0, last_failure: None, due: Monotonic::default() }
        });
        self.added.notify_one();
    }

    /// Forgets the segments that have left their logs, and returns the one that has waited longest for a repair.
    pub(crate) fn next_due(&self, now: Monotonic) -> Option<KnownDamage> {
        let is_gone = |it: &KnownDamage| it.partition.is_readable().is_err() || !it.damage.is_in(it.partition.view());
        let gone: Vec<_> = self.known.lock().extract_if(.., |_, known| is_gone(known)).collect();
        // A truncation or a move between disks keeps the bytes in a new segment.
        gone.iter().for_each(|(_, known)| known.partition.view().report_damage(known.damage.offset));
        self.known.lock().values().filter(|known| known.is_due(now)).min_by_key(|known| known.due).cloned()
    }

    /// Schedules the next attempt after a failed repair.
    pub(crate) fn postpone(&self, mut known: KnownDamage, reason: String, now: Monotonic) {
        if known.last_failure.as_ref() != Some(&reason) {
            tracing::warn!(file = %known.path.display(), reason, "a damaged segment is not repaired yet; see `ottla health`");
        }
        known.failures += 1;
        known.followed_at = known.partition.leads().is_err().then_some(now);
        known.due = now + RETRIES.after(known.failures);
        known.last_failure = Some(reason);
        self.known.lock().insert(known.path.clone(), known);
    }

    /// Describes the first segments for health.
    pub(crate) fn report(&self) -> Vec<DamagedSegment> {
        let describe = |KnownDamage { partition, damage, path, last_failure, .. }: &KnownDamage| DamagedSegment {
            partition: partition.view().name().to_string(),
            details: format!(
                "{} is damaged from byte {}, within offsets {} to {}. The repair {}.",
                path.display(),
                damage.position,
                damage.offset,
                damage.end().0 - 1,
                last_failure.as_ref().map_or("is under way".to_owned(), |reason| format!("waits, because {reason}"))
            ),
        };
        self.known.lock().values().take(REPORTED_MAX).map(describe).collect()
    }
}
