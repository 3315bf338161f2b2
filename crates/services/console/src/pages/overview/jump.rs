//! *Jump to*: the topic, group or broker with a name, or all that have it as a part.

use crate::cluster::View;
use crate::cluster::facts::Subject;
use crate::pages::sections::cells;
use crate::parts::PageAddress;
use crate::parts::number::exact;
use crate::parts::table::{self, Column, has};
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext};
use maud::html;

const SHOWN_MAX: usize = 50;

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let view = cx.view().await?;
    let (wanted, found) = (cx.query("to").trim(), find(&view, cx.query("to").trim()));
    let whole: Vec<_> = found.iter().filter(|(_, name, _)| name.eq_ignore_ascii_case(wanted)).collect();
    Ok(match (&whole[..], &found[..]) {
        (&[(subject, ..)], _) | (_, [(subject, ..)]) => Answer::go(cells::link(&cx.place, subject)),
        _ => render(&cx.place, &view).into(),
    })
}

/// Returns each subject that matches, with its name and its kind.
fn find(view: &View, part: &str) -> Vec<(Subject, String, &'static str)> {
    let topics = view.topics.iter().filter(|topic| has(&topic.name, part));
    let groups = view.groups.iter().filter(|group| has(&group.name, part));
    let brokers = view.brokers.iter().map(|broker| (broker, format!("Broker {}", broker.id)));
    let brokers = brokers.filter(|(broker, name)| has(name, part) || has(&broker.address, part));
    let mut found: Vec<_> = topics.map(|it| (Subject::Topic(it.name.clone()), it.name.to_string(), "topic")).collect();
    found.extend(groups.map(|it| (Subject::Group(it.name.clone()), it.name.to_string(), "group")));
    found.extend(brokers.map(|(broker, name)| (Subject::Broker(broker.id), name, "broker")));
    found
}

pub(super) fn render(place: &PageAddress, view: &View) -> Page {
    let part = place.parameter("to").trim();
    let found = find(view, part);
    let rows = html! {
        @for (subject, name, kind) in found.iter().take(SHOWN_MAX) {
            tr { td.name { a href=(cells::link(place, subject)) { (visible(name)) } } td.fill { (kind) } }
        }
    };
    let body = html! {
        h1 { (visible(part)) " " small { (exact(found.len() as i64)) " found" } }
        @if found.is_empty() { p.empty { "No topic, group or broker has this in its name." } }
        @else { (table::plain(&[Column::text("Name"), Column::text("Kind")], rows)) }
        @if found.len() > SHOWN_MAX { p.empty { "These are the first " (SHOWN_MAX) ". Type more of the name." } }
    };
    Page::new("Jump to", body).still()
}
