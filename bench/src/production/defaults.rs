//! What the real Java client and librdkafka cost three nodes with their default settings: keyed records at a steady rate.

use std::cell::RefCell;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use clap::ValueEnum;

use super::results::{Figure, Figures, Results};
use super::stage::{self, Trial, Work, positive};
use crate::cluster::TopicShape;
use crate::failure::{Result, said};
use crate::server::jvm::LineProgram;
use crate::server::layout;
use crate::server::process::output;

/// Bytes of each value.
const SIZE: usize = 1 << 10;

/// Arguments of `defaults`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// Rows of the table.
    #[arg(default_values = ["java", "librdkafka", "java-1000p"])]
    rows: Vec<Row>,
    /// Megabytes of records a second. The rows with 1,000 partitions and with ten groups get a quarter of it.
    #[arg(long, default_value_t = 20.0, value_parser = positive)]
    megabytes: f64,
    #[command(flatten)]
    stage: stage::Options,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Row {
    /// The Java client, 16 partitions and one group.
    Java,
    /// librdkafka, 16 partitions and one group. `cc` has to find its header and library (Debian's librdkafka-dev).
    Librdkafka,
    /// The Java client, 1,000 partitions and one group.
    #[value(name = "java-1000p")]
    JavaManyPartitions,
    /// The Java client, 16 partitions and ten groups.
    #[value(name = "java-10g")]
    JavaManyGroups,
}

struct DefaultClients {
    row: Row,
    partitions: i32,
    groups: u32,
    records_a_second: f64,
    /// It lives through all runs of the row, so that a JVM stays warm.
    program: RefCell<LineProgram>,
}

/// Measures the rows and prints the table.
pub(crate) fn run(options: &Options) -> Result<()> {
    let folder = crate::scratch_folder(None)?;
    let mut works = Vec::new();
    for &row in &options.rows {
        let (partitions, groups, share) = match row {
            Row::Java | Row::Librdkafka => (16, 1, 1.0),
            Row::JavaManyPartitions => (1000, 1, 0.25),
            Row::JavaManyGroups => (16, 10, 0.25),
        };
        let program = match row {
            Row::Librdkafka => librdkafka(folder.path())?,
            Row::Java | Row::JavaManyPartitions | Row::JavaManyGroups => LineProgram::java("broker", "java", "Steady")?,
        };
        let records_a_second = options.megabytes * share * 1e6 / SIZE as f64;
        works.push(DefaultClients { row, partitions, groups, records_a_second, program: program.into() });
    }
    let load =
        format!("Three replicas, clients with their defaults, keyed records of 1 KB, {} MB/s", options.megabytes);
    stage::run(&options.stage, &works, Results::new(load))
}

fn librdkafka(folder: &Path) -> Result<LineProgram> {
    let (source, program) = (layout::repository().join("bench/clients/librdkafka/steady.c"), folder.join("steady"));
    output(Command::new("cc").arg("-O2").arg(source).arg("-o").arg(&program).args(["-lrdkafka", "-lpthread"]))?;
    LineProgram::start(&mut Command::new(program))
}

impl DefaultClients {
    fn send(&self, words: &[&dyn ToString]) -> Result<String> {
        self.program.borrow_mut().run(&words.iter().map(|word| word.to_string()).collect::<Vec<_>>())
    }
}

impl Work for DefaultClients {
    /// Thirty seconds of it count for the latency.
    const DURATION: Duration = Duration::from_secs(34);
    const WARM_UP: Duration = Duration::from_secs(5);

    fn name(&self) -> String {
        self.row.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    fn has_tls(&self) -> bool {
        false
    }

    fn topic(&self, duration: Duration) -> TopicShape {
        TopicShape::rolling(self.partitions, self.records_a_second * SIZE as f64 * duration.as_secs_f64())
    }

    fn measure(&self, trial: &Trial<'_>) -> Result<Figures> {
        let address = trial.target.partitions[0].leader;
        self.send(&[&"join", &address, &trial.target.topic, &self.partitions, &self.groups])?;
        let count = (self.records_a_second * trial.duration.as_secs_f64()).ceil() as u64;
        let before = trial.cpu()?;
        let line = self.send(&[&"run", &self.records_a_second, &count, &SIZE])?;
        let cpu = trial.cpu()?.since(before).total();
        self.send(&[&"leave"])?;
        let numbers: Vec<f64> = line.split_whitespace().filter_map(|word| word.parse().ok()).collect();
        let Some((seconds, latencies)) = numbers.split_first() else {
            return Err(said(format_args!("a client has measured {line:?}")));
        };
        let megabytes = count as f64 * SIZE as f64 / 1e6;
        let mut figures = Figures::from([
            (Figure::Cpu, cpu.as_secs_f64() * 1e3 / megabytes),
            (Figure::WriteMegabytes, megabytes / seconds),
        ]);
        if trial.shows_latency(trial.duration) {
            let names = [Figure::AckP50, Figure::AckP99, Figure::EndToEndP50, Figure::EndToEndP99];
            figures.extend(names.into_iter().zip(latencies.iter().copied()));
        }
        Ok(figures)
    }
}
