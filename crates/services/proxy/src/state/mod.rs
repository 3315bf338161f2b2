//! What outlives a request: logins, producers, schemas and consumer instances.

mod collected;
mod instance;
mod instances;
mod memory;
mod producers;
mod schemas;
mod sessions;
mod styles;
mod workers;

pub(crate) use instance::{Instance, Reading, Source};
pub(crate) use memory::{Memory, Room, UNIT_BYTES};
pub(crate) use ottla_schema::client::Naming;
pub(crate) use producers::{Outgoing, OutgoingHeaders, Sender};
pub(crate) use schemas::Writer;
pub(crate) use sessions::WorkerLogin;
pub use workers::WorkerPresence;

use super::error::RestError;
use super::settings::RestConfig;
use instances::Instances;
use ottla_host::{Host, Monotonic};
use ottla_net::http::Origin;
use ottla_net::http::header::HeaderValue;
use ottla_schema::client::{RegistryClient, SchemaCache};
use ottla_search::Searches;
use ottla_search::display::Masks;
use ottla_sql::QueryGate;
use ottla_web::audit::Audit;
use ottla_web::login::{LoginError, LoginRequirement, Logins, StoredUsers, User};
use ottla_web::{Parsers, has_authorizer};
use parking_lot::Mutex;
use producers::Producers;
use schemas::Schemas;
use sessions::SessionCaches;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use styles::TopicStyles;
use tokio::sync::OnceCell;
use workers::ViewWorkers;

/// Threads that parse schemas, check values and decode large ones.
const PARSERS: usize = 2;
/// Queries that run at once, and the time for which a further one waits.
const QUERIES_MAX: usize = 8;
const QUERY_WAIT_MAX: Duration = Duration::from_secs(3);
/// Time after which a cluster without an authorizer is asked again whether it has one.
const AUTHORIZER_AGE_MAX: Duration = Duration::from_secs(5);

/// The state that all listeners of a proxy share. It connects to nothing before the first request.
pub(crate) struct Service {
    pub(crate) host: Host,
    pub(crate) config: RestConfig,
    pub(crate) audit: Audit,
    pub(crate) logins: Logins,
    pub(crate) producers: Producers,
    pub(crate) schemas: Schemas,
    pub(crate) styles: TopicStyles,
    pub(crate) instances: Arc<Instances>,
    pub(crate) searches: Searches,
    /// Like `schemas`, but it registers nothing.
    pub(crate) known_schemas: Schemas,
    pub(crate) parsers: Parsers,
    pub(crate) memory: Memory,
    pub(crate) sql_gate: QueryGate,
    pub(crate) workers: ViewWorkers,
    sql_caches: SessionCaches,
    anonymous: OnceCell<Arc<User>>,
    /// Whether the cluster has an authorizer, and when it was asked. A leaf lock.
    authorizer: Mutex<Option<(bool, Monotonic)>>,
}

impl Service {
    pub(crate) fn new(host: &Host, config: &RestConfig, stored: Option<StoredUsers>) -> Result<Service, String> {
        let registry = config.registry.as_ref().map(RegistryClient::new).transpose().map_err(|fault| fault.0)?;
        let cache = registry.map(|client| Arc::new(SchemaCache::new(host, client)));
        let workers = ViewWorkers::default();
        workers.name(&config.options.worker_urls, &config.given, Box::new(|| true))?;
        Ok(Service {
            host: host.clone(),
            config: config.clone(),
            audit: Audit::new(host, "proxy", config.options.has_audit_topic.then_some(&config.client)),
            logins: Logins::new(host, &config.client, &config.given, stored)?,
            producers: Producers::new(&config.producer),
            schemas: Schemas { cache: cache.clone(), keeps_nulls: config.options.keeps_nulls },
            styles: TopicStyles::default(),
            instances: Arc::new(Instances::new(host, &config.options)),
            searches: Searches::new(host.clone(), Masks::default(), cache),
            known_schemas: known_schemas(host, config)?,
            parsers: Parsers::new(host, PARSERS),
            memory: Memory::new(),
            sql_gate: QueryGate::new("proxy-sql", QUERIES_MAX, QUERY_WAIT_MAX),
            workers,
            sql_caches: SessionCaches::default(),
            anonymous: OnceCell::new(),
            authorizer: Mutex::default(),
        })
    }

    /// Returns the user as whom a request reaches the brokers.
    pub(crate) async fn user(
        &self,
        requirement: LoginRequirement,
        authorization: Option<&HeaderValue>,
        peer: IpAddr,
    ) -> Result<Arc<User>, RestError> {
        Ok(match requirement {
            LoginRequirement::Nothing => self.anonymous_user().await?,
            LoginRequirement::Login => Box::pin(self.logins.of_header(authorization, peer)).await?,
        })
    }

    pub(crate) async fn anonymous_user(&self) -> Result<Arc<User>, LoginError> {
        self.anonymous.get_or_try_init(|| Box::pin(self.logins.anonymous())).await.cloned()
    }

    /// Returns what a listener demands of its clients.
    pub(crate) fn requirement(&self, listener: &Origin) -> Result<LoginRequirement, String> {
        let is_open = self.config.options.serves_anonymous && self.logins.is_unrestricted();
        if is_open { Ok(LoginRequirement::Nothing) } else { self.logins.requirement(listener) }
    }

    /// Returns whether ACLs hold in the cluster.
    pub(crate) async fn has_authorizer(&self, user: &User) -> Result<bool, RestError> {
        let now = self.host.clock.monotonic();
        if let Some((has, _)) = self.authorizer.lock().filter(|(has, at)| *has || now.since(*at) < AUTHORIZER_AGE_MAX) {
            return Ok(has);
        }
        let has = Box::pin(has_authorizer(&user.client.admin())).await?;
        *self.authorizer.lock() = Some((has, now));
        Ok(has)
    }
}

fn known_schemas(host: &Host, config: &RestConfig) -> Result<Schemas, String> {
    let client = config.registry.clone().map(|mut settings| {
        settings.insert("auto.register.schemas".to_owned(), "false".to_owned());
        RegistryClient::new(&settings).map_err(|fault| fault.0)
    });
    let cache = client.transpose()?.map(|client| Arc::new(SchemaCache::new(host, client)));
    Ok(Schemas { cache, keeps_nulls: config.options.keeps_nulls })
}
