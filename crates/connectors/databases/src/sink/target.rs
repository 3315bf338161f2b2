//! What the writers of a task share: its sessions, the tables that it has described, and transactions.
//!
//! Batches that wait for a session share the next transaction, so that the round trips do not follow the partitions.
//! That transaction moves the offset of each batch under its writer's token, as the batch's own transaction would.
//! If it is rolled back, each writer goes on alone. If its outcome is unknown, all of them fail, and no batch is sent again.

use super::change::Change;
use super::children::FeedMarks;
use super::event::{Event, Signature};
use super::literal::Literals;
use super::settings::Options;
use super::statements::Script;
use super::table::Shape;
use super::transaction::{Setback, TransactionScope, apply};
use crate::connection::{Cause, Lease, Pool, Session};
use ottla_connector::{Done, Fault};
use std::sync::Arc;
use tokio::sync::{Mutex, oneshot};

pub(super) const SHAPES_MAX: usize = 256;
/// The most batches of a shared transaction, and the most bytes of their values. Larger ones gain more from other sessions.
const SHARED_BATCHES_MAX: usize = 1000;
const SHARED_BYTES_MAX: usize = 256 << 10;

pub(super) struct SinkTarget {
    pub(super) options: Options,
    pub(super) pool: Pool,
    pub(super) marks: FeedMarks,
    /// What writers have described since the last claim or failure. Lock order: a leaf.
    shapes: Mutex<Vec<(Signature, Arc<Shape>)>>,
    /// The batches that wait for a session, the oldest first. Lock order: a leaf.
    waiting: Mutex<Vec<WaitingBatch>>,
}

struct WaitingBatch {
    changes: Arc<Vec<Change>>,
    /// The statements that store its offset.
    advance: Option<String>,
    bytes: usize,
    outcome: oneshot::Sender<SharedOutcome>,
}

#[derive(Clone, Copy)]
enum SharedOutcome {
    Committed,
    RolledBack,
}

impl SinkTarget {
    pub(super) fn new(options: Options, pool: Pool) -> SinkTarget {
        SinkTarget { options, pool, marks: FeedMarks::default(), shapes: Mutex::default(), waiting: Mutex::default() }
    }

    pub(super) fn literals(&self) -> Literals<'_> {
        Literals { dialect: self.pool.url.dialect, options: &self.options }
    }

    /// Returns the shape that another writer has found for such events.
    pub(super) async fn known_shape(&self, event: &Event<'_>) -> Option<Arc<Shape>> {
        self.shapes.lock().await.iter().rfind(|(signature, _)| event.has(signature)).map(|(_, shape)| shape.clone())
    }

    pub(super) async fn remember_shape(&self, signature: Signature, shape: Arc<Shape>) {
        let mut shapes = self.shapes.lock().await;
        let excess = (shapes.len() + 1).saturating_sub(SHAPES_MAX);
        shapes.drain(..excess);
        shapes.push((signature, shape));
    }

    pub(super) async fn forget_shapes(&self) {
        self.shapes.lock().await.clear();
    }

    /// Commits a batch together with others, or returns a session in which its writer has to commit it alone.
    pub(super) async fn share(&self, changes: &Arc<Vec<Change>>, advance: Option<String>) -> Done<Option<Lease<'_>>> {
        let (sender, mut outcome) = oneshot::channel();
        let bytes = changes.iter().map(|change| change.literals.len()).sum();
        self.waiting.lock().await.push(WaitingBatch { changes: changes.clone(), advance, bytes, outcome: sender });
        let permit = tokio::select! {
            biased;
            outcome = &mut outcome => return self.after(outcome.ok()).await,
            permit = self.pool.permit() => permit?,
        };
        let batches = take_batches(&mut *self.waiting.lock().await, changes);
        match batches.len() {
            0 => drop(permit),
            1 => return Ok(Some(self.pool.lease(permit).await?)),
            _ => {
                let mut session = self.pool.lease(permit).await?;
                let result = Box::pin(self.transact(&mut session, &batches)).await?;
                session.release().await;
                batches.into_iter().for_each(|batch| _ = batch.outcome.send(result));
            }
        }
        self.after(outcome.await.ok()).await
    }

    async fn after(&self, outcome: Option<SharedOutcome>) -> Done<Option<Lease<'_>>> {
        match outcome {
            Some(SharedOutcome::Committed) => Ok(None),
            Some(SharedOutcome::RolledBack) => Ok(Some(self.pool.take().await?)),
            None => Err(Fault::Retry("a transaction that was shared with other partitions has failed".to_owned())),
        }
    }

    async fn transact(&self, session: &mut Session, batches: &[WaitingBatch]) -> Done<SharedOutcome> {
        let scope = TransactionScope::Shared;
        let advances = Vec::from_iter(batches.iter().filter_map(|batch| batch.advance.as_deref()));
        let mut script = Script::new(self.literals());
        batches.iter().for_each(|batch| script.add_changes(&batch.changes));
        let applied = async {
            scope.begin(session, &advances).await?;
            apply(session, &script).await
        };
        match applied.await {
            Ok(()) => match scope.end(session, "COMMIT").await {
                Ok(()) => return Ok(SharedOutcome::Committed),
                Err(failure) if failure.cause == Cause::Server => return Err(failure.into()),
                // A deferred constraint or a conflict has refused the commit.
                Err(_) => {}
            },
            Err(Setback::Failed(_) | Setback::Fenced | Setback::Outdated | Setback::Rejected(_)) => {}
        }
        scope.end(session, "ROLLBACK").await?;
        Ok(SharedOutcome::RolledBack)
    }
}

/// Removes the batch with these changes and those that fit beside it. Returns none if another writer has taken that batch.
fn take_batches(waiting: &mut Vec<WaitingBatch>, own: &Arc<Vec<Change>>) -> Vec<WaitingBatch> {
    waiting.retain(|batch| !batch.outcome.is_closed());
    let Some(at) = waiting.iter().position(|batch| Arc::ptr_eq(&batch.changes, own)) else { return Vec::new() };
    let own = waiting.remove(at);
    let mut bytes = own.bytes;
    let fits = |batch: &mut WaitingBatch| {
        let fits = bytes + batch.bytes <= SHARED_BYTES_MAX;
        bytes += if fits { batch.bytes } else { 0 };
        fits
    };
    [own].into_iter().chain(waiting.extract_if(.., fits).take(SHARED_BATCHES_MAX - 1)).collect()
}
