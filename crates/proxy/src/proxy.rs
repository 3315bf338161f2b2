//! Starts and stops the listeners of a REST proxy.

use super::port::Port;
use super::settings::RestConfig;
use super::state::Service;
use ottla_host::tasks::TaskHandle;
use ottla_host::{Host, Tasks};
use ottla_net::http::{Origin, Server};
use ottla_web::login::StoredUsers;
use std::sync::Arc;
use std::time::Duration;

/// Time for consumer instances to commit and to leave their groups at the end.
const STOP_TIME_MAX: Duration = Duration::from_secs(5);

/// A running proxy. Dropping it closes its ports.
pub struct RestProxy {
    service: Arc<Service>,
    origins: Vec<Origin>,
    tasks: Vec<Arc<dyn TaskHandle>>,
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
        let mut proxy = RestProxy { service, origins: Vec::new(), tasks: Vec::new() };
        for (name, origin) in &config.listeners {
            proxy
                .listen(waiting, name, origin)
                .await
                .map_err(|error| format!("the REST proxy cannot serve {origin}: {error}"))?;
        }
        Ok(proxy)
    }

    /// Returns the URL of the first listener.
    #[must_use]
    pub fn url(&self) -> String {
        self.origins.first().map(Origin::to_string).unwrap_or_default()
    }

    /// Closes the ports, and ends the consumer instances.
    pub async fn stop(self) {
        self.tasks.iter().for_each(|task| task.abort());
        self.service.host.within(STOP_TIME_MAX, self.service.instances.close()).await;
    }

    async fn listen(
        &mut self,
        waiting: &dyn Tasks,
        name: &str,
        origin: &Origin,
    ) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let Service { host, config, logins, .. } = &*self.service;
        let port = Port { service: self.service.clone(), demand: logins.demand(origin)? };
        let mut server = Server::new(host).connections_max(config.options.connections_max).responds_when_full();
        if origin.is_encrypted {
            server = server.tls(config.tls(name)?)?;
        }
        let socket = origin.listen(host).await?;
        self.origins.push(Origin { port: socket.local_addr()?.port(), ..origin.clone() });
        self.tasks.push(waiting.spawn("rest listener", Box::pin(server.serve(socket, Arc::new(port)))));
        Ok(())
    }
}

impl Drop for RestProxy {
    fn drop(&mut self) {
        self.tasks.iter().for_each(|task| task.abort());
    }
}
