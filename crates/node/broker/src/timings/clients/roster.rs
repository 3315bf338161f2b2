//! The clients that are connected or were so lately, with their traffic, within fixed bounds.

use super::presence::{ClientName, Report, Volume};
use super::series::SeriesGate;
use ottla_host::Monotonic;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// Clients that are listed by name. All further ones share one entry.
const CLIENTS_MAX: usize = 1_000;
/// Pairs of a client and a topic. The traffic of further ones counts only for their clients.
const FLOWS_MAX: usize = 10_000;
/// How long a client stays listed without a connection, and its topic without traffic.
const KEPT: Duration = Duration::from_secs(300);
/// A rate is never derived from a shorter time than this.
const SPAN_MIN: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Roster {
    pub(crate) named: BTreeMap<Arc<ClientName>, Client>,
    /// The sum of the clients that found no room.
    pub(crate) others: Option<Client>,
    pub(crate) series: SeriesGate,
    /// The traffic that no client's own series has counted.
    pub(super) unlabelled: Volume,
    /// Topics of all clients.
    flow_count: usize,
    /// The start of the current period.
    period: Monotonic,
    /// The start of the previous period.
    window: Monotonic,
}

pub(crate) struct Client {
    pub(crate) connections: u64,
    /// The address of one of its connections.
    pub(crate) address: IpAddr,
    pub(crate) traffic: Tally,
    /// Its traffic since it has series of its own.
    pub(super) labelled: Option<Volume>,
    pub(crate) topics: BTreeMap<Arc<str>, Tally>,
    since: Monotonic,
}

#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) total: Volume,
    /// Of the previous and the current period.
    pub(crate) recent: Volume,
    current: Volume,
    seen: Monotonic,
}

impl Roster {
    /// Adds a report to the entry of its client, and returns that entry.
    pub(super) fn add(&mut self, report: &Report, now: Monotonic) -> &mut Client {
        let is_named = self.named.len() < CLIENTS_MAX || self.named.contains_key(&report.name);
        let client = if is_named {
            self.named.entry(report.name.clone()).or_insert_with(|| Client::new(report))
        } else {
            self.others.get_or_insert_with(|| Client::new(report))
        };
        client.address = report.address;
        client.traffic.seen = now;
        let has_series = is_named && self.series.has_series(&report.name.id);
        client.labelled = has_series.then(|| client.labelled.unwrap_or_default());
        for (topic, volume) in &report.topics {
            *client.labelled.as_mut().unwrap_or(&mut self.unlabelled) += *volume;
            client.traffic.add(*volume, now);
            let is_known = client.topics.contains_key(topic);
            if is_known || self.flow_count < FLOWS_MAX {
                self.flow_count += usize::from(!is_known);
                client.topics.entry(topic.clone()).or_default().add(*volume, now);
            }
        }
        client
    }

    pub(super) fn clear_connections(&mut self) {
        self.clients_mut().for_each(|client| client.connections = 0);
    }

    /// Begins another period, and forgets what has ended. In a full roster, clients that have left make room at once.
    pub(super) fn end_period(&mut self, now: Monotonic) {
        self.window = std::mem::replace(&mut self.period, now);
        self.series.expire(self.window, now);
        let is_full = self.named.len() >= CLIENTS_MAX;
        self.named.retain(|_, client| client.connections > 0 || (!is_full && client.traffic.is_kept(now)));
        self.others.take_if(|others| !others.traffic.is_kept(now));
        for client in self.clients_mut() {
            client.topics.retain(|_, tally| tally.is_kept(now));
            for tally in client.topics.values_mut().chain([&mut client.traffic]) {
                tally.recent = std::mem::take(&mut tally.current);
            }
        }
        self.flow_count = self.clients_mut().map(|client| client.topics.len()).sum();
    }

    /// Returns the time in which the recent traffic of `client` has come.
    pub(crate) fn span(&self, client: &Client, now: Monotonic) -> Duration {
        now.since(self.window.max(client.since)).max(SPAN_MIN)
    }

    fn clients_mut(&mut self) -> impl Iterator<Item = &mut Client> {
        self.named.values_mut().chain(&mut self.others)
    }
}

impl Client {
    fn new(report: &Report) -> Client {
        Client {
            connections: 0,
            labelled: None,
            address: report.address,
            traffic: Tally::default(),
            topics: BTreeMap::new(),
            since: report.since,
        }
    }
}

impl Tally {
    fn add(&mut self, volume: Volume, now: Monotonic) {
        self.total += volume;
        self.recent += volume;
        self.current += volume;
        self.seen = now;
    }

    fn is_kept(&self, now: Monotonic) -> bool {
        now.since(self.seen) < KEPT
    }
}
