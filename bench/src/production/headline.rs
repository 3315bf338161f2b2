//! The README's figures for CPU, latency, start and memory, as one table for a report.

use std::process::Command;

use super::defaults;
use super::loads::{self, OfferedRate};
use super::results::{Figure, Results, rounded};
use super::stage::{self, positive};
use crate::failure::{Doing, Result};
use crate::proof::startup::{self, StartFigures};
use crate::server::process::{bytes_of, output};
use crate::server::{Kind, jvm, layout};

/// Arguments of `headline`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct HeadlineOptions {
    /// Megabytes of records a second in the rows java and librdkafka.
    #[arg(long, default_value_t = 0.25, value_parser = positive)]
    megabytes: f64,
    #[command(flatten)]
    stage: stage::Options,
}

pub(crate) fn run(HeadlineOptions { megabytes, stage }: HeadlineOptions) -> Result<()> {
    let options = defaults::Options { rows: loads::HEADLINE.into(), megabytes, stage: stage.without_floor() };
    let starts = options.stage.of_starts()?;
    let conditions = conditions(&starts.servers)?;
    let results = defaults::measure_rows(&options)?;
    let starts = startup::run(&starts)?;
    print!("\n{}", report_table(&conditions, &results, &starts));
    Ok(())
}

/// Returns the command, the programs and the machine in words.
fn conditions(servers: &[Kind]) -> Result<String> {
    let read = |path: &str| std::fs::read_to_string(path).doing(&format!("read {path}"));
    let processors = read("/proc/cpuinfo")?;
    // The kernel names no model on arm64.
    let model = processors.lines().find_map(|line| line.strip_prefix("model name")?.split_once(':'));
    let model = model.map_or(std::env::consts::ARCH, |(_, model)| model.trim());
    let cores = std::thread::available_parallelism().doing("count the cores")?;
    let gigabytes =
        bytes_of(&read("/proc/meminfo")?, "MemTotal:").map_or("?".to_owned(), |it| rounded(it as f64 / 1e9));
    Ok(format!(
        "`ottla-bench {}` with {}, on {cores} cores of {model}, {gigabytes} GB, Linux {}",
        Vec::from_iter(std::env::args().skip(1)).join(" "),
        versions(servers)?,
        read("/proc/sys/kernel/osrelease")?.trim(),
    ))
}

fn versions(servers: &[Kind]) -> Result<String> {
    let mut versions = output(Command::new(layout::ottla_binary()?).arg("--version"))?.trim().to_owned();
    // A source archive has no commits.
    let describe = ["describe", "--always", "--dirty"];
    if let Ok(commit) = output(Command::new("git").current_dir(layout::repository()).args(describe)) {
        versions += &format!(" (checkout {})", commit.trim());
    }
    if servers.contains(&Kind::Kafka) {
        let kafka = output(jvm::command(&jvm::words("broker", None)?)?.args(["kafka.Kafka", "--version"]))?;
        versions += &format!(" and Apache Kafka {}", kafka.lines().last().unwrap_or("?"));
    }
    Ok(versions)
}

/// Returns a table in Markdown with a column for each server. A figure that no server has measured gets no row.
fn report_table(conditions: &str, results: &Results, starts: &[StartFigures]) -> String {
    let servers = Vec::from_iter(starts.iter().map(|start| start.server.name()));
    let mut table = format!("| {conditions} | {} |\n|---|{}\n", servers.join(" | "), "---:|".repeat(servers.len()));
    let mut row = |name: &str, value: &dyn Fn(&StartFigures) -> Option<f64>| {
        if starts.iter().any(|start| value(start).is_some()) {
            let cells = Vec::from_iter(starts.iter().map(|start| value(start).map_or("-".to_owned(), rounded)));
            table += &format!("| {name} | {} |\n", cells.join(" | "));
        }
    };
    for load in loads::HEADLINE {
        let warning = if results.unsettled.contains(load.name) { " (Kafka had not settled)" } else { "" };
        let cost = match load.rate {
            OfferedRate::Highest => (Figure::WriteMegabytes, "MB/s"),
            OfferedRate::Share(_) | OfferedRate::Records(_) => (Figure::Busy, "CPU of three nodes, ms/s"),
        };
        for (figure, unit) in [cost, (Figure::AckP99, "p99 of the acknowledgement, ms")] {
            let median = |start: &StartFigures| results.median(load.name, start.server.name(), figure);
            row(&format!("{}{warning}: {unit}", load.name), &median);
        }
    }
    row("start to first acknowledgement, with the format, ms", &|it| Some(it.with_format.as_secs_f64() * 1e3));
    row("start after a clean stop, ms", &|it| Some(it.after_stop.as_secs_f64() * 1e3));
    row("start after kill -9, ms", &|it| Some(it.after_kill.as_secs_f64() * 1e3));
    row("resident memory of an idle node, MB", &|it| Some(it.idle_megabytes));
    table
}

#[cfg(test)]
mod tests {
    use super::{Figure, Results, StartFigures, report_table};
    use crate::server::Kind;
    use std::time::Duration;

    #[test]
    fn table_has_only_measured_rows_and_marks_a_cold_peer() {
        let mut results = Results::new(String::new());
        results.add("java", "ottla", [(Figure::Busy, 136.0), (Figure::AckP99, 7.6)].into());
        results.add("java", "kafka", [(Figure::Busy, 694.0)].into());
        results.add("highest-rate", "kafka", [(Figure::WriteMegabytes, 77.0)].into());
        results.unsettled.insert("highest-rate".to_owned());
        let starts = [(Kind::Ottla, 42), (Kind::Kafka, 8_300)].map(|(server, ms)| {
            let time = Duration::from_millis(ms);
            StartFigures { server, with_format: time, after_stop: time, after_kill: time, idle_megabytes: 26.0 }
        });

        let table = report_table("here", &results, &starts);

        let expected = [
            "| here | ottla | kafka |",
            "|---|---:|---:|",
            "| java: CPU of three nodes, ms/s | 136 | 694 |",
            "| java: p99 of the acknowledgement, ms | 7.60 | - |",
            "| highest-rate (Kafka had not settled): MB/s | - | 77.0 |",
            "| start to first acknowledgement, with the format, ms | 42.0 | 8300 |",
        ];
        assert_eq!(Vec::from_iter(table.lines().take(6)), expected);
    }
}
