//! The loads of brokers in one role, and their fair shares.

use super::layout::Layout;
use super::moves::{Measure, Reason, Role};

pub(super) const MEASURES: [Measure; 3] = [Measure::Count, Measure::Disk, Measure::Traffic];
/// Differences of disk use below this part of a broker's room are not worth a move.
const ROOM_PARTS: i64 = 100;
/// The same in bytes, if a broker does not report its room.
const DISK_SLACK_BYTES: i64 = 1_000_000_000;
/// Differences of traffic below this many bytes a second are not worth a move.
const TRAFFIC_SLACK: i64 = 1_000_000;

/// An amount in each measure.
pub(super) type Load = [i64; 3];

/// Percent by which a load may differ from its fair share.
#[derive(Clone, Copy)]
pub(super) enum Tolerance {
    /// Nothing moves until a load is this far off. The margin keeps noise in the measurements from causing moves.
    Wide = 10,
    /// Once something moves, loads are brought this close.
    Narrow = 5,
}

/// The loads that need no move: `low ≤ load ≤ high`.
#[derive(Clone, Copy, Default)]
pub(super) struct Band {
    low: i64,
    high: i64,
}

pub(super) struct Scale {
    pub(super) role: Role,
    loads: Vec<Load>,
    shares: Vec<[f64; 3]>,
    /// By node and measure: the wide band and the narrow one.
    bands: Vec<[[Band; 2]; 3]>,
    /// The amount of an average partition, at least 1.
    pub(super) mean: [f64; 3],
}

impl Band {
    fn around(share: f64, least_slack: i64, tolerance: Tolerance) -> Band {
        let slack = (share * f64::from(tolerance as u8) / 100.0).max(least_slack as f64);
        Band { low: (share - slack).ceil().min(share.floor()) as i64, high: (share + slack).max(share.ceil()) as i64 }
    }

    /// Returns the square of the distance from the band. It is exact, so that sums of it cannot fall for ever.
    pub(super) fn excess(self, load: i64) -> i128 {
        let distance = i128::from((self.low - load).max(load - self.high).max(0));
        distance * distance
    }

    pub(super) fn slack(self) -> f64 {
        (self.high - self.low) as f64 / 2.0
    }
}

impl Scale {
    /// Shares the load of the open nodes, and of the `leaving` ones, among the open nodes. Disk use is shared by their room.
    pub(super) fn new(layout: &Layout<'_>, role: Role, leaving: &[usize]) -> Scale {
        let mut scale = Scale { role, loads: Vec::new(), shares: Vec::new(), bands: Vec::new(), mean: [1.0; 3] };
        let mut total = [0; 3];
        for (at, node) in layout.nodes.iter().enumerate() {
            let mut load = [0; 3];
            for part in node.held.iter().filter(|part| layout.has_role(role, **part, at)) {
                add(&mut load, scale.amount(layout, *part), 1);
            }
            add(&mut total, load, i64::from(node.is_open || leaving.contains(&at)));
            scale.loads.push(load);
        }
        scale.mean = total.map(|sum| (sum as f64 / total[0].max(1) as f64).max(1.0));
        let brokers = &layout.facts.brokers;
        let equal = 1.0 / layout.open().count().max(1) as f64;
        let all_room: Option<f64> = layout.open().map(|node| Some(brokers[node].capacity? as f64)).sum();
        for broker in brokers {
            let of_room = broker.capacity.zip(all_room).map_or(equal, |(room, all)| room as f64 / all.max(1.0));
            let shares = [total[0] as f64 * equal, total[1] as f64 * of_room, total[2] as f64 * equal];
            let slacks = [0, broker.capacity.map_or(DISK_SLACK_BYTES, |room| room as i64 / ROOM_PARTS), TRAFFIC_SLACK];
            let bands =
                |at: usize| [Tolerance::Wide, Tolerance::Narrow].map(|it| Band::around(shares[at], slacks[at], it));
            scale.bands.push([bands(0), bands(1), bands(2)]);
            scale.shares.push(shares);
        }
        scale
    }

    /// Returns what a partition adds to the node that has the role for it. Leading takes no room.
    pub(super) fn amount(&self, layout: &Layout<'_>, part: usize) -> Load {
        let partition = &layout.facts.partitions[part];
        [1, if self.role == Role::Replica { partition.bytes as i64 } else { 0 }, partition.traffic as i64]
    }

    pub(super) fn load(&self, node: usize, measure: Measure) -> i64 {
        self.loads[node][measure as usize]
    }

    /// Returns by how much the node is above its fair share.
    pub(super) fn deviation(&self, node: usize, measure: Measure) -> f64 {
        self.load(node, measure) as f64 - self.shares[node][measure as usize]
    }

    /// Returns the deviation in average partitions, so that measures can be added.
    pub(super) fn surplus(&self, node: usize, measure: Measure) -> f64 {
        self.deviation(node, measure) / self.mean[measure as usize]
    }

    pub(super) fn band(&self, node: usize, measure: Measure, tolerance: Tolerance) -> Band {
        self.bands[node][measure as usize][usize::from(matches!(tolerance, Tolerance::Narrow))]
    }

    /// Returns by how much the excess of two nodes grows if `amount` passes from the first to the second.
    pub(super) fn growth(&self, [source, target]: [usize; 2], measure: Measure, amount: i64, of: Tolerance) -> i128 {
        let change = |node, amount| {
            let (band, load) = (self.band(node, measure, of), self.load(node, measure));
            band.excess(load + amount) - band.excess(load)
        };
        change(source, -amount) + change(target, amount)
    }

    /// Passes the role for a partition from the first node to the second.
    pub(super) fn pass(&mut self, layout: &mut Layout<'_>, part: usize, nodes: [usize; 2], reason: Reason) {
        let amount = self.amount(layout, part);
        add(&mut self.loads[nodes[0]], amount, -1);
        add(&mut self.loads[nodes[1]], amount, 1);
        layout.pass(self.role, part, nodes, reason);
    }

    /// Returns the candidate on which the partition disturbs the balance least.
    pub(super) fn lightest(&self, layout: &Layout<'_>, part: usize, candidates: &[usize]) -> Option<usize> {
        let amount = self.amount(layout, part);
        let cost = |node: usize| {
            let of = |it: &Measure| self.surplus(node, *it) * amount[*it as usize] as f64 / self.mean[*it as usize];
            MEASURES.iter().map(of).sum::<f64>() + layout.siblings(self.role, part, node) as f64
        };
        let costs = candidates.iter().map(|node| (cost(*node), *node));
        costs.min_by(|left, right| left.0.total_cmp(&right.0)).map(|(_, node)| node)
    }
}

pub(super) fn add(sum: &mut Load, amount: Load, times: i64) {
    *sum = [sum[0] + amount[0] * times, sum[1] + amount[1] * times, sum[2] + amount[2] * times];
}

/// Sorts by the number, and equal numbers by index, so that the order depends on nothing else.
pub(super) fn rank(mut items: Vec<(f64, usize)>) -> Vec<usize> {
    items.sort_unstable_by(|left, right| left.0.total_cmp(&right.0).then(left.1.cmp(&right.1)));
    items.into_iter().map(|(_, index)| index).collect()
}
