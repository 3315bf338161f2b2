//! Power losses within what the cluster promises to survive, and the elections that follow them.

use super::World;
use crate::quorum::partition;
use ottla_metadata::image::{NO_LEADER, Partition};
use ottla_wire::ids::BrokerId;

impl World {
    /// Plants the bug that a new cluster has no eligible leader replicas. It meets the same power losses.
    pub(crate) fn plant_level_0(&mut self) {
        self.quorum.drop_eligible_leaders();
    }

    /// With durable acknowledgements any machines may lose power. Otherwise one at a time may, if two replicas must have
    /// each record. A reassignment can complete with a single replica in sync, so there must be no brokers to move to.
    pub(super) fn may_lose_power(&self) -> bool {
        self.is_durable || (self.is_protected() && self.brokers.values().all(|broker| !broker.is_damaged))
    }

    fn is_protected(&self) -> bool {
        !self.is_old && self.min_insync == 2 && self.brokers.len() == 3
    }

    /// Gives a power loss something to destroy. Amid faults, two replicas are seldom in sync for long enough to commit.
    pub(super) fn commit_first_records(&mut self) {
        if self.is_durable || !self.is_protected() {
            return;
        }
        for _ in 0..4 {
            self.stay_calm(4);
            self.produce(BrokerId(1));
        }
    }

    /// Cuts off any part of the log that was not synced. Without a journal that is the whole log.
    pub(super) fn lose_power(&mut self, id: BrokerId) {
        self.meet("power loss");
        let is_durable = self.is_durable;
        let broker = &self.brokers[&id];
        let synced = if is_durable { broker.kept } else { broker.log.start() };
        let to = synced.plus(self.random.below((broker.log.end().0 - synced.0) as u64 + 1) as i64);
        let is_last = partition(self.quorum.newest()).is_some_and(|fact| fact.isr.as_slice() == [id]);
        if is_last && to.0 < self.committed.len() as i64 {
            self.meet("power loss of the last replica in sync");
        }
        let broker = self.broker(id);
        broker.log.truncate(to);
        broker.has_rebooted = true;
        broker.is_damaged = !is_durable;
    }

    /// The controller sends a broker the questions that it has for an unclean election.
    pub(super) fn survey(&mut self, id: BrokerId) {
        let (broker, kept) = (&self.brokers[&id], self.ends(id).counted);
        if self.quorum.survey(id, broker.log.start(), |current, epoch| broker.end_of(kept, current, epoch)) {
            self.meet("survey");
            self.check_isr();
        }
    }

    /// Follows the changes of the ISR.
    pub(super) fn note_election(&mut self, fact: &Partition) {
        let former = std::mem::replace(&mut self.isr, fact.isr.as_slice().to_vec());
        if fact.leader != NO_LEADER && !former.contains(&fact.leader) {
            if fact.recovery == 0 && !self.committed.is_empty() {
                self.meet("eligible replica elected");
            }
            // As in Kafka, DeleteRecords does not wait for fenced replicas. One that was away still has those records.
            let start = self.brokers[&fact.leader].log.start();
            self.gone = self.gone.min(start);
            self.outside_starts.insert(fact.leader_epoch, start);
        }
        for id in fact.isr.as_slice() {
            let broker = self.broker(*id);
            broker.is_damaged &= !broker.is_running;
        }
    }
}
