//! What the real Java client and librdkafka cost three nodes.

use std::cell::RefCell;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use super::loads::{self, ClientLoad, OfferedRate};
use super::results::{Figure, Figures, Results};
use super::stage::{self, Trial, Work, positive};
use crate::cluster::TopicShape;
use crate::failure::{Result, said};
use crate::server::busy::BusySample;
use crate::server::jvm::LineProgram;
use crate::server::layout;
use crate::server::process::output;

/// Bytes of each value.
const SIZE: usize = 1 << 10;
/// The segments of a run at the highest rate roll if it reaches so many records a second.
const HIGHEST_RECORDS: f64 = 50_000.0;
/// The page cache takes a shorter run at the highest rate without waiting for the disk.
const HIGHEST_DURATION: Duration = Duration::from_secs(60);

/// Arguments of `defaults`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// Rows of the table. bench/README.md lists them.
    #[arg(default_values = ["java", "librdkafka", "java-1000p"], value_parser = loads::named)]
    pub(super) rows: Vec<ClientLoad>,
    /// Megabytes of records a second in the rows java and librdkafka. java-1000p and java-10g get a quarter of it.
    #[arg(long, default_value_t = 20.0, value_parser = positive)]
    pub(super) megabytes: f64,
    #[command(flatten)]
    pub(super) stage: stage::Options,
}

struct RealClients<'a> {
    load: ClientLoad,
    records_a_second: f64,
    /// It lives through all runs of all rows, so that a JVM stays warm.
    program: &'a RefCell<LineProgram>,
}

/// Measures the rows and prints the table.
pub(crate) fn run(options: &Options) -> Result<()> {
    measure_rows(options).map(drop)
}

pub(super) fn measure_rows(options: &Options) -> Result<Results> {
    let folder = crate::scratch_folder(None)?;
    let needs = |is_librdkafka| options.rows.iter().any(|load| load.is_librdkafka == is_librdkafka);
    let java = needs(false).then(|| LineProgram::java("broker", "java", "Steady")).transpose()?.map(RefCell::new);
    let librdkafka = needs(true).then(|| librdkafka(folder.path())).transpose()?.map(RefCell::new);
    let work = |&load: &ClientLoad| {
        let records_a_second = match load.rate {
            OfferedRate::Share(share) => options.megabytes * share * 1e6 / SIZE as f64,
            OfferedRate::Records(records) => records,
            OfferedRate::Highest => HIGHEST_RECORDS,
        };
        Some(RealClients {
            load,
            records_a_second,
            program: if load.is_librdkafka { &librdkafka } else { &java }.as_ref()?,
        })
    };
    let results = Results::new("Three nodes, three replicas, real clients, keyed records of 1 KB".to_owned());
    stage::run(&options.stage.clone().without_floor(), &Vec::from_iter(options.rows.iter().filter_map(work)), results)
}

fn librdkafka(folder: &Path) -> Result<LineProgram> {
    let (source, program) = (layout::repository().join("bench/clients/librdkafka/steady.c"), folder.join("steady"));
    output(
        Command::new("cc")
            .args(["-std=gnu23", "-O2"])
            .arg(source)
            .arg("-o")
            .arg(&program)
            .args(["-lrdkafka", "-lpthread"]),
    )?;
    LineProgram::start(&mut Command::new(program))
}

impl RealClients<'_> {
    fn send(&self, words: &[&dyn ToString], more: Vec<String>) -> Result<String> {
        self.program.borrow_mut().run(&Vec::from_iter(words.iter().map(|word| word.to_string()).chain(more)))
    }

    fn join(&self, trial: &Trial<'_>) -> Result<String> {
        let ClientLoad { partitions, groups, has_tls, codec, options, .. } = self.load;
        let mut pairs: Vec<String> = options.iter().map(ToString::to_string).collect();
        for setting in trial.cluster.client_settings(has_tls) {
            pairs.extend([format!("producer.{setting}"), format!("consumer.{setting}")]);
        }
        if let Some(codec) = codec {
            let settings = [&format!("compression.type={codec}"), "linger.ms=100", "batch.size=262144"];
            pairs.extend(settings.map(|setting| format!("producer.{setting}")));
        }
        self.send(&[&"join", &trial.cluster.client_address(has_tls), &trial.target.topic, &partitions, &groups], pairs)
    }

    /// Returns the number of records, the seconds, and the latencies.
    fn write_steadily(&self, duration: Duration) -> Result<Vec<f64>> {
        let count = (self.records_a_second * duration.as_secs_f64()).ceil();
        let line = self.send(&[&"run", &self.records_a_second, &count, &SIZE], Vec::new())?;
        if count == 0.0 {
            std::thread::sleep(duration);
        }
        Ok(std::iter::once(count).chain(numbers(&line)).collect())
    }

    /// Returns the same for the highest rate.
    fn flood(&self, duration: Duration) -> Result<Vec<f64>> {
        Ok(numbers(&self.send(&[&"flood", &duration.as_secs_f64(), &SIZE], Vec::new())?).collect())
    }
}

impl Work for RealClients<'_> {
    /// Thirty seconds of it count for the latency.
    const DURATION: Duration = Duration::from_secs(34);
    const WARM_UP: Duration = Duration::from_secs(2);

    fn name(&self) -> String {
        self.load.name.to_owned()
    }

    fn has_tls(&self) -> bool {
        false
    }

    /// A shorter run rolls no more often than one of the usual length.
    fn topic(&self, duration: Duration) -> TopicShape {
        let seconds = duration.max(Self::DURATION).as_secs_f64();
        TopicShape::rolling(self.load.partitions, self.records_a_second * SIZE as f64 * seconds)
    }

    fn duration(&self, usual: Duration) -> Duration {
        if matches!(self.load.rate, OfferedRate::Highest) { usual.max(HIGHEST_DURATION) } else { usual }
    }

    fn measure(&self, trial: &Trial<'_>) -> Result<Figures> {
        self.join(trial)?;
        let is_steady = !matches!(self.load.rate, OfferedRate::Highest);
        let (cpu_before, before) = (trial.cpu()?, BusySample::of(&trial.cluster.pids()?)?);
        let numbers = if is_steady { self.write_steadily(trial.duration) } else { self.flood(trial.duration) }?;
        let (after, cpu) = (BusySample::of(&trial.cluster.pids()?)?, trial.cpu()?.since(cpu_before).total());
        self.send(&[&"leave"], Vec::new())?;
        let [count, seconds, latencies @ ..] = &numbers[..] else {
            return Err(said(format_args!("a client has measured only {numbers:?}")));
        };
        let megabytes = count * SIZE as f64 / 1e6;
        let mut figures =
            Figures::from([(Figure::Idle, after.idle_since(&before)), (Figure::WriteMegabytes, megabytes / seconds)]);
        figures.extend(is_steady.then(|| (Figure::Busy, after.busy_since(&before))));
        figures.extend((megabytes > 0.0).then(|| (Figure::Cpu, cpu.as_secs_f64() * 1e3 / megabytes)));
        if trial.duration >= Self::DURATION {
            let names = [Figure::AckP50, Figure::AckP99, Figure::EndToEndP50, Figure::EndToEndP99];
            figures.extend(names.into_iter().zip(latencies.iter().copied()));
        }
        Ok(figures)
    }
}

fn numbers(line: &str) -> impl Iterator<Item = f64> {
    line.split_whitespace().filter_map(|word| word.parse().ok())
}
