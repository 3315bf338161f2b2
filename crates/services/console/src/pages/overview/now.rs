//! *Now*: what needs a person, the traffic and its flows, the groups furthest behind, and recent changes.

use super::mirrors;
use crate::cluster::facts::{Change, Gap, GroupFacts, Subject};
use crate::cluster::history::{LAG, PRODUCE, READ, Traffic, WRITTEN};
use crate::cluster::{Total, View};
use crate::pages::sections::{cells, past};
use crate::pages::topics::welcome;
use crate::pages::{flows, groups};
use crate::parts::number::{counted, exact, second};
use crate::parts::picture::{Plot, Scale, plot};
use crate::parts::text::visible;
use crate::parts::{PageAddress, table};
use crate::visit::{Outcome, Page, PageContext, Resource, Rights};
use maud::{Html, html};
use ottla_health::findings::{Finding, Kind, notices};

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
    let topics = view.user_topics().count();
    let shown = if place.query.flag("all") { FINDINGS_MAX } else { FINDINGS_SHOWN };
    let (unchecked, mut findings): (Vec<&Finding>, Vec<_>) =
        view.findings().iter().partition(|it| it.kind == Kind::NotChecked);
    let notices = notices(view, view.findings());
    let headline = match findings.len() {
        0 if !notices.is_empty() => format!("{} may need you", counted(notices.len(), "thing")),
        0 if unchecked.is_empty() => "Nothing needs you".to_owned(),
        0 => "Nothing that could be checked needs you".to_owned(),
        1 => "1 thing needs you".to_owned(),
        things => format!("{} things need you", exact(things as i64)),
    };
    findings.extend(&notices);
    let body = html! {
        h1 { (headline) " " small { "in " (counted(topics, "topic")) ", " (counted(view.groups.len(), "group")) ", " (counted(view.brokers.len(), "broker")) } }
        (cells::findings(place, view, &findings[..shown.min(findings.len())]))
        @if shown == FINDINGS_SHOWN && findings.len() > shown { p.empty { a.link href=(place.with(&[("all", "true")])) { "Show more" } } }
        @for finding in &unchecked { p.quiet { (finding.evidence) } }
        section { (past::heading(place, "Cluster")) (plots(place, view)) }
        (flows::section(place, view))
        (mirrors::section(place, &view.mirrors))
        section { (furthest_behind(place, view)) }
        section { (changes(place, view)) }
    };
    Page::new("Now", body)
}

fn plots(place: &PageAddress, view: &View) -> Html {
    let (traffic, window) = (Traffic::of(view), past::window(place));
    let one = |title, figure, value, scale| {
        let points = &view.past(None, figure, window);
        plot(&Plot { title, value, points, step_ms: window.step_ms, now: view.at, scale })
    };
    let flow = |bytes: Total<f64>| cells::total(bytes, |bytes| Scale::BytesPerSecond.figure(bytes));
    let lag = traffic.lag.partial_if(view.groups.iter().any(|group| !group.uncommitted.is_empty()));
    let produce = cells::known(view.produce_ms(), |ms| Scale::LatencyMs.figure(ms));
    html! {
        div.plots {
            (one("Produced", WRITTEN, flow(traffic.written), Scale::BytesPerSecond))
            (one("Consumed by groups", READ, flow(traffic.read), Scale::BytesPerSecond))
            (one("Lag of all groups", LAG, cells::total(lag, exact), Scale::Records))
            @if view.brokers.iter().any(|broker| broker.timings.is_some()) {
                (one("Produce time, slowest 1 %", PRODUCE, produce, Scale::LatencyMs))
            }
        }
    }
}

fn furthest_behind(place: &PageAddress, view: &View) -> Html {
    let mut worst: Vec<(Option<i64>, &GroupFacts)> = Vec::new();
    for group in view.groups.iter().filter(|group| group.progress().lag().bound() > Some(0)) {
        let behind = group.progress().behind_ms().bound();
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
    let is_unknown = |group: &GroupFacts| {
        let reads = !group.positions.is_empty() || !group.uncommitted.is_empty();
        group.is_unknown || reads && group.progress().lag() == Total::Unknown
    };
    if view.gaps.contains(&Gap::Groups) || view.groups.iter().any(|group| is_unknown(group)) {
        "The lag of some groups is unknown. No other group is behind."
    } else if view.gaps.contains(&Gap::Names) {
        "No group that you can see is behind."
    } else if view.groups.is_empty() {
        "The cluster has no groups yet."
    } else {
        "No group is behind."
    }
}

fn changes(place: &PageAddress, view: &View) -> Html {
    html! {
        @if !view.changes.is_empty() {
            h2 { "Recent changes" }
            dl.facts {
                @for Change { at, subject, what } in view.changes.iter().take(CHANGES_SHOWN) {
                    dt { (second(*at)) }
                    dd {
                        a href=(subject.as_ref().map_or_else(|| place.link("/brokers"), |it| cells::link(place, it))) { b { @match subject {
                            None => "The quorum",
                            Some(Subject::Broker(id)) => { "Broker " (id) },
                            Some(Subject::Topic(name)) => (visible(name)),
                            Some(Subject::Group(name)) => (visible(view.group_title(name))),
                        } } }
                        " " (what)
                    }
                }
            }
        }
    }
}
