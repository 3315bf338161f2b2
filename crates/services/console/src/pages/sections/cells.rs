//! What several of these pages show in the same way: findings, links to names, and figures that may be unknown.

use super::step::Step;
use crate::cluster::facts::{Facts, Position, Subject};
use crate::cluster::{Total, View};
use crate::parts::PageAddress;
use crate::parts::number::{Figure, counted, exact, rate, span_ms};
use crate::parts::picture::{self, Tone};
use crate::parts::text::visible;
use maud::{Html, html};
use ottla_health::findings::{Finding, Kind, Severity, is_near_loss};
use ottla_wire::ids::BrokerId;

/// Lag from which its figure is amber.
const BEHIND_MS: i64 = 60_000;
/// Names in one cell.
const NAMES_MAX: usize = 3;

pub(crate) fn findings(place: &PageAddress, facts: &Facts, findings: &[&Finding]) -> Html {
    html! {
        ul.findings {
            @for finding in findings {
                @let step = Step::of(facts, finding);
                @let path = &step.path;
                @let cause = finding.subject().as_ref().map_or_else(|| place.link(path), |subject| link(place, subject));
                li class=(tone_of(finding).class()) {
                    div {
                        p { @if place.is_within(&cause) { (visible(&finding.sentence)) } @else { a href=(cause) { (visible(&finding.sentence)) } } }
                        p { (visible(&finding.evidence)) }
                    }
                    @if place.link(path) != place.here() { a.link href=(place.link(path)) { (step.label) } }
                }
            }
        }
    }
}

pub(crate) fn tone_of(finding: &Finding) -> Tone {
    if finding.severity == Severity::Critical || finding.kind == Kind::ClusterUnreachable {
        Tone::Bad
    } else if finding.severity == Severity::Notice {
        Tone::Calm
    } else {
        Tone::Warn
    }
}

/// Renders the findings about one topic, group or broker.
pub(crate) fn findings_about(place: &PageAddress, view: &View, subject: &Subject) -> Html {
    findings(
        place,
        view,
        &view.findings().iter().filter(|finding| finding.subject().as_ref() == Some(subject)).collect::<Vec<_>>(),
    )
}

pub(crate) fn link(place: &PageAddress, subject: &Subject) -> String {
    match subject {
        Subject::Broker(id) => place.broker(BrokerId(*id)),
        Subject::Topic(name) => place.topic(name),
        Subject::Group(name) => place.group(name),
    }
}

/// Renders the link to a group. The group of a stored query appears under the name of that query.
pub(crate) fn group(place: &PageAddress, facts: &Facts, name: &str) -> Html {
    html! { a href=(place.group(name)) { (visible(facts.group_title(name))) } }
}

pub(crate) fn topic(place: &PageAddress, name: &str) -> Html {
    html! { a href=(place.topic(name)) { (visible(name)) } }
}

/// Renders the first of some names as links, and the number of the others.
pub(crate) fn names(names: &[&str], link: &dyn Fn(&str) -> Html) -> Html {
    html! {
        @for (index, name) in names.iter().take(NAMES_MAX).enumerate() { @if index > 0 { small { ", " } } (link(name)) }
        @if names.len() > NAMES_MAX { small { " and " (counted(names.len() - NAMES_MAX, "other")) } }
    }
}

pub(crate) fn known<T>(value: Option<T>, figure: fn(T) -> Figure) -> Figure {
    value.map_or_else(Figure::unknown, figure)
}

/// Returns a figure for a cell, with a sign if it is only a bound.
pub(crate) fn total<T>(total: Total<T>, figure: impl FnOnce(T) -> Figure) -> Figure {
    match total {
        Total::Unknown => Figure::unknown(),
        Total::AtLeast(value) => figure(value).after("≥"),
        Total::Exactly(value) => figure(value),
        Total::AtMost(value) => figure(value).after("≤"),
    }
}

/// Returns a figure for a sentence, or None if it is unknown.
pub(crate) fn in_words<T>(total: Total<T>, words: impl FnOnce(T) -> String) -> Option<String> {
    match total {
        Total::Unknown => None,
        Total::AtLeast(value) => Some(format!("at least {}", words(value))),
        Total::Exactly(value) => Some(words(value)),
        Total::AtMost(value) => Some(format!("up to {}", words(value))),
    }
}

/// Returns records per second.
pub(crate) fn per_second(records: Total<f64>) -> Figure {
    total(records, |records| rate(records).per_second())
}

/// Returns the key by which a rate is sorted. An unknown one is below zero.
pub(crate) fn rate_key(records: Total<f64>) -> i64 {
    records.bound().map_or(-1, |records| (records * 1000.0) as i64)
}

/// Renders where a group reads in a partition, or why that is not known.
pub(crate) fn strip(facts: &Facts, position: Option<&Position>, tone: Tone) -> Html {
    let Some(position) = position else { return html! { small { "no committed offset" } } };
    let partition = facts.partition(&position.topic, position.partition);
    match (partition.and_then(|partition| partition.log), position.lag) {
        (Some(log), Some(0)) => picture::strip(log.start, log.end, log.end, tone),
        (Some(log), Some(_)) => picture::strip(log.start, log.end, position.next, tone),
        (Some(_), None) => html! { span.warn { "offset not current" } },
        (None, _) if partition.is_some_and(|partition| partition.leader.is_none()) => {
            html! { span.bad { "no leader" } }
        }
        (None, _) => html! { span.bad { "no response" } },
    }
}

/// Returns the colour of the worst lag among some positions.
pub(crate) fn tone(facts: &Facts, positions: &[Position]) -> Tone {
    let tone = |position: &Position| {
        let retention_ms = || facts.topic(&position.topic)?.settings?.retention_ms;
        match position.behind_ms {
            Some(behind) if behind > 0 && retention_ms().is_some_and(|kept| is_near_loss(behind, kept)) => Tone::Bad,
            Some(BEHIND_MS..) => Tone::Warn,
            Some(_) | None => Tone::Calm,
        }
    };
    positions.iter().map(tone).max().unwrap_or(Tone::Calm)
}

/// Renders the cell of a lag in time. Less than a second counts as one.
pub(crate) fn behind(ms: Total<i64>, tone: Tone) -> Html {
    html! { td.n.quiet[ms.exact() == Some(0)].warn[tone == Tone::Warn].bad[tone == Tone::Bad] { (total(ms, age)) } }
}

pub(crate) fn age(ms: i64) -> Figure {
    span_ms(if ms > 0 { ms.max(1000) } else { 0 })
}

/// Renders the cell of a lag in offsets, with all digits.
pub(crate) fn lag(records: Total<i64>) -> Html {
    html! { td.n.quiet[records.exact() == Some(0)] { (total(records, exact)) } }
}
