//! A running node: it follows the topic, takes part in the election, and serves its ports.

mod access;
mod election;
mod error;
mod listeners;
mod log;
mod metrics;
mod service;
mod settings;
mod topic;

pub use error::RegistryError;
pub use settings::RegistryConfig;

use crate::rest::{ROUTES, Site};
use election::{Election, Identity};
use log::Log;
use ottla_client::Client;
use ottla_client::admin::ClusterId;
use ottla_host::tasks::TaskHandle;
use ottla_host::{CollectTree, Host};
use ottla_web::audit::Audit;
use ottla_web::{Parsers, Port, Ports};
use service::Service;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Longest time that a stop waits for the broker.
const STOP_MAX: Duration = Duration::from_secs(5);

/// A node of a schema registry. Dropping it closes its ports.
pub struct Registry {
    service: Arc<Service>,
    client: Client,
    ports: Ports,
    election: Arc<dyn TaskHandle>,
    failure: watch::Receiver<Option<String>>,
}

impl Registry {
    /// Opens the ports, creates the topic if it is missing, and reads it to its end. Writes wait for the election.
    ///
    /// # Errors
    /// A port, a certificate or the password file is unusable, or the topic is unreachable or could lose schemas.
    pub async fn start(host: Host, config: &RegistryConfig) -> Result<Registry, RegistryError> {
        let settings = config.client();
        let credentials = config.access.credentials(&host, &settings, &config.given)?;
        let ports = listeners::open(&host, config).await?;
        let advertised = listeners::advertised(config, &ports)?;
        let names = ports.iter().map(|(_, port)| &port.origin).chain([&advertised]).map(|origin| origin.host.clone());
        let access = config.access.access(credentials, names);
        let client = Client::config().set_all(settings.iter());
        let client = client.host(host.clone()).connect().await.map_err(RegistryError::cluster)?;
        Box::pin(access.warn_if_open(&client.admin(), "the schema registry")).await;
        let cluster_id = client.admin().describe(ClusterId).await.map_err(RegistryError::cluster)?;
        let loading = host.within(config.node.init_timeout, Box::pin(Log::open(&host, &client, config)));
        let late = || RegistryError::cluster("the topic was not read within kafkastore.init.timeout.ms");
        let log = loading.await.ok_or_else(late)??;
        let site = Arc::new(Site {
            options: config.options.clone(),
            record_bytes_max: config.node.record_bytes_max,
            cluster_id,
            group: config.node.group.clone(),
            topic: config.node.topic.clone(),
        });
        let election = Election::join(&client, &config.node, Identity::new(advertised, config.node.is_eligible));
        // One thread bounds the memory of parsed schemas.
        let parsers = Parsers::new(&host, 1);
        let meters = Default::default();
        let audit = Audit::new(&host, "registry", config.access.has_audit_topic.then_some(&settings));
        let service = Service { host, audit, config: config.clone(), site, access, log, election, parsers, meters };
        Ok(Registry::serve(Arc::new(service), client, ports))
    }

    /// Returns the method and the path of each route.
    #[doc(hidden)]
    #[must_use]
    pub fn routes() -> Vec<(&'static str, String)> {
        ROUTES.lines()
    }

    /// Starts a node for a test: on the caller's tokio runtime and a free port of 127.0.0.1, unless `settings` name another.
    ///
    /// # Errors
    /// As [`Registry::start`], or a setting is wrong.
    pub async fn local(bootstrap: &str, settings: &[(&str, &str)]) -> Result<Registry, RegistryError> {
        let defaults = [("listeners", "http://127.0.0.1:0"), ("kafkastore.bootstrap.servers", bootstrap)];
        let given =
            defaults.iter().chain(settings).map(|&(name, value)| (name.to_owned(), value.to_owned())).collect_tree();
        let host = ottla_host::real::host_of_caller()
            .ok_or_else(|| RegistryError::setting("Registry::local needs a tokio runtime"))?;
        Box::pin(Registry::start(host, &RegistryConfig::parse(&given)?)).await
    }

    fn serve(service: Arc<Service>, client: Client, opened: Vec<(String, Port)>) -> Registry {
        let ((report, failure), running) = (watch::channel(None), service.clone());
        let run = async move { drop(report.send(Some(running.run().await))) };
        let election = service.host.tasks.spawn("registry election", Box::pin(run));
        let mut ports = Ports::default();
        opened
            .into_iter()
            .for_each(|(_, port)| ports.serve(&*service.host.tasks, port, service.audit.around(service.clone())));
        Registry { service, client, ports, election, failure }
    }

    /// Returns the URL of the first listener, with the port that it has got.
    #[must_use]
    pub fn url(&self) -> &str {
        self.ports.url()
    }

    /// Waits until the node cannot go on, and returns the reason.
    pub async fn failed(&self) -> RegistryError {
        let mut failure = self.failure.clone();
        let reason = failure.wait_for(Option::is_some).await.ok().and_then(|reason| reason.clone());
        RegistryError::Cluster(reason.unwrap_or_else(|| "the runtime has stopped".to_owned()))
    }

    /// Returns why the node only serves reads, if its topic is gone or has lost schemas.
    pub fn lost_schemas(&self) -> Option<String> {
        self.service.log.loss()
    }

    /// Finishes the current write and leaves the group, so that another node leads at once.
    pub async fn stop(self) {
        let leave = async {
            let _writer = self.service.log.writer().await;
            self.service.election.leave().await;
            self.election.abort();
            self.ports.close();
            self.service.audit.close().await;
            self.client.close().await;
        };
        self.service.host.within(STOP_MAX, leave).await;
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        self.election.abort();
    }
}
