//! One broker: its disks, and the topics that have replicas on it.

use crate::cluster::View;
use crate::cluster::facts::{DiskFacts, Subject, TopicFacts};
use crate::pages::heads::BrokerHead;
use crate::pages::sections::cells::{self, known};
use crate::parts::PageAddress;
use crate::parts::number::{bytes, exact, rate};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext};
use maud::{Markup, html};
use ottla_wire::ids::BrokerId;

const DISKS: [Column; 5] = [
    Column::text("Log directory"),
    Column::number("Replicas take"),
    Column::number("Free"),
    Column::number("Size").wide(),
    Column::number("Fills by").wide(),
];
const TOPICS: [Column; 6] = [
    Column::text("Topic").sorted("name"),
    Column::number("Replicas").sorted("replicas").wide(),
    Column::number("Leads").sorted("leads"),
    Column::number("Out of sync").sorted("behind"),
    Column::number("Size").sorted("size"),
    Column::number("Written").sorted("rate").wide(),
];

/// The part of a topic that is on one broker.
#[derive(Default)]
struct Share<'a> {
    name: &'a str,
    replicas: i64,
    leads: i64,
    out_of_sync: i64,
    bytes: Option<i64>,
    written: f64,
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    Ok(render(&cx.place, &BrokerHead::load(cx, cx.name()).await?, &cx.view().await?).into())
}

fn render(place: &PageAddress, head: &BrokerHead, view: &View) -> Page {
    let disks = view.broker(head.id.0).map_or(&[][..], |broker| &broker.disks);
    let shares: Vec<_> =
        view.topics.iter().map(|topic| Share::of(topic, head.id)).filter(|it| it.replicas > 0).collect();
    let sort = if shares.iter().any(|share| share.out_of_sync > 0) { "-behind" } else { "-size" };
    let cut = table::cut(place, shares, sort);
    let body = html! {
        (cells::findings_about(place, view, &Subject::Broker(head.id.0)))
        @if !disks.is_empty() { (table::plain(&DISKS, html! { @for it in disks { (disk(it)) } })) }
        h2 { "Topics on it " small { (exact(cut.range.total as i64)) } }
        (table::bar(place, &cut.range, "Part of a name", html! {}))
        (table::table(place, &TOPICS, sort, html! { @for share in &cut.rows { (share.render(place)) } }))
    };
    head.page(place, body)
}

fn disk(disk: &DiskFacts) -> Markup {
    html! {
        tr {
            td.name { (visible(&disk.path)) @if disk.has_failed { " " span.bad { "has failed" } } }
            td.n { (bytes(disk.used_bytes)) }
            td.n { (known(disk.free_bytes, bytes)) }
            td.n.wide { (known(disk.total_bytes, bytes)) }
            td.n.wide { (known(disk.fill_rate, |rate| bytes(rate as i64).per_second())) }
        }
    }
}

impl Share<'_> {
    fn of(topic: &TopicFacts, id: BrokerId) -> Share<'_> {
        let mut share = Share { name: &topic.name, ..Share::default() };
        for partition in topic.partitions.iter().filter(|partition| partition.replicas.contains(&id)) {
            share.replicas += 1;
            share.leads += i64::from(partition.leader == Some(id));
            share.out_of_sync += i64::from(!partition.isr.contains(&id));
            share.bytes = partition.bytes.map(|bytes| bytes.saturating_add(share.bytes.unwrap_or(0))).or(share.bytes);
            share.written += f64::from(partition.rate);
        }
        share
    }

    fn render(&self, place: &PageAddress) -> Markup {
        html! {
            tr {
                td.name { a href={ (place.topic(self.name)) "/partitions" } { (visible(self.name)) } }
                td.n.wide { (exact(self.replicas)) }
                td.n { (exact(self.leads)) }
                td.n.warn[self.out_of_sync > 0].quiet[self.out_of_sync == 0] { (exact(self.out_of_sync)) }
                td.n { (known(self.bytes, bytes)) }
                td.n.wide.quiet[self.written == 0.0] { (rate(self.written).per_second()) }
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
            "leads" => self.leads,
            "behind" => self.out_of_sync,
            "size" => self.bytes.unwrap_or(-1),
            "rate" => (self.written * 1000.0) as i64,
            _ => return Key::Text(self.name),
        })
    }
}

#[cfg(test)]
pub(super) fn sample(place: &PageAddress) -> Page {
    render(place, &BrokerHead::sample(), &crate::cluster::sample::view())
}
