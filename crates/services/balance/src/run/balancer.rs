//! The continuous balancer. Every broker that has it on runs this loop, and the one with the lowest id does the work.

use super::job::Job;
use super::observe::{balancing_broker, measured, placement};
use super::throttles::Marks;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::facts::{Facts, State};
use crate::plan::{self, summary};
use ottla_wire::ids::BrokerId;
use std::time::Duration;

/// Longest time for which traffic is measured.
const SAMPLE_MAX: Duration = Duration::from_secs(30);

/// The balancer of one broker.
#[derive(Clone, Copy, Debug)]
pub struct Balancer {
    /// The broker's `node.id`.
    pub id: BrokerId,
    /// `ottla.balancer.interval.ms`.
    pub interval: Duration,
    /// `ottla.balancer.throttle.bytes.per.second`.
    pub rate: u64,
}

impl Balancer {
    /// Balances after each interval, until it is stopped.
    pub fn run(&self, cluster: &dyn Cluster) {
        let report = |line: &str| tracing::info!("balancer: {line}");
        let progress = &|copied| tracing::debug!(?copied, "balancer: progress");
        let job = Job { cluster, rate: self.rate, sample: self.interval.min(SAMPLE_MAX), report: &report, progress };
        let (mut marks, mut reported) = (Marks::default(), String::new());
        while cluster.pause(self.interval).is_ok() {
            match self.round(&job, &mut marks) {
                Ok(()) => reported.clear(),
                Err(Error::Stopped) => return,
                Err(error) if error.to_string() == reported => {}
                Err(error @ Error::Halted(_)) => {
                    reported = error.to_string();
                    tracing::info!("the balancer waits, because {error}");
                }
                Err(error) => {
                    reported = error.to_string();
                    tracing::warn!(%error, "the balancer has failed, and tries again after ottla.balancer.interval.ms");
                }
            }
        }
    }

    /// Makes one plan and carries it out. `seen` has the throttles that the previous round found.
    fn round(&self, job: &Job<'_>, seen: &mut Marks) -> Result<(), Error> {
        let cluster = job.cluster;
        if balancing_broker(cluster)? != Some(self.id) {
            return Ok(());
        }
        let facts = placement(cluster)?;
        let marks = Marks::find(cluster, &facts)?;
        let before = std::mem::replace(seen, marks.clone());
        // A command that runs changes its throttles with each group. Those that stay the same belong to one that was killed.
        if !marks.is_empty() {
            if marks == before {
                let mover = job.mover();
                let mut stuck = mover.begun(&facts)?;
                stuck.retain(|one| one.added().any(|id| !facts.state(id).serves()));
                mover.cancel(&stuck)?;
                marks.lift(cluster, &facts)?;
            }
            return Err(Error::Halted("a balance or a drain has set throttles".to_owned()));
        }
        check(&facts)?;
        let facts = measured(cluster, job.sample)?;
        check(&facts)?;
        job.show_hidden(&facts);
        let moves = plan::balance(&facts);
        if moves.is_empty() {
            return Ok(());
        }
        moves.iter().for_each(|one| (job.report)(&one.to_string()));
        let guard = |facts: &Facts| match balancing_broker(cluster)? {
            Some(id) if id == self.id => check(facts),
            Some(_) | None => Err(Error::Halted("another broker has taken over".to_owned())),
        };
        let mover = job.mover();
        let done = mover.tidily(|| mover.carry_out(moves, &guard))?;
        (job.report)(&format!("Moved {}.", summary(&done)));
        Ok(())
    }
}

/// Returns why the balancer must not begin a move now.
fn check(facts: &Facts) -> Result<(), Error> {
    let cordoned: Vec<BrokerId> =
        facts.brokers.iter().filter(|it| it.state == State::Cordoned).map(|it| it.id).collect();
    let reason = if let Some(partition) = facts.moving().next() {
        format!("{} is being reassigned", partition.place)
    } else if let Some(partition) = facts.partitions.iter().find(|partition| !partition.is_whole()) {
        format!("{} is under-replicated", partition.place)
    } else if let Some(partition) = facts.partitions.iter().find(|partition| partition.is_on(&cordoned)) {
        format!("{} is on a cordoned broker, which may be being drained", partition.place)
    } else {
        return Ok(());
    };
    Err(Error::Halted(reason))
}
