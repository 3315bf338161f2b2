//! File work that must neither block a task nor fill the page cache.

use ottla_host::{File, Host};
use rustix::fs::{Advice, fadvise};
use std::num::NonZeroU64;
use std::ops::Range;
use tokio::sync::oneshot;

/// Runs `work` on the named thread and returns its result. Dropping the future does not stop the work.
pub async fn on_thread<T: Send + 'static>(host: &Host, thread: &str, work: impl FnOnce() -> T + Send + 'static) -> T {
    let (sender, result) = oneshot::channel();
    host.tasks.offload(thread, Box::new(move || drop(sender.send(work())))).await;
    result.await.expect("offloaded work has run when its future ends")
}

/// Asks the kernel to drop the clean pages of a range, so that they do not displace those of live logs.
pub fn drop_pages(file: &dyn File, range: Range<u64>) {
    if let (Some(descriptor), Some(length)) = (file.descriptor(), NonZeroU64::new(range.end - range.start)) {
        // The advice only saves memory, so its failure has no consequence.
        let _ = fadvise(descriptor, range.start, Some(length), Advice::DontNeed);
    }
}
