//! Whether moves are done.

use super::Ended;
use super::moves::{Location, locate};
use super::plan::{Plan, Replica, list};
use super::state::replicas;
use super::throttle;
use crate::output;
use ottla_client::admin::Reassignments;
use ottla_client::{Admin, TopicPartition, Wait};
use ottla_host::CollectTree;
use std::collections::BTreeSet;

/// Prints the state of each partition and replica of the plan. Once nothing moves any more, the throttles are removed.
pub(super) fn run(admin: &Admin, plan: &Plan, preserve_throttles: bool) -> Result<(), Ended> {
    let wanted = plan.assignment();
    let moving = admin.list(Reassignments::all()).wait()?;
    let topics: BTreeSet<&str> = wanted.keys().map(|place| place.topic.as_str()).collect_tree();
    let present = replicas(admin, &topics)?;
    output::line("Status of partition reassignment:");
    for (place, wanted) in &wanted {
        let moves = moving.contains_key(place);
        output::line(partition(place, moves, present.get(place).map(Vec::as_slice).unwrap_or_default(), wanted));
    }
    let located = locate(admin, plan.directories.keys())?;
    let mut pending = false;
    let mut lines = Vec::new();
    for (replica, location) in &located {
        let (line, done) = directory(replica, location, &plan.directories[replica]);
        lines.push(line);
        pending |= !done;
    }
    // An empty line stands for no replicas, as in Kafka's tool.
    output::line(lines.join("\n"));
    if moving.is_empty() && !pending && !preserve_throttles {
        throttle::clear(admin, &wanted)?;
    }
    Ok(())
}

fn partition(place: &TopicPartition, moves: bool, present: &[i32], wanted: &[i32]) -> String {
    if moves {
        return format!("Reassignment of partition {place} is still in progress.");
    }
    if present == wanted {
        return format!("Reassignment of partition {place} is completed.");
    }
    let (present, wanted) = (list(present), list(wanted));
    format!("There is no active reassignment of partition {place}, but replica set is {present} rather than {wanted}.")
}

/// What is to be said of a replica, and whether its move has ended.
fn directory(replica: &Replica, location: &Location, wanted: &str) -> (String, bool) {
    let Replica { broker, place } = replica;
    match (&location.current, &location.future) {
        (None, _) => {
            let text = format!(
                "Partition {place} is not found in any live log dir on broker {broker}. There is likely an offline log \
                 directory on the broker."
            );
            (text, false)
        }
        (Some(current), None) if current == wanted => {
            (format!("Reassignment of replica {replica} completed successfully."), true)
        }
        (Some(current), None) => {
            let text =
                format!("Partition {place} on broker {broker} is not being moved from log dir {current} to {wanted}.");
            (text, true)
        }
        (Some(_), Some(future)) if future == wanted => {
            (format!("Reassignment of replica {replica} is still in progress."), false)
        }
        (Some(_), Some(future)) => {
            let text =
                format!("Partition {place} on broker {broker} is being moved to log dir {future} instead of {wanted}.");
            (text, false)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Location, Replica, directory, partition};
    use ottla_client::TopicPartition;

    #[test]
    fn a_partition_is_done_once_it_is_where_it_should_be() {
        let shown = |moves, present: &[i32]| partition(&TopicPartition::new("a", 0), moves, present, &[1, 2]);
        assert_eq!(shown(false, &[1, 2]), "Reassignment of partition a-0 is completed.");
        assert_eq!(shown(true, &[1, 2]), "Reassignment of partition a-0 is still in progress.");
        assert!(shown(false, &[3]).ends_with("but replica set is 3 rather than 1,2."));
    }

    #[test]
    fn a_replica_is_done_unless_it_moves_or_cannot_be_found() {
        let replica = Replica { broker: 1, place: TopicPartition::new("a", 0) };
        let at = |current: Option<&str>, future: Option<&str>| {
            let location = Location { current: current.map(str::to_owned), future: future.map(str::to_owned) };
            directory(&replica, &location, "/new")
        };
        assert_eq!(at(Some("/new"), None), ("Reassignment of replica a-0-1 completed successfully.".to_owned(), true));
        assert!(at(Some("/old"), None).1, "it was cancelled");
        assert!(!at(Some("/old"), Some("/new")).1);
        assert!(at(Some("/old"), Some("/other")).0.ends_with("moved to log dir /other instead of /new."));
        assert!(!at(None, None).1);
    }
}
