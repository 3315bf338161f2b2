//! SVG: the strip of a partition, small lines in tables, and plots with their axes. Each element has braces, without which `maud` leaves it open.

use super::number::{Figure, bytes, clock, count, latency_ms, minute, rate, span_ms};
use maud::{Html, html};
use ottla_host::WallClock;
use std::fmt::Write;

/// The history keeps 9 bits of a value, so a larger one is rounded.
const EXACT_MAX: f32 = 512.0;
/// The steps of an axis of ages up to a day, in seconds.
const AGE_STEPS: [u32; 17] = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600, 43_200];
const DAY_MS: f64 = 86_400_000.0;
/// The axis of a shorter plot shows seconds.
const SHORT_SPAN_MS: i64 = 300_000;

/// What the values of a plot are.
#[derive(Clone, Copy)]
pub(crate) enum Scale {
    Records,
    RecordsPerSecond,
    BytesPerSecond,
    AgeMs,
    LatencyMs,
}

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
    /// The time of the newest point.
    pub(crate) now: WallClock,
    pub(crate) scale: Scale,
}

impl Scale {
    /// Writes a value.
    pub(crate) fn figure(self, value: f64) -> Figure {
        match self {
            Scale::Records => count(value as i64),
            Scale::RecordsPerSecond => rate(value).per_second(),
            Scale::BytesPerSecond => bytes(value as i64).per_second(),
            Scale::AgeMs => span_ms(value as i64),
            Scale::LatencyMs => latency_ms(value),
        }
    }

    /// Returns the round value of the middle grid line, of which two steps reach `highest`.
    fn step(self, highest: f64) -> f64 {
        let half = highest / 2.0;
        match self {
            Scale::Records | Scale::BytesPerSecond => round_up(half.max(1.0)),
            Scale::RecordsPerSecond | Scale::LatencyMs => round_up(if half > 0.0 { half.max(0.1) } else { 1.0 }),
            Scale::AgeMs => {
                let mut steps = AGE_STEPS.into_iter().map(|seconds| f64::from(seconds) * 1000.0);
                steps.find(|step| *step >= half).unwrap_or_else(|| round_up((half / DAY_MS).max(1.0)) * DAY_MS)
            }
        }
    }
}

/// Returns the next number that has one digit other than zero.
pub(crate) fn round_up(value: f64) -> f64 {
    let unit = 10_f64.powi(value.log10().floor() as i32);
    (value / unit).ceil() * unit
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
pub(crate) fn strip(start: i64, end: i64, next: i64, tone: Tone) -> Html {
    let read = if end > start { (next as f64 - start as f64) / (end as f64 - start as f64) } else { 1.0 };
    let read = read.clamp(0.0, 1.0);
    let label = format!("{:.0} % unread", ((1.0 - read) * 100.0).ceil());
    let at = (1.0 + 598.0 * read).round();
    html! {
        svg class={ "strip " (tone.class()) } viewBox="0 0 600 12" preserveAspectRatio="none" role="img" aria-label=(label) {
            rect.kept x="1" y="2.5" width="598" height="7" {}
            rect.unread x=(at) y="3" width=(599.0 - at) height="6" {}
            line.at x1=(at) x2=(at) y1="0" y2="12" {}
        }
    }
}

/// Renders a small line for a table, whose row has the figure as text.
pub(crate) fn spark(points: &[f32], tone: Tone) -> Html {
    let (line, _) = paths(points, top(points), (118.0, 17.0), 15.0);
    html! { svg class={ "spark " (tone.class()) } viewBox="0 0 118 18" preserveAspectRatio="none" aria-hidden="true" { @if top(points) > 0.0 { path d=(line) {} } } }
}

/// Renders a plot with its figure now and its axes. The script shows the text of the point under the pointer.
pub(crate) fn plot(plot: &Plot<'_>) -> Html {
    let Plot { title, value, points, step_ms, now, scale } = plot;
    // A young plot spans the time that it has.
    let first = points.iter().position(|point| !point.is_nan()).unwrap_or(0);
    let drawn = if let [only] = points[first..] { &[only, only] } else { &points[first..] };
    let points = &points[points.len().saturating_sub(drawn.len())..];
    let step = scale.step(top(points).into());
    let (line, area) = paths(drawn, 2.0 * step as f32, (400.0, 100.0), 100.0);
    let span = step_ms * points.len() as i64;
    let time = if span < SHORT_SPAN_MS { clock } else { minute };
    let label = format!("{title}, last {}", span_ms(span));
    let texts: Vec<String> = points.iter().map(|point| text(*point, *scale)).collect();
    html! {
        figure {
            figcaption { span { (title) } b { (value) } }
            div.chart {
                div.y-axis aria-hidden="true" { @for steps in [0.0, 1.0, 2.0] { span { (scale.figure(steps * step)) } } }
                div.frame tabindex="0" role="group" aria-label=(label) data-now=(now.0) data-step=(step_ms) data-values=(texts.join("|")) {
                    svg.plot viewBox="0 0 400 100" preserveAspectRatio="none" aria-hidden="true" {
                        @for y in ["0", "50", "100"] { line.grid x1="0" x2="400" y1=(y) y2=(y) {} }
                        g.move { path.area d=(area) {} path.value d=(line) {} }
                    }
                    div.readout { div.cursor hidden {} output {} }
                    @if line.is_empty() { small { "No values in this time" } }
                }
                div.x-axis aria-hidden="true" { @for halves in [2, 1, 0] { (time(WallClock(now.0 - (span - step_ms) * halves / 2))) } }
            }
        }
    }
}

/// Returns the text of a point, which is empty for a gap.
fn text(point: f32, scale: Scale) -> String {
    match scale.figure(point.into()) {
        _ if point.is_nan() => String::new(),
        figure if point > EXACT_MAX => figure.after("about").to_string(),
        figure => figure.to_string(),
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
    use super::{Figure, Plot, Scale, WallClock, text};

    #[test]
    fn axis_ends_at_a_round_value_above_all_points() {
        for (scale, highest, top) in [
            (Scale::Records, 0.0, "2"),
            (Scale::Records, 151.0, "160"),
            (Scale::RecordsPerSecond, 0.3, "0.4 /s"),
            (Scale::BytesPerSecond, 41e6, "60.0 MB/s"),
            (Scale::AgeMs, 78_600_000.0, "24 h"),
            (Scale::AgeMs, 432e6, "6 d"),
        ] {
            assert_eq!(scale.figure(2.0 * scale.step(highest)).to_string(), top);
        }
    }

    #[test]
    fn young_plot_begins_at_its_first_value() {
        let points = &[f32::NAN, f32::NAN, 1.0, f32::NAN, 2.0];
        let plot = Plot {
            title: "Lag",
            value: Figure::unknown(),
            points,
            step_ms: 10_000,
            now: WallClock(0),
            scale: Scale::Records,
        };
        assert!(super::plot(&plot).into_string().contains(r#"data-values="1||2""#));
    }

    #[test]
    fn gap_has_no_text_and_a_rounded_point_says_so() {
        assert_eq!([f32::NAN, 0.0, 1200.0].map(|point| text(point, Scale::Records)), ["", "0", "about 1,200"]);
    }

    #[test]
    fn line_has_a_gap_where_nothing_is_known() {
        let (line, area) = super::paths(&[f32::NAN, 1.0, 2.0, f32::NAN, 0.0], 2.0, (40.0, 10.0), 10.0);
        assert_eq!(line, "M 10,5.0 20,0.0h0M 40,10.0h0");
        assert_eq!(area, "M 10,5.0 20,0.0V10H10ZM 40,10.0V10H40Z");
    }
}
