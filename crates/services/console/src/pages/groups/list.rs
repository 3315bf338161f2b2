//! *Groups*: classic, consumer, share and streams groups in one list.

use crate::cluster::View;
use crate::cluster::facts::{Gap, GroupFacts, GroupKind, Subject};
use crate::cluster::history::BEHIND;
use crate::pages::sections::cells::{self, known};
use crate::pages::sections::past;
use crate::parts::PageAddress;
use crate::parts::form::choices;
use crate::parts::number::exact;
use crate::parts::picture::spark;
use crate::parts::table::{self, Column, Key, Row, has};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext};
use maud::{Html, html};

const SORT: &str = "-behind";
pub(crate) const COLUMNS: [Column; 8] = [
    Column::text("Group").sorted("name"),
    Column::text("Kind").sorted("kind").wide(),
    Column::text("State").sorted("state"),
    Column::number("Members").sorted("members").wide(),
    Column::number("Time behind").sorted("behind"),
    Column::number("Lag").sorted("records"),
    Column::text(past::SPARK_LABEL).wide(),
    Column::text("Topics").wide(),
];
const STATES: [(&str, &str); 4] =
    [("", "any state"), ("stable", "stable"), ("rebalancing", "rebalancing"), ("empty", "empty")];
const KINDS: [(&str, &str); 5] =
    [("", "any kind"), ("classic", "classic"), ("consumer", "consumer"), ("share", "share"), ("streams", "streams")];

pub(super) async fn show(cx: &PageContext) -> Outcome {
    Ok(render(&cx.place, &cx.view().await?).into())
}

pub(super) fn render(place: &PageAddress, view: &View) -> Page {
    let (state, kind) = (place.parameter("state"), place.parameter("kind"));
    let groups = view.groups.iter().map(|group| &**group);
    let chosen = groups
        .filter(|it| (state.is_empty() || it.state == state) && (kind.is_empty() || it.kind == GroupKind::of(kind)));
    let mut cut = table::cut(place, chosen.collect(), SORT);
    cut.range.total = view.groups.len();
    let filters = html! {
        select name="state" aria-label="State" { (choices(&STATES, state)) }
        select name="kind" aria-label="Kind" { (choices(&KINDS, kind)) }
    };
    let body = html! {
        h1 { "Groups " small { (exact(view.groups.len() as i64)) } }
        (table::bar(place, &cut.range, "Part of a name or of a topic", filters))
        (table::table(place, &COLUMNS, SORT, html! { @for group in &cut.rows { (row(place, view, group)) } }))
        @if view.gaps.contains(&Gap::Groups) { p.empty { "A group coordinator is not available, so groups may be missing here." } }
        @else if view.groups.is_empty() { p.empty { "A group appears here when its first consumer joins." } }
        @else if cut.rows.is_empty() { p.empty { "No group matches." } }
    };
    Page::new("Groups", body)
}

pub(crate) fn row(place: &PageAddress, view: &View, group: &GroupFacts) -> Html {
    let tone = cells::tone(view, &group.positions);
    let read = group.by_topic().map(|positions| &*positions[0].topic);
    let topics: Vec<&str> = read.filter(|topic| view.application_of(topic) != Some(&*group.name)).collect();
    html! {
        tr {
            td.name { a href=(place.group(&group.name)) { @if group.name.is_empty() { i { "no name" } } (visible(group.title())) } }
            td.wide { (visible(group.kind_name())) }
            td.quiet[group.state == "stable"].warn[!group.has_coordinator()] { (visible(&group.state)) }
            td.n.wide { (known(group.members.map(|members| members as i64), exact)) }
            (cells::behind(group.progress().behind_ms(), tone))
            (cells::lag(group.progress().lag()))
            td.wide { @if !group.positions.is_empty() { (spark(&view.past(Some(Subject::Group(group.name.clone())), BEHIND, past::SPARK), tone)) } }
            td.names.wide { (cells::names(&topics, &|name| cells::topic(place, name))) }
        }
    }
}

impl Row for &GroupFacts {
    fn name(&self) -> &str {
        &self.name
    }

    fn key(&self, sort: &str) -> Key<'_> {
        match sort {
            "kind" => Key::Text(self.kind_name()),
            "state" => Key::Text(&self.state),
            "members" => Key::Number(self.members.map_or(-1, |members| members as i64)),
            // A lag that is unknown, or whose age is, comes before no lag.
            "behind" => Key::Number(self.progress().behind_ms().bound().unwrap_or(if self.positions.is_empty() {
                -1
            } else {
                1
            })),
            "records" => Key::Number(self.progress().lag().bound().unwrap_or(-1)),
            _ => Key::Text(self.title()),
        }
    }

    fn matches(&self, find: &str) -> bool {
        has(&self.name, find)
            || has(self.title(), find)
            || self.by_topic().any(|positions| has(&positions[0].topic, find))
    }
}
