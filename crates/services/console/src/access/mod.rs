//! Who may use the console: the checks of each request, its user, and the audit.

mod audit;
mod cookies;
mod gate;
mod sessions;

pub(crate) use audit::Entry;
pub(crate) use cookies::{BasePath, site_of};
pub(crate) use gate::{Gate, User};

use crate::cluster::Cluster;
use crate::settings::{ALLOWED_HOSTS, ConsoleConfig};
use audit::ClusterAudit;
use ottla_host::Host;
use ottla_host::net::is_loopback;
use ottla_net::http::{Extensions, Head, Peer, Request};
use ottla_web::Sites;
use ottla_web::login::LoginRequirement;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

/// The rules of one console.
pub(crate) struct Access {
    /// One for each cluster.
    gates: Vec<Arc<Gate>>,
    sites: Sites,
    /// One for each cluster.
    audits: Vec<ClusterAudit>,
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
    pub(crate) fn open(host: &Host, config: &ConsoleConfig, clusters: &[Arc<Cluster>]) -> Result<Access, String> {
        let mut gates = Vec::new();
        for cluster in &config.clusters {
            let named =
                |error| if cluster.name.is_empty() { error } else { format!("cluster {}: {error}", cluster.name) };
            gates.push(Arc::new(Gate::new(host, config, cluster).map_err(named)?));
        }
        // A login link involves no password that would outlive this process.
        let has_passwords = gates.iter().any(|gate| gate.logins.link_token().is_none());
        let plain = config.listeners.iter().filter(|one| !one.is_encrypted && !is_loopback(&one.host));
        for listener in plain.filter(|_| has_passwords) {
            tracing::warn!(
                "passwords and sessions cross the network unencrypted at {listener}: use https:// with \
                 ottla.console.ssl.keystore.location, or a proxy that encrypts"
            );
        }
        let sites = Sites { hosts: config.hosts.clone(), hosts_setting: ALLOWED_HOSTS, ..Sites::default() };
        Ok(Access { gates, sites, audits: clusters.iter().map(|cluster| ClusterAudit::new(host, cluster)).collect() })
    }

    /// Returns the logins and sessions of a cluster.
    pub(crate) fn gate(&self, cluster: &Cluster) -> &Arc<Gate> {
        self.gates.iter().find(|gate| gate.name == cluster.config.name).expect("each cluster has a gate")
    }

    /// Returns what the listener of a request demands for a cluster.
    pub(crate) fn requirement(&self, request: &Extensions, cluster: &Cluster) -> LoginRequirement {
        let index = request.get::<ListenerIndex>();
        index.and_then(|index| self.gate(cluster).requirements.get(index.0)).copied().unwrap_or(LoginRequirement::Login)
    }

    /// Refuses a request that a page of another site may have caused.
    pub(crate) fn check(&self, head: &Head, cluster: &Cluster) -> Result<(), Denial> {
        let requirement = self.requirement(&head.extensions, cluster);
        let is_local = head.extensions.get::<Peer>().is_some_and(|peer| peer.address.ip().to_canonical().is_loopback());
        if requirement == LoginRequirement::Nothing && !is_local {
            return Err(Denial::Refused("This console has no login, so it serves only its own machine.".to_owned()));
        }
        self.sites.check(head, requirement).map_err(|foreign| Denial::Refused(foreign.to_string()))
    }

    /// Returns the user of a request.
    pub(crate) async fn user(&self, request: &Request, cluster: &Cluster) -> Result<User, Denial> {
        match self.requirement(request.extensions(), cluster) {
            LoginRequirement::Nothing => {
                self.gate(cluster).anonymous().await.map_err(|error| Denial::Refused(error.to_string()))
            }
            LoginRequirement::Login => self.gate(cluster).user_of(request).await.ok_or(Denial::NoSession),
        }
    }

    /// Records a change, a refusal, a login or a read of records.
    pub(crate) fn audit(&self, cluster: &Cluster, entry: Entry<'_>) {
        self.audits
            .iter()
            .find(|audit| audit.name == cluster.config.name)
            .expect("each cluster has an audit")
            .record(entry);
    }

    /// Ends all sessions, and waits until the audit topic has all entries.
    pub(crate) async fn close(&self) {
        self.gates.iter().for_each(|gate| gate.end_all());
        for audit in &self.audits {
            audit.close().await;
        }
    }
}

/// Returns the address that a request has come from.
pub(crate) fn peer_of(request: &Request) -> IpAddr {
    ottla_web::audit::address_of(request.extensions()).unwrap_or(Ipv4Addr::UNSPECIFIED.into())
}
