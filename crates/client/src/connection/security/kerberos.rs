//! The tickets by which a client logs in with GSSAPI. A login uses any valid ticket, and a task replaces them before they end.

mod kdcs;
mod settings;

use super::bearer::NoToken;
use super::{Lookup, SecurityError};
use kdcs::{Failure, Kdcs, Memory};
use ottla_auth::kerberos::Ticket;
use ottla_auth::kerberos::files::Profile;
use ottla_auth::kerberos::kdc::Request;
use ottla_auth::kerberos_files::{keytab_path, read_cache, read_keytab, read_profile, with_moment};
use ottla_host::Host;
use ottla_host::tasks::TaskHandle;
use ottla_wire::sasl::jaas::LoginModule;
use parking_lot::Mutex;
use settings::Settings;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

/// Most hosts whose tickets are kept.
const HOSTS_MAX: usize = 1024;
/// Steps in which the jitter is drawn.
const JITTER_STEPS: u32 = 1000;

/// The tickets of one login.
pub(in crate::connection) struct Tickets {
    settings: Settings,
    /// A leaf lock.
    held: Mutex<Held>,
    /// Held during exchanges with KDCs, so that connections that open together share one ticket.
    turn: tokio::sync::Mutex<Memory>,
    /// Starts with the first ticket, and ends with this value.
    renewing: OnceLock<Arc<dyn TaskHandle>>,
}

#[derive(Default)]
struct Held {
    granting: Option<Ticket>,
    /// The ticket for each broker's host.
    services: BTreeMap<String, Ticket>,
}

impl Tickets {
    /// Reads the settings, but no file.
    pub(super) fn read(given: Lookup<'_>, module: Option<&LoginModule>) -> Result<Tickets, SecurityError> {
        let settings = Settings::read(given, module)?;
        Ok(Tickets { settings, held: Mutex::default(), turn: tokio::sync::Mutex::default(), renewing: OnceLock::new() })
    }

    /// Checks the files, without a KDC. A ticket cache may be filled later.
    pub(super) fn check(&self, host: &Host) -> Result<(), String> {
        let options = &self.settings.options;
        let profile = read_profile(&*host.disk)?;
        if !options.uses_cache {
            let (_, client) =
                read_keytab(&*host.disk, &keytab_path(options, &profile), options.principal.as_ref(), &profile)?;
            kdcs::of_realm(&profile, &client.realm)?;
        }
        Ok(())
    }

    /// Returns the valid ticket that is held for the broker on a host.
    pub(in crate::connection) fn held(&self, host: &Host, broker: &str) -> Option<Ticket> {
        self.held.lock().services.get(broker).filter(|ticket| is_valid(host, ticket)).cloned()
    }

    /// Drops the ticket that a broker has refused, so that the next login fetches another one.
    pub(in crate::connection) fn forget(&self, broker: &str) {
        self.held.lock().services.remove(broker);
    }

    /// Fetches a ticket for the broker on a host.
    pub(in crate::connection) async fn fetch(self: &Arc<Self>, host: &Host, broker: &str) -> Result<Ticket, NoToken> {
        let mut memory = self.turn.lock().await;
        if let Some(ticket) = self.held(host, broker) {
            return Ok(ticket);
        }
        let profile = read_profile(&*host.disk).map_err(NoToken::Refused)?;
        let ticket = self.fetch_by(&mut Kdcs { host, profile: &profile, memory: &mut memory }, broker).await?;
        let renewing = || Box::pin(Tickets::keep_fresh(Arc::downgrade(self), host.clone()));
        self.renewing.get_or_init(|| host.tasks.spawn("kerberos renewal", renewing()));
        Ok(ticket)
    }

    async fn fetch_by(&self, kdcs: &mut Kdcs<'_>, broker: &str) -> Result<Ticket, Failure> {
        if let Some(granting) = self.valid_granting(kdcs.host) {
            match self.fetch_service(kdcs, &granting, broker).await {
                // The KDC's own key may have changed since, so a new ticket-granting ticket gets a try.
                Err(Failure::Kdc { error, .. }) if !error.is_unknown_service() => {}
                outcome => return outcome,
            }
        }
        let granting = self.fetch_granting(kdcs, None).await?;
        self.fetch_service(kdcs, &granting, broker).await
    }

    async fn fetch_service(&self, kdcs: &mut Kdcs<'_>, granting: &Ticket, broker: &str) -> Result<Ticket, Failure> {
        let ticket = kdcs.service_ticket(granting, &self.settings.service, broker).await?;
        let services = &mut self.held.lock().services;
        if services.len() >= HOSTS_MAX && !services.contains_key(broker) {
            services.pop_first();
        }
        services.insert(broker.to_owned(), ticket.clone());
        Ok(ticket)
    }

    /// Fetches a ticket-granting ticket that outlasts `former`: from the cache, by the keytab, or by a renewal.
    async fn fetch_granting(&self, kdcs: &mut Kdcs<'_>, former: Option<Ticket>) -> Result<Ticket, Failure> {
        let options = &self.settings.options;
        let cached = options.uses_cache.then(|| self.cached(kdcs.host, kdcs.profile));
        let granting = match (cached, former) {
            (Some(Ok(cached)), former) if former.as_ref().is_none_or(|former| cached.end_s > former.end_s) => cached,
            (_, Some(former)) if !options.uses_keytab && former.renew_until_s > former.end_s => {
                let request =
                    with_moment(kdcs.host, |moment| Request::renewal(&former, &kdcs.profile.ciphers(), moment));
                kdcs.ask(&request, &former.client).await?
            }
            (Some(cached), former) if !options.uses_keytab => former.map_or(cached, Ok).map_err(Failure::Local)?,
            _ => kdcs.log_in(options, self.settings.pause).await?,
        };
        self.held.lock().granting = Some(granting.clone());
        Ok(granting)
    }

    /// Returns the ticket-granting ticket of the ticket cache.
    fn cached(&self, host: &Host, profile: &Profile) -> Result<Ticket, String> {
        let (cache, path) = read_cache(&*host.disk, &self.settings.options, profile)?;
        let owner = &cache.principal;
        let wanted = self.settings.options.principal.as_ref();
        let other =
            wanted.filter(|wanted| wanted.parts != owner.parts || !["", &owner.realm].contains(&&*wanted.realm));
        let fault = match (other, cache.granting()) {
            (Some(wanted), _) => format!("belongs to {owner}, not to {wanted}"),
            (None, Some(ticket)) if is_valid(host, ticket) => return Ok(ticket.clone()),
            (None, Some(ticket)) => format!("has expired at {}", ticket.end()),
            (None, None) => "has no ticket-granting ticket with an AES key".to_owned(),
        };
        Err(format!("the ticket cache {0} {fault}: run `kinit -c FILE:{0}`", path.display()))
    }

    fn valid_granting(&self, host: &Host) -> Option<Ticket> {
        self.held.lock().granting.clone().filter(|ticket| is_valid(host, ticket))
    }

    async fn keep_fresh(tickets: Weak<Tickets>, host: Host) {
        while let Some(pause) = tickets.upgrade().map(|tickets| tickets.pause(&host)) {
            host.sleep(pause).await;
            let Some(tickets) = tickets.upgrade() else { return };
            if let Err(error) = tickets.refresh(&host).await {
                tracing::warn!(%error, "Kerberos tickets cannot be renewed; new connections fail once they have expired");
            }
        }
    }

    /// Returns the time until the next renewal.
    fn pause(&self, host: &Host) -> Duration {
        let chance = host.chance.below("kerberos jitter", JITTER_STEPS.into()) as f64 / f64::from(JITTER_STEPS);
        let held = self.held.lock();
        let lifetimes = held.granting.iter().chain(held.services.values()).map(|ticket| ticket.start_s..ticket.end_s);
        self.settings.until_renewal(lifetimes, host.clock.wall(), chance)
    }

    async fn refresh(&self, host: &Host) -> Result<(), Failure> {
        let mut memory = self.turn.lock().await;
        let profile = read_profile(&*host.disk).map_err(Failure::Local)?;
        let mut kdcs = Kdcs { host, profile: &profile, memory: &mut memory };
        self.held.lock().services.retain(|_, ticket| is_valid(host, ticket));
        let granting = self.fetch_granting(&mut kdcs, self.valid_granting(host)).await?;
        let services = self.held.lock().services.clone();
        // No ticket outlasts the one that grants it.
        for (broker, _) in services.iter().filter(|(_, ticket)| ticket.end_s < granting.end_s) {
            match self.fetch_service(&mut kdcs, &granting, broker).await {
                // The broker may be gone. If it is not, the next login reports the reason.
                Err(Failure::Kdc { error, .. }) if error.is_unknown_service() => self.forget(broker),
                outcome => drop(outcome?),
            }
        }
        Ok(())
    }
}

impl Drop for Tickets {
    fn drop(&mut self) {
        if let Some(task) = self.renewing.get() {
            task.abort();
        }
    }
}

fn is_valid(host: &Host, ticket: &Ticket) -> bool {
    host.clock.wall().0 / 1000 < ticket.end_s
}
