//! Three nodes under a steady load of replicated records: what it costs, and how long writing stands still when a node ends.

mod load;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use ottla_client::admin::{Election, Quorum};
use ottla_client::{Admin, Client, Topic, Wait};

use crate::failure::{Failure, Result, said};
use crate::proof::median;
use crate::server::contender::Contender;
use crate::server::warm_up::WarmUp;
use crate::server::{Kind, Server, layout, process};
use load::{Load, Shape};

/// Nodes of a cluster, and replicas of each partition.
pub(crate) const NODES: usize = 3;
/// A segment holds the largest batch, and is no larger than by default.
const SEGMENT_BYTES_MIN: u64 = 2 << 20;
const SEGMENT_BYTES_MAX: u64 = 1 << 30;
const TOPIC: &str = "replicated";
const IDLE_TOPIC: &str = "idle";
/// How long idle nodes are watched.
const IDLE: Duration = Duration::from_secs(10);
/// Replicas are in sync again within this time after a node has come back.
const WHOLE_WITHIN: Duration = Duration::from_secs(180);
/// The load goes on for so long after a node has ended, before the gaps are read.
const AFTERMATH: Duration = Duration::from_secs(3);
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Arguments of `cluster`.
#[derive(clap::Args, Clone, Debug)]
pub(crate) struct Options {
    /// Servers.
    #[arg(long, value_delimiter = ',', default_value = "ottla,kafka")]
    servers: Vec<Kind>,
    /// Megabytes a second.
    #[arg(long, default_value_t = 20.0)]
    megabytes: f64,
    /// Partitions, each with three replicas.
    #[arg(long, default_value_t = 6)]
    partitions: i32,
    /// Bytes of each value.
    #[arg(long, default_value_t = 1000)]
    size: usize,
    /// Seconds of the steady load.
    #[arg(long, default_value_t = 30.0)]
    seconds: f64,
    /// Nodes that are killed, and as many that are stopped cleanly.
    #[arg(long, default_value_t = 5)]
    rounds: u32,
    /// Partitions without load, created beside the others.
    #[arg(long, default_value_t = 0)]
    idle_partitions: i32,
    #[command(flatten)]
    warm_up: WarmUp,
    /// Folder for the servers' data.
    #[arg(long)]
    folder: Option<PathBuf>,
}

/// The partitions and segments of a replicated topic.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TopicShape {
    pub(crate) partitions: i32,
    pub(crate) segment_bytes: u64,
}

impl TopicShape {
    /// Returns a topic with Kafka's default segments.
    pub(crate) fn usual(partitions: i32) -> TopicShape {
        TopicShape { partitions, segment_bytes: SEGMENT_BYTES_MAX }
    }

    /// Returns a topic each of whose partitions rolls twice while the topic receives `bytes`.
    pub(crate) fn rolling(partitions: i32, bytes: f64) -> TopicShape {
        let segment_bytes = (bytes / f64::from(partitions) / 2.5) as u64;
        TopicShape { partitions, segment_bytes: segment_bytes.clamp(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX) }
    }
}

/// How a node ends.
#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    Kill,
    Stop,
}

/// Measures one kind of server after the other and prints a line for each part.
pub(crate) fn run(options: &Options) -> Result<()> {
    for kind in &options.servers {
        let folder = crate::scratch_folder(options.folder.as_deref())?;
        measure(*kind, folder.path(), options)?;
    }
    Ok(())
}

fn measure(kind: Kind, folder: &Path, options: &Options) -> Result<()> {
    let mut nodes = Server::start_cluster(&Contender::usual(kind), folder, &layout::Seat::of_cluster(NODES)?)?;
    let addresses: Vec<String> = nodes.iter().map(|node| node.address().to_string()).collect();
    let client = Client::connect(&addresses.join(",")).wait().map_err(said)?;
    let admin = client.admin();
    let shape = TopicShape::rolling(options.partitions, options.megabytes * 1e6 * options.seconds);
    create_replicated(&admin, TOPIC, shape)?;
    if options.idle_partitions > 0 {
        idle(kind, &nodes, &admin, options.idle_partitions)?;
    }
    let shape = Shape {
        partitions: options.partitions,
        size: options.size,
        records_a_second: options.megabytes * 1e6 / options.size as f64,
    };
    let load = Load::start(&client, TOPIC, &shape)?;
    steady(kind, &nodes, &load, options)?;
    for end in [End::Kill, End::Stop].into_iter().filter(|_| options.rounds > 0) {
        gaps(kind, &mut nodes, (&admin, &load), (end, options.rounds))?;
    }
    load.finish()?;
    nodes.iter_mut().try_for_each(Server::kill)
}

/// Creates a topic with a replica on every node, and waits until all replicas are in sync.
pub(crate) fn create_replicated(admin: &Admin, name: &str, shape: TopicShape) -> Result<()> {
    let topic = || {
        let topic =
            Topic::named(name).partitions(shape.partitions).replicas(3).set("segment.bytes", shape.segment_bytes);
        topic.set("min.insync.replicas", 2).set("file.delete.delay.ms", 0)
    };
    // A broker may still be on its way into the cluster.
    let deadline = Instant::now() + WHOLE_WITHIN;
    while let Err(error) = admin.create(topic()).wait() {
        if Instant::now() > deadline {
            return Err(said(error));
        }
        std::thread::sleep(LOOK_EVERY);
    }
    until_whole(admin, name)
}

/// Creates a topic of many partitions, and prints the time until all replicas are in sync and what the nodes need when idle.
fn idle(kind: Kind, nodes: &[Server], admin: &Admin, partitions: i32) -> Result<()> {
    let began = Instant::now();
    admin.create(Topic::named(IDLE_TOPIC).partitions(partitions).replicas(3)).wait().map_err(said)?;
    until_whole(admin, IDLE_TOPIC)?;
    let took = began.elapsed();
    let cpu = || nodes.iter().map(|node| process::cpu(node.pid()?)).sum::<Result<Duration>>();
    let before = cpu()?;
    std::thread::sleep(IDLE);
    let share = (cpu()? - before).as_secs_f64() / IDLE.as_secs_f64();
    let memory = nodes.iter().map(|node| process::resident(node.pid()?)).sum::<Result<u64>>()?;
    println!(
        "{:<8} {partitions} partitions with three replicas: in sync after {took:.1?}; idle, all nodes need {:.0} MB and {:.1} % of a core",
        kind.name(),
        memory as f64 / 1e6,
        share * 100.0,
    );
    Ok(())
}

/// CPU of all nodes for each gigabyte, and the time until a record is acknowledged by all in-sync replicas.
fn steady(kind: Kind, nodes: &[Server], load: &Load, options: &Options) -> Result<()> {
    std::thread::sleep(Duration::from_secs_f64(options.seconds / 4.0));
    let cpu = || nodes.iter().map(|node| process::cpu(node.pid()?)).sum::<Result<Duration>>();
    options.warm_up.server(kind, "the steady load", || {
        let before = cpu()?;
        std::thread::sleep(Duration::from_secs(1));
        Ok((cpu()? - before).as_secs_f64())
    })?;
    let (before, _) = (cpu()?, load.take());
    std::thread::sleep(Duration::from_secs_f64(options.seconds));
    let (spent, mut taken) = (cpu()? - before, load.take());
    let gigabytes = taken.acknowledged as f64 * options.size as f64 / 1e9;
    println!(
        "{:<8} {:.1} MB/s: {:.2} s of CPU for each GB, acknowledged after {:.2?} (p50) and {:.2?} (p99)",
        kind.name(),
        gigabytes * 1e3 / options.seconds,
        spent.as_secs_f64() / gigabytes,
        taken.latency(0.5),
        taken.latency(0.99),
    );
    Ok(())
}

/// Ends a node that leads partitions but not the quorum, again and again, and prints how long those partitions stood still.
fn gaps(kind: Kind, nodes: &mut [Server], (admin, load): (&Admin, &Load), (end, rounds): (End, u32)) -> Result<()> {
    let (mut gaps, mut failed) = (Vec::new(), 0);
    for _ in 0..rounds {
        let (at, led) = leader(admin)?;
        load.take();
        match end {
            End::Kill => nodes[at].kill()?,
            End::Stop => nodes[at].stop()?,
        }
        load.until_acknowledged(&led)?;
        std::thread::sleep(AFTERMATH);
        let taken = load.take();
        gaps.extend(led.iter().map(|partition| taken.gaps[*partition]));
        failed += taken.failed;
        nodes[at].start()?;
        until_whole(admin, TOPIC)?;
    }
    let longest = gaps.iter().max().copied().unwrap_or_default();
    println!(
        "{:<8} {rounds} leaders {}: partitions stand still for {:.2?} (median) and {longest:.2?} (longest of {}), {failed} records failed",
        kind.name(),
        if end == End::Kill { "killed" } else { "stopped" },
        median(gaps.clone()),
        gaps.len(),
    );
    Ok(())
}

/// A node that leads partitions and is not the active controller, and the partitions.
fn leader(admin: &Admin) -> Result<(usize, Vec<usize>)> {
    let controller = admin.describe(Quorum).wait().map_err(said)?.leader;
    let topic = admin.describe(Topic::named(TOPIC)).wait().map_err(said)?;
    let leaders = topic.partitions.iter().filter_map(|partition| partition.leader);
    let chosen = leaders.filter(|leader| *leader != controller).min();
    let chosen = chosen.ok_or_else(|| Failure::Said("the active controller leads every partition".to_owned()))?;
    let led = topic.partitions.iter().enumerate().filter(|(_, partition)| partition.leader == Some(chosen));
    let at = usize::try_from(chosen.0 - 1).map_err(|_| Failure::Said(format!("node {chosen} is not one of ours")))?;
    Ok((at, led.map(|(at, _)| at).collect()))
}

/// Waits until every partition has three replicas in sync, and leaders are where they were at first.
fn until_whole(admin: &Admin, name: &str) -> Result<()> {
    let deadline = Instant::now() + WHOLE_WITHIN;
    loop {
        // A broker may not know a new topic yet.
        let reason = match admin.describe(Topic::named(name)).wait() {
            Ok(topic) => match topic.partitions.iter().filter(|partition| partition.isr.len() < NODES).count() {
                0 => break,
                behind => format!("{behind} partitions"),
            },
            Err(error) => error.to_string(),
        };
        if Instant::now() > deadline {
            return Err(Failure::Said(format!(
                "not all replicas of {name} are in sync after {WHOLE_WITHIN:?}: {reason}"
            )));
        }
        std::thread::sleep(LOOK_EVERY);
    }
    // Partitions that their preferred replica leads already have a result of their own, which does not matter here.
    admin.create(Election::preferred()).wait().map(drop).map_err(said)
}
