//! SVG: the strip of a partition, small lines in tables, and plots. Each element has braces, without which `maud` leaves it open.

use super::number::{Figure, span_ms};
use maud::{Markup, html};
use std::fmt::Write;

/// The state that a colour shows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Tone {
    Calm,
    Warn,
    Bad,
}

/// A figure over time.
pub(crate) struct Plot<'a> {
    pub(crate) title: &'a str,
    /// The figure now.
    pub(crate) value: Figure,
    /// The oldest point comes first. NaN is a gap.
    pub(crate) points: &'a [f32],
    pub(crate) step_ms: i64,
    /// Writes a value of the points.
    pub(crate) scale: fn(f64) -> Figure,
}

impl Tone {
    /// Returns the CSS class.
    pub(crate) fn class(self) -> &'static str {
        match self {
            Tone::Calm => "calm",
            Tone::Warn => "warn",
            Tone::Bad => "bad",
        }
    }
}

/// Renders the kept offsets of a partition from `start` to `end`. What lies behind `next` is filled.
pub(crate) fn strip(start: i64, end: i64, next: Option<i64>, tone: Tone) -> Markup {
    let read = |next: i64| if end > start { (next as f64 - start as f64) / (end as f64 - start as f64) } else { 1.0 };
    let read = next.map(|next| read(next).clamp(0.0, 1.0));
    let label = read.map_or_else(|| "no offset".to_owned(), |read| format!("{:.0} % unread", (1.0 - read) * 100.0));
    html! {
        svg class={ "strip " (tone.class()) } viewBox="0 0 600 12" preserveAspectRatio="none" role="img" aria-label=(label) {
            rect.kept x="1" y="2.5" width="598" height="7" {}
            @if let Some(read) = read {
                @let at = (1.0 + 598.0 * read).round();
                rect.unread x=(at) y="3" width=(599.0 - at) height="6" {}
                line.at x1=(at) x2=(at) y1="0" y2="12" {}
            }
        }
    }
}

/// Renders a small line for a table, whose row has the figure as text.
pub(crate) fn spark(points: &[f32], tone: Tone) -> Markup {
    let (line, _) = paths(points, top(points), (118.0, 17.0), 15.0);
    html! { svg class={ "spark " (tone.class()) } viewBox="0 0 118 18" preserveAspectRatio="none" aria-hidden="true" { @if top(points) > 0.0 { path d=(line) {} } } }
}

/// Renders a plot with its figure now, its scale and its length of time.
pub(crate) fn plot(plot: &Plot<'_>) -> Markup {
    let highest = top(plot.points);
    let (line, area) = paths(plot.points, highest, (400.0, 99.0), 90.0);
    let span = span_ms(plot.step_ms * plot.points.len() as i64);
    html! {
        figure {
            figcaption { span { (plot.title) } b { (plot.value) } }
            svg.plot viewBox="0 0 400 100" preserveAspectRatio="none" role="img" aria-label={ (plot.title) ", last " (span.to_string()) } {
                @for y in ["9", "54", "99"] { line.grid x1="0" x2="400" y1=(y) y2=(y) {} }
                g.move { path.area d=(area) {} path.value d=(line) {} }
            }
            p.scale {
                small { "last " (span) }
                @if highest > 0.0 { small { ((plot.scale)(highest.into())) " at the upper line" } }
            }
        }
    }
}

fn top(points: &[f32]) -> f32 {
    points.iter().copied().fold(0.0, f32::max)
}

/// Returns the line through the points and the area below it. `corner` is the lower right one.
fn paths(points: &[f32], top: f32, corner: (f32, f32), height: f32) -> (String, String) {
    let (mut line, mut area, mut index) = (String::new(), String::new(), 0);
    let x = |index: usize| corner.0 * index as f32 / (points.len().max(2) - 1) as f32;
    for run in points.split(|point| point.is_nan()) {
        let mut through = String::new();
        for (step, point) in run.iter().enumerate() {
            let y = corner.1 - if top > 0.0 { point / top * height } else { 0.0 };
            let _ = write!(through, " {:.0},{y:.1}", x(index + step));
        }
        if !run.is_empty() {
            let _ = write!(line, "M{through}h0");
            let _ = write!(area, "M{through}V{}H{:.0}Z", corner.1, x(index));
        }
        index += run.len() + 1;
    }
    (line, area)
}

#[cfg(test)]
mod tests {
    #[test]
    fn line_has_a_gap_where_nothing_is_known() {
        let (line, area) = super::paths(&[f32::NAN, 1.0, 2.0, f32::NAN, 0.0], 2.0, (40.0, 10.0), 10.0);
        assert_eq!(line, "M 10,5.0 20,0.0h0M 40,10.0h0");
        assert_eq!(area, "M 10,5.0 20,0.0V10H10ZM 40,10.0V10H40Z");
    }
}
