//! Draws the medians of a file of results as SVG: a row for each work and server, and two figures side by side.

use std::path::PathBuf;

use super::openmessaging::Mode;
use super::results::{Figure, Results, rounded};
use crate::failure::{Doing, Result, said};
use crate::server::Kind;

const WIDTH: f64 = 720.0;
/// Left edge of each panel, and the length of its axis. The room after an axis is for the value of the longest bar.
const PANELS: [f64; 2] = [205.0, 470.0];
const AXIS: f64 = 205.0;
/// Top of the first row, height of a row, room between two works, and room for the axes below the last row.
const TOP: f64 = 36.0;
const ROW: f64 = 14.0;
const GAP: f64 = 9.0;
const BOTTOM: f64 = 40.0;
/// Colors that differ also for color-blind readers. The last binary of Ottla has the first color.
const OTTLA_COLORS: [&str; 4] = ["#0072b2", "#56b4e9", "#009e73", "#cc79a7"];
const KAFKA_COLOR: &str = "#e69f00";
const FLOOR_COLOR: &str = "#8c8c8c";

/// Arguments of `plot`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// A file that `--json` has written. The names of the plots begin with its name.
    results: PathBuf,
    /// Folder for the plots.
    #[arg(long, default_value = ".")]
    folder: PathBuf,
}

/// A plot. It shows the workloads of a mode, or the rows of `replicated`.
struct Chart {
    name: &'static str,
    mode: Option<Mode>,
    figures: [Figure; 2],
}

const CHARTS: [Chart; 7] = [
    Chart { name: "clients", mode: None, figures: [Figure::Busy, Figure::WriteMegabytes] },
    Chart { name: "cpu", mode: None, figures: [Figure::WriteCpu, Figure::ReadCpu] },
    Chart { name: "latency", mode: None, figures: [Figure::AckP50, Figure::AckP99] },
    Chart { name: "fixed", mode: Some(Mode::Fixed), figures: [Figure::AckP99, Figure::EndToEndP99] },
    Chart { name: "max-rate", mode: Some(Mode::MaxRate), figures: [Figure::WriteMegabytes, Figure::Cpu] },
    Chart { name: "busy", mode: Some(Mode::Busy), figures: [Figure::AckP99, Figure::EndToEndP99] },
    Chart { name: "backlog", mode: Some(Mode::Backlog), figures: [Figure::ReadMegabytes, Figure::AckP99] },
];

/// Writes each plot for which the file has figures, and prints its path.
pub(crate) fn run(options: &Options) -> Result<()> {
    let results = Results::read(&options.results)?;
    let stem = options.results.file_stem().unwrap_or_default().to_string_lossy();
    let plots: Vec<Plot<'_>> = CHARTS.iter().filter_map(|chart| Plot::new(&results, chart)).collect();
    if plots.is_empty() {
        return Err(said(format_args!("{} has no figures to draw", options.results.display())));
    }
    std::fs::create_dir_all(&options.folder).doing("create the folder of the plots")?;
    for plot in plots {
        let path = options.folder.join(format!("{stem}-{}.svg", plot.chart.name));
        std::fs::write(&path, plot.svg()).doing(&format!("write {}", path.display()))?;
        println!("{}", path.display());
    }
    Ok(())
}

struct Plot<'a> {
    results: &'a Results,
    chart: &'a Chart,
    rows: Vec<Row<'a>>,
    /// The lower edge of the last row.
    end: f64,
}

struct Row<'a> {
    work: &'a str,
    server: &'a str,
    /// The middle of the row.
    y: f64,
}

impl<'a> Plot<'a> {
    fn new(results: &'a Results, chart: &'a Chart) -> Option<Plot<'a>> {
        let mut rows = Vec::new();
        let mut y = TOP;
        for work in results.works().into_iter().filter(|work| Mode::of(work) == chart.mode) {
            for server in results.servers() {
                rows.push(Row { work, server, y: y + ROW / 2.0 });
                y += ROW;
            }
            y += GAP;
        }
        let has_figure = rows.iter().any(|row| results.median(row.work, row.server, chart.figures[0]).is_some());
        has_figure.then_some(Plot { results, chart, rows, end: y - GAP })
    }

    /// The picture has a background of its own, because an image cannot learn the colors of the page around it.
    fn svg(&self) -> String {
        let height = self.end + BOTTOM;
        let title = escaped(&self.results.load);
        let mut lines = vec![
            format!(
                "<svg xmlns='http://www.w3.org/2000/svg' width='{WIDTH}' height='{height}' viewBox='0 0 {WIDTH} {height}' \
                 font-family='sans-serif' font-size='11' fill='#222' role='img'><title>{title}</title>"
            ),
            format!("<rect width='{WIDTH}' height='{height}' rx='6' fill='#fafafa'/>"),
            text(10.0, 19.0, "font-size='13'", &self.results.load),
        ];
        for (at, row) in self.rows.iter().enumerate() {
            if at == 0 || self.rows[at - 1].work != row.work {
                lines.push(text(10.0, row.y + 4.0, "font-weight='bold'", row.work));
            }
            lines.push(text(PANELS[0] - 8.0, row.y + 4.0, "text-anchor='end'", row.server));
        }
        for (left, figure) in PANELS.into_iter().zip(self.chart.figures) {
            self.panel(left, figure, &mut lines);
        }
        lines.join("\n") + "\n</svg>\n"
    }

    fn panel(&self, left: f64, figure: Figure, lines: &mut Vec<String>) {
        let value = |row: &Row<'_>| self.results.median(row.work, row.server, figure);
        let values: Vec<f64> = self.rows.iter().filter_map(value).collect();
        let axis = if figure.is_latency() { Axis::logarithmic(&values) } else { Axis::linear(&values) };
        for tick in &axis.ticks {
            let x = left + axis.place(*tick);
            lines.push(format!("<path d='M{x:.1} {}V{}' stroke='#ddd'/>", TOP - 3.0, self.end + 3.0));
            lines.push(text(x, self.end + 15.0, "text-anchor='middle'", &(*tick as f32).to_string()));
        }
        let scale = if axis.is_logarithmic { ", log scale" } else { "" };
        let caption = format!("{} ({}{scale})", figure.column().caption, figure.column().unit);
        lines.push(text(left + AXIS / 2.0, self.end + 31.0, "text-anchor='middle'", &caption));
        for row in &self.rows {
            let Some(value) = value(row) else {
                lines.push(text(left + 6.0, row.y + 4.0, "", "not measured"));
                continue;
            };
            let length = axis.place(value);
            let color = self.color(row.server);
            // A logarithmic axis has no zero at which a bar could begin.
            lines.push(if axis.is_logarithmic {
                format!("<circle cx='{:.1}' cy='{}' r='4.5' fill='{color}'/>", left + length, row.y)
            } else {
                format!("<rect x='{left}' y='{}' width='{length:.1}' height='11' fill='{color}'/>", row.y - 5.5)
            });
            lines.push(text(left + length + 7.0, row.y + 4.0, "", &rounded(value)));
        }
    }

    fn color(&self, server: &str) -> &'static str {
        let is_ottla = |name: &&str| !name.starts_with(Kind::Kafka.name()) && *name != Kind::Floor.name();
        match self.results.servers().into_iter().rev().filter(is_ottla).position(|name| name == server) {
            Some(at) => OTTLA_COLORS[at % OTTLA_COLORS.len()],
            None if server == Kind::Floor.name() => FLOOR_COLOR,
            None => KAFKA_COLOR,
        }
    }
}

/// At least two round values, of which the first and the last enclose all values.
struct Axis {
    ticks: Vec<f64>,
    is_logarithmic: bool,
}

impl Axis {
    fn linear(values: &[f64]) -> Axis {
        let highest = values.iter().copied().fold(1e-3, f64::max);
        let power = 10_f64.powf((highest / 5.0).log10().floor());
        let steps = [1.0, 2.0, 5.0].map(|factor| factor * power);
        let step = steps.into_iter().find(|step| step * 5.0 >= highest).unwrap_or(10.0 * power);
        let ticks = (0..=(highest / step).ceil() as u32).map(|number| f64::from(number) * step).collect();
        Axis { ticks, is_logarithmic: false }
    }

    fn logarithmic(values: &[f64]) -> Axis {
        let powers = || values.iter().map(|value| value.max(1e-3).log10());
        let low = powers().reduce(f64::min).unwrap_or(0.0).floor() as i32;
        let high = powers().reduce(f64::max).unwrap_or(0.0).ceil() as i32;
        Axis { ticks: (low..=high.max(low + 1)).map(|power| 10_f64.powi(power)).collect(), is_logarithmic: true }
    }

    /// Returns the distance of `value` from the start of the axis.
    fn place(&self, value: f64) -> f64 {
        let scaled = |value: f64| if self.is_logarithmic { value.log10() } else { value };
        let first = scaled(self.ticks[0]);
        let last = scaled(self.ticks[self.ticks.len() - 1]);
        AXIS * ((scaled(value) - first) / (last - first)).max(0.0)
    }
}

fn text(x: f64, y: f64, attributes: &str, content: &str) -> String {
    format!("<text x='{x:.1}' y='{y}' {attributes}>{}</text>", escaped(content))
}

fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

#[cfg(test)]
mod tests {
    use super::{AXIS, Axis, CHARTS, Figure, Plot, Results};

    #[test]
    fn axes_have_round_ticks_around_all_values() {
        assert_eq!(Axis::linear(&[3.0, 61.0]).ticks, [0.0, 20.0, 40.0, 60.0, 80.0]);
        assert_eq!(Axis::linear(&[3.0, 61.0]).place(40.0), AXIS / 2.0);
        assert_eq!(Axis::logarithmic(&[2.0, 30.0]).ticks, [1.0, 10.0, 100.0]);
        assert_eq!(Axis::logarithmic(&[10.0]).ticks, [10.0, 100.0]);
    }

    #[test]
    fn plot_escapes_labels_and_marks_missing_figures() {
        let mut results = Results::new("load".to_owned());
        results.add("tls", "a<b", [(Figure::WriteCpu, 6.0)].into());
        let plots: Vec<String> = CHARTS.iter().filter_map(|chart| Some(Plot::new(&results, chart)?.svg())).collect();
        assert_eq!(plots.len(), 1);
        for part in [">a&lt;b<", ">6.00<", ">not measured<", "(s/GB)"] {
            assert!(plots[0].contains(part), "{part}");
        }
    }
}
