//! The command that changes the replication factor of topics.

use super::job::Job;
use super::observe::{measured, min_isr, settings};
use crate::cluster::{Cluster, Owner};
use crate::error::Error;
use crate::facts::Facts;
use crate::plan::{self, Move, Refusal};
use crate::words::counted;
use ottla_client::TopicPartition;
use ottla_wire::ids::BrokerId;
use std::time::Duration;

/// The reassignments that give a topic another replication factor.
#[derive(Clone, Debug)]
pub struct FactorPlan {
    /// One for each partition that changes.
    pub steps: Vec<FactorStep>,
    /// Why each of the other partitions with a different factor cannot change.
    pub refusals: Vec<Refusal>,
}

/// The reassignment of one partition.
#[derive(Clone, Debug)]
pub struct FactorStep {
    /// The partition.
    pub place: TopicPartition,
    /// Its replicas now.
    pub from: Vec<BrokerId>,
    /// Its new replicas.
    pub to: Vec<BrokerId>,
    /// Bytes that its new replicas have to copy.
    pub copied_bytes: u64,
}

impl FactorPlan {
    /// Returns what [`Job::replicate`] would do, and changes nothing. Fails if a request fails or the topic does not exist.
    pub fn of(cluster: &dyn Cluster, topic: &str, factor: usize) -> Result<FactorPlan, Error> {
        let facts = measured(cluster, Duration::ZERO)?;
        let first = TopicPartition::new(topic, 0);
        if facts.partition(&first).is_none() {
            return Err(Error::UnknownPartition(first));
        }
        let plan = plan::replicate(&facts, &[topic.to_owned()], factor);
        let step = |one: Move| FactorStep { copied_bytes: one.copied(), place: one.place, from: one.from, to: one.to };
        Ok(FactorPlan { steps: plan.moves.into_iter().map(step).collect(), refusals: plan.stuck })
    }
}

impl Job<'_> {
    /// Gives each partition of the topics `factor` replicas. It changes the partitions that it can, and fails for the others.
    pub fn replicate(&self, topics: &[String], factor: usize) -> Result<(), Error> {
        let mover = self.mover();
        mover.tidily(|| {
            mover.resume(&measured(self.cluster, Duration::ZERO)?)?;
            let facts = self.facts_for(topics, factor)?;
            let plan = plan::replicate(&facts, topics, factor);
            self.show(&facts, &plan.moves);
            self.show_stuck(&plan.stuck);
            let planned = plan.moves.len();
            let done = mover.carry_out(plan.moves, &|_| Ok(()))?;
            Error::unless_all_move(&plan.stuck)?;
            Error::unless_all_made(planned, done.len())
        })?;
        topics.iter().try_for_each(|topic| self.show_guarantee(topic, factor))
    }

    /// Measures the traffic only if something is copied. The throttle has to allow for it.
    fn facts_for(&self, topics: &[String], factor: usize) -> Result<Facts, Error> {
        let facts = measured(self.cluster, Duration::ZERO)?;
        let mut firsts = topics.iter().map(|topic| TopicPartition::new(topic, 0));
        if let Some(place) = firsts.find(|place| facts.partition(place).is_none()) {
            return Err(Error::UnknownPartition(place));
        }
        let copies = plan::replicate(&facts, topics, factor).moves.iter().any(|one| one.copied() > 0);
        if copies { measured(self.cluster, self.sample) } else { Ok(facts) }
    }

    fn show_guarantee(&self, topic: &str, factor: usize) -> Result<(), Error> {
        let least = min_isr(&settings(self.cluster, Owner::Topic(topic.to_owned()))?);
        let has = format!("Each partition of {topic} has {}", counted(factor, "replica"));
        self.say(&if factor < least {
            format!("{has}. That is below min.insync.replicas={least}, and acks=all waits only for these.")
        } else if factor == least && factor > 1 {
            format!("{has}. With min.insync.replicas={least}, it refuses acks=all while one of them is stopped.")
        } else {
            format!("{has}.")
        });
        Ok(())
    }
}
