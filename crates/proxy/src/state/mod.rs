//! What outlives a request: logins, producers, schemas and consumer instances.

mod instance;
mod instances;
mod producers;
mod schemas;

pub(crate) use instance::{Instance, Reading, Source};
pub(crate) use ottla_schema::client::Naming;
pub(crate) use producers::{Outgoing, Sender};
pub(crate) use schemas::Writer;

use super::error::RestError;
use super::settings::RestConfig;
use instances::Instances;
use ottla_host::Host;
use ottla_net::http::header::HeaderValue;
use ottla_schema::client::{RegistryClient, SchemaCache};
use ottla_search::Searches;
use ottla_search::display::Masks;
use ottla_web::login::{Demand, Logins, StoredUsers, User};
use producers::Producers;
use schemas::Schemas;
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::OnceCell;

/// The state that all listeners of a proxy share. It connects to nothing before the first request.
pub(crate) struct Service {
    pub(crate) host: Host,
    pub(crate) config: RestConfig,
    pub(crate) logins: Logins,
    pub(crate) producers: Producers,
    pub(crate) schemas: Schemas,
    pub(crate) instances: Arc<Instances>,
    pub(crate) searches: Searches,
    anonymous: OnceCell<Arc<User>>,
}

impl Service {
    pub(crate) fn new(host: &Host, config: &RestConfig, stored: Option<StoredUsers>) -> Result<Service, String> {
        let registry = config.registry.as_ref().map(RegistryClient::new).transpose().map_err(|fault| fault.0)?;
        let cache = registry.map(|client| Arc::new(SchemaCache::new(host, client)));
        Ok(Service {
            host: host.clone(),
            config: config.clone(),
            logins: Logins::new(host, &config.client, &config.given, stored)?,
            producers: Producers::new(&config.producer),
            schemas: Schemas { cache: cache.clone(), keeps_nulls: config.options.keeps_nulls },
            instances: Arc::new(Instances::new(host, &config.options)),
            searches: Searches::new(host.clone(), Masks::default(), cache),
            anonymous: OnceCell::new(),
        })
    }

    /// Returns the user as whom a request reaches the brokers.
    pub(crate) async fn user(
        &self,
        demand: Demand,
        authorization: Option<&HeaderValue>,
        peer: IpAddr,
    ) -> Result<Arc<User>, RestError> {
        Ok(match demand {
            Demand::Nothing => self.anonymous.get_or_try_init(|| Box::pin(self.logins.anonymous())).await?.clone(),
            Demand::Login => Box::pin(self.logins.of_header(authorization, peer)).await?,
        })
    }
}
