//! The continuous balancer. Every broker that has it on runs this loop, and the one with the lowest id does the work.

use super::dead::{DEAD_BROKER_MS, FencedTimes, check_replacement};
use super::job::Job;
use super::mover::Guard;
use super::observe::{balancing_broker, measured, placement, settings, value};
use super::throttles::Marks;
use crate::cluster::{Cluster, Owner};
use crate::error::Error;
use crate::facts::{Facts, State};
use crate::plan::{self, Move, Racks, summary};
use crate::words::ids;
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
        let mut fenced = FencedTimes::default();
        while cluster.pause(self.interval).is_ok() {
            match self.round(&job, &mut marks, &mut fenced) {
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
    fn round(&self, job: &Job<'_>, seen: &mut Marks, fenced: &mut FencedTimes) -> Result<(), Error> {
        let cluster = job.cluster;
        // After a round without facts, it is unknown which brokers were back meanwhile.
        let known = std::mem::take(fenced);
        if balancing_broker(cluster)? != Some(self.id) {
            return Ok(());
        }
        let facts = placement(cluster)?;
        *fenced = known;
        fenced.note(&facts, self.interval);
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
        let dead = self.dead_brokers(cluster, &facts, fenced)?;
        if !dead.is_empty() {
            return self.replace(job, &facts, &dead);
        }
        check(&facts)?;
        let facts = measured(cluster, job.sample)?;
        check(&facts)?;
        job.show_hidden(&facts);
        self.carry_out(job, plan::balance(&facts), &check)
    }

    /// Returns the brokers whose replicas are to be replaced.
    fn dead_brokers(&self, cluster: &dyn Cluster, facts: &Facts, fenced: &FencedTimes) -> Result<Vec<BrokerId>, Error> {
        if facts.brokers.iter().all(|broker| broker.state != State::Fenced) {
            return Ok(Vec::new());
        }
        let own = settings(cluster, Owner::Broker(self.id))?;
        let limit = value(&own, DEAD_BROKER_MS).and_then(|text| text.trim().parse().ok());
        Ok(limit.map(|limit| fenced.overdue(facts, Duration::from_millis(limit))).unwrap_or_default())
    }

    /// Moves the replicas off dead brokers as a drain does, but sets no cordon. A broker that returns is filled again.
    fn replace(&self, job: &Job<'_>, facts: &Facts, dead: &[BrokerId]) -> Result<(), Error> {
        check_replacement(facts, dead)?;
        let facts = measured(job.cluster, job.sample)?;
        let plan = plan::drain(&facts, dead, Racks::KeepApart);
        if plan.moves.is_empty() {
            let reason = plan.stuck.first().map_or("their partitions have no leader".to_owned(), ToString::to_string);
            return Err(Error::Halted(format!("replicas cannot leave the dead brokers {}: {reason}", ids(dead))));
        }
        (job.report)(&format!(
            "These brokers have been fenced for {DEAD_BROKER_MS}, and lose their replicas: {}.",
            ids(dead)
        ));
        self.carry_out(job, plan.moves, &|facts| check_replacement(facts, dead))
    }

    /// Makes the moves for as long as `check` agrees, and this broker runs the balancer.
    fn carry_out(&self, job: &Job<'_>, moves: Vec<Move>, check: Guard<'_>) -> Result<(), Error> {
        if moves.is_empty() {
            return Ok(());
        }
        moves.iter().for_each(|one| (job.report)(&one.to_string()));
        let guard = |facts: &Facts| match balancing_broker(job.cluster)? {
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
