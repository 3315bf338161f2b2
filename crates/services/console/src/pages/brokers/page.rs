//! One broker: its disks, and the topics that have replicas on it.

use crate::cluster::facts::{BrokerFacts, DiskFacts, Subject, TopicFacts};
use crate::cluster::{Total, View};
use crate::pages::heads::BrokerHead;
use crate::pages::sections::cells::{self, known};
use crate::parts::PageAddress;
use crate::parts::number::{bytes, exact};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext};
use maud::{Html, html};
use ottla_wire::ids::BrokerId;

const DISKS: [Column; 5] = [
    Column::text("Log directory"),
    Column::number("Used by replicas"),
    Column::number("Free"),
    Column::number("Disk size").wide(),
    Column::number("Fill rate").wide(),
];
const TOPICS: [Column; 6] = [
    Column::text("Topic").sorted("name"),
    Column::number("Replicas").sorted("replicas").wide(),
    Column::number("Leaders").sorted("leads"),
    Column::number("Out of sync").sorted("behind"),
    Column::number("Size").sorted("size"),
    Column::number("Produced").sorted("rate").wide(),
];

/// The part of a topic that is on one broker.
struct Share<'a> {
    name: &'a str,
    replicas: i64,
    /// Both are None while the metadata is outdated for the broker.
    leads: Option<i64>,
    out_of_sync: Option<i64>,
    bytes: Total<i64>,
    written: Total<f64>,
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    Ok(render(&cx.place, &BrokerHead::load(cx, cx.name()).await?, &cx.view().await?).into())
}

fn render(place: &PageAddress, head: &BrokerHead, view: &View) -> Page {
    let disks = view.broker(head.id.0).map_or(&[][..], |broker| &broker.disks);
    let shares: Vec<_> =
        view.topics.iter().map(|topic| Share::of(view, topic, head.id)).filter(|it| it.replicas > 0).collect();
    let sort = if shares.iter().any(|share| share.out_of_sync > Some(0)) { "-behind" } else { "-size" };
    let cut = table::cut(place, shares, sort);
    let body = html! {
        (cells::findings_about(place, view, &Subject::Broker(head.id.0)))
        @if !disks.is_empty() { (table::plain(&DISKS, html! { @for it in disks { (disk(it)) } })) }
        h2 { "Topics with replicas here " small { (exact(cut.range.total as i64)) } }
        (table::bar(place, &cut.range, "Part of a name", html! {}))
        (table::table(place, &TOPICS, sort, html! { @for share in &cut.rows { (share.render(place)) } }))
    };
    head.page(place, body)
}

fn disk(disk: &DiskFacts) -> Html {
    html! {
        tr {
            td.name { (visible(&disk.path)) @if disk.has_failed { " " span.bad { "has failed" } } }
            td.n { (known((!disk.has_failed).then_some(disk.used_bytes), bytes)) }
            td.n { (known(disk.free_bytes, bytes)) }
            td.n.wide { (known(disk.total_bytes, bytes)) }
            td.n.wide { (known(disk.fill_rate, |rate| bytes(rate as i64).per_second())) }
        }
    }
}

impl<'a> Share<'a> {
    fn of(view: &View, topic: &'a TopicFacts, id: BrokerId) -> Share<'a> {
        let held = || topic.partitions.iter().filter(|partition| partition.replicas.contains(&id));
        // The figures of a partition come from its other brokers while this one is away.
        let responds = view.responds(id);
        let is_current = !view.broker(id.0).is_some_and(BrokerFacts::is_outdated);
        Share {
            name: &topic.name,
            replicas: held().count() as i64,
            leads: is_current.then(|| held().filter(|partition| partition.leader == Some(id)).count() as i64),
            out_of_sync: is_current.then(|| held().filter(|partition| !partition.isr.contains(&id)).count() as i64),
            bytes: Total::sum(held().map(|partition| partition.bytes.filter(|_| responds))),
            written: Total::sum(held().map(|partition| partition.rate.filter(|_| responds).map(f64::from))),
        }
    }

    fn render(&self, place: &PageAddress) -> Html {
        html! {
            tr {
                td.name { a href={ (place.topic(self.name)) "/partitions" } { (visible(self.name)) } }
                td.n.wide { (exact(self.replicas)) }
                td.n { (known(self.leads, exact)) }
                td.n.warn[self.out_of_sync > Some(0)].quiet[self.out_of_sync == Some(0)] { (known(self.out_of_sync, exact)) }
                td.n { (cells::total(self.bytes, bytes)) }
                td.n.wide.quiet[self.written.exact() == Some(0.0)] { (cells::per_second(self.written)) }
            }
        }
    }
}

impl Row for Share<'_> {
    fn name(&self) -> &str {
        self.name
    }

    fn key(&self, sort: &str) -> Key<'_> {
        Key::Number(match sort {
            "replicas" => self.replicas,
            "leads" => self.leads.unwrap_or(-1),
            "behind" => self.out_of_sync.unwrap_or(-1),
            "size" => self.bytes.bound().unwrap_or(-1),
            "rate" => cells::rate_key(self.written),
            _ => return Key::Text(self.name),
        })
    }
}

#[cfg(test)]
pub(super) fn sample(place: &PageAddress) -> Page {
    render(place, &BrokerHead::sample(), &crate::cluster::sample::view())
}
