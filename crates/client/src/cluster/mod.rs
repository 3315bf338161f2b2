//! The cluster as a client sees it: who is there, who leads and who coordinates. Producers, consumers and the admin client
//! send their requests through here.

mod ask;
mod controllers;
mod error;
mod image;
mod metadata;
mod nodes;
mod refresh;
mod route;
mod succession;
mod wishes;
mod within;

pub(crate) use ask::Verdict;
pub use error::RequestError;
use image::Image;
pub use metadata::{Metadata, Node, Partition, Topic};
pub(crate) use nodes::Lane;
use nodes::{Address, Nodes};
pub(crate) use refresh::Watch;
pub use route::Route;
pub(crate) use succession::{CheckGoal, CheckedLeader};
pub(crate) use within::within;

use crate::config::{Settings, admin, client};
use crate::connection::{BrokerStatistics, Connection, Identity, Security};
use ottla_host::{Backoff, Host, Monotonic};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Notify;
use wishes::Wishes;

/// Port of a bootstrap server that names none.
const PORT: u16 = 9092;

/// What all producers, consumers and admin clients of a [`Client`](crate::Client) share.
pub(crate) struct Cluster {
    host: Host,
    bootstrap: Vec<Address>,
    /// Whether the nodes are controllers instead of brokers.
    seeks_controllers: bool,
    /// Whether to begin again with the bootstrap servers if no known broker can be reached.
    rebootstraps: bool,
    /// Time without metadata after which only the bootstrap servers are trusted.
    rebootstrap_after: Duration,
    request_timeout: Duration,
    call_timeout: Duration,
    metadata_age_max: Duration,
    backoff: Backoff,
    nodes: Nodes,
    image: Image,
    is_closed: AtomicBool,
    /// Woken when metadata is wanted before its time.
    wanted: Notify,
    /// Why the last question for metadata failed.
    trouble: Mutex<Option<RequestError>>,
    /// Woken when a question for metadata has failed.
    failed: Notify,
    /// Lock order: a leaf, as that of coordinators, silent_until and trouble.
    wishes: Mutex<Wishes>,
    coordinators: Mutex<BTreeMap<Route, Address>>,
    /// Brokers that have not responded to a check of leaders, with the time until which that counts.
    silent_until: Mutex<BTreeMap<BrokerId, Monotonic>>,
}

/// An address in `bootstrap.servers` that cannot be read.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0:?} in bootstrap.servers is not of the form host:port")]
pub struct AddressError(pub String);

impl Cluster {
    pub(crate) fn new(host: Host, settings: &Settings, security: Security) -> Result<Cluster, AddressError> {
        let controllers = settings.list(&admin::BOOTSTRAP_CONTROLLERS);
        let seeks_controllers = !controllers.is_empty();
        let listed = if seeks_controllers { controllers } else { settings.list(&client::BOOTSTRAP_SERVERS) };
        let bootstrap: Vec<Address> = listed.iter().map(|text| address(text)).collect::<Result<_, _>>()?;
        if bootstrap.is_empty() {
            return Err(AddressError(String::new()));
        }
        let reconnect = Backoff {
            first: settings.ms(&client::RECONNECT_BACKOFF_MS),
            longest: settings.ms(&client::RECONNECT_BACKOFF_MAX_MS),
        };
        let setup = settings.ms(&client::SOCKET_CONNECTION_SETUP_TIMEOUT_MS);
        let longest = Some(&client::SOCKET_CONNECTION_SETUP_TIMEOUT_MAX_MS).filter(|row| settings.is_given(row));
        let setup = Backoff::up_to(setup, longest.map_or(setup, |row| settings.ms(row).max(setup)));
        let names = [&client::REQUEST_TIMEOUT_MS, &client::SOCKET_TIMEOUT_MS];
        let request_timeout = names.into_iter().find(|row| settings.is_given(row)).unwrap_or(names[0]);
        let identity = Identity::new(settings.text(&client::CLIENT_ID)).secured(security);
        Ok(Cluster {
            bootstrap,
            seeks_controllers,
            rebootstraps: !settings.text(&client::METADATA_RECOVERY_STRATEGY).eq_ignore_ascii_case("none"),
            rebootstrap_after: settings.ms(&client::METADATA_REBOOTSTRAP_TRIGGER_MS),
            request_timeout: settings.ms(request_timeout),
            call_timeout: settings.ms(&client::DEFAULT_API_TIMEOUT_MS),
            metadata_age_max: settings.ms(&client::METADATA_MAX_AGE_MS),
            backoff: Backoff {
                first: settings.ms(&client::RETRY_BACKOFF_MS),
                longest: settings.ms(&client::RETRY_BACKOFF_MAX_MS),
            },
            nodes: Nodes::new(host.clone(), identity, setup, reconnect),
            image: Image::default(),
            is_closed: AtomicBool::new(false),
            wanted: Notify::new(),
            trouble: Mutex::default(),
            failed: Notify::new(),
            wishes: Mutex::default(),
            coordinators: Mutex::default(),
            silent_until: Mutex::default(),
            host,
        })
    }

    /// The clocks, tasks and chance of the client.
    pub(crate) fn host(&self) -> &Host {
        &self.host
    }

    /// Returns the totals of each address that was tried.
    pub(crate) fn statistics(&self) -> BTreeMap<String, BrokerStatistics> {
        self.nodes.statistics()
    }

    /// Now, for deadlines.
    pub(crate) fn now(&self) -> Monotonic {
        self.host.clock.monotonic()
    }

    /// When a call that begins now gives up (`default.api.timeout.ms`).
    pub(crate) fn deadline(&self) -> Monotonic {
        self.now() + self.call_timeout
    }

    /// When a request that is sent now has to be answered (`request.timeout.ms`), at latest at `deadline`.
    pub(crate) fn answer_until(&self, deadline: Monotonic) -> Monotonic {
        deadline.min(self.now() + self.request_timeout)
    }

    /// Ends after some time.
    pub(crate) async fn sleep(&self, time: Duration) {
        self.host.tasks.sleep_until(self.now() + time).await;
    }

    /// The pause after `failures` failures in a row (`retry.backoff.ms`).
    pub(crate) fn pause_after(&self, failures: u32) -> Duration {
        self.backoff.jittered(failures, &*self.host.chance)
    }

    /// Returns the connection that all short requests along a route share.
    pub(crate) async fn shared(&self, route: &Route, deadline: Monotonic) -> Result<Arc<Connection>, RequestError> {
        self.connection(route, Lane::Short, deadline).await
    }

    /// Returns the shared connection of a lane.
    pub(crate) async fn connection(
        &self,
        route: &Route,
        lane: Lane,
        deadline: Monotonic,
    ) -> Result<Arc<Connection>, RequestError> {
        match self.address(route, deadline).await? {
            Some(address) => self.nodes.shared(&address, lane, deadline).await,
            None => self.any(lane, deadline).await,
        }
    }

    /// Opens a connection of one's own, for requests that a broker may hold. Dropping it closes it.
    pub(crate) async fn open(&self, route: &Route, deadline: Monotonic) -> Result<Connection, RequestError> {
        let address = match self.address(route, deadline).await? {
            Some(address) => address,
            None => {
                let found = self.any(Lane::Short, deadline).await?;
                address(found.peer()).map_err(|_| RequestError::Closed)?
            }
        };
        self.nodes.open(&address, deadline).await.map_err(|error| RequestError::Unreachable(Arc::new(error)))
    }

    /// Takes in that a broker has let a request time out.
    pub(crate) fn has_been_silent(&self, peer: &str) {
        self.nodes.give_up(peer);
    }

    /// Returns a connection to any broker, preferably one that is open. If no known broker can be reached, the bootstrap
    /// servers are tried again (KIP-899).
    async fn any(&self, lane: Lane, deadline: Monotonic) -> Result<Arc<Connection>, RequestError> {
        self.check_open()?;
        let image = self.metadata();
        let mut known: Vec<Address> = image.brokers.values().map(|node| (node.host.clone(), node.port)).collect();
        let start = self.host.chance.below("any broker", known.len() as u64);
        known.rotate_left(usize::try_from(start).unwrap_or(0));
        if known.is_empty() || self.rebootstraps {
            let others = self.bootstrap.iter().filter(|address| !known.contains(address)).cloned();
            known.extend(others.collect::<Vec<_>>());
        }
        known.sort_by_key(|address| self.nodes.standing(address, lane));
        let mut first = None;
        for (tried, address) in (1..).zip(&known) {
            // The first attempt at a bootstrap server, which may be frozen, leaves half of the time to the next ones.
            let is_new = image.brokers.is_empty() && self.nodes.standing(address, lane) == nodes::Standing::Untried;
            let until =
                if is_new && tried < known.len() { self.now() + deadline.since(self.now()) / 2 } else { deadline };
            match self.nodes.shared(address, lane, until).await {
                Ok(connection) => return Ok(connection),
                // A refusal says more than a broker that is down.
                Err(error) if error.is_refused_connection() => first = Some(error),
                Err(error) => drop(first.get_or_insert(error)),
            }
        }
        Err(first.unwrap_or(RequestError::Closed))
    }

    /// Returns the address at the end of a route, None if any will do.
    async fn address(&self, route: &Route, deadline: Monotonic) -> Result<Option<Address>, RequestError> {
        self.check_open()?;
        let image = self.metadata();
        let of_broker = |id| image.brokers.get(&id).map(|node| (node.host.clone(), node.port));
        let (found, code) = match route {
            Route::Any => return Ok(None),
            Route::Controller => return Ok(image.controller.and_then(of_broker)),
            Route::Broker(id) => (of_broker(*id), ErrorCode::BROKER_NOT_AVAILABLE),
            Route::Leader(topic, partition) => {
                let image = self.topics(&[topic], deadline).await?;
                let leader = image.leader(topic, *partition);
                let node = leader.and_then(|(id, _)| image.brokers.get(&id));
                (node.map(|node| (node.host.clone(), node.port)), ErrorCode::LEADER_NOT_AVAILABLE)
            }
            Route::Group(_) | Route::Transaction(_) | Route::Share(_) => {
                return self.coordinator(route, deadline).await.map(Some);
            }
        };
        if found.is_none() {
            self.refresh();
        }
        let refused = || RequestError::Refused { subject: route.to_string(), code, message: None };
        found.ok_or_else(refused).map(Some)
    }

    fn check_open(&self) -> Result<(), RequestError> {
        if self.is_closed.load(Ordering::Acquire) { Err(RequestError::Closed) } else { Ok(()) }
    }

    /// Lets all connections go. Later requests fail.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        self.nodes.clear();
    }
}

fn address(text: &str) -> Result<Address, AddressError> {
    let wrong = || AddressError(text.to_owned());
    // As in Kafka, a listener's protocol may stand in front.
    let place = text.split_once("://").map_or(text, |(_, place)| place);
    let (host, port) = match place.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') || host.ends_with(']') => (host, port.parse().map_err(|_| wrong())?),
        Some(_) | None => (place, PORT),
    };
    let host = host.trim_start_matches('[').trim_end_matches(']');
    if host.is_empty() || host.contains(char::is_whitespace) { Err(wrong()) } else { Ok((host.into(), port)) }
}

/// Checks a value of `bootstrap.servers`. It connects to nothing.
///
/// # Errors
/// An item is no address.
pub fn check_bootstrap(servers: &str) -> Result<(), AddressError> {
    servers.split(',').try_for_each(|text| address(text.trim()).map(drop))
}

#[cfg(test)]
mod tests;
