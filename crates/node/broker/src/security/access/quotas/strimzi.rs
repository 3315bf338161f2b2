//! Strimzi's static quotas: all clients of a broker share one limit, and producers are held while a volume is nearly full.

use crate::cluster::Cluster;
use crate::peers::brokers::Brokers;
use ottla_messages::describe_log_dirs::DescribeLogDirsRequest;
use ottla_metadata::quota::{Limit, Limited};
use ottla_metadata::settings::config::strimzi::{SpaceFloor, StaticQuotas, StorageQuota};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

/// Longest wait for the volumes of one broker.
const DESCRIPTION_MAX: Duration = Duration::from_secs(10);

/// The limits of one broker.
pub(super) struct SharedLimits {
    settings: StaticQuotas,
    /// The part of their quota that producers get. Lock order: a leaf.
    factor: Mutex<f64>,
    /// The latest check. Lock order: a leaf.
    volumes: Mutex<Volumes>,
}

/// The result of a check of free space. A later variant outweighs an earlier one.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Volumes {
    Roomy,
    Unknown { broker: BrokerId, reason: String },
    NearlyFull { broker: BrokerId, dir: String },
}

impl SharedLimits {
    pub(super) fn new(settings: StaticQuotas) -> SharedLimits {
        SharedLimits { settings, factor: Mutex::new(1.0), volumes: Mutex::new(Volumes::Roomy) }
    }

    /// Returns the limit that a user shares with all others.
    pub(super) fn find(&self, limited: Limited, user: &str) -> Option<Limit> {
        if self.settings.excluded.contains(user) {
            return None;
        }
        let per_second = match limited {
            Limited::Produce => {
                let factor = *self.factor.lock();
                if factor > 0.0 { self.settings.produce? * factor } else { 0.0 }
            }
            Limited::Fetch => self.settings.fetch?,
            Limited::RequestTime => self.settings.request?,
            Limited::Mutations => return None,
        };
        Some(Limit { is_per_user: false, is_per_client: false, per_second: per_second.max(1.0) })
    }

    /// Limits the wait of a held producer to the next check. At one byte per second it would last days after space is free.
    pub(super) fn bounded(&self, wait: Duration) -> Duration {
        self.settings.storage.filter(|_| *self.factor.lock() <= 0.0).map_or(wait, |quota| wait.min(quota.interval))
    }

    /// Returns why producers get less than their quota, if they do.
    pub(super) fn cause_of_hold(&self) -> Option<String> {
        if *self.factor.lock() >= 1.0 {
            return None;
        }
        match &*self.volumes.lock() {
            Volumes::Roomy => None,
            Volumes::Unknown { broker, .. } => Some(format!("The free space of broker {broker} cannot be read")),
            Volumes::NearlyFull { broker, dir } => Some(format!("{dir} of broker {broker} has too little free space")),
        }
    }

    /// Checks the volumes of all active brokers for as long as the task runs.
    pub(super) async fn watch_volumes(self: Arc<Self>, cluster: Arc<Cluster>) {
        let Some(quota) = self.settings.storage else { return };
        let host = &cluster.host;
        let brokers = Brokers::new(host, &cluster.config, cluster.control.outgoing(), "storage-quota");
        let mut known_at = host.clock.monotonic();
        loop {
            let volumes = check_all(&cluster, &brokers, quota.floor).await;
            if !matches!(volumes, Volumes::Unknown { .. }) {
                known_at = host.clock.monotonic();
            }
            self.follow(&volumes, &quota, host.clock.monotonic().since(known_at));
            host.sleep(quota.interval).await;
        }
    }

    fn follow(&self, volumes: &Volumes, quota: &StorageQuota, unknown_for: Duration) {
        let former = *self.factor.lock();
        let factor = match volumes {
            Volumes::Roomy => {
                if former < 1.0 {
                    tracing::info!("all volumes have room again, so producers get their whole quota");
                }
                1.0
            }
            Volumes::Unknown { broker, reason } => {
                let factor = if unknown_for > quota.validity { quota.fallback_factor } else { former };
                tracing::warn!(%broker, reason, factor, "the storage quota cannot read the free space of a broker");
                factor
            }
            Volumes::NearlyFull { broker, dir } => {
                tracing::warn!(%broker, dir, "a volume has reached the storage quota: producers are held; free some space");
                0.0
            }
        };
        *self.volumes.lock() = volumes.clone();
        *self.factor.lock() = factor;
    }
}

async fn check_all(cluster: &Cluster, brokers: &Brokers, floor: SpaceFloor) -> Volumes {
    let image = cluster.image_cell.load_full();
    brokers.follow(&image);
    let active: Vec<BrokerId> = image.brokers().filter(|broker| broker.is_active()).map(|broker| broker.id).collect();
    let mut worst = Volumes::Roomy;
    for broker in active {
        let checked = check(cluster, brokers, broker, floor).await;
        worst = worst.max(checked.unwrap_or_else(|reason| Volumes::Unknown { broker, reason }));
    }
    worst
}

async fn check(cluster: &Cluster, brokers: &Brokers, broker: BrokerId, floor: SpaceFloor) -> Result<Volumes, String> {
    let connection = brokers.connection(broker).await?;
    let request = DescribeLogDirsRequest { topics: Some(Vec::new()) };
    let deadline = cluster.host.clock.monotonic() + DESCRIPTION_MAX;
    let reply = connection.call(&request, None, deadline).await.map_err(|error| error.to_string())?;
    let response = reply.body().map_err(|error| error.to_string())?;
    if response.error_code != 0 {
        return Err(ErrorCode::from_code(response.error_code).name().to_owned());
    }
    // An offline directory has no size, and takes no records.
    let full = response.results.iter().filter(|dir| dir.total_bytes > 0).find(|dir| match floor {
        SpaceFloor::Bytes(bytes) => dir.usable_bytes <= bytes,
        SpaceFloor::Ratio(ratio) => dir.usable_bytes as f64 <= ratio * dir.total_bytes as f64,
    });
    Ok(full.map_or(Volumes::Roomy, |dir| Volumes::NearlyFull { broker, dir: dir.log_dir.to_string() }))
}

#[cfg(test)]
mod tests {
    use super::{BrokerId, Duration, Limited, SharedLimits, SpaceFloor, StaticQuotas, StorageQuota, Volumes};

    #[test]
    fn last_check_counts_until_it_expires_and_then_the_fallback_does() {
        let minute = Duration::from_secs(60);
        let quota =
            StorageQuota { floor: SpaceFloor::Bytes(1), interval: minute, validity: minute, fallback_factor: 0.5 };
        let excluded = ["admin".to_owned()].into();
        let limits = SharedLimits::new(StaticQuotas {
            produce: Some(100.0),
            fetch: None,
            request: None,
            excluded,
            storage: Some(quota),
        });
        let full = Volumes::NearlyFull { broker: BrokerId(1), dir: String::new() };
        let unknown = Volumes::Unknown { broker: BrokerId(2), reason: String::new() };
        for (volumes, minutes, rate) in
            [(&full, 0, 1.0), (&unknown, 1, 1.0), (&unknown, 2, 50.0), (&Volumes::Roomy, 0, 100.0)]
        {
            limits.follow(volumes, &quota, minute * minutes);
            assert_eq!(limits.find(Limited::Produce, "alice").map(|limit| limit.per_second), Some(rate));
            assert_eq!(limits.find(Limited::Produce, "admin").or(limits.find(Limited::Fetch, "alice")), None);
        }
    }
}
