//! Tracks recent quota usage of clients.

mod strimzi;

use super::Caller;
use crate::cluster::Cluster;
use ottla_host::striped::{Padded, spread};
use ottla_host::tasks::TaskHandle;
use ottla_metadata::quota::{Bucket, Limit, Limited, Rate, connection_rate, find};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use strimzi::SharedLimits;

/// Maximum number of tracked clients. Clients choose their ids, and must not be able to exhaust memory.
const SHARERS_MAX: usize = 10_000;
/// Client ids that agree in so many bytes share their usage.
const CLIENT_BYTES_MAX: usize = 512;
/// Parts of the rates, each with its own lock.
const PARTS: usize = 16;
/// Maximum number of tracked clients in a part. It leaves room for an uneven spread of [`SHARERS_MAX`] clients.
const PART_SHARERS_MAX: usize = 2 * SHARERS_MAX / PARTS;

/// Key of a shared quota. It includes the user and the client id only if the quota is specific to them.
type Sharer = (Limited, Option<Box<str>>, Option<Box<str>>);

/// Usage by quota key. Lock order: each is a leaf.
pub(crate) struct Quotas {
    cluster: Arc<Cluster>,
    /// Replaces the quotas of users and client ids.
    shared: Option<Arc<SharedLimits>>,
    rates: [Padded<Mutex<BTreeMap<Sharer, Usage>>>; PARTS],
    mutations: Mutex<BTreeMap<Sharer, Bucket>>,
    connections: Mutex<BTreeMap<IpAddr, Rate>>,
}

/// Recent usage under one quota key.
#[derive(Default)]
struct Usage {
    rate: Rate,
    /// The throttle time of the latest request.
    throttled: Duration,
}

/// Quota decision for a partition mutation.
pub(crate) enum Mutation {
    /// The mutation is allowed, and the client is then throttled for this time.
    Allowed(Duration),
    /// The mutation is rejected, and the client waits this long before it retries.
    Refused(Duration),
}

impl Quotas {
    pub(super) fn new(cluster: Arc<Cluster>) -> Quotas {
        let shared = cluster.config.static_quotas.clone().map(|settings| Arc::new(SharedLimits::new(settings)));
        Quotas {
            cluster,
            shared,
            rates: Default::default(),
            mutations: Mutex::default(),
            connections: Mutex::default(),
        }
    }

    /// Starts the task of Strimzi's storage quota.
    pub(crate) fn watch_volumes(&self) -> Option<Arc<dyn TaskHandle>> {
        let watch = self.shared.clone()?.watch_volumes(self.cluster.clone());
        Some(self.cluster.host.tasks.spawn("storage quota", Box::pin(watch)))
    }

    /// Returns why the storage quota holds producers, if it does.
    pub(crate) fn cause_of_hold(&self) -> Option<String> {
        self.shared.as_ref()?.cause_of_hold()
    }

    /// Returns whether any client may have a quota.
    pub(crate) fn exist(&self) -> bool {
        self.shared.is_some() || self.cluster.image().quota_count() > 0
    }

    /// Adds `amount` to the client's usage, and returns the throttle time.
    pub(crate) fn charge(&self, caller: &impl Caller, client: &str, limited: Limited, amount: f64) -> Duration {
        let Some((limit, sharer)) = self.limit(caller, client, limited) else { return Duration::ZERO };
        let (windows, now) = (self.cluster.config.quota_windows, self.cluster.host.clock.monotonic());
        let mut rates = self.rates_of(&sharer).lock();
        let usage = slot(&mut rates, PART_SHARERS_MAX, sharer, |usage| usage.rate.is_idle(windows, now));
        let wait = usage.rate.record(windows, now, (amount, limit.per_second));
        let wait = self.shared.as_ref().map_or(wait, |shared| shared.bounded(wait));
        // Kafka caps the throttle time of the request quota at one sample window.
        usage.throttled = if limited == Limited::RequestTime { wait.min(windows.length) } else { wait };
        usage.throttled
    }

    /// Returns the throttle time before the client may fetch `bytes`. Returns None, and charges the bytes, if it may
    /// fetch them now.
    pub(crate) fn hold_fetch(&self, caller: &impl Caller, client: &str, bytes: usize) -> Option<Duration> {
        let (limit, sharer) = self.limit(caller, client, Limited::Fetch)?;
        let (windows, now) = (self.cluster.config.quota_windows, self.cluster.host.clock.monotonic());
        let mut rates = self.rates_of(&sharer).lock();
        let usage = slot(&mut rates, PART_SHARERS_MAX, sharer, |usage| usage.rate.is_idle(windows, now));
        let wait = usage.rate.hold(windows, now, (bytes as f64, limit.per_second));
        usage.throttled = wait.unwrap_or_default();
        wait
    }

    /// Returns the quota keys that were used recently, each with its rate and its latest throttle time.
    pub(crate) fn usage(&self) -> Vec<(Sharer, f64, Duration)> {
        let (windows, now) = (self.cluster.config.quota_windows, self.cluster.host.clock.monotonic());
        let mut found = Vec::new();
        for part in &self.rates {
            for (sharer, usage) in part.lock().iter_mut() {
                if !usage.rate.is_idle(windows, now) {
                    found.push((sharer.clone(), usage.rate.per_second(windows, now), usage.throttled));
                }
            }
        }
        found.sort_by(|one, other| one.0.cmp(&other.0));
        found
    }

    /// Returns the most bytes that the caller's client can ever get at once.
    pub(crate) fn fetch_bytes_max(&self, caller: &impl Caller, client: &str) -> usize {
        if !self.exist() {
            return usize::MAX;
        }
        let windows = self.cluster.config.quota_windows;
        let seconds = (windows.length * (windows.count - 1).max(1)).as_secs_f64();
        self.limit(caller, client, Limited::Fetch)
            .map_or(usize::MAX, |(limit, _)| (limit.per_second * seconds) as usize)
    }

    /// Takes partitions that are created or deleted from the quota of the caller's client. If the quota is strict, none are
    /// allowed while it is used up.
    pub(crate) fn charge_mutation(
        &self,
        caller: &impl Caller,
        client: &str,
        (partitions, is_strict): (usize, bool),
    ) -> Mutation {
        let Some((limit, sharer)) = self.limit(caller, client, Limited::Mutations) else {
            return Mutation::Allowed(Duration::ZERO);
        };
        let (windows, now) = (self.cluster.config.mutation_windows, self.cluster.host.clock.monotonic());
        let mut buckets = self.mutations.lock();
        let bucket = slot(&mut buckets, SHARERS_MAX, sharer, |bucket| bucket.is_full(now));
        let amount = (partitions as f64, limit.per_second);
        if !is_strict {
            return Mutation::Allowed(bucket.overdraw(windows, now, amount));
        }
        match bucket.take(windows, now, amount) {
            Ok(()) => Mutation::Allowed(Duration::ZERO),
            Err(wait) => Mutation::Refused(wait),
        }
    }

    /// Counts a connection from an address. If the address has opened too many recently, returns how long it stays
    /// unserved before it is closed (KIP-612).
    pub(crate) fn hold_connection(&self, address: IpAddr) -> Option<Duration> {
        if !self.exist() {
            return None;
        }
        let per_second = connection_rate(&self.cluster.image(), address)?;
        let (windows, now) = (self.cluster.config.quota_windows, self.cluster.host.clock.monotonic());
        let mut rates = self.connections.lock();
        let rate = slot(&mut rates, SHARERS_MAX, address, |rate| rate.is_idle(windows, now));
        Some(rate.hold(windows, now, (1.0, per_second))?.min(windows.length))
    }

    fn rates_of(&self, sharer: &Sharer) -> &Mutex<BTreeMap<Sharer, Usage>> {
        let (limited, user, client) = sharer;
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one((user, client));
        // The quotas of one client lie in different parts, because a request is charged to two of them.
        &self.rates[(spread(hash, PARTS) + *limited as usize) % PARTS]
    }

    /// Returns the client's limit and its quota key.
    fn limit(&self, caller: &impl Caller, client: &str, limited: Limited) -> Option<(Limit, Sharer)> {
        let user = caller.principal().name();
        let limit = match &self.shared {
            Some(shared) => shared.find(limited, user)?,
            None => find(&self.cluster.image(), limited, user, client)?,
        };
        let client = &client[..client.floor_char_boundary(CLIENT_BYTES_MAX)];
        let sharer = (limited, limit.is_per_user.then(|| user.into()), limit.is_per_client.then(|| client.into()));
        Some((limit, sharer))
    }
}

/// Returns the usage entry for a key. If the map has `max` entries, idle entries are evicted first.
fn slot<K: Ord, T: Default>(
    known: &mut BTreeMap<K, T>,
    max: usize,
    sharer: K,
    mut is_idle: impl FnMut(&mut T) -> bool,
) -> &mut T {
    if known.len() >= max && !known.contains_key(&sharer) {
        known.retain(|_, used| !is_idle(used));
        if known.len() >= max {
            known.pop_first();
        }
    }
    known.entry(sharer).or_default()
}
