//! Where each partition is read, and what has to be learned first: the group's offset, an offset of the log, or whether a new
//! leader still has what was read.
//!
//! Each change of plan (a seek, a reset, a truncation) gives the partition a new version. Answers and fetched records carry the
//! version that they were asked for, so that late ones are dropped.

pub(super) mod finished;
pub(super) mod identity;
mod learned;
pub(super) mod locate;
pub(super) mod loss;
mod rest;
pub(super) mod start;
mod trail;

use crate::consume::positions::finished::Finished;
use crate::consume::positions::identity::Identities;
use crate::consume::positions::loss::LossReports;
use crate::consume::positions::trail::{EpochTrail, LackedEpoch};
use crate::consume::{Position, Start};
use crate::group::Partitions;
use crate::partition::TopicPartition;
use ottla_host::{CollectTree, Monotonic};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeMap;

/// The partitions of one consumer.
#[derive(Debug)]
pub(in crate::consume) struct Positions {
    partitions: BTreeMap<TopicPartition, Reading>,
    /// `auto.offset.reset`; None if the application wants an error.
    reset: Option<Start>,
    /// The same for single topics.
    resets: BTreeMap<String, Option<Start>>,
    /// The last version that was given.
    version: u64,
    topics: Identities,
    /// Version of the newest metadata that `topics` was learned from.
    image: u64,
    /// Whether partitions have come since then.
    has_news: bool,
    pub(in crate::consume) losses: LossReports,
}

/// One partition.
#[derive(Debug)]
struct Reading {
    phase: Phase,
    version: u64,
    /// Position behind all that was fetched; it is never below what was handed out.
    next: Position,
    finished: Finished,
    /// The version in which `finished` began. Records in hand belong to it.
    life: u64,
    is_paused: bool,
    /// Whether the partition goes to another member, so that no more records are handed out.
    is_leaving: bool,
    /// Leader epoch for which `next` is known to lie in the leader's log.
    checked: i32,
    /// Epoch of the leader that lacks `next`. Its word is void once it has a successor.
    refused_in: Option<i32>,
    trail: EpochTrail,
    lacked: Option<LackedEpoch>,
    /// A follower to read from, and how long (KIP-392).
    replica: Option<(BrokerId, Monotonic)>,
    /// Nothing is asked before that time.
    not_before: Monotonic,
    /// Failed requests since the position has last moved.
    failures: u32,
    /// Epoch of the leader at the failure that has set `not_before`, -1 for no leader. None if a request on its way has set it.
    failed_leader: Option<i32>,
    ends: Option<Ends>,
}

/// Records that were handed out.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::consume) struct Ticket {
    life: u64,
    part: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// The group's offset decides.
    Committed,
    /// An offset of the log is to be found.
    Find(Start),
    /// Records are fetched.
    Read,
}

/// What the last answer said of a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ends {
    /// First offset of the log.
    pub log_start: i64,
    /// Offset behind the last record that all replicas in sync have.
    pub high_watermark: i64,
    /// Offset behind the last record that no open transaction precedes.
    pub last_stable: i64,
    /// When the answer came.
    pub at: Monotonic,
}

/// What has to be learned before a partition is fetched.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::consume) enum Need {
    /// The offset that the group has committed.
    Committed,
    /// An offset of the log.
    Offset(Start),
    /// Whether the leader has the record before this position.
    Check(Position),
    /// Whether the leader, which lacks this position, has a successor.
    Successor(Position),
    /// Which broker leads the partition.
    Leader,
}

/// What an answer has brought of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::consume) struct Fetched {
    /// Offset that was asked for.
    pub(in crate::consume) from: i64,
    /// Position behind the records.
    pub(in crate::consume) next: Position,
    /// Epoch of the leader that was asked, -1 if it is not known.
    pub(in crate::consume) leader_epoch: i32,
    pub(in crate::consume) ends: Ends,
}

/// Why a partition cannot be read on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::consume) enum Fault {
    /// There is no position, and `auto.offset.reset` is `none`.
    NoOffset,
    /// The log does not have the offset, and `auto.offset.reset` is `none`.
    OutOfRange(i64),
}

impl Positions {
    pub(in crate::consume) fn new(reset: Option<Start>, resets: BTreeMap<String, Option<Start>>) -> Positions {
        Positions {
            partitions: BTreeMap::new(),
            reset,
            resets,
            version: 0,
            topics: Identities::default(),
            image: 0,
            has_news: false,
            losses: LossReports::default(),
        }
    }

    /// Returns where a partition begins that has no position.
    fn reset_of(&self, place: &TopicPartition) -> Option<Start> {
        self.resets.get(&place.topic).copied().unwrap_or(self.reset)
    }

    fn next_version(&mut self) -> u64 {
        self.version += 1;
        self.version
    }

    /// Returns the partition if nothing has changed since `version`.
    fn current(&mut self, place: &TopicPartition, version: u64) -> Option<&mut Reading> {
        self.partitions.get_mut(place).filter(|reading| reading.version == version)
    }

    /// Begins to read a partition. One that is read already goes on as it is.
    pub(in crate::consume) fn assign(&mut self, place: &TopicPartition, start: Start) {
        let version = self.next_version();
        self.has_news = true;
        self.partitions.entry(place.clone()).or_insert_with(|| Reading::new(version, start)).is_leaving = false;
    }

    /// Goes on elsewhere in a partition. Returns whether the partition is read at all.
    pub(in crate::consume) fn seek(&mut self, place: &TopicPartition, start: Start) -> bool {
        let version = self.next_version();
        let Some(reading) = self.partitions.get_mut(place) else { return false };
        let (is_paused, is_leaving, ends) = (reading.is_paused, reading.is_leaving, reading.ends);
        *reading = Reading { is_paused, is_leaving, ends, ..Reading::new(version, start) };
        true
    }

    /// Hands out no more records of these partitions, which go to other members.
    pub(in crate::consume) fn leave(&mut self, places: &Partitions) {
        self.each(places, |reading| reading.is_leaving = true);
    }

    pub(in crate::consume) fn pause(&mut self, places: &Partitions) {
        self.each(places, |reading| reading.is_paused = true);
    }

    pub(in crate::consume) fn resume(&mut self, places: &Partitions) {
        self.each(places, |reading| reading.is_paused = false);
    }

    fn each(&mut self, places: &Partitions, change: impl Fn(&mut Reading)) {
        places.iter().for_each(|place| self.partitions.get_mut(place).into_iter().for_each(&change));
    }

    /// Forgets partitions.
    pub(in crate::consume) fn remove(&mut self, places: &Partitions) {
        self.partitions.retain(|place, _| !places.contains(place));
    }

    /// All partitions.
    pub(in crate::consume) fn assigned(&self) -> Partitions {
        self.partitions.keys().cloned().collect_tree()
    }

    /// Returns what has to be learned now. `leader` returns the leader's epoch, None while there is no leader.
    pub(in crate::consume) fn needs(
        &self,
        now: Monotonic,
        leader: impl Fn(&TopicPartition) -> Option<i32>,
    ) -> Vec<(TopicPartition, u64, Need)> {
        let due = self.partitions.iter().filter(|(_, reading)| reading.not_before <= now && !reading.is_leaving);
        let need = |reading: &Reading, leader: Option<i32>| match (reading.phase, reading.next.leader_epoch) {
            (Phase::Committed, _) => Some(Need::Committed),
            (Phase::Find(start), _) => Some(Need::Offset(start)),
            (Phase::Read, _) if leader.is_none() => Some(Need::Leader),
            (Phase::Read, _) if reading.is_refused(leader?) => Some(Need::Successor(reading.next)),
            (Phase::Read, Some(_)) if leader? > reading.checked => Some(Need::Check(reading.next)),
            (Phase::Read, _) => None,
        };
        due.filter_map(|(place, reading)| Some((place.clone(), reading.version, need(reading, leader(place))?)))
            .collect()
    }

    /// Returns the partitions to fetch: each with its version, the position, and the follower to read from if there is one.
    pub(in crate::consume) fn fetchable(
        &self,
        now: Monotonic,
        leader: impl Fn(&TopicPartition) -> Option<i32>,
    ) -> impl Iterator<Item = (&TopicPartition, u64, Position, Option<BrokerId>)> {
        self.partitions.iter().filter_map(move |(place, reading)| {
            let is_ready = reading.phase == Phase::Read && !reading.is_leaving && !reading.is_paused;
            let replica = reading.replica.filter(|(_, until)| *until > now).map(|(id, _)| id);
            (is_ready && reading.is_checked(leader(place)) && reading.not_before <= now).then_some((
                place,
                reading.version,
                reading.fetch_position(),
                replica,
            ))
        })
    }

    /// An answer has come, with the first offsets of its epochs. Returns whether its records are still wanted.
    pub(in crate::consume) fn fetched(
        &mut self,
        place: &TopicPartition,
        version: u64,
        fetched: Fetched,
        epochs: &[Position],
    ) -> bool {
        let current = self.current(place, version);
        let Some(reading) = current.filter(|reading| reading.fetch_position().offset == fetched.from) else {
            return false;
        };
        reading.ends = Some(fetched.ends);
        if reading.is_probing() {
            if fetched.next.offset > fetched.from {
                reading.end_probe(epochs.first().and_then(|first| first.leader_epoch));
            }
            return false;
        }
        if fetched.next.offset > fetched.from {
            (reading.next, reading.failures) = (fetched.next, 0);
            reading.trail.extend(fetched.from, epochs);
            // The records come from this leader's log, so that it has the position behind them.
            reading.checked = reading.checked.max(fetched.leader_epoch);
        }
        true
    }

    /// A partition is read from a follower for some time.
    pub(in crate::consume) fn prefer(
        &mut self,
        place: &TopicPartition,
        version: u64,
        replica: BrokerId,
        until: Monotonic,
    ) {
        if let Some(reading) = self.current(place, version) {
            reading.replica = Some((replica, until));
        }
    }

    /// Another broker has to be asked from now on.
    pub(in crate::consume) fn moved(&mut self, place: &TopicPartition, version: u64) {
        if let Some(reading) = self.current(place, version) {
            reading.replica = None;
        }
    }

    /// Whether records of this version may be handed out.
    pub(in crate::consume) fn is_readable(&self, place: &TopicPartition, version: u64) -> bool {
        let reading = self.partitions.get(place).filter(|reading| reading.version == version);
        reading.is_some_and(|reading| !reading.is_paused && !reading.is_leaving)
    }

    /// Returns whether records of a version are handed out now, or after the partition is resumed.
    pub(in crate::consume) fn is_wanted(&self, place: &TopicPartition, version: u64) -> bool {
        self.partitions.get(place).is_some_and(|reading| reading.version == version && !reading.is_leaving)
    }

    /// Hands out the records up to `end`, if they are still wanted.
    pub(in crate::consume) fn hand(&mut self, place: &TopicPartition, version: u64, end: Position) -> Option<Ticket> {
        let reading = self.current(place, version).filter(|reading| !reading.is_paused && !reading.is_leaving)?;
        Some(Ticket { life: reading.life, part: reading.finished.hand(end) })
    }

    /// Nothing up to `end` is for the application.
    pub(in crate::consume) fn pass(&mut self, place: &TopicPartition, version: u64, end: Position) {
        if let Some(reading) = self.current(place, version) {
            reading.finished.pass(end);
        }
    }

    /// The records of a ticket are finished before `reached`.
    pub(in crate::consume) fn reach(&mut self, place: &TopicPartition, ticket: Ticket, reached: Position) {
        if let Some(finished) = self.in_life(place, ticket) {
            finished.reach(ticket.part, reached);
        }
    }

    /// All records of a ticket are finished.
    pub(in crate::consume) fn finish(&mut self, place: &TopicPartition, ticket: Ticket) {
        if let Some(finished) = self.in_life(place, ticket) {
            finished.finish(ticket.part);
        }
    }

    /// Whether the application may go on with the records of a ticket.
    pub(in crate::consume) fn may_go_on(&self, place: &TopicPartition, ticket: Ticket) -> bool {
        let reading = self.partitions.get(place).filter(|reading| reading.life == ticket.life);
        reading.is_some_and(|reading| !reading.is_paused && !reading.is_leaving)
    }

    /// The application gives back the unfinished records of a ticket, which is the last one of its partition. They are fetched
    /// again.
    pub(in crate::consume) fn give_back(&mut self, place: &TopicPartition, ticket: Ticket) {
        let fresh = self.next_version();
        if let Some(reading) = self.partitions.get_mut(place).filter(|reading| reading.life == ticket.life) {
            reading.finished.give_back(ticket.part);
            (reading.next, reading.version) = (reading.finished.handed(), fresh);
        }
    }

    /// Whether unfinished records of a ticket hold the commits of a partition back.
    pub(in crate::consume) fn is_held(&self, place: &TopicPartition, ticket: Ticket) -> bool {
        let reading = self.partitions.get(place).filter(|reading| reading.life == ticket.life);
        reading.is_some_and(|reading| !reading.is_leaving)
    }

    fn in_life(&mut self, place: &TopicPartition, ticket: Ticket) -> Option<&mut Finished> {
        let reading = self.partitions.get_mut(place).filter(|reading| reading.life == ticket.life);
        reading.map(|reading| &mut reading.finished)
    }

    /// Whether the application has records of one of these partitions in hand.
    pub(in crate::consume) fn is_in_hand(&self, places: &Partitions) -> bool {
        let known = places.iter().filter_map(|place| self.partitions.get(place));
        known.into_iter().any(|reading| !reading.finished.is_idle())
    }

    /// The next record to be handed out, if that is known.
    pub(in crate::consume) fn position(&self, place: &TopicPartition) -> Option<Position> {
        let reading = self.partitions.get(place)?;
        (reading.phase == Phase::Read).then(|| reading.finished.handed())
    }

    /// How far each partition is finished, if its position is known.
    pub(in crate::consume) fn committable(&self) -> BTreeMap<TopicPartition, Position> {
        let known = self.partitions.iter().filter(|(_, reading)| reading.phase == Phase::Read);
        known.map(|(place, reading)| (place.clone(), reading.finished.committable())).collect_tree()
    }

    /// What is known of a partition's log.
    pub(in crate::consume) fn ends(&self, place: &TopicPartition) -> Option<Ends> {
        self.partitions.get(place)?.ends
    }
}

impl Reading {
    fn new(version: u64, start: Start) -> Reading {
        let origin = Position::at(0);
        let mut reading = Reading {
            phase: Phase::Committed,
            version,
            next: origin,
            finished: Finished::new(origin),
            life: version,
            is_paused: false,
            is_leaving: false,
            checked: -1,
            refused_in: None,
            trail: EpochTrail::new(origin),
            lacked: None,
            replica: None,
            not_before: Monotonic(0),
            failures: 0,
            failed_leader: None,
            ends: None,
        };
        match start {
            Start::Committed => {}
            Start::Offset(offset) => reading.begin(Position::at(offset)),
            Start::Earliest | Start::Latest | Start::Time(_) | Start::Ago(_) => reading.phase = Phase::Find(start),
        }
        reading
    }

    fn begin(&mut self, position: Position) {
        self.phase = Phase::Read;
        self.next = position;
        self.finished = Finished::new(position);
        self.life = self.version;
        (self.checked, self.refused_in, self.lacked) = (-1, None, None);
        self.trail = EpochTrail::new(position);
        (self.not_before, self.failures) = (Monotonic(0), 0);
    }

    fn fetch_position(&self) -> Position {
        match self.lacked {
            Some(LackedEpoch::Probing { from, .. }) => Position::at(from),
            Some(LackedEpoch::Diverged) | None => self.next,
        }
    }

    fn is_probing(&self) -> bool {
        matches!(self.lacked, Some(LackedEpoch::Probing { .. }))
    }

    /// Takes in the epoch of the first batch where the lacked epochs were read, or None if it cannot be had. A batch of a lacked
    /// epoch comes from a follower that has yet to truncate its log.
    fn end_probe(&mut self, first: Option<i32>) {
        let Some(LackedEpoch::Probing { before, .. }) = self.lacked else { return };
        if first <= self.next.leader_epoch {
            // The next check reports the truncation.
            (self.lacked, self.checked) = (Some(LackedEpoch::Diverged), -1);
            return;
        }
        // For this log, the epoch before the lacked ones reaches up to the position.
        self.next.leader_epoch = before;
        (self.trail, self.lacked) = (EpochTrail::new(self.next), None);
    }

    fn is_refused(&self, leader_epoch: i32) -> bool {
        self.refused_in >= Some(leader_epoch)
    }

    /// Returns whether nothing has to be learned from this leader before the next fetch.
    fn is_checked(&self, leader_epoch: Option<i32>) -> bool {
        let is_current = self.next.leader_epoch.is_none() || leader_epoch.is_some_and(|epoch| epoch <= self.checked);
        is_current && !leader_epoch.is_some_and(|epoch| self.is_refused(epoch))
    }
}

/// Whether a partition's error means that metadata is old.
pub(in crate::consume) fn is_elsewhere(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::NOT_LEADER_OR_FOLLOWER
            | ErrorCode::REPLICA_NOT_AVAILABLE
            | ErrorCode::KAFKA_STORAGE_ERROR
            | ErrorCode::FENCED_LEADER_EPOCH
            | ErrorCode::OFFSET_NOT_AVAILABLE
            | ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            | ErrorCode::UNKNOWN_TOPIC_ID
            | ErrorCode::INCONSISTENT_TOPIC_ID
            | ErrorCode::LEADER_NOT_AVAILABLE
            | ErrorCode::UNKNOWN_LEADER_EPOCH
    )
}
