//! What the measurements of clusters share: their options, the order of runs, and a quiet machine before each run.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::cluster::Cluster;
use super::results::{Figures, Results, summary};
use crate::Scratch;
use crate::cluster::{NODES, TopicShape};
use crate::failure::{Result, said};
use crate::load::LATENCY_RUN;
use crate::load::traffic::{Batches, Packing, Schedule, Target};
use crate::proof::startup;
use crate::protocol::link::tls;
use crate::server::Kind;
use crate::server::ballast::Ballast;
use crate::server::contender::{Binaries, Contender};
use crate::server::process::{Times, kernel_threads};
use crate::server::warm_up::{ROUND, WarmUp};

/// The clusters are quiet if all their nodes together use at most `QUIET_CPU` during `QUIET_WINDOW`.
const QUIET_WINDOW: Duration = Duration::from_millis(200);
const QUIET_CPU: Duration = Duration::from_millis(40);
const QUIET_WITHIN: Duration = Duration::from_secs(3);
/// The share of a run with a fixed rate whose latencies do not count.
const WARM_UP_SHARE: f64 = 0.1;
/// Starts vary little, and those of a JVM take long.
const STARTS_MAX: u32 = 3;
const BALLAST_GIGABYTES_MAX: f64 = 16.0;

/// Options of all measurements of clusters.
#[derive(clap::Args, Clone, Debug)]
#[group(skip)]
pub(super) struct Options {
    /// Servers. Real clients leave out the floor.
    #[arg(long, value_delimiter = ',', default_value = "ottla,kafka,floor")]
    servers: Vec<Kind>,
    #[command(flatten)]
    binaries: Binaries,
    /// Rounds; the report shows medians.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Seconds of each run, unless it reaches the limit of the disk before [default: 5, for headline, defaults and openmessaging 34].
    #[arg(long, value_parser = seconds)]
    seconds: Option<Duration>,
    /// Gigabytes that all replicas of a run may write together [default: one for each second].
    #[arg(long, value_parser = positive)]
    gigabytes: Option<f64>,
    #[command(flatten)]
    warm_up: WarmUp,
    /// Seconds to wait after the process ids of a run are printed, to attach a profiler.
    #[arg(long, value_parser = seconds)]
    hold: Option<Duration>,
    /// Gigabytes of memory that are kept in use for the files of a run; 0 for none [default: as --gigabytes, at most 16].
    #[arg(long)]
    ballast: Option<f64>,
    /// Folder for the servers' data.
    #[arg(long)]
    folder: Option<PathBuf>,
    /// Also writes every run to this file, from which `plot` draws.
    #[arg(long)]
    json: Option<PathBuf>,
}

impl Options {
    /// Real clients cannot talk to the floor.
    pub(super) fn without_floor(mut self) -> Options {
        self.servers.retain(|kind| kind.is_broker());
        self
    }

    pub(super) fn of_starts(&self) -> Result<startup::Options> {
        if self.binaries.contenders(&self.servers)?.iter().any(|contender| contender.binary.is_some()) {
            return Err(said(format_args!(
                "starts are measured for one program; name it in OTTLA_BIN instead of --ottla"
            )));
        }
        Ok(startup::Options {
            servers: self.servers.clone(),
            rounds: self.rounds.min(STARTS_MAX),
            folder: self.folder.clone(),
        })
    }
}

/// Parses a number above zero.
pub(super) fn positive(text: &str) -> std::result::Result<f64, &'static str> {
    text.parse().ok().filter(|number: &f64| number.is_normal() && *number > 0.0).ok_or("write a number above 0")
}

/// Parses a time above zero.
pub(super) fn seconds(text: &str) -> std::result::Result<Duration, &'static str> {
    Duration::try_from_secs_f64(positive(text)?).map_err(|_| "write fewer seconds")
}

/// A row of the results.
pub(super) trait Work {
    /// The length of a run without `--seconds`.
    const DURATION: Duration;
    /// The length of the run that warms Ottla, which needs only its buffers and connections, and a client in a JVM.
    const WARM_UP: Duration = Duration::from_millis(300);
    /// Returns its name in the results.
    fn name(&self) -> String;
    /// Returns whether clients and nodes use TLS.
    fn has_tls(&self) -> bool;
    /// Returns whether an earlier work runs the same code of the servers, and has warmed them.
    fn is_repetition(&self) -> bool {
        false
    }
    /// Returns the length of a run that counts.
    fn duration(&self, usual: Duration) -> Duration {
        usual
    }
    /// Returns the topic for a run of this length.
    fn topic(&self, duration: Duration) -> TopicShape;
    /// Does the work once.
    fn measure(&self, trial: &Trial<'_>) -> Result<Figures>;
}

/// One run of a work on a new topic.
pub(super) struct Trial<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) target: Target,
    pub(super) duration: Duration,
    disk_bytes: f64,
    /// The figures of Apache Kafka at the end of each warm-up, by the name of the work.
    pub(super) peer: &'a BTreeMap<String, Figures>,
}

impl Trial<'_> {
    /// Returns the schedule of the highest rate, within the limits of time and disk.
    pub(super) fn schedule(&self, batches: &Batches, packing: Packing) -> Schedule {
        Schedule {
            partitions: self.target.partitions.len() as u64,
            batch: batches.records(),
            rate: None,
            packing,
            duration: self.duration,
            records_max: ((self.disk_bytes / NODES as f64 / batches.stored_size()) as u64).max(1),
            warm_up: WARM_UP_SHARE,
        }
    }

    /// Returns whether the latencies of a run of this length are figures. The floor has no segments.
    pub(super) fn shows_latency(&self, elapsed: Duration) -> bool {
        let replicas = NODES * self.target.partitions.len();
        let has_rolled = !self.cluster.contender.kind.is_broker() || self.cluster.segments().len() >= 2 * replicas;
        has_rolled && elapsed.mul_f64(1.0 - WARM_UP_SHARE) >= LATENCY_RUN
    }

    /// Returns the CPU time of all nodes and of the kernel's threads so far. Dirty pages are written first, so that a server
    /// pays for its writeback whenever it leaves that to the kernel.
    pub(super) fn cpu(&self) -> Result<Times> {
        self.cluster.sync()?;
        let nodes = Times::of(&self.cluster.pids()?)?;
        Ok(Times { system: nodes.system + kernel_threads()?, ..nodes })
    }
}

/// Runs each work on each server, round after round, and prints and returns the results.
///
/// TLS between nodes is a setting of a cluster, so the works in plaintext have their clusters and rounds first.
pub(super) fn run<W: Work>(options: &Options, works: &[W], mut results: Results) -> Result<Results> {
    let contenders = options.binaries.contenders(&options.servers)?;
    // A wrong path is found before minutes are spent.
    options.json.iter().try_for_each(|path| results.write(path))?;
    let folder = crate::scratch_folder(options.folder.as_deref())?;
    tls::write_stores(folder.path())?;
    let duration = options.seconds.unwrap_or(W::DURATION);
    let gigabytes = options.gigabytes.unwrap_or(duration.as_secs_f64());
    let ballast = Ballast::new(folder.path(), options.ballast.unwrap_or(gigabytes.min(BALLAST_GIGABYTES_MAX)))?;
    let mut stage =
        Stage { options, duration, gigabytes, peer: BTreeMap::new(), clusters: Vec::new(), ballast, folder };
    let (secure, plain): (Vec<_>, Vec<_>) = works.iter().partition(|work| work.has_tls());
    for works in [plain, secure] {
        let Some(first) = works.first() else { continue };
        stage.start(&contenders, *first)?;
        eprintln!("warming up");
        for work in works.iter().filter(|work| !work.is_repetition()) {
            for at in 0..stage.clusters.len() {
                if !stage.warm(at, *work)? {
                    results.unsettled.insert(work.name());
                }
            }
        }
        for round in 1..=options.rounds {
            for work in &works {
                stage.compare(round, *work, &mut results)?;
            }
        }
    }
    print!("{}", results.text());
    let seconds = LATENCY_RUN.div_f64(1.0 - WARM_UP_SHARE).as_secs_f64().ceil();
    println!(
        "Latencies need runs of {seconds} s; see --seconds and --gigabytes. The built-in load also has to roll segments."
    );
    Ok(results)
}

struct Stage<'a> {
    options: &'a Options,
    duration: Duration,
    gigabytes: f64,
    peer: BTreeMap<String, Figures>,
    clusters: Vec<Cluster>,
    ballast: Ballast,
    /// The last field, so that the nodes end before their files are removed.
    folder: Scratch,
}

impl Stage<'_> {
    /// Replaces the clusters with those that `work` needs.
    fn start(&mut self, contenders: &[Contender], work: &impl Work) -> Result<()> {
        self.clusters.clear();
        for (number, contender) in contenders.iter().enumerate() {
            let protocol = if work.has_tls() { "tls" } else { "plaintext" };
            eprintln!("starting {} ({protocol})", contender.label);
            let folder = self.folder.path().join(format!("{protocol}-{number}"));
            self.clusters.push(Cluster::start(contender, folder, self.folder.path(), work.has_tls())?);
        }
        Ok(())
    }

    /// Runs the work without adding its figures to the results. Returns false if the costs of a JVM have not settled.
    fn warm<W: Work>(&mut self, at: usize, work: &W) -> Result<bool> {
        let kind = self.clusters[at].contender.kind;
        if kind.is_ottla() {
            let target = self.clusters[at].create_topic(work.topic(self.duration))?;
            self.measure(at, work, target, W::WARM_UP)?;
        }
        self.options.warm_up.server(kind, &work.name(), || {
            let target = self.clusters[at].create_topic(work.topic(self.duration))?;
            // A round of short runs would mostly wait for its topics, and agree with the next while the JVM still compiles.
            let figures = self.measure(at, work, target, self.duration.max(ROUND))?;
            let cost = figures.iter().filter(|(figure, _)| figure.is_cpu()).map(|(_, cpu)| cpu).sum();
            self.peer.insert(work.name(), figures);
            Ok(cost)
        })
    }

    /// Runs the work on each cluster. The file of results is written after each run, so that a failure loses little.
    fn compare(&mut self, round: u32, work: &impl Work, results: &mut Results) -> Result<()> {
        // Each round begins with another server.
        let count = self.clusters.len();
        for at in (0..count).map(|at| (at + round as usize - 1) % count) {
            let target = self.clusters[at].create_topic(work.topic(self.duration))?;
            self.settle()?;
            let label = self.clusters[at].contender.label.clone();
            let pids: Vec<String> = self.clusters[at].pids()?.iter().map(u32::to_string).collect();
            eprintln!("round {round} {} {label}: pids {}", work.name(), pids.join(","));
            std::thread::sleep(self.options.hold.unwrap_or_default());
            let figures = self.measure(at, work, target, work.duration(self.duration))?;
            results.add(&work.name(), &label, figures);
            self.options.json.iter().try_for_each(|path| results.write(path))?;
        }
        Ok(())
    }

    fn measure(&mut self, at: usize, work: &impl Work, target: Target, duration: Duration) -> Result<Figures> {
        let cluster = &mut self.clusters[at];
        let trial = Trial { cluster, target, duration, disk_bytes: self.gigabytes * 1e9, peer: &self.peer };
        let figures = self.ballast.lend(|| work.measure(&trial));
        let label = &cluster.contender.label;
        let figures = figures.map_err(|error| said(format_args!("{} on {label}: {error}", work.name())))?;
        eprintln!("  {} {label}: {}", work.name(), summary(&figures));
        cluster.delete_topic()?;
        self.ballast.regrow()?;
        Ok(figures)
    }

    /// Waits until the last run has left no work: no dirty pages, and no JVM that still compiles.
    fn settle(&self) -> Result<()> {
        self.clusters.first().map_or(Ok(()), Cluster::sync)?;
        let pids = self.clusters.iter().map(Cluster::pids).collect::<Result<Vec<_>>>()?.concat();
        let deadline = Instant::now() + QUIET_WITHIN;
        loop {
            let before = Times::of(&pids)?;
            std::thread::sleep(QUIET_WINDOW);
            let used = Times::of(&pids)?.since(before).total();
            if used <= QUIET_CPU {
                break;
            }
            if Instant::now() > deadline {
                eprintln!("idle nodes still use {used:?} of CPU in {QUIET_WINDOW:?}, which can disturb the next run");
                break;
            }
        }
        Ok(())
    }
}
