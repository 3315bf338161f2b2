//! The memory of large batches that have ended, kept for the next ones.
//!
//! A new vector grows by copying, and an allocator returns large ones to the kernel, which zeroes their pages again.

use ottla_host::Monotonic;
use std::collections::VecDeque;
use std::time::Duration;

/// Allocators reuse smaller vectors well.
const BYTES_MIN: usize = 32 << 10;
/// A batch gets at most this multiple of the size that it is expected to reach.
const EXCESS_MAX: usize = 4;
/// Time after which an unused vector is freed.
const IDLE_MAX: Duration = Duration::from_secs(10);

/// Vectors to reuse. Their content means nothing.
pub(in crate::produce) struct Spares {
    /// The newest is last, and the most likely to be in the processor's cache.
    kept: VecDeque<Spare>,
    /// Capacity of all of `kept`; `bytes ≤ bytes_max`.
    bytes: usize,
    bytes_max: usize,
}

struct Spare {
    memory: Vec<u8>,
    since: Monotonic,
}

impl Spares {
    pub(super) fn new(bytes_max: usize) -> Spares {
        Spares { kept: VecDeque::new(), bytes: 0, bytes_max }
    }

    /// Returns a vector for about `expected` bytes. It has no capacity if none fits.
    pub(in crate::produce) fn take(&mut self, expected: usize) -> Vec<u8> {
        // A batch below `BYTES_MIN` may have grown a vector above it, which only such batches reuse.
        let fitting = expected..=expected.saturating_mul(EXCESS_MAX);
        if *fitting.end() < BYTES_MIN {
            return Vec::new();
        }
        let found = self.kept.iter().rposition(|spare| fitting.contains(&spare.memory.capacity()));
        found.map(|at| self.remove(at)).unwrap_or_default()
    }

    /// Keeps a vector if it is large enough. The oldest ones make room for it.
    pub(in crate::produce) fn keep(&mut self, memory: Vec<u8>, now: Monotonic) {
        if memory.capacity() < BYTES_MIN {
            return;
        }
        self.bytes += memory.capacity();
        self.kept.push_back(Spare { memory, since: now });
        while self.bytes > self.bytes_max {
            self.remove(0);
        }
    }

    /// Frees the vectors that no batch has needed for a while.
    pub(in crate::produce) fn expire(&mut self, now: Monotonic) {
        while self.kept.front().is_some_and(|oldest| now >= oldest.since + IDLE_MAX) {
            self.remove(0);
        }
    }

    fn remove(&mut self, at: usize) -> Vec<u8> {
        let spare = self.kept.remove(at).expect("the caller has found the spare");
        self.bytes -= spare.memory.capacity();
        spare.memory
    }
}

#[cfg(test)]
mod tests {
    use super::{IDLE_MAX, Monotonic, Spares};

    fn spares(bytes_max: usize, sizes: &[usize]) -> Spares {
        let mut spares = Spares::new(bytes_max);
        sizes.iter().for_each(|size| spares.keep(Vec::with_capacity(*size), Monotonic::default()));
        spares
    }

    #[test]
    fn batch_gets_the_newest_vector_of_about_its_size() {
        let mut spares = spares(usize::MAX, &[100_000, 200_000, 1_000_000, 50_000, 100]);
        let taken = [8000, 20_000, 90_000, 90_000, 90_000].map(|expected| spares.take(expected).capacity());
        assert_eq!(taken, [0, 50_000, 200_000, 100_000, 0]);
    }

    #[test]
    fn spares_are_bounded_in_size_and_in_time() {
        assert_eq!(spares(250_000, &[300_000]).bytes, 0);
        let mut spares = spares(250_000, &[100_000, 110_000, 120_000]);
        spares.expire(Monotonic::default() + IDLE_MAX / 2);
        assert_eq!(spares.bytes, 230_000);
        spares.expire(Monotonic::default() + IDLE_MAX);
        assert_eq!(spares.bytes, 0);
    }
}
