//! How a batch ends, for everyone who waits for one of its records.

use super::error::SendError;
use super::record::Receipt;
use ottla_host::Monotonic;
use parking_lot::Mutex;
use std::ops::Range;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

/// A batch and its end. All of its records share it, so that a record needs neither memory nor a task of its own.
pub(super) struct Ticket {
    pub(super) topic: Arc<str>,
    pub(super) partition: i32,
    /// Lock order: a leaf. Nobody is woken under it.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Parts that have ended; a batch that was too large ends in several.
    ends: Vec<(Range<u32>, Monotonic, End)>,
    /// Records of the batch, None while more may come.
    count: Option<u32>,
    wakers: Vec<Waker>,
}

/// The end of consecutive records.
type End = Result<Written, SendError>;

/// Where consecutive records were written.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Written {
    /// Offset of the first one, None if the broker does not name it.
    pub(super) offset: Option<i64>,
    /// Time that the broker gave them, None if they keep their own.
    pub(super) append_time_ms: Option<i64>,
}

impl Ticket {
    pub(super) fn new(topic: Arc<str>, partition: i32) -> Ticket {
        Ticket { topic, partition, state: Mutex::default() }
    }

    /// No more records come.
    pub(super) fn seal(&self, count: u32) {
        self.state.lock().count = Some(count);
    }

    /// Some records have ended now. Returns whether all have.
    pub(super) fn end(&self, records: Range<u32>, now: Monotonic, end: End) -> bool {
        let mut state = self.state.lock();
        state.ends.push((records, now, end));
        let is_done = state.is_done();
        let wakers = std::mem::take(&mut state.wakers);
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
        is_done
    }

    /// Ends when all records of the batch have ended.
    pub(super) fn poll_done(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        if state.is_done() {
            return Poll::Ready(());
        }
        state.wait(cx);
        Poll::Pending
    }

    fn poll_record(&self, index: u32, cx: &mut Context<'_>) -> Poll<(Monotonic, End)> {
        let mut state = self.state.lock();
        let end = state.end_of(index);
        if end.is_none() {
            state.wait(cx);
        }
        end.map_or(Poll::Pending, Poll::Ready)
    }
}

impl State {
    fn end_of(&self, index: u32) -> Option<(Monotonic, End)> {
        let (records, at, end) = self.ends.iter().find(|(records, ..)| records.contains(&index))?;
        let place = |offset: i64| offset + i64::from(index - records.start);
        Some((*at, end.clone().map(|written| Written { offset: written.offset.map(place), ..written })))
    }

    fn is_done(&self) -> bool {
        let ended = self.ends.iter().map(|(records, ..)| records.end - records.start).sum::<u32>();
        self.count.is_some_and(|count| ended >= count)
    }

    fn wait(&mut self, cx: &Context<'_>) {
        if !self.wakers.iter().any(|waker| waker.will_wake(cx.waker())) {
            self.wakers.push(cx.waker().clone());
        }
    }
}

/// A record on its way. Wait for it to learn where it was written, or drop it: it is written all the same.
pub struct Delivery {
    pub(super) ticket: Arc<Ticket>,
    pub(super) index: u32,
    pub(super) timestamp: i64,
    pub(super) since: Monotonic,
}

impl Delivery {
    /// Returns the partition that the record goes to.
    #[must_use]
    pub fn partition(&self) -> i32 {
        self.ticket.partition
    }

    /// Returns how the record has ended, None while it is on its way.
    #[must_use]
    pub fn peek(&self) -> Option<Result<Receipt, SendError>> {
        let end = self.ticket.state.lock().end_of(self.index);
        end.map(|end| self.receipt(end))
    }

    fn receipt(&self, (at, end): (Monotonic, End)) -> Result<Receipt, SendError> {
        end.map(|written| Receipt {
            topic: self.ticket.topic.clone(),
            partition: self.ticket.partition,
            offset: written.offset,
            timestamp: written.append_time_ms.unwrap_or(self.timestamp),
            latency: at.since(self.since),
        })
    }
}

impl Future for Delivery {
    type Output = Result<Receipt, SendError>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        self.ticket.poll_record(self.index, cx).map(|end| self.receipt(end))
    }
}

#[cfg(test)]
mod tests {
    use super::{Delivery, Monotonic, SendError, Ticket, Written};
    use crate::wait::Wait;
    use std::sync::Arc;

    #[test]
    fn records_of_a_split_batch_have_their_own_ends() {
        let ticket = Arc::new(Ticket::new("a".into(), 0));
        ticket.seal(3);
        let written = Written { offset: Some(40), append_time_ms: None };
        assert!(!ticket.end(1..3, Monotonic(3_000_000), Ok(written)));
        assert!(ticket.end(0..1, Monotonic(0), Err(SendError::Closed)));
        let delivery = |index| Delivery { ticket: ticket.clone(), index, timestamp: 5, since: Monotonic(1_000_000) };
        assert_eq!(delivery(1).peek().unwrap().unwrap().latency.as_millis(), 2);
        let wait = |index| delivery(index).wait();
        assert_eq!(wait(2).unwrap().to_string(), "a-0 at offset 41");
        assert!(matches!(wait(0), Err(SendError::Closed)));
    }
}
