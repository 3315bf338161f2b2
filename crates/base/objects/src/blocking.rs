//! File work that must neither block a task nor fill the page cache.

use crate::buffers::ALIGNMENT;
use ottla_host::disk::write_all_at;
use ottla_host::real::platform;
use ottla_host::{File, Host};
use std::io;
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
        platform::drop_pages(descriptor, range.start, length);
    }
}

/// Writes past the page cache, which saves a copy and the clearing of pages. Returns false if the bytes are not aligned
/// or the file system cannot do that; the caller then writes them as usual. The file still needs a sync.
pub(crate) fn write_direct(file: &dyn File, bytes: &[u8], at: u64) -> io::Result<bool> {
    let is_aligned = (bytes.as_ptr().addr() | bytes.len() | at as usize).is_multiple_of(ALIGNMENT);
    let Some(descriptor) = file.descriptor().filter(|_| is_aligned) else { return Ok(false) };
    match platform::with_direct_io(descriptor, || write_all_at(file, bytes, at)) {
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(false),
        written => written.map(|()| true),
    }
}
