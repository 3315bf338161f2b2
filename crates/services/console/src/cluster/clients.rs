//! The clients that Ottla's brokers report, summed over the brokers.

use super::facts::BrokerFacts;
use super::zones::ZoneFlow;
use futures_util::future::join_all;
use ottla_client::admin::ConfigKind;
use ottla_client::{Client, Route};
use ottla_host::Host;
use ottla_messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use ottla_wire::ids::BrokerId;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::time::Duration;

/// The key of DescribeConfigs under which a broker returns the pieces of a JSON array.
const KEY: &str = "ottla.clients";
/// The same for the flows between racks.
const ZONES_KEY: &str = "ottla.zones";
const WAIT_MAX: Duration = Duration::from_secs(2);

/// The clients of a cluster.
#[derive(Clone, Default, Debug)]
pub(crate) struct Clients {
    pub(crate) all: Vec<ClientFacts>,
    /// The running brokers that have not listed theirs.
    pub(crate) unlisted: Vec<i32>,
    pub(crate) zones: Vec<ZoneFlow>,
    /// The running brokers that have not listed their flows between racks.
    pub(crate) without_zones: Vec<i32>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Deserialize)]
pub(crate) struct ClientName {
    pub(crate) id: String,
    pub(crate) principal: String,
    pub(crate) software: String,
    pub(crate) version: String,
}

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ClientFacts {
    pub(crate) name: ClientName,
    pub(crate) connections: u32,
    /// The address of one of its connections.
    pub(crate) address: String,
    pub(crate) rates: Rates,
    pub(crate) topics: BTreeMap<String, Rates>,
}

/// Amounts per second. Each is None unless the client has moved records in that direction.
#[derive(Clone, Copy, Default, Debug, Deserialize)]
pub(crate) struct Rates {
    pub(crate) records_written: Option<f64>,
    pub(crate) bytes_written: Option<f64>,
    pub(crate) bytes_read: Option<f64>,
}

impl Clients {
    /// Returns None if no broker lists its clients.
    pub(super) async fn read(host: &Host, client: &Client, brokers: &[BrokerFacts]) -> Option<Clients> {
        let running = || brokers.iter().filter(|broker| !broker.is_down);
        let lists = join_all(running().map(|broker| Box::pin(lists_of(host, client, broker)))).await;
        let mut clients = Clients::default();
        for (broker, (listed, flows)) in running().zip(lists) {
            clients.unlisted.extend(listed.is_none().then_some(broker.id));
            clients.without_zones.extend(flows.is_none().then_some(broker.id));
            clients.all.extend(listed.into_iter().flatten());
            clients.zones.extend(flows.into_iter().flatten());
        }
        (clients.unlisted.len() < running().count()).then(|| Clients { all: summed(clients.all), ..clients })
    }

    /// Returns the same clients, with only the topics that a user sees.
    pub(super) fn reduced(&self, sees: impl Fn(&str) -> bool) -> Clients {
        let mut reduced = self.clone();
        reduced.all.iter_mut().for_each(|client| client.topics.retain(|topic, _| sees(topic)));
        reduced.zones.retain(|flow| flow.topic.as_deref().is_none_or(&sees));
        reduced
    }
}

impl Rates {
    fn add(&mut self, other: Rates) {
        let sum = |own: Option<f64>, other| own.into_iter().chain(other).reduce(|own, other| own + other);
        self.records_written = sum(self.records_written, other.records_written);
        self.bytes_written = sum(self.bytes_written, other.bytes_written);
        self.bytes_read = sum(self.bytes_read, other.bytes_read);
    }
}

async fn lists_of(
    host: &Host,
    client: &Client,
    broker: &BrokerFacts,
) -> (Option<Vec<ClientFacts>>, Option<Vec<ZoneFlow>>) {
    let clients = list_of(host, client, broker, KEY).await;
    let has_flows = clients.is_some() && broker.rack.is_some();
    (clients, if has_flows { list_of(host, client, broker, ZONES_KEY).await } else { None })
}

async fn list_of<T: DeserializeOwned>(host: &Host, client: &Client, broker: &BrokerFacts, key: &str) -> Option<Vec<T>> {
    // A broker without timings is one of Apache Kafka's, is silent, or refuses this login.
    broker.timings.as_ref()?;
    let resource = DescribeConfigsResource {
        resource_type: ConfigKind::Broker as i8,
        resource_name: broker.id.to_string().into(),
        configuration_keys: Some(vec![key.into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..DescribeConfigsRequest::default() };
    let reply = host.within(WAIT_MAX, client.call(&Route::Broker(BrokerId(broker.id)), &request)).await?.ok()?;
    let response = reply.body().ok()?;
    let pieces = response.results.first()?.configs.iter().filter_map(|config| config.value.as_deref());
    serde_json::from_str(&pieces.collect::<String>()).ok()
}

/// Joins the entries that one client has at several brokers.
pub(super) fn summed(mut all: Vec<ClientFacts>) -> Vec<ClientFacts> {
    all.sort_by(|one, other| one.name.cmp(&other.name));
    all.dedup_by(|later, first| {
        let is_same = later.name == first.name;
        if is_same {
            first.connections = first.connections.saturating_add(later.connections);
            first.rates.add(later.rates);
            for (topic, rates) in std::mem::take(&mut later.topics) {
                first.topics.entry(topic).or_default().add(rates);
            }
        }
        is_same
    });
    all
}
