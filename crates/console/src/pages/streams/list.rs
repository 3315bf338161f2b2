//! All Streams applications, and the internal topics that no application owns.

use super::{owners, page};
use crate::cluster::facts::{Facts, GroupFacts, GroupKind};
use crate::parts::PageAddress;
use crate::parts::number::{bytes, count, counted};
use crate::parts::table::{self, Column, Key, Row};
use crate::parts::text::visible;
use crate::visit::{Outcome, Page, PageContext};
use maud::{Markup, html};
use std::collections::BTreeMap;

const SORT: &str = "-behind";
/// Orphaned topics that a table lists.
const ORPHANS_MAX: usize = 50;

struct Listed<'a> {
    group: &'a GroupFacts,
    /// Its internal topics.
    topics: usize,
    bytes: i64,
}

impl Row for Listed<'_> {
    fn name(&self) -> &str {
        &self.group.name
    }

    fn key(&self, sort: &str) -> Key<'_> {
        match sort {
            "behind" => Key::Number(self.group.lag().unwrap_or(-1)),
            "size" => Key::Number(self.bytes),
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
    let (mut owned, mut unowned) = (BTreeMap::<&str, (usize, i64)>::new(), Vec::new());
    for (topic, owner) in owners::internal_topics(facts) {
        let Some(owner) = owner else {
            unowned.push((&*topic.name, topic.bytes()));
            continue;
        };
        let (topics, bytes) = owned.entry(owner).or_default();
        (*topics, *bytes) = (*topics + 1, bytes.saturating_add(topic.bytes().unwrap_or(0)));
    }
    let listed = facts.groups.iter().filter_map(|group| {
        let own = owned
            .get(&*group.name)
            .copied()
            .filter(|_| group.kind == GroupKind::Classic || group.kind == GroupKind::Streams);
        let (topics, bytes) = own.or((group.kind == GroupKind::Streams).then_some((0, 0)))?;
        Some(Listed { group, topics, bytes })
    });
    let listed: Vec<Listed<'_>> = listed.collect();
    let body = html! {
        h1 { "Streams " small { (counted(listed.len(), "application")) } }
        @if listed.is_empty() {
            p.empty { "An application appears here when it has joined as a streams group, or has created its internal topics." }
        } @else {
            (applications(place, listed))
        }
        @if !unowned.is_empty() {
            h2 { "Orphaned topics " small { "named like internal topics, but after no group that you can see" } }
            (orphans(place, &unowned))
        }
    };
    Page::new("Streams", body)
}

fn applications(place: &PageAddress, listed: Vec<Listed<'_>>) -> Markup {
    let cut = table::cut(place, listed, SORT);
    let columns = [
        Column::text("Application").sorted("name"),
        Column::text("State"),
        Column::text("Protocol").wide(),
        Column::number("Records behind").sorted("behind"),
        Column::number("Internal topics").wide(),
        Column::number("Their size").sorted("size").wide(),
    ];
    let rows = html! {
        @for Listed { group, topics, bytes: size } in &cut.rows {
            tr {
                td.name { a href=(page::link(place, &group.name)) { (visible(&group.name)) } }
                td { (visible(&group.state)) }
                td.wide { @if group.kind == GroupKind::Streams { "streams" } @else { "classic" } }
                td.n { @if let Some(lag) = group.lag() { (count(lag)) } }
                td.n.wide { (topics) }
                td.n.wide { (bytes(*size)) }
            }
        }
    };
    html! { (table::bar(place, &cut.range, "Find an application", html! {})) (table::table(place, &columns, SORT, rows)) }
}

/// Returns a table of topics with their sizes.
pub(super) fn orphans(place: &PageAddress, topics: &[(&str, Option<i64>)]) -> Markup {
    let rows = html! {
        @for (topic, size) in topics.iter().take(ORPHANS_MAX) {
            tr {
                td.wrap { a href=(place.topic(topic)) { (visible(topic)) } }
                td.n { @if let Some(size) = size { (bytes(*size)) } }
            }
        }
    };
    html! {
        (table::plain(&[Column::text("Topic"), Column::number("Size")], rows))
        @if topics.len() > ORPHANS_MAX { p.quiet { "And " (counted(topics.len() - ORPHANS_MAX, "further topic")) "." } }
    }
}
