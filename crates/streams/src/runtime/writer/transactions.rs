//! Exactly once: what the tasks of a worker write, and up to where they have read, is one transaction.
//!
//! Why no record counts twice, and none is lost:
//! - Results, changes of state and positions are in one transaction. Readers see all of it or nothing.
//! - Tasks are closed only behind a commit or an abort. They begin again at the committed positions, with the state that their
//!   changelogs have there. Nothing that a task had in memory outlives an abort.
//! - A task begins only when the transactions of its former worker are over: the coordinator does not name positions that are
//!   part of an open one, and the changelog is read to its end, for which open ones are waited for.
//! - A worker that does not know yet that it has lost its tasks commits in the name of the member that it was. The coordinator
//!   refuses it, and with it the whole transaction. Each transaction has positions for that reason.
//! - If it is not known how a transaction has ended, the producer starts anew under its name. That ends the transaction, or waits
//!   for its end. Only then the tasks begin again, from what the cluster says.

use super::{Ending, Ends, Positions, append_all};
use crate::runtime::StreamsError;
use crate::runtime::engine::Outbox;
use ottla_client::{Client, Consumer, NewRecord, Outcome, Renewing, SendError, TransactionError};

/// The transactions of a worker, one after the other.
pub(in crate::runtime) struct Transactions {
    id: String,
    producer: Renewing,
}

impl Transactions {
    /// Starts the producer. No other worker has its id.
    pub(in crate::runtime) async fn start(client: &Client, id: String) -> Result<Transactions, StreamsError> {
        let producer = Renewing::start(client.transactional(&id)).await?;
        Ok(Transactions { id, producer })
    }

    pub(in crate::runtime) fn is_open(&self) -> bool {
        self.producer.is_open()
    }

    pub(in crate::runtime) fn has_failed(&self) -> bool {
        self.producer.has_failed()
    }

    /// Writes records in the open transaction, or in a new one. A failure is reported by the commit.
    pub(in crate::runtime) async fn write(&mut self, produced: &Outbox, ends: &mut Ends) -> Result<(), StreamsError> {
        if let Some(appender) = self.producer.appender().await?
            && let Err(error) = append_all(appender, produced, ends).await
        {
            self.producer.fail(error);
        }
        Ok(())
    }

    /// Like `write`, for a record of the worker itself.
    pub(super) async fn enqueue(&mut self, record: NewRecord<'_, String, String>) -> Result<(), StreamsError> {
        Ok(self.producer.enqueue(record).await.map(drop)?)
    }

    /// Waits until the records have their offsets, if the commit seals them. A failure is reported by the commit.
    pub(in crate::runtime) async fn flush(&self, ends: &Ends) {
        if ends.ledger.is_some() && !self.has_failed() {
            self.producer.flush().await;
        }
    }

    /// Commits the open transaction with positions.
    pub(in crate::runtime) async fn commit(
        &mut self,
        consumer: &Consumer,
        offsets: Positions,
    ) -> Result<Ending, StreamsError> {
        if !self.is_open() && offsets.is_empty() {
            return Ok(Ending::Done);
        }
        match consumer.committer() {
            Some(member) if !offsets.is_empty() => self.producer.offsets(&member, &offsets).await?,
            Some(_) | None => self.producer.fail(SendError::Aborted),
        }
        match self.producer.commit().await {
            Ok(Outcome::Committed) => Ok(Ending::Done),
            Ok(Outcome::Aborted(reason)) => void(reason),
            Err(error) => self.restart(&error).await.map(|()| Ending::Void),
        }
    }

    /// Aborts the open transaction.
    pub(in crate::runtime) async fn abort(&mut self) -> Result<(), StreamsError> {
        match self.producer.abort().await {
            Ok(()) => Ok(()),
            Err(error) => self.restart(&error).await,
        }
    }

    /// Ends a transaction about which nothing is known.
    async fn restart(&mut self, error: &TransactionError) -> Result<(), StreamsError> {
        tracing::warn!(%error, id = self.id, "the producer starts anew, and its tasks begin at the last commit");
        self.renew().await
    }

    /// Starts the producer anew, which ends any open transaction.
    pub(in crate::runtime) async fn renew(&mut self) -> Result<(), StreamsError> {
        Ok(self.producer.renew().await?)
    }
}

/// A transaction was aborted. The work is done again, unless that would end in the same way.
fn void(reason: SendError) -> Result<Ending, StreamsError> {
    if reason.is_final() {
        return Err(reason.into());
    }
    tracing::warn!(%reason, "a transaction was aborted: its tasks begin at the last commit");
    Ok(Ending::Void)
}
