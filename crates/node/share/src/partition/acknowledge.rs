//! Acknowledgements of one request for one share partition. All are checked before any is applied.

use super::SharePartition;
use crate::context::Context;
use crate::window::{Holder, Outcome, Reason, State};
use ottla_wire::ids::Offset;
use std::ops::Range;

/// What a member says of a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AcknowledgeType {
    /// The offset has no record for the application: it is a control record, or compaction has removed it.
    Gap,
    /// The record is processed.
    Accept,
    /// The record should be delivered again.
    Release,
    /// The record cannot be processed.
    Reject,
    /// The member needs more time (KIP-1222).
    Renew,
}

impl AcknowledgeType {
    /// Returns the type with this number in the protocol.
    #[must_use]
    pub fn from_id(id: i8) -> Option<AcknowledgeType> {
        use AcknowledgeType::{Accept, Gap, Reject, Release, Renew};
        [Gap, Accept, Release, Reject, Renew].get(usize::try_from(id).ok()?).copied()
    }
}

/// One type for neighbouring records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Acknowledgement {
    /// The records.
    pub offsets: Range<Offset>,
    /// What the member says of them.
    pub kind: AcknowledgeType,
}

/// Why acknowledgements were refused. The texts are Kafka's.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AcknowledgeError {
    /// No record is in flight, as after a change of the leader.
    #[error("Batch record not found. The request batch offsets are not found in the cache.")]
    NothingInFlight,
    /// All of the records are beyond the last one that was fetched.
    #[error("Batch record not found. The first offset in request is past acquired records.")]
    FirstNotFetched,
    /// Some of the records are beyond the last one that was fetched.
    #[error("Batch record not found. The last offset in request is past acquired records.")]
    LastNotFetched,
    /// No member holds a record.
    #[error("The batch cannot be acknowledged. The batch is not in the acquired state.")]
    NotAcquired,
    /// Another member holds a record.
    #[error("Member is not the owner of batch record")]
    OtherHolder,
    /// The request names a record twice.
    #[error("The record state is invalid. The acknowledgement of delivery could not be completed.")]
    Repeated,
    /// `share.renew.acknowledge.enable` is false.
    #[error("Renewing acquisition locks is not enabled for the group.")]
    RenewalForbidden,
    /// The write has failed. The member has its records again, unless their locks have expired.
    #[error("The share group state could not be written.")]
    NotStored,
}

impl SharePartition {
    /// Applies all acknowledgements or none. Returns whether they have to be stored.
    pub(super) fn acknowledge(
        &mut self,
        cx: &Context<'_>,
        member: Holder,
        acknowledgements: &[Acknowledgement],
    ) -> Result<bool, AcknowledgeError> {
        // Offsets below the start are finished or deleted. Kafka skips them silently.
        let start = self.window.start().max(self.log_start);
        let mut checked = start;
        for acknowledgement in acknowledgements.iter().filter(|one| one.offsets.end > start) {
            let offsets = acknowledgement.offsets.start.max(start)..acknowledgement.offsets.end;
            if offsets.start < checked {
                return Err(AcknowledgeError::Repeated);
            }
            self.check_holder(member, &offsets)?;
            if acknowledgement.kind == AcknowledgeType::Renew && !cx.settings.allows_renew {
                return Err(AcknowledgeError::RenewalForbidden);
            }
            checked = offsets.end;
        }
        let mut is_changed = false;
        for acknowledgement in acknowledgements {
            is_changed |= self.apply(cx, member, acknowledgement);
        }
        Ok(is_changed)
    }

    fn check_holder(&self, member: Holder, offsets: &Range<Offset>) -> Result<(), AcknowledgeError> {
        if self.window.runs().is_empty() {
            return Err(AcknowledgeError::NothingInFlight);
        } else if offsets.start >= self.window.end() {
            return Err(AcknowledgeError::FirstNotFetched);
        } else if offsets.end > self.window.end() {
            return Err(AcknowledgeError::LastNotFetched);
        }
        for run in self.window.runs_from(offsets.start).iter().take_while(|run| run.first < offsets.end) {
            match run.state {
                State::Acquired { holder, .. } if holder == member => {}
                State::Acquired { .. } => return Err(AcknowledgeError::OtherHolder),
                // A client may report a hole in the log as a gap although it was not acquired.
                State::Void => {}
                State::Available { .. }
                | State::Changing { .. }
                | State::Archiving { .. }
                | State::Acknowledged
                | State::Archived => return Err(AcknowledgeError::NotAcquired),
            }
        }
        Ok(())
    }

    /// Changes the records that the member holds. Returns whether a change has to be stored.
    fn apply(&mut self, cx: &Context<'_>, member: Holder, acknowledgement: &Acknowledgement) -> bool {
        let mut is_changed = false;
        for run in self.window.isolate(acknowledgement.offsets.clone()) {
            let State::Acquired { holder, until } = run.state else { continue };
            let outcome = match acknowledgement.kind {
                _ if holder != member => continue,
                AcknowledgeType::Gap => Outcome::Archived,
                AcknowledgeType::Accept => self.finished.accept(run),
                AcknowledgeType::Release => self.finished.give_back(cx, run),
                AcknowledgeType::Reject => self.finished.give_up(cx, run, Reason::Rejected),
                AcknowledgeType::Renew => {
                    run.state = State::Acquired { holder, until: cx.now + cx.settings.lock_duration };
                    continue;
                }
            };
            run.change(State::Changing { holder, until, outcome });
            is_changed = true;
        }
        is_changed
    }
}
