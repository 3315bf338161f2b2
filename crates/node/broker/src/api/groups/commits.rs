//! Code shared by OffsetCommit and TxnOffsetCommit: validation of topics and partitions, and their error codes.

use crate::api::context::RequestContext;
use crate::api::context::groups::offsets::{Answer, CommitPartition, CommitTopic};
use crate::api::context::groups::{self, Fault};
use crate::api::session::Sender;
use ottla_metadata::Image;
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ids::PartitionIndex;
use ottla_wire::{ErrorCode, Uuid};
use std::sync::Arc;

/// Error codes by topic and partition, in request order.
pub(super) type Codes = Vec<Vec<ErrorCode>>;

/// A topic as a request names it: by its id or by its name.
pub(super) enum Named<'a> {
    Id(Uuid),
    Name(&'a str),
}

/// The offsets of a request, and the codes of those that are refused before the coordinator sees them.
#[derive(Default)]
pub(super) struct Commits {
    codes: Codes,
    /// Offsets to pass to the coordinator. The codes of these partitions are still NONE.
    pub(super) topics: Vec<CommitTopic>,
}

impl Commits {
    /// Adds a topic of the request with its partitions.
    pub(super) fn add(
        &mut self,
        (cx, peer, image): (&RequestContext, &Sender<'_>, &Image),
        topic: &Named<'_>,
        partitions: impl ExactSizeIterator<Item = CommitPartition>,
    ) {
        let (name, id) = match find(cx, peer, image, topic) {
            Ok(found) => found,
            Err(code) => return self.codes.push(vec![code; partitions.len()]),
        };
        let mut codes = Vec::with_capacity(partitions.len());
        let mut known = Vec::with_capacity(partitions.len());
        for partition in partitions {
            if image.partition(&name, PartitionIndex(partition.index)).is_none() {
                codes.push(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
                continue;
            }
            codes.push(ErrorCode::NONE);
            known.push(partition);
        }
        self.codes.push(codes);
        if !known.is_empty() {
            self.topics.push(CommitTopic { name, id, partitions: known });
        }
    }

    /// Returns the codes, including the coordinator's results for [`Commits::topics`].
    pub(super) fn codes(mut self, answer: Result<groups::Answer, Fault>) -> Codes {
        let outcomes = match answer {
            Ok(groups::Answer::Offsets(Answer::Committed(outcomes))) => outcomes,
            Ok(_) => return self.refused(ErrorCode::UNKNOWN_SERVER_ERROR),
            Err(fault) => return self.refused(fault.code()),
        };
        let mut outcomes = outcomes.into_iter().flatten();
        for code in self.unanswered() {
            let outcome = outcomes.next().map(|(_, outcome)| outcome);
            *code = outcome.map_or(ErrorCode::UNKNOWN_SERVER_ERROR, |outcome| {
                outcome.map_or_else(|fault| fault.code(), |()| ErrorCode::NONE)
            });
        }
        self.codes
    }

    /// Returns the codes if no offset is committed because of `code`.
    pub(super) fn refused(mut self, code: ErrorCode) -> Codes {
        self.unanswered().for_each(|one| *one = code);
        self.codes
    }

    fn unanswered(&mut self) -> impl Iterator<Item = &mut ErrorCode> {
        self.codes.iter_mut().flatten().filter(|code| **code == ErrorCode::NONE)
    }
}

/// Returns the topic, if it exists and the caller may read it.
fn find(
    cx: &RequestContext,
    peer: &Sender<'_>,
    image: &Image,
    topic: &Named<'_>,
) -> Result<(Arc<str>, Uuid), ErrorCode> {
    let (found, name) = match topic {
        Named::Id(id) => {
            let found = image.topic_by_id(id).ok_or(ErrorCode::UNKNOWN_TOPIC_ID)?;
            (Some(found), &*found.name)
        }
        Named::Name(name) => (image.topic(name), *name),
    };
    if !cx.access.allows(peer, Operation::Read, Resource::Topic(name)) {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    }
    found.map(|found| (found.name.clone(), found.id)).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
}
