//! The fetch session that a leader keeps for a fetcher (KIP-227).

use super::PartitionId;
use ottla_wire::ErrorCode;
use std::collections::BTreeSet;

/// Why a request failed as a whole.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SessionError {
    /// The leader has answered with an error.
    Refused(ErrorCode),
    /// No answer came, or one that makes no sense.
    Lost,
}

/// Id and epoch of a session, and the partitions in it.
#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    /// 0 for none.
    id: i32,
    /// Epoch of the next request; 0 begins a session and closes the one with `id`.
    epoch: i32,
    partitions: BTreeSet<PartitionId>,
}

impl Session {
    /// Whether the next request begins a session.
    pub(super) fn is_new(&self) -> bool {
        self.epoch == 0
    }

    pub(super) fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    pub(super) fn clear(&mut self) {
        self.partitions.clear();
    }

    pub(super) fn holds(&mut self, partition: PartitionId) {
        self.partitions.insert(partition);
    }

    /// Takes a partition out; whether it was in the session.
    pub(super) fn loses(&mut self, partition: PartitionId) -> bool {
        self.partitions.remove(&partition)
    }

    /// Id and epoch for the next request.
    pub(super) fn next(&self) -> (i32, i32) {
        (self.id, self.epoch)
    }

    /// The leader has answered and keeps the session `id`, or none.
    pub(super) fn answered(&mut self, id: i32) {
        let goes_on = id != 0 && (self.is_new() || id == self.id);
        self.id = id;
        self.epoch = match self.epoch {
            _ if !goes_on => 0,
            i32::MAX => 1,
            epoch => epoch + 1,
        };
    }

    /// The next request begins a session. It closes the former one unless the leader has none.
    pub(super) fn failed(&mut self, error: SessionError) {
        if error == SessionError::Refused(ErrorCode::FETCH_SESSION_ID_NOT_FOUND) {
            self.id = 0;
        }
        self.epoch = 0;
    }
}
