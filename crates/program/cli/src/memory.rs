//! The allocator of the program, and a thread that returns a server's unused memory to Linux.
#![expect(unsafe_code, reason = "the allocator's crate has no wrappers for these functions")]

use mimalloc::MiMalloc;
use ottla_host::Runtime;
use std::alloc::{GlobalAlloc, Layout};
use std::ffi::{c_int, c_long};
use std::thread;
use std::time::Duration;

#[global_allocator]
static ALLOCATOR: ProgramAllocator = ProgramAllocator;

/// Each block of mimalloc has at least this alignment.
const BLOCK_ALIGNMENT: usize = size_of::<usize>();

/// Time between two returns of free memory.
const RETURN_EVERY: Duration = Duration::from_secs(2);
/// A change of the resident memory by so many KiB makes the sleeping threads trim their heaps, for `TRIM_ROUNDS` returns.
const CHANGE_KIB: u64 = 4 << 10;
const TRIM_ROUNDS: u64 = 3;
/// Those rounds are repeated after so many returns, because a load can end without a change of the resident memory.
const TRIM_PERIOD: u64 = 30;
/// mimalloc keeps the last empty pages of a block size for so many collections (`MI_RETIRE_CYCLES`).
const RETIRE_CYCLES: usize = 32;

/// The number of mimalloc's option `page_max_reclaim`.
const PAGE_MAX_RECLAIM: c_int = 41;
/// Pages of one block size beyond which a thread takes no further page back when it frees a block. Only its owner can free a
/// page, and that thread may sleep for a long time after another one has freed the last block.
const OWNED_PAGES_MAX: c_long = 2;
/// The number of mimalloc's option `arena_purge_mult`. A free page returns to Linux after as many seconds as its value.
const ARENA_PURGE_MULT: c_int = 24;

// SAFETY: the functions have these signatures in the library that `mimalloc` links, which checks the number of an option.
unsafe extern "C" {
    /// It is not atomic, so no other thread may run.
    fn mi_option_set(option: c_int, value: c_long);
    #[cfg(test)]
    safe fn mi_option_get(option: c_int) -> c_long;
    /// Returns the pages to Linux that have been free for a second, or with `force` all that are free.
    safe fn mi_collect(force: bool);
    safe fn mi_malloc(size: usize) -> *mut u8;
    fn mi_realloc(block: *mut u8, size: usize) -> *mut u8;
}

/// mimalloc. Its crate asks for an alignment in every call, which takes several times the instructions for most sizes.
struct ProgramAllocator;

// SAFETY: all blocks are mimalloc's, whose functions take each other's blocks. Larger alignments go to the functions that have one.
unsafe impl GlobalAlloc for ProgramAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the contract of `alloc`.
        if layout.align() <= BLOCK_ALIGNMENT { mi_malloc(layout.size()) } else { unsafe { MiMalloc.alloc(layout) } }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the contract of `alloc_zeroed`.
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller keeps the contract of `realloc`.
        unsafe {
            if layout.align() <= BLOCK_ALIGNMENT {
                mi_realloc(block, size)
            } else {
                MiMalloc.realloc(block, layout, size)
            }
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller keeps the contract of `dealloc`.
        unsafe { MiMalloc.dealloc(block, layout) }
    }
}

/// Sets the allocator up. Call it before any thread starts.
pub(crate) fn configure() {
    // SAFETY: this is the only thread.
    unsafe {
        mi_option_set(PAGE_MAX_RECLAIM, OWNED_PAGES_MAX);
        mi_option_set(ARENA_PURGE_MULT, 1);
    }
}

/// Starts the thread. The allocator returns free pages only while it allocates new ones, so a server that has become idle
/// would otherwise keep the memory of its busiest moment.
pub(crate) fn return_unused(runtime: &Runtime) {
    let threads = runtime.threads();
    let started = thread::Builder::new().name("ottla-memory".to_owned()).spawn(move || {
        let mut level_kib = 0;
        let mut steady_rounds = 0;
        loop {
            thread::sleep(RETURN_EVERY);
            if let Some(kib) = resident_kib().filter(|kib| kib.abs_diff(level_kib) >= CHANGE_KIB) {
                level_kib = kib;
                steady_rounds = 0;
            }
            if steady_rounds % TRIM_PERIOD < TRIM_ROUNDS {
                threads.visit_sleepers(trim_heap);
            }
            steady_rounds += 1;
            mi_collect(false);
        }
    });
    if let Err(error) = started {
        tracing::warn!(%error, "free memory is returned late, because a thread cannot be started");
    }
}

/// Frees the empty pages of the calling thread. A forced collection would also return pages that busy threads are about to reuse.
fn trim_heap() {
    (0..RETIRE_CYCLES).for_each(|_| mi_collect(false));
}

fn resident_kib() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::{ARENA_PURGE_MULT, PAGE_MAX_RECLAIM, mi_option_get};

    #[test]
    fn blocks_keep_their_alignment_and_content_when_they_grow() {
        #[derive(PartialEq)]
        #[repr(align(64))]
        struct CacheLine(u64);
        let (mut words, mut lines) = (Vec::new(), Vec::new());
        for number in 0..2000 {
            words.reserve_exact(1);
            lines.reserve_exact(1);
            words.push(number);
            lines.push(CacheLine(number));
            assert!(
                std::hint::black_box(words.as_ptr()).is_aligned() && std::hint::black_box(lines.as_ptr()).is_aligned()
            );
        }
        assert!(words.into_iter().eq(0..2000) && lines.into_iter().eq((0..2000).map(CacheLine)));
    }

    /// The numbers change between versions of mimalloc. No other pairs of neighbours have these defaults.
    #[test]
    fn the_numbers_of_the_options_are_those_of_the_linked_allocator() {
        assert_eq!([mi_option_get(PAGE_MAX_RECLAIM), mi_option_get(PAGE_MAX_RECLAIM + 1)], [-1, 32]);
        assert_eq!([mi_option_get(ARENA_PURGE_MULT), mi_option_get(ARENA_PURGE_MULT + 1)], [4, 1]);
    }
}
