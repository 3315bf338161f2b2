//! The survey of one partition: which replicas it waits for, for how long, and which one wins.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use ottla_host::Monotonic;
use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};

use super::search::{LogEnd, Search};
use super::verdict::{Finding, Verdict};
use crate::controller::{Winner, can_lead, last_leader};
use crate::image::{Image, Partition, Topic};

/// Longest wait for replicas if the operator has put availability before records.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// Longest wait for the other replicas after the last leader is back. Machines that lost power together start at about the
/// same time. The wait has no limit while committed records are known to be missing.
const LAST_LEADER_WAIT_MAX: Duration = Duration::from_secs(30);

/// Where a leader epoch ends in the log of one replica.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Question {
    /// Id of the topic.
    pub topic_id: Uuid,
    /// The partition.
    pub index: PartitionIndex,
    /// The leader epoch that the replica must know.
    pub current_epoch: LeaderEpoch,
    /// The leader epoch whose end is wanted.
    pub epoch: LeaderEpoch,
}

/// Why a partition gets an unclean election.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Cause {
    /// An operator has requested it. Brokers that do not serve are not waited for.
    Requested,
    /// `unclean.leader.election.enable`.
    Allowed,
    /// Every replica that had all records may have lost some, and the last leader is back. Kafka elects it (KIP-966). It
    /// gives way only to a log that continues its own, so the result is never worse than Kafka's.
    LastLeader,
    /// No replica is known to have all records: the last leader has lost its disk, or the quorum was recovered from metadata that
    /// may be stale. The wait for the candidates has no limit, so no operator could elect a better log.
    NoneComplete,
}

/// The survey of one partition.
#[derive(Clone, Debug)]
pub(super) struct Survey {
    topic: Arc<str>,
    topic_id: Uuid,
    index: PartitionIndex,
    leader_epoch: LeaderEpoch,
    partition_epoch: i32,
    cause: Cause,
    ends_at: Option<Monotonic>,
    /// Known only if no replica is in sync or eligible.
    last_leader: Option<BrokerId>,
    /// The log start and the high watermark that the last leader has reported.
    committed: Range<Offset>,
    /// The replicas of registered brokers, in order of preference.
    replicas: Vec<Replica>,
    /// The replicas that a recovery of the quorum expects back, the most trusted first. Without a recovery, all replicas.
    candidates: Vec<i32>,
}

#[derive(Clone, Copy, Debug)]
struct Replica {
    id: BrokerId,
    /// Epoch of its broker; None while the replica cannot lead.
    broker_epoch: Option<i64>,
    search: Search,
    /// The end of the last leader's log, and whether this log contains it.
    contains: Option<(LogEnd, bool)>,
}

impl Survey {
    pub(super) fn begin(
        topic: &Topic,
        (index, partition): (PartitionIndex, &Partition),
        cause: Cause,
        now: Monotonic,
    ) -> Survey {
        let wait = match cause {
            Cause::Requested | Cause::Allowed => Some(WAIT_MAX),
            Cause::LastLeader => Some(LAST_LEADER_WAIT_MAX),
            Cause::NoneComplete => None,
        };
        Survey {
            topic: topic.name.clone(),
            topic_id: topic.id,
            index,
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            cause,
            ends_at: wait.map(|wait| now + wait),
            last_leader: last_leader(partition),
            committed: Offset(0)..Offset(0),
            replicas: Vec::new(),
            candidates: Vec::new(),
        }
    }

    /// Returns whether the responses so far are still valid: no replica has led since, and the last leader is the same.
    pub(super) fn goes_on(&self, partition: &Partition, cause: Cause) -> bool {
        self.leader_epoch == partition.leader_epoch && self.cause == cause && self.last_leader == last_leader(partition)
    }

    /// Takes over the replicas. The responses of a broker's former process are forgotten.
    pub(super) fn follow(&mut self, image: &Image, partition: &Partition) {
        let replica = |id: &BrokerId| {
            let broker_epoch = can_lead(image, partition, *id).then_some(image.broker(*id)?.epoch);
            let known = self.replica(*id).filter(|known| known.broker_epoch == broker_epoch).copied();
            let search = Search::up_to(self.leader_epoch);
            Some(known.unwrap_or(Replica { id: *id, broker_epoch, search, contains: None }))
        };
        self.replicas = partition.replicas.as_slice().iter().filter_map(replica).collect();
        self.candidates = match partition.last_known_elr() {
            [] | [_] => partition.replicas.numbers(),
            several => several.to_vec(),
        };
        let place = |replica: &Replica| self.candidates.iter().position(|id| *id == replica.id.0).unwrap_or(usize::MAX);
        self.replicas.sort_by_key(place);
        self.partition_epoch = partition.partition_epoch;
    }

    pub(super) fn awaited(&self) -> impl Iterator<Item = BrokerId> {
        let is_awaited = |replica: &&Replica| match self.finding(replica) {
            Finding::Silent => true,
            Finding::Absent => self.cause != Cause::Requested && self.candidates.contains(&replica.id.0),
            Finding::Diverged(_) | Finding::Outdated(_) | Finding::Empty | Finding::Expired(_) | Finding::Holds(_) => {
                false
            }
        };
        self.replicas.iter().filter(is_awaited).map(|replica| replica.id)
    }

    pub(super) fn is_complete(&self, now: Monotonic) -> bool {
        (self.ends_at.is_some_and(|end| now >= end) && !self.lacks_committed()) || self.awaited().next().is_none()
    }

    /// Returns whether the last leader has committed records that no surveyed log has. An absent replica may have them, and
    /// would remove them after an election.
    fn lacks_committed(&self) -> bool {
        let has_them =
            |replica: &Replica| matches!(self.finding(replica), Finding::Holds(log) if log.end >= self.committed.end);
        self.cause == Cause::LastLeader && !self.committed.is_empty() && !self.replicas.iter().any(has_them)
    }

    pub(super) fn note_committed(&mut self, broker: BrokerId, committed: Range<Offset>) {
        if self.last_leader == Some(broker) {
            self.committed = self.committed.start.max(committed.start)..self.committed.end.max(committed.end);
        }
    }

    pub(super) fn question(&self, broker: BrokerId) -> Option<Question> {
        let replica = self.replica(broker).filter(|replica| self.finding(replica) == Finding::Silent)?;
        let epoch = replica.search.next().or_else(|| Some(self.must_contain(replica)?.epoch))?;
        Some(Question { topic_id: self.topic_id, index: self.index, current_epoch: self.leader_epoch, epoch })
    }

    pub(super) fn answer(&mut self, broker: BrokerId, question: &Question, found: Option<LogEnd>) {
        if self.question(broker).as_ref() != Some(question) {
            return;
        }
        let last = self.replica(broker).and_then(|replica| self.must_contain(replica));
        let Some(replica) = self.replicas.iter_mut().find(|replica| replica.id == broker) else { return };
        match last {
            Some(last) => {
                replica.contains = Some((last, found.is_some_and(|own| own.epoch == last.epoch && own >= last)))
            }
            None => replica.search.answer(question.epoch, found),
        }
    }

    /// Returns the result. Of equal logs, the last leader's wins, and then the preferred one.
    pub(super) fn verdict(self) -> Option<Verdict> {
        let rank = |replica: &&Replica| {
            let finding = self.finding(replica);
            let is_last_leader = self.last_leader == Some(replica.id);
            // No log is known to continue that of a silent last leader.
            let is_unrivalled = self.cause == Cause::LastLeader && is_last_leader && finding == Finding::Silent;
            (is_unrivalled, finding, is_last_leader)
        };
        let best = self.replicas.iter().rev().max_by_key(rank)?;
        let winner =
            Winner { broker: best.id, broker_epoch: best.broker_epoch?, partition_epoch: self.partition_epoch };
        let findings = self.replicas.iter().map(|replica| (replica.id, self.finding(replica))).collect();
        Some(Verdict { topic: self.topic, topic_id: self.topic_id, index: self.index, winner, findings })
    }

    fn replica(&self, id: BrokerId) -> Option<&Replica> {
        self.replicas.iter().find(|replica| replica.id == id)
    }

    fn finding(&self, replica: &Replica) -> Finding {
        if replica.broker_epoch.is_none() {
            return Finding::Absent;
        }
        if replica.search.next().is_some() {
            return Finding::Silent;
        }
        // Another replica's log start proves nothing: it may be from before an earlier unclean election.
        let (start, is_last_leader) = (self.committed.start, self.last_leader == Some(replica.id));
        let Some(end) = replica.search.end() else {
            return if is_last_leader && start > Offset(0) { Finding::Expired(start) } else { Finding::Empty };
        };
        if !is_last_leader && start > Offset(0) && end.end <= start {
            return Finding::Outdated(end);
        }
        match self.must_contain(replica) {
            None => Finding::Holds(end),
            Some(last) if replica.contains == Some((last, true)) => Finding::Holds(end),
            Some(last) if replica.contains == Some((last, false)) => Finding::Diverged(end),
            Some(_) => Finding::Silent,
        }
    }

    /// Returns the end of the last leader's log, if `replica` has a newer epoch. The last leader may have lost that epoch
    /// with the end of its log. Or the epoch was never committed, and the last leader has committed other records at
    /// its offsets.
    fn must_contain(&self, replica: &Replica) -> Option<LogEnd> {
        let id = self.last_leader.filter(|_| self.cause == Cause::LastLeader)?;
        let end = |replica: &Replica| replica.search.end().filter(|_| replica.search.next().is_none());
        let last = end(self.replica(id)?)?;
        (end(replica)?.epoch > last.epoch).then_some(last)
    }
}
