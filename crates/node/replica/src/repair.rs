//! One attempt to repair a damaged segment from other replicas, as a pure state machine: one event in, one effect out.
//!
//! ```text
//! probe the replicas → hand over, if it leads → close the segment → wait until it is committed → copy → swap
//!                                                └ no source has the batch of a compacted log: the same for all closed segments
//! ```
//!
//! The attempt decides whom to ask and when it is safe to continue. [`ottla_log::compact::Repair`] decides which batches to take.

#[cfg(test)]
mod tests;

use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_log::compact::RepairScope;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, Offset};
use std::collections::VecDeque;
use std::time::Duration;

/// Time for which a leader appends nothing while the controller elects its successor.
pub const CHANGE_MAX: Duration = Duration::from_secs(3);
/// Longest wait for the replica to be in sync, and for its records to be committed and synced.
const SETTLE_MAX: Duration = Duration::from_secs(10);
/// Pause after a source has sent nothing usable. A follower learns the high watermark one fetch later.
const SOURCE_PAUSE: Duration = Duration::from_secs(1);
/// Throttled fetches in a row after which a source counts as silent. Apache Kafka applies the quotas of clients to a repair.
const THROTTLED_MAX: u32 = 120;

/// The damaged replica and its partition at one moment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaSnapshot {
    /// The broker with the damage.
    pub own: BrokerId,
    /// Whether it leads.
    pub leads: bool,
    /// The running brokers with another replica.
    pub others: Vec<BrokerId>,
    /// The replicas outside the ISR.
    pub absent: Vec<BrokerId>,
    /// The records before this offset are committed and synced.
    pub settled_end: Offset,
}

/// The outcome of the latest effect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RepairEvent {
    /// The effect has no result of its own, or the attempt begins.
    Continued,
    /// The source has sent an intact batch that the repair can use.
    Served,
    /// The source has no usable batch at this offset.
    Lacking(Offset),
    /// The source has not responded, or with an error that says nothing about its log.
    Unanswered(ErrorCode),
    /// The controller was requested to elect another leader.
    Offered,
    /// The segments to replace are closed, and end here.
    Closed(Offset),
    /// The replacements are complete.
    Copied,
    /// The effect has failed.
    Failed(RepairError),
}

/// What the driver does next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum RepairEffect {
    /// Fetch the damaged batch from a broker.
    Probe(BrokerId),
    /// Pause appends, and offer the leadership if the followers have caught up.
    HandOver,
    /// Take the offer back.
    Withdraw,
    /// Close the segments of this scope.
    Close(RepairScope),
    /// Discard former replacements, and begin new ones for the segments before this offset.
    Begin(RepairScope, Offset),
    /// Fetch the next batches from a broker, and add them to the replacements.
    Copy(BrokerId),
    /// Swap the replacements in.
    Swap(RepairScope),
    /// Continue when the [`ReplicaSnapshot`] changes, or at this time.
    AwaitChange(Monotonic),
    /// Continue at this time.
    Wait(Monotonic),
    /// The attempt is over.
    End(Result<(), RepairError>),
}

/// Why an attempt has failed. Another attempt is always safe.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RepairError {
    /// Every source has responded.
    #[error("no other replica that is running and in sync has an intact batch at offset {0}")]
    NoSource(Offset),
    /// This source may have the batch.
    #[error("broker {0} does not serve its replica ({1})")]
    Silent(BrokerId, ErrorCode),
    /// The source has lost a record.
    #[error(
        "the replica on broker {0} lacks the record at offset {1}, of which this replica may have the last copy. \
         If its key was deleted, remove this replica with `ottla reassign-partitions`, and add it again"
    )]
    Hole(BrokerId, Offset),
    /// A wait has timed out.
    #[error("the records are not committed and synced yet, or this replica is out of sync")]
    Unsettled,
    /// Other work has changed a log.
    #[error("a replica was compacted, truncated or moved meanwhile")]
    Changed,
    /// A follower may be in the middle of a copy.
    #[error("this broker leads a compacted partition of which a replica is out of sync; elect another leader")]
    Leading,
    /// The disk has failed with this text.
    #[error("the new segment cannot be written: {0}")]
    Disk(String),
}

/// One attempt.
#[derive(Debug)]
pub struct RepairAttempt {
    /// The first damaged offset.
    offset: Offset,
    /// Whether the other replicas may have compacted the damaged batch.
    is_compactable: bool,
    scope: RepairScope,
    /// The replicas that serve the damaged offset, and that no copy of [`RepairScope::Prefix`] has tried yet.
    intact: VecDeque<BrokerId>,
    /// A source without a response since the latest progress.
    silent: Option<(BrokerId, ErrorCode)>,
    /// The offset after the closed segments.
    end: Offset,
    phase: RepairPhase,
}

#[derive(Debug)]
enum RepairPhase {
    New,
    /// The first of these replicas is being probed.
    Probing(VecDeque<BrokerId>),
    Offering,
    /// The controller has until this time to elect a successor.
    Yielding(Monotonic),
    Withdrawing,
    /// The replica has until this time to join the ISR.
    Joining(Monotonic),
    Closing,
    /// The closed segments have until this time to be committed and synced.
    Settling(Monotonic),
    Copying(SourceRing),
    Swapping,
}

/// The sources of a copy. The first one is read until it fails, and then the next one.
#[derive(Debug)]
struct SourceRing {
    sources: VecDeque<BrokerId>,
    /// Failed and throttled fetches since the latest progress.
    failures: usize,
    throttled: u32,
}

impl ReplicaSnapshot {
    fn is_in_sync(&self, broker: BrokerId) -> bool {
        !self.absent.contains(&broker)
    }
}

impl RepairAttempt {
    /// Returns an attempt for the damage at `offset`. Its first event is [`RepairEvent::Continued`].
    #[must_use]
    pub fn new(offset: Offset, is_compactable: bool) -> RepairAttempt {
        RepairAttempt {
            offset,
            is_compactable,
            scope: RepairScope::Segment,
            intact: VecDeque::new(),
            silent: None,
            end: offset,
            phase: RepairPhase::New,
        }
    }

    /// Takes the outcome of the latest effect, and returns the next one.
    pub fn step(&mut self, now: Monotonic, replica: &ReplicaSnapshot, event: RepairEvent) -> RepairEffect {
        match (std::mem::replace(&mut self.phase, RepairPhase::New), event) {
            (RepairPhase::Copying(_) | RepairPhase::Swapping, RepairEvent::Failed(error)) => {
                self.after_copy_failure(now, replica, error)
            }
            (_, RepairEvent::Failed(error)) => RepairEffect::End(Err(error)),
            (RepairPhase::New, _) => self.probe(replica, replica.others.iter().copied().collect()),
            (RepairPhase::Probing(mut pending), event) => {
                pending.pop_front().into_iter().for_each(|source| self.note_probe(source, &event));
                self.probe(replica, pending)
            }
            (RepairPhase::Offering, RepairEvent::Offered) => self.await_successor(now, replica, now + CHANGE_MAX),
            (RepairPhase::Yielding(deadline), _) => self.await_successor(now, replica, deadline),
            (RepairPhase::Offering | RepairPhase::Withdrawing, _) => self.close(),
            (RepairPhase::Joining(deadline), _) => self.await_isr(now, replica, deadline),
            (RepairPhase::Closing, RepairEvent::Closed(end)) => {
                self.end = end;
                self.await_commit(now, replica, now + SETTLE_MAX)
            }
            (RepairPhase::Closing, _) => RepairEffect::End(Err(RepairError::Changed)),
            (RepairPhase::Settling(deadline), _) => self.await_commit(now, replica, deadline),
            (RepairPhase::Copying(ring), event) => self.copy(now, replica, ring, &event),
            (RepairPhase::Swapping, _) => RepairEffect::End(Ok(())),
        }
    }

    fn enter(&mut self, phase: RepairPhase, effect: RepairEffect) -> RepairEffect {
        self.phase = phase;
        effect
    }

    fn note_probe(&mut self, source: BrokerId, event: &RepairEvent) {
        if *event == RepairEvent::Served {
            self.intact.push_back(source);
        } else if let RepairEvent::Unanswered(code) = event {
            self.silent = Some((source, *code));
        }
    }

    fn probe(&mut self, replica: &ReplicaSnapshot, pending: VecDeque<BrokerId>) -> RepairEffect {
        if let Some(&source) = pending.front() {
            self.enter(RepairPhase::Probing(pending), RepairEffect::Probe(source))
        } else if self.intact.is_empty() {
            RepairEffect::End(Err(self.lack_at(self.offset)))
        } else if replica.leads && self.intact.iter().any(|source| replica.is_in_sync(*source)) {
            // Readers need not wait for the repair then.
            self.enter(RepairPhase::Offering, RepairEffect::HandOver)
        } else {
            self.close()
        }
    }

    /// Returns why no source has served an offset. Only responses prove that no replica has it.
    fn lack_at(&self, offset: Offset) -> RepairError {
        self.silent.map_or(RepairError::NoSource(offset), |(source, code)| RepairError::Silent(source, code))
    }

    fn await_successor(&mut self, now: Monotonic, replica: &ReplicaSnapshot, deadline: Monotonic) -> RepairEffect {
        if replica.leads && now < deadline {
            self.enter(RepairPhase::Yielding(deadline), RepairEffect::AwaitChange(deadline))
        } else if replica.leads && !planted::active(Bug::AbruptHandOver) {
            // The pause is ending, so a later election could lose records with acks=1.
            self.enter(RepairPhase::Withdrawing, RepairEffect::Withdraw)
        } else {
            self.close()
        }
    }

    fn close(&mut self) -> RepairEffect {
        self.enter(RepairPhase::Closing, RepairEffect::Close(self.scope))
    }

    /// A source of [`RepairScope::Prefix`] may have dropped values for the sake of any committed record, so this log needs them all.
    fn await_isr(&mut self, now: Monotonic, replica: &ReplicaSnapshot, deadline: Monotonic) -> RepairEffect {
        if replica.leads && !replica.absent.is_empty() && !planted::active(Bug::MixedFirstCopy) {
            // A follower in the middle of a copy would mix two compacted logs.
            RepairEffect::End(Err(RepairError::Leading))
        } else if replica.is_in_sync(replica.own) {
            self.close()
        } else {
            self.wait(now, deadline, RepairPhase::Joining(deadline))
        }
    }

    fn await_commit(&mut self, now: Monotonic, replica: &ReplicaSnapshot, deadline: Monotonic) -> RepairEffect {
        if replica.settled_end < self.end && !planted::active(Bug::EarlyNewCopy) {
            return self.wait(now, deadline, RepairPhase::Settling(deadline));
        }
        match self.scope {
            // This replica may have the only intact copy of another batch.
            RepairScope::Segment => self.begin(replica.others.iter().copied().chain([replica.own]).collect()),
            RepairScope::Prefix => self.begin_prefix(replica, self.lack_at(self.offset)),
        }
    }

    fn wait(&mut self, now: Monotonic, deadline: Monotonic, phase: RepairPhase) -> RepairEffect {
        if now >= deadline {
            return RepairEffect::End(Err(RepairError::Unsettled));
        }
        self.enter(phase, RepairEffect::AwaitChange(deadline))
    }

    /// Begins a copy from the next intact member of the ISR. Without one, the attempt ends with `failure`.
    fn begin_prefix(&mut self, replica: &ReplicaSnapshot, failure: RepairError) -> RepairEffect {
        self.intact.retain(|source| replica.is_in_sync(*source));
        match self.intact.pop_front() {
            Some(source) => self.begin([source].into()),
            None => RepairEffect::End(Err(failure)),
        }
    }

    fn begin(&mut self, sources: VecDeque<BrokerId>) -> RepairEffect {
        self.silent = None;
        let ring = SourceRing { sources, failures: 0, throttled: 0 };
        self.enter(RepairPhase::Copying(ring), RepairEffect::Begin(self.scope, self.end))
    }

    fn copy(
        &mut self,
        now: Monotonic,
        replica: &ReplicaSnapshot,
        mut ring: SourceRing,
        event: &RepairEvent,
    ) -> RepairEffect {
        let source = ring.sources[0];
        let lacking = match *event {
            RepairEvent::Copied => return self.enter(RepairPhase::Swapping, RepairEffect::Swap(self.scope)),
            RepairEvent::Served => {
                self.silent = None;
                let ring = SourceRing { failures: 0, throttled: 0, ..ring };
                return self.enter(RepairPhase::Copying(ring), RepairEffect::Copy(source));
            }
            RepairEvent::Unanswered(ErrorCode::THROTTLING_QUOTA_EXCEEDED) if ring.throttled < THROTTLED_MAX => {
                ring.throttled += 1;
                return self.enter(RepairPhase::Copying(ring), RepairEffect::Wait(now + SOURCE_PAUSE));
            }
            RepairEvent::Unanswered(code) => {
                self.silent = Some((source, code));
                self.offset
            }
            RepairEvent::Lacking(offset) => offset,
            RepairEvent::Continued | RepairEvent::Offered | RepairEvent::Closed(_) | RepairEvent::Failed(_) => {
                return self.enter(RepairPhase::Copying(ring), RepairEffect::Copy(source));
            }
        };
        // The first source gets a second turn.
        if ring.failures == ring.sources.len() {
            return self.after_copy_failure(now, replica, self.lack_at(lacking));
        }
        ring.failures += 1;
        ring.sources.rotate_left(1);
        self.enter(RepairPhase::Copying(ring), RepairEffect::Wait(now + SOURCE_PAUSE))
    }

    fn after_copy_failure(&mut self, now: Monotonic, replica: &ReplicaSnapshot, failure: RepairError) -> RepairEffect {
        let is_lack = matches!(failure, RepairError::NoSource(_) | RepairError::Silent(..));
        match self.scope {
            // The others may have compacted the damaged batch, or too little is left to recognize it.
            RepairScope::Segment if is_lack && self.is_compactable => {
                self.scope = RepairScope::Prefix;
                self.await_isr(now, replica, now + SETTLE_MAX)
            }
            RepairScope::Segment => RepairEffect::End(Err(failure)),
            RepairScope::Prefix => self.begin_prefix(replica, failure),
        }
    }
}
