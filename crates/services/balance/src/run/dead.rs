//! Decides which brokers have been fenced for so long that the balancer replaces their replicas.

use crate::error::Error;
use crate::facts::{Facts, State};
use ottla_host::CollectTree;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::time::Duration;

/// The brokers' setting for that time.
pub(crate) const DEAD_BROKER_MS: &str = "ottla.balancer.dead.broker.ms";

/// For how long this balancer has seen each broker fenced. Another balancer begins anew, so it acts later and never earlier.
#[derive(Default)]
pub(super) struct FencedTimes(BTreeMap<BrokerId, Duration>);

impl FencedTimes {
    /// Takes the facts of a round that comes at least `interval` after the previous one.
    pub(super) fn note(&mut self, facts: &Facts, interval: Duration) {
        let fenced = facts.brokers.iter().filter(|broker| broker.state == State::Fenced);
        let time = |id| self.0.get(&id).map_or(Duration::ZERO, |time| time.saturating_add(interval));
        self.0 = fenced.map(|broker| (broker.id, time(broker.id))).collect_tree();
    }

    /// Returns the brokers that have been fenced for `limit`, and still have replicas.
    pub(super) fn overdue(&self, facts: &Facts, limit: Duration) -> Vec<BrokerId> {
        let has_replicas = |id: BrokerId| facts.partitions.iter().any(|partition| partition.is_on(&[id]));
        self.0.iter().filter(|(id, time)| **time >= limit && has_replicas(**id)).map(|(id, _)| *id).collect()
    }
}

/// Returns why the replicas of `dead` must stay now. A large outage usually ends, and copies would overload the other brokers.
pub(super) fn check_replacement(facts: &Facts, dead: &[BrokerId]) -> Result<(), Error> {
    let fenced = || facts.brokers.iter().filter(|broker| broker.state == State::Fenced);
    let serves = |rack: &str| facts.brokers.iter().any(|it| it.state.serves() && it.rack.as_deref() == Some(rack));
    let reason = if let Some(id) = dead.iter().find(|id| facts.state(**id) != State::Fenced) {
        format!("broker {id} is no longer fenced")
    } else if let Some(rack) = fenced().filter_map(|broker| broker.rack.as_deref()).find(|rack| !serves(rack)) {
        format!("all brokers of rack {rack} are fenced. If they are gone for good, add brokers and run `ottla drain`")
    } else if fenced().count() >= facts.serving().len() {
        "at least half of the brokers are fenced. If they are gone for good, drain and unregister them".to_owned()
    } else if let Some(partition) = facts.moving().next() {
        format!("{} is being reassigned", partition.place)
    } else {
        return Ok(());
    };
    Err(Error::Halted(reason))
}
