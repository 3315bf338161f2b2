//! The commands: balance a cluster, drain brokers, and take either back.

use super::mover::{Copied, Mover};
use super::observe::{CORDON, LEADER_RACKS, balancing_broker, items, measured, placement, settings};
use super::throttles::Marks;
use crate::cluster::{Cluster, Edit, Owner};
use crate::error::Error;
use crate::facts::{Facts, Partition, State};
use crate::plan::{self, Move, Plan, Racks, Refusal, summary};
use crate::words::{bytes, counted, ids};
use ottla_host::CollectTree;
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;
use std::time::Duration;

/// Plans that one drain makes at most. A further plan finds new topics, and partitions whose move was skipped.
const DRAIN_ROUNDS: usize = 5;
/// The controller learns of a cordon with the broker's next heartbeat, 2 s later by default. Until then it places new topics.
const CORDON_LAG: Duration = Duration::from_millis(2500);

/// What all commands need. Each fails if a request fails or the user stops it, and may then be run again.
pub struct Job<'a> {
    /// The cluster.
    pub cluster: &'a dyn Cluster,
    /// Bytes a second that each broker sends, and receives, for moves.
    pub rate: u64,
    /// How long traffic is measured before a plan.
    pub sample: Duration,
    /// Takes the plan and the steps, line by line.
    pub report: &'a dyn Fn(&str),
    /// Takes the progress of the moves every few seconds.
    pub progress: &'a dyn Fn(Copied),
}

impl Job<'_> {
    /// Reports the plan of a balance and changes nothing. Returns whether it has moves.
    pub fn plan_balance(&self) -> Result<bool, Error> {
        let facts = measured(self.cluster, self.sample)?;
        let moves = self.show_balance(&facts);
        if !Marks::find(self.cluster, &facts)?.is_empty() {
            self.say(
                "A balance or a drain has set throttles. If none is running, `ottla balance --cancel` lifts them.",
            );
        }
        Ok(!moves.is_empty())
    }

    /// Reports the plan of a balance and carries it out.
    pub fn balance(&self) -> Result<(), Error> {
        let mover = self.mover();
        mover.tidily(|| {
            let mut facts = measured(self.cluster, self.sample)?;
            if facts.moving().next().is_some() {
                mover.resume(&facts)?;
                facts = measured(self.cluster, self.sample)?;
            }
            let moves = self.show_balance(&facts);
            let planned = moves.len();
            let done = mover.carry_out(moves, &|_| Ok(()))?;
            Error::unless_all_made(planned, done.len())?;
            if planned > 0 {
                self.say(&format!("Moved {}.", summary(&done)));
            }
            Ok(())
        })
    }

    /// Cancels the moves that a balance or a drain has left under way, and lifts their throttles.
    pub fn cancel(&self) -> Result<(), Error> {
        let mover = self.mover();
        mover.tidily(|| Ok(mover.cancel(&mover.begun(&placement(self.cluster)?)?)?))?;
        self.say(if self.cluster.shows_all_topics()? {
            "The moves and throttles of earlier balances and drains are gone from all running brokers."
        } else {
            "Earlier moves and throttles are gone from the topics that this user may describe. Other topics may still have some."
        });
        Ok(())
    }

    /// Reports the plan of a drain and changes nothing. Fails if partitions would lack a place, or may be hidden.
    pub fn plan_drain(&self, brokers: &[BrokerId], racks: Racks) -> Result<(), Error> {
        let facts = measured(self.cluster, self.sample)?;
        Error::unless_all_move(&self.show_drain(&facts, brokers, racks)?.stuck)?;
        self.check_nothing_hidden(&facts, brokers)
    }

    /// Reports the plan of a drain and carries it out. When it succeeds, no partition names the brokers.
    pub fn drain(&self, brokers: &[BrokerId], racks: Racks) -> Result<(), Error> {
        let mut facts = measured(self.cluster, self.sample)?;
        let mut plan = self.show_drain(&facts, brokers, racks)?;
        let mover = self.mover();
        mover.tidily(|| {
            // Leaders go before the cordon: the controller refuses even a new order of replicas that names a cordoned broker.
            if facts.moving().next().is_none() {
                mover.carry_out(plan::hand_over(&facts, brokers, &plan.moves), &|_| Ok(()))?;
            }
            brokers.iter().try_for_each(|id| self.cordon(&facts, *id))?;
            for _ in 0..DRAIN_ROUNDS {
                mover.resume(&facts)?;
                mover.carry_out(std::mem::take(&mut plan.moves), &|_| Ok(()))?;
                facts = measured(self.cluster, Duration::ZERO)?;
                let is_stuck = |it: &Partition| plan.stuck.binary_search_by(|one| one.place().cmp(&it.place)).is_ok();
                let can_move = |it: &Partition| it.leader.is_some() && !it.is_pinned && !is_stuck(it);
                if !facts.partitions.iter().any(|it| it.is_on(brokers) && can_move(it)) {
                    break;
                }
                facts = measured(self.cluster, self.sample)?;
                plan = self.show_drain(&facts, brokers, racks)?;
            }
            Error::unless_all_move(&plan.stuck)?;
            self.check_nothing_hidden(&facts, brokers)?;
            let mut left = facts.partitions.iter().filter(|partition| partition.is_on(brokers));
            left.next().map_or(Ok(()), |it| Err(Error::Incomplete { left: 1 + left.count(), first: it.place.clone() }))
        })
    }

    /// Cancels the moves off the brokers and lifts their cordons. Replicas that have moved stay where they are.
    pub fn undo_drain(&self, brokers: &[BrokerId]) -> Result<(), Error> {
        let facts = placement(self.cluster)?;
        check_known(&facts, brokers)?;
        if let Some(id) = brokers.iter().find(|id| !facts.state(**id).serves()) {
            return Err(Error::NotRunning(*id));
        }
        let mover = self.mover();
        let mut begun = mover.begun(&facts)?;
        begun.retain(|one| brokers.iter().any(|id| one.from.contains(id) && !one.to.contains(id)));
        mover.tidily(|| Ok(mover.cancel(&begun)?))?;
        // The cordon of single disks is the operator's.
        for id in brokers.iter().filter(|id| facts.state(**id) == State::Cordoned) {
            self.cluster.edit(&Owner::Broker(*id), &[Edit::Unset(CORDON)])?;
        }
        Ok(())
    }

    /// Reports the moves and the cordons that outlast a stopped command, with the commands that show and end them.
    pub fn show_what_goes_on(&self) {
        let follow = "`ottla reassign-partitions --list` shows all moves, and `ottla balance --cancel` cancels those of a \
                      balance or a drain";
        let facts = match placement(self.cluster) {
            Ok(facts) => facts,
            Err(error) => {
                return self.say(&format!("It is unknown whether partitions are still moving: {error}. {follow}."));
            }
        };
        match facts.moving().count() {
            0 => self.say("No partition is moving now."),
            count => self.say(&format!("Still moving: {}. {follow}.", counted(count, "partition"))),
        }
        for id in facts.serving().into_iter().filter(|id| facts.state(*id) == State::Cordoned) {
            self.say(&format!("Broker {id} stays cordoned. `ottla drain {id} --undo` lifts that."));
        }
    }

    pub(super) fn mover(&self) -> Mover<'_> {
        Mover::new(self.cluster, self.rate, self.report, self.progress)
    }

    /// Metadata leaves out the topics that the user may not describe. The log directories of a running broker do not.
    fn check_nothing_hidden(&self, facts: &Facts, brokers: &[BrokerId]) -> Result<(), Error> {
        for id in brokers {
            let dirs = if facts.state(*id).serves() { self.cluster.log_dirs(*id)? } else { Vec::new() };
            let shows_all = !dirs.is_empty() && dirs.iter().all(|dir| dir.error.is_none());
            if !shows_all && !self.cluster.shows_all_topics()? {
                return Err(Error::Unseen(*id));
            }
            let mut held = dirs.into_iter().flat_map(|dir| dir.replicas);
            if let Some(hidden) = held.find(|replica| facts.partition(&replica.place).is_none()) {
                return Err(Error::Hidden(*id, hidden.place));
            }
        }
        Ok(())
    }

    fn cordon(&self, facts: &Facts, id: BrokerId) -> Result<(), Error> {
        if facts.state(id) != State::Open {
            return Ok(());
        }
        let before = items(&settings(self.cluster, Owner::Broker(id))?, CORDON).join(",");
        let before =
            if before.is_empty() { before } else { format!(" {CORDON} was {before}; set that again after --undo.") };
        match self.cluster.edit(&Owner::Broker(id), &[Edit::Set(CORDON, "*".to_owned())]) {
            Ok(()) => {
                self.say(&format!("Broker {id} is cordoned: it gets no new replicas.{before}"));
                self.cluster.pause(CORDON_LAG)?;
            }
            Err(error) if error.code() != Some(ErrorCode::INVALID_CONFIG) => return Err(error.into()),
            Err(error) if balancing_broker(self.cluster)?.is_some() => return Err(Error::NoCordon(error)),
            Err(error) => self.say(&format!("Broker {id} is not cordoned, so new topics may still use it: {error}")),
        }
        Ok(())
    }

    fn show_balance(&self, facts: &Facts) -> Vec<Move> {
        let moves = plan::balance(facts);
        self.show(facts, &moves);
        self.show_hidden(facts);
        self.show_pinned(&mut facts.partitions.iter());
        self.show_misplaced_leaders(facts, &moves);
        for id in facts.serving().into_iter().filter(|id| facts.state(*id) == State::Cordoned) {
            self.say(&format!(
                "Broker {id} gets nothing, because it is cordoned. `ottla drain {id} --undo` lifts that."
            ));
        }
        let is_open = |id: &BrokerId| facts.state(*id) == State::Open;
        let mut fixed = facts.partitions.iter().filter(|it| !it.is_whole() || !it.replicas.iter().all(is_open));
        if let Some(first) = fixed.next() {
            let (count, first) = (counted(1 + fixed.count(), "partition"), &first.place);
            self.say(&format!("Left out: {count} moving, out of sync or on a cordoned broker, such as {first}."));
        } else if moves.is_empty() && facts.hidden.is_empty() {
            self.say("The cluster is balanced.");
        }
        moves
    }

    fn show_drain(&self, facts: &Facts, brokers: &[BrokerId], racks: Racks) -> Result<Plan, Error> {
        check_known(facts, brokers)?;
        let mut plan = plan::drain(facts, brokers, racks);
        // Half a drain of a running broker gains nothing, and its cordon would bar every later move of the partitions that stay.
        // A dead broker is different: each move brings a missing replica back.
        if let Some(first) = plan.stuck.first().filter(|_| brokers.iter().any(|id| facts.state(*id).serves())) {
            // The error has the reason of the first topic.
            let of_first = plan.stuck.iter().take_while(|one| one.place().topic == first.place().topic).count();
            self.say(&left_out(&plan.stuck[..of_first]));
            self.show_stuck(&plan.stuck[of_first..]);
            return Err(first.clone().into());
        }
        plan.moves.retain(|one| facts.partition(&one.place).is_some_and(|partition| !partition.is_pinned));
        self.show(facts, &plan.moves);
        self.show_stuck(&plan.stuck);
        self.show_pinned(&mut facts.partitions.iter().filter(|partition| partition.is_on(brokers)));
        for partition in facts.partitions.iter().filter(|it| it.leader.is_none() && it.is_on(brokers)) {
            self.say(&format!("{} cannot move, because it has no leader.", partition.place));
        }
        Ok(plan)
    }

    /// Reports one reason for each topic.
    pub(super) fn show_stuck(&self, stuck: &[Refusal]) {
        for of_topic in stuck.chunk_by(|left, right| left.place().topic == right.place().topic) {
            self.say(&format!("{} {}.", left_out(of_topic), of_topic[0]));
        }
    }

    pub(super) fn show_hidden(&self, facts: &Facts) {
        let Some((_, first)) = facts.hidden.first() else { return };
        self.say(&format!(
            "Left out: {} of topics that are new or that this user may not describe, such as {first}. It is unknown whether the cluster is balanced.",
            counted(facts.hidden.len(), "replica")
        ));
    }

    /// Reports the partitions whose preferred leader stays outside of the first of their leader racks.
    fn show_misplaced_leaders(&self, facts: &Facts, moves: &[Move]) {
        let planned: BTreeMap<_, _> = moves.iter().map(|one| (&one.place, &one.to)).collect_tree();
        let mut misplaced = facts.partitions.iter().filter(|it| {
            let replicas = planned.get(&it.place).copied().unwrap_or(&it.replicas);
            it.leader_ranks.is_some() && replicas.iter().all(|id| it.rank(*id) > 0)
        });
        let Some(first) = misplaced.next() else { return };
        self.say(&format!(
            "Not in the first rack of {LEADER_RACKS}: {}, such as {}. That rack has no running broker with room, or the partition cannot move now.",
            counted(1 + misplaced.count(), "leader"),
            first.place
        ));
    }

    fn show_pinned(&self, partitions: &mut dyn Iterator<Item = &Partition>) {
        let mut pinned = partitions.filter(|partition| partition.is_pinned);
        let Some(Partition { place, replicas, .. }) = pinned.next() else { return };
        let (count, least) = (counted(1 + pinned.count(), "partition"), replicas.len());
        self.say(&format!(
            "Left out: {count} that would refuse acks=all during a move, such as {place}. Give its topic min.insync.replicas={least}."
        ));
    }

    pub(super) fn show(&self, facts: &Facts, moves: &[Move]) {
        moves.iter().for_each(|one| self.say(&one.to_string()));
        let open = facts.brokers.iter().filter(|broker| broker.state == State::Open);
        let unmeasured: Vec<BrokerId> =
            open.filter(|broker| broker.capacity.is_none()).map(|broker| broker.id).collect();
        if !unmeasured.is_empty() {
            self.say(&format!(
                "The free space of these brokers is unknown, so check it yourself: {}.",
                ids(&unmeasured)
            ));
        }
        if moves.is_empty() {
            self.say("Plan: nothing moves.");
        } else {
            self.say(&format!("Plan: move {}, at {}/s for each broker.", summary(moves), bytes(self.rate)));
        }
    }

    pub(super) fn say(&self, line: &str) {
        (self.report)(line);
    }
}

fn check_known(facts: &Facts, brokers: &[BrokerId]) -> Result<(), Error> {
    let unknown = brokers.iter().find(|id| facts.broker_at(**id).is_none());
    unknown.map_or(Ok(()), |id| Err(Error::UnknownBroker(*id)))
}

/// Returns the sentence that counts the refusals of one topic. There is at least one.
fn left_out(of_topic: &[Refusal]) -> String {
    format!("Left out: {} of {}.", counted(of_topic.len(), "partition"), of_topic[0].place().topic)
}
