//! A fetch session (KIP-227): the broker remembers the partitions, and a request names only what has changed.

use crate::group::Partitions;
use crate::partition::TopicPartition;
use ottla_wire::ErrorCode;
use ottla_wire::ids::Uuid;
use std::collections::BTreeMap;

/// Epoch of a request that names all partitions and asks for a new session.
const FULL: i32 = 0;

/// A partition as a request asks for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::consume) struct Wanted {
    pub(in crate::consume) topic_id: Uuid,
    pub(in crate::consume) offset: i64,
    /// Epoch of the leader as metadata has it, -1 if that is not known.
    pub(in crate::consume) leader_epoch: i32,
    /// Epoch of the last batch that was read, -1 if there is none.
    pub(in crate::consume) last_fetched_epoch: i32,
    pub(in crate::consume) bytes_max: i32,
}

/// What a request has to say.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::consume) struct Ask {
    pub(in crate::consume) session: i32,
    pub(in crate::consume) epoch: i32,
    pub(in crate::consume) partitions: Vec<(TopicPartition, Wanted)>,
    pub(in crate::consume) forgotten: Vec<(TopicPartition, Uuid)>,
}

/// The session with one broker.
#[derive(Default, Debug)]
pub(in crate::consume) struct Session {
    /// 0 for none.
    id: i32,
    epoch: i32,
    /// What the broker knows, if `epoch` is not [`FULL`].
    known: BTreeMap<TopicPartition, Wanted>,
}

impl Session {
    /// Returns the request by which the broker sends records of exactly `wanted`. Of partitions without news, the broker does not
    /// repeat where their logs end. If that is `unknown`, because the answer came while the consumer sought or gave the partition
    /// up, a new session says it again.
    pub(in crate::consume) fn ask(&mut self, wanted: BTreeMap<TopicPartition, Wanted>, unknown: &Partitions) -> Ask {
        if unknown.iter().any(|place| self.known.contains_key(place)) {
            self.lost();
        }
        let known = std::mem::replace(&mut self.known, wanted);
        let is_full = self.epoch == FULL;
        let is_news = |(place, wanted): &(&TopicPartition, &Wanted)| is_full || known.get(*place) != Some(*wanted);
        // A topic that was created again is another one for the broker.
        let is_gone = |(place, old): &(&TopicPartition, &Wanted)| {
            !is_full && self.known.get(*place).is_none_or(|new| new.topic_id != old.topic_id)
        };
        Ask {
            session: self.id,
            epoch: self.epoch,
            partitions: self.known.iter().filter(is_news).map(|(place, wanted)| (place.clone(), *wanted)).collect(),
            forgotten: known.iter().filter(is_gone).map(|(place, old)| (place.clone(), old.topic_id)).collect(),
        }
    }

    /// Takes the head of an answer in. Returns whether the answer has partitions to read.
    pub(in crate::consume) fn answered(&mut self, error: ErrorCode, id: i32) -> bool {
        match error {
            ErrorCode::NONE if id == 0 => (self.id, self.epoch) = (0, FULL),
            ErrorCode::NONE => (self.id, self.epoch) = (id, self.epoch.checked_add(1).unwrap_or(1)),
            ErrorCode::FETCH_SESSION_ID_NOT_FOUND => (self.id, self.epoch) = (0, FULL),
            _ => self.lost(),
        }
        !error.is_error()
    }

    /// There was no answer, so that the broker may have counted the request or not. The next one closes the session and
    /// asks for a new one.
    pub(in crate::consume) fn lost(&mut self) {
        self.epoch = FULL;
    }
}
