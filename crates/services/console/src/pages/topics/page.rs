//! One topic: its partitions, and the groups that read it.

use super::list::State;
use crate::cluster::facts::{GroupFacts, PartitionFacts, Progress, Subject, TopicFacts};
use crate::cluster::history::WRITTEN;
use crate::cluster::{Total, View};
use crate::pages::heads::TopicHead;
use crate::pages::menus::TOPIC_TABS;
use crate::pages::sections::cells::{self, known};
use crate::pages::sections::past;
use crate::parts::PageAddress;
use crate::parts::form::shell;
use crate::parts::number::{bytes, count, exact};
use crate::parts::picture::{Plot, Scale, plot};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext, Problem};
use maud::{Html, html};
use ottla_balance::tiering::METADATA_TOPIC;
use ottla_net::http::escape;
use std::sync::Arc;

const PARTITIONS: [Column; 9] = [
    Column::text("Partition").sorted("partition"),
    Column::text("State").sorted("state"),
    Column::text("Leader").sorted("leader"),
    Column::text("Replicas").wide(),
    Column::number("Start offset").wide(),
    Column::number("End offset").wide(),
    Column::number("Records").sorted("records"),
    Column::number("Size").sorted("size").wide(),
    Column::number("Produced").sorted("rate"),
];
const TIERS: [Column; 6] = [
    Column::text("Partition"),
    Column::number("Local start offset").wide(),
    Column::number("Local size"),
    Column::number("Remote size"),
    Column::number("Backlog"),
    Column::number("Time since the last copy").wide(),
];
const READERS: [Column; 7] = [
    Column::text("Group").sorted("name"),
    Column::text("Kind").wide(),
    Column::text("State").wide(),
    Column::text("Position in its slowest partition").wide(),
    Column::number("Time behind").sorted("behind"),
    Column::number("Lag").sorted("records"),
    Column::number("Consumed").sorted("rate").wide(),
];

struct Loaded {
    head: TopicHead,
    view: View,
    topic: Arc<TopicFacts>,
}

struct PartitionRow<'a>(String, &'a TopicFacts, &'a PartitionFacts);

struct ReaderRow<'a>(&'a GroupFacts, Progress<'a>);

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
    let has_table = topic.settings.is_some_and(|settings| settings.has_table);
    let lake = if has_table {
        super::lake::section(cx, &topic.name, view.at.0).await?
    } else {
        html! {}
    };
    Ok(partitions(&cx.place, &loaded, &points, &command, &lake).into())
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
    Ok(Loaded { head: TopicHead::of(&view, &topic, head.rights), view, topic })
}

fn partitions(place: &PageAddress, loaded: &Loaded, points: &[f32], command: &str, lake: &Html) -> Page {
    let Loaded { head, view, topic } = loaded;
    let rows = topic.partitions.iter().enumerate().map(|(number, it)| PartitionRow(number.to_string(), topic, it));
    let cut = table::cut(place, rows.collect(), "partition");
    let value = cells::per_second(topic.rate());
    let step_ms = past::window(place).step_ms;
    let body = html! {
        (cells::findings_about(place, view, &Subject::Topic(topic.name.clone())))
        (table::table(place, &PARTITIONS, "partition", html! { @for row in &cut.rows { (row.render(place)) } }))
        div.bar { (table::pager(place, &cut.range)) }
        @if topic.is_tiered() { (tiers(view, topic, &cut.rows)) }
        (lake)
        (past::heading(place, "Over time"))
        div.plots { (plot(&Plot { title: "Records produced", value, points, step_ms, now: view.at, scale: Scale::RecordsPerSecond })) }
        (shell(command))
    };
    head.page(place, body)
}

/// Renders where the records of the shown partitions are.
fn tiers(view: &View, topic: &TopicFacts, rows: &[PartitionRow<'_>]) -> Html {
    let remote = Total::sum(topic.partitions.iter().map(|partition| partition.copies.remote_bytes));
    let local = Total::sum(topic.partitions.iter().map(|partition| partition.leader_bytes));
    html! {
        h2 { "Tiered storage" }
        p { "On the leaders' disks: " (cells::total(local, bytes)) ". In the store: " (cells::total(remote, bytes)) "."
            @if remote == Total::Unknown { " The console has not read " code { (METADATA_TOPIC) } " to its end. Its login needs the right Read on that topic." }
        }
        (table::plain(&TIERS, html! { @for row in rows { (row.render_tiers(view)) } }))
    }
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
    fn render_tiers(&self, view: &View) -> Html {
        let PartitionRow(number, _, partition) = self;
        let copies = partition.copies;
        html! {
            tr {
                td.name { (number) }
                td.n.wide { (known(partition.local_start, exact)) }
                td.n { (known(partition.leader_bytes, bytes)) }
                td.n { (known(copies.remote_bytes, bytes)) }
                td.n.warn[copies.lags] {
                    @if copies.backlog == Some(0) { small { "none seen" } } @else { (known(copies.backlog, |size| bytes(size).after("≥"))) }
                }
                td.n.wide {
                    @if copies.remote_bytes == Some(0) { small { "no copy" } }
                    @else { (known(copies.last_copy.map(|at| view.at.0.saturating_sub(at.0).max(1)), cells::age)) }
                }
            }
        }
    }

    fn render(&self, place: &PageAddress) -> Html {
        let PartitionRow(number, topic, partition) = self;
        let log = partition.log;
        html! {
            tr {
                td.name { (number) }
                td { (State::of(topic, partition).render()) }
                td { @if let Some(id) = partition.leader { a href=(place.broker(id)) { small { "Broker " } (id) } } @else { small { "none" } } }
                td.wide { small { @if partition.replicas.len() == 1 { "Broker " } @else { "Brokers " } } @for (index, id) in partition.replicas.iter().enumerate() {
                    @if index > 0 { small { ", " } }
                    @if partition.isr.contains(id) { (id) } @else { span.warn { (id) " (not in sync)" } }
                } }
                td.n.wide { (known(log.map(|log| log.start), exact)) }
                td.n.wide { (known(log.map(|log| log.end), exact)) }
                td.n { (cells::total(Total::from(partition.offsets()).sparse_if(topic.is_sparse()), count)) }
                td.n.wide { (known(partition.bytes, bytes)) }
                td.n.quiet[partition.rate == Some(0.0)] { (cells::per_second(partition.rate.map(f64::from).into())) }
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
            "records" => partition.offsets().unwrap_or(-1),
            "size" => partition.bytes.unwrap_or(-1),
            "rate" => cells::rate_key(partition.rate.map(f64::from).into()),
            _ => number.parse().unwrap_or(0),
        })
    }
}

impl ReaderRow<'_> {
    fn render(&self, place: &PageAddress, view: &View) -> Html {
        let ReaderRow(group, progress) = *self;
        let tone = cells::tone(view, progress.positions);
        // A partition whose lag is unknown, or that has no offset, may be the slowest one.
        let slowest = progress.positions.iter().max_by_key(|it| (it.lag.is_none(), it.behind_ms, it.lag));
        let slowest = slowest.filter(|it| it.lag != Some(0) || progress.lag().exact().is_some());
        html! {
            tr {
                td.name { (cells::group(place, view, &group.name)) }
                td.wide { (visible(group.kind_name())) }
                td.wide.quiet[group.state == "stable"] { (visible(&group.state)) }
                td.fill.wide { (cells::strip(view, slowest, tone)) }
                (cells::behind(progress.behind_ms(), tone))
                (cells::lag(progress.lag()))
                td.n.wide { (cells::per_second(progress.rate())) }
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
            "behind" => Key::Number(self.1.behind_ms().bound().unwrap_or(-1)),
            "records" => Key::Number(self.1.lag().bound().unwrap_or(-1)),
            "rate" => Key::Number(cells::rate_key(self.1.rate())),
            _ => Key::Text(&self.0.name),
        }
    }
}

#[cfg(test)]
fn sample() -> Loaded {
    let view = crate::cluster::sample::view();
    let topic = view.topic("orders").unwrap().clone();
    Loaded { head: TopicHead::of(&view, &topic, crate::visit::Rights::ALL), view, topic }
}

#[cfg(test)]
pub(super) fn sample_partitions(place: &PageAddress) -> Page {
    let points = sample().view.past(Some(Subject::Topic("orders".into())), WRITTEN, past::window(place));
    partitions(
        place,
        &sample(),
        &points,
        "ottla topics --bootstrap-server kafka-1:9092 --describe --topic orders",
        &html! {},
    )
}

#[cfg(test)]
pub(super) fn sample_groups(place: &PageAddress) -> Page {
    groups(place, &sample())
}
