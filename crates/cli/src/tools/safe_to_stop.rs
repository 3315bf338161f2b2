//! `ottla safe-to-stop`: whether a broker may be stopped while clients go on. Scripts ask it before a restart.

use super::topics::min_isr;
use crate::failure::Failure;
use crate::{configuration, connection, output};
use ottla_client::admin::{PartitionDescription, Quorum, QuorumDescription, Topics};
use ottla_client::{Admin, RequestError, Wait};
use ottla_wire::ids::BrokerId;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Time between two checks with `--wait-seconds`.
const PAUSE: Duration = Duration::from_millis(500);
/// How long the node of `--server-config` may take to respond, in ms. A node that hangs must not delay its own stop for long.
const OWN_NODE_MS: &str = "10000";
/// A controller that has not fetched for so long counts as missing, in ms.
const SILENCE_MAX_MS: i64 = 5000;

/// Say whether a broker may be stopped: ends with 0 if every partition stays available, else with 1 and a list of those that do
/// not.
#[derive(clap::Args, Debug)]
pub(crate) struct Arguments {
    /// Id of the broker.
    #[arg(required_unless_present = "server_config")]
    broker: Option<i32>,
    /// Brokers to connect to, `host:port,…`.
    #[arg(long, default_value = "localhost:9092")]
    bootstrap_server: String,
    /// Properties of the connection.
    #[arg(long)]
    command_config: Option<String>,
    /// The node's server.properties, which gives its id, its address and the login of brokers.
    #[arg(long, conflicts_with_all = ["broker", "bootstrap_server", "command_config"])]
    server_config: Option<PathBuf>,
    /// Wait up to this long for replicas and controllers that are missing. A partition with too few replicas is not waited for.
    #[arg(long, default_value_t = 0)]
    wait_seconds: u32,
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
}

/// Prints what would suffer.
pub(crate) fn run(arguments: &Arguments) -> Result<(), Failure> {
    let (admin, broker) = match (&arguments.server_config, arguments.broker) {
        (None, Some(broker)) => {
            (connection::admin(&arguments.bootstrap_server, arguments.command_config.as_deref())?, BrokerId(broker))
        }
        (file, _) => own_node(file.as_deref().ok_or_else(|| Failure::new("name the id of a broker"))?)?,
    };
    let deadline = Instant::now() + Duration::from_secs(arguments.wait_seconds.into());
    let mut found = objections(&admin, broker)?;
    if let Some(first) = found.iter().find(|objection| objection.may_pass && arguments.wait_seconds > 0) {
        output::note(format_args!("waiting for up to {} s, because {}", arguments.wait_seconds, first.text));
    }
    while found.iter().any(|objection| objection.may_pass) && Instant::now() < deadline {
        std::thread::sleep(PAUSE);
        found = objections(&admin, broker)?;
    }
    found.iter().for_each(|objection| output::line(&objection.text));
    if !found.is_empty() {
        let partitions = output::counted(found.len() as i64, "partition");
        return Err(Failure::new(format!("broker {broker} must not be stopped now: {partitions} would suffer")));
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
    let mut found = Vec::new();
    for topic in admin.list(Topics::all()).wait()? {
        let is_here = |partition: &&PartitionDescription| partition.isr.contains(&broker);
        let here: Vec<&PartitionDescription> = topic.partitions.iter().filter(is_here).collect();
        if here.is_empty() {
            continue;
        }
        let needed = min_isr(admin, &topic.name)?;
        for partition in here {
            let place = format!("{}-{}", topic.name, partition.partition);
            let text = match harm(partition, broker, needed) {
                None => continue,
                Some(Harm::NoLeader) => format!("{place} would have no leader: no other replica is in sync"),
                Some(Harm::TooFew { left, needed }) => format!(
                    "{place} would refuse acks=all: {left} of {needed} replicas that min.insync.replicas demands would be in sync"
                ),
            };
            found.push(Objection { text, may_pass: partition.isr.len() < partition.replicas.len() });
        }
    }
    found.extend(objection_of_quorum(admin.describe(Quorum).wait(), broker));
    Ok(found)
}

fn objection_of_quorum(described: Result<QuorumDescription, RequestError>, node: BrokerId) -> Option<Objection> {
    let text = match described {
        Ok(quorum) => {
            let (left, all) = (voters_left(&quorum, node)?, quorum.voters.len());
            format!("__cluster_metadata-0 would have no leader: {left} of {all} controllers would run")
        }
        Err(error) if error.may_pass() => format!("__cluster_metadata-0 has no leader that responds: {error}"),
        // A user without rights on the cluster and a cluster with ZooKeeper have no quorum to describe.
        Err(_) => return None,
    };
    Some(Objection { text, may_pass: true })
}

/// Returns how many voters would run without this one, if they are no majority because another is missing.
fn voters_left(quorum: &QuorumDescription, node: BrokerId) -> Option<usize> {
    let now = quorum.voters.iter().filter_map(|voter| voter.fetched_ms).max()?;
    let is_running = |fetched: Option<i64>| fetched.is_some_and(|at| now.saturating_sub(at) < SILENCE_MAX_MS);
    let running: Vec<BrokerId> =
        quorum.voters.iter().filter(|voter| is_running(voter.fetched_ms)).map(|voter| voter.id).collect();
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
mod tests {
    use super::{
        BrokerId, Harm, PartitionDescription, QuorumDescription, RequestError, harm, objection_of_quorum, voters_left,
    };
    use ottla_client::admin::QuorumReplica;
    use ottla_wire::ErrorCode;
    use ottla_wire::ids::LeaderEpoch;

    fn partition(replicas: &[i32], isr: &[i32]) -> PartitionDescription {
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect();
        PartitionDescription {
            partition: 0,
            leader: None,
            leader_epoch: LeaderEpoch(0),
            replicas: ids(replicas),
            isr: ids(isr),
            offline: Vec::new(),
            eligible: None,
            last_eligible: None,
        }
    }

    #[test]
    fn a_broker_may_stop_if_enough_others_are_in_sync() {
        let of = |replicas: &[i32], isr: &[i32], min| harm(&partition(replicas, isr), BrokerId(1), min);
        assert_eq!(of(&[1, 2, 3], &[1, 2, 3], 2), None);
        assert_eq!(of(&[1, 2, 3], &[1, 2], 2), Some(Harm::TooFew { left: 1, needed: 2 }));
        assert_eq!(of(&[1, 2, 3], &[1], 1), Some(Harm::NoLeader));
        assert_eq!(of(&[1, 2, 3], &[2], 2), None, "it has no part in it");
        assert_eq!(of(&[1, 2, 3], &[1, 2], 3), None, "acks=all is refused already");
    }

    #[test]
    fn controller_must_not_stop_while_the_majority_depends_on_it() {
        let of = |fetched: &[Option<i64>]| {
            let voter = |(id, fetched_ms): (i32, &Option<i64>)| QuorumReplica {
                id: BrokerId(id),
                directory: None,
                end: 0,
                fetched_ms: *fetched_ms,
                caught_up_ms: None,
                endpoints: Vec::new(),
            };
            let voters = (1..).zip(fetched).map(voter).collect();
            let quorum = QuorumDescription {
                leader: BrokerId(2),
                leader_epoch: 1,
                high_watermark: 0,
                voters,
                observers: Vec::new(),
            };
            voters_left(&quorum, BrokerId(1))
        };
        let (now, long_ago) = (Some(60_000), Some(1000));
        assert_eq!(
            [of(&[now, now, now]), of(&[long_ago, now, now]), of(&[now, now, now, now, None]), of(&[now])],
            [None; 4]
        );
        assert_eq!([of(&[now, now, long_ago]), of(&[now, now, None])], [Some(1); 2]);
    }

    #[test]
    fn quorum_without_a_leader_is_a_reason_and_one_that_the_user_may_not_see_is_none() {
        let objects = |code| {
            let refused = RequestError::Refused { subject: "the quorum".to_owned(), code, message: None };
            objection_of_quorum(Err(refused), BrokerId(1)).is_some()
        };
        assert!(objects(ErrorCode::REQUEST_TIMED_OUT) && objects(ErrorCode::NOT_LEADER_OR_FOLLOWER));
        assert!(!objects(ErrorCode::CLUSTER_AUTHORIZATION_FAILED));
    }
}
