//! The transactions of one producer, for programs that cannot keep a borrow: the calls are checked when they run.

use super::coordinator::{self, Ended};
use super::error::{Outcome, TransactionError};
use crate::data::Encode;
use crate::group::{Committed, GroupMember};
use crate::partition::TopicPartition;
use crate::produce::{Delivery, Handle, NewRecord, Receipt, RecordAppender, Scope, SendError};
use ottla_host::BoxFuture;
use ottla_host::planted::{Bug, active};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A transactional producer whose calls may come from anywhere: `begin`, `enqueue`, `commit` or `abort`, and again.
#[derive(Clone)]
pub struct TransactionEngine {
    core: Arc<Core>,
}

struct Core {
    handle: Arc<Handle>,
    scope: Arc<Scope>,
    timeout_ms: i32,
    /// Lock order: before that of the scope.
    state: Mutex<State>,
}

#[derive(Clone, Debug)]
enum State {
    /// No transaction is open.
    Ready,
    Open,
    /// The caller has let the transaction go.
    Dropped,
    /// The coordinator was asked to end the transaction, and has not said that it did.
    Ending(Ending),
    /// The producer writes nothing any more.
    Over(TransactionError),
}

/// How a transaction is to end.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Ending {
    Commit,
    Abort,
}

const NOT_OPEN: TransactionError = TransactionError::State("no transaction is open: call begin first");

impl TransactionEngine {
    pub(super) fn new(handle: Arc<Handle>, scope: Arc<Scope>, timeout_ms: i32) -> TransactionEngine {
        TransactionEngine { core: Arc::new(Core { handle, scope, timeout_ms, state: Mutex::new(State::Ready) }) }
    }

    /// Begins a transaction. One that was dropped or whose end is not known is ended first.
    ///
    /// # Errors
    /// A transaction is open, or the producer cannot go on.
    pub async fn begin(&self) -> Result<(), TransactionError> {
        let state = self.core.state.lock().clone();
        match state {
            State::Ready => {}
            State::Open => return Err(TransactionError::State("a transaction is open: commit or abort it first")),
            State::Dropped => self.core.give_up().await?,
            State::Ending(ending) => drop(self.core.end(ending).await?),
            State::Over(error) => return Err(error),
        }
        *self.core.state.lock() = State::Open;
        Ok(())
    }

    /// Writes a record in the transaction, and waits for its acknowledgement. Readers of `read_committed` see it after the
    /// commit.
    ///
    /// # Errors
    /// The record was not written. The transaction can only be aborted.
    pub async fn send<K: Encode, V: Encode>(&self, record: NewRecord<'_, K, V>) -> Result<Receipt, SendError> {
        self.enqueue(record).await?.await
    }

    /// Puts a record of the transaction into a batch.
    ///
    /// # Errors
    /// The record cannot be written, or the transaction can only be aborted.
    pub async fn enqueue<K: Encode, V: Encode>(&self, record: NewRecord<'_, K, V>) -> Result<Delivery, SendError> {
        if !self.core.is_writable() {
            return Err(SendError::Aborted);
        }
        self.core.handle.enqueue(record).await
    }

    /// Commits offsets of a group with the transaction: `member` has read the records before them.
    ///
    /// # Errors
    /// The group refuses them, for example because another member has the partitions. The transaction can only be aborted.
    pub async fn offsets(
        &self,
        member: &GroupMember,
        offsets: &BTreeMap<TopicPartition, Committed>,
    ) -> Result<(), SendError> {
        let core = &self.core;
        if !core.is_writable() {
            return Err(SendError::Aborted);
        }
        let added = coordinator::add_offsets(core.handle.cluster(), &core.scope, member, offsets).await;
        added.map_err(|error| {
            let error = SendError::Transaction(error);
            core.scope.fail(&error);
            error
        })
    }

    /// Writes all records and commits the transaction. If a record cannot be written, the transaction is aborted.
    ///
    /// # Errors
    /// The producer cannot go on, or it is not known how the transaction has ended.
    pub async fn commit(&self) -> Result<Outcome, TransactionError> {
        self.core.check_open()?;
        if !active(Bug::HastyCommit) {
            self.core.handle.written().await;
        }
        if let Some(reason) = self.core.scope.failure() {
            self.core.give_up().await?;
            return Ok(Outcome::Aborted(reason));
        }
        self.core.end(Ending::Commit).await
    }

    /// Aborts the transaction. Records that have not left are dropped.
    ///
    /// # Errors
    /// The producer cannot go on, or it is not known how the transaction has ended.
    pub async fn abort(&self) -> Result<(), TransactionError> {
        self.core.check_open()?;
        self.core.give_up().await
    }

    pub(super) fn appender(&self) -> Result<RecordAppender, SendError> {
        self.core.is_writable().then(|| RecordAppender::new(self.core.handle.clone())).ok_or(SendError::Aborted)
    }

    /// Returns whether the open transaction has failed because the coordinator has forgotten the transactional id.
    pub(super) fn has_expired(&self) -> bool {
        self.core.has_expired()
    }

    /// Sends the records that wait, and returns when each is written or has failed.
    pub(super) async fn written(&self) {
        self.core.handle.written().await;
    }

    /// Returns the first reason for which the open transaction can only be aborted.
    pub(super) fn failure(&self) -> Option<SendError> {
        self.core.scope.failure()
    }

    /// Lets an open transaction go: the next `begin` aborts it.
    pub(super) fn let_go(&self) {
        let mut state = self.core.state.lock();
        if matches!(*state, State::Open) {
            *state = State::Dropped;
            self.core.scope.fail(&SendError::Aborted);
            self.core.handle.wake();
        }
    }
}

impl Core {
    fn is_writable(&self) -> bool {
        matches!(*self.state.lock(), State::Open) && self.scope.failure().is_none()
    }

    fn has_expired(&self) -> bool {
        self.scope.failure().is_some_and(|reason| reason.code() == Some(ErrorCode::INVALID_PRODUCER_ID_MAPPING))
    }

    fn check_open(&self) -> Result<(), TransactionError> {
        match &*self.state.lock() {
            State::Open => Ok(()),
            State::Over(error) => Err(error.clone()),
            State::Ready | State::Dropped | State::Ending(_) => Err(NOT_OPEN),
        }
    }

    /// Drops what has not left, waits for what has, and aborts.
    async fn give_up(&self) -> Result<(), TransactionError> {
        self.scope.fail(&SendError::Aborted);
        self.handle.wake();
        self.handle.written().await;
        self.end(Ending::Abort).await.map(drop)
    }

    /// Ends the transaction. Only the coordinator's word counts: without it, the same question is asked again.
    fn end(&self, ending: Ending) -> BoxFuture<'_, Result<Outcome, TransactionError>> {
        Box::pin(async move {
            *self.state.lock() = State::Ending(ending);
            let mut ending = ending;
            let mut outcome = Outcome::Committed;
            loop {
                // The coordinator's refusal of an expired id ends the producer, whose later transactions would all be aborted.
                let ended = if self.scope.has_begun() || self.has_expired() {
                    coordinator::end(self.handle.cluster(), &self.scope, ending, self.timeout_ms).await
                } else {
                    Ended::Next(self.scope.identity())
                };
                match ended {
                    Ended::Next(identity) => {
                        self.scope.next(identity);
                        *self.state.lock() = State::Ready;
                        return Ok(outcome);
                    }
                    Ended::HasToAbort(error) if ending == Ending::Commit => {
                        ending = Ending::Abort;
                        *self.state.lock() = State::Ending(ending);
                        outcome = Outcome::Aborted(SendError::Transaction(error));
                    }
                    Ended::Unknown(error) => return Err(TransactionError::Unsettled(error)),
                    Ended::Fenced => return Err(self.over(TransactionError::Fenced { id: self.scope.id.clone() })),
                    Ended::HasToAbort(error) | Ended::Refused(error) => {
                        return Err(self.over(TransactionError::Refused(error)));
                    }
                }
            }
        })
    }

    /// The producer writes nothing any more.
    fn over(&self, error: TransactionError) -> TransactionError {
        *self.state.lock() = State::Over(error.clone());
        error
    }
}
