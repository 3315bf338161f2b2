//! Moves that are made whatever they do to the balance: out of a shared rack, and off a full disk.

use super::layout::Layout;
use super::moves::{Reason, Role};
use super::scale::{Scale, rank};

/// A balance fills no broker beyond this percentage of its room.
pub(super) const FILL_PERCENT: u64 = 80;
/// Above this percentage a broker gives replicas away, until it is at [`FILL_PERCENT`].
const FULL_PERCENT: u64 = 85;

/// Moves replicas that share a rack to racks without one. A cluster in which some brokers have no rack is left alone.
pub(super) fn spread_over_racks(layout: &mut Layout<'_>) {
    let brokers = &layout.facts.brokers;
    if layout.open().any(|node| brokers[node].rack.is_none()) {
        return;
    }
    let mut scale = Scale::new(layout, Role::Replica, &[]);
    for part in 0..layout.parts.len() {
        if !layout.parts[part].is_free {
            continue;
        }
        // Followers go first, so that the leader stays.
        for slot in (0..layout.parts[part].replicas.len()).rev() {
            let source = layout.parts[part].replicas[slot];
            if layout.rack_mates(part, source, source) == 0 {
                continue;
            }
            let mut targets = targets(layout, part, source);
            targets.retain(|target| layout.rack_mates(part, source, *target) == 0);
            if let Some(target) = scale.lightest(layout, part, &targets) {
                let reason = Reason::SameRack(brokers[source].rack.clone().unwrap_or_default());
                scale.pass(layout, part, [source, target], reason);
            }
        }
    }
}

/// Moves the largest replicas off brokers that are nearly full.
pub(super) fn relieve_full_disks(layout: &mut Layout<'_>) {
    let full: Vec<usize> = layout.open().filter(|node| layout.percent_with(*node, 0) > FULL_PERCENT).collect();
    for source in full {
        let mut scale = Scale::new(layout, Role::Replica, &[]);
        for part in largest_first(layout, &layout.nodes[source].held) {
            let percent = layout.percent_with(source, 0);
            if percent <= FILL_PERCENT || layout.facts.partitions[part].bytes == 0 {
                break;
            }
            if layout.parts[part].is_free
                && let Some(target) = scale.lightest(layout, part, &targets(layout, part, source))
            {
                scale.pass(layout, part, [source, target], Reason::Full(layout.id(source), percent));
            }
        }
    }
}

pub(super) fn largest_first(layout: &Layout<'_>, parts: &[usize]) -> Vec<usize> {
    rank(parts.iter().map(|part| (-(layout.facts.partitions[*part].bytes as f64), *part)).collect())
}

pub(super) fn targets(layout: &Layout<'_>, part: usize, source: usize) -> Vec<usize> {
    let bytes = layout.facts.partitions[part].bytes;
    let takes = |target: &usize| {
        layout.may_pass(Role::Replica, part, source, *target) && layout.percent_with(*target, bytes) <= FILL_PERCENT
    };
    layout.open().filter(takes).collect()
}
