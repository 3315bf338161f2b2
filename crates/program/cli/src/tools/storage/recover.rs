//! `ottla storage recover-quorum`: brings a cluster back from one controller, and prints what may be lost.

use super::format::endpoints;
use crate::failure::{Failure, While};
use crate::{configuration, output};
use ottla_health::words::{counted, span_ms};
use ottla_host::Host;
use ottla_host::real::Runtime;
use ottla_log::dir::meta::MetaProperties;
use ottla_metadata::Image;
use ottla_metadata::settings::{BrokerConfig, Endpoint};
use ottla_raft::format;
use ottla_raft::recovery::{Recovery, Remains};
use ottla_raft::state::ids::{KRAFT_VERSIONS, ReplicaKey, Voter};
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How long a former voter may take to accept a connection.
const CONNECT_MAX: Duration = Duration::from_secs(2);

#[derive(clap::Args, Debug)]
pub(super) struct Arguments {
    /// The properties file of the stopped node. For a broker, the command only prints where its metadata log ends.
    #[arg(long, short)]
    config: PathBuf,
    /// A directory with copies of meta.properties and __cluster_metadata-0 of another node; may be repeated. The most complete log is used.
    #[arg(long, value_name = "DIRECTORY")]
    from: Vec<PathBuf>,
    /// Carry the recovery out. Without it, nothing is changed.
    #[arg(long)]
    execute: bool,
    /// Go on although the address of another voter accepts connections, as that of a proxy does.
    #[arg(long, requires = "execute")]
    force: bool,
}

/// The voters other than this node.
type Others = BTreeMap<BrokerId, Endpoint>;

pub(super) fn run(runtime: &Runtime, arguments: &Arguments) -> Result<(), Failure> {
    let host = runtime.host();
    let config = configuration::load(&arguments.config, &[])?;
    let me = config.node_id;
    let dir = Path::new(&config.metadata_log_dir);
    let meta = identity(&host, dir)?;
    if meta.node_id != me.0 {
        return Err(Failure::new(format!("{} belongs to node {}, not to node {me}", dir.display(), meta.node_id)));
    }
    let _lock = host.disk.lock_dir(dir).map_err(|error| match error.kind() {
        ErrorKind::WouldBlock => Failure::new(format!("node {me} runs; stop all nodes of the cluster first")),
        _ => Failure::new(format!("could not lock {}: {error}", dir.display())),
    })?;
    let remains = most_complete(&host, dir, &arguments.from, &meta.cluster_id)?;
    if !config.roles.controller && !arguments.execute {
        output::line(
            "This node is no controller. If its log is the most complete, give the controller a copy with --from.",
        );
        return Ok(());
    }
    let configured: Vec<BrokerId> = config.quorum.voters.keys().copied().collect();
    let recovery = Recovery::plan(&remains, survivor(&config, &meta)?, &configured).map_err(Failure::of)?;
    let others = other_voters(&config, &remains);
    print_plan(&remains, &recovery, me, &others);
    if !arguments.execute {
        output::line("\nNothing was changed. Stop all nodes, and add --execute on this controller and on no other.");
        return Ok(());
    }
    if !arguments.force {
        runtime.block_on(require_stopped(&host, &others))?;
    }
    recovery.write(&*host.disk, dir, host.clock.wall()).during(|| format!("write a snapshot in {}", dir.display()))?;
    output::line(format_args!(
        "\nNode {me} is the only voter. Start it, then the other nodes, and run `ottla health`. Add controllers soon.\n\
         Lost controllers that return and cannot reach node {me} may form a second cluster, so empty their disks first."
    ));
    Ok(())
}

fn identity(host: &Host, dir: &Path) -> Result<MetaProperties, Failure> {
    let found = format::info(&*host.disk, &[dir.to_owned()]).pop().map_or(Ok(None), |info| info.meta);
    let missing = || Failure::new(format!("{} has no meta.properties, so its cluster is unknown", dir.display()));
    found.map_err(Failure::new)?.ok_or_else(missing)
}

fn survivor(config: &BrokerConfig, meta: &MetaProperties) -> Result<Voter, Failure> {
    if !config.roles.controller {
        return Err(Failure::new("this node is no controller; give a controller a copy of its log with --from"));
    }
    let directory = meta.directory_id.ok_or_else(|| {
        Failure::new("meta.properties has no directory.id; start this node once, which adds one, and stop it again")
    })?;
    let key = ReplicaKey::new(config.node_id, directory);
    Ok(Voter { key, endpoints: endpoints(config), kraft_versions: KRAFT_VERSIONS })
}

fn most_complete(host: &Host, own: &Path, copies: &[PathBuf], cluster_id: &str) -> Result<Remains, Failure> {
    let mut best = read(host, own, cluster_id)?;
    for dir in copies {
        let other = read(host, dir, cluster_id)?;
        let known_epoch = best.known_epoch.max(other.known_epoch);
        best = Remains { known_epoch, ..if other.end > best.end { other } else { best } };
    }
    Ok(best)
}

/// Reads one log, and prints where it ends.
fn read(host: &Host, dir: &Path, cluster_id: &str) -> Result<Remains, Failure> {
    let meta = identity(host, dir)?;
    if meta.cluster_id != cluster_id {
        let text = format!("{} belongs to the cluster {}, not to {cluster_id}", dir.display(), meta.cluster_id);
        return Err(Failure::new(text));
    }
    let remains = Remains::read(&*host.disk, dir).during(|| format!("read the metadata log in {}", dir.display()))?;
    let age = span_ms(host.clock.wall().0.saturating_sub(remains.written.0));
    let state = match remains.end.offset.0 {
        0 => "is empty".to_owned(),
        offset => format!("ends in epoch {} at offset {offset}, written {age} ago", remains.end.epoch),
    };
    output::line(format_args!("The metadata log of node {} {state}.", meta.node_id));
    if let Some(segment) = &remains.damaged {
        output::line(format_args!("  {} is damaged there. Any later records are left out.", segment.display()));
    }
    Ok(remains)
}

fn other_voters(config: &BrokerConfig, remains: &Remains) -> Others {
    let address = |voter: &Voter| {
        let at = voter.endpoints.first()?;
        Some((voter.key.id, Endpoint { host: at.host.clone(), port: at.port }))
    };
    let mut voters = match &remains.voters {
        Some(voters) => voters.iter().filter_map(address).collect(),
        None => config.quorum.voters.clone(),
    };
    voters.remove(&config.node_id);
    voters
}

/// A recovery beside a quorum that works would split the cluster.
async fn require_stopped(host: &Host, others: &Others) -> Result<(), Failure> {
    for (id, at) in others {
        if let Some(Ok(_)) = host.within(CONNECT_MAX, host.net.connect(&at.host, at.port)).await {
            return Err(Failure::new(format!(
                "nothing was changed, because controller {id} accepts connections at {at}. If a majority can run, start it \
                 instead. Otherwise stop that controller, and compare its log with this one"
            )));
        }
    }
    Ok(())
}

fn print_plan(remains: &Remains, recovery: &Recovery, me: BrokerId, others: &Others) {
    let topics = counted(remains.image.topic_count(), "topic");
    output::line(format_args!("\nNode {me} continues alone from offset {}, with {topics}.", remains.end.offset));
    if !others.is_empty() {
        output::line(format_args!("These controllers lose their vote: {}.", listed(others.keys())));
    }
    if remains.voters.is_none() && recovery.has_dynamic_voters() {
        output::line("The voters become dynamic (kraft.version=1), and override controller.quorum.voters from now on.");
    }
    output::line(
        "\nWhat may be lost:\n\
         - Every change after that offset. Later topics are unknown, and deleted topics, users and ACLs return.\n\
         - Later settings. If a shorter retention returns, it deletes records without a copy.\n\
         - Acknowledged records, if no remaining replica has them. A partition gets its leader once all of those run.",
    );
    print_endangered(&remains.image, others);
    let brokers = remains.image.brokers().map(|broker| broker.id);
    let brokers = listed(brokers.filter(|id| *id != me && !others.contains_key(id)));
    if !brokers.is_empty() {
        output::line(format_args!(
            "\nThese brokers may have a more complete log: {brokers}. Run this command on each to compare, and see --from."
        ));
    }
}

/// Names each partition whose complete replicas are all on the lost nodes.
fn print_endangered(image: &Image, lost: &Others) {
    let is_lost = |id: &i32| lost.contains_key(&BrokerId(*id));
    let mut gone = Vec::new();
    let mut behind = Vec::new();
    for topic in image.topics() {
        for (index, partition) in &topic.partitions {
            if partition.replicas.numbers().iter().all(is_lost) {
                gone.push(format!("{}-{index}", topic.name));
            } else if partition.isr.numbers().iter().chain(partition.elr()).all(is_lost) {
                behind.push(format!("{}-{index}", topic.name));
            }
        }
    }
    if !gone.is_empty() {
        output::line(format_args!(
            "- All records of partitions that only those controllers hold: {}.",
            gone.join(", ")
        ));
    }
    if !behind.is_empty() {
        output::line(format_args!(
            "- The newest records of partitions that need an unclean election, with no other replica in sync: {}.",
            behind.join(", ")
        ));
    }
}

fn listed(ids: impl Iterator<Item = impl ToString>) -> String {
    ids.map(|id| id.to_string()).collect::<Vec<_>>().join(", ")
}
