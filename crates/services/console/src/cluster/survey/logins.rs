//! The servers beside the brokers that have no login although the cluster has ACLs, and a registry that does not respond.

use crate::services::{Kind, Services, registry};
use ottla_client::Admin;
use ottla_host::{Host, Monotonic};
use std::time::Duration;

/// The servers count each refused request, so they are asked seldom.
const INTERVAL: Duration = Duration::from_secs(60);

/// The result of the last check.
#[derive(Default)]
pub(super) struct WithoutLogin {
    found: Vec<&'static Kind>,
    checked: Option<Monotonic>,
    /// Checks in a row to which the registry has not responded.
    registry_silences: u32,
}

impl WithoutLogin {
    /// One missed check may be a pause of the registry.
    pub(super) fn is_registry_silent(&self) -> bool {
        self.registry_silences >= 2
    }

    /// Returns the servers, and checks them again when that is due.
    pub(super) async fn read(&mut self, host: &Host, admin: &Admin, services: &Services) -> Vec<&'static Kind> {
        let now = host.clock.monotonic();
        if self.checked.is_some_and(|checked| now.since(checked) < INTERVAL) {
            return self.found.clone();
        }
        let mut found = Vec::new();
        let mut is_known = true;
        // A quick start runs its own only without an authorizer, and a request would start them.
        for service in services.registry.iter().chain(&services.connect).filter(|it| it.neighbour.get().is_none()) {
            let is_open = service.is_open(host).await;
            is_known &= is_open.is_some();
            if service.kind.prefix == registry::KIND.prefix {
                self.registry_silences = if is_open.is_some() { 0 } else { self.registry_silences.saturating_add(1) };
            }
            let was_open = self.found.iter().any(|kind| kind.prefix == service.kind.prefix);
            found.extend(is_open.unwrap_or(was_open).then_some(service.kind));
        }
        if !found.is_empty() && ottla_web::has_authorizer(admin).await.is_ok_and(|has| !has) {
            found.clear();
        }
        self.checked = is_known.then_some(now);
        self.found.clone_from(&found);
        found
    }
}
