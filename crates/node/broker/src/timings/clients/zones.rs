//! The bytes between this broker's rack and the racks of its clients and followers, within fixed bounds.
//!
//! Each byte is counted by one broker: the one that takes it from a producer, or sends it to a consumer or a follower.

use super::presence::{ClientName, Report};
use super::series::SeriesGate;
use ottla_host::Monotonic;
use ottla_host::metric::{Metric, Scrape, Unit};
use ottla_metadata::settings::config::subnets::RackSubnets;
use serde_json::json;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

/// The key of DescribeConfigs for the flows. Its text comes in pieces, like that of the clients.
pub(crate) const KEY: &str = "ottla.zones";
/// Flows that are listed by name, whatever their size.
const ANY_FLOWS_MAX: usize = 2_000;
/// Flows that are listed by name. Further ones are summed by cause and path.
const FLOWS_MAX: usize = 3_000;
/// The room between the two bounds is for flows with at least one of so many recent bytes.
const LARGE_PARTS: u64 = 1_000;
/// How long a flow stays listed without traffic.
const KEPT: Duration = Duration::from_secs(300);
/// A rate is never derived from a shorter time than this.
const SPAN_MIN: Duration = Duration::from_secs(1);
/// No topic has this name.
const OTHERS: &str = "(others)";

const BYTES: Metric = Metric::counter(
    "ottla_zone_bytes_total",
    Unit::Bytes,
    "Bytes of batches between this broker and a client or follower; `path` is local, cross or unknown",
)
.with_labels(&["path", "cause", "topic", "principal", "client_id", "rack", "peer_rack"]);

/// Why bytes travel.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum FlowCause {
    Produce,
    Consume,
    /// Share groups read only from leaders.
    Share,
    Replicate,
}

/// Whether the other end is in this broker's rack.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum ZonePath {
    Local,
    Cross,
    Unknown,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct FlowName {
    path: ZonePath,
    cause: FlowCause,
    topic: Arc<str>,
    /// The principal and the client id; None for followers and sums.
    client: Option<[Arc<str>; 2]>,
    /// None if it is unknown, and for sums.
    peer_rack: Option<Arc<str>>,
}

struct FlowBytes {
    total: u64,
    /// Of the previous and the current period.
    recent: u64,
    current: u64,
    seen: Monotonic,
    /// The address of one of its connections.
    address: IpAddr,
    /// Whether that address is in `ottla.rack.subnets`.
    is_mapped: bool,
}

/// The flows of a broker that has a rack.
pub(crate) struct ZoneLedger {
    rack: Arc<str>,
    pub(super) subnets: RackSubnets,
    flows: BTreeMap<FlowName, FlowBytes>,
    /// The sum of the flows' recent bytes.
    recent: u64,
    /// The start of the current period.
    period: Monotonic,
    /// The start of the previous period.
    window: Monotonic,
}

impl FlowCause {
    fn name(self) -> &'static str {
        match self {
            FlowCause::Produce => "produce",
            FlowCause::Consume => "consume",
            FlowCause::Share => "share",
            FlowCause::Replicate => "replicate",
        }
    }
}

impl ZonePath {
    fn name(self) -> &'static str {
        match self {
            ZonePath::Local => "local",
            ZonePath::Cross => "cross",
            ZonePath::Unknown => "unknown",
        }
    }
}

impl FlowName {
    fn client(&self) -> [&str; 2] {
        self.client.as_ref().map_or(["", ""], |[principal, id]| [&**principal, &**id])
    }
}

impl ZoneLedger {
    pub(super) fn new(rack: &str, now: Monotonic) -> ZoneLedger {
        let subnets = RackSubnets::default();
        ZoneLedger { rack: rack.into(), subnets, flows: BTreeMap::new(), recent: 0, period: now, window: now }
    }

    /// Adds the bytes of a report. A client is where its subnet is, because `client.rack` only says where it wants to read.
    pub(super) fn add(&mut self, report: &Report, series: &SeriesGate, now: Monotonic) {
        for (topic, bytes) in &report.replicated {
            let name = self.name(FlowCause::Replicate, topic, None, report.stated_rack.clone());
            self.count(name, *bytes, report.address, now);
        }
        if report.topics.is_empty() {
            return;
        }
        let rack = self.subnets.rack_of(report.address).or(report.stated_rack.as_ref()).cloned();
        let ClientName { principal, id, .. } = &*report.name;
        let id = if series.has_series(id) { id } else { OTHERS };
        let client: [Arc<str>; 2] = [principal.as_str().into(), id.into()];
        for (topic, volume) in &report.topics {
            let causes = [
                (FlowCause::Produce, volume.bytes_written),
                (FlowCause::Consume, volume.bytes_read - volume.bytes_acquired),
                (FlowCause::Share, volume.bytes_acquired),
            ];
            for (cause, bytes) in causes.into_iter().filter(|(_, bytes)| *bytes > 0) {
                let name = self.name(cause, topic, Some(client.clone()), rack.clone());
                self.count(name, bytes, report.address, now);
            }
        }
    }

    /// Begins another period, and forgets the flows that have ended.
    pub(super) fn end_period(&mut self, now: Monotonic) {
        self.window = std::mem::replace(&mut self.period, now);
        self.flows.retain(|_, flow| now.since(flow.seen) < KEPT);
        self.flows.values_mut().for_each(|flow| flow.recent = std::mem::take(&mut flow.current));
        self.recent = self.flows.values().map(|flow| flow.recent).sum();
    }

    pub(crate) fn collect(&self, scrape: &mut Scrape<'_>) {
        for (name, flow) in &self.flows {
            let [principal, id] = name.client();
            let peer_rack = name.peer_rack.as_deref().unwrap_or_default();
            let labels = [name.path.name(), name.cause.name(), &name.topic, principal, id, &self.rack, peer_rack];
            scrape.put(&BYTES, &labels, flow.total as f64);
        }
    }

    /// Returns a JSON array of the flows that have recent bytes, with their rates per second.
    pub(crate) fn describe(&self, now: Monotonic, sees_topic: impl Fn(&str) -> bool) -> String {
        let seconds = now.since(self.window).max(SPAN_MIN).as_secs_f64();
        let is_shown = |name: &FlowName| &*name.topic == OTHERS || sees_topic(&name.topic);
        let flows = self.flows.iter().filter(|(name, flow)| flow.recent > 0 && is_shown(name)).map(|(name, flow)| {
            let [principal, id] = name.client();
            let described = json!({
                "path": name.path.name(),
                "cause": name.cause.name(),
                "topic": (&*name.topic != OTHERS).then_some(&*name.topic),
                "principal": principal,
                "client_id": id,
                "peer_rack": name.peer_rack.as_deref(),
                "address": flow.address.to_canonical().to_string(),
                "is_mapped": flow.is_mapped,
                "rate": flow.recent as f64 / seconds,
            });
            described.to_string()
        });
        format!("[{}]", flows.collect::<Vec<_>>().join(","))
    }

    fn name(
        &self,
        cause: FlowCause,
        topic: &Arc<str>,
        client: Option<[Arc<str>; 2]>,
        peer_rack: Option<Arc<str>>,
    ) -> FlowName {
        let path = match &peer_rack {
            Some(rack) if *rack == self.rack => ZonePath::Local,
            Some(_) => ZonePath::Cross,
            None => ZonePath::Unknown,
        };
        FlowName { path, cause, topic: topic.clone(), client, peer_rack }
    }

    fn count(&mut self, mut name: FlowName, bytes: u64, address: IpAddr, now: Monotonic) {
        let room = if bytes >= self.recent / LARGE_PARTS { FLOWS_MAX } else { ANY_FLOWS_MAX };
        if self.flows.len() >= room && !self.flows.contains_key(&name) {
            name = FlowName { topic: OTHERS.into(), client: None, peer_rack: None, ..name };
        }
        let is_mapped = self.subnets.rack_of(address).is_some();
        let new = FlowBytes { total: 0, recent: 0, current: 0, seen: now, address, is_mapped };
        let flow = self.flows.entry(name).or_insert(new);
        flow.total += bytes;
        flow.recent += bytes;
        flow.current += bytes;
        *flow = FlowBytes { seen: now, address, is_mapped, ..*flow };
        self.recent += bytes;
    }
}
