//! Requests of one connection that wait for their answers, which arrive in the order of the requests.

use super::error::Broken;
use bytes::Bytes;
use ottla_host::Monotonic;
use std::collections::VecDeque;

/// Requests without an answer on one connection, beyond which none is sent.
pub(super) const REQUESTS_MAX: usize = 1000;

/// Requests in the order in which they were sent. Answered ones stand before the others.
#[derive(Default, Debug)]
pub(super) struct Inflight {
    requests: VecDeque<Sent>,
    next_id: i32,
    /// Since when a request that has timed out lacks its answer. Any answer clears it.
    pub(super) silent_since: Option<Monotonic>,
}

#[derive(Debug)]
struct Sent {
    id: i32,
    state: State,
}

#[derive(Debug)]
enum State {
    Waiting,
    /// Its caller has gone: the answer is dropped when it arrives.
    Forgotten,
    /// The answer waits for its caller.
    Answered(Bytes),
}

impl Inflight {
    /// The correlation id of the next request.
    pub(super) fn next_id(&self) -> i32 {
        self.next_id
    }

    /// Whether no further request may be sent.
    pub(super) fn is_full(&self) -> bool {
        self.requests.len() >= REQUESTS_MAX
    }

    /// Notes that the request with [`Inflight::next_id`] is sent.
    pub(super) fn begin(&mut self) {
        self.requests.push_back(Sent { id: self.next_id, state: State::Waiting });
        self.next_id = self.next_id.wrapping_add(1);
    }

    /// Notes that the request with [`Inflight::next_id`] is sent, and that no answer comes.
    pub(super) fn skip(&mut self) {
        self.next_id = self.next_id.wrapping_add(1);
    }

    /// Takes an answer in. Fails if it is not the one to the oldest request without an answer.
    pub(super) fn answered(&mut self, id: i32, frame: Bytes) -> Result<(), Broken> {
        let is_open = |sent: &Sent| !matches!(sent.state, State::Answered(_));
        let oldest = self.requests.iter().position(is_open);
        let expected = oldest.map(|at| self.requests[at].id);
        let Some(at) = oldest.filter(|_| expected == Some(id)) else {
            return Err(Broken::Order { got: id, expected });
        };
        self.silent_since = None;
        match self.requests[at].state {
            State::Waiting => self.requests[at].state = State::Answered(frame),
            State::Forgotten | State::Answered(_) => drop(self.requests.remove(at)),
        }
        Ok(())
    }

    /// The answer to a request, once.
    pub(super) fn take(&mut self, id: i32) -> Option<Bytes> {
        let at = self.requests.iter().position(|sent| sent.id == id)?;
        let State::Answered(frame) = &mut self.requests[at].state else { return None };
        let frame = std::mem::take(frame);
        self.requests.remove(at);
        Some(frame)
    }

    /// Nobody waits for the answer to this request any more.
    pub(super) fn forget(&mut self, id: i32) {
        if self.take(id).is_none()
            && let Some(sent) = self.requests.iter_mut().find(|sent| sent.id == id)
        {
            sent.state = State::Forgotten;
        }
    }

    /// Notes that a request has waited in vain from `since` on, unless its answer has just arrived.
    pub(super) fn time_out(&mut self, id: i32, since: Monotonic) {
        if self.requests.iter().any(|sent| sent.id == id && matches!(sent.state, State::Waiting)) {
            self.silent_since.get_or_insert(since);
        }
    }

    /// Whether a caller waits for an answer that has not arrived.
    pub(super) fn is_awaited(&self) -> bool {
        self.requests.iter().any(|sent| matches!(sent.state, State::Waiting))
    }
}

#[cfg(test)]
mod tests {
    use super::{Inflight, REQUESTS_MAX};
    use crate::connection::Broken;
    use bytes::Bytes;

    fn with_requests(count: usize) -> Inflight {
        let mut inflight = Inflight::default();
        (0..count).for_each(|_| inflight.begin());
        inflight
    }

    #[test]
    fn answers_wait_for_their_callers_in_any_order() {
        let mut inflight = with_requests(3);
        inflight.answered(0, Bytes::from_static(b"a")).unwrap();
        inflight.answered(1, Bytes::from_static(b"b")).unwrap();
        assert_eq!(inflight.take(2), None);
        assert_eq!(inflight.take(1), Some(Bytes::from_static(b"b")));
        assert_eq!((inflight.take(0), inflight.take(0)), (Some(Bytes::from_static(b"a")), None));
        assert!(inflight.is_awaited());
        inflight.answered(2, Bytes::new()).unwrap();
        assert!(!inflight.is_awaited());
    }

    #[test]
    fn answer_out_of_order_is_refused() {
        let mut inflight = with_requests(2);
        assert_eq!(inflight.answered(1, Bytes::new()), Err(Broken::Order { got: 1, expected: Some(0) }));
        assert_eq!(with_requests(0).answered(0, Bytes::new()), Err(Broken::Order { got: 0, expected: None }));
    }

    #[test]
    fn forgotten_requests_still_take_their_answers() {
        let mut inflight = with_requests(3);
        inflight.answered(0, Bytes::new()).unwrap();
        inflight.forget(0);
        inflight.forget(1);
        assert!(inflight.is_awaited());
        inflight.answered(1, Bytes::new()).unwrap();
        inflight.answered(2, Bytes::new()).unwrap();
        assert_eq!((inflight.take(0), inflight.take(1), inflight.take(2)), (None, None, Some(Bytes::new())));
    }

    #[test]
    fn requests_are_bounded() {
        assert!(!with_requests(REQUESTS_MAX - 1).is_full());
        assert!(with_requests(REQUESTS_MAX).is_full());
    }
}
