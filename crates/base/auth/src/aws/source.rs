//! Keeps keys, and renews them before they expire.

use super::chain::Credentials;
use super::issuers::{Issuer, Services, domain};
use super::keys::{KeyError, Keys, Role};
use ottla_host::{Host, Monotonic, WallClock};
use ottla_net::http::Proxy;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

/// Time between two reads of a file with keys, and between two attempts of a renewal.
const RENEWAL_MIN: Duration = Duration::from_secs(10);
/// Longest time for which issued keys are used without a renewal.
const RENEWAL_MAX: Duration = Duration::from_secs(1800);
/// Longest time for which a request with valid keys waits for their renewal.
const RENEWAL_WAIT_MAX: Duration = Duration::from_secs(3);

/// The keys of one identity. Clones share them.
#[derive(Clone)]
pub struct KeySource {
    services: Services,
    role: Option<Role>,
    /// It is held during a renewal.
    credentials: Arc<tokio::sync::Mutex<Credentials>>,
    /// Lock order: a leaf.
    kept: Arc<Mutex<Option<Kept>>>,
}

#[derive(Clone)]
struct Kept {
    keys: Arc<Keys>,
    expires: Option<WallClock>,
    renew_at: Monotonic,
    has_warned: bool,
}

impl KeySource {
    /// Selects the provider without a request. STS is reached in `region`, and through `proxy`.
    ///
    /// # Errors
    /// No provider is selected, or the selected one is unusable.
    pub fn new(
        host: &Host,
        mut credentials: Credentials,
        region: &str,
        proxy: Option<Proxy>,
    ) -> Result<KeySource, KeyError> {
        let selection = credentials.select(&*host.disk)?;
        let kept = if let Issuer::Fixed(keys) = selection.issuer
            && selection.roles.is_empty()
        {
            Some(Kept::new(keys, None, host.clock.monotonic() + RENEWAL_MIN))
        } else {
            None
        };
        let named = credentials.variable("AWS_ENDPOINT_URL_STS").or_else(|| credentials.variable("AWS_ENDPOINT_URL"));
        let sts_url = named.unwrap_or_else(|| format!("https://sts.{region}.{}", domain(region)));
        let services = Services { host: host.clone(), region: region.to_owned(), sts_url, proxy };
        Ok(KeySource { services, role: None, credentials: Arc::new(credentials.into()), kept: Arc::new(kept.into()) })
    }

    /// Returns the source of a role that these keys assume.
    #[must_use]
    pub fn assuming(self, role: Role) -> KeySource {
        KeySource { role: Some(role), kept: Arc::default(), ..self }
    }

    /// Returns valid keys. The former ones stay in use until they expire, while a renewal runs or fails.
    ///
    /// # Errors
    /// There are no valid keys, and none are issued.
    pub async fn keys(&self) -> Result<Arc<Keys>, KeyError> {
        let mut credentials = match (self.credentials.clone().try_lock_owned(), self.valid()) {
            (Ok(credentials), _) => credentials,
            (Err(_), Some(kept)) => return Ok(kept.keys),
            (Err(_), None) => self.credentials.clone().lock_owned().await,
        };
        let host = &self.services.host;
        let Some(former) = self.valid() else {
            let renewed = Box::pin(self.renew(&mut credentials)).await?;
            return Ok(self.kept.lock().insert(renewed).keys.clone());
        };
        if host.clock.monotonic() < former.renew_at {
            return Ok(former.keys);
        }
        // The renewal outlasts the wait, because an issuer may always need longer. The issuers' timeouts end it.
        let source = self.clone();
        let replaced = former.clone();
        host.tasks.spawn("AWS keys", Box::pin(async move { source.replace(replaced, &mut credentials).await }));
        drop(host.within(RENEWAL_WAIT_MAX, self.credentials.lock()).await);
        Ok(self.valid().unwrap_or(former).keys)
    }

    async fn replace(&self, former: Kept, credentials: &mut Credentials) {
        let kept = self.renew(credentials).await.unwrap_or_else(|error| {
            if !former.has_warned {
                tracing::warn!("{error}; the former keys stay in use");
            }
            Kept { renew_at: self.services.host.clock.monotonic() + RENEWAL_MIN, has_warned: true, ..former }
        });
        *self.kept.lock() = Some(kept);
    }

    fn valid(&self) -> Option<Kept> {
        let now = self.services.host.clock.wall();
        self.kept.lock().clone().filter(|kept| kept.expires.is_none_or(|end| now < end))
    }

    async fn renew(&self, credentials: &mut Credentials) -> Result<Kept, KeyError> {
        let host = &self.services.host;
        let selection = credentials.select(&*host.disk)?;
        let unlimited = if matches!(selection.issuer, Issuer::Fixed(_)) { RENEWAL_MIN } else { RENEWAL_MAX };
        let mut issued = self.services.issue(selection.issuer).await?;
        for role in selection.roles.iter().chain(&self.role) {
            issued = self.services.assume(&issued.keys, role).await?;
        }
        let half_left =
            |end: WallClock| Duration::from_millis(u64::try_from(end.0 - host.clock.wall().0).unwrap_or(0) / 2);
        let wait = issued.expires.map_or(unlimited, half_left).clamp(RENEWAL_MIN, RENEWAL_MAX);
        Ok(Kept::new(issued.keys, issued.expires, host.clock.monotonic() + wait))
    }
}

impl Kept {
    fn new(keys: Keys, expires: Option<WallClock>, renew_at: Monotonic) -> Kept {
        Kept { keys: Arc::new(keys), expires, renew_at, has_warned: false }
    }
}
