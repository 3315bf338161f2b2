//! The bytes between racks that Ottla's brokers report, and the changes that would save the most of them.

use super::facts::Facts;
use ottla_host::CollectTree;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// Rates of a topic's leaders differ by chance, so a pin must save at least this part of its writes and shared reads.
const PIN_GAIN_MIN: f64 = 0.1;

/// What one broker exchanges with one client or rack of followers, for one topic.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct ZoneFlow {
    pub(crate) path: FlowPath,
    pub(crate) cause: TrafficCause,
    /// None for the sum of the flows that the broker does not list by name.
    pub(crate) topic: Option<String>,
    /// Empty for followers and sums.
    pub(crate) principal: String,
    pub(crate) client_id: String,
    pub(crate) peer_rack: Option<String>,
    /// The address of one of its connections.
    pub(crate) address: String,
    /// Whether that address is in `ottla.rack.subnets`.
    pub(crate) is_mapped: bool,
    /// Bytes per second.
    pub(crate) rate: f64,
}

/// Whether the two ends of a flow are in one rack.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum FlowPath {
    Local,
    Cross,
    Unknown,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum TrafficCause {
    Produce,
    Consume,
    Share,
    Replicate,
}

/// A change that keeps bytes within their rack.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum ZoneRemedy<'a> {
    /// Most writes and shared reads of the topic come from this rack.
    PinLeaders { topic: &'a str, rack: &'a str },
    /// The topic is read in a rack that lacks some of its partitions.
    AddReplicas { topic: &'a str, rack: &'a str },
    /// The client states its rack, but brokers do not redirect it.
    MapSubnet { client_id: &'a str, rack: &'a str },
    /// Brokers redirect the client, but it reads elsewhere.
    CheckClient { client_id: &'a str, rack: &'a str },
}

/// Returns the remedies with the bytes per second that each saves at most, the largest first.
pub(crate) fn savings<'a>(flows: &'a [ZoneFlow], facts: &Facts) -> Vec<(ZoneRemedy<'a>, f64)> {
    let racks: BTreeMap<i32, &str> =
        facts.brokers.iter().filter_map(|broker| Some((broker.id, broker.rack.as_deref()?))).collect_tree();
    let with_brokers: BTreeSet<&str> = racks.values().copied().collect_tree();
    let mut savings = pins(flows, &with_brokers);
    for flow in flows.iter().filter(|flow| flow.cause == TrafficCause::Consume && flow.path == FlowPath::Cross) {
        let (Some(topic), Some(rack)) = (flow.topic.as_deref(), flow.peer_rack.as_deref()) else { continue };
        let Some(found) = facts.topic(topic).filter(|_| with_brokers.contains(rack)) else { continue };
        let is_there = |id: i32| racks.get(&id) == Some(&rack);
        let remedy = if !found.partitions.iter().all(|it| it.replicas.iter().any(|id| is_there(id.0))) {
            ZoneRemedy::AddReplicas { topic, rack }
        } else if flow.is_mapped {
            ZoneRemedy::CheckClient { client_id: &flow.client_id, rack }
        } else {
            ZoneRemedy::MapSubnet { client_id: &flow.client_id, rack }
        };
        *savings.entry(remedy).or_default() += flow.rate;
    }
    let mut savings: Vec<_> = savings.into_iter().collect();
    savings.sort_by(|left, right| right.1.total_cmp(&left.1));
    savings
}

/// Returns the racks that clients have and no broker has, each with one of its flows. No remedy helps those clients.
pub(crate) fn racks_without_brokers<'a>(flows: &'a [ZoneFlow], facts: &Facts) -> BTreeMap<&'a str, &'a ZoneFlow> {
    let has_broker = |rack: &str| facts.brokers.iter().any(|broker| broker.rack.as_deref() == Some(rack));
    let of_clients = flows.iter().filter(|flow| flow.cause != TrafficCause::Replicate);
    let racks = of_clients.filter_map(|flow| Some((flow.peer_rack.as_deref()?, flow)));
    racks.filter(|(rack, _)| !has_broker(rack)).collect_tree()
}

/// Returns the pins that save bytes. A pin makes the bytes from its rack local, and all others cross.
fn pins<'a>(flows: &'a [ZoneFlow], with_brokers: &BTreeSet<&str>) -> BTreeMap<ZoneRemedy<'a>, f64> {
    let mut by_topic = BTreeMap::<&str, Vec<&ZoneFlow>>::new();
    for flow in flows.iter().filter(|flow| matches!(flow.cause, TrafficCause::Produce | TrafficCause::Share)) {
        if let Some(topic) = &flow.topic {
            by_topic.entry(topic).or_default().push(flow);
        }
    }
    let mut pins = BTreeMap::new();
    for (topic, flows) in by_topic {
        let mut by_rack = BTreeMap::<&str, f64>::new();
        for flow in &flows {
            if let Some(rack) = flow.peer_rack.as_deref().filter(|rack| with_brokers.contains(*rack)) {
                *by_rack.entry(rack).or_default() += flow.rate;
            }
        }
        let Some((rack, rate)) = by_rack.into_iter().max_by(|left, right| left.1.total_cmp(&right.1)) else { continue };
        // Unknown bytes may be local now, so they count against the pin.
        let gain = rate - flows.iter().filter(|it| it.path != FlowPath::Cross).map(|it| it.rate).sum::<f64>();
        if gain > PIN_GAIN_MIN * flows.iter().map(|it| it.rate).sum::<f64>() {
            pins.insert(ZoneRemedy::PinLeaders { topic, rack }, gain);
        }
    }
    pins
}
