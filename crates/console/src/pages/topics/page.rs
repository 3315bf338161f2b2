//! One topic: its partitions, and the groups that read it.

use super::list::State;
use crate::cluster::View;
use crate::cluster::facts::{GroupFacts, PartitionFacts, Position, Subject, TopicFacts, behind_ms, total};
use crate::cluster::history::WRITTEN;
use crate::pages::heads::TopicHead;
use crate::pages::menus::TOPIC_TABS;
use crate::pages::sections::cells::{self, known};
use crate::pages::sections::past;
use crate::parts::PageAddress;
use crate::parts::form::shell;
use crate::parts::number::{bytes, count, exact, rate};
use crate::parts::picture::{Plot, plot, strip};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::{Markup, html};
use ottla_net::http::escape;
use std::sync::Arc;

const PARTITIONS: [Column; 9] = [
    Column::text("Partition").sorted("partition"),
    Column::text("State").sorted("state"),
    Column::text("Leader").sorted("leader"),
    Column::text("Replicas").wide(),
    Column::number("First offset").wide(),
    Column::number("End offset").wide(),
    Column::number("Records").sorted("records"),
    Column::number("Size").sorted("size").wide(),
    Column::number("Written").sorted("rate"),
];
const READERS: [Column; 7] = [
    Column::text("Group").sorted("name"),
    Column::text("Kind").wide(),
    Column::text("State").wide(),
    Column::text("Its slowest partition, oldest to newest").wide(),
    Column::number("Behind").sorted("behind"),
    Column::number("Records").sorted("records"),
    Column::number("Read").sorted("rate").wide(),
];

struct Loaded {
    head: TopicHead,
    view: View,
    topic: Arc<TopicFacts>,
}

struct PartitionRow<'a>(String, &'a TopicFacts, &'a PartitionFacts);

struct ReaderRow<'a>(&'a GroupFacts, &'a [Position]);

pub(super) async fn show_first_tab(cx: &PageContext) -> Outcome {
    let notice = cx.place.query.get("notice").map(|id| format!("?notice={}", escape(id)));
    Ok(Answer::go(cx.place.topic(cx.name()) + TOPIC_TABS[0].path + &notice.unwrap_or_default()))
}

pub(super) async fn show_partitions(cx: &PageContext) -> Outcome {
    let loaded = load(cx).await?;
    let Loaded { view, topic, .. } = &loaded;
    let mut points = view.past(Some(Subject::Topic(topic.name.clone())), WRITTEN, past::window(&cx.place));
    past::fill(cx, topic, view.at, &mut points).await;
    let command = cx.shell("topics", &["--describe", "--topic", &topic.name]);
    Ok(partitions(&cx.place, &loaded, &points, &command).into())
}

pub(super) async fn show_groups(cx: &PageContext) -> Outcome {
    Ok(groups(&cx.place, &load(cx).await?).into())
}

async fn load(cx: &PageContext) -> Result<Loaded, Problem> {
    let head = TopicHead::load(cx, cx.name()).await?;
    let mut view = cx.view().await?;
    if view.topic(&head.name).is_none() && !cx.is_refresh() {
        // The topic exists, but is newer than the last round.
        cx.cluster.changed();
        view = cx.view().await?;
    }
    let topic = view.topic(&head.name).cloned();
    let topic =
        topic.ok_or_else(|| Problem::unavailable(format!("The console has no figures of {} yet.", head.name)))?;
    Ok(Loaded { head: TopicHead::of(&topic, head.rights), view, topic })
}

fn partitions(place: &PageAddress, loaded: &Loaded, points: &[f32], command: &str) -> Page {
    let Loaded { head, view, topic } = loaded;
    let rows = topic.partitions.iter().enumerate().map(|(number, it)| PartitionRow(number.to_string(), topic, it));
    let cut = table::cut(place, rows.collect(), "partition");
    let scale = |records| rate(records).unit(" records/s");
    let step_ms = past::window(place).step_ms;
    let body = html! {
        (cells::findings_about(place, view, &Subject::Topic(topic.name.clone())))
        (table::table(place, &PARTITIONS, "partition", html! { @for row in &cut.rows { (row.render(place)) } }))
        div.bar { (table::pager(place, &cut.range)) }
        (past::heading(place, "Over time"))
        div.plots { (plot(&Plot { title: "Written", value: scale(topic.rate()), points, step_ms, scale })) }
        (shell(command))
    };
    head.page(place, body)
}

fn groups(place: &PageAddress, Loaded { head, view, topic }: &Loaded) -> Page {
    let cut = table::cut(place, view.readers(&topic.name).map(|(group, it)| ReaderRow(group, it)).collect(), "-behind");
    let body = html! {
        @if cut.range.total == 0 { p.empty { "No group has committed an offset in this topic." } } @else {
            (table::table(place, &READERS, "-behind", html! { @for row in &cut.rows { (row.render(place, view)) } }))
            div.bar { (table::pager(place, &cut.range)) }
        }
    };
    head.page(place, body)
}

impl PartitionRow<'_> {
    fn render(&self, place: &PageAddress) -> Markup {
        let PartitionRow(number, topic, partition) = self;
        let log = partition.log;
        html! {
            tr {
                td.name { (number) }
                td { (State::of(topic, partition).render()) }
                td { @if let Some(id) = partition.leader { a href=(place.broker(id)) { small { "Broker " } (id) } } }
                td.wide { @for (index, id) in partition.replicas.iter().enumerate() {
                    @if index > 0 { small { ", " } }
                    @if partition.isr.contains(id) { (id) } @else { span.warn { (id) " (not in sync)" } }
                } }
                td.n.wide { (known(log.map(|log| log.start), exact)) }
                td.n.wide { (known(log.map(|log| log.end), exact)) }
                td.n { (known(log.map(|log| log.end - log.start), count)) }
                td.n.wide { (known(partition.bytes, bytes)) }
                td.n.quiet[partition.rate == 0.0] { (rate(partition.rate.into()).per_second()) }
            }
        }
    }
}

impl Row for PartitionRow<'_> {
    fn name(&self) -> &str {
        &self.0
    }

    fn key(&self, sort: &str) -> Key<'_> {
        let PartitionRow(number, topic, partition) = self;
        Key::Number(match sort {
            "state" => State::of(topic, partition) as i64,
            "leader" => partition.leader.map_or(-1, |id| id.0.into()),
            "records" => partition.log.map_or(-1, |log| log.end - log.start),
            "size" => partition.bytes.unwrap_or(-1),
            "rate" => (partition.rate * 1000.0) as i64,
            _ => number.parse().unwrap_or(0),
        })
    }
}

impl ReaderRow<'_> {
    fn lag(&self) -> Option<i64> {
        total(&mut self.1.iter().map(|position| position.lag))
    }

    fn rate(&self) -> f64 {
        self.1.iter().filter_map(|position| position.rate).map(f64::from).sum()
    }

    fn render(&self, place: &PageAddress, view: &View) -> Markup {
        let ReaderRow(group, positions) = *self;
        let (tone, slowest) = (cells::tone(view, positions), positions.iter().max_by_key(|it| (it.behind_ms, it.lag)));
        let slowest = slowest.and_then(|it| Some((view.partition(&it.topic, it.partition)?.log?, it.next)));
        html! {
            tr {
                td.name { a href=(place.group(&group.name)) { (visible(&group.name)) } }
                td.wide { (visible(group.kind_name())) }
                td.wide.quiet[group.state == "stable"] { (visible(&group.state)) }
                td.fill.wide { @if let Some((log, next)) = slowest { (strip(log.start, log.end, Some(next), tone)) } }
                (cells::behind(behind_ms(positions), tone))
                (cells::lag(self.lag()))
                td.n.wide { (rate(self.rate()).per_second()) }
            }
        }
    }
}

impl Row for ReaderRow<'_> {
    fn name(&self) -> &str {
        &self.0.name
    }

    fn key(&self, sort: &str) -> Key<'_> {
        match sort {
            "behind" => Key::Number(behind_ms(self.1).unwrap_or(-1)),
            "records" => Key::Number(self.lag().unwrap_or(-1)),
            "rate" => Key::Number((self.rate() * 1000.0) as i64),
            _ => Key::Text(&self.0.name),
        }
    }
}

#[cfg(test)]
fn sample() -> Loaded {
    let view = crate::cluster::sample::view();
    let topic = view.topic("orders").unwrap().clone();
    Loaded { head: TopicHead::of(&topic, crate::visit::Rights::ALL), view, topic }
}

#[cfg(test)]
pub(super) fn sample_partitions(place: &PageAddress) -> Page {
    let points = sample().view.past(Some(Subject::Topic("orders".into())), WRITTEN, past::window(place));
    partitions(place, &sample(), &points, "ottla topics --bootstrap-server kafka-1:9092 --describe --topic orders")
}

#[cfg(test)]
pub(super) fn sample_groups(place: &PageAddress) -> Page {
    groups(place, &sample())
}
