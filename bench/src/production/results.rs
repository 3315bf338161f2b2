//! The figures of all runs, as a table of medians and as JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::compare::report::median;
use crate::failure::{Doing, Result, said};
use crate::load::Histogram;
use crate::server::Kind;

/// Something that is measured.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Figure {
    /// CPU of the nodes' own threads in each second.
    Busy,
    Idle,
    WriteCpu,
    WriteUser,
    WriteSystem,
    /// CPU of writing and reading at once.
    Cpu,
    WriteMegabytes,
    Records,
    AckP50,
    AckP99,
    EndToEndP50,
    EndToEndP99,
    ReadCpu,
    ReadUser,
    ReadSystem,
    ReadMegabytes,
}

/// How a figure is shown.
pub(super) struct Column {
    heading: &'static str,
    /// The text below its axis in a plot.
    pub(super) caption: &'static str,
    pub(super) unit: &'static str,
}

impl Figure {
    pub(super) fn column(self) -> Column {
        let [heading, unit, caption] = match self {
            Figure::Busy => ["busy", "ms/s", "CPU of the node processes"],
            Figure::Idle => ["idle", "%", "idle share of the machine"],
            Figure::WriteCpu => ["write CPU", "s/GB", "CPU of all nodes to write"],
            Figure::ReadCpu => ["read CPU", "s/GB", "CPU of all nodes to read"],
            Figure::Cpu => ["CPU", "s/GB", "CPU of all nodes"],
            Figure::WriteUser | Figure::ReadUser => ["user", "s/GB", "user time"],
            Figure::WriteSystem | Figure::ReadSystem => ["system", "s/GB", "system time"],
            Figure::WriteMegabytes => ["write", "MB/s", "rate of writing"],
            Figure::ReadMegabytes => ["read", "MB/s", "rate of reading"],
            Figure::Records => ["records", "1000/s", "records written"],
            Figure::AckP50 => ["ack p50", "ms", "acknowledgement, p50"],
            Figure::AckP99 => ["ack p99", "ms", "acknowledgement, p99"],
            Figure::EndToEndP50 => ["e2e p50", "ms", "end to end, p50"],
            Figure::EndToEndP99 => ["e2e p99", "ms", "end to end, p99"],
        };
        Column { heading, caption, unit }
    }

    pub(super) fn is_latency(self) -> bool {
        [Figure::AckP50, Figure::AckP99, Figure::EndToEndP50, Figure::EndToEndP99].contains(&self)
    }

    /// Returns whether it is the whole CPU of a part of a run.
    pub(super) fn is_cpu(self) -> bool {
        [Figure::Busy, Figure::WriteCpu, Figure::ReadCpu, Figure::Cpu].contains(&self)
    }
}

/// The figures of one run.
pub(super) type Figures = BTreeMap<Figure, f64>;

/// Returns the median and the 99th percentile as these two figures, or nothing if no latency was measured.
pub(super) fn latencies(histogram: &Histogram, figures: [Figure; 2]) -> Figures {
    let milliseconds = [0.5, 0.99].map(|share| histogram.quantile(share).as_secs_f64() * 1e3);
    if histogram.is_empty() { Figures::new() } else { figures.into_iter().zip(milliseconds).collect() }
}

/// Returns the figures of CPU, rate and p99 in one line.
pub(super) fn summary(figures: &Figures) -> String {
    let shown = figures.iter().filter(|(figure, _)| {
        figure.is_cpu() || [Figure::Idle, Figure::WriteMegabytes, Figure::AckP99].contains(figure)
    });
    let part = |(figure, value): (&Figure, &f64)| {
        let Column { heading, unit, .. } = figure.column();
        format!("{heading} {} {unit}", rounded(*value))
    };
    shown.map(part).collect::<Vec<_>>().join(", ")
}

/// All runs of a command.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Results {
    /// The load in words.
    pub(super) load: String,
    runs: Vec<Run>,
    /// The works in which a JVM was measured before its costs had settled.
    #[serde(default)]
    pub(super) unsettled: BTreeSet<String>,
}

/// One work on one server.
#[derive(Debug, Serialize, Deserialize)]
struct Run {
    work: String,
    server: String,
    #[serde(flatten)]
    figures: Figures,
}

impl Results {
    pub(super) fn new(load: String) -> Results {
        Results { load, runs: Vec::new(), unsettled: BTreeSet::new() }
    }

    pub(super) fn add(&mut self, work: &str, server: &str, figures: Figures) {
        self.runs.push(Run { work: work.to_owned(), server: server.to_owned(), figures });
    }

    pub(super) fn read(path: &Path) -> Result<Results> {
        let text = std::fs::read_to_string(path).doing(&format!("read {}", path.display()))?;
        serde_json::from_str(&text).map_err(|error| {
            said(format_args!("{} has no results of `replicated` or `openmessaging`: {error}", path.display()))
        })
    }

    pub(super) fn write(&self, path: &Path) -> Result<()> {
        let text = serde_json::to_string_pretty(self).map_err(said)?;
        std::fs::write(path, text + "\n").doing(&format!("write {}", path.display()))
    }

    /// Returns the works in the order of their first runs.
    pub(super) fn works(&self) -> Vec<&str> {
        distinct(self.runs.iter().map(|run| run.work.as_str()))
    }

    /// Returns the servers in the order of their first runs.
    pub(super) fn servers(&self) -> Vec<&str> {
        distinct(self.runs.iter().map(|run| run.server.as_str()))
    }

    /// Returns the median over the rounds, if the figure was measured.
    pub(super) fn median(&self, work: &str, server: &str, figure: Figure) -> Option<f64> {
        let runs = self.runs.iter().filter(|run| run.work == work && run.server == server);
        let values: Vec<f64> = runs.filter_map(|run| run.figures.get(&figure).copied()).collect();
        (!values.is_empty()).then(|| median(values))
    }

    /// Returns a table of the medians. Each figure of CPU has a ratio beside it.
    pub(super) fn text(&self) -> String {
        let mut figures = distinct(self.runs.iter().flat_map(|run| run.figures.keys().copied()));
        figures.sort_unstable();
        let mut lines = vec![vec!["work".to_owned(), "server".to_owned()], vec![String::new(); 2]];
        for figure in &figures {
            lines[0].push(figure.column().heading.to_owned());
            lines[1].push(figure.column().unit.to_owned());
            if figure.is_cpu() {
                lines[0].push("ratio".to_owned());
                lines[1].push(format!("to {}", self.base()));
            }
        }
        for work in self.works() {
            lines.extend(self.servers().into_iter().map(|server| self.line(work, server, &figures)));
        }
        format!("\n{}\n{}", self.load, aligned(&lines))
    }

    /// Returns the server that ratios refer to: the floor, or else the first one.
    fn base(&self) -> &str {
        self.servers().into_iter().min_by_key(|server| *server != Kind::Floor.name()).unwrap_or_default()
    }

    fn line(&self, work: &str, server: &str, figures: &[Figure]) -> Vec<String> {
        let cell = |value: Option<f64>| value.filter(|value| value.is_finite()).map_or_else(|| "-".to_owned(), rounded);
        let mut cells = vec![work.to_owned(), server.to_owned()];
        for &figure in figures {
            let value = self.median(work, server, figure);
            cells.push(cell(value));
            if figure.is_cpu() {
                let base = self.median(work, self.base(), figure);
                cells.push(cell(value.zip(base).map(|(value, base)| value / base)));
            }
        }
        cells
    }
}

/// Returns the value with two decimals below 10, one below 100, and none above.
pub(super) fn rounded(value: f64) -> String {
    let decimals = usize::from(value < 9.995) + usize::from(value < 99.95);
    format!("{value:.decimals$}")
}

fn distinct<T: PartialEq>(all: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = Vec::new();
    for each in all {
        if !seen.contains(&each) {
            seen.push(each);
        }
    }
    seen
}

/// Aligns the two columns of names to the left and the others to the right.
fn aligned(lines: &[Vec<String>]) -> String {
    let mut out = String::new();
    for line in lines {
        for (at, cell) in line.iter().enumerate() {
            let width = lines.iter().map(|line| line[at].chars().count()).max().unwrap_or(0);
            // Writing to a string cannot fail.
            let _ = if at < 2 { write!(out, "{cell:<width$} ") } else { write!(out, "  {cell:>width$}") };
        }
        out.push('\n');
    }
    out
}

#[cfg(test)]
mod tests {
    use super::{Figure, Results};

    fn results() -> Results {
        let mut results = Results::new("load".to_owned());
        for (server, cpu) in [("new", 9.0), ("floor", 2.0), ("new", 5.0), ("new", 4.0)] {
            results.add("tls", server, [(Figure::WriteCpu, cpu)].into());
        }
        results.add("plain", "new", [(Figure::WriteCpu, 123.4)].into());
        results
    }

    #[test]
    fn table_has_medians_and_ratios_and_marks_what_is_unknown() {
        let text = results().text();
        let lines: Vec<String> =
            text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        assert_eq!(lines[4..], ["tls new 5.00 2.50", "tls floor 2.00 1.00", "plain new 123 -", "plain floor - -"]);
    }

    #[test]
    fn json_is_read_back() {
        let read: Results = serde_json::from_str(&serde_json::to_string(&results()).unwrap()).unwrap();
        assert_eq!(read.text(), results().text());
    }
}
