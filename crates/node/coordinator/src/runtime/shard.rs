//! The handle of a machine: a bounded queue of commands, each with a channel for its answer.

use super::batch::Marker;
use super::shared::{Answered, Shared};
use crate::machine::{Machine, Refused};
use std::sync::Arc;
use std::task::Poll;
use tokio::sync::{mpsc, oneshot};

/// Capacity of one partition's queue. Further callers wait.
pub const QUEUE_MAX: usize = 1024;

/// Sends an answer to the waiting caller.
pub type Reply<M> = oneshot::Sender<Answered<M>>;

/// A request to a shard.
pub enum Ask<M: Machine> {
    /// To decide a command.
    Command(M::Command),
    /// To end a transaction whose records are in the partition.
    End(Marker),
}

/// A command on its way.
pub struct Asked<M: Machine> {
    /// The request.
    pub ask: Ask<M>,
    /// The channel for the answer; None if no caller waits.
    pub reply: Option<Reply<M>>,
}

/// A handle of one partition's machine. Clones refer to the same machine.
pub struct Shard<M: Machine> {
    queue: mpsc::Sender<Asked<M>>,
    shared: Arc<Shared<M>>,
}

/// The receiving end of the queue.
pub struct Inbox<M: Machine> {
    pub(super) asked: mpsc::Receiver<Asked<M>>,
    pub(super) shared: Arc<Shared<M>>,
}

impl<M: Machine> Clone for Shard<M> {
    fn clone(&self) -> Shard<M> {
        Shard { queue: self.queue.clone(), shared: Arc::clone(&self.shared) }
    }
}

impl<M: Machine> Shard<M>
where
    M::Command: Clone,
{
    /// Returns a handle and the receiving end of its queue.
    #[must_use]
    pub fn new() -> (Shard<M>, Inbox<M>) {
        let (queue, asked) = mpsc::channel(QUEUE_MAX);
        let shared = Shared::new();
        (Shard { queue, shared: Arc::clone(&shared) }, Inbox { asked, shared })
    }

    /// Sends a command and waits for the answer, which may come from a later decision (a join waits for the other
    /// members).
    ///
    /// # Errors
    /// The machine's refusal, or `Refused::NotCoordinator` where the machine is gone.
    pub async fn ask(&self, command: M::Command) -> Result<M::Answer, M::Refusal> {
        // A command must not overtake queued commands.
        let is_free = self.queue.capacity() == self.queue.max_capacity();
        if let Some(answer) = is_free.then(|| self.shared.answer_at_once(&command)).flatten() {
            return answer;
        }
        self.wait_for(Ask::Command(command)).await
    }

    /// Appends a transaction's marker, in order with the commands. Returns when the marker is committed.
    ///
    /// # Errors
    /// The marker may be missing. A retry is safe, because a marker without an open transaction has no effect.
    pub async fn end_transaction(&self, marker: Marker) -> Result<(), M::Refusal> {
        self.wait_for(Ask::End(marker)).await.map(drop)
    }

    async fn wait_for(&self, ask: Ask<M>) -> Answered<M> {
        let (reply, answer) = oneshot::channel();
        let asked = Asked { ask, reply: Some(reply) };
        if self.queue.send(asked).await.is_err() {
            return Err(Refused::NotCoordinator.into());
        }
        answer.await.unwrap_or_else(|_| Err(Refused::NotCoordinator.into()))
    }

    /// Reads the machine with its uncommitted changes. The result is None unless the machine serves.
    /// It is pending while another thread works on the machine, and the caller is not woken.
    pub fn try_read<T>(&self, read: impl FnOnce(&M) -> T) -> Poll<Option<T>> {
        self.shared.try_read(read)
    }

    /// Returns whether the machine has ended, so that every command is refused.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.queue.is_closed()
    }

    /// Waits until the machine has ended.
    pub async fn closed(&self) {
        self.queue.closed().await;
    }

    /// Queues a command without waiting for its answer.
    pub async fn tell(&self, command: M::Command) {
        // If the machine has ended, the command is obsolete.
        let _ = self.queue.send(Asked { ask: Ask::Command(command), reply: None }).await;
    }
}
