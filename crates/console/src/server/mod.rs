//! A running console: its ports, and the way from a request to its page.

mod assets;
mod dispatch;
mod notices;

use crate::access::{Access, ListenerIndex};
use crate::cluster::Cluster;
use crate::pages;
use crate::settings::{ConsoleConfig, ConsoleError};
use dispatch::{Port, Site};
use ottla_host::net::Listener;
use ottla_host::tasks::TaskHandle;
use ottla_host::{Host, Tasks};
use ottla_net::http::{Method, Origin, Server};
use ottla_net::tls::TlsSettings;
use std::io;
use std::sync::Arc;
use std::time::Duration;

const CONNECTIONS_MAX: usize = 256;
/// A form may hold a record of 1 MiB, in which a browser escapes each byte.
const BODY_BYTES_MAX: usize = 4 << 20;
/// Ports that are tried from the default one on.
const PORTS_TRIED: u16 = 100;
/// The usual ports of the schema registry, the REST Proxy and Connect, which may start later.
const NEIGHBOURS: [u16; 3] = [8081, 8082, 8083];
/// Longest time that a stop waits for brokers.
const STOP_MAX: Duration = Duration::from_secs(2);

/// A console. It connects to a cluster at the first visit. Dropping it closes its ports.
pub struct Console {
    site: Arc<Site>,
    urls: Vec<String>,
    tasks: Vec<Arc<dyn TaskHandle>>,
}

impl Console {
    /// Opens the ports.
    ///
    /// # Errors
    /// A listener is not allowed or cannot be opened, or a cluster has the name of a page.
    pub async fn start(host: Host, config: &ConsoleConfig) -> Result<Console, ConsoleError> {
        Console::start_beside(&*host.tasks.clone(), host, config).await
    }

    /// Like [`Console::start`], but the ports wait on `waiting`. Nothing runs on the tasks of `host` before the first visit.
    ///
    /// # Errors
    /// As for [`Console::start`].
    pub async fn start_beside(
        waiting: &dyn Tasks,
        host: Host,
        config: &ConsoleConfig,
    ) -> Result<Console, ConsoleError> {
        check_names(config)?;
        let access = Arc::new(Access::open(&host, config).map_err(ConsoleError)?);
        let clusters = config.clusters.iter().map(|config| Arc::new(Cluster::new(&host, config.clone()))).collect();
        let site = Arc::new(Site { host: host.clone(), access, clusters, notices: Default::default() });
        let mut console = Console { site, urls: Vec::new(), tasks: Vec::new() };
        for (index, origin) in config.listeners.iter().enumerate() {
            let server = server(&host, config, origin)?;
            let (origin, socket) = listen(&host, origin, if config.is_listener_set { 1 } else { PORTS_TRIED }).await?;
            let port = Arc::new(Port { site: console.site.clone(), index: ListenerIndex(index) });
            console.urls.push(origin.to_string());
            console.tasks.push(waiting.spawn("console port", Box::pin(server.serve(socket, port))));
        }
        Ok(console)
    }

    /// Returns the URL of the first listener with the port that it has got, or an empty text without a listener.
    #[must_use]
    pub fn url(&self) -> &str {
        self.urls.first().map_or("", String::as_str)
    }

    /// Returns the ports that a console without `ottla.console.listeners` tries, in their order.
    pub fn default_ports() -> impl Iterator<Item = u16> {
        ports_from(8080).take(PORTS_TRIED.into())
    }

    /// Returns the method and the path of each page and action. A `*` stands for a name.
    #[must_use]
    pub fn routes() -> Vec<(Method, &'static str)> {
        pages::routes().map(|route| (route.method(), route.path)).collect()
    }

    /// Closes the ports and the connections to brokers.
    pub async fn stop(self) {
        self.tasks.iter().for_each(|task| task.abort());
        self.site.host.within(STOP_MAX, self.site.access.close()).await;
        for cluster in &self.site.clusters {
            self.site.host.within(STOP_MAX, cluster.close()).await;
        }
    }
}

impl Drop for Console {
    fn drop(&mut self) {
        self.tasks.iter().for_each(|task| task.abort());
    }
}

fn check_names(config: &ConsoleConfig) -> Result<(), ConsoleError> {
    let is_taken =
        |name: &str| !name.is_empty() && pages::routes().any(|route| route.path.split('/').nth(1) == Some(name));
    match config.clusters.iter().find(|cluster| is_taken(&cluster.name)) {
        Some(cluster) => Err(ConsoleError(format!("/{} is a page; give the cluster another name", cluster.name))),
        None => Ok(()),
    }
}

/// Returns the server of a listener, with the certificate of `ottla.console.ssl.*` for https.
fn server(host: &Host, config: &ConsoleConfig, origin: &Origin) -> Result<Server, ConsoleError> {
    let server = Server::new(host).connections_max(CONNECTIONS_MAX).body_bytes_max(BODY_BYTES_MAX);
    if !origin.is_encrypted {
        return Ok(server);
    }
    let tls = TlsSettings::read(&|name| config.given.get(&format!("{}{name}", ConsoleConfig::PREFIX)).cloned());
    tls.and_then(|tls| server.tls(tls)).map_err(|error| {
        ConsoleError(format!(
            "{origin} cannot be encrypted: {error}. Its key is in ottla.console.ssl.keystore.location"
        ))
    })
}

/// Opens the first free one of `ports` ports from that of `origin` on.
async fn listen(host: &Host, origin: &Origin, ports: u16) -> Result<(Origin, Box<dyn Listener>), ConsoleError> {
    // The resolver would start a thread.
    let address = if origin.host == "localhost" { "127.0.0.1" } else { &origin.host };
    let mut opened = Err(io::ErrorKind::AddrInUse.into());
    for port in ports_from(origin.port).take(ports.into()) {
        opened = Origin { host: address.to_owned(), port, ..*origin }.listen(host).await;
        if !opened.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::AddrInUse) {
            break;
        }
    }
    let opened = opened.and_then(|socket| Ok((socket.local_addr()?.port(), socket)));
    let remedy = "name another address in ottla.console.listeners";
    let (port, socket) =
        opened.map_err(|error| ConsoleError(format!("cannot listen on {origin}: {error}; {remedy}")))?;
    Ok((Origin { port, ..origin.clone() }, socket))
}

fn ports_from(first: u16) -> impl Iterator<Item = u16> {
    (first..=u16::MAX).filter(move |port| *port == first || !NEIGHBOURS.contains(port))
}
