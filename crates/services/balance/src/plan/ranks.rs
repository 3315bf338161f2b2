//! Moves that follow a topic's `ottla.leader.racks`.

use super::layout::Layout;
use super::moves::{Reason, Role};
use super::repair::targets;
use super::scale::Scale;

/// Gives each partition a replica in the best of its racks that has room, in place of its worst replica.
pub(super) fn reach_leader_racks(layout: &mut Layout<'_>) {
    let mut scale = Scale::new(layout, Role::Replica, &[]);
    for part in ranked(layout) {
        let replicas = &layout.parts[part].replicas;
        let worst = replicas
            .iter()
            .copied()
            .max_by_key(|node| (layout.rank(part, *node), layout.rack_mates(part, *node, *node)));
        let Some(source) = worst else { continue };
        let mut targets = targets(layout, part, source);
        targets.retain(|node| layout.rank(part, *node) < layout.best_rank(part));
        layout.retain_best_ranked(part, &mut targets);
        if let Some(target) = scale.lightest(layout, part, &targets) {
            scale.pass(layout, part, [source, target], Reason::LeaderRacks);
        }
    }
}

/// Sorts the replicas as the controller does, so that the preferred leader is in the best rack.
pub(super) fn order_replicas(layout: &mut Layout<'_>) {
    for part in ranked(layout) {
        let mut replicas = layout.parts[part].replicas.clone();
        replicas.sort_by_key(|node| layout.rank(part, *node));
        let first = layout.parts[part].replicas[0];
        if first != replicas[0] {
            layout.pass(Role::Leader, part, [first, replicas[0]], Reason::LeaderRacks);
        }
        layout.parts[part].replicas = replicas;
    }
}

/// Returns the partitions with leader racks that a balance may change.
fn ranked(layout: &Layout<'_>) -> Vec<usize> {
    let is_ranked = |part: &usize| layout.parts[*part].is_free && layout.facts.partitions[*part].leader_ranks.is_some();
    (0..layout.parts.len()).filter(is_ranked).collect()
}
