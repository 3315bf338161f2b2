//! *Brokers*: a column for each broker, so that the odd one stands out, and the quorum.

use crate::cluster::facts::{BrokerFacts, Subject};
use crate::cluster::history::{PRODUCE, RESPONSE};
use crate::cluster::{Total, View};
use crate::pages::menus::{BROKERS_BUTTONS, buttons, offered};
use crate::pages::sections::cells::{self, known};
use crate::pages::sections::step::Step;
use crate::pages::sections::{obstacles, past};
use crate::parts::PageAddress;
use crate::parts::number::{Figure, bytes, counted, exact, latency_ms, span_ms};
use crate::parts::picture::{Tone, spark};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext, Resource, Rights};
use maud::{Html, ToHtml, html};
use ottla_balance::timings::{Window, average_ms};
use ottla_client::admin::TimeSum;
use ottla_wire::ids::BrokerId;

/// Renders one cell.
type Cell = fn(&View, &Load<'_>) -> Html;

/// The rows of the table.
const ROWS: &[(&str, Cell)] = &[
    ("State", |_, it| {
        html! {
            @if it.broker.is_down { span.bad { "down" } } @else if it.broker.response_ms.is_none() { span.bad { "no response" } } @else { small { "up" } }
        }
    }),
    ("Address", |_, it| visible(&it.broker.address)),
    ("Rack", |_, it| visible(it.broker.rack.as_deref().unwrap_or_default())),
    ("Response time to the console", |_, it| html! { (known(it.broker.response_ms, latency_ms)) }),
    ("… last 5 min", |view, it| {
        spark(&view.past(Some(Subject::Broker(it.broker.id)), RESPONSE, past::SPARK), Tone::Calm)
    }),
    ("Produce time, average", |_, it| timed(it, |window| Some(window.produce?.average.iter().sum()))),
    ("Produce time, slowest 1 %", |_, it| timed(it, |_| it.broker.produce_ms())),
    ("… reading the request", |_, it| stage(it, 0)),
    ("… waiting in the queue", |_, it| stage(it, 1)),
    ("… appending to the log", |_, it| stage(it, 2)),
    ("… waiting for followers", |_, it| stage(it, 3)),
    ("… sending the response", |_, it| stage(it, 4)),
    ("… last 5 min", |view, it| {
        let points = || view.past(Some(Subject::Broker(it.broker.id)), PRODUCE, past::SPARK);
        html! { @if it.broker.timings.is_some() { (spark(&points(), Tone::Calm)) } }
    }),
    ("Fetch time, slowest 1 %", |_, it| timed(it, |window| Some(window.fetch?.slowest_ms()))),
    ("Time that leaders wait for this follower", awaited),
    ("Append time as a follower", |_, it| timed(it, |window| average_ms(window.copies))),
    ("Partitions that it leads", |_, it| current(it, exact(it.leads).to_html())),
    ("Preferred leader, but not the leader", |_, it| current(it, trouble(it.displaced))),
    ("Replicas", |_, it| html! { (exact(it.replicas)) }),
    ("Replicas out of sync", |_, it| current(it, trouble(it.out_of_sync))),
    ("Records produced to it", |_, it| {
        cells::per_second(Total::sum(it.written.iter().copied()).partial_if(it.broker.response_ms.is_none())).to_html()
    }),
    ("Size of its replicas", |_, it| {
        let used = it.broker.disks.iter().map(|disk| (!disk.has_failed).then_some(disk.used_bytes));
        cells::total(Total::sum(used).partial_if(it.broker.disks.is_empty()), bytes).to_html()
    }),
    ("Free space on its fullest disk", |_, it| {
        html! {
            @if it.broker.disks.iter().any(|disk| disk.has_failed) { span.bad { "a disk has failed" } }
            @else { (known(it.broker.disks.iter().filter_map(|disk| disk.free_bytes).min(), bytes)) }
        }
    }),
    ("Next certificate expires in", |view, it| {
        let end = it.broker.certificates.iter().map(|(_, end)| end.0).min();
        html! { @match end { Some(end) if end <= view.at.0 => span.bad { "expired" }, Some(end) => (span_ms(end.saturating_sub(view.at.0))), None => {} } }
    }),
];

/// The work of one broker.
struct Load<'a> {
    broker: &'a BrokerFacts,
    replicas: i64,
    leads: i64,
    displaced: i64,
    out_of_sync: i64,
    /// Records per second in each partition that it leads.
    written: Vec<Option<f64>>,
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let view = cx.view().await?;
    let rights = if view.fault.is_none() { cx.rights(Resource::Cluster).await? } else { Rights::NONE };
    Ok(render(&cx.place, &view, rights).into())
}

pub(super) fn render(place: &PageAddress, view: &View, rights: Rights) -> Page {
    let loads = loads(view);
    let about_brokers = view.findings().iter().filter(|finding| Step::of(view, finding).path.starts_with("/brokers"));
    let changes = offered(BROKERS_BUTTONS, |_| obstacles::of_metadata(view).is_none());
    let body = html! {
        div.title {
            h1 { "Brokers " small { (counted(view.brokers.len(), "broker")) " in the cluster " (visible(&view.cluster_id)) } }
            (buttons(place, &place.link(""), &changes, rights))
        }
        (cells::findings(place, view, &about_brokers.collect::<Vec<_>>()))
        div.table.beside { table {
            thead { tr { td {} @for broker in &view.brokers { th scope="col" { a href=(place.broker(BrokerId(broker.id))) { "Broker " (broker.id) } } } } }
            tbody { @for (label, cell) in ROWS {
                @let cells: Vec<Html> = loads.iter().map(|load| cell(view, load)).collect();
                @if cells.iter().any(|cell| !cell.clone().into_string().is_empty()) { tr { th scope="row" { (label) } @for cell in cells { td { (cell) } } } }
            } }
        } }
        @if view.brokers.iter().any(|broker| broker.response_ms.is_some() && broker.timings.is_none()) {
            p.quiet { "Only Ottla's brokers report request times and the expiry of certificates. Seeing them requires the right DescribeConfigs on the cluster." }
        }
        (quorum(view))
    };
    Page::new("Brokers", body)
}

fn loads(view: &View) -> Vec<Load<'_>> {
    let empty = |broker| Load { broker, replicas: 0, leads: 0, displaced: 0, out_of_sync: 0, written: Vec::new() };
    let mut loads: Vec<Load<'_>> = view.brokers.iter().map(empty).collect();
    for partition in view.topics.iter().flat_map(|topic| &topic.partitions) {
        for (rank, id) in partition.replicas.iter().enumerate() {
            let Ok(index) = loads.binary_search_by_key(&id.0, |load| load.broker.id) else { continue };
            let (load, leads) = (&mut loads[index], partition.leader == Some(*id));
            load.replicas += 1;
            load.leads += i64::from(leads);
            load.displaced += i64::from(rank == 0 && !leads);
            load.out_of_sync += i64::from(!partition.isr.contains(id));
            load.written.extend(leads.then(|| partition.rate.map(f64::from)));
        }
    }
    loads
}

/// Renders a time from a broker's timings. A row is left out if no broker has timings.
fn timed(it: &Load<'_>, time: impl Fn(&Window) -> Option<f64>) -> Html {
    it.broker.timings.as_ref().map_or_else(Html::default, |window| known(time(window), latency_ms).to_html())
}

fn stage(it: &Load<'_>, at: usize) -> Html {
    timed(it, |window| Some(window.produce?.slowest[at]))
}

/// Renders the average wait at all leaders, of the produce requests that this follower was the last to confirm.
fn awaited(view: &View, it: &Load<'_>) -> Html {
    let mut all = TimeSum::default();
    let waits = view.brokers.iter().flat_map(|leader| &leader.timings).flat_map(|window| &window.waits);
    for (_, sum) in waits.filter(|(follower, _)| follower.0 == it.broker.id) {
        all = TimeSum { count: all.count.saturating_add(sum.count), micros: all.micros.saturating_add(sum.micros) };
    }
    if all.count > 0 { known(average_ms(all), latency_ms).to_html() } else { timed(it, |_| None) }
}

/// Renders a figure from the metadata, unless that is outdated for this broker.
fn current(it: &Load<'_>, figure: Html) -> Html {
    if it.broker.is_outdated() { Figure::unknown().to_html() } else { figure }
}

fn trouble(number: i64) -> Html {
    html! { span.warn[number > 0].quiet[number == 0] { (exact(number)) } }
}

fn quorum(view: &View) -> Html {
    html! {
        @if let Some(quorum) = &view.quorum {
            h2 { "Quorum " small { "the controllers that vote on the metadata" } }
            dl.facts { @for (id, keeps_up) in &quorum.voters {
                dt { "Controller " (id) }
                dd { @if *id == quorum.leader { "leader" } @else if *keeps_up { "follower" } @else { span.bad { "not fetching from the leader" } } }
            } }
        } @else if view.quorum_fault.is_some() {
            h2 { "Quorum" }
            p.bad { "Its state is unknown, because no active controller responds." }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Figure, ROWS, ToHtml, exact, loads};
    use crate::cluster::sample::{facts, view_of};

    #[test]
    fn leaders_and_isr_of_a_silent_broker_are_unknown() {
        let text = "broker 1\nbroker 2 silent\nbroker 3 down\ntopic t\npartition replicas=1,2,3 isr=1,2";
        let view = view_of(facts(text));
        for (label, numbers) in [("Partitions that it leads", [1, 0]), ("Replicas out of sync", [0, 1])] {
            let (_, cell) = ROWS.iter().find(|(name, _)| *name == label).unwrap();
            let expected = [exact(numbers[0]), Figure::unknown(), exact(numbers[1])];
            for (load, expected) in loads(&view).iter().zip(expected) {
                assert!(
                    cell(&view, load).into_string().contains(&expected.to_html().into_string()),
                    "{label} of {}",
                    load.broker.id
                );
            }
        }
    }
}
