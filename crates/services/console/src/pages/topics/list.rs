//! *Topics*: the list.

use super::welcome;
use crate::cluster::facts::{PartitionFacts, Subject, TopicFacts};
use crate::cluster::history::WRITTEN;
use crate::cluster::{Total, View};
use crate::pages::heads::retention;
use crate::pages::menus::{TOPICS_BUTTONS, buttons, offered};
use crate::pages::sections::cells::{self, total};
use crate::pages::sections::{obstacles, past};
use crate::parts::PageAddress;
use crate::parts::form::Field;
use crate::parts::number::{bytes, count, exact};
use crate::parts::picture::{Tone, spark};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext, Resource, Rights};
use maud::{Html, html};

const SORT: &str = "name";
const COLUMNS: [Column; 11] = [
    Column::text("Topic").sorted("name"),
    Column::text("State").sorted("state").wide(),
    Column::number("Partitions").sorted("partitions").wide(),
    Column::number("Replicas").sorted("replicas").wide(),
    Column::number("Records").sorted("records"),
    Column::number("Size").sorted("size").wide(),
    Column::text("Retention").sorted("kept").wide(),
    Column::number("Produced").sorted("rate"),
    Column::text(past::SPARK_LABEL).wide(),
    Column::number("Time behind").sorted("behind"),
    Column::text("Groups").sorted("readers").wide(),
];

/// The health of a partition, the best first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    InSync,
    OutOfSync,
    TooFewInSync,
    /// Its leader has not reported its offsets.
    Silent,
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
        with_internal
            || !view.is_plumbing(topic)
            || place.parameter("find").starts_with('_')
            || State::of_topic(topic) > State::OutOfSync
    };
    let cut = table::cut(
        place,
        view.topics.iter().filter(|topic| is_shown(topic)).map(|topic| TopicRow(view, topic)).collect(),
        SORT,
    );
    let new = offered(TOPICS_BUTTONS, |_| obstacles::of_metadata(view).is_none());
    let body = html! {
        div.title { h1 { "Topics " small { (exact(cut.range.total as i64)) } } (buttons(place, &place.link(""), &new, rights)) }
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
            _ if partition.log.is_none() => State::Silent,
            in_sync if in_sync < topic.min_isr(partition) => State::TooFewInSync,
            in_sync if in_sync < partition.replicas.len() => State::OutOfSync,
            _ => State::InSync,
        }
    }

    fn of_topic(topic: &TopicFacts) -> State {
        topic.partitions.iter().map(|partition| State::of(topic, partition)).max().unwrap_or(State::InSync)
    }

    pub(super) fn render(self) -> Html {
        html! {
            @match self {
                State::InSync => small { "in sync" },
                State::OutOfSync => span.warn { "under-replicated" },
                State::TooFewInSync => span.bad { "under min ISR" },
                State::Silent => span.bad { "no response" },
                State::NoLeader => span.bad { "no leader" },
            }
        }
    }
}

impl TopicRow<'_> {
    fn behind_ms(&self) -> Total<i64> {
        let groups = || self.0.readers(&self.1.name).map(|(_, progress)| progress.behind_ms());
        let is_partial = groups().len() == 0 || groups().any(|behind| behind.exact().is_none());
        Total::max(groups().map(Total::bound)).partial_if(is_partial)
    }

    fn render(&self, place: &PageAddress) -> Html {
        let TopicRow(view, topic) = *self;
        let readers: Vec<&str> = view.readers(&topic.name).map(|(group, _)| &*group.name).collect();
        let tone = view.readers(&topic.name).map(|(_, progress)| cells::tone(view, progress.positions)).max();
        html! {
            tr {
                td.name { a href=(place.topic(&topic.name)) { (visible(&topic.name)) } @if let Some(content) = view.state_in(&topic.name) { " " small.remark { (visible(&content)) } } }
                td.wide { (State::of_topic(topic).render()) }
                td.n.wide { (exact(topic.partitions.len() as i64)) }
                td.n.wide { (topic.replicas()) }
                td.n { (total(topic.records(), count)) }
                td.n.wide { (total(topic.bytes(), bytes)) }
                td.wide { (topic.settings.map_or_else(|| "–".to_owned(), retention)) }
                td.n.quiet[topic.rate().exact() == Some(0.0)] { (cells::per_second(topic.rate())) }
                td.wide { (spark(&view.past(Some(Subject::Topic(topic.name.clone())), WRITTEN, past::SPARK), Tone::Calm)) }
                (cells::behind(self.behind_ms(), tone.unwrap_or(Tone::Calm)))
                td.names.wide { (cells::names(&readers, &|name| cells::group(place, view, name))) }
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
            "records" => topic.records().bound().unwrap_or(-1),
            "size" => topic.bytes().bound().unwrap_or(-1),
            "kept" => topic.settings.and_then(|settings| settings.retention_ms).unwrap_or(i64::MAX),
            "rate" => cells::rate_key(topic.rate()),
            "behind" => self.behind_ms().bound().unwrap_or(-1),
            "readers" => self.0.readers(&topic.name).len() as i64,
            _ => return Key::Text(&topic.name),
        })
    }
}
