//! The allocator of the program, and a thread that returns a server's unused memory to Linux.
#![expect(unsafe_code, reason = "the allocator's crate has no wrapper for mi_collect")]

use ottla_host::real::unmap_program_pages;
use std::thread;
use std::time::Duration;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Time after which the start of a server is usually over.
const STARTED_AFTER: Duration = Duration::from_secs(2);
/// Time between two returns of free memory.
const RETURN_EVERY: Duration = Duration::from_secs(2);

// SAFETY: the function has this signature in the library that `mimalloc` links, and any thread may call it at any time.
unsafe extern "C" {
    /// Returns the pages to Linux that have been free for a second, or with `force` all that are free.
    safe fn mi_collect(force: bool);
}

/// Starts the thread. The allocator returns free pages only while it allocates new ones, so a server that has become idle
/// would otherwise keep the memory of its busiest moment.
pub(crate) fn return_unused() {
    let started = thread::Builder::new().name("ottla-memory".to_owned()).spawn(|| {
        thread::sleep(STARTED_AFTER);
        if let Err(error) = unmap_program_pages() {
            tracing::debug!(%error, "the code of the start stays mapped");
        }
        loop {
            mi_collect(false);
            thread::sleep(RETURN_EVERY);
        }
    });
    if let Err(error) = started {
        tracing::warn!(%error, "free memory is returned late, because a thread cannot be started");
    }
}
