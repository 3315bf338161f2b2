//! Other replicas of the quorum: how requests reach them, and what comes back.

use crate::state::event::{Answer, CallId, Request};
use crate::state::ids::Endpoint;
use bytes::Bytes;
use ottla_wire::ids::BrokerId;
use tokio::sync::mpsc;

/// A replica that a request goes to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Destination {
    /// Its node; below zero for a server of `controller.quorum.bootstrap.servers`, whose node id is unknown.
    pub id: BrokerId,
    /// Where it listens; empty if nobody has said so yet.
    pub endpoints: Vec<Endpoint>,
}

/// An answer with the bytes that belong to it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reply {
    /// The answer.
    pub answer: Answer,
    /// Record batches for Fetch, a piece of the file for FetchSnapshot, else empty.
    pub bytes: Bytes,
}

/// Carries requests to other replicas of the quorum.
pub trait Peers: Send + Sync {
    /// Sends `request` and returns at once. `call` takes what comes of it.
    fn send(&self, to: Destination, request: Request, call: Call);
}

/// What came of a request to another replica.
#[derive(Debug)]
pub(super) enum Outcome {
    Answered(Reply),
    /// Nothing will come. `refused` if nobody listens at the peer's address: its process has ended.
    Nothing {
        refused: bool,
    },
}

/// A request under way. Dropping it means that no answer will come.
#[derive(Debug)]
pub struct Call {
    id: CallId,
    outcomes: Option<mpsc::Sender<(CallId, Outcome)>>,
}

impl Call {
    pub(super) fn new(id: CallId, outcomes: mpsc::Sender<(CallId, Outcome)>) -> Call {
        Call { id, outcomes: Some(outcomes) }
    }

    /// Hands over the peer's answer.
    pub fn answered(mut self, reply: Reply) {
        self.end(Outcome::Answered(reply));
    }

    /// Says that the peer's machine refuses connections: its process has ended, and an election need not wait.
    pub fn refused(mut self) {
        self.end(Outcome::Nothing { refused: true });
    }

    fn end(&mut self, outcome: Outcome) {
        if let Some(outcomes) = self.outcomes.take() {
            // If the queue is full or gone, the state counts the call as overdue after its timeout.
            let _ = outcomes.try_send((self.id, outcome));
        }
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.end(Outcome::Nothing { refused: false });
    }
}

/// Peers of a node that is the only one of its quorum: nothing is ever sent.
#[derive(Clone, Copy, Debug)]
pub struct NoPeers;

impl Peers for NoPeers {
    fn send(&self, _: Destination, _: Request, _: Call) {}
}
