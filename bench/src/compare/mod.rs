//! Compares servers: the same work on each in turn, round after round, medians and ratios at the end.

pub(crate) mod report;
pub(crate) mod works;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::failure::{Doing, Failure, Result};
use crate::load::{LATENCY_RUN, Measured, fetch, produce};
use crate::protocol::{Client, frame, topics};
use crate::server::ballast::Ballast;
use crate::server::contender::{Binaries, Contender};
use crate::server::warm_up::WarmUp;
use crate::server::{Floor, Kind, Server, process};
use report::{Report, Row};
use works::{Load, Work};

/// Bytes written into each partition before it is fetched from.
const FETCH_PARTITION_BYTES: usize = 128 << 20;
/// Records and bytes of a value in the batches that are fetched.
const FETCH_BATCH: (u32, usize) = (64, 1 << 10);
/// Topics are deleted from disk at once, so that one run leaves no work for the next.
const DELETE_AT_ONCE: (&str, &str) = ("file.delete.delay.ms", "0");
/// Each partition of an open loop rolls at least twice.
const ROLL: (&str, &str) = ("segment.bytes", "134217728");
/// Room for the last run's files to be removed, before what is left to write is written: a run that finds the device busy, or
/// the kernel making writers wait, would pay for the one before.
const SETTLE: Duration = Duration::from_millis(500);

/// Arguments of `compare`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// Works to run, all without one: 1x1k 16x1k 64x1k 256x1k 100c open50 open100 durable1 durable16 durable64 durable100 fetch.
    works: Vec<String>,
    /// Servers instead of the usual ones of each work.
    #[arg(long, value_delimiter = ',')]
    servers: Vec<Kind>,
    #[command(flatten)]
    binaries: Binaries,
    /// Rounds; the report shows medians.
    #[arg(long, default_value_t = 3)]
    rounds: u32,
    /// Seconds measured in each run. An open loop, which measures latency, takes at least 30.
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// Seconds of load before measuring.
    #[arg(long, default_value_t = 1.0)]
    warm_up: f64,
    #[command(flatten)]
    jvm: WarmUp,
    /// Gigabytes of memory that are kept in use for the files of a run; 0 for none.
    #[arg(long, default_value_t = 8.0)]
    ballast: f64,
    /// Folder for the servers' data.
    #[arg(long)]
    folder: Option<PathBuf>,
    /// Also writes every run and the medians to this file.
    #[arg(long)]
    json: Option<PathBuf>,
}

impl Options {
    fn run_of(&self, work: &Work) -> produce::Run {
        let is_open = matches!(&work.load, Load::Produce(shape) if shape.rate.is_some());
        let asked = Duration::from_secs_f64(self.seconds);
        let measured = if is_open { asked.max(LATENCY_RUN) } else { asked };
        produce::Run { warm_up: Duration::from_secs_f64(self.warm_up), measured, server: None }
    }
}

/// Runs the comparison and prints the report.
pub(crate) fn run(options: &Options) -> Result<()> {
    let works = chosen(options)?;
    let folder = crate::scratch_folder(options.folder.as_deref())?;
    let mut ballast = Ballast::new(folder.path(), options.ballast)?;
    let mut stage = Stage { folder: folder.path().to_owned(), brokers: BTreeMap::new(), number: 0 };
    stage.prepare(&works, options, &mut ballast)?;
    let mut report = Report::default();
    for round in 0..options.rounds {
        for (work, servers) in &works {
            for contender in servers {
                eprintln!("round {} {} {}", round + 1, work.name, contender.label);
                let row = stage.measure(work, contender, options, &mut ballast)?;
                report.add(work, &contender.label, row);
            }
        }
    }
    print!("{}", report.text());
    match &options.json {
        Some(path) => std::fs::write(path, format!("{:#}\n", report.json())).doing("write the JSON file"),
        None => Ok(()),
    }
}

fn chosen(options: &Options) -> Result<Vec<(Work, Vec<Contender>)>> {
    let all = works::all();
    if let Some(unknown) = options.works.iter().find(|name| all.iter().all(|work| work.name != *name)) {
        return Err(Failure::Said(format!("there is no work {unknown}")));
    }
    let wanted =
        all.into_iter().filter(|work| options.works.is_empty() || options.works.iter().any(|name| name == work.name));
    let with_servers = |work: Work| {
        let kinds = if options.servers.is_empty() { work.servers } else { &options.servers };
        Ok((work, options.binaries.contenders(kinds)?))
    };
    wanted.map(with_servers).collect()
}

/// The brokers of the comparison, all running side by side.
struct Stage {
    folder: PathBuf,
    brokers: BTreeMap<String, Server>,
    number: u32,
}

impl Stage {
    fn prepare(&mut self, works: &[(Work, Vec<Contender>)], options: &Options, ballast: &mut Ballast) -> Result<()> {
        for contender in works.iter().flat_map(|(_, servers)| servers) {
            if !contender.kind.is_broker() || self.brokers.contains_key(&contender.label) {
                continue;
            }
            eprintln!("starting {}", contender.label);
            let mut server = Server::prepare(contender.kind, &self.folder.join(self.brokers.len().to_string()))?;
            server.binary.clone_from(&contender.binary);
            server.format()?;
            server.start()?;
            self.brokers.insert(contender.label.clone(), server);
        }
        for (work, servers) in works {
            for contender in servers {
                options.jvm.server(contender.kind, work.name, || {
                    let (measured, _) = self.run(work, contender, options.run_of(work), ballast)?;
                    Ok(measured.server_cpu.map_or(f64::NAN, |cpu| cpu.as_secs_f64() * 1e6 / measured.requests as f64))
                })?;
            }
        }
        Ok(())
    }

    fn measure(&mut self, work: &Work, contender: &Contender, options: &Options, ballast: &mut Ballast) -> Result<Row> {
        let (measured, resident) = self.run(work, contender, options.run_of(work), ballast)?;
        Ok(Row::new(&measured, resident))
    }

    /// One run on a topic or file of its own, removed afterwards; answers the server's resident memory too.
    fn run(
        &mut self,
        work: &Work,
        contender: &Contender,
        run: produce::Run,
        ballast: &mut Ballast,
    ) -> Result<(Measured, u64)> {
        self.number += 1;
        let name = format!("bench-{}", self.number);
        let done = ballast.lend(|| match &work.load {
            Load::Produce(shape) if contender.kind.is_broker() => self.produce(contender, &name, shape, run),
            Load::Fetch(shape) if contender.kind.is_broker() => self.fetch(contender, &name, shape, run),
            Load::Produce(shape) => floor_produce(&self.folder.join(&name), shape, run),
            Load::Fetch(shape) => floor_fetch(&self.folder.join(&name), shape, run),
        });
        std::thread::sleep(SETTLE);
        ballast.regrow()?;
        rustix::fs::sync();
        done
    }

    fn broker(&mut self, contender: &Contender) -> Result<&mut Server> {
        self.brokers
            .get_mut(&contender.label)
            .ok_or_else(|| Failure::Said(format!("{} was not started", contender.label)))
    }

    fn produce(
        &mut self,
        contender: &Contender,
        topic: &str,
        shape: &produce::Shape,
        run: produce::Run,
    ) -> Result<(Measured, u64)> {
        let server = self.broker(contender)?;
        let run = produce::Run { server: Some(server.pid()?), ..run };
        let mut client = server.connect()?;
        let configs: &[_] = if shape.rate.is_some() { &[DELETE_AT_ONCE, ROLL] } else { &[DELETE_AT_ONCE] };
        create(&mut client, topic, shape.partitions, configs)?;
        let measured = produce::run(server.address(), topic, shape, run)?;
        let resident = process::resident(server.pid()?)?;
        // A connection that was idle for the whole of a long run has been closed.
        topics::delete(&mut server.connect()?, topic)?;
        Ok((measured, resident))
    }

    fn fetch(
        &mut self,
        contender: &Contender,
        topic: &str,
        shape: &fetch::Shape,
        run: produce::Run,
    ) -> Result<(Measured, u64)> {
        let server = self.broker(contender)?;
        let run = produce::Run { server: Some(server.pid()?), ..run };
        let mut client = server.connect()?;
        create(&mut client, topic, shape.partitions, &[DELETE_AT_ONCE])?;
        let offsets = fill(&mut client, topic, shape)?;
        let shape = fetch::Shape { offsets, ..shape.clone() };
        let measured = fetch::run(server.address(), topic, &shape, run)?;
        let resident = process::resident(server.pid()?)?;
        topics::delete(&mut client, topic)?;
        Ok((measured, resident))
    }
}

fn create(client: &mut Client, topic: &str, partitions: i32, configs: &[(&str, &str)]) -> Result<()> {
    topics::create(client, &topics::NewTopic { name: topic, partitions, configs })?;
    topics::ack_every_partition(client, topic, partitions)
}

/// Writes every partition full of batches of one size; answers offsets about one fetch apart.
fn fill(client: &mut Client, topic: &str, shape: &fetch::Shape) -> Result<Vec<i64>> {
    let (records, size) = FETCH_BATCH;
    let batch = frame::batch(records, size, None)?;
    let batches = FETCH_PARTITION_BYTES / batch.len();
    for partition in 0..shape.partitions {
        let frame = frame::produce(topic, -1, &[(partition, &batch)])?;
        for _ in 0..batches {
            client.exchange(frame.clone(), true)?;
        }
    }
    let batches_a_fetch = shape.bytes as usize / batch.len();
    let last = batches.saturating_sub(batches_a_fetch + 1);
    Ok((0..last).step_by(batches_a_fetch).map(|number| number as i64 * i64::from(records)).collect())
}

fn floor_produce(folder: &Path, shape: &produce::Shape, run: produce::Run) -> Result<(Measured, u64)> {
    let floor = Floor::start(&["produce".to_owned(), "--folder".to_owned(), folder.display().to_string()])?;
    let run = produce::Run { server: Some(floor.pid()), ..run };
    let measured = produce::run(floor.address, "floor", shape, run)?;
    let resident = process::resident(floor.pid())?;
    drop(floor);
    std::fs::remove_dir_all(folder).doing("remove the floor's files")?;
    Ok((measured, resident))
}

fn floor_fetch(path: &Path, shape: &fetch::Shape, run: produce::Run) -> Result<(Measured, u64)> {
    let bytes = (FETCH_PARTITION_BYTES * shape.partitions as usize).to_string();
    let part = shape.bytes.to_string();
    let path_text = path.display().to_string();
    let (records, size) = FETCH_BATCH;
    let batch = frame::batch(records, size, None)?.len().to_string();
    let arguments = ["fetch", "--file", &path_text, "--file-bytes", &bytes, "--bytes", &part, "--batch-bytes", &batch];
    let floor = Floor::start(&arguments.map(str::to_owned))?;
    let run = produce::Run { server: Some(floor.pid()), ..run };
    let shape = fetch::Shape { offsets: vec![0], ..shape.clone() };
    let measured = fetch::run(floor.address, "floor", &shape, run)?;
    let resident = process::resident(floor.pid())?;
    drop(floor);
    std::fs::remove_file(path).doing("remove the floor's file")?;
    Ok((measured, resident))
}
