//! Evens out counts, disk use and traffic between the open brokers.
//!
//! A step lowers the excess in one measure and raises it in none. Excesses are whole numbers, so the search ends.

use super::layout::Layout;
use super::moves::{Measure, Reason, Role};
use super::repair::FILL_PERCENT;
use super::scale::{Load, MEASURES, Scale, Tolerance, add, rank};

/// Partitions of each of two brokers that are tried for an exchange.
const EXCHANGE_TRIES: usize = 8;

/// A partition that passes from one node to another, and one that may pass back.
struct Step {
    nodes: [usize; 2],
    part: usize,
    back: Option<usize>,
}

/// The search for a step in one measure.
struct Search<'a> {
    layout: &'a Layout<'a>,
    scale: &'a Scale,
    measure: Measure,
    tolerance: Tolerance,
}

/// Evens out each measure in which a step is due under the wide tolerance, until none is left.
pub(super) fn even_out(layout: &mut Layout<'_>, role: Role) {
    let mut scale = Scale::new(layout, role, &[]);
    loop {
        let before = layout.steps();
        for measure in MEASURES {
            let search = Search { layout, scale: &scale, measure, tolerance: Tolerance::Wide };
            if layout.open().any(|node| search.step_for(node, &mut Vec::new()).is_some()) {
                let by_distance = layout.open().map(|node| (-scale.deviation(node, measure).abs(), node)).collect();
                rank(by_distance).into_iter().for_each(|node| settle(layout, &mut scale, node, measure));
            }
        }
        if layout.steps() == before {
            return;
        }
    }
}

/// Takes steps until the node is within its narrow band, or no partner is left.
fn settle(layout: &mut Layout<'_>, scale: &mut Scale, node: usize, measure: Measure) {
    let mut tried = Vec::new();
    while let Some(step) = (Search { layout, scale, measure, tolerance: Tolerance::Narrow }).step_for(node, &mut tried)
    {
        let Step { nodes: [source, target], part, back } = step;
        let loads = [source, target].map(|node| (layout.id(node), scale.load(node, measure).unsigned_abs()));
        scale.pass(layout, part, [source, target], Reason::Uneven(scale.role, measure, loads));
        if let Some(back) = back {
            let reason = Reason::Exchanged(layout.facts.partitions[part].place.clone());
            scale.pass(layout, back, [target, source], reason);
        }
    }
}

impl Search<'_> {
    /// Returns a step with the partner that differs most from the node. Partners without one are added to `tried`.
    fn step_for(&self, node: usize, tried: &mut Vec<usize>) -> Option<Step> {
        let Search { layout, scale, measure, tolerance } = *self;
        let band = scale.band(node, measure, tolerance);
        if band.excess(scale.load(node, measure)) == 0 {
            return None;
        }
        let own = scale.deviation(node, measure);
        let gaps = layout.open().map(|other| ((scale.deviation(other, measure) - own) * own.signum(), other));
        let partners = gaps.filter(|(gap, other)| -gap > band.slack() && !tried.contains(other)).collect();
        for other in rank(partners) {
            let nodes = if own > 0.0 { [node, other] } else { [other, node] };
            let step = self.between(nodes);
            if step.is_some() {
                return step;
            }
            tried.push(other);
        }
        None
    }

    /// Returns the best single move from the first node to the second, else the best exchange.
    fn between(&self, nodes: [usize; 2]) -> Option<Step> {
        let parts = self.passable(nodes);
        let single = self.best(&mut parts.iter().map(|part| Step { nodes, part: *part, back: None }));
        if single.is_some() || parts.is_empty() || self.measure == Measure::Count {
            return single;
        }
        let gap = self.scale.deviation(nodes[0], self.measure) - self.scale.deviation(nodes[1], self.measure);
        let size = |part: usize| self.scale.amount(self.layout, part)[self.measure as usize] as f64;
        let small = rank(self.passable([nodes[1], nodes[0]]).into_iter().map(|part| (size(part), part)).collect());
        let ideal = gap / 2.0 + size(*small.first()?);
        let fitting = rank(parts.into_iter().map(|part| ((size(part) - ideal).abs(), part)).collect());
        let mut exchanges = fitting.iter().take(EXCHANGE_TRIES).flat_map(|part| {
            small.iter().take(EXCHANGE_TRIES).map(move |back| Step { nodes, part: *part, back: Some(*back) })
        });
        self.best(&mut exchanges)
    }

    /// Returns the partitions whose role may pass from the first node to the second. No role goes to a worse leader rack.
    fn passable(&self, [source, target]: [usize; 2]) -> Vec<usize> {
        let (layout, role) = (self.layout, self.scale.role);
        let may_pass = |part: &usize| {
            layout.parts[*part].is_free
                && layout.has_role(role, *part, source)
                && layout.may_pass(role, *part, source, target)
                && layout.rank(*part, target) <= layout.rank(*part, source)
        };
        layout.nodes[source].held.iter().copied().filter(may_pass).collect()
    }

    fn best(&self, steps: &mut dyn Iterator<Item = Step>) -> Option<Step> {
        let mut best: Option<(f64, Step)> = None;
        for step in steps {
            let mut amount = self.scale.amount(self.layout, step.part);
            if let Some(back) = step.back {
                add(&mut amount, self.scale.amount(self.layout, back), -1);
            }
            if self.helps(step.nodes, amount) {
                let cost = self.cost(&step, amount);
                if best.as_ref().is_none_or(|(least, _)| cost < *least) {
                    best = Some((cost, step));
                }
            }
        }
        best.map(|(_, step)| step)
    }

    /// Whether passing the amount is worth a step, harms no other measure, and fills no disk.
    fn helps(&self, nodes: [usize; 2], amount: Load) -> bool {
        let (scale, at) = (self.scale, self.measure as usize);
        let harms = |it: &Measure| scale.growth(nodes, *it, amount[*it as usize], Tolerance::Narrow) > 0;
        let bytes = amount[Measure::Disk as usize];
        let receiver = nodes[usize::from(bytes >= 0)];
        amount[at] as f64 >= scale.mean[at] / 2.0
            && scale.growth(nodes, self.measure, amount[at], self.tolerance) < 0
            && !MEASURES.iter().any(harms)
            && (scale.role == Role::Leader || self.layout.percent_with(receiver, bytes.unsigned_abs()) <= FILL_PERCENT)
    }

    /// Returns half the growth of the squared deviations, over all measures and the partition's topic.
    ///
    /// When counts are evened out, the other measures are taken relative to the count. An empty broker then fills with a
    /// typical mix. It would otherwise get the largest partitions first, and have no room for its count.
    fn cost(&self, step: &Step, amount: Load) -> f64 {
        let (Search { layout, scale, .. }, [source, target]) = (self, step.nodes);
        let gap = |measure| scale.surplus(target, measure) - scale.surplus(source, measure);
        let (base, base_gap) = if self.measure == Measure::Count { (1.0, gap(Measure::Count)) } else { (0.0, 0.0) };
        let mut cost = 0.0;
        for measure in MEASURES {
            let size = amount[measure as usize] as f64 / scale.mean[measure as usize] - base;
            // A measure in which nothing is loaded prefers no partition, because its term is the same for all.
            cost += size * (gap(measure) - base_gap + size);
        }
        let siblings = |node| layout.siblings(scale.role, step.part, node) as f64;
        cost + siblings(target) - siblings(source)
    }
}
