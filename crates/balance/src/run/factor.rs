//! The command that changes the replication factor of topics.

use super::job::Job;
use super::observe::{measured, min_isr, settings};
use crate::cluster::Owner;
use crate::error::Error;
use crate::facts::Facts;
use crate::plan;
use crate::words::counted;
use ottla_client::TopicPartition;
use std::time::Duration;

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
