//! A running node: it follows the topic, takes part in the election, and serves its ports.

mod election;
mod error;
mod gate;
mod listeners;
mod log;
mod service;
mod settings;
mod topic;

pub use error::RegistryError;
pub use settings::RegistryConfig;

use crate::rest::Site;
use election::{Election, Identity};
use gate::Gate;
use listeners::Port;
use log::Log;
use ottla_client::Client;
use ottla_client::admin::ClusterId;
use ottla_host::Host;
use ottla_host::tasks::TaskHandle;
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
    urls: Vec<String>,
    tasks: Vec<Arc<dyn TaskHandle>>,
    failure: watch::Receiver<Option<String>>,
}

impl Registry {
    /// Opens the ports, creates the topic if it is missing, and reads it to its end. Writes wait for the election.
    ///
    /// # Errors
    /// A port, a certificate or the password file is unusable, or the topic is unreachable or could lose schemas.
    pub async fn start(host: Host, config: &RegistryConfig) -> Result<Registry, RegistryError> {
        let gate = Gate::open(&config.gate, &host)?;
        let ports = listeners::open(&host, config).await?;
        let identity = Identity::new(listeners::advertised(config, &ports)?, config.node.is_eligible);
        let client = config.client().host(host.clone()).connect().await.map_err(RegistryError::cluster)?;
        let cluster_id = client.admin().describe(ClusterId).await.map_err(RegistryError::cluster)?;
        let loading = host.within(config.node.init_timeout, Box::pin(Log::open(&host, &client, config)));
        let late = || RegistryError::cluster("the topic was not read within kafkastore.init.timeout.ms");
        let log = loading.await.ok_or_else(late)??;
        let site = Arc::new(Site { options: config.options.clone(), cluster_id, group: config.node.group.clone() });
        let election = Election::join(&client, &config.node, identity);
        Ok(Registry::serve(
            Arc::new(Service { host, config: config.clone(), site, gate, log, election }),
            client,
            ports,
        ))
    }

    /// Starts a node for a test: on the caller's tokio runtime and a free port of 127.0.0.1, unless `settings` name another.
    ///
    /// # Errors
    /// As [`Registry::start`], or a setting is wrong.
    pub async fn local(bootstrap: &str, settings: &[(&str, &str)]) -> Result<Registry, RegistryError> {
        let defaults = [("listeners", "http://127.0.0.1:0"), ("kafkastore.bootstrap.servers", bootstrap)];
        let given = defaults.iter().chain(settings).map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();
        let host = ottla_host::real::host_of_caller()
            .ok_or_else(|| RegistryError::setting("Registry::local needs a tokio runtime"))?;
        Box::pin(Registry::start(host, &RegistryConfig::parse(&given)?)).await
    }

    fn serve(service: Arc<Service>, client: Client, ports: Vec<Port>) -> Registry {
        let ((report, failure), running) = (watch::channel(None), service.clone());
        let run = async move { drop(report.send(Some(running.run().await))) };
        let mut tasks = vec![service.host.tasks.spawn("registry election", Box::pin(run))];
        let urls = ports.iter().map(|port| port.origin.to_string()).collect();
        for Port { server, socket, .. } in ports {
            tasks.push(service.host.tasks.spawn("registry port", Box::pin(server.serve(socket, service.clone()))));
        }
        Registry { service, client, urls, tasks, failure }
    }

    /// Returns the URL of the first listener, with the port that it has got.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.urls[0]
    }

    /// Waits until the node cannot go on, and returns the reason.
    pub async fn failed(&self) -> RegistryError {
        let mut failure = self.failure.clone();
        let reason = failure.wait_for(Option::is_some).await.ok().and_then(|reason| reason.clone());
        RegistryError::Cluster(reason.unwrap_or_else(|| "the runtime has stopped".to_owned()))
    }

    /// Finishes the current write and leaves the group, so that another node leads at once.
    pub async fn stop(self) {
        let leave = async {
            let _writer = self.service.log.writer().await;
            self.service.election.leave().await;
            self.tasks.iter().for_each(|task| task.abort());
            self.client.close().await;
        };
        self.service.host.within(STOP_MAX, leave).await;
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        self.tasks.iter().for_each(|task| task.abort());
    }
}
