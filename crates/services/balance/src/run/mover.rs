//! Carries moves out in groups, and leaves neither a move nor a throttle behind when it is stopped.

use super::observe::{placement, size};
use super::throttles::{self, Marks};
use crate::cluster::Cluster;
use crate::error::Error;
use crate::facts::{Facts, Partition, State};
use crate::plan::{Move, Reason, next_group, summary};
use crate::words::{counted, ids};
use ottla_client::{RequestError, TopicPartition};
use ottla_host::Backoff;
use ottla_wire::ids::BrokerId;
use std::cell::Cell;
use std::time::Duration;

/// The first and the longest pause between two looks at the reassignments.
const POLL: Backoff = Backoff::up_to(Duration::from_millis(20), Duration::from_secs(1));
/// Time between two reports of progress. Each lists the log directories of the brokers that get replicas.
const MEASURE: Duration = Duration::from_secs(2);
/// Time between two checks whether the moves can go on.
const REVIEW: Duration = Duration::from_secs(10);
/// A move is cancelled when it could not go on at so many reviews in a row. A restart of a broker takes fewer.
const STUCK_REVIEWS: u32 = 6;
/// Looks for the end of a group in the metadata of brokers, which lags behind the controller.
const METADATA_LOOKS: u32 = 8;

/// How far the moves of a plan are.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Copied {
    /// Bytes that the new replicas have. A move that has ended counts in full, also if it was skipped.
    pub bytes: u64,
    /// Bytes that the plan copies, by the sizes of the partitions when it was made.
    pub total_bytes: u64,
}

pub(super) struct Mover<'a> {
    cluster: &'a dyn Cluster,
    /// Bytes a second that each broker sends, and receives, for moves.
    rate: u64,
    report: &'a dyn Fn(&str),
    progress: &'a dyn Fn(Copied),
    /// The progress without the group that is under way.
    settled: Cell<Copied>,
    has_reported_rates: Cell<bool>,
}

/// Decides before each group whether to go on.
pub(super) type Guard<'a> = &'a dyn Fn(&Facts) -> Result<(), Error>;

impl<'a> Mover<'a> {
    pub(super) fn new(
        cluster: &'a dyn Cluster,
        rate: u64,
        report: &'a dyn Fn(&str),
        progress: &'a dyn Fn(Copied),
    ) -> Mover<'a> {
        Mover { cluster, rate, report, progress, settled: Cell::default(), has_reported_rates: Cell::new(false) }
    }

    /// Runs `work`, and then lifts our throttles, however it has ended.
    pub(super) fn tidily<T>(&self, work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
        let result = work();
        let lifted = self.lift();
        if lifted.is_err() {
            (self.report)("Throttles may be left. Run the command again, or `ottla balance --cancel`.");
        }
        result.and_then(|done| Ok(lifted.map(|()| done)?))
    }

    pub(super) fn lift(&self) -> Result<(), RequestError> {
        let facts = placement(self.cluster)?;
        Marks::find(self.cluster, &facts)?.lift(self.cluster, &facts)
    }

    /// Returns the moves under way that a balance or a drain has begun.
    pub(super) fn begun(&self, facts: &Facts) -> Result<Vec<Move>, RequestError> {
        if facts.moving().next().is_none() {
            return Ok(Vec::new());
        }
        let marks = Marks::find(self.cluster, facts)?;
        let resumed = |partition: &Partition| {
            let moving = partition.moving.as_ref()?;
            let from = moving.replicas.iter().copied().filter(|id| !moving.adding.contains(id)).collect();
            Some(Move { from, to: partition.replicas.clone(), ..Move::new(partition, Vec::new(), Reason::Resumed) })
        };
        Ok(facts.moving().filter(|partition| marks.owns(partition)).filter_map(resumed).collect())
    }

    /// Takes over the moves of an earlier command, with this throttle. Returns when no partition is being reassigned.
    pub(super) fn resume(&self, facts: &Facts) -> Result<(), Error> {
        let group = self.begun(facts)?;
        if !group.is_empty() {
            (self.report)(&format!("Going on with the moves of an earlier command: {}.", summary(&group)));
            self.settled.set(Copied { bytes: 0, total_bytes: to_copy(&group) });
            self.see_through(&group, || self.limit(&group).map(|()| group.clone()))?;
        }
        self.wait_for_others()
    }

    /// Makes the moves, and returns those that were completed. A move is skipped if its partition has changed since the plan.
    pub(super) fn carry_out(&self, mut left: Vec<Move>, guard: Guard<'_>) -> Result<Vec<Move>, Error> {
        let (total, mut done) = (left.len(), Vec::new());
        let total_bytes = to_copy(&left);
        while !left.is_empty() {
            self.cluster.pause(Duration::ZERO)?;
            let facts = placement(self.cluster)?;
            guard(&facts)?;
            if facts.moving().next().is_some() {
                self.wait_for_others()?;
                continue;
            }
            let mut group = next_group(&mut left, self.rate);
            group.retain(|one| self.is_still_possible(&facts, one));
            if !group.is_empty() {
                let bytes = total_bytes.saturating_sub(to_copy(&left)).saturating_sub(to_copy(&group));
                self.settled.set(Copied { bytes, total_bytes });
                self.show_progress(0);
                (self.report)(&format!("Moving {}; {} of {total} partitions are done.", summary(&group), done.len()));
                done.extend(self.see_through(&group, || self.begin(&group))?);
            }
        }
        (self.progress)(Copied { bytes: total_bytes, total_bytes });
        Ok(done)
    }

    /// Cancels those of the moves that are still under way. The partitions keep their former replicas.
    pub(super) fn cancel(&self, group: &[Move]) -> Result<(), RequestError> {
        let running = self.running(group)?;
        if running.is_empty() {
            return Ok(());
        }
        let targets: Vec<(&TopicPartition, &[BrokerId])> = running.iter().map(|one| (&one.place, &[][..])).collect();
        let refused = self.cluster.reassign(&targets)?;
        refused.iter().for_each(|(_, error)| (self.report)(&format!("Not cancelled: {error}")));
        (self.report)(&format!(
            "Cancelled {} under way.",
            counted(running.len().saturating_sub(refused.len()), "move")
        ));
        Ok(())
    }

    /// Begins a group and waits for its end. Returns the moves that were completed.
    fn see_through(
        &self,
        group: &[Move],
        begin: impl FnOnce() -> Result<Vec<Move>, RequestError>,
    ) -> Result<Vec<Move>, Error> {
        let ended = begin().map_err(Error::from).and_then(|begun| self.watch(&begun).map(|()| begun));
        if ended.is_ok() {
            self.show_progress(to_copy(group));
        }
        // A move that cannot be cancelled keeps its throttle.
        let released = self.cancel(group).and_then(|()| {
            let running = self.running(group)?;
            let over: Vec<Move> = group.iter().filter(|one| !running.contains(one)).cloned().collect();
            throttles::release(self.cluster, &over)
        });
        let begun = ended?;
        released?;
        self.cluster.elect(&begun.iter().map(|one| one.place.clone()).collect::<Vec<_>>())?;
        self.completed(&begun)
    }

    /// Throttles the moves, then begins them. Brokers apply both in this order, because both are in one metadata log.
    fn begin(&self, group: &[Move]) -> Result<Vec<Move>, RequestError> {
        self.limit(group)?;
        let changed = group.iter().filter(|one| one.from != one.to);
        let targets: Vec<(&TopicPartition, &[BrokerId])> = changed.map(|one| (&one.place, &one.to[..])).collect();
        let refused = if targets.is_empty() { Vec::new() } else { self.cluster.reassign(&targets)? };
        refused.iter().for_each(|(_, error)| (self.report)(&format!("Skipped: {error}")));
        Ok(group.iter().filter(|one| refused.iter().all(|(place, _)| *place != one.place)).cloned().collect())
    }

    fn limit(&self, group: &[Move]) -> Result<(), RequestError> {
        let kept = throttles::limit(self.cluster, group, self.rate)?;
        if !kept.is_empty() && !self.has_reported_rates.replace(true) {
            (self.report)(&format!("Your own throttle rates hold on these brokers: {}.", ids(&kept)));
        }
        Ok(())
    }

    fn watch(&self, group: &[Move]) -> Result<(), Error> {
        let mut pauses = POLL.pauses();
        let mut unreviewed = Duration::ZERO;
        let mut unmeasured = Duration::ZERO;
        let mut stuck_reviews = 0;
        loop {
            let running = self.running(group)?;
            if running.is_empty() {
                return Ok(());
            }
            if unmeasured >= MEASURE {
                self.show_progress(to_copy(group).saturating_sub(self.missing_bytes(&running)?));
                unmeasured = Duration::ZERO;
            }
            if unreviewed >= REVIEW {
                let stuck = self.review(&running)?;
                stuck_reviews = if stuck.is_empty() { 0 } else { stuck_reviews + 1 };
                if stuck_reviews >= STUCK_REVIEWS && stuck.len() == running.len() {
                    (self.report)("The remaining moves lack a leader, or their new broker is not running.");
                    return Ok(());
                }
                unreviewed = Duration::ZERO;
            }
            let pause = pauses.next_pause();
            self.cluster.pause(pause)?;
            unreviewed += pause;
            unmeasured += pause;
        }
    }

    /// Reports the progress, given the bytes that the current group has copied.
    fn show_progress(&self, of_group: u64) {
        let settled = self.settled.get();
        (self.progress)(Copied { bytes: settled.bytes.saturating_add(of_group), ..settled });
    }

    /// Returns the bytes that the new replicas lack. A replica on a broker that does not run lacks all.
    fn missing_bytes(&self, running: &[Move]) -> Result<u64, RequestError> {
        let mut missing = to_copy(running);
        for broker in self.cluster.brokers()?.iter().filter(|broker| !broker.is_fenced) {
            let coming: Vec<&Move> = running.iter().filter(|one| one.added().any(|id| id == broker.id)).collect();
            if coming.is_empty() {
                continue;
            }
            let replicas = self.cluster.log_dirs(broker.id)?.into_iter().flat_map(|dir| dir.replicas);
            for replica in replicas.filter(|replica| !replica.is_future) {
                let planned = coming.iter().find(|one| one.place == replica.place).map_or(0, |one| one.bytes);
                missing = missing.saturating_sub(size(replica.bytes).min(planned));
            }
        }
        // A partition may have grown since the plan, so a move that still runs never counts as complete.
        Ok(missing.max(1))
    }

    /// Reports and returns the moves that cannot go on. Sets the throttles again, if something has lifted them.
    fn review(&self, running: &[Move]) -> Result<Vec<Move>, RequestError> {
        let facts = placement(self.cluster)?;
        self.limit(running)?;
        let is_stuck = |one: &&Move| {
            facts.partition(&one.place).is_none_or(|partition| partition.leader.is_none())
                || one.added().any(|id| !facts.state(id).serves())
                || (one.to.len() < one.from.len() && one.to.iter().any(|id| !facts.state(*id).serves()))
        };
        let stuck: Vec<Move> = running.iter().filter(is_stuck).cloned().collect();
        if let Some(Move { place, .. }) = stuck.first() {
            let count = counted(stuck.len(), "move");
            (self.report)(&format!("{count} cannot go on at the moment; see `ottla explain {place}`."));
        }
        Ok(stuck)
    }

    /// Returns the moves that are under way. A partition that the operator has sent elsewhere is not ours any more.
    fn running(&self, group: &[Move]) -> Result<Vec<Move>, RequestError> {
        let moving = self.cluster.moving()?;
        let is_running = |one: &&Move| {
            moving
                .get(&one.place)
                .is_some_and(|it| it.replicas.iter().filter(|id| !it.removing.contains(id)).eq(&one.to))
        };
        Ok(group.iter().filter(is_running).cloned().collect())
    }

    /// Returns the moves whose result the metadata shows. It waits for that, so that the next plan sees the result too.
    fn completed(&self, group: &[Move]) -> Result<Vec<Move>, Error> {
        let mut done = Vec::new();
        for look in 0..METADATA_LOOKS {
            let topics = self.cluster.topics()?;
            let now = |one: &Move| {
                let topic = &topics[topics.binary_search_by(|topic| topic.name.cmp(&one.place.topic)).ok()?];
                topic.partitions.get(usize::try_from(one.place.partition).ok()?).filter(|it| it.replicas == one.to)
            };
            done = group.iter().filter(|one| now(one).is_some()).cloned().collect();
            if group.iter().all(|one| now(one).is_some_and(|it| it.leader.as_ref() == one.to.first())) {
                break;
            }
            self.cluster.pause(POLL.first * (1 << look))?;
        }
        Ok(done)
    }

    fn wait_for_others(&self) -> Result<(), Error> {
        let moving = self.cluster.moving()?;
        let Some(first) = moving.keys().next() else { return Ok(()) };
        let count = counted(moving.len(), "reassignment");
        (self.report)(&format!("Waiting for {count} begun elsewhere, such as {first}; see `ottla explain {first}`."));
        while !self.cluster.moving()?.is_empty() {
            self.cluster.pause(POLL.longest)?;
        }
        Ok(())
    }

    fn is_still_possible(&self, facts: &Facts, one: &Move) -> bool {
        let is_unchanged = |partition: &Partition| {
            let replicas = &partition.replicas;
            partition.leader.is_some()
                && replicas.len() == one.from.len()
                && replicas.iter().all(|id| one.from.contains(id))
        };
        let is_possible = facts.partition(&one.place).is_some_and(is_unchanged)
            && one.added().all(|id| facts.state(id) == State::Open);
        if !is_possible {
            (self.report)(&format!("Skipped {}: it, or its new broker, has changed since the plan.", one.place));
        }
        is_possible
    }
}

fn to_copy(moves: &[Move]) -> u64 {
    moves.iter().map(Move::copied).fold(0, u64::saturating_add)
}
