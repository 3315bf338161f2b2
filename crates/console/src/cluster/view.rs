//! The facts that one user may see. They are a reduced copy, so that no page or finding can reach another name.

use super::facts::{Change, Facts, GroupFacts, Subject};
use std::ops::Deref;
use std::sync::Arc;

/// The names in a user's own responses to Metadata and ListGroups, each list sorted.
pub(crate) struct Names {
    pub(crate) topics: Vec<String>,
    pub(crate) groups: Vec<String>,
    /// Whether the user has the right Describe on the cluster, which DescribeLogDirs and DescribeQuorum need.
    pub(crate) describes_cluster: bool,
}

/// What one user sees of one round. Clones are cheap.
#[derive(Clone)]
pub(crate) struct View(Arc<Facts>);

impl View {
    /// Returns the view of the login that has made the survey.
    pub(super) fn whole(facts: Arc<Facts>) -> View {
        View(facts)
    }

    pub(super) fn reduced(facts: &Facts, names: &Names) -> View {
        View(Arc::new(reduce(facts, names)))
    }
}

impl Deref for View {
    type Target = Facts;

    fn deref(&self) -> &Facts {
        &self.0
    }
}

fn has(sorted: &[String], name: &str) -> bool {
    sorted.binary_search_by(|known| known.as_str().cmp(name)).is_ok()
}

fn reduce(facts: &Facts, names: &Names) -> Facts {
    let group = |group: &Arc<GroupFacts>| {
        if group.by_topic().all(|positions| has(&names.topics, &positions[0].topic)) {
            return group.clone();
        }
        let mut group = GroupFacts::clone(group);
        group.positions.retain(|position| has(&names.topics, &position.topic));
        Arc::new(group)
    };
    let is_seen = |change: &&Change| match &change.subject {
        Subject::Broker(_) => true,
        Subject::Topic(name) => has(&names.topics, name),
        Subject::Group(name) => has(&names.groups, name),
    };
    let mut brokers = facts.brokers.clone();
    if !names.describes_cluster {
        brokers.iter_mut().for_each(|broker| broker.disks.clear());
    }
    Facts {
        at: facts.at,
        cluster_id: facts.cluster_id.clone(),
        brokers,
        quorum: facts.quorum.clone().filter(|_| names.describes_cluster),
        topics: facts.topics.iter().filter(|topic| has(&names.topics, &topic.name)).cloned().collect(),
        groups: facts.groups.iter().filter(|group| has(&names.groups, &group.name)).map(group).collect(),
        changes: facts.changes.iter().filter(is_seen).cloned().collect(),
        fault: facts.fault.clone(),
    }
}
