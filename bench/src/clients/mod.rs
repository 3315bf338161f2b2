//! Clients of Kafka beside each other, on one broker: CPU for each record, and records a second.

mod own;
mod programs;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use crate::failure::{Failure, Result};
use crate::protocol::topics;
use crate::server::warm_up::WarmUp;
use crate::server::{Kind, Server};
pub(crate) use own::{Work, run as work};
use programs::{Built, Program};

/// Starts of the test broker that are measured.
const STARTS: usize = 20;

/// Arguments of `clients`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// Clients.
    #[arg(long, value_delimiter = ',', default_value = "ottla,librdkafka,franz-go,java")]
    clients: Vec<Program>,
    /// The broker.
    #[arg(long, default_value = "ottla")]
    server: Kind,
    /// Bytes of the records that each client writes and reads in a run.
    #[arg(long, default_value_t = 1_000_000_000)]
    bytes: u64,
    /// Bytes of each record.
    #[arg(long, value_delimiter = ',', default_value = "100,1000")]
    sizes: Vec<u64>,
    /// Codecs.
    #[arg(long, value_delimiter = ',', default_value = "none,lz4")]
    codecs: Vec<String>,
    /// Partitions of each topic.
    #[arg(long, default_value_t = 4)]
    partitions: i32,
    /// Rounds, each client in turn.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    #[command(flatten)]
    warm_up: WarmUp,
    /// Folder for the broker's data.
    #[arg(long)]
    folder: Option<PathBuf>,
}

/// What a client has needed for the measured records of a run.
#[derive(Clone, Copy, Debug)]
struct Needed {
    seconds: f64,
    cpu_seconds: f64,
}

/// Measures and prints a line for each client and kind of work.
pub(crate) fn run(options: &Options) -> Result<()> {
    println!("ottla_testing::Broker::start(): {:.1?}, the median of {STARTS}", start_of_broker()?);
    let folder = crate::scratch_folder(options.folder.as_deref())?;
    let mut built = BTreeMap::new();
    for program in &options.clients {
        built.insert(*program, program.built(folder.path())?);
    }
    let mut server = Server::prepare(options.server, &folder.path().join("server"))?;
    server.format()?;
    server.start()?;
    for &size in &options.sizes {
        for codec in &options.codecs {
            Load { options, size, codec, server: &mut server, built: &mut built, topics: 0 }.measure()?;
        }
    }
    server.stop()
}

/// Records of one size and codec.
struct Load<'a> {
    options: &'a Options,
    size: u64,
    codec: &'a str,
    server: &'a mut Server,
    built: &'a mut BTreeMap<Program, Built>,
    /// Topics so far.
    topics: u32,
}

/// What a client has done in a round.
struct Turn {
    work: &'static str,
    program: Program,
    needed: Needed,
}

impl Load<'_> {
    fn count(&self) -> u64 {
        (self.options.bytes / self.size.max(1)).max(10)
    }

    fn measure(&mut self) -> Result<()> {
        let options = self.options;
        if options.clients.contains(&Program::Java) {
            let cost = || Ok(self.round(&[Program::Java])?.iter().map(|turn| turn.needed.cpu_seconds).sum());
            options.warm_up.jvm("the Java client", cost)?;
        }
        let mut found = BTreeMap::<_, Vec<Needed>>::new();
        for _ in 0..options.rounds {
            for Turn { work, program, needed } in self.round(&options.clients)? {
                found.entry((work, program)).or_default().push(needed);
            }
        }
        let count = self.count();
        println!("\n{count} records of {} B, {}: medians of {} rounds", self.size, self.codec, options.rounds);
        for ((work, program), runs) in &found {
            let cpu = median(runs.iter().map(|run| run.cpu_seconds)) * 1e6 / count as f64;
            let rate = count as f64 / median(runs.iter().map(|run| run.seconds));
            println!("{work}  {:<11} {cpu:6.3} µs of CPU a record  {rate:>10.0} records/s", program.name());
        }
        Ok(())
    }

    /// Each client writes a topic, and then all read the first one.
    fn round(&mut self, programs: &[Program]) -> Result<Vec<Turn>> {
        let mut client = self.server.connect()?;
        let mut names = Vec::new();
        let mut turns = Vec::new();
        for &program in programs {
            self.topics += 1;
            let name = format!("{}-{}-{}", self.size, self.codec, self.topics);
            topics::create(
                &mut client,
                &topics::NewTopic { name: &name, partitions: self.options.partitions, configs: &[] },
            )?;
            turns.push(self.turn(program, "produce", &name)?);
            names.push(name);
        }
        for &program in programs {
            turns.push(self.turn(program, "consume", &names[0])?);
        }
        names.iter().try_for_each(|name| topics::delete(&mut client, name))?;
        Ok(turns)
    }

    fn turn(&mut self, program: Program, work: &'static str, topic: &str) -> Result<Turn> {
        let arguments: [&dyn ToString; 7] =
            [&work, &self.server.address(), &topic, &self.options.partitions, &self.count(), &self.size, &self.codec];
        let built = self.built.get_mut(&program).expect("each chosen client is built");
        Ok(Turn { work, program, needed: built.run(&arguments.map(ToString::to_string))? })
    }
}

/// The median of some values; NaN if there are none.
pub(crate) fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

/// How long tests wait for a broker of their own.
fn start_of_broker() -> Result<Duration> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::Said(format!("start a runtime: {error}")))?;
    let mut times = Vec::new();
    for _ in 0..STARTS {
        let begun = Instant::now();
        let broker = runtime.block_on(ottla_testing::Broker::start());
        times.push(begun.elapsed());
        drop(broker);
    }
    times.sort();
    Ok(times[STARTS / 2])
}
