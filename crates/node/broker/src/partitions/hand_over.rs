//! A leader's part in a planned change: it pauses its partitions, and waits until the followers hold all their records.

use ottla_host::Host;
use ottla_replica::Partition;
use std::sync::Arc;
use std::time::Duration;

/// The timestamp with which a controller announces a change in ListOffsets. Apache Kafka has no such position, and does nothing.
pub(crate) const ANNOUNCEMENT: i64 = -1_000_001;
/// Longest wait for the followers.
pub(crate) const CATCH_UP_MAX: Duration = Duration::from_secs(5);
/// Interval between looks at a follower that is behind.
const LOOK_INTERVAL: Duration = Duration::from_millis(2);

/// Prepares partitions for a change that takes at most `change_max`. Returns those that are paused.
pub(crate) async fn prepare(host: &Host, led: Vec<Arc<Partition>>, change_max: Duration) -> Vec<Arc<Partition>> {
    let deadline = host.clock.monotonic() + CATCH_UP_MAX;
    let mut paused = Vec::new();
    for partition in led {
        if partition.pause(deadline + change_max).await {
            paused.push(partition);
        }
    }
    for partition in &paused {
        while let Some(follower) = partition.successor_behind().await {
            if host.clock.monotonic() >= deadline {
                tracing::warn!(
                    partition = %partition.view().name(), follower = follower.0,
                    "an in-sync follower has not caught up before a change of leader, so records with acks=1 may be lost \
                     here and in its other partitions; check that broker"
                );
                return paused;
            }
            host.sleep(LOOK_INTERVAL).await;
        }
    }
    paused
}
