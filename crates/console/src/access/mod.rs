//! Who may use the console: the checks of each request, its user, and the audit.

mod audit;
mod cookies;
mod gate;
mod sessions;

pub(crate) use audit::Entry;
pub(crate) use cookies::site_of;
pub(crate) use gate::{Gate, User};

use crate::cluster::Cluster;
use crate::settings::ConsoleConfig;
use audit::Audit;
use ottla_host::Host;
use ottla_host::net::is_loopback;
use ottla_net::http::header::HOST;
use ottla_net::http::{Method, Peer, Request};
use ottla_web::login::{Demand, is_loopback_host, is_same_origin};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

/// The rules of one console.
pub(crate) struct Access {
    /// One for each cluster.
    gates: Vec<Arc<Gate>>,
    audit: Audit,
}

/// The place in `ottla.console.listeners` of the listener that a request has come in by. It is an extension of the request.
#[derive(Clone, Copy)]
pub(crate) struct ListenerIndex(pub(crate) usize);

/// Why a request is not served.
pub(crate) enum Denial {
    /// A sentence for the person.
    Refused(String),
    /// The request has no session, or its session has ended.
    NoSession,
}

impl Access {
    /// Checks that each listener may be opened for each cluster.
    pub(crate) fn open(host: &Host, config: &ConsoleConfig) -> Result<Access, String> {
        let mut gates = Vec::new();
        for cluster in &config.clusters {
            let named =
                |error| if cluster.name.is_empty() { error } else { format!("cluster {}: {error}", cluster.name) };
            gates.push(Arc::new(Gate::new(host, config, cluster).map_err(named)?));
        }
        for listener in config.listeners.iter().filter(|one| !one.is_encrypted && !is_loopback(&one.host)) {
            tracing::warn!(
                "passwords and sessions cross the network unencrypted at {listener}: use https:// with \
                 ottla.console.ssl.keystore.location, or a proxy that encrypts"
            );
        }
        Ok(Access { gates, audit: Audit::new(host) })
    }

    /// Returns the logins and sessions of a cluster.
    pub(crate) fn gate(&self, cluster: &Cluster) -> &Arc<Gate> {
        self.gates.iter().find(|gate| gate.name == cluster.config.name).expect("each cluster has a gate")
    }

    /// Returns what the listener of a request demands for a cluster.
    pub(crate) fn demand(&self, request: &Request, cluster: &Cluster) -> Demand {
        let index = request.extensions().get::<ListenerIndex>();
        index.and_then(|index| self.gate(cluster).demands.get(index.0)).copied().unwrap_or(Demand::Login)
    }

    /// Refuses a request that a page of another site may have caused.
    pub(crate) fn check(&self, request: &Request, cluster: &Cluster) -> Result<(), Denial> {
        let refused = |text: &str| Err(Denial::Refused(text.to_owned()));
        let host = request.headers().get(HOST).and_then(|value| value.to_str().ok()).unwrap_or_default();
        // A foreign domain can be pointed at 127.0.0.1. With a login, it gets no cookie.
        if self.demand(request, cluster) == Demand::Nothing
            && !(is_loopback_host(host) && peer_of(request).is_loopback())
        {
            return refused("This console has no login, so it serves only the names localhost, 127.0.0.1 and [::1].");
        }
        if !matches!(*request.method(), Method::GET | Method::HEAD) && !is_same_origin(request.headers()) {
            return refused("This request does not come from a page of the console. Open the page and try again.");
        }
        Ok(())
    }

    /// Returns the user of a request.
    pub(crate) async fn user(&self, request: &Request, cluster: &Cluster) -> Result<User, Denial> {
        match self.demand(request, cluster) {
            Demand::Nothing => self.gate(cluster).anonymous().await.map_err(|error| Denial::Refused(error.to_string())),
            Demand::Login => self.gate(cluster).user_of(request).await.ok_or(Denial::NoSession),
        }
    }

    /// Records a change, a login or a read of records.
    pub(crate) fn audit(&self, entry: &Entry<'_>) {
        self.audit.record(entry, peer_of(entry.request));
    }

    /// Ends all sessions, and waits until the audit topic has all entries.
    pub(crate) async fn close(&self) {
        self.gates.iter().for_each(|gate| gate.end_all());
        self.audit.flush().await;
    }
}

/// Returns the address that a request has come from.
pub(crate) fn peer_of(request: &Request) -> IpAddr {
    request.extensions().get::<Peer>().map_or(Ipv4Addr::UNSPECIFIED.into(), |peer| peer.address.ip().to_canonical())
}
