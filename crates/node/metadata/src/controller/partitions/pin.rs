//! The racks in which a topic wants its leaders (`ottla.leader.racks`).
//!
//! A pin only chooses among replicas that may lead anyway, so it never costs availability or records. The controller keeps
//! the replicas in the order of the pin. So the first replica stays the preferred leader for all tools, and for Apache Kafka.

use ottla_host::CollectTree;
use ottla_wire::Uuid;
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeSet;

use crate::controller::Refusal;
use crate::image::Image;
use crate::settings::describe::Configs;
use crate::settings::topic::LEADER_RACKS;

/// The racks of one topic, the best first. Without racks, all brokers rank the same.
pub(crate) struct LeaderPin<'a> {
    image: &'a Image,
    racks: Vec<&'a str>,
}

impl<'a> LeaderPin<'a> {
    /// Returns the pin of a topic with these settings of its own.
    pub(crate) fn new(image: &'a Image, own: Option<&'a Configs>) -> LeaderPin<'a> {
        let listed = own.and_then(|own| own.get(LEADER_RACKS)).into_iter().flat_map(|text| text.split(','));
        LeaderPin { image, racks: listed.map(str::trim).filter(|rack| !rack.is_empty()).collect() }
    }

    /// Returns the pin of an existing topic.
    pub(crate) fn of_topic(image: &'a Image, name: &str) -> LeaderPin<'a> {
        LeaderPin::new(image, image.topic_configs(name).map(|own| &**own))
    }

    pub(crate) fn is_set(&self) -> bool {
        !self.racks.is_empty()
    }

    /// Refuses a rack that no registered broker has, because a misspelt name would have no effect.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        let known = || self.image.brokers().filter_map(|broker| broker.rack.as_deref());
        let Some(rack) = self.racks.iter().find(|rack| known().all(|other| other != **rack)) else { return Ok(()) };
        let known: BTreeSet<&str> = known().collect_tree();
        let remedy = if known.is_empty() {
            "Give the brokers a broker.rack first.".to_owned()
        } else {
            format!("The racks are {}.", Vec::from_iter(known).join(", "))
        };
        let text = format!("{LEADER_RACKS} names the rack {rack}, which no broker has. {remedy}");
        Err(Refusal::new(ErrorCode::INVALID_CONFIG, text))
    }

    /// Returns the position of the broker's rack. Brokers in all other racks share the last position.
    pub(crate) fn rank(&self, id: BrokerId) -> usize {
        let is_there = |rack: &&str| self.image.broker(id).is_some_and(|broker| broker.rack.as_deref() == Some(*rack));
        self.racks.iter().position(is_there).unwrap_or(self.racks.len())
    }

    /// Returns the first of the replicas that rank best.
    pub(crate) fn best(&self, mut replicas: impl Iterator<Item = BrokerId>) -> Option<BrokerId> {
        if self.is_set() { replicas.min_by_key(|id| self.rank(*id)) } else { replicas.next() }
    }

    /// Returns the winner of a preferred election: the best replica, or else one in a better rack than that of `leader`.
    pub(crate) fn preferred(
        &self,
        replicas: impl Iterator<Item = BrokerId> + Clone,
        leader: BrokerId,
        is_eligible: impl Fn(BrokerId) -> bool,
    ) -> Option<BrokerId> {
        let best = self.best(replicas.clone()).filter(|id| is_eligible(*id));
        best.or_else(|| self.best(replicas.filter(|id| self.rank(*id) < self.rank(leader) && is_eligible(*id))))
    }

    /// Sorts replicas by rank, and keeps the order within a rank.
    pub(crate) fn order(&self, replicas: &mut [BrokerId]) {
        replicas.sort_by_key(|id| self.rank(*id));
    }

    /// Gives a new partition a replica in the best rack that takes replicas, in place of its worst one.
    pub(crate) fn reach_best_rack(&self, replicas: &mut [BrokerId], topic: Uuid, index: i32) {
        if !self.is_set() {
            return;
        }
        let open = self.image.brokers().filter(|broker| broker.is_active() && !broker.is_cordoned());
        let mut open: Vec<BrokerId> = open.map(|broker| broker.id).collect();
        let Some(best) = open.iter().map(|id| self.rank(*id)).min() else { return };
        if replicas.iter().any(|id| self.rank(*id) <= best) {
            return;
        }
        open.retain(|id| self.rank(*id) == best);
        // The topic id is random, so topics begin at different brokers.
        let turn = usize::from(topic.0[15]) + index.unsigned_abs() as usize;
        if let Some(worst) = replicas.iter_mut().max_by_key(|id| self.rank(**id)) {
            *worst = open[turn % open.len()];
        }
    }
}
