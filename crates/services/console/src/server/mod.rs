//! A running console: its ports, and the way from a request to its page.

mod assets;
mod dispatch;
mod notices;

use crate::access::{Access, BasePath, ListenerIndex};
use crate::cluster::Cluster;
use crate::pages;
use crate::settings::{BASE_PATH, ConsoleConfig, ConsoleError};
use dispatch::{Endpoint, Site};
use ottla_host::net::is_loopback;
use ottla_host::{Host, Tasks};
use ottla_net::http::Origin;
use ottla_web::{Limits, ListenError, Port, Ports, Routes};
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// A form may hold a record of 1 MiB, in which a browser escapes each byte.
const LIMITS: Limits = Limits { connections: 256, body_bytes: 4 << 20 };
/// Ports that are tried from the default one on.
const PORTS_TRIED: u16 = 100;
/// The usual ports of the schema registry, the REST Proxy and Connect, which may start later.
const NEIGHBOURS: [u16; 3] = [8081, 8082, 8083];
/// Longest time that a stop waits for brokers.
const STOP_MAX: Duration = Duration::from_secs(2);

/// A console. It connects to a cluster at the first visit. Dropping it closes its ports.
pub struct Console {
    site: Arc<Site>,
    ports: Ports,
    /// The first listener that other machines can reach, as a browser on this machine names it.
    open_origin: Option<Origin>,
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
        let demand = "ottla.console.ssl.client.auth";
        ottla_web::check_client_auth(demand, config.given.get(demand), &config.listeners)
            .map_err(|fault| ConsoleError(fault.0))?;
        let clusters: Vec<_> =
            config.clusters.iter().map(|config| Arc::new(Cluster::new(&host, config.clone()))).collect();
        let access = Arc::new(Access::open(&host, config, &clusters).map_err(ConsoleError)?);
        let routes = Routes::new(pages::routes());
        let base = BasePath(config.base_path.as_str().into());
        let site = Arc::new(Site { host: host.clone(), access, clusters, notices: Default::default(), routes, base });
        let mut ports = Ports::default();
        let mut open_origin = None;
        for (index, origin) in config.listeners.iter().enumerate() {
            let endpoint = Endpoint { site: site.clone(), index: ListenerIndex(index) };
            let port = listen(&host, config, origin).await?;
            open_origin = open_origin.or_else(|| (!is_loopback(&origin.host)).then(|| for_browser(&port.origin)));
            ports.serve(waiting, port, Arc::new(endpoint));
        }
        Ok(Console { site, ports, open_origin })
    }

    /// Begins to survey its clusters without a visit, so that the first page has plots.
    pub fn watch(&self) {
        self.site.clusters.iter().for_each(|cluster| cluster.watch());
    }

    /// Returns the URL of the first listener with the port that it has got, or an empty text without a listener.
    #[must_use]
    pub fn url(&self) -> &str {
        self.ports.url()
    }

    /// Returns the login link of each cluster that has no other way to log in. Whoever has a link can use that cluster.
    #[must_use]
    pub fn login_links(&self) -> Vec<String> {
        let link = |cluster: &Arc<Cluster>| {
            let token = self.site.access.gate(cluster).logins.link_token()?;
            Some(format!("{}{}/login/link?token={token}", self.open_origin.as_ref()?, cluster.prefix()))
        };
        self.site.clusters.iter().filter_map(link).collect()
    }

    /// Returns the method and the path of each page and action.
    #[must_use]
    pub fn routes() -> Vec<(&'static str, String)> {
        Routes::new(pages::routes()).lines()
    }

    /// Closes the ports and the connections to brokers.
    pub async fn stop(self) {
        self.ports.close();
        self.site.host.within(STOP_MAX, self.site.access.close()).await;
        for cluster in &self.site.clusters {
            self.site.host.within(STOP_MAX, cluster.close()).await;
        }
    }
}

fn check_names(config: &ConsoleConfig) -> Result<(), ConsoleError> {
    let is_taken =
        |name: &str| !name.is_empty() && pages::routes().any(|route| route.path.split('/').nth(1) == Some(name));
    // A path that a proxy has already shortened must not look like one that still begins with the base path.
    let first = config.base_path.split('/').nth(1).filter(|first| !first.is_empty());
    if let Some(first) = first.filter(|first| is_taken(first) || config.clusters.iter().any(|it| it.name == *first)) {
        return Err(ConsoleError(format!("/{first} is a page or a cluster; begin {BASE_PATH} with another name")));
    }
    match config.clusters.iter().find(|cluster| is_taken(&cluster.name)) {
        Some(cluster) => Err(ConsoleError(format!("/{} is a page; give the cluster another name", cluster.name))),
        None => Ok(()),
    }
}

/// Opens a listener, with the certificate of `ottla.console.ssl.*` for https. The default one takes the first free port.
async fn listen(host: &Host, config: &ConsoleConfig, origin: &Origin) -> Result<Port, ConsoleError> {
    // The resolver would start a thread.
    let address = if origin.host == "localhost" { "127.0.0.1" } else { &origin.host };
    let tls = |name: &str| config.given.get(&format!("{}{name}", ConsoleConfig::PREFIX)).cloned();
    let mut opened = Err(ListenError::Socket(io::ErrorKind::AddrInUse.into()));
    for port in ports_from(origin.port).take(if config.is_listener_set { 1 } else { PORTS_TRIED.into() }) {
        opened = Port::open(host, &Origin { host: address.to_owned(), port, ..*origin }, LIMITS, tls).await;
        if !matches!(&opened, Err(ListenError::Socket(error)) if error.kind() == io::ErrorKind::AddrInUse) {
            break;
        }
    }
    let mut port = opened
        .map_err(|error| match error {
            ListenError::Tls(_) => {
                format!("{origin} cannot be encrypted: {error}. Its key is in ottla.console.ssl.keystore.location")
            }
            ListenError::Socket(_) => {
                format!("cannot listen on {origin}: {error}; name another address in ottla.console.listeners")
            }
        })
        .map_err(ConsoleError)?;
    port.origin.host.clone_from(&origin.host);
    Ok(port)
}

fn for_browser(origin: &Origin) -> Origin {
    let is_everywhere = matches!(origin.host.as_str(), "" | "0.0.0.0" | "::");
    Origin { host: if is_everywhere { "localhost".to_owned() } else { origin.host.clone() }, ..*origin }
}

fn ports_from(first: u16) -> impl Iterator<Item = u16> {
    (first..=u16::MAX).filter(move |port| *port == first || !NEIGHBOURS.contains(port))
}

#[cfg(test)]
mod tests {
    /// Any other name may be that of a user's cluster or base path, neither of which can have a tilde.
    const RESERVED: &str = "access brokers connectors first-record groups jump leaders login logout new-connector \
        new-schema new-topic replicas schemas streams topics transactions";

    #[test]
    fn further_sections_begin_with_a_tilde_so_that_clusters_keep_their_names() {
        for name in crate::pages::routes().filter_map(|route| route.path.split('/').nth(1)) {
            assert!(name.is_empty() || name.starts_with('~') || RESERVED.split(' ').any(|old| old == name), "{name}");
        }
    }
}
