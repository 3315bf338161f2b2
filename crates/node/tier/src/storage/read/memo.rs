//! Keeps one small thing of each segment, such as its manifest, within a bound on memory.

use super::flight::{FAILURE_LASTS, Flight, flight};
use crate::storage::error::RemoteError;
use ottla_host::{BoxFuture, Host, Monotonic};
use ottla_wire::ids::Uuid;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Downloads of one kind in flight.
const DOWNLOADS_MAX: usize = 8;
/// Downloads of one kind that wait or run.
const PENDING_MAX: usize = 1024;
/// Bytes that an entry takes beside its value.
const ENTRY_BYTES: usize = 1024;

pub(super) struct Memo<T> {
    host: Host,
    bytes_max: usize,
    weigh: fn(&T) -> usize,
    downloads: Semaphore,
    /// Lock order: a leaf.
    state: Mutex<State<T>>,
}

struct State<T> {
    entries: BTreeMap<Uuid, Entry<T>>,
    /// The weights of all entries.
    bytes: usize,
    pending: usize,
}

struct Entry<T> {
    flight: Flight<T>,
    used: Monotonic,
    /// 0 until the download has ended.
    weight: usize,
    failed: Option<Monotonic>,
}

impl<T: Clone + Send + Sync + 'static> Memo<T> {
    pub(super) fn new(host: &Host, bytes_max: usize, weigh: fn(&T) -> usize) -> Arc<Memo<T>> {
        let state = Mutex::new(State { entries: BTreeMap::new(), bytes: 0, pending: 0 });
        Arc::new(Memo { host: host.clone(), bytes_max, weigh, downloads: Semaphore::new(DOWNLOADS_MAX), state })
    }

    /// Returns the value of a segment. If it is neither known nor on its way, `load` runs as a task.
    pub(super) async fn get(
        self: &Arc<Self>,
        id: Uuid,
        load: impl FnOnce() -> BoxFuture<'static, Result<T, RemoteError>>,
    ) -> Result<T, RemoteError> {
        self.request(id, load)?.wait().await
    }

    fn request(
        self: &Arc<Self>,
        id: Uuid,
        load: impl FnOnce() -> BoxFuture<'static, Result<T, RemoteError>>,
    ) -> Result<Flight<T>, RemoteError> {
        let now = self.host.clock.monotonic();
        let mut state = self.state.lock();
        if let Some(entry) =
            state.entries.get_mut(&id).filter(|entry| entry.failed.is_none_or(|at| now.since(at) < FAILURE_LASTS))
        {
            entry.used = now;
            return Ok(entry.flight.clone());
        }
        if state.pending == PENDING_MAX {
            return Err(RemoteError::Unavailable("too many downloads are waiting".to_owned()));
        }
        let (landing, flight) = flight();
        state.remove(id);
        state.entries.insert(id, Entry { flight: flight.clone(), used: now, weight: 0, failed: None });
        state.pending += 1;
        drop(state);
        let memo = self.clone();
        let load = load();
        let download = async move {
            let _turn = memo.downloads.acquire().await;
            let result = load.await;
            memo.settle(id, &result);
            landing.land(result);
        };
        self.host.tasks.spawn("tier index download", Box::pin(download));
        Ok(flight)
    }

    /// Counts the weight of a result, and drops the entries that were not used for the longest time.
    fn settle(&self, id: Uuid, result: &Result<T, RemoteError>) {
        let now = self.host.clock.monotonic();
        let weight = ENTRY_BYTES + result.as_ref().map_or(0, self.weigh);
        let mut state = self.state.lock();
        state.pending -= 1;
        let Some(entry) = state.entries.get_mut(&id) else { return };
        entry.weight = weight;
        entry.failed = result.is_err().then_some(now);
        state.bytes += weight;
        while state.bytes > self.bytes_max {
            let others = state.entries.iter().filter(|(other, entry)| **other != id && entry.weight > 0);
            let Some((&oldest, _)) = others.min_by_key(|(_, entry)| entry.used) else { break };
            state.remove(oldest);
        }
    }

    /// Drops the value of a segment, unless it is still on its way.
    pub(super) fn forget(&self, id: Uuid) {
        let mut state = self.state.lock();
        if state.entries.get(&id).is_some_and(|entry| entry.weight > 0) {
            state.remove(id);
        }
    }
}

impl<T> State<T> {
    fn remove(&mut self, id: Uuid) {
        self.bytes -= self.entries.remove(&id).map_or(0, |entry| entry.weight);
    }
}
