//! Large buffers that are used again. A fresh one costs more than its copy: it is zeroed, and each of its pages faults.

use bytes::Bytes;
use ottla_host::Host;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::ops::{Deref, DerefMut, Range, RangeInclusive};
use std::sync::Arc;
use std::time::Duration;

/// A large buffer begins at a multiple of this address, as a write past the page cache needs.
pub const ALIGNMENT: usize = 4096;
/// Lengths of the buffers that are used again. The allocator serves smaller ones well.
const LARGE: RangeInclusive<usize> = (256 << 10)..=(8 << 20);
/// Most buffers that wait for their next use.
const SPARES_MAX: usize = 4;
/// Time after which the spare buffers are freed, so that an idle process has none.
const KEPT_FOR: Duration = Duration::from_secs(5);

/// A source of buffers.
pub struct Buffers {
    host: Host,
    /// The oldest first. None while no task would free them. Lock order: a leaf.
    spares: Mutex<Option<VecDeque<Vec<u8>>>>,
}

/// Bytes of any former content, to be overwritten.
pub struct Buffer {
    memory: Vec<u8>,
    used: Range<usize>,
    /// None unless the buffer is large.
    home: Option<Arc<Buffers>>,
}

impl Buffers {
    /// Makes a source without spare buffers.
    #[must_use]
    pub fn new(host: &Host) -> Arc<Buffers> {
        Arc::new(Buffers { host: host.clone(), spares: Mutex::default() })
    }

    /// Returns a buffer of this length. It takes at most a quarter more memory.
    #[must_use]
    pub fn take(self: &Arc<Self>, length: usize) -> Buffer {
        if !LARGE.contains(&length) {
            return Buffer { memory: vec![0; length], used: 0..length, home: None };
        }
        // The margin lets the buffer serve slightly longer pieces.
        let memory = self.spare(length).unwrap_or_else(|| vec![0; length + length / 32 + ALIGNMENT]);
        let start = memory.as_ptr().addr().wrapping_neg() % ALIGNMENT;
        Buffer { memory, used: start..start + length, home: Some(self.clone()) }
    }

    fn spare(self: &Arc<Self>, length: usize) -> Option<Vec<u8>> {
        let mut guard = self.spares.lock();
        if let Some(spares) = &mut *guard {
            let fitting = length + ALIGNMENT..=length + length / 4;
            return spares.remove(spares.iter().rposition(|spare| fitting.contains(&spare.len()))?);
        }
        *guard = Some(VecDeque::new());
        drop(guard);
        let this = self.clone();
        let free = async move {
            this.host.sleep(KEPT_FOR).await;
            *this.spares.lock() = None;
        };
        self.host.tasks.spawn("spare buffers", Box::pin(free));
        None
    }
}

impl Buffer {
    /// Shares the content. The memory is used again when the last clone is dropped.
    #[must_use]
    pub fn freeze(mut self) -> Bytes {
        if self.home.is_some() { Bytes::from_owner(self) } else { std::mem::take(&mut self.memory).into() }
    }
}

impl Deref for Buffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.memory[self.used.clone()]
    }
}

impl DerefMut for Buffer {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.memory[self.used.clone()]
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        if let Some(home) = &self.home
            && let Some(spares) = &mut *home.spares.lock()
        {
            if spares.len() == SPARES_MAX {
                spares.pop_front();
            }
            spares.push_back(std::mem::take(&mut self.memory));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{ALIGNMENT, Buffers, KEPT_FOR};
    use ottla_sim::Sim;

    #[test]
    fn buffer_is_used_again_after_its_last_clone_and_freed_when_idle() {
        Sim::run(1, async |sim: Sim| {
            let buffers = Buffers::new(&sim.node("a").host());
            let mut first = buffers.take(1 << 20);
            first[0] = 7;
            let shared = first.freeze();
            assert_eq!((shared.len(), shared.as_ptr().addr() % ALIGNMENT), (1 << 20, 0));
            assert_eq!(buffers.take(1 << 20)[0], 0);
            drop(shared);
            assert_eq!((buffers.take(1 << 19)[0], buffers.take((1 << 20) + 9)[0]), (0, 7));
            sim.sleep(2 * KEPT_FOR).await;
            assert!(buffers.spares.lock().is_none());
        });
    }
}
