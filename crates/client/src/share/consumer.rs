//! The share consumer as its application has it.
//!
//! The call for the next record accepts the one before. A crash, a panic or a `?` in the middle of a record therefore never
//! accepts it, and the group delivers it again.

use super::record::{OwnedShareRecord, ShareRecord};
use super::session::Kind;
use super::shared::{AcknowledgeError, Shared, State};
use crate::client::Client;
use crate::cluster::within;
use crate::consume::ConsumeError;
use ottla_host::{BoxFuture, Monotonic};
use parking_lot::Mutex;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

/// Reads topics as a queue. Dropping it releases its records and leaves the group in the background.
pub struct ShareConsumer {
    pub(super) shared: Arc<Shared>,
    /// The record in hand, and whether the application has decided it.
    current: Option<(OwnedShareRecord, bool)>,
    /// In a mutex only so that a consumer can be shared.
    until: Mutex<Option<BoxFuture<'static, ()>>>,
    is_over: bool,
    /// Keeps the client's background alive.
    _client: Client,
}

/// Lives while the application waits for records.
struct Waiting<'s>(&'s Shared);

impl ShareConsumer {
    pub(super) fn new(client: Client, shared: Arc<Shared>, until: Option<BoxFuture<'static, ()>>) -> ShareConsumer {
        ShareConsumer { shared, current: None, until: Mutex::new(until), is_over: false, _client: client }
    }

    /// Accepts the record in hand unless it is decided, and returns the next one, for which it waits. None comes when the
    /// future given to `until` has ended. Dropping the returned future loses nothing.
    ///
    /// A record is held for at least the group's lock duration from this call on, if the group allows renewals.
    ///
    /// # Errors
    /// A partition cannot be read, or the group refuses this consumer. The next call goes on where that is possible.
    pub async fn next(&mut self) -> Result<Option<ShareRecord<'_>>, ConsumeError> {
        let record = self.acquire().await?;
        Ok(self.lend(record))
    }

    /// Like [`ShareConsumer::next`], but also returns None when no record has come within `wait`.
    ///
    /// # Errors
    /// As [`ShareConsumer::next`].
    pub async fn next_within(&mut self, wait: Duration) -> Result<Option<ShareRecord<'_>>, ConsumeError> {
        let record = match self.acquire_buffered()? {
            Some(record) => Some(record),
            None => {
                let cluster = self.shared.cluster.clone();
                within(cluster.host(), cluster.now() + wait, self.acquire()).await.transpose()?.flatten()
            }
        };
        Ok(self.lend(record))
    }

    /// Returns how many records are fetched and wait for their turn.
    #[must_use]
    pub fn buffered(&self) -> usize {
        let state = self.shared.state.lock();
        state.ready.iter().filter_map(|held| Some(state.sessions.get(&held.broker)?.0.waiting(held.lot))).sum()
    }

    /// Accepts the record in hand unless it is decided, and waits until the brokers have stored all decisions. A record whose
    /// acceptance is confirmed in this way is never delivered to the group again.
    ///
    /// # Errors
    /// Decisions since the last commit were refused or lost.
    pub async fn commit(&mut self) -> Result<(), AcknowledgeError> {
        self.finish(Kind::Accept);
        self.shared.flush().await
    }

    /// Sends all decisions, releases the other records, and leaves the group. An undecided record in hand is released.
    ///
    /// # Errors
    /// The last decisions were refused or lost.
    pub async fn close(mut self) -> Result<(), AcknowledgeError> {
        self.finish(Kind::Release);
        self.shared.close().await
    }

    fn lend(&mut self, record: Option<OwnedShareRecord>) -> Option<ShareRecord<'_>> {
        let (record, is_decided) = self.current.insert((record?, false));
        Some(ShareRecord::new(record, &self.shared, is_decided))
    }

    fn finish(&mut self, kind: Kind) {
        if let Some((record, false)) = self.current.take() {
            self.shared.state.lock().decide(self.shared.cluster.now(), &record, kind);
        }
    }

    /// Accepts the record in hand, and returns the next one if that takes no wait.
    fn acquire_buffered(&mut self) -> Result<Option<OwnedShareRecord>, ConsumeError> {
        self.is_over = self.poll_until(&mut Context::from_waker(Waker::noop())).is_ready();
        let now = self.shared.cluster.now();
        let mut state = self.shared.state.lock();
        if let Some((record, false)) = self.current.take() {
            state.decide(now, &record, Kind::Accept);
        }
        if std::mem::take(&mut state.is_away) {
            self.shared.member_bell.notify_one();
        }
        if self.is_over { Ok(None) } else { look(&mut state, now).transpose() }
    }

    /// Accepts the record in hand, and waits for the next one.
    pub(super) async fn acquire(&mut self) -> Result<Option<OwnedShareRecord>, ConsumeError> {
        let buffered = self.acquire_buffered()?;
        if buffered.is_some() || self.is_over {
            return Ok(buffered);
        }
        let shared = self.shared.clone();
        let _waiting = Waiting(&shared);
        let record = shared.until(|state| {
            let found = look(state, shared.cluster.now());
            state.is_waiting = found.is_none();
            if found.is_none() && !std::mem::replace(&mut state.demand.wants_records, true) {
                state.ring_sessions();
            }
            found
        });
        tokio::select! {
            biased;
            record = record => record.map(Some),
            () = poll_fn(|cx| self.poll_until(cx)) => Ok(None),
        }
    }

    fn poll_until(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let until = self.until.get_mut();
        if until.as_mut().is_some_and(|until| until.as_mut().poll(cx).is_ready()) {
            (*until, self.is_over) = (None, true);
        }
        if self.is_over { Poll::Ready(()) } else { Poll::Pending }
    }
}

/// Returns a record, or the reason why none will come. Records before a damaged batch are delivered before its error.
fn look(state: &mut State, now: Monotonic) -> Option<Result<OwnedShareRecord, ConsumeError>> {
    if state.demand.is_closing {
        return Some(Err(state.failure.clone().unwrap_or(ConsumeError::Closed)));
    }
    state.take(now).map(Ok).or_else(|| state.error.take().map(Err))
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        (state.is_waiting, state.demand.wants_records) = (false, false);
        state.demand.progress_at = self.0.cluster.now();
    }
}

impl Drop for ShareConsumer {
    fn drop(&mut self) {
        self.finish(Kind::Release);
        self.shared.begin_closing();
    }
}
