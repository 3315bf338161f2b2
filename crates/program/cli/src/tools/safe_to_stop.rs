//! `ottla safe-to-stop`: whether a broker may be stopped while clients go on. Scripts ask it before a restart.
//!
//! It agrees only if it has seen every partition of the broker, the settings of their topics, and the quorum, and
//! it counts only replicas whose brokers respond.

use crate::connection::{Bootstrap, quorum};
use crate::failure::Failure;
use crate::{configuration, connection, output};
use ottla_client::admin::{
    Brokers, Configs, LogDirs, PartitionDescription, QuorumDescription, QuorumReplica, TopicDescription, Topics,
};
use ottla_client::{Admin, RequestError, Topic, Wait};
use ottla_tools::units;
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Time between two checks with `--wait-seconds`.
const PAUSE: Duration = Duration::from_millis(500);
/// How long the node of `--server-config` may take to respond, in ms. A node that hangs must not delay its own stop for long.
const OWN_NODE_MS: &str = "10000";
/// A controller that has not fetched for so long counts as missing, in ms.
const SILENCE_MAX_MS: i64 = 5000;
/// What DescribeLogDirs and DescribeQuorum need.
const CLUSTER_RIGHT: &str = "Describe on the cluster";

/// Say whether a broker may be stopped: ends with 0 if every partition stays available, else with 1 and a list of those that do
/// not.
#[derive(clap::Args, Debug)]
pub(crate) struct Arguments {
    /// Id of the broker.
    #[arg(required_unless_present = "server_config")]
    broker: Option<i32>,
    #[command(flatten)]
    bootstrap: Bootstrap,
    /// The node's server.properties, which gives its id, its address and the login of brokers.
    #[arg(long, conflicts_with_all = ["broker", "bootstrap_server", "command_config"])]
    server_config: Option<PathBuf>,
    /// Wait up to this long, such as 90 or 2min, for replicas and controllers that are missing. A partition with too few replicas is not waited for.
    #[arg(long, default_value = "0", value_parser = units::seconds)]
    wait_seconds: Duration,
}

/// What a partition lacks without the broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Harm {
    /// Nobody else is in sync.
    NoLeader,
    /// So many replicas in sync are left, and acks=all needs more.
    TooFew { left: usize, needed: usize },
}

/// A reason against the stop.
struct Objection {
    text: String,
    /// Whether it ends when the other nodes have caught up.
    may_pass: bool,
    /// False if the harm could not be ruled out.
    is_certain: bool,
}

impl Objection {
    /// Returns the objection for a request that has failed. `right` is what the request needs.
    fn unknown(what: &str, right: &str, error: &RequestError) -> Objection {
        let refusals = [ErrorCode::CLUSTER_AUTHORIZATION_FAILED, ErrorCode::TOPIC_AUTHORIZATION_FAILED];
        let is_refused = error.code().is_some_and(|code| refusals.contains(&code));
        let why = if is_refused { format!("the user lacks {right}") } else { error.to_string() };
        Objection { text: format!("{what} cannot be checked: {why}"), may_pass: error.may_pass(), is_certain: false }
    }
}

/// Prints what would suffer.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let (admin, broker) = match (&arguments.server_config, arguments.broker) {
        (None, Some(broker)) => (arguments.bootstrap.admin()?, BrokerId(broker)),
        (file, _) => own_node(file.as_deref().ok_or_else(|| Failure::new("name the id of a broker"))?)?,
    };
    let deadline = Instant::now() + arguments.wait_seconds;
    let mut found = objections(&admin, broker)?;
    if let Some(first) = found.iter().find(|objection| objection.may_pass && !arguments.wait_seconds.is_zero()) {
        output::note(format_args!(
            "waiting for up to {} s, because {}",
            arguments.wait_seconds.as_secs_f64(),
            first.text
        ));
    }
    while found.iter().any(|objection| objection.may_pass) && Instant::now() < deadline {
        std::thread::sleep(PAUSE);
        found = objections(&admin, broker)?;
    }
    found.iter().for_each(|objection| output::line(&objection.text));
    let certain = found.iter().filter(|objection| objection.is_certain).count();
    if certain > 0 {
        let partitions = output::counted(certain as i64, "partition");
        return Err(Failure::new(format!("broker {broker} must not be stopped now: {partitions} would suffer")));
    } else if !found.is_empty() {
        return Err(Failure::new(format!("it is unknown whether broker {broker} may be stopped")));
    }
    output::line(format_args!("broker {broker} may be stopped"));
    Ok(())
}

/// Connects to the node of a `server.properties`.
fn own_node(file: &Path) -> Result<(Admin, BrokerId), Failure> {
    let config = configuration::load(file, &[])?;
    let mut properties = ottla_broker::client_settings(&config).ok_or_else(|| {
        Failure::new(format!(
            "node {0} is no broker: ask a broker with `safe-to-stop {0} --bootstrap-server …`",
            config.node_id
        ))
    })?;
    for name in ["socket.connection.setup.timeout.ms", "default.api.timeout.ms"] {
        properties.insert(name.to_owned(), OWN_NODE_MS.to_owned());
    }
    Ok((connection::client(&properties, Duration::ZERO)?.admin(), config.node_id))
}

fn objections(admin: &Admin, broker: BrokerId) -> Result<Vec<Objection>, Failure> {
    // These requests may wait for a broker that hangs, so they come before those whose results age.
    let held = held_topics(admin, broker);
    let silent = silent_brokers(admin, broker)?;
    let mut topics = admin.list(Topics::all()).wait()?;
    topics.iter_mut().flat_map(|topic| &mut topic.partitions).for_each(|partition| leave_out(partition, &silent));
    let quorum = quorum(admin);
    if let Ok(quorum) = &quorum {
        check_known(admin, broker, &topics, quorum.as_ref())?;
    }
    let mut found: Vec<Objection> = topics.iter().flat_map(|topic| objections_of_topic(admin, topic, broker)).collect();
    match held {
        Ok(held) => found.extend(objection_of_hidden(admin, held, &topics)),
        Err(error) => found.push(Objection::unknown("the list of the broker's replicas", CLUSTER_RIGHT, &error)),
    }
    found.extend(objection_of_quorum(quorum, broker));
    Ok(found)
}

/// Returns the other brokers that do not respond. A dead broker is listed as in sync until its session ends.
fn silent_brokers(admin: &Admin, broker: BrokerId) -> Result<BTreeSet<BrokerId>, RequestError> {
    let others = admin.list(Brokers::all()).wait()?.into_iter().map(|other| other.id).filter(|id| *id != broker);
    let mut silent = BTreeSet::new();
    for (id, dirs) in admin.describe(LogDirs::of(others)).wait()? {
        if let Some(error) = dirs.err().filter(is_silence) {
            output::note(format_args!("broker {id} does not respond, so its replicas do not count: {error}"));
            silent.insert(id);
        }
    }
    Ok(silent)
}

/// Whether the broker has not responded. A refusal shows that it runs.
fn is_silence(error: &RequestError) -> bool {
    error.code() != Some(ErrorCode::CLUSTER_AUTHORIZATION_FAILED)
}

fn leave_out(partition: &mut PartitionDescription, silent: &BTreeSet<BrokerId>) {
    partition.isr.retain(|id| !silent.contains(id));
}

/// Fails for an id that no node has. Nothing depends on it, but the node that the user means is another.
fn check_known(
    admin: &Admin,
    node: BrokerId,
    topics: &[TopicDescription],
    quorum: Option<&QuorumDescription>,
) -> Result<(), Failure> {
    let mut in_quorum = quorum.into_iter().flat_map(|quorum| quorum.voters.iter().chain(&quorum.observers));
    let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
    if in_quorum.any(|replica| replica.id == node) || partitions.any(|partition| partition.replicas.contains(&node)) {
        return Ok(());
    }
    // Kafka before 4.0 does not list fenced brokers.
    let brokers = admin.list(Brokers::all().with_fenced()).wait().or_else(|_| admin.list(Brokers::all()).wait())?;
    if brokers.iter().any(|broker| broker.id == node) {
        return Ok(());
    }
    Err(Failure::new(format!(
        "the cluster has no node {node}; `ottla cluster list-endpoints --include-fenced-brokers` lists its brokers"
    )))
}

/// Returns the topics in the log directories of a broker. Unlike metadata, these do not depend on rights on topics. A node that
/// does not serve as a broker has none that could suffer.
fn held_topics(admin: &Admin, broker: BrokerId) -> Result<BTreeSet<String>, RequestError> {
    let mut topics = BTreeSet::new();
    for dirs in admin.describe(LogDirs::of([broker])).wait()?.into_values() {
        match dirs {
            Err(error) if error.code() == Some(ErrorCode::BROKER_NOT_AVAILABLE) => {}
            dirs => topics.extend(dirs?.into_iter().flat_map(|dir| dir.replicas).map(|replica| replica.place.topic)),
        }
    }
    Ok(topics)
}

fn objection_of_hidden(admin: &Admin, mut held: BTreeSet<String>, shown: &[TopicDescription]) -> Option<Objection> {
    for topic in shown {
        held.remove(&topic.name);
    }
    let first = held.first()?;
    let what = format!("{} of the broker, such as {first},", output::counted(held.len() as i64, "topic"));
    Some(match admin.describe(Topic::named(first)).wait() {
        Err(error) if error.code() != Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) => {
            Objection::unknown(&what, "Describe on the topic", &error)
        }
        Ok(_) | Err(_) => {
            let text = format!("{what} cannot be checked: it is being created or deleted");
            Objection { text, may_pass: true, is_certain: false }
        }
    })
}

fn objections_of_topic(admin: &Admin, topic: &TopicDescription, broker: BrokerId) -> Vec<Objection> {
    if !topic.partitions.iter().any(|partition| partition.isr.contains(&broker)) {
        return Vec::new();
    }
    let mut found = Vec::new();
    // Without the setting, a partition that would have no leader is still named.
    let needed = min_isr(admin, &topic.name).unwrap_or_else(|error| {
        let what = format!("min.insync.replicas of {}", topic.name);
        found.push(Objection::unknown(&what, "DescribeConfigs on the topic", &error));
        1
    });
    for partition in &topic.partitions {
        let place = format!("{}-{}", topic.name, partition.partition);
        let text = match harm(partition, broker, needed) {
            None => continue,
            Some(Harm::NoLeader) => format!("{place} would have no leader: no other replica is in sync"),
            Some(Harm::TooFew { left, needed }) => format!(
                "{place} would refuse acks=all: {left} of {needed} replicas that min.insync.replicas demands would be in sync"
            ),
        };
        found.push(Objection { text, may_pass: partition.isr.len() < partition.replicas.len(), is_certain: true });
    }
    found
}

fn min_isr(admin: &Admin, topic: &str) -> Result<usize, RequestError> {
    let settings = admin.describe(Configs::topic(topic)).wait()?;
    let setting = settings.iter().find(|setting| setting.name == "min.insync.replicas");
    setting.and_then(|setting| setting.value.as_deref()?.parse().ok()).ok_or_else(|| RequestError::Refused {
        subject: format!("topic {topic}"),
        code: ErrorCode::INVALID_CONFIG,
        message: Some("the broker shows no number for it".to_owned()),
    })
}

fn objection_of_quorum(
    described: Result<Option<QuorumDescription>, RequestError>,
    node: BrokerId,
) -> Option<Objection> {
    let text = match described {
        Ok(quorum) => {
            let quorum = quorum?;
            let (left, all) = (voters_left(&quorum, node)?, quorum.voters.len());
            format!("__cluster_metadata-0 would have no leader: {left} of {all} controllers would run")
        }
        Err(error) if error.may_pass() => format!("__cluster_metadata-0 has no leader that responds: {error}"),
        Err(error) => return Some(Objection::unknown("the quorum", CLUSTER_RIGHT, &error)),
    };
    Some(Objection { text, may_pass: true, is_certain: true })
}

/// Returns how many voters would run without this one, if they are no majority because another is missing.
fn voters_left(quorum: &QuorumDescription, node: BrokerId) -> Option<usize> {
    let now = quorum.voters.iter().filter_map(|voter| voter.fetched_ms).max();
    let is_running = |voter: &&QuorumReplica| match now {
        Some(now) => voter.fetched_ms.is_some_and(|at| now.saturating_sub(at) < SILENCE_MAX_MS),
        // Kafka before 3.3 reports only offsets.
        None => voter.end >= quorum.high_watermark,
    };
    let running: Vec<BrokerId> = quorum.voters.iter().filter(is_running).map(|voter| voter.id).collect();
    let left = running.len() - usize::from(running.contains(&node));
    (running.contains(&node) && running.len() < quorum.voters.len() && left <= quorum.voters.len() / 2).then_some(left)
}

/// What a partition would lack that has all it needs now.
fn harm(partition: &PartitionDescription, broker: BrokerId, min_isr: usize) -> Option<Harm> {
    let left = partition.isr.iter().filter(|id| **id != broker).count();
    let needed = min_isr.min(partition.replicas.len());
    if left == partition.isr.len() {
        None
    } else if left == 0 {
        Some(Harm::NoLeader)
    } else {
        (left < needed && partition.isr.len() >= needed).then_some(Harm::TooFew { left, needed })
    }
}

#[cfg(test)]
mod tests;
