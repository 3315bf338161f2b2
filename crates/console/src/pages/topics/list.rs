//! *Topics*: the list.

use super::welcome;
use crate::cluster::View;
use crate::cluster::facts::{PartitionFacts, Subject, TopicFacts, behind_ms};
use crate::cluster::history::WRITTEN;
use crate::pages::heads::retention;
use crate::pages::menus::{TOPICS_BUTTONS, buttons};
use crate::pages::sections::cells::{self, known};
use crate::pages::sections::past;
use crate::parts::PageAddress;
use crate::parts::form::Field;
use crate::parts::number::{bytes, count, exact, rate};
use crate::parts::picture::{Tone, spark};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext, Resource, Rights};
use maud::{Markup, html};

const SORT: &str = "name";
const COLUMNS: [Column; 11] = [
    Column::text("Topic").sorted("name"),
    Column::text("State").sorted("state").wide(),
    Column::number("Partitions").sorted("partitions").wide(),
    Column::number("Replicas").sorted("replicas").wide(),
    Column::number("Records").sorted("records"),
    Column::number("Size").sorted("size").wide(),
    Column::text("Kept").sorted("kept").wide(),
    Column::number("Written").sorted("rate"),
    Column::text(past::SPARK_LABEL).wide(),
    Column::number("Behind").sorted("behind"),
    Column::text("Read by").sorted("readers").wide(),
];

/// The health of a partition, the best first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    InSync,
    OutOfSync,
    TooFewInSync,
    NoLeader,
}

struct TopicRow<'a>(&'a View, &'a TopicFacts);

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let view = cx.view().await?;
    // The list of the last round is worth showing while the brokers are away.
    let rights = if view.fault.is_none() { cx.rights(Resource::Cluster).await? } else { Rights::NONE };
    Ok(render(&cx.place, &view, rights).into())
}

pub(super) fn render(place: &PageAddress, view: &View, rights: Rights) -> Page {
    let with_internal = place.query.flag("internal");
    if welcome::is_due(view) && !with_internal {
        return welcome::render(place, rights);
    }
    // A search for a name that begins like an internal one finds those too.
    let is_shown = |topic: &TopicFacts| {
        !topic.is_internal
            || with_internal
            || place.parameter("find").starts_with('_')
            || State::of_topic(topic) > State::OutOfSync
    };
    let cut = table::cut(
        place,
        view.topics.iter().filter(|topic| is_shown(topic)).map(|topic| TopicRow(view, topic)).collect(),
        SORT,
    );
    let body = html! {
        div.title { h1 { "Topics " small { (exact(cut.range.total as i64)) } } (buttons(place, &place.link(""), TOPICS_BUTTONS, rights)) }
        (table::bar(place, &cut.range, "Part of a name", Field::new("internal", "internal topics").check(with_internal)))
        (table::table(place, &COLUMNS, SORT, html! { @for row in &cut.rows { (row.render(place)) } }))
        @if cut.rows.is_empty() { p.empty { "No topic has this in its name." } }
    };
    Page::new("Topics", body)
}

impl State {
    pub(super) fn of(topic: &TopicFacts, partition: &PartitionFacts) -> State {
        match partition.isr.len() {
            _ if partition.leader.is_none() => State::NoLeader,
            in_sync if in_sync < topic.min_isr(partition) => State::TooFewInSync,
            in_sync if in_sync < partition.replicas.len() => State::OutOfSync,
            _ => State::InSync,
        }
    }

    fn of_topic(topic: &TopicFacts) -> State {
        topic.partitions.iter().map(|partition| State::of(topic, partition)).max().unwrap_or(State::InSync)
    }

    pub(super) fn render(self) -> Markup {
        html! {
            @match self {
                State::InSync => small { "in sync" },
                State::OutOfSync => span.warn { "out of sync" },
                State::TooFewInSync => span.bad { "too few in sync" },
                State::NoLeader => span.bad { "no leader" },
            }
        }
    }
}

impl TopicRow<'_> {
    fn behind_ms(&self) -> Option<i64> {
        self.0.readers(&self.1.name).filter_map(|(_, positions)| behind_ms(positions)).max()
    }

    fn render(&self, place: &PageAddress) -> Markup {
        let TopicRow(view, topic) = *self;
        let readers: Vec<&str> = view.readers(&topic.name).map(|(group, _)| &*group.name).collect();
        let tone = view.readers(&topic.name).map(|(_, positions)| cells::tone(view, positions)).max();
        html! {
            tr {
                td.name { a href=(place.topic(&topic.name)) { (visible(&topic.name)) } }
                td.wide { (State::of_topic(topic).render()) }
                td.n.wide { (exact(topic.partitions.len() as i64)) }
                td.n.wide { (topic.replicas()) }
                td.n { (count(topic.records())) }
                td.n.wide { (known(topic.bytes(), bytes)) }
                td.wide { (topic.settings.map(retention).unwrap_or_default()) }
                td.n.quiet[topic.rate() == 0.0] { (rate(topic.rate()).per_second()) }
                td.wide { (spark(&view.past(Some(Subject::Topic(topic.name.clone())), WRITTEN, past::SPARK), Tone::Calm)) }
                (cells::behind(self.behind_ms(), tone.unwrap_or(Tone::Calm)))
                td.names.wide { (cells::names(&readers, &|name| place.group(name))) }
            }
        }
    }
}

impl Row for TopicRow<'_> {
    fn name(&self) -> &str {
        &self.1.name
    }

    fn key(&self, sort: &str) -> Key<'_> {
        let topic = self.1;
        Key::Number(match sort {
            "state" => State::of_topic(topic) as i64,
            "partitions" => topic.partitions.len() as i64,
            "replicas" => topic.replicas() as i64,
            "records" => topic.records(),
            "size" => topic.bytes().unwrap_or(-1),
            "kept" => topic.settings.and_then(|settings| settings.retention_ms).unwrap_or(i64::MAX),
            "rate" => (topic.rate() * 1000.0) as i64,
            "behind" => self.behind_ms().unwrap_or(-1),
            "readers" => self.0.readers(&topic.name).len() as i64,
            _ => return Key::Text(&topic.name),
        })
    }
}
