//! Connections that everything in a client shares, by address. One that has broken is opened anew at its next use.

use super::error::RequestError;
use crate::connection::{BrokerStatistics, Connection, Era, Identity, OpenError, TrafficCounters};
use ottla_host::{Backoff, Host, Monotonic};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// What a connection is for. A broker answers a connection in order, so that long requests have one of their own.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Lane {
    /// Short requests.
    Short,
    /// Records to be written.
    Produce,
    /// Checks of leaders. A request for any broker prefers an open connection, and must not find one to a frozen follower.
    Probe,
}

/// How soon an address can be used.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Standing {
    /// It has a connection.
    Open,
    /// Nothing speaks against it.
    Untried,
    /// The last try has failed.
    Failed,
}

/// Host name or address, and port.
pub(crate) type Address = (Arc<str>, u16);

/// The connections and how they are opened.
pub(crate) struct Nodes {
    host: Host,
    identity: Identity,
    /// The timeout of an attempt, which doubles with each failure (KIP-601).
    setup: Backoff,
    backoff: Backoff,
    /// That of new connections.
    era: Era,
    /// Lock order: a leaf.
    slots: Mutex<BTreeMap<(Address, Lane), Arc<Slot>>>,
    /// Lock order: a leaf.
    traffic: Mutex<BTreeMap<Address, Arc<TrafficCounters>>>,
}

/// A place for one connection. Whoever opens it holds the lock, and the others wait for the outcome.
type Slot = tokio::sync::Mutex<State>;

#[derive(Default)]
struct State {
    open: Option<Arc<Connection>>,
    /// Tries in a row that have failed.
    failures: u32,
    /// The last failure, and when it was.
    failed: Option<(Monotonic, Arc<OpenError>)>,
    /// The broker has let a request time out since it was last connected to.
    is_silent: bool,
}

impl Nodes {
    pub(crate) fn new(host: Host, identity: Identity, setup: Backoff, backoff: Backoff) -> Nodes {
        Nodes {
            host,
            identity,
            setup,
            backoff,
            era: Era::default(),
            slots: Mutex::default(),
            traffic: Mutex::default(),
        }
    }

    /// Returns the totals of each address that was tried, by `host:port`.
    pub(crate) fn statistics(&self) -> BTreeMap<String, BrokerStatistics> {
        self.traffic.lock().iter().map(|((host, port), traffic)| (format!("{host}:{port}"), traffic.read())).collect()
    }

    /// Returns the connection to an address, opened if there is none.
    pub(crate) async fn shared(
        &self,
        address: &Address,
        lane: Lane,
        deadline: Monotonic,
    ) -> Result<Arc<Connection>, RequestError> {
        let begun = self.host.clock.monotonic();
        let slot = self.slots.lock().entry((address.clone(), lane)).or_default().clone();
        let mut state = slot.lock().await;
        if let Some(open) = state.open.take_if(|open| !open.is_open()) {
            tracing::debug!(peer = open.peer(), "the connection has ended");
        }
        if let Some(open) = &state.open {
            return Ok(open.clone());
        }
        if let Some((at, error)) = &state.failed {
            // Another task has tried meanwhile.
            if *at >= begun {
                return Err(RequestError::Unreachable(error.clone()));
            }
            let again = *at + self.backoff.jittered(state.failures, &*self.host.chance);
            self.host.tasks.sleep_until(again.min(deadline)).await;
        }
        match self.attempt(address, deadline, self.setup.after(state.failures.saturating_add(1))).await {
            Ok(connection) => {
                let connection = Arc::new(connection);
                *state = State { open: Some(connection.clone()), ..State::default() };
                Ok(connection)
            }
            Err(error) => {
                let error = Arc::new(error);
                state.failures = state.failures.saturating_add(1);
                state.failed = Some((self.host.clock.monotonic(), error.clone()));
                Err(RequestError::Unreachable(error))
            }
        }
    }

    /// Tells how soon an address can be used; the lowest comes first.
    pub(crate) fn standing(&self, address: &Address, lane: Lane) -> Standing {
        let slot = self.slots.lock().get(&(address.clone(), lane)).cloned();
        let Some(slot) = slot else { return Standing::Untried };
        // Someone who opens the connection holds the lock.
        let Ok(state) = slot.try_lock() else { return Standing::Untried };
        match (&state.open, &state.failed) {
            (Some(_), _) => Standing::Open,
            (None, None) if !state.is_silent => Standing::Untried,
            (None, Some(_) | None) => Standing::Failed,
        }
    }

    /// Gives up the shared connections to a broker that has let a request time out. Its process may be frozen: requests on the
    /// other connections would wait as long, and its operating system still accepts new ones.
    pub(crate) fn give_up(&self, peer: &str) {
        for ((address, _), slot) in &*self.slots.lock() {
            if format!("{}:{}", address.0, address.1) == peer
                && let Ok(mut state) = slot.try_lock()
                && let Some(open) = state.open.take()
            {
                open.give_up();
                state.is_silent = true;
            }
        }
    }

    /// Opens a connection that nobody else uses.
    pub(crate) async fn open(&self, address: &Address, deadline: Monotonic) -> Result<Connection, OpenError> {
        self.attempt(address, deadline, self.setup.longest).await
    }

    async fn attempt(&self, address: &Address, deadline: Monotonic, time: Duration) -> Result<Connection, OpenError> {
        let deadline = deadline.min(self.host.clock.monotonic() + time);
        let era = self.era.now();
        let open = Connection::open(&self.host, (&address.0, address.1), &self.identity, deadline).await;
        let traffic = self.traffic.lock().entry(address.clone()).or_default().clone();
        Ok(open.inspect_err(|_| traffic.count_failed_connect())?.of(era).counted_in(traffic))
    }

    /// Ends all connections, also those that nobody shares. Requests on their way to shared ones get no answer.
    pub(crate) fn end_all(&self) {
        self.era.end();
        for slot in std::mem::take(&mut *self.slots.lock()).values() {
            // Someone who opens the connection holds the lock: it belongs to the old era, and ends before its first use.
            if let Ok(state) = slot.try_lock()
                && let Some(open) = &state.open
            {
                open.give_up();
            }
        }
    }

    /// Lets all connections go. Requests on their way still get their answers.
    pub(crate) fn clear(&self) {
        self.slots.lock().clear();
    }
}
