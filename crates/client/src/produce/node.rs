//! The produce requests on their way to one broker.

use super::buffer::PlaceId;
use super::request::Produce;
use super::sender::Identity;
use super::sequences::BatchId;
use crate::cluster::{Cluster, Lane, Metadata, RequestError, Route};
use crate::connection::{Call, CallError, Connection, Reply, Told};
use ottla_host::{BoxFuture, Monotonic};
use ottla_messages::produce::{self, ProduceApi};
use ottla_wire::ApiVersion;
use ottla_wire::ids::{BrokerId, Uuid};
use ottla_wire::version::Capability;
use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

/// A broker that leads partitions of a producer.
pub(super) struct Node {
    id: BrokerId,
    state: State,
    /// Requests in their order, which is also that of their answers.
    flights: VecDeque<(Flight, Answer)>,
}

enum State {
    Closed,
    Opening(BoxFuture<'static, Result<Arc<Connection>, RequestError>>),
    Open(Arc<Connection>),
    /// The last try has failed a moment ago.
    Resting(BoxFuture<'static, ()>),
}

/// A request on its way.
pub(super) struct Flight {
    pub(super) batches: Vec<(PlaceId, BatchId)>,
}

enum Answer {
    Awaited(Call<'static, ProduceApi>),
    /// With `acks=0` brokers do not answer.
    Unanswered(Told),
    Unsent(CallError),
}

/// How a request has ended.
pub(super) enum Sent {
    Answered(Reply<ProduceApi>),
    /// It has left, and no answer comes.
    Gone,
    Failed {
        error: CallError,
        /// Whether the broker may have got it.
        has_left: bool,
    },
}

/// What the sender has waited for.
pub(super) enum Event {
    /// The cluster has changed.
    Metadata(Arc<Metadata>),
    /// The cluster has given another producer id, or refused to.
    Identified(Result<Identity, RequestError>),
    /// A broker can be sent to, or tried again.
    Ready,
    /// A broker cannot be reached.
    Unreachable(BrokerId, RequestError),
    /// A request has ended.
    Ended(Flight, Sent),
}

impl Node {
    pub(super) fn new(id: BrokerId) -> Node {
        Node { id, state: State::Closed, flights: VecDeque::new() }
    }

    /// Opens a connection if there is none.
    pub(super) fn connect(&mut self, cluster: &Arc<Cluster>) {
        if matches!(&self.state, State::Open(connection) if self.flights.is_empty() && !connection.is_open()) {
            self.state = State::Closed;
        }
        if matches!(self.state, State::Closed) {
            let (cluster, id) = (cluster.clone(), self.id);
            self.state = State::Opening(Box::pin(async move {
                cluster.connection(&Route::Broker(id), Lane::Produce, cluster.deadline()).await
            }));
        }
    }

    /// Whether another request can be sent.
    pub(super) fn has_room(&self, in_flight_max: usize) -> bool {
        matches!(self.state, State::Open(_)) && self.flights.len() < in_flight_max
    }

    /// Whether nothing is on its way.
    pub(super) fn is_idle(&self) -> bool {
        self.flights.is_empty()
    }

    pub(super) fn send(
        &mut self,
        Produce { request, regions }: &Produce<'_>,
        batches: Vec<(PlaceId, BatchId)>,
        is_first_transaction: bool,
        deadline: Monotonic,
    ) {
        let State::Open(connection) = &self.state else { return };
        // Brokers before 2.8 give topics no ids.
        let lacks_id = request.topic_data.iter().any(|topic| topic.topic_id == Uuid::ZERO);
        let before = |capability: Capability| ApiVersion(capability.since - 1);
        let at_most = if is_first_transaction {
            Some(before(produce::TRANSACTION_V2))
        } else {
            lacks_id.then(|| before(produce::TOPIC_IDS))
        };
        let answer = if request.acks == 0 {
            connection.tell(request, regions, at_most).map_or_else(Answer::Unsent, Answer::Unanswered)
        } else {
            Answer::Awaited(connection.call_shared(request, regions, at_most, deadline))
        };
        self.flights.push_back((Flight { batches }, answer));
    }

    /// Sends, reads and reports what has happened. `rest` makes the pause after a failed try.
    pub(super) fn poll(
        &mut self,
        cx: &mut Context<'_>,
        rest: impl FnOnce() -> BoxFuture<'static, ()>,
        events: &mut Vec<Event>,
    ) {
        match &mut self.state {
            State::Opening(opening) => match opening.as_mut().poll(cx) {
                Poll::Ready(Ok(connection)) => {
                    self.state = State::Open(connection);
                    events.push(Event::Ready);
                }
                Poll::Ready(Err(error)) => {
                    self.state = State::Resting(rest());
                    events.push(Event::Unreachable(self.id, error));
                }
                Poll::Pending => {}
            },
            State::Resting(rest) => {
                if rest.as_mut().poll(cx).is_ready() {
                    self.state = State::Closed;
                    events.push(Event::Ready);
                }
            }
            State::Closed | State::Open(_) => {}
        }
        while let Some((_, answer)) = self.flights.front_mut()
            && let Poll::Ready(sent) = answer.poll(cx)
        {
            if let (Sent::Failed { has_left: true, error }, State::Open(connection)) = (&sent, &self.state) {
                if matches!(error, CallError::TimedOut { .. }) {
                    // What is behind it would wait for its answer, too.
                    connection.give_up();
                }
                self.state = State::Closed;
            }
            if let Some((flight, _)) = self.flights.pop_front() {
                events.push(Event::Ended(flight, sent));
            }
        }
    }
}

impl Answer {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Sent> {
        let failed = |error: CallError| {
            let has_left = matches!(error, CallError::TimedOut { .. } | CallError::Broken { .. });
            Sent::Failed { error, has_left }
        };
        match self {
            Answer::Awaited(call) => Pin::new(call).poll(cx).map(|reply| reply.map_or_else(failed, Sent::Answered)),
            Answer::Unanswered(told) => Pin::new(told).poll(cx).map(|told| told.map_or_else(failed, |()| Sent::Gone)),
            Answer::Unsent(error) => Poll::Ready(failed(error.clone())),
        }
    }
}
