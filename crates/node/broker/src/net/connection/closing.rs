//! The end of a connection whose client has left or stalls.
//!
//! A request that has arrived whole is carried out, also if its client does not wait for the response (KAFKA-3703).

use super::Connection;
use super::flight::State;
use super::stall::Awaited;
use crate::api::session::Stage;
use crate::api::table;
use crate::net::end::End;
use crate::net::inbox::{FREE_BYTES, Inbox};
use ottla_host::planted::{self, Bug};
use std::io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset};
use std::task::{Context, Poll};

impl Connection {
    /// Sends responses, and returns whether none is left. Those to a client that has left are dropped, and its remaining
    /// requests are still read.
    pub(super) fn send(&mut self, task: &mut Context<'_>) -> Result<bool, End> {
        if !self.is_unwritable {
            match self.socket.poll(|stream| self.outbox.poll_flush(stream, task)) {
                Poll::Ready(Ok(())) | Poll::Pending => self.stall.note_moved(self.outbox.take_moved()),
                Poll::Ready(Err(error)) if matches!(error.kind(), BrokenPipe | ConnectionReset | ConnectionAborted) => {
                    self.is_unwritable = true;
                }
                Poll::Ready(Err(error)) => return Err(error.into()),
            }
        }
        if self.is_unwritable {
            self.outbox.discard();
        }
        self.unsent_bytes = self.outbox.memory_bytes();
        Ok(self.outbox.is_empty())
    }

    /// Returns whether all that the client has sent is read.
    fn has_client_left(&self) -> bool {
        matches!(self.ending, Some(End::Closed | End::Socket(_)))
    }

    /// Returns whether the client has left, and its requests have nothing left to do but to respond.
    pub(super) fn is_abandoned(&self) -> bool {
        self.has_client_left()
            && self.flights.iter().all(|flight| {
                let is_settled = self.peer.pipeline.stage(flight.slot) == Stage::Settled;
                matches!(flight.state, State::Ended(_))
                    || (is_settled && flight.row.is_some_and(table::only_waits_when_settled))
                    || planted::active(Bug::DroppedRequest)
            })
    }

    /// Returns why the connection ends, if it has waited for too long. Otherwise it arms the timer of that wait.
    pub(super) fn check_stall(&mut self, task: &mut Context<'_>) -> Option<End> {
        let has_left = self.has_client_left();
        let awaited = if has_left || self.awaits_rest {
            Awaited::Request
        } else if self.unsent_bytes > FREE_BYTES {
            Awaited::Reader
        } else {
            self.stall.excuse();
            return None;
        };
        let budget = match awaited {
            Awaited::Request => self.accounts.of_inbox().budget(),
            Awaited::Reader => &*self.server.limits.client_memory,
        };
        let is_contended =
            || !has_left && !self.peer.is_node() && (budget.waiting() > 1 || budget.used() > budget.limit());
        if !self.stall.has_stalled(&self.server.host, task, awaited, is_contended) {
            return None;
        }
        if !self.awaits_rest {
            return self.ending.take().or(Some(End::Stalled));
        }
        // Earlier requests still get their responses, so that a producer need not send them again.
        self.ending = Some(End::Stalled);
        self.inbox = Inbox::default();
        task.waker().wake_by_ref();
        None
    }
}
