//! What a gigabyte of records costs all nodes when it is written and when it is read: in plaintext, with TLS, with TLS and lz4.

use std::time::{Duration, Instant};

use clap::ValueEnum;
use ottla_wire::Codec;

use super::results::{Figure, Figures, Results, latencies};
use super::stage::{self, Trial, Work, positive, seconds};
use crate::cluster::TopicShape;
use crate::failure::{Result, said};
use crate::load::traffic::consumer::Reading;
use crate::load::traffic::producer::Run;
use crate::load::traffic::{Batches, Packing, Schedule, Target};

/// Bytes of each value.
const SIZE: usize = 1 << 10;
/// The segments of a row with `--percent` roll if Apache Kafka's highest rate is at least this many megabytes a second.
const SLOW_MEGABYTES: f64 = 100.0;
/// The default of `max.partition.fetch.bytes`.
const PARTITION_FETCH_BYTES: i32 = 1 << 20;

/// Arguments of `replicated`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// Rows of the table.
    #[arg(default_values = ["plaintext", "tls", "tls-lz4"])]
    rows: Vec<Row>,
    /// Kilobytes of a batch before compression.
    #[arg(long, default_value_t = 128, value_parser = clap::value_parser!(u16).range(1..=1024))]
    batch_kilobytes: u16,
    /// Megabytes of records a second; without it the producer writes as fast as it can.
    #[arg(long, value_parser = positive)]
    megabytes: Option<f64>,
    /// Repeats each row at these percentages of the highest rate that Apache Kafka has reached at the end of its warm-up.
    #[arg(long, value_delimiter = ',', conflicts_with = "megabytes", value_parser = clap::value_parser!(u8).range(1..=100))]
    percent: Vec<u8>,
    /// Partitions, each with three replicas.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(i32).range(1..))]
    partitions: i32,
    /// The topic is read again and again until so many seconds have passed.
    #[arg(long, default_value = "1.5", value_parser = seconds)]
    read_seconds: Duration,
    #[command(flatten)]
    stage: stage::Options,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Row {
    /// Neither TLS nor compression.
    Plaintext,
    /// TLS for clients and between nodes.
    Tls,
    /// TLS, and batches that lz4 compresses to half.
    TlsLz4,
}

impl Row {
    fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }
}

/// Measures the rows and prints the table.
pub(crate) fn run(options: &Options) -> Result<()> {
    let mut works = Vec::new();
    for &row in &options.rows {
        let codec = if row == Row::TlsLz4 { Codec::Lz4 } else { Codec::None };
        for percent in std::iter::once(None).chain(options.percent.iter().copied().map(Some)) {
            let batches = Batches::new(SIZE, usize::from(options.batch_kilobytes) << 10, codec)?;
            works.push(Replicated { row, percent, batches, options });
        }
    }
    let rate = options.megabytes.map_or_else(|| "the highest rate".to_owned(), |rate| format!("{rate} MB/s"));
    let load = format!("Three replicas, records of 1 KB in batches of {} KB, {rate}", options.batch_kilobytes);
    stage::run(&options.stage, &works, Results::new(load)).map(drop)
}

struct Replicated<'a> {
    row: Row,
    /// The share of Apache Kafka's highest rate in this row.
    percent: Option<u8>,
    batches: Batches,
    options: &'a Options,
}

impl Work for Replicated<'_> {
    const DURATION: Duration = Duration::from_secs(5);

    fn name(&self) -> String {
        self.percent.map_or_else(|| self.row.name(), |percent| format!("{}-{percent}%", self.row.name()))
    }

    fn has_tls(&self) -> bool {
        self.row != Row::Plaintext
    }

    fn is_repetition(&self) -> bool {
        self.percent.is_some()
    }

    fn topic(&self, duration: Duration) -> TopicShape {
        match self.options.megabytes.or(self.percent.map(|percent| SLOW_MEGABYTES * f64::from(percent) / 100.0)) {
            Some(megabytes) => TopicShape::rolling(self.options.partitions, megabytes * 1e6 * duration.as_secs_f64()),
            None => TopicShape::usual(self.options.partitions),
        }
    }

    fn measure(&self, trial: &Trial<'_>) -> Result<Figures> {
        let rate = self.megabytes(trial)?.map(|megabytes| megabytes * 1e6 / SIZE as f64);
        let schedule = Schedule { rate, ..trial.schedule(&self.batches, Packing::Full) };
        let before = trial.cpu()?;
        let run = Run::new(&trial.target, &self.batches, schedule);
        let tally = run.produce()?;
        let cpu = trial.cpu()?.since(before);
        let gigabytes = tally.records as f64 * SIZE as f64 / 1e9;
        let mut figures = Figures::from([
            (Figure::WriteCpu, cpu.total().as_secs_f64() / gigabytes),
            (Figure::WriteUser, cpu.user.as_secs_f64() / gigabytes),
            (Figure::WriteSystem, cpu.system.as_secs_f64() / gigabytes),
            (Figure::WriteMegabytes, gigabytes * 1e3 / tally.elapsed.as_secs_f64()),
        ]);
        if trial.shows_latency(tally.elapsed) {
            figures.extend(latencies(&tally.latency, [Figure::AckP50, Figure::AckP99]));
        }
        figures.extend(self.read(trial, &run.target_afterwards())?);
        Ok(figures)
    }
}

impl Replicated<'_> {
    /// Returns the offered rate, or None for the highest one.
    fn megabytes(&self, trial: &Trial<'_>) -> Result<Option<f64>> {
        let Some(percent) = self.percent else { return Ok(self.options.megabytes) };
        let highest = trial.peer.get(&self.row.name()).and_then(|peer| peer.get(&Figure::WriteMegabytes));
        let highest = highest.ok_or_else(|| said("--percent needs kafka in --servers, and a warm-up"))?;
        Ok(Some(highest * f64::from(percent) / 100.0))
    }

    /// Reads the whole topic from the page cache, at least once.
    fn read(&self, trial: &Trial<'_>, target: &Target) -> Result<Figures> {
        let reading = Reading { target, partition_bytes_max: PARTITION_FETCH_BYTES, live: None };
        let before = trial.cpu()?;
        let start = Instant::now();
        let mut records = reading.consume()?.records;
        while start.elapsed() < self.options.read_seconds {
            records += reading.consume()?.records;
        }
        let elapsed = start.elapsed();
        let cpu = trial.cpu()?.since(before);
        let gigabytes = records as f64 * SIZE as f64 / 1e9;
        Ok(Figures::from([
            (Figure::ReadCpu, cpu.total().as_secs_f64() / gigabytes),
            (Figure::ReadUser, cpu.user.as_secs_f64() / gigabytes),
            (Figure::ReadSystem, cpu.system.as_secs_f64() / gigabytes),
            (Figure::ReadMegabytes, gigabytes * 1e3 / elapsed.as_secs_f64()),
        ]))
    }
}
