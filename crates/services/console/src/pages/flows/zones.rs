//! The bytes between zones by cause, topic and client, and what would save the most.

use super::clients;
use crate::cluster::View;
use crate::cluster::zones::{FlowPath, TrafficCause, ZoneFlow, ZoneRemedy, racks_without_brokers, savings};
use crate::parts::PageAddress;
use crate::parts::number::counted;
use crate::parts::picture::Scale;
use crate::parts::table::{self, Column};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext};
use maud::{Html, html};
use std::collections::BTreeMap;

/// Rows of each table.
const ROWS_MAX: usize = 20;

/// Bytes per second.
#[derive(Default)]
struct PathRates {
    cross: f64,
    unknown: f64,
    local: f64,
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    Ok(render(&cx.place, &cx.view().await?).into())
}

fn render(place: &PageAddress, view: &View) -> Page {
    let flows = view.clients().map_or(&[][..], |clients| &clients.zones);
    let body = html! {
        h1 { "Zones " small { "in the last 30 s" } }
        (clients::gaps(view))
        @if view.clients().is_some() {
            (uncounted(view))
            @if flows.is_empty() { p.empty { "No broker with a rack has reported traffic." } } @else { (traffic(place, view, flows)) }
        }
    };
    Page::new("Zones", body)
}

/// Renders the running brokers whose traffic is missing.
fn uncounted(view: &View) -> Html {
    html! {
        @for id in view.clients().iter().flat_map(|clients| &clients.without_zones) {
            p.warn { "The traffic of broker " (id) " is unknown. It has no " code { "broker.rack" } ", runs an older release, or has not responded." }
        }
    }
}

fn traffic(place: &PageAddress, view: &View, flows: &[ZoneFlow]) -> Html {
    let savings = savings(flows, view);
    let unknown = flows.iter().filter(|flow| flow.path == FlowPath::Unknown && !flow.principal.is_empty());
    let by_topic = |topic: &Option<&str>| match topic {
        Some(topic) => html! { a href={ (place.topic(topic)) "/flow" } { (topic) } },
        None => html! { small { "flows beyond the brokers' limit" } },
    };
    let by_client = |(id, principal): &(&str, &str)| html! { (client(id)) " " small { (visible(principal)) } };
    html! {
        h2 { "What would save the most" }
        @if let Some(flow) = unknown.max_by(|left, right| left.rate.total_cmp(&right.rate)) {
            p.warn { "The zone of some clients is unknown, such as " (client(&flow.client_id)) " at " (visible(&flow.address)) ". Add their subnets to " code { "ottla.rack.subnets" } "." }
        }
        @for (rack, flow) in racks_without_brokers(flows, view).into_iter().take(ROWS_MAX) {
            p.warn { "No broker has the rack " code { (visible(rack)) } " of " (client(&flow.client_id)) " at " (visible(&flow.address)) ". Check its spelling in " code { "ottla.rack.subnets" } " or " code { "client.rack" } "." }
        }
        @if savings.is_empty() { p.empty { "No change is known that would save bytes between zones." } } @else {
            (table::plain(&[Column::text("Change"), Column::number("Saves up to")], html! {
                @for (remedy, rate) in savings.iter().take(ROWS_MAX) { tr { td { (advice(*remedy)) } (cell(*rate)) } }
            }))
        }
        (summed("Cause", flows.iter().map(|flow| (flow.cause, flow)), |cause| html! { (label(*cause)) }))
        (summed("Topic", flows.iter().map(|flow| (flow.topic.as_deref(), flow)), by_topic))
        (summed("Client", flows.iter().filter(|it| !it.principal.is_empty()).map(|it| ((&*it.client_id, &*it.principal), it)), by_client))
    }
}

/// Renders the sums of flows by a key, with the most bytes that may cross zones first.
fn summed<'a, K: Ord>(
    title: &'static str,
    flows: impl Iterator<Item = (K, &'a ZoneFlow)>,
    name: impl Fn(&K) -> Html,
) -> Html {
    let mut sums = BTreeMap::<K, PathRates>::new();
    for (key, flow) in flows {
        let sum = sums.entry(key).or_default();
        match flow.path {
            FlowPath::Cross => sum.cross += flow.rate,
            FlowPath::Unknown => sum.unknown += flow.rate,
            FlowPath::Local => sum.local += flow.rate,
        }
    }
    let mut sums: Vec<_> = sums.into_iter().collect();
    sums.sort_by(|(_, left), (_, right)| (right.cross + right.unknown).total_cmp(&(left.cross + left.unknown)));
    let columns = [
        Column::text(title),
        Column::number("Between zones"),
        Column::number("Unknown"),
        Column::number("Within a zone"),
    ];
    let noun = title.to_lowercase();
    html! {
        @if !sums.is_empty() {
            h2 { "By " (noun) @if sums.len() > ROWS_MAX { " " small { "the first " (ROWS_MAX) " of " (counted(sums.len(), &noun)) } } }
            (table::plain(&columns, html! {
                @for (key, sum) in sums.iter().take(ROWS_MAX) { tr { td.name { (name(key)) } (cell(sum.cross)) (cell(sum.unknown)) (cell(sum.local)) } }
            }))
        }
    }
}

fn advice(remedy: ZoneRemedy<'_>) -> Html {
    html! {
        @match remedy {
            ZoneRemedy::PinLeaders { topic, rack } => { "Give topic " (topic) " the setting " code { "ottla.leader.racks=" (visible(rack)) } ". Most of its writes and share fetches come from there." },
            ZoneRemedy::AddReplicas { topic, rack } => { "Give each partition of topic " (topic) " a replica in " (visible(rack)) ", where it is read. The replica's own bytes cross zones once." },
            ZoneRemedy::MapSubnet { client_id, rack } => { "Add the subnets of " (visible(rack)) " to " code { "ottla.rack.subnets" } ", so that " (client(client_id)) " reads there." },
            ZoneRemedy::CheckClient { client_id, rack } => { "Let " (client(client_id)) " read in " (visible(rack)) ". Check its " code { "client.rack" } ", whether its library follows redirects, and whether the replicas there are in sync." },
        }
    }
}

fn label(cause: TrafficCause) -> &'static str {
    match cause {
        TrafficCause::Produce => "Producers",
        TrafficCause::Consume => "Consumers",
        TrafficCause::Share => "Share groups",
        TrafficCause::Replicate => "Replication",
    }
}

fn client(id: &str) -> Html {
    html! { @if id.is_empty() { "a client without an id" } @else { (visible(id)) } }
}

fn cell(rate: f64) -> Html {
    html! { td.n.quiet[rate < 1.0] { (Scale::BytesPerSecond.figure(rate)) } }
}

#[cfg(test)]
mod tests;
