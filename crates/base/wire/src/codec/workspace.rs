//! The buffer and the contexts that each thread reuses from batch to batch.
//!
//! ```text
//! thread's slot ── Lease::take ──▶ one batch ── drop ──▶ thread's slot ── release_memory ──▶ freed
//! ```
//! The buffer is never cleared. It stays private to `codec`, which returns only the bytes that a codec has just written.

use std::sync::{Arc, Mutex, Weak};
use zstd::zstd_safe::{CCtx, DCtx};

/// A larger buffer or context is freed after its batch. This is LZ4's largest block size, which franz-go declares.
pub(super) const KEPT_BYTES_MAX: usize = 4 << 20;

/// Only `release_memory` competes with the owning thread for a slot, and neither waits for it.
type Slot = Mutex<Option<Box<Workspace>>>;

/// The slots of all threads that have used a codec.
static SLOTS: Mutex<Vec<Weak<Slot>>> = Mutex::new(Vec::new());

thread_local! {
    static SLOT: Arc<Slot> = new_slot();
}

/// Memory of the codecs. Each part is allocated at its first use.
#[derive(Default)]
pub(super) struct Workspace {
    pub(super) buffer: Buffer,
    pub(super) gzip_decoder: Option<flate2::Decompress>,
    pub(super) lz4_table: Option<lz4_flex::block::CompressTable>,
    pub(super) snappy_encoder: Option<Box<snap::raw::Encoder>>,
    pub(super) zstd_decoder: Option<DCtx<'static>>,
    pub(super) zstd_encoder: Option<CCtx<'static>>,
}

/// Bytes for a codec to write to.
#[derive(Default)]
pub(super) struct Buffer(Vec<u8>);

/// A workspace in use. It goes to the slot of the thread that drops the lease.
pub(super) struct Lease(Option<Box<Workspace>>);

impl Buffer {
    /// Returns the first `size` bytes, with any content.
    pub(super) fn room(&mut self, size: usize) -> &mut [u8] {
        if self.0.len() < size {
            // The pages of a new zeroed allocation take no memory until they are written, unlike those of a resized one.
            self.0 = vec![0; if size < KEPT_BYTES_MAX { size.next_power_of_two() } else { size }];
        }
        &mut self.0[..size]
    }
}

impl Lease {
    /// Takes the workspace of this thread, or a new one if the thread has none.
    pub(super) fn take() -> Lease {
        Lease(SLOT.try_with(|slot| slot.try_lock().ok()?.take()).ok().flatten())
    }

    pub(super) fn workspace(&mut self) -> &mut Workspace {
        self.0.get_or_insert_default()
    }

    /// Returns the whole buffer.
    #[inline]
    pub(super) fn buffer(&self) -> &[u8] {
        self.0.as_ref().map_or(&[], |workspace| &workspace.buffer.0)
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let Some(mut workspace) = self.0.take() else { return };
        if workspace.buffer.0.len() > KEPT_BYTES_MAX {
            workspace.buffer = Buffer::default();
        }
        workspace.zstd_decoder.take_if(|context| context.sizeof() > KEPT_BYTES_MAX);
        workspace.zstd_encoder.take_if(|context| context.sizeof() > KEPT_BYTES_MAX);
        // A thread that is ending has no slot.
        let _ = SLOT.try_with(|slot| {
            if let Ok(mut slot) = slot.try_lock() {
                *slot = Some(workspace);
            }
        });
    }
}

fn new_slot() -> Arc<Slot> {
    let slot = Arc::default();
    if let Ok(mut slots) = SLOTS.lock() {
        slots.retain(|slot| slot.strong_count() > 0);
        slots.push(Arc::downgrade(&slot));
    }
    slot
}

/// Frees the buffers and contexts that all threads keep for their next batch. A server calls this every few seconds, so
/// that idle threads hold none.
pub fn release_memory() {
    let Ok(slots) = SLOTS.lock() else { return };
    for slot in slots.iter().filter_map(Weak::upgrade) {
        let workspace = slot.try_lock().ok().and_then(|mut slot| slot.take());
        drop(workspace);
    }
}
