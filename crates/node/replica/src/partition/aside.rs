//! What an append leaves to the directory's thread: it may wait for the device, and nobody waits for it.

use super::Partition;
use super::queue::Writer;
use tokio::sync::oneshot;

impl Partition {
    /// Starts writeback that is due, and removes what a new producer snapshot has replaced.
    pub(super) fn leave_aside(&self, writer: &mut Writer) {
        self.tell_rolled(writer);
        writer.log.write_back_if_due(|| self.clock.monotonic());
        let outdated = writer.log.take_outdated();
        if !outdated.is_empty() {
            let dir = self.view.log_dir().clone();
            self.offload(move || {
                if let Err(error) = outdated.remove(&*dir.host().disk) {
                    tracing::warn!(%error, "outdated producer snapshot not removed");
                }
            });
        }
    }

    /// Does work that waits for the device on the directory's thread, and waits for it.
    pub(super) async fn on_directory_thread<R: Send + 'static>(&self, work: impl FnOnce() -> R + Send + 'static) -> R {
        self.on_thread_named(self.view.log_dir().lane(), work).await
    }

    /// Appends on a thread that does nothing else. On a saturated disk, the directory's own thread spends seconds in each fsync.
    pub(super) async fn on_append_thread<R: Send + 'static>(&self, append: impl FnOnce() -> R + Send + 'static) -> R {
        self.on_thread_named(&format!("{} appends", self.view.log_dir().lane()), append).await
    }

    async fn on_thread_named<R: Send + 'static>(&self, thread: &str, work: impl FnOnce() -> R + Send + 'static) -> R {
        let (done, result) = oneshot::channel();
        let work = move || drop(done.send(work()));
        self.tasks.offload(thread, Box::new(work)).await;
        result.await.expect("offloaded work has run when its future ends")
    }

    pub(super) fn offload(&self, work: impl FnOnce() + Send + 'static) {
        // It runs without being waited for.
        drop(self.tasks.offload(self.view.log_dir().lane(), Box::new(work)));
    }
}
