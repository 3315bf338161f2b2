//! Fetches an identity provider's keys from a URL: at startup, periodically, and when a token names an unknown key. The
//! previous keys stay valid while the provider is down.

use super::keys::KeySet;
use super::token::key_id;
use ottla_host::{Backoff, Host, Monotonic};
use ottla_net::http::HttpEndpoint;
use parking_lot::Mutex;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

/// Minimum interval between fetches for unknown keys. Clients choose the key id, and must not be able to trigger
/// unlimited calls to the provider.
const HURRIED_EVERY: Duration = Duration::from_secs(10);

/// When keys are fetched.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// `sasl.oauthbearer.jwks.endpoint.refresh.ms`.
    pub refresh: Duration,
    /// `sasl.oauthbearer.jwks.endpoint.retry.backoff.ms`.
    pub retry: Duration,
    /// `sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms`.
    pub retry_max: Duration,
}

impl Pace {
    /// Returns the time until the next fetch after so many failures in a row.
    fn pause(&self, failures: u32) -> Duration {
        if failures == 0 { self.refresh } else { Backoff::up_to(self.retry, self.retry_max).after(failures) }
    }
}

/// An identity provider.
pub struct Provider {
    url: String,
    endpoint: HttpEndpoint,
    pace: Pace,
    /// None until the first fetch that has succeeded. A leaf lock.
    keys: Mutex<Option<Arc<KeySet>>>,
    /// Notified to trigger a fetch for an unknown key.
    wanted: Notify,
    /// Time of the last such trigger. A leaf lock.
    hurried: Mutex<Option<Monotonic>>,
}

impl Provider {
    /// Returns a provider whose keys are at `url`. Nothing is fetched yet.
    pub fn new(url: String, endpoint: HttpEndpoint, pace: Pace) -> Provider {
        Provider { url, endpoint, pace, keys: Mutex::new(None), wanted: Notify::new(), hurried: Mutex::new(None) }
    }

    /// Returns the keys that were fetched last.
    ///
    /// # Errors
    /// No fetch has succeeded yet.
    pub fn keys(&self) -> Result<Arc<KeySet>, String> {
        self.keys.lock().clone().ok_or_else(|| format!("{} has not given any keys yet", self.url))
    }

    /// Triggers an early fetch, because a token names an unknown key that may be new.
    pub fn look_for_new(&self, now: Monotonic) {
        if self.may_hurry(now) {
            self.wanted.notify_one();
        }
    }

    /// Returns the keys for a token, and fetches them first if its key is unknown. For callers that do not [`follow`](Self::follow).
    ///
    /// # Errors
    /// The keys are needed and cannot be fetched.
    pub async fn keys_for(&self, host: &Host, token: &str) -> Result<Arc<KeySet>, String> {
        let is_due = match self.keys() {
            Ok(keys) => key_id(token).is_some_and(|id| !keys.has(&id)) && self.may_hurry(host.clock.monotonic()),
            Err(_) => true,
        };
        if is_due {
            self.fetch(host).await.map_err(|error| format!("the keys at {} cannot be fetched: {error}", self.url))?;
        }
        self.keys()
    }

    fn may_hurry(&self, now: Monotonic) -> bool {
        let mut hurried = self.hurried.lock();
        let is_due = hurried.is_none_or(|last| now.since(last) >= HURRIED_EVERY);
        if is_due {
            *hurried = Some(now);
        }
        is_due
    }

    /// Fetches the keys for the first time. A provider that is down does not stop the start, because other logins may work.
    pub async fn begin(&self, host: &Host) {
        self.refresh(host, 0).await;
    }

    /// Fetches the keys again, for as long as the broker runs.
    pub async fn follow(self: Arc<Self>, host: Host) {
        let mut failures = u32::from(self.keys.lock().is_none());
        loop {
            let due = host.tasks.sleep_until(host.clock.monotonic() + self.pace.pause(failures));
            tokio::select! {
                biased;
                () = self.wanted.notified() => {}
                () = due => {}
            }
            failures = self.refresh(&host, failures).await;
        }
    }

    /// Fetches the keys and returns the updated count of consecutive failures. An outage is logged once.
    async fn refresh(&self, host: &Host, failures: u32) -> u32 {
        match self.fetch(host).await {
            Ok(()) => {
                if failures > 0 {
                    tracing::info!(url = self.url, "the identity provider gives its keys again");
                }
                0
            }
            Err(error) => {
                if failures == 0 {
                    tracing::warn!(
                        url = self.url,
                        error,
                        "the keys of the identity provider cannot be fetched. The former ones count, if there are any, and the \
                         broker tries again until it gets them: check that this machine reaches the URL"
                    );
                }
                failures.saturating_add(1)
            }
        }
    }

    async fn fetch(&self, host: &Host) -> Result<(), String> {
        let answer = self.endpoint.get(host).await.map_err(|error| error.to_string())?;
        let keys = KeySet::parse(&answer).map_err(|error| format!("its answer is no key set: {error}"))?;
        if keys.is_empty() {
            return Err("its answer has no key by which tokens could be signed".to_owned());
        }
        *self.keys.lock() = Some(Arc::new(keys));
        Ok(())
    }
}

impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.url)
    }
}

#[cfg(test)]
mod tests {
    use super::{HURRIED_EVERY, Pace, Provider};
    use ottla_host::Monotonic;
    use ottla_net::http::HttpEndpoint;
    use std::pin::pin;
    use std::time::Duration;

    const PACE: Pace = Pace {
        refresh: Duration::from_secs(3600),
        retry: Duration::from_millis(100),
        retry_max: Duration::from_millis(10_000),
    };

    #[test]
    fn pause_after_failures_doubles_up_to_its_bound() {
        let pauses = [0, 1, 2, 3, 7, 8, u32::MAX].map(|failures| PACE.pause(failures).as_millis());
        assert_eq!(pauses, [3_600_000, 100, 200, 400, 6_400, 10_000, 10_000]);
    }

    #[test]
    fn unknown_keys_have_the_provider_asked_once_in_a_while() {
        let endpoint = HttpEndpoint::new("http://localhost/keys", &|_| None).expect("a URL");
        let provider = Provider::new("http://localhost/keys".to_owned(), endpoint, PACE);
        let begin = Monotonic(1_000_000_000);
        let is_asked = |at: Monotonic| {
            provider.look_for_new(at);
            pin!(provider.wanted.notified()).enable()
        };
        let late = begin + HURRIED_EVERY;
        let asked = [begin, begin, begin + Duration::from_secs(9), late, late].map(is_asked);
        assert_eq!(asked, [true, false, false, true, false]);
    }
}
