//! Resolves the names of the other nodes ahead of need.
//!
//! A connection to one of them falls back to the last addresses of its name. But two followers first connect to each other in an election,
//! and the name server may have failed together with the leader.

use ottla_broker::Broker;
use ottla_host::net::is_loopback;
use ottla_host::real::resolve_peer;
use ottla_host::{Host, Monotonic};
use ottla_metadata::{BrokerConfig, Image};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

/// The time between two lookups of a name that was resolved.
const REFRESH_INTERVAL: Duration = Duration::from_secs(30);
/// The time between two rounds. The first few are closer, because the nodes of a new cluster start together.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// Starts a task that ends with the runtime.
pub(super) fn keep_resolved(host: &Host, config: &BrokerConfig, broker: &Broker) {
    let metadata = broker.metadata();
    let config = config.clone();
    let own = host.clone();
    let task = async move {
        let mut due = BTreeMap::new();
        let mut pause = PAUSE_MIN;
        loop {
            let names = peer_names(&config, &metadata.load_full());
            due = resolve_due(&own, names, &due).await;
            own.sleep(pause).await;
            pause = PAUSE_MAX.min(pause * 3 / 2);
        }
    };
    host.tasks.spawn("peer names", Box::pin(task));
}

/// Returns the time of the next lookup for each name that has addresses.
async fn resolve_due(
    host: &Host,
    names: BTreeSet<String>,
    due: &BTreeMap<String, Monotonic>,
) -> BTreeMap<String, Monotonic> {
    let now = host.clock.monotonic();
    let mut next = BTreeMap::new();
    for name in names {
        if let Some(at) = due.get(&name).filter(|at| **at > now) {
            next.insert(name, *at);
        } else if resolve_peer(&name).await.is_ok() {
            next.insert(name, now + REFRESH_INTERVAL);
        }
    }
    next
}

fn peer_names(config: &BrokerConfig, image: &Image) -> BTreeSet<String> {
    let voters = config.quorum.voters.iter().map(|(id, endpoint)| (*id, &endpoint.host));
    let controllers = image.controllers().flat_map(|node| node.endpoints.iter().map(|it| (node.id, &it.host)));
    let brokers = image.brokers().flat_map(|node| {
        let between_brokers = node.endpoints.iter().filter(|it| it.listener == config.inter_broker_listener);
        between_brokers.map(|it| (node.id, &it.host))
    });
    let others = voters.chain(controllers).chain(brokers).filter(|(id, _)| *id != config.node_id);
    let is_name = |host: &&String| !is_loopback(host) && host.parse::<IpAddr>().is_err();
    others.map(|(_, host)| host).filter(is_name).cloned().collect()
}
