//! Client quotas: whose limit holds for a request, and how long a client over its limit has to wait (KIP-13, KIP-124).

mod bucket;

use core::net::IpAddr;
use std::collections::VecDeque;
use std::time::Duration;

use ottla_host::Monotonic;

use crate::image::Image;
use crate::settings::config::Windows;
pub use bucket::Bucket;

/// What a quota of users and clients limits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Limited {
    /// Bytes of produce requests.
    Produce,
    /// Bytes of responses to consumers.
    Fetch,
    /// Time of threads, in percent of one.
    RequestTime,
    /// Partitions that are created and deleted (KIP-599).
    Mutations,
}

impl Limited {
    /// Returns the name of the quota.
    #[must_use]
    pub fn key(self) -> &'static str {
        match self {
            Limited::Produce => "producer_byte_rate",
            Limited::Fetch => "consumer_byte_rate",
            Limited::RequestTime => "request_percentage",
            Limited::Mutations => "controller_mutation_rate",
        }
    }
}

/// A limit, and which requests share it.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Limit {
    /// Each user has it for itself.
    pub is_per_user: bool,
    /// Each client id has it for itself.
    pub is_per_client: bool,
    /// What is allowed in a second.
    pub per_second: f64,
}

/// Returns the limit of a user's client. The most specific quota holds: one of the user before one of all users, and in each
/// case one of the client id before one of all client ids before one of no client id.
#[must_use]
pub fn find(image: &Image, limited: Limited, user: &str, client: &str) -> Option<Limit> {
    let part = |kind: &str, name: Option<&str>| (kind.to_owned(), name.map(str::to_owned));
    for user in [Some(Some(user)), Some(None), None] {
        for client in [Some(Some(client)), Some(None), None] {
            // Entities are sorted by the names of their kinds.
            let entity: Vec<_> = client
                .map(|name| part("client-id", name))
                .into_iter()
                .chain(user.map(|name| part("user", name)))
                .collect();
            if let Some(per_second) = image.quota(entity, limited.key()) {
                return Some(Limit { is_per_user: user.is_some(), is_per_client: client.is_some(), per_second });
            }
        }
    }
    None
}

/// Returns how many connections an address may open in a second, None for any number (KIP-612).
#[must_use]
pub fn connection_rate(image: &Image, address: IpAddr) -> Option<f64> {
    const KEY: &str = "connection_creation_rate";
    let address = address.to_canonical();
    let of = |name: Option<String>| image.quota(vec![("ip".to_owned(), name)], KEY);
    // Users may write an IPv6 address in several ways.
    let written_otherwise = || {
        let is_same = |name: &Option<String>| name.as_ref().is_some_and(|name| name.parse::<IpAddr>() == Ok(address));
        image
            .quotas_of_type("ip")
            .find(|(entity, key, _)| *key == KEY && entity.first().is_some_and(|(_, name)| is_same(name)))
            .map(|(_, _, value)| value)
    };
    of(Some(address.to_string())).or_else(|| address.is_ipv6().then(written_otherwise)?).or_else(|| of(None))
}

/// What happened since `start`.
#[derive(Clone, Copy, Debug)]
struct Sample {
    start: Monotonic,
    last: Monotonic,
    amount: f64,
}

/// What a client has used lately.
#[derive(Clone, Debug, Default)]
pub struct Rate(VecDeque<Sample>);

impl Rate {
    /// Returns how long the client has to wait before it may use `amount`, or None if it may now: then that is added. A client that
    /// has used nothing lately may use any amount, because it could never have a larger one otherwise.
    pub fn hold(&mut self, windows: Windows, now: Monotonic, (amount, per_second): (f64, f64)) -> Option<Duration> {
        self.forget(windows, now);
        let wait = self.excess(windows, now, (amount, per_second));
        if wait > Duration::ZERO && self.used() > 0.0 {
            return Some(wait);
        }
        self.record(windows, now, (amount, per_second));
        None
    }

    /// Adds what the client has used, and returns how long it has to wait until its rate is `per_second` again.
    pub fn record(&mut self, windows: Windows, now: Monotonic, (amount, per_second): (f64, f64)) -> Duration {
        self.forget(windows, now);
        match self.0.back_mut().filter(|sample| now.since(sample.start) < windows.length) {
            Some(sample) => {
                sample.amount += amount;
                sample.last = now;
            }
            None => self.0.push_back(Sample { start: now, last: now, amount }),
        }
        self.excess(windows, now, (0.0, per_second))
    }

    /// Returns what the client has used in a second, on average over the samples.
    pub fn per_second(&mut self, windows: Windows, now: Monotonic) -> f64 {
        self.forget(windows, now);
        self.used() / self.span(windows, now).as_secs_f64()
    }

    fn used(&self) -> f64 {
        self.0.iter().map(|sample| sample.amount).sum()
    }

    /// Returns how long it takes until what was used and `more` are allowed.
    fn excess(&self, windows: Windows, now: Monotonic, (more, per_second): (f64, f64)) -> Duration {
        let used = self.used() + more;
        let allowed = self.span(windows, now).as_secs_f64() * per_second;
        if used <= allowed {
            return Duration::ZERO;
        }
        Duration::try_from_secs_f64((used - allowed) / per_second).unwrap_or(WAIT_MAX).min(WAIT_MAX)
    }

    /// Whether nothing is known of the client any more.
    pub fn is_idle(&mut self, windows: Windows, now: Monotonic) -> bool {
        self.forget(windows, now);
        self.0.is_empty()
    }

    /// A sample that overlaps the monitored time is kept, even if it began before.
    fn forget(&mut self, windows: Windows, now: Monotonic) {
        let kept = windows.length * windows.count;
        self.0.retain(|sample| now.since(sample.last) < kept);
    }

    /// The time that the samples stand for. A client that has just come is taken to have used nothing before.
    fn span(&self, windows: Windows, now: Monotonic) -> Duration {
        let passed = self.0.front().map_or(Duration::ZERO, |oldest| now.since(oldest.start));
        let whole = u32::try_from(passed.as_nanos() / windows.length.as_nanos().max(1)).unwrap_or(u32::MAX);
        let missing = (windows.count - 1).saturating_sub(whole);
        (passed + windows.length * missing).max(Duration::from_millis(1))
    }
}

/// Longest wait that a response can state.
const WAIT_MAX: Duration = Duration::from_millis(i32::MAX as u64);

#[cfg(test)]
mod tests;
