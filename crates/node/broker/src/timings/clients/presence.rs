//! The name of one connection's client, and what it has written and read since its last report.

use ottla_host::Monotonic;
use ottla_host::tasks::WorkAccount;
use ottla_metadata::acl::Principal;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::ops::AddAssign;
use std::sync::Arc;
use std::time::Duration;

/// Characters that are kept of the name and the version of a library.
const NAME_CHARS_MAX: usize = 64;
/// Bytes that are kept of a rack.
const RACK_BYTES_MAX: usize = 255;
/// Kafka's name and version of a client that sends none.
const UNKNOWN: &str = "unknown";

/// What the connections of one client have in common.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct ClientName {
    pub(crate) principal: Principal,
    /// The `client.id` of the connection's first request.
    pub(crate) id: String,
    pub(crate) software: Software,
}

/// A client's library (KIP-511).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Software {
    pub(crate) name: String,
    pub(crate) version: String,
}

/// Batches that were appended or fetched. Fetched batches are not parsed, so their records have no count.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct Volume {
    pub(crate) records_written: u64,
    pub(crate) bytes_written: u64,
    pub(crate) bytes_read: u64,
    /// The part of `bytes_read` that members of share groups have fetched.
    pub(crate) bytes_acquired: u64,
}

/// What a connection has done since its previous report.
pub(super) struct Report {
    pub(super) name: Arc<ClientName>,
    pub(super) address: IpAddr,
    /// The time of the connection's first request.
    pub(super) since: Monotonic,
    pub(super) topics: BTreeMap<Arc<str>, Volume>,
    /// Bytes that it has fetched as a follower. Only a broker with a rack counts them.
    pub(super) replicated: BTreeMap<Arc<str>, u64>,
    /// A consumer's `client.rack` or a follower's `broker.rack`.
    pub(super) stated_rack: Option<Arc<str>>,
    /// Whether it is a link between nodes that has not written or read as a client.
    pub(super) is_link: bool,
    /// The thread time that its requests have taken.
    pub(super) worked: Duration,
    /// Bytes that were loaded from disks for its fetches.
    pub(super) bytes_loaded: u64,
}

/// The counts of one connection. Only a report competes with the connection for this leaf lock.
#[derive(Default)]
pub(crate) struct Presence(Mutex<State>);

#[derive(Default)]
struct State {
    software: Option<Software>,
    /// None before the first request after the login.
    unreported: Option<Report>,
    is_node: bool,
    /// None without a connection.
    account: Option<Arc<WorkAccount>>,
}

impl Software {
    pub(crate) fn new(name: &str, version: &str) -> Software {
        Software { name: shortened(name), version: shortened(version) }
    }
}

impl Default for Software {
    fn default() -> Software {
        Software::new(UNKNOWN, UNKNOWN)
    }
}

impl AddAssign for Volume {
    fn add_assign(&mut self, other: Volume) {
        self.records_written += other.records_written;
        self.bytes_written += other.bytes_written;
        self.bytes_read += other.bytes_read;
        self.bytes_acquired += other.bytes_acquired;
    }
}

impl Presence {
    /// Names the client at its first request.
    pub(crate) fn introduce(&self, principal: Principal, id: String, address: IpAddr, now: Monotonic) {
        let mut state = self.0.lock();
        let software = state.software.clone().unwrap_or_default();
        let name = Arc::new(ClientName { principal, id, software });
        state.unreported = Some(Report {
            name,
            address,
            since: now,
            topics: BTreeMap::new(),
            replicated: BTreeMap::new(),
            stated_rack: None,
            is_link: false,
            worked: Duration::ZERO,
            bytes_loaded: 0,
        });
    }

    /// Notes the library, which a client names before or after its login.
    pub(crate) fn set_software(&self, software: Software) {
        let mut state = self.0.lock();
        if let Some(report) = &mut state.unreported {
            Arc::make_mut(&mut report.name).software = software.clone();
        }
        state.software = Some(software);
    }

    pub(crate) fn software(&self) -> Software {
        self.0.lock().software.clone().unwrap_or_default()
    }

    /// Leaves the connection out of the roster, unless it also writes or reads as a client. Producers wait for a follower, so
    /// its connection never waits behind heavy work.
    pub(crate) fn set_node(&self) {
        let mut state = self.0.lock();
        state.is_node = true;
        state.account.iter().for_each(|account| account.keep_live());
    }

    /// Takes the account of the connection's task.
    pub(crate) fn set_account(&self, account: Arc<WorkAccount>) {
        self.0.lock().account = Some(account);
    }

    /// Counts bytes that were loaded from a disk.
    pub(crate) fn add_loaded(&self, bytes: u64) {
        self.0.lock().unreported.iter_mut().for_each(|report| report.bytes_loaded += bytes);
    }

    /// Counts batches of `topic`.
    pub(crate) fn add(&self, topic: &Arc<str>, volume: Volume) {
        let mut state = self.0.lock();
        let Some(report) = &mut state.unreported else { return };
        add_to(&mut report.topics, topic, volume);
    }

    /// Counts bytes of `topic` that a follower has fetched.
    pub(crate) fn add_replicated(&self, topic: &Arc<str>, bytes: u64) {
        if let Some(report) = &mut self.0.lock().unreported {
            add_to(&mut report.replicated, topic, bytes);
        }
    }

    /// Notes the rack in which the other end claims to be.
    pub(crate) fn set_rack(&self, rack: &str) {
        let rack = &rack[..rack.floor_char_boundary(RACK_BYTES_MAX)];
        if let Some(report) = &mut self.0.lock().unreported
            && report.stated_rack.as_deref() != Some(rack)
        {
            report.stated_rack = Some(rack.into());
        }
    }

    pub(super) fn report(&self) -> Option<Report> {
        let mut state = self.0.lock();
        let is_node = state.is_node;
        let worked = state.account.as_ref().map(|account| account.take_worked()).unwrap_or_default();
        let report = state.unreported.as_mut()?;
        Some(Report {
            name: report.name.clone(),
            is_link: is_node && report.topics.is_empty(),
            topics: std::mem::take(&mut report.topics),
            replicated: std::mem::take(&mut report.replicated),
            stated_rack: report.stated_rack.clone(),
            worked,
            bytes_loaded: std::mem::take(&mut report.bytes_loaded),
            ..*report
        })
    }
}

fn add_to<T: AddAssign + Default>(sums: &mut BTreeMap<Arc<str>, T>, topic: &Arc<str>, amount: T) {
    // All threads share the reference count of the name, so it is cloned only once for a report.
    match sums.get_mut(&**topic) {
        Some(sum) => *sum += amount,
        None => *sums.entry(topic.clone()).or_default() += amount,
    }
}

fn shortened(name: &str) -> String {
    name.chars().take(NAME_CHARS_MAX).collect()
}
