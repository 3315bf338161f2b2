//! Moves between the log directories of a broker.

use super::Ended;
use super::plan::{Assignment, Directories, Replica};
use crate::connection::Trouble;
use crate::failure::Failure;
use crate::output;
use ottla_client::admin::{self, Brokers, LogDirs};
use ottla_client::{Admin, TopicPartition, Wait, pipelined};
use ottla_host::CollectTree;
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Between two attempts to begin a move: a replica may first have to come to its broker.
const AGAIN: Duration = Duration::from_millis(100);

/// The directory in which a replica is, and the one to which it moves.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Location {
    pub(super) current: Option<String>,
    pub(super) future: Option<String>,
}

/// Where these replicas are.
pub(super) fn locate<'a>(
    admin: &Admin,
    replicas: impl Iterator<Item = &'a Replica>,
) -> Result<BTreeMap<Replica, Location>, Trouble> {
    let mut found: BTreeMap<Replica, Location> = replicas.map(|it| (it.clone(), Location::default())).collect_tree();
    let brokers: BTreeSet<BrokerId> = found.keys().map(|replica| BrokerId(replica.broker)).collect_tree();
    for (broker, directories) in admin.describe(LogDirs::of(brokers)).wait()? {
        for directory in directories? {
            for replica in directory.replicas {
                let Some(location) = found.get_mut(&Replica { broker: broker.0, place: replica.place }) else {
                    continue;
                };
                let which = if replica.is_future { &mut location.future } else { &mut location.current };
                *which = Some(directory.path.clone());
            }
        }
    }
    Ok(found)
}

/// The directory of each replica of an assignment that can be found. A reassignment often replaces a broker that is down.
pub(super) fn current(admin: &Admin, assignment: &Assignment) -> Result<Directories, Trouble> {
    let running = admin.list(Brokers::all()).wait()?;
    let replica = |place: &TopicPartition, broker: &i32| {
        running.iter().any(|node| node.id.0 == *broker).then(|| Replica { broker: *broker, place: place.clone() })
    };
    let replicas = assignment.iter().flat_map(|(place, brokers)| brokers.iter().filter_map(|id| replica(place, id)));
    let replicas: Vec<Replica> = replicas.collect();
    let located = locate(admin, replicas.iter())?;
    Ok(located.into_iter().filter_map(|(replica, location)| Some((replica, location.current?))).collect_tree())
}

/// Begins to move replicas, and tries again until each has begun or `timeout` is over.
pub(super) fn begin(admin: &Admin, directories: &Directories, timeout: Duration) -> Result<(), Ended> {
    let since = Instant::now();
    let mut pending = directories.clone();
    loop {
        for replica in alter(admin, &pending)? {
            let directory = pending.remove(&replica).unwrap_or_default();
            output::line(format_args!(
                "Successfully started moving log directory to {directory} for replica {} with broker {} ",
                replica.place, replica.broker
            ));
        }
        if pending.is_empty() {
            return Ok(());
        }
        if since.elapsed() >= timeout {
            let plural = if pending.len() == 1 { "" } else { "s" };
            let replicas: Vec<String> = pending.keys().map(ToString::to_string).collect();
            let replicas = replicas.join(",");
            let text = format!("Timed out before log directory move{plural} could be started for: {replicas}");
            return Err(Ended::Terse(text));
        }
        std::thread::sleep(AGAIN);
    }
}

/// Sends the moves to their brokers; returns those that have begun.
fn alter(admin: &Admin, directories: &Directories) -> Result<BTreeSet<Replica>, Trouble> {
    let mut begun = BTreeSet::new();
    let moves = directories
        .iter()
        .map(|(replica, path)| admin::Replica::of(replica.place.clone(), BrokerId(replica.broker), path));
    for (replica, result) in directories.keys().zip(pipelined(moves.map(|moved| admin.alter(moved))).wait()) {
        match result {
            Ok(()) => drop(begun.insert(replica.clone())),
            Err(error) if error.code() == Some(ErrorCode::REPLICA_NOT_AVAILABLE) => {}
            Err(error) => {
                let text = Trouble::from(error).text();
                return Err(Failure::new(format!("Failed to alter dir for {replica}: {text}")).into());
            }
        }
    }
    Ok(begun)
}
