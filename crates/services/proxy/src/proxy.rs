//! Starts and stops the listeners of a REST proxy.

use super::port::{self, Endpoint};
use super::postgresql::PostgresListener;
use super::request::BODY_BYTES_MAX;
use super::settings::RestConfig;
use super::state::{Service, WorkerPresence};
use ottla_host::{Host, Tasks};
use ottla_web::confluent::{Listener, tls_setting};
use ottla_web::login::StoredUsers;
use ottla_web::{Limits, Port, Ports};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Time for consumer instances to commit and to leave their groups at the end.
const STOP_TIME_MAX: Duration = Duration::from_secs(5);

/// A running proxy. Dropping it closes its ports.
pub struct RestProxy {
    service: Arc<Service>,
    ports: Ports,
    postgres: Option<PostgresListener>,
}

impl RestProxy {
    /// Opens the listeners. Brokers are reached at the first request.
    ///
    /// # Errors
    /// A port or a certificate cannot be used, or a listener needs a login and there is no way to log in.
    pub async fn start(host: &Host, config: &RestConfig) -> Result<RestProxy, String> {
        RestProxy::start_beside(&*host.tasks, host, config, None).await
    }

    /// Like [`RestProxy::start`], inside a broker whose users are `stored`. The ports wait on `waiting`, so nothing runs on
    /// the tasks of `host` before the first request.
    ///
    /// # Errors
    /// As for [`RestProxy::start`].
    pub async fn start_beside(
        waiting: &dyn Tasks,
        host: &Host,
        config: &RestConfig,
        stored: Option<StoredUsers>,
    ) -> Result<RestProxy, String> {
        let service = Arc::new(Service::new(host, config, stored)?);
        let limits = Limits { connections: config.options.connections_max, body_bytes: BODY_BYTES_MAX };
        let mut opened = BTreeMap::new();
        let order = ottla_web::opening_order(config.listeners.iter().map(|listener| &listener.origin));
        for at in order {
            let Listener { name, origin } = &config.listeners[at];
            let unusable = |error| format!("the REST proxy cannot serve {origin}: {error}");
            let requirement = service.requirement(origin).map_err(unusable)?;
            let endpoint = Endpoint::new(service.clone(), requirement);
            let port = Port::open(host, origin, limits, |setting| tls_setting(&config.given, name, setting)).await;
            opened.insert(at, (port.map_err(|error| unusable(error.to_string()))?, endpoint));
        }
        let postgres = match &config.postgres {
            Some(origin) => Some(PostgresListener::open(waiting, service.clone(), origin).await?),
            None => None,
        };
        let mut ports = Ports::default();
        for (port, endpoint) in opened.into_values() {
            ports.serve(waiting, port, service.audit.around(Arc::new(endpoint)));
        }
        Ok(RestProxy { service, ports, postgres })
    }

    /// Names the Connect worker of this process, which counts unless `ottla.connect.url` is set.
    ///
    /// # Errors
    /// The URL or a setting for it cannot be used.
    pub fn set_own_worker(&self, url: String, is_used: WorkerPresence) -> Result<(), String> {
        self.service.workers.name(&[url], &self.service.config.given, is_used)
    }

    /// Returns the method and the path of each route.
    #[must_use]
    pub fn routes() -> Vec<(&'static str, String)> {
        port::routes(|_| true).lines()
    }

    /// Returns the URL of the first listener.
    #[must_use]
    pub fn url(&self) -> String {
        self.ports.url().to_owned()
    }

    /// Returns the URL for the clients of PostgreSQL, if it has that listener.
    #[must_use]
    pub fn postgres_url(&self) -> Option<String> {
        self.postgres.as_ref().map(PostgresListener::url)
    }

    /// Closes the ports, and ends the consumer instances.
    pub async fn stop(self) {
        self.ports.close();
        drop(self.postgres);
        self.service.audit.close().await;
        self.service.host.within(STOP_TIME_MAX, self.service.instances.close()).await;
    }
}
