//! All Streams applications, and the internal topics that no application owns.

use super::{owners, page};
use crate::cluster::Total;
use crate::cluster::facts::{Facts, Gap, GroupFacts, GroupKind, TopicFacts};
use crate::pages::sections::cells;
use crate::parts::PageAddress;
use crate::parts::number::{bytes, counted};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext};
use maud::{Html, html};
use std::collections::BTreeMap;

const SORT: &str = "-behind";
/// Orphaned topics that a table lists.
const ORPHANS_MAX: usize = 50;

struct Listed<'a> {
    group: &'a GroupFacts,
    /// Its internal topics.
    topics: usize,
    bytes: Total<i64>,
}

impl Row for Listed<'_> {
    fn name(&self) -> &str {
        &self.group.name
    }

    fn key(&self, sort: &str) -> Key<'_> {
        match sort {
            "behind" => Key::Number(self.group.progress().lag().bound().unwrap_or(-1)),
            "size" => Key::Number(self.bytes.bound().unwrap_or(-1)),
            _ => Key::Text(self.name()),
        }
    }
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let view = cx.view().await?;
    Ok(render(&cx.place, &view).into())
}

/// A classic group counts as an application if it has internal topics.
pub(super) fn render(place: &PageAddress, facts: &Facts) -> Page {
    let (mut owned, mut unowned) = (BTreeMap::<&str, Vec<&TopicFacts>>::new(), Vec::new());
    for (topic, owner) in owners::internal_topics(facts) {
        let Some(owner) = owner else {
            unowned.push((&*topic.name, topic.bytes().exact()));
            continue;
        };
        owned.entry(owner).or_default().push(topic);
    }
    let listed = facts.groups.iter().filter_map(|group| {
        let own = owned.get(&*group.name).map_or(&[][..], Vec::as_slice);
        let is_application = group.kind == GroupKind::Streams || group.kind == GroupKind::Classic && !own.is_empty();
        let sizes = own.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.bytes);
        is_application.then(|| Listed { group, topics: own.len(), bytes: Total::sum(sizes) })
    });
    let listed: Vec<Listed<'_>> = listed.collect();
    let body = html! {
        h1 { "Streams " small { (counted(listed.len(), "application")) } }
        @if listed.is_empty() {
            p.empty { "An application appears here when it has joined as a streams group, or has created its internal topics." }
        } @else {
            (applications(place, listed))
        }
        @if facts.gaps.contains(&Gap::Groups) {
            p.empty { "A group coordinator is not available, so applications may be missing here, and orphaned topics are not listed." }
        } @else if !unowned.is_empty() {
            h2 { "Orphaned topics " small { "named like internal topics, but no group that you can see has their application id" } }
            (orphans(place, &unowned))
        }
    };
    Page::new("Streams", body)
}

fn applications(place: &PageAddress, listed: Vec<Listed<'_>>) -> Html {
    let cut = table::cut(place, listed, SORT);
    let columns = [
        Column::text("Application").sorted("name"),
        Column::text("State"),
        Column::text("Protocol").wide(),
        Column::number("Lag").sorted("behind"),
        Column::number("Internal topics").wide(),
        Column::number("Size of internal topics").sorted("size").wide(),
    ];
    let rows = html! {
        @for Listed { group, topics, bytes: size } in &cut.rows {
            tr {
                td.name { a href=(page::link(place, &group.name)) { (visible(group.title())) } }
                td { (visible(&group.state)) }
                td.wide { @if group.kind == GroupKind::Streams { "streams" } @else { "classic" } }
                (cells::lag(group.progress().lag()))
                td.n.wide { (topics) }
                td.n.wide { (cells::total(*size, bytes)) }
            }
        }
    };
    html! { (table::bar(place, &cut.range, "Find an application", html! {})) (table::table(place, &columns, SORT, rows)) }
}

/// Returns a table of topics with their sizes.
pub(super) fn orphans(place: &PageAddress, topics: &[(&str, Option<i64>)]) -> Html {
    let rows = html! {
        @for (topic, size) in topics.iter().take(ORPHANS_MAX) {
            tr {
                td.wrap { a href=(place.topic(topic)) { (visible(topic)) } }
                td.n { (cells::known(*size, bytes)) }
            }
        }
    };
    html! {
        (table::plain(&[Column::text("Topic"), Column::number("Size")], rows))
        @if topics.len() > ORPHANS_MAX { p.quiet { "And " (counted(topics.len() - ORPHANS_MAX, "further topic")) "." } }
    }
}
