//! The workloads of the OpenMessaging Benchmark that have one topic, one producer and one consumer.
//!
//! The README names the benchmark's file for each workload, and what is scaled down.

use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use ottla_wire::Codec;
use rustix::fs::Advice;

use super::results::{Figure, Figures, Results, latencies};
use super::stage::{self, Trial, Work, positive};
use crate::cluster::TopicShape;
use crate::failure::{Doing, Result, said};
use crate::load::traffic::consumer::Reading;
use crate::load::traffic::producer::Run;
use crate::load::traffic::{Batches, Packing, Schedule, Tally, Target};

/// `linger.ms` and `max.partition.fetch.bytes` of the benchmark's drivers for Kafka.
const LINGER: Duration = Duration::from_millis(1);
const PARTITION_FETCH_BYTES: i32 = 10 << 20;
/// `batch.size` of the drivers `kafka-latency` and `kafka-throughput`.
const LATENCY_BATCH: usize = 128 << 10;
const THROUGHPUT_BATCH: usize = 1 << 20;
/// The share of Apache Kafka's highest rate that all servers get in a busy workload.
const BUSY_SHARE: f64 = 0.8;
/// The rate that sizes the segments of a workload whose own rate is not known beforehand.
const HIGH_BYTES_A_SECOND: f64 = 100e6;

/// Arguments of `openmessaging`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// Runs the workloads whose names contain one of these words, such as fixed, max-rate, busy, backlog, 16p or 100b; all without one.
    words: Vec<String>,
    /// Records a second of the workloads with a fixed rate, and beside the backlog. Without a warm-up of Apache Kafka, also of the busy ones.
    #[arg(long, default_value_t = 50_000.0, value_parser = positive)]
    rate: f64,
    #[command(flatten)]
    stage: stage::Options,
}

/// How the producer and the consumer of a workload proceed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Mode {
    /// The producer keeps a rate, and the consumer follows it.
    Fixed,
    /// The producer writes as fast as it can, and the consumer follows it.
    MaxRate,
    /// The producer keeps a rate near the highest one of Apache Kafka, and the consumer follows it.
    Busy,
    /// The producer keeps a rate while the consumer reads a backlog from the disk.
    Backlog,
}

impl Mode {
    /// Returns the mode of the workload with this name, or none if the name is that of another work.
    pub(super) fn of(work: &str) -> Option<Mode> {
        WORKLOADS.into_iter().map(|(mode, ..)| mode).find(|mode| work.starts_with(mode.name()))
    }

    /// Returns the word that the names of its workloads begin with.
    fn name(self) -> &'static str {
        match self {
            Mode::Fixed => "fixed",
            Mode::MaxRate => "max-rate",
            Mode::Busy => "busy",
            Mode::Backlog => "backlog",
        }
    }
}

/// The mode, the partitions and the bytes of a value of each workload.
const WORKLOADS: [(Mode, i32, usize); 14] = [
    (Mode::Fixed, 1, 100),
    (Mode::Fixed, 16, 100),
    (Mode::Fixed, 1, 1024),
    (Mode::Fixed, 16, 1024),
    (Mode::Fixed, 100, 1024),
    (Mode::MaxRate, 1, 100),
    (Mode::MaxRate, 16, 100),
    (Mode::MaxRate, 100, 100),
    (Mode::MaxRate, 1, 1024),
    (Mode::MaxRate, 16, 1024),
    (Mode::MaxRate, 100, 1024),
    (Mode::Busy, 16, 1024),
    (Mode::Busy, 100, 1024),
    (Mode::Backlog, 16, 1024),
];

/// Measures the workloads and prints the table.
pub(crate) fn run(options: &Options) -> Result<()> {
    let mut works = Vec::new();
    for (mode, partitions, size) in WORKLOADS {
        let batch_size = if mode == Mode::Fixed { LATENCY_BATCH } else { THROUGHPUT_BATCH };
        let batches = Batches::new(size, batch_size, Codec::None)?;
        works.push(Workload { mode, partitions, size, rate: options.rate, batches });
    }
    let names: Vec<String> = works.iter().map(Workload::name).collect();
    if let Some(word) = options.words.iter().find(|word| !names.iter().any(|name| name.contains(*word))) {
        return Err(said(format_args!("no workload has \"{word}\" in its name; there are {}", names.join(" "))));
    }
    let is_asked = |name: &String| options.words.is_empty() || options.words.iter().any(|word| name.contains(word));
    // A busy workload takes its rate from the one with the highest rate.
    let sets_rate = |work: &Workload| {
        let busy = work.name_as(Mode::Busy);
        work.mode == Mode::MaxRate && names.contains(&busy) && is_asked(&busy)
    };
    works.retain(|work| is_asked(&work.name()) || sets_rate(work));
    let load = format!(
        "OpenMessaging with three replicas; fixed and backlog workloads have {} records a second",
        options.rate
    );
    stage::run(&options.stage, &works, Results::new(load)).map(drop)
}

struct Workload {
    mode: Mode,
    partitions: i32,
    size: usize,
    rate: f64,
    batches: Batches,
}

impl Work for Workload {
    /// Thirty seconds of it count.
    const DURATION: Duration = Duration::from_secs(34);

    fn name(&self) -> String {
        self.name_as(self.mode)
    }

    fn has_tls(&self) -> bool {
        false
    }

    fn topic(&self, duration: Duration) -> TopicShape {
        let bytes_a_second = match self.mode {
            Mode::Fixed | Mode::Backlog => self.rate * self.size as f64,
            Mode::MaxRate | Mode::Busy => HIGH_BYTES_A_SECOND,
        };
        TopicShape::rolling(self.partitions, bytes_a_second * duration.as_secs_f64())
    }

    fn measure(&self, trial: &Trial<'_>) -> Result<Figures> {
        let schedule = trial.schedule(&self.batches, Packing::Linger(LINGER));
        match self.mode {
            Mode::Fixed => self.follow(trial, Schedule { rate: Some(self.rate), ..schedule }),
            Mode::MaxRate => self.follow(trial, schedule),
            Mode::Busy => {
                let highest = trial.peer.get(&self.name_as(Mode::MaxRate)).and_then(|peer| peer.get(&Figure::Records));
                let rate = highest.map_or(self.rate, |thousands| thousands * 1e3 * BUSY_SHARE);
                self.follow(trial, Schedule { rate: Some(rate), ..schedule })
            }
            Mode::Backlog => self.catch_up(trial, schedule),
        }
    }
}

/// What the producer and the consumer of a run have done.
struct Traffic {
    written: Tally,
    read: Tally,
    afterwards: Target,
}

impl Workload {
    fn name_as(&self, mode: Mode) -> String {
        let size = if self.size < 1024 { format!("{}b", self.size) } else { format!("{}kb", self.size / 1024) };
        format!("{}-{}p-{size}", mode.name(), self.partitions)
    }

    fn follow(&self, trial: &Trial<'_>, schedule: Schedule) -> Result<Figures> {
        let before = trial.cpu()?;
        let Traffic { written, read, .. } = self.write_and_read(&trial.target, schedule)?;
        let mut figures = self.producer_figures(trial, &written, trial.cpu()?.since(before).total());
        if trial.shows_latency(written.elapsed) {
            figures.extend(latencies(&read.latency, [Figure::EndToEndP50, Figure::EndToEndP99]));
        }
        Ok(figures)
    }

    /// Writes the records of one run as a backlog. The producer then keeps its rate, while the consumer reads the whole
    /// topic from the disk again and again.
    fn catch_up(&self, trial: &Trial<'_>, schedule: Schedule) -> Result<Figures> {
        let records_max = ((self.rate * trial.duration.as_secs_f64()) as u64).min(schedule.records_max / 2);
        let unhurried = Schedule { duration: Duration::MAX, warm_up: 0.0, ..schedule };
        let run = Run::new(&trial.target, &self.batches, Schedule { records_max, packing: Packing::Full, ..unhurried });
        let backlog = run.produce()?.records;
        let mut all =
            Traffic { written: Tally::default(), read: Tally::default(), afterwards: run.target_afterwards() };
        let before = trial.cpu()?;
        while all.written.elapsed < trial.duration && backlog + all.written.records < schedule.records_max {
            drop_from_cache(&trial.cluster.segments())?;
            let stored = backlog + all.written.records;
            let live = Schedule { rate: Some(self.rate), records_max: schedule.records_max - stored, ..unhurried };
            let pass = self.write_and_read(&all.afterwards, live)?;
            all.written.append(&Tally { elapsed: pass.written.elapsed.max(pass.read.elapsed), ..pass.written });
            all.read.append(&Tally { records: stored, ..pass.read });
            all.afterwards = pass.afterwards;
        }
        let mut figures = self.producer_figures(trial, &all.written, trial.cpu()?.since(before).total());
        figures.insert(Figure::ReadMegabytes, self.megabytes(all.read.records) / all.read.elapsed.as_secs_f64());
        Ok(figures)
    }

    fn write_and_read(&self, target: &Target, schedule: Schedule) -> Result<Traffic> {
        let run = Run::new(target, &self.batches, schedule);
        let reading = Reading { target, partition_bytes_max: PARTITION_FETCH_BYTES, live: Some(&run) };
        std::thread::scope(|scope| {
            let consumer = scope.spawn(|| reading.consume());
            let written = run.produce()?;
            let read = consumer.join().map_err(|_| said("the consumer panicked"))??;
            Ok(Traffic { written, read, afterwards: run.target_afterwards() })
        })
    }

    fn producer_figures(&self, trial: &Trial<'_>, written: &Tally, cpu: Duration) -> Figures {
        let mut figures = Figures::new();
        if trial.shows_latency(written.elapsed) {
            figures.extend(latencies(&written.latency, [Figure::AckP50, Figure::AckP99]));
        }
        if written.records > 0 {
            figures.insert(Figure::Cpu, cpu.as_secs_f64() * 1e3 / self.megabytes(written.records));
            let seconds = written.elapsed.as_secs_f64();
            figures.insert(Figure::WriteMegabytes, self.megabytes(written.records) / seconds);
            figures.insert(Figure::Records, written.records as f64 / 1e3 / seconds);
        }
        figures
    }

    fn megabytes(&self, records: u64) -> f64 {
        records as f64 * self.size as f64 / 1e6
    }
}

/// All files are synced first, so that their pages are freed together and just before they are needed again.
fn drop_from_cache(segments: &[PathBuf]) -> Result<()> {
    let files = segments.iter().map(File::open).collect::<std::io::Result<Vec<_>>>().doing("open a segment")?;
    if files.is_empty() {
        return Err(said("the segments of the backlog are not in the folders of the nodes"));
    }
    files.iter().try_for_each(File::sync_data).doing("sync a segment")?;
    let dropped = files.iter().try_for_each(|file| rustix::fs::fadvise(file, 0, None, Advice::DontNeed));
    dropped.doing("drop a segment from the page cache")
}
