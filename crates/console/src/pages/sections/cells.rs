//! What several of these pages show in the same way: findings, links to names, and figures that may be unknown.

use crate::cluster::View;
use crate::cluster::facts::{Facts, Position, Subject};
use crate::cluster::findings::{Finding, is_near_loss};
use crate::parts::PageAddress;
use crate::parts::number::{Figure, count, counted, span_ms};
use crate::parts::picture::Tone;
use crate::parts::text::visible;
use maud::{Markup, html};
use ottla_wire::ids::BrokerId;

/// Lag from which its figure is amber.
const BEHIND_MS: i64 = 60_000;
/// Names in one cell.
const NAMES_MAX: usize = 3;

pub(crate) fn findings(place: &PageAddress, findings: &[&Finding]) -> Markup {
    html! {
        ul.findings {
            @for finding in findings {
                @let (step, path) = &finding.step;
                @let cause = finding.subject.as_ref().map_or_else(|| place.link(path), |subject| link(place, subject));
                li class=(finding.tone.class()) {
                    div {
                        p { @if place.is_within(&cause) { (visible(&finding.sentence)) } @else { a href=(cause) { (visible(&finding.sentence)) } } }
                        p { (visible(&finding.evidence)) }
                    }
                    @if place.link(path) != place.here() { a.link href=(place.link(path)) { (step) } }
                }
            }
        }
    }
}

/// Renders the findings about one topic, group or broker.
pub(crate) fn findings_about(place: &PageAddress, view: &View, subject: &Subject) -> Markup {
    findings(
        place,
        &view.findings().iter().filter(|finding| finding.subject.as_ref() == Some(subject)).collect::<Vec<_>>(),
    )
}

pub(crate) fn link(place: &PageAddress, subject: &Subject) -> String {
    match subject {
        Subject::Broker(id) => place.broker(BrokerId(*id)),
        Subject::Topic(name) => place.topic(name),
        Subject::Group(name) => place.group(name),
    }
}

/// Renders the first of some names as links, and the number of the others.
pub(crate) fn names(names: &[&str], link: &dyn Fn(&str) -> String) -> Markup {
    html! {
        @for (index, name) in names.iter().take(NAMES_MAX).enumerate() { @if index > 0 { small { ", " } } a href=(link(name)) { (visible(name)) } }
        @if names.len() > NAMES_MAX { small { " and " (counted(names.len() - NAMES_MAX, "other")) } }
    }
}

pub(crate) fn known<T>(value: Option<T>, figure: fn(T) -> Figure) -> Figure {
    value.map_or_else(Figure::unknown, figure)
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
pub(crate) fn behind(ms: Option<i64>, tone: Tone) -> Markup {
    html! { td.n.quiet[ms == Some(0)].warn[tone == Tone::Warn].bad[tone == Tone::Bad] { (known(ms, age)) } }
}

pub(crate) fn age(ms: i64) -> Figure {
    span_ms(if ms > 0 { ms.max(1000) } else { 0 })
}

/// Renders the cell of a lag in records.
pub(crate) fn lag(records: Option<i64>) -> Markup {
    html! { td.n.quiet[records == Some(0)] { (known(records, count)) } }
}
