//! Stores for tests and for the simulation: one in memory, and one that adds faults to another.

use crate::store::{Head, Key, LISTED_MAX, Listed, Parts, Put, Store, StoreError, whole};
use bytes::Bytes;
use futures_util::StreamExt;
use ottla_host::{BoxFuture, Host};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::future::ready;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// A store in memory. The nodes of a simulated cluster share one.
#[derive(Default)]
pub struct MemoryStore {
    objects: Mutex<BTreeMap<Key, Bytes>>,
    quirk: Mutex<Option<StoreQuirk>>,
}

/// A way in which real stores differ from the usual one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StoreQuirk {
    /// No object can be replaced.
    Locked,
    /// [`Put::Create`] replaces an object.
    IgnoresConditions,
    /// [`Put::Create`] is refused.
    RefusesConditions,
}

/// How often each fault hits a request, in thousandths.
#[derive(Clone, Copy, Default, Debug)]
pub struct Rates {
    /// The request is refused with [`StoreError::Busy`].
    pub busy: u64,
    /// The request takes effect, but fails.
    pub lost_response: u64,
    /// A put or a deletion fails, and takes effect up to `late_max` later.
    pub late: u64,
    /// A put or a deletion succeeds, and takes effect once more up to `late_max` later.
    pub repeated: u64,
    /// A get returns one wrong byte.
    pub damaged: u64,
    /// The longest time for which a request is held back.
    pub late_max: Duration,
    /// The time that every request takes.
    pub delay: Duration,
}

/// The faults of one or more [`FaultyStore`]s. Clones share them.
#[derive(Clone, Default)]
pub struct Faults(Arc<Mutex<FaultState>>);

#[derive(Default)]
struct FaultState {
    rates: Rates,
    is_away: bool,
    requests: u64,
}

/// Adds faults to a store. Requests that it holds back run as tasks of `host`.
pub struct FaultyStore {
    host: Host,
    inner: Arc<dyn Store>,
    faults: Faults,
}

/// A request that can be held back or repeated.
#[derive(Clone)]
enum Change {
    Put(Key, Bytes, Put),
    Delete(Key),
    Copy { from: Key, to: Key },
}

impl MemoryStore {
    /// Returns the keys of all objects, sorted.
    #[must_use]
    pub fn keys(&self) -> Vec<Key> {
        self.objects.lock().keys().cloned().collect()
    }

    /// Makes the store behave in that way from now on.
    pub fn set_quirk(&self, quirk: StoreQuirk) {
        *self.quirk.lock() = Some(quirk);
    }

    fn object(&self, key: &Key) -> Result<Bytes, StoreError> {
        self.objects.lock().get(key).cloned().ok_or(StoreError::Missing)
    }
}

impl Store for MemoryStore {
    fn put<'a>(&'a self, key: &'a Key, parts: Parts<'a>, how: Put) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let bytes = collect(parts).await?;
            let mut objects = self.objects.lock();
            match (*self.quirk.lock(), how, objects.contains_key(key)) {
                (Some(StoreQuirk::RefusesConditions), Put::Create, _)
                | (Some(StoreQuirk::Locked), Put::Replace, true) => {
                    return Err(StoreError::Refused("the store does not allow this put".to_owned()));
                }
                (None | Some(StoreQuirk::Locked), Put::Create, true) => return Err(StoreError::Exists),
                _ => objects.insert(key.clone(), bytes),
            };
            Ok(())
        })
    }

    fn get<'a>(&'a self, key: &'a Key, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        Box::pin(ready(self.object(key).map(|bytes| {
            let end = range.end.min(bytes.len() as u64);
            bytes.slice(range.start.min(end) as usize..end as usize)
        })))
    }

    fn head<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<Head, StoreError>> {
        Box::pin(ready(self.object(key).map(|bytes| Head { size: bytes.len() as u64, etag: None })))
    }

    fn delete<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        self.objects.lock().remove(key);
        Box::pin(ready(Ok(())))
    }

    fn copy<'a>(&'a self, from: &'a Key, to: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move { self.put(to, whole(self.object(from)?), Put::Replace).await })
    }

    fn list<'a>(
        &'a self,
        folder: Option<&'a Key>,
        after: Option<&'a Key>,
    ) -> BoxFuture<'a, Result<Vec<Listed>, StoreError>> {
        let objects = self.objects.lock();
        let fitting =
            objects.iter().filter(|(key, _)| Some(*key) > after && folder.is_none_or(|folder| key.is_in(folder)));
        let listed = fitting.map(|(key, bytes)| Listed { key: key.clone(), size: bytes.len() as u64 });
        Box::pin(ready(Ok(listed.take(LISTED_MAX).collect())))
    }
}

impl fmt::Display for MemoryStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("memory")
    }
}

impl Faults {
    /// Sets the rates of faults.
    pub fn set_rates(&self, rates: Rates) {
        self.0.lock().rates = rates;
    }

    /// Makes the store unreachable, or reachable again.
    pub fn set_away(&self, is_away: bool) {
        self.0.lock().is_away = is_away;
    }

    /// Returns the number of requests so far.
    #[must_use]
    pub fn requests(&self) -> u64 {
        self.0.lock().requests
    }
}

impl FaultyStore {
    /// Wraps a store.
    #[must_use]
    pub fn new(host: &Host, inner: Arc<dyn Store>, faults: Faults) -> FaultyStore {
        FaultyStore { host: host.clone(), inner, faults }
    }

    fn hits(&self, rate: u64) -> bool {
        rate > 0 && self.host.chance.below("store fault", 1000) < rate
    }

    /// Lets a request travel to the store, and returns the rates that hold for it.
    async fn arrive(&self) -> Result<Rates, StoreError> {
        self.faults.0.lock().requests += 1;
        let rates = self.faults.0.lock().rates;
        if !rates.delay.is_zero() {
            self.host.sleep(rates.delay).await;
        }
        if self.faults.0.lock().is_away {
            return Err(StoreError::Failed("the store is away".to_owned()));
        }
        if self.hits(rates.busy) { Err(StoreError::Busy) } else { Ok(rates) }
    }

    fn respond<T>(&self, rates: &Rates, result: Result<T, StoreError>) -> Result<T, StoreError> {
        if self.hits(rates.lost_response) {
            Err(StoreError::Failed("the response was lost".to_owned()))
        } else {
            result
        }
    }

    async fn change(&self, change: Change) -> Result<(), StoreError> {
        let rates = self.arrive().await?;
        if self.hits(rates.late) {
            self.hold_back(change, rates.late_max);
            return Err(StoreError::Failed("the request timed out".to_owned()));
        }
        if self.hits(rates.repeated) {
            self.hold_back(change.clone(), rates.late_max);
        }
        let result = change.apply(&*self.inner).await;
        self.respond(&rates, result)
    }

    fn hold_back(&self, change: Change, longest: Duration) {
        let share = self.host.chance.below("store fault", 1001) as u32;
        let due = self.host.tasks.sleep_until(self.host.clock.monotonic() + longest * share / 1000);
        let inner = self.inner.clone();
        let late = async move {
            due.await;
            // The caller has gone.
            let _ = change.apply(&*inner).await;
        };
        self.host.tasks.spawn("late store request", Box::pin(late));
    }
}

impl Change {
    async fn apply(self, store: &dyn Store) -> Result<(), StoreError> {
        match self {
            Change::Put(key, bytes, how) => store.put(&key, whole(bytes), how).await,
            Change::Delete(key) => store.delete(&key).await,
            Change::Copy { from, to } => store.copy(&from, &to).await,
        }
    }
}

impl Store for FaultyStore {
    fn put<'a>(&'a self, key: &'a Key, parts: Parts<'a>, how: Put) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move { self.change(Change::Put(key.clone(), collect(parts).await?, how)).await })
    }

    fn get<'a>(&'a self, key: &'a Key, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        Box::pin(async move {
            let rates = self.arrive().await?;
            let bytes = self.respond(&rates, self.inner.get(key, range).await)?;
            if bytes.is_empty() || !self.hits(rates.damaged) {
                return Ok(bytes);
            }
            let mut damaged = bytes.to_vec();
            damaged[self.host.chance.below("store fault", bytes.len() as u64) as usize] ^= 0x10;
            Ok(damaged.into())
        })
    }

    fn head<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<Head, StoreError>> {
        Box::pin(async move { self.respond(&self.arrive().await?, self.inner.head(key).await) })
    }

    fn delete<'a>(&'a self, key: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(self.change(Change::Delete(key.clone())))
    }

    fn copy<'a>(&'a self, from: &'a Key, to: &'a Key) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(self.change(Change::Copy { from: from.clone(), to: to.clone() }))
    }

    fn list<'a>(
        &'a self,
        folder: Option<&'a Key>,
        after: Option<&'a Key>,
    ) -> BoxFuture<'a, Result<Vec<Listed>, StoreError>> {
        Box::pin(async move { self.respond(&self.arrive().await?, self.inner.list(folder, after).await) })
    }
}

impl fmt::Display for FaultyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

async fn collect(mut parts: Parts<'_>) -> Result<Bytes, StoreError> {
    let mut bytes = Vec::new();
    while let Some(part) = parts.next().await {
        bytes.extend_from_slice(&part?);
    }
    Ok(bytes.into())
}
