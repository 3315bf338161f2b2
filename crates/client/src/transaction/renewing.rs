//! Transactions one after the other, for runtimes that repeat their work from the last commit after any failure.

use super::{Outcome, TransactionEngine, TransactionError, TransactionalConfig};
use crate::client::ConnectError;
use crate::data::Encode;
use crate::group::{Committed, GroupMember};
use crate::partition::TopicPartition;
use crate::produce::{Delivery, NewRecord, RecordAppender, SendError};
use std::collections::BTreeMap;

/// A transactional producer that begins a transaction with the first write, and can start anew under its id.
///
/// After a write has failed, later writes are dropped and the commit aborts. So a transaction never commits with a gap.
pub struct Renewing {
    config: TransactionalConfig,
    engine: TransactionEngine,
    is_open: bool,
    /// Why the open transaction cannot be committed.
    failure: Option<SendError>,
}

impl Renewing {
    /// Starts the producer, and fences earlier ones with its id.
    ///
    /// # Errors
    /// A setting is wrong, or the coordinator refuses the id.
    pub async fn start(config: TransactionalConfig) -> Result<Renewing, ConnectError> {
        let engine = config.clone().start().await?.into_engine();
        Ok(Renewing { config, engine, is_open: false, failure: None })
    }

    /// Starts anew after a [`TransactionError`]. The coordinator gives the id to the new producer only when the last
    /// transaction is over, so the cluster then shows how it has ended. This also fences a successor with the same id.
    ///
    /// # Errors
    /// As [`Renewing::start`].
    pub async fn renew(&mut self) -> Result<(), ConnectError> {
        *self = Renewing::start(self.config.clone()).await?;
        Ok(())
    }

    /// Returns whether a transaction is open.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.is_open
    }

    /// Returns whether the next commit will abort.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.failure.is_some()
    }

    /// Makes the next commit abort. The first reason is kept.
    pub fn fail(&mut self, reason: SendError) {
        self.failure.get_or_insert_with(|| self.engine.failure().unwrap_or(reason));
    }

    async fn begin(&mut self) -> Result<(), TransactionError> {
        if !self.is_open {
            // Boxed, so that the future of each record stays small.
            Box::pin(self.engine.begin()).await?;
            self.is_open = true;
        }
        Ok(())
    }

    /// Puts a record into a batch. Returns None if the transaction has failed; the commit returns the reason.
    ///
    /// # Errors
    /// No transaction can begin.
    pub async fn enqueue<K: Encode, V: Encode>(
        &mut self,
        record: NewRecord<'_, K, V>,
    ) -> Result<Option<Delivery>, TransactionError> {
        if self.has_failed() {
            return Ok(None);
        }
        self.begin().await?;
        let delivery = self.engine.enqueue(record).await;
        Ok(delivery.map_err(|error| self.fail(error)).ok())
    }

    /// Begins a run of records that are encoded already. Returns None if the transaction has failed. Pass the error of a record
    /// to [`Renewing::fail`].
    ///
    /// # Errors
    /// No transaction can begin.
    #[doc(hidden)]
    pub async fn appender(&mut self) -> Result<Option<RecordAppender>, TransactionError> {
        if self.has_failed() {
            return Ok(None);
        }
        self.begin().await?;
        Ok(self.engine.appender().map_err(|error| self.fail(error)).ok())
    }

    /// Sends the records that wait for `linger.ms`, and returns when each is written or has failed. The commit reports a failure.
    pub async fn flush(&self) {
        self.engine.written().await;
    }

    /// Adds offsets of a group to the transaction. If the group refuses them, the commit returns the reason.
    ///
    /// # Errors
    /// No transaction can begin.
    pub async fn offsets(
        &mut self,
        member: &GroupMember,
        offsets: &BTreeMap<TopicPartition, Committed>,
    ) -> Result<(), TransactionError> {
        if !self.has_failed() {
            self.begin().await?;
            let added = self.engine.offsets(member, offsets).await;
            self.failure = added.err().map(|error| self.engine.failure().unwrap_or(error));
        }
        Ok(())
    }

    /// Commits the open transaction, if there is one.
    ///
    /// # Errors
    /// The producer is fenced, or it is not known how the transaction has ended.
    pub async fn commit(&mut self) -> Result<Outcome, TransactionError> {
        if let Some(reason) = self.failure.take() {
            self.abort().await?;
            return Ok(Outcome::Aborted(reason));
        }
        if std::mem::take(&mut self.is_open) { self.engine.commit().await } else { Ok(Outcome::Committed) }
    }

    /// Aborts the open transaction, if there is one.
    ///
    /// # Errors
    /// As [`Renewing::commit`].
    pub async fn abort(&mut self) -> Result<(), TransactionError> {
        self.failure = None;
        if std::mem::take(&mut self.is_open) { self.engine.abort().await } else { Ok(()) }
    }
}
