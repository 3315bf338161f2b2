//! Tells members where the state of each partition is served, for interactive queries.

use crate::group::streams::request::Hosted;
use crate::group::streams::state::Member;
use crate::group::streams::tasks::{Role, TaskId, by_subtopology};
use crate::group::streams::topology::{Topology, inputs};
use ottla_host::CollectTree;
use ottla_metadata::Image;
use std::collections::BTreeSet;

/// Returns what a member serves, or None if it has no endpoint. Warm-up tasks count as standby tasks.
pub(super) fn hosted(member: &Member, topology: &Topology, image: &Image) -> Option<Hosted> {
    let replicas = member.assigned.of(Role::Standby).union(member.assigned.of(Role::Warmup));
    Some(Hosted {
        endpoint: member.endpoint.clone()?,
        active: partitions(member.assigned.of(Role::Active), topology, image),
        standby: partitions(replicas, topology, image),
    })
}

/// Returns the input partitions of tasks. A topic with fewer partitions than the subtopology has tasks lacks some.
fn partitions<'a>(
    tasks: impl IntoIterator<Item = &'a TaskId>,
    topology: &Topology,
    image: &Image,
) -> Vec<(String, Vec<i32>)> {
    let mut all = Vec::new();
    for (id, indexes) in by_subtopology(tasks) {
        let names: BTreeSet<&str> = topology.subtopologies.get(id).into_iter().flat_map(inputs).collect_tree();
        for topic in names.into_iter().filter_map(|name| image.topic(name)) {
            let exists = |index: &i32| usize::try_from(*index).is_ok_and(|index| index < topic.partitions.len());
            all.push((topic.name.to_string(), indexes.iter().copied().filter(exists).collect::<Vec<_>>()));
        }
    }
    all.retain(|(_, indexes)| !indexes.is_empty());
    all
}
