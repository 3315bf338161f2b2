//! Runs long work on a dedicated thread, and waits for its result.

use ottla_host::Host;
use ottla_log::LogDir;
use parking_lot::Mutex;
use std::sync::Arc;

/// Runs `work` on the thread of a log directory.
pub(crate) async fn on_directory_thread<R: Send + 'static>(
    host: &Host,
    dir: &LogDir,
    work: impl FnOnce() -> R + Send + 'static,
) -> R {
    on_thread(host, dir.lane(), work).await
}

/// Runs `work` on the thread `name`, which does one job at a time.
pub(crate) async fn on_thread<R: Send + 'static>(
    host: &Host,
    name: &str,
    work: impl FnOnce() -> R + Send + 'static,
) -> R {
    let done = Arc::new(Mutex::new(None));
    let put = done.clone();
    host.tasks.offload(name, Box::new(move || *put.lock() = Some(work()))).await;
    let result = done.lock().take();
    result.expect("offloaded work has run when its future ends")
}
