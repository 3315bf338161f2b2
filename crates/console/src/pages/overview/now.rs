//! *Now*: what needs a person, the traffic, the groups furthest behind, and recent changes.

use crate::cluster::View;
use crate::cluster::facts::{Change, Gap, GroupFacts, Subject};
use crate::cluster::findings::unchecked;
use crate::cluster::history::{LAG, PRODUCE, READ, Traffic, WRITTEN};
use crate::pages::groups;
use crate::pages::sections::{cells, past};
use crate::pages::topics::welcome;
use crate::parts::number::{Figure, bytes, count, counted, exact, latency_ms, second};
use crate::parts::picture::{Plot, plot};
use crate::parts::text::visible;
use crate::parts::{PageAddress, table};
use crate::visit::{Outcome, Page, PageContext, Resource, Rights};
use maud::{Markup, html};

const FINDINGS_SHOWN: usize = 12;
/// The same after a click on the link below them.
const FINDINGS_MAX: usize = 500;
const GROUPS_SHOWN: usize = 8;
const CHANGES_SHOWN: usize = 8;

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let view = cx.view().await?;
    let rights = if welcome::is_due(&view) { cx.rights(Resource::Cluster).await? } else { Rights::NONE };
    Ok(render(&cx.place, &view, rights).into())
}

pub(super) fn render(place: &PageAddress, view: &View, rights: Rights) -> Page {
    if welcome::is_due(view) {
        return welcome::render(place, rights);
    }
    let topics = view.topics.iter().filter(|topic| !topic.is_internal).count();
    let shown = if place.query.flag("all") { FINDINGS_MAX } else { FINDINGS_SHOWN };
    let unchecked = unchecked(view);
    let headline = match view.findings().len() {
        0 if unchecked.is_empty() => "Nothing needs you".to_owned(),
        0 => "Nothing that could be checked needs you".to_owned(),
        1 => "1 thing needs you".to_owned(),
        things => format!("{} things need you", exact(things as i64)),
    };
    let body = html! {
        h1 { (headline) " " small { "in " (counted(topics, "topic")) ", " (counted(view.groups.len(), "group")) ", " (counted(view.brokers.len(), "broker")) } }
        (cells::findings(place, &view.findings().iter().take(shown).collect::<Vec<_>>()))
        @if shown == FINDINGS_SHOWN && view.findings().len() > shown { p.empty { a.link href=(place.with(&[("all", "true")])) { "Show more" } } }
        @if !unchecked.is_empty() { p.quiet { "Not checked, for lack of a right or a response: " (unchecked.join("; ")) "." } }
        section { (past::heading(place, "Cluster")) (plots(place, view)) }
        section { (furthest_behind(place, view)) }
        section { (changes(place, view)) }
    };
    Page::new("Now", body)
}

fn plots(place: &PageAddress, view: &View) -> Markup {
    let (traffic, window) = (Traffic::of(view), past::window(place));
    let flow: fn(f64) -> Figure = |rate| bytes(rate as i64).per_second();
    let one = |title, figure, value, scale| {
        let points = &view.past(None, figure, window);
        plot(&Plot { title, value: cells::known(value, scale), points, step_ms: window.step_ms, scale })
    };
    html! {
        div.plots {
            (one("Written", WRITTEN, traffic.written, flow))
            (one("Read by groups", READ, traffic.read, flow))
            (one("Unread records", LAG, Some(traffic.lag as f64), |lag| count(lag as i64)))
            @if view.brokers.iter().any(|broker| broker.timings.is_some()) {
                (one("Produce, slowest 1 %", PRODUCE, view.produce_ms(), latency_ms))
            }
        }
    }
}

fn furthest_behind(place: &PageAddress, view: &View) -> Markup {
    let mut worst: Vec<(Option<i64>, &GroupFacts)> = Vec::new();
    for group in view.groups.iter().filter(|group| group.lag() > Some(0)) {
        let behind = group.behind_ms();
        worst.insert(worst.partition_point(|(other, _)| *other >= behind), (behind, group));
        worst.truncate(GROUPS_SHOWN);
    }
    html! {
        h2 { "Groups furthest behind " small { a href=(place.link("/groups")) { "all " (exact(view.groups.len() as i64)) } } }
        @if worst.is_empty() {
            p.quiet { (none_behind(view)) }
        } @else {
            (table::plain(&groups::list::COLUMNS, html! { @for (_, group) in worst { (groups::list::row(place, view, group)) } }))
        }
    }
}

/// Returns the sentence in place of a list of groups that are behind.
fn none_behind(view: &View) -> &'static str {
    let is_unknown = |group: &GroupFacts| group.is_unknown || group.positions.iter().any(|it| it.lag.is_none());
    if view.groups.iter().any(|group| is_unknown(group)) {
        "The lag of some groups is unknown. The others have read all of their records."
    } else if view.gaps.contains(&Gap::Names) {
        "No group that you can see is behind."
    } else if view.groups.is_empty() {
        "No group reads here yet."
    } else {
        "Every group has read all of its records."
    }
}

fn changes(place: &PageAddress, view: &View) -> Markup {
    html! {
        @if !view.changes.is_empty() {
            h2 { "Recent changes " small { "UTC" } }
            dl.facts {
                @for Change { at, subject, what } in view.changes.iter().take(CHANGES_SHOWN) {
                    dt { (second(*at)) }
                    dd {
                        a href=(cells::link(place, subject)) { b { @match subject {
                            Subject::Broker(id) => { "Broker " (id) },
                            Subject::Topic(name) | Subject::Group(name) => (visible(name)),
                        } } }
                        " " (what)
                    }
                }
            }
        }
    }
}
