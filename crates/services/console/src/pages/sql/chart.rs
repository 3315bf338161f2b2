//! Draws a result over time: one plot for each column of numbers, and for each value of a further column.

use super::results::ResultRow;
use crate::parts::number::{counted, dated, exact};
use crate::parts::picture::round_up;
use crate::parts::text::visible;
use maud::{Html, html};
use ottla_host::WallClock;
use ottla_schema::value::calendar;
use ottla_sql::{ResultColumn, SqlType};
use std::collections::BTreeMap;
use std::fmt::Write;

const PLOTS_MAX: usize = 12;
const PLOTS_IN_A_ROW: usize = 3;
/// A plot with more points has no dots.
const DOTS_MAX: usize = 60;
/// Beyond these sizes, the round end of an axis would be no number.
const VALUE_MAX: f64 = 1e300;
/// The columns of numbers that hold ms since 1970.
const TIME_NAMES: [&str; 3] = ["WINDOWSTART", "ROWTIME", "WINDOWEND"];

/// A result that has a time, numbers, and at most one other column.
pub(super) struct TimeChart<'a> {
    columns: &'a [ResultColumn],
    /// The positions of the columns that are drawn.
    numbers: Vec<usize>,
    /// The position of the column that splits the rows into series.
    label: Option<usize>,
    /// The rows by their label, each with its time, the oldest first.
    series: BTreeMap<Option<&'a str>, Vec<(i64, &'a ResultRow)>>,
    first_ms: i64,
    last_ms: i64,
    /// The zeros at the end of every time, which labels leave out.
    zeros: &'static str,
}

/// The round ends of the vertical axis. They include zero.
#[derive(Clone, Copy)]
struct ValueRange {
    low: f64,
    high: f64,
}

/// Reads a cell as a time. A text without a zone is in UTC, as everywhere in SQL.
fn time_ms(column: &ResultColumn, cell: &str) -> Option<i64> {
    if column.of == SqlType::BigInt && TIME_NAMES.iter().any(|name| name.eq_ignore_ascii_case(&column.name)) {
        return cell.parse().ok();
    }
    let may_be_time = column.of.is_timestamp() || column.of.is_text() || column.of == SqlType::Date;
    let text = Some(cell).filter(|text| may_be_time && text.as_bytes().get(4) == Some(&b'-'))?;
    calendar::parse_ms(text)
}

fn number(row: &ResultRow, column: usize) -> Option<(f64, &str)> {
    let text = row.0[column].as_deref()?;
    text.parse().ok().filter(|value: &f64| value.abs() < VALUE_MAX).map(|value| (value, text))
}

impl<'a> TimeChart<'a> {
    /// Returns None for a result of another shape. The first column of times is the axis, and rows without a time are left out.
    pub(super) fn of(columns: &'a [ResultColumn], rows: &'a [ResultRow]) -> Option<TimeChart<'a>> {
        let has_times = |at: &usize| {
            let mut cells = rows.iter().filter_map(|row| row.0[*at].as_deref()).peekable();
            cells.peek().is_some() && cells.all(|cell| time_ms(&columns[*at], cell).is_some())
        };
        let (times, others): (Vec<usize>, Vec<usize>) = (0..columns.len()).partition(has_times);
        let (numbers, labels): (Vec<usize>, Vec<usize>) = others.iter().partition(|at| columns[**at].of.is_number());
        let time = *times.first().filter(|_| !numbers.is_empty() && labels.len() <= 1)?;
        let timed = rows.iter().filter_map(|row| Some((time_ms(&columns[time], row.0[time].as_deref()?)?, row)));
        let mut timed = Vec::from_iter(timed);
        timed.sort_by_key(|(ms, _)| *ms);
        let ends = [(86_400_000, " 00:00:00.000"), (60_000, ":00.000"), (1000, ".000")];
        let zeros = ends.iter().find(|(step, _)| timed.iter().all(|(ms, _)| ms % step == 0)).map_or("", |end| end.1);
        let (first_ms, last_ms, label) = (timed.first()?.0, timed.last()?.0, labels.first().copied());
        let mut series = BTreeMap::<_, Vec<_>>::new();
        for (ms, row) in timed {
            series.entry(label.and_then(|at| row.0[at].as_deref())).or_default().push((ms, row));
        }
        // A column of ids gives each row a series of its own.
        let has_lines = first_ms < last_ms && series.values().any(|points| points.len() > 1);
        has_lines.then_some(TimeChart { columns, numbers, label, series, first_ms, last_ms, zeros })
    }

    /// Returns whether its plots would fill a screen although they may be incidental, as those of `SELECT *` are.
    pub(super) fn is_crowded(&self) -> bool {
        self.numbers.len() > 1 && self.numbers.len() * self.series.len() > PLOTS_IN_A_ROW
    }

    /// All plots have the same axis of time, and those of one column have the same axis of values.
    pub(super) fn render(&self) -> Html {
        let plots = self.numbers.iter().flat_map(|column| self.series.keys().map(|label| (*column, *label)));
        let others = (self.numbers.len() * self.series.len()).saturating_sub(PLOTS_MAX);
        html! {
            div.plots.of-result { @for (column, label) in plots.take(PLOTS_MAX) { (self.plot(column, label)) } }
            @if others > 0 { p.warn { "The chart leaves out " (counted(others, "further plot")) ". Choose some with WHERE." } }
        }
    }

    fn range(&self, column: usize) -> ValueRange {
        let values = || self.series.values().flatten().filter_map(|(_, row)| number(row, column)).map(|it| it.0);
        let end = |size: f64| if size > 1.0 / VALUE_MAX { round_up(size) } else { 0.0 };
        let low = 0.0 - end(-values().fold(0.0, f64::min));
        let high = end(values().fold(0.0, f64::max));
        ValueRange { low, high: if high > low { high } else { 1.0 } }
    }

    /// Returns the place of a time on the axis, from 0 to 1.
    fn share(&self, ms: i64) -> f64 {
        ms.abs_diff(self.first_ms) as f64 / self.last_ms.abs_diff(self.first_ms) as f64
    }

    fn time_text(&self, ms: i64) -> String {
        let text = dated(WallClock(ms)).to_string();
        text.strip_suffix(self.zeros).unwrap_or(&text).to_owned()
    }

    /// Returns the line and the dots of a series. `NULL` is a gap in the line. Several rows at one time make no line.
    fn paths(&self, points: &[(i64, &ResultRow)], column: usize, range: ValueRange) -> [String; 2] {
        let [mut line, mut dots] = [String::new(), String::new()];
        let has_line = points.windows(2).all(|pair| pair[0].0 < pair[1].0);
        let mut is_joined = false;
        for (ms, row) in points {
            let value = number(row, column);
            if let Some((value, _)) = value {
                let at = format!("{:.1},{:.1}", 400.0 * self.share(*ms), range.depth(value));
                _ = if is_joined { write!(line, "L{at}") } else { write!(line, "M{at}h0") };
                dots.extend((points.len() <= DOTS_MAX || !has_line).then(|| format!("M{at}h0")));
            }
            is_joined = has_line && value.is_some();
        }
        [line, dots]
    }

    fn plot(&self, column: usize, label: Option<&'a str>) -> Html {
        let (points, range) = (&self.series[&label], self.range(column));
        let [line, dots] = self.paths(points, column, range);
        let list = |text: &dyn Fn(i64, &ResultRow) -> String| {
            Vec::from_iter(points.iter().map(|(ms, row)| text(*ms, row))).join("|")
        };
        let values = list(&|_, row| row.0[column].as_deref().unwrap_or("NULL").to_owned());
        let shares = list(&|ms, _| format!("{:.4}", self.share(ms)));
        html! { figure {
            figcaption { span {
                (visible(&self.columns[column].name))
                @if let Some(at) = self.label { small { " for " (visible(&self.columns[at].name)) " " } (visible(label.unwrap_or("NULL"))) }
            } }
            div.chart {
                div.y-axis aria-hidden="true" { @for value in [range.low, range.low.midpoint(range.high), range.high] { span { (axis_text(value)) } } }
                div.frame tabindex="0" role="group" aria-label="Plot of the result over time" data-values=(values) data-shares=(shares) data-times=(list(&|ms, _| self.time_text(ms))) {
                    svg.plot viewBox="0 0 400 100" preserveAspectRatio="none" aria-hidden="true" {
                        @for y in ["0", "50", "100"] { line.grid x1="0" x2="400" y1=(y) y2=(y) {} }
                        path.value d=(line) {} path.value.dots d=(dots) {}
                    }
                    div.readout { div.cursor hidden {} output {} }
                }
                div.x-axis { span { (self.time_text(self.first_ms)) } span { (self.time_text(self.last_ms)) " UTC" } }
            }
        } }
    }
}

impl ValueRange {
    /// Returns the distance of a value from the top of the plot, from 0 to 100.
    fn depth(self, value: f64) -> f64 {
        100.0 * ((self.high - value) / (self.high - self.low))
    }
}

fn axis_text(value: f64) -> String {
    match value.abs() {
        0.0 => "0".to_owned(),
        1e3..1e12 => exact(value.round() as i64).to_string(),
        1e-4..1e3 => (value as f32).to_string(),
        _ => format!("{value:.1e}"),
    }
}

#[cfg(test)]
mod tests {
    use super::{ResultColumn, ResultRow, SqlType, TimeChart};

    /// Draws rows whose cells are separated by commas. The columns `n` and `ROWTIME` have numbers.
    fn drawn(names: &str, rows: &str) -> Option<String> {
        let of = |name| if ["n", "ROWTIME"].contains(&name) { SqlType::BigInt } else { SqlType::String };
        let columns = Vec::from_iter(names.split(',').map(|name| ResultColumn { name: name.to_owned(), of: of(name) }));
        let cells = |row: &str| row.split(',').map(|cell| (cell != "NULL").then(|| cell.to_owned())).collect();
        let rows: Vec<ResultRow> = rows.split(' ').map(|row| (cells(row), false)).collect();
        TimeChart::of(&columns, &rows).map(|chart| chart.render().into_string())
    }

    #[test]
    fn points_lie_at_their_times_and_null_is_a_gap() {
        let chart =
            drawn("day,n", "2026-01-05,10 2026-01-01,-10 2026-01-02T01:00+01:00,5 2026-01-03,NULL NULL,7").unwrap();
        assert!(chart.contains(r#"d="M0.0,100.0h0L100.0,25.0M400.0,0.0h0""#), "{chart}");
        assert!(chart.contains(r#"data-values="-10|5|NULL|10""#) && chart.contains("5 Jan 2026 UTC"), "{chart}");
    }

    #[test]
    fn each_label_has_a_plot_on_the_same_axes() {
        let chart = drawn("ROWTIME,who,n", "0,<b>,1 1000,<b>,2 2000,a,4").unwrap();
        assert!(chart.contains("M0.0,75.0h0L200.0,50.0") && chart.contains("M400.0,0.0h0") && !chart.contains("<b>"));
    }

    #[test]
    fn rows_at_the_same_time_are_dots_without_a_line() {
        let chart = drawn("ROWTIME,n", "0,1 0,2 1000,4").unwrap();
        assert!(chart.contains(r#"class="value" d="M0.0,75.0h0M0.0,50.0h0M400.0,0.0h0""#), "{chart}");
    }

    #[test]
    fn result_of_another_shape_has_no_chart() {
        assert_eq!(drawn("day,n", "2026-01-01,1 soon,2"), None);
        assert_eq!(drawn("id,n", "20260101,1 20260102,2"), None);
        assert_eq!(drawn("ROWTIME,n", "5,1 5,2"), None);
        assert_eq!(drawn("ROWTIME,id,n", "1,a,1 2,b,2"), None);
        assert_eq!(drawn("ROWTIME,a,b,n", "1,a,b,1 2,a,b,2"), None);
    }

    #[test]
    fn extreme_times_and_values_are_drawn_within_the_plot() {
        let chart = drawn("ROWTIME,n", &format!("{},1e299 0,NaN {},-1e299", i64::MIN, i64::MAX)).unwrap();
        assert!(chart.contains("M0.0,") && chart.contains("M400.0,") && !chart.contains(",NaN"), "{chart}");
    }
}
