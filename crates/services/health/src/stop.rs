//! Whether a node may be stopped while clients go on.
//!
//! A stop is safe only if the facts have every partition of the broker, the settings of their topics, and the quorum.
//! A replica counts only if its broker responds and its disk has room.

use crate::facts::{Facts, Gap, PartitionFacts, TopicFacts};
use crate::words::counted;
use ottla_wire::ids::BrokerId;

const NO_CLUSTER_RIGHT: &str = "the user lacks Describe on the cluster";
const NO_RESPONSE: &str = "the request has failed";

/// A reason against the stop.
#[derive(Debug)]
pub struct Objection {
    /// The partition and its harm, or what could not be checked.
    pub text: String,
    /// Whether it ends when the other nodes have caught up.
    pub may_pass: bool,
    /// What would suffer.
    pub harm: Harm,
}

/// What suffers by a stop.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Harm {
    /// A partition, while the node is away.
    Partition,
    /// The node, which may not come back.
    Restart,
    /// A harm could only not be ruled out.
    Unknown,
}

impl Objection {
    fn refused(what: &str, why: &str) -> Objection {
        Objection { text: format!("{what} cannot be checked: {why}"), may_pass: false, harm: Harm::Unknown }
    }

    fn unread(what: &str, why: &str) -> Objection {
        Objection { may_pass: true, ..Objection::refused(what, why) }
    }
}

/// Returns whether the facts prove that no node has this id. Nothing depends on it, but the user means another node.
pub fn is_stranger(facts: &Facts, node: BrokerId) -> bool {
    let may_be_in_quorum = match &facts.quorum {
        Some(quorum) => quorum.voters.iter().any(|(id, _)| *id == node.0) || quorum.observers.contains(&node.0),
        None => facts.quorum_fault.is_some() || facts.gaps.contains(&Gap::Quorum),
    };
    !may_be_in_quorum && facts.broker(node.0).is_none()
}

/// Returns what would suffer without a node, and what could not be checked.
pub fn objections(facts: &Facts, node: BrokerId) -> Vec<Objection> {
    let of_topics = facts.topics.iter().flat_map(|topic| of_topic(facts, topic, node));
    of_topics.chain(of_unlisted(facts, node)).chain(of_quorum(facts, node)).chain(of_restart(facts, node)).collect()
}

fn of_restart(facts: &Facts, node: BrokerId) -> Option<Objection> {
    let broker = facts.broker(node.0)?;
    if broker.is_condition_unread {
        return Some(Objection::unread("the broker's certificate files", NO_RESPONSE));
    }
    let text = format!(
        "a restart would load files that the broker has refused: {}",
        broker.condition.refused_renewal.as_ref().or(broker.condition.refused_groups.as_ref())?
    );
    Some(Objection { text, may_pass: false, harm: Harm::Restart })
}

fn of_topic(facts: &Facts, topic: &TopicFacts, node: BrokerId) -> Vec<Objection> {
    let held = || topic.partitions.iter().enumerate().filter(|(_, partition)| partition.isr.contains(&node));
    let mut found = Vec::new();
    if topic.settings.is_none() && held().next().is_some() {
        let what = format!("min.insync.replicas of {}", topic.name);
        found.push(if topic.are_settings_refused {
            Objection::refused(&what, "the user lacks DescribeConfigs on the topic")
        } else {
            Objection::unread(&what, NO_RESPONSE)
        });
    }
    for (number, partition) in held() {
        let others = || partition.isr.iter().filter(|id| **id != node && facts.responds(**id));
        let left = others().filter(|id| !partition.full.contains(id)).count();
        found.extend(harm(topic, partition, others().count(), left).map(|harm| Objection {
            text: format!("{}-{number} {harm}", topic.name),
            may_pass: others().count() + 1 < partition.replicas.len(),
            harm: Harm::Partition,
        }));
    }
    found
}

/// Returns what a partition would lack that it has now. Of its other in-sync replicas, `running` respond and `left` have room.
fn harm(topic: &TopicFacts, partition: &PartitionFacts, running: usize, left: usize) -> Option<String> {
    let needed = topic.min_isr(partition);
    if running == 0 {
        return Some("would have no leader: no other replica is in sync".to_owned());
    }
    let full = if left < running { ", because a disk is full" } else { "" };
    (left + 1 == needed).then(|| {
        format!(
            "would refuse acks=all: {left} of {needed} replicas that min.insync.replicas demands would be in sync{full}"
        )
    })
}

/// A node that does not serve as a broker has no replica that could suffer.
fn of_unlisted(facts: &Facts, node: BrokerId) -> Option<Objection> {
    if facts.broker(node.0).filter(|broker| !broker.is_down)?.disks.is_empty() {
        let what = "the list of the broker's replicas";
        let is_refused = facts.responds(node) && facts.gaps.contains(&Gap::Names);
        return Some(if is_refused {
            Objection::refused(what, NO_CLUSTER_RIGHT)
        } else {
            Objection::unread(what, NO_RESPONSE)
        });
    }
    let unlisted = facts.unlisted.get(&node.0)?;
    let what = format!("{} of the broker, such as {},", counted(unlisted.count, "topic"), unlisted.example);
    Some(if unlisted.is_refused {
        Objection::refused(&what, "the user lacks Describe on the topic")
    } else {
        Objection::unread(&what, "it is being created or deleted")
    })
}

/// A complete quorum of one or two voters may be stopped, because no wait would help it.
fn of_quorum(facts: &Facts, node: BrokerId) -> Option<Objection> {
    let certain = |text| Objection { text, may_pass: true, harm: Harm::Partition };
    if let Some(fault) = &facts.quorum_fault {
        return Some(certain(format!("__cluster_metadata-0 has no leader that responds: {fault}")));
    }
    if facts.gaps.contains(&Gap::Quorum) {
        return Some(Objection::refused("the quorum", NO_CLUSTER_RIGHT));
    }
    let quorum = facts.quorum.as_ref().filter(|quorum| quorum.voters.contains(&(node.0, true)))?;
    let left = quorum.running() - 1;
    let all = quorum.voters.len();
    (quorum.running() < all && left < quorum.majority())
        .then(|| certain(format!("__cluster_metadata-0 would have no leader: {left} of {all} controllers would run")))
}

#[cfg(test)]
mod tests {
    use super::{BrokerId, objections};

    /// Returns the objections to a stop of node 1.
    fn against(text: &str) -> String {
        let facts = crate::sample::facts(&format!("broker 1\ndisk /a\nbroker 2\nbroker 3\nbroker 4 silent\n{text}"));
        objections(&facts, BrokerId(1)).into_iter().map(|objection| objection.text).collect()
    }

    fn of(min_isr: usize, partition: &str) -> String {
        against(&format!("topic t min.isr={min_isr}\npartition {partition}"))
    }

    #[test]
    fn broker_may_stop_if_enough_others_are_in_sync() {
        assert_eq!(of(2, "replicas=1,2,3"), "");
        assert!(of(2, "replicas=1,2,3 isr=1,2").starts_with("t-0 would refuse acks=all: 1 of 2"));
        assert!(of(1, "replicas=1,2,3 isr=1").starts_with("t-0 would have no leader"));
        assert_eq!(of(2, "replicas=1,2,3 isr=2"), "", "it has no part in it");
        assert_eq!(of(3, "replicas=1,2,3 isr=1,2"), "", "acks=all is refused already");
    }

    #[test]
    fn replica_on_a_silent_broker_or_a_full_disk_does_not_count() {
        assert!(of(2, "replicas=1,2,4").contains("1 of 2"));
        assert!(of(2, "replicas=1,2,3 full=3").ends_with("because a disk is full"));
    }

    #[test]
    fn controller_must_not_stop_while_the_majority_depends_on_it() {
        for safe in ["1,2,3", "1,2,3 silent=1", "1,2,3,4,5 silent=5", "1"] {
            assert_eq!(against(&format!("quorum voters={safe}")), "");
        }
        assert!(against("quorum voters=1,2,3 silent=3").ends_with("1 of 3 controllers would run"));
    }

    #[test]
    fn quorum_without_a_leader_and_one_that_the_user_may_not_see_are_reasons() {
        assert!(against("controllers are silent").contains("has no leader that responds"));
        assert!(against("no-cluster-right").starts_with("the quorum cannot be checked"));
    }
}
