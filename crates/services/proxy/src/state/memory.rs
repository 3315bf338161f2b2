//! The memory that all requests share. Whatever is large waits here for its room.

use ottla_web::json::MEMORY_BYTES_MAX;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Room is given in multiples of this. What is smaller takes none, and so never waits.
pub(crate) const UNIT_BYTES: usize = 256 << 10;
/// Bytes of all trees of JSON. Beside the largest one, there is room for ordinary requests.
const TREE_BYTES_MAX: usize = MEMORY_BYTES_MAX + (8 << 20);
/// Bytes of all responses with the records of consumer instances.
const RESPONSE_BYTES_MAX: usize = 32 << 20;
/// Streams that may receive a record of more than a unit at once.
const UPLOADS_MAX: usize = 2;
/// Requests that may encode with a schema at once, or hold records that a schema has made larger than their JSON.
const ENCODERS_MAX: usize = 2;

/// A share of a pool, which returns when it is dropped.
pub(crate) type Room = Option<OwnedSemaphorePermit>;

/// A number of units that are given out in the order of the requests.
#[derive(Clone)]
pub(crate) struct Pool {
    free: Arc<Semaphore>,
    units: usize,
}

/// The pools. To exclude a deadlock, a request waits for one only while it has nothing of that one or of a later one.
pub(crate) struct Memory {
    pub(crate) uploads: Pool,
    pub(crate) responses: Pool,
    pub(crate) trees: Pool,
    pub(crate) encoders: Pool,
}

impl Memory {
    pub(super) fn new() -> Memory {
        let pool = |units| Pool { free: Arc::new(Semaphore::new(units)), units };
        Memory {
            uploads: pool(UPLOADS_MAX),
            responses: pool(RESPONSE_BYTES_MAX / UNIT_BYTES),
            trees: pool(TREE_BYTES_MAX / UNIT_BYTES),
            encoders: pool(ENCODERS_MAX),
        }
    }
}

impl Pool {
    /// Waits for one unit.
    pub(crate) async fn turn(&self) -> Room {
        self.room(UNIT_BYTES).await
    }

    /// Waits for the room for `bytes`, or for the whole pool if that is less.
    pub(crate) async fn room(&self, bytes: usize) -> Room {
        let units = u32::try_from(self.units_of(bytes)).ok().filter(|units| *units > 0)?;
        self.free.clone().acquire_many_owned(units).await.ok()
    }

    /// Extends `room` to `bytes` if that needs no wait, and returns whether it is that large now.
    pub(crate) fn extend(&self, room: &mut Room, bytes: usize) -> bool {
        let held = room.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
        let Ok(lacking @ 1..) = u32::try_from(self.units_of(bytes).saturating_sub(held)) else { return true };
        let Ok(mut more) = self.free.clone().try_acquire_many_owned(lacking) else { return false };
        if let Some(held) = room.take() {
            more.merge(held);
        }
        *room = Some(more);
        true
    }

    fn units_of(&self, bytes: usize) -> usize {
        (bytes / UNIT_BYTES).min(self.units)
    }
}

#[cfg(test)]
mod tests {
    use super::{Memory, RESPONSE_BYTES_MAX, UNIT_BYTES};

    #[test]
    fn large_response_leaves_room_only_for_small_ones_until_it_is_dropped() {
        let pool = Memory::new().responses;
        let mut large = None;
        assert!(pool.extend(&mut large, UNIT_BYTES) && pool.extend(&mut large, 2 * RESPONSE_BYTES_MAX));
        assert_eq!([UNIT_BYTES - 1, UNIT_BYTES].map(|bytes| pool.extend(&mut None, bytes)), [true, false]);
        drop(large);
        assert!(pool.extend(&mut None, RESPONSE_BYTES_MAX));
    }
}
