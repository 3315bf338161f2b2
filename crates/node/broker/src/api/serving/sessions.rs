//! Fetch sessions (KIP-227) cache a client's partitions, so that it sends only changes. Partitions notify their
//! sessions, so the cost of a fetch depends on the changes and not on the session's size.

mod ready;
mod session;

pub(crate) use ready::Audience;
pub(crate) use session::{Item, Seen, Turn};

use ottla_host::striped::{Padded, spread};
use ottla_host::{Host, Monotonic};
use ottla_messages::fetch::{FetchPartition, FetchRequest};
use ottla_wire::{ErrorCode, Uuid};
use parking_lot::Mutex;
use session::Session;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

/// Session epoch of a request that opens a session or replaces one.
const INITIAL: i32 = 0;
/// Session epoch of a request without a session, or that ends one.
const FINAL: i32 = -1;
/// No session.
pub(crate) const NO_SESSION: i32 = 0;
/// Any session may evict one that has been idle this long. A larger session may evict one that is older than this.
const EVICT_AFTER: Duration = Duration::from_secs(120);
/// Parts of the cache, each with its own lock.
const PARTS: usize = 64;
/// Time for which a search that found no session to evict is not repeated. A client without a session asks for one with each
/// fetch, and the search holds up the fetches of all sessions.
const SEARCH_PAUSE: Duration = Duration::from_millis(100);

/// Returns a random id for a new session.
pub(crate) fn fresh_id(host: &Host) -> i32 {
    i32::try_from(host.chance.below("fetch session", i32::MAX as u64 - 1) + 1).unwrap_or(1)
}

/// A partition that a client fetches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Spec {
    pub(crate) index: i32,
    pub(crate) offset: i64,
    /// Start of a follower's log.
    pub(crate) log_start: i64,
    pub(crate) max_bytes: i32,
    pub(crate) current_leader_epoch: i32,
    pub(crate) last_fetched_epoch: i32,
}

impl Spec {
    fn of(partition: &FetchPartition) -> Spec {
        Spec {
            index: partition.partition,
            offset: partition.fetch_offset,
            log_start: partition.log_start_offset,
            max_bytes: partition.partition_max_bytes,
            current_leader_epoch: partition.current_leader_epoch,
            last_fetched_epoch: partition.last_fetched_epoch,
        }
    }

    /// Returns whether the client only asks where an epoch ends. The highest offset with an epoch is no position.
    pub(crate) fn is_probe(&self) -> bool {
        self.offset == i64::MAX && self.last_fetched_epoch >= 0
    }
}

/// A partition to read, and the topic as the client names it.
#[derive(Clone, Debug)]
pub(crate) struct Wanted {
    /// None if the client names topics by id.
    pub(crate) topic: Option<Arc<str>>,
    pub(crate) topic_id: Uuid,
    pub(crate) spec: Spec,
}

impl Wanted {
    /// Returns the name of the topic, empty where the client names topics by id.
    pub(crate) fn name(&self) -> &str {
        self.topic.as_deref().unwrap_or_default()
    }

    /// Returns whether both are of one topic.
    pub(crate) fn is_of_topic(&self, other: &Wanted) -> bool {
        self.topic_id == other.topic_id && self.topic == other.topic
    }
}

/// Offsets of a partition last sent to the client.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Told {
    pub(crate) watermark: i64,
    pub(crate) log_start: i64,
}

/// A session in its slot.
struct Open {
    session: Arc<Session>,
    epoch: i32,
    by_id: bool,
    audience: Audience,
    created: Monotonic,
    used: Monotonic,
    /// Its part of [`Sessions::bytes`].
    bytes: usize,
}

/// Eviction priority: follower sessions rank above consumer sessions, then by partition count.
type Worth = (bool, usize);

impl Open {
    fn worth(&self) -> Worth {
        worth(self.audience, &self.session)
    }
}

fn worth(audience: Audience, session: &Session) -> Worth {
    (audience == Audience::Followers, session.len())
}

/// A search that found no session to evict.
struct Refusal {
    at: Monotonic,
    newcomer: Worth,
}

/// The sessions of a broker, at most as many as slots (`max.incremental.fetch.session.cache.slots`).
///
/// Lock order: `refusal`, then the parts in ascending order. Only the holder of `refusal` locks more than one part.
pub(crate) struct Sessions {
    slots: usize,
    /// The memory of the consumers' sessions. Beyond `bytes_max`, consumers fetch without a session.
    bytes: AtomicUsize,
    bytes_max: usize,
    parts: [Padded<Mutex<BTreeMap<i32, Open>>>; PARTS],
    /// Sessions in all parts. It grows only while `refusal` is locked.
    taken: AtomicUsize,
    /// The last refusal. It is locked while a session is admitted.
    refusal: Padded<Mutex<Option<Refusal>>>,
    evicted: AtomicU64,
}

impl Sessions {
    pub(crate) fn new(slots: usize, bytes_max: usize) -> Sessions {
        Sessions {
            slots,
            bytes: AtomicUsize::new(0),
            bytes_max,
            parts: std::array::from_fn(|_| Padded::default()),
            taken: AtomicUsize::new(0),
            refusal: Padded::default(),
            evicted: AtomicU64::new(0),
        }
    }

    /// Returns the numbers of open sessions and of their partitions.
    pub(crate) fn count(&self) -> (usize, usize) {
        let partitions =
            self.parts.iter().map(|part| part.lock().values().map(|open| open.session.len()).sum::<usize>());
        (self.taken.load(Ordering::SeqCst), partitions.sum())
    }

    fn part_of(&self, id: i32) -> &Mutex<BTreeMap<i32, Open>> {
        &self.parts[spread(u64::from(id.unsigned_abs()), PARTS)]
    }

    /// Returns the number of evicted sessions.
    pub(crate) fn evicted(&self) -> u64 {
        self.evicted.load(Ordering::Relaxed)
    }

    /// Starts a request in its session.
    pub(crate) fn begin(
        &self,
        request: &FetchRequest<'_>,
        (by_id, audience): (bool, Audience),
        now: Monotonic,
    ) -> Result<Turn, ErrorCode> {
        let epoch = request.session_epoch;
        if epoch == INITIAL || epoch == FINAL {
            if request.session_id != NO_SESSION {
                drop(self.remove(request.session_id));
            }
            let session = Arc::new(Session::new(request, audience));
            return Ok(Turn { session, id: NO_SESSION, is_full: true, opens: epoch == INITIAL });
        }
        let session = {
            let mut open = self.part_of(request.session_id).lock();
            let open = open.get_mut(&request.session_id).ok_or(ErrorCode::FETCH_SESSION_ID_NOT_FOUND)?;
            if open.epoch != epoch {
                return Err(ErrorCode::INVALID_FETCH_SESSION_EPOCH);
            }
            if open.by_id != by_id {
                return Err(ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR);
            }
            open.epoch = next_epoch(epoch);
            open.used = now;
            open.session.clone()
        };
        let grown = session.take_in(request);
        if grown > 0 && audience == Audience::Consumers {
            self.grow(request.session_id, grown)?;
        }
        Ok(Turn { session, id: request.session_id, is_full: false, opens: false })
    }

    fn has_room(&self, bytes: usize) -> bool {
        bytes <= self.bytes_max.saturating_sub(self.bytes.load(Ordering::Relaxed))
    }

    /// Counts further bytes of a session, or evicts it.
    fn grow(&self, id: i32, bytes: usize) -> Result<(), ErrorCode> {
        if !self.has_room(bytes) {
            self.evicted.fetch_add(u64::from(self.remove(id).is_some()), Ordering::Relaxed);
            return Err(ErrorCode::FETCH_SESSION_ID_NOT_FOUND);
        }
        if let Some(open) = self.part_of(id).lock().get_mut(&id) {
            open.bytes += bytes;
            self.bytes.fetch_add(bytes, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Frees a slot. Dropping the session unregisters it from its partitions, so the caller does that without a lock.
    fn remove(&self, id: i32) -> Option<Open> {
        let removed = self.part_of(id).lock().remove(&id)?;
        self.taken.fetch_sub(1, Ordering::SeqCst);
        self.bytes.fetch_sub(removed.bytes, Ordering::Relaxed);
        Some(removed)
    }

    /// Caches the request's partitions in a new session, if the client wants one and a slot is available.
    pub(crate) fn keep(
        &self,
        turn: &mut Turn,
        fresh_id: impl Fn() -> i32,
        (by_id, audience): (bool, Audience),
        now: Monotonic,
    ) {
        if !turn.opens || turn.is_empty() {
            return;
        }
        let bytes = if audience == Audience::Consumers { turn.session.measure() } else { 0 };
        if bytes > self.bytes_max {
            return;
        }
        let mut evicted = None;
        let mut refusal = self.refusal.lock();
        if self.taken.load(Ordering::SeqCst) >= self.slots || !self.has_room(bytes) {
            let Some(victim) = self.search(&mut refusal, worth(audience, &turn.session), now) else { return };
            evicted = self.remove(victim);
            self.evicted.fetch_add(u64::from(evicted.is_some()), Ordering::Relaxed);
        }
        if !self.has_room(bytes) {
            return;
        }
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        let id = loop {
            let id = fresh_id();
            if id != NO_SESSION && !self.part_of(id).lock().contains_key(&id) {
                break id;
            }
        };
        let (session, epoch) = (turn.session.clone(), next_epoch(INITIAL));
        self.taken.fetch_add(1, Ordering::SeqCst);
        self.part_of(id).lock().insert(id, Open { session, epoch, by_id, audience, created: now, used: now, bytes });
        drop(refusal);
        drop(evicted);
        turn.session.index();
        turn.id = id;
    }

    /// Returns the session to evict for `newcomer`, unless a search has just failed for one that was worth as much.
    fn search(&self, refusal: &mut Option<Refusal>, newcomer: Worth, now: Monotonic) -> Option<i32> {
        if refusal.as_ref().is_some_and(|last| newcomer <= last.newcomer && now.since(last.at) < SEARCH_PAUSE) {
            return None;
        }
        let parts: Vec<_> = self.parts.iter().map(|part| part.lock()).collect();
        let found = victim(parts.iter().flat_map(|part| part.iter()), newcomer, now);
        if found.is_none() {
            *refusal = Some(Refusal { at: now, newcomer });
        }
        found
    }
}

/// Returns the session to evict, by Kafka's rules (`FetchSessionCacheShard#tryEvict`). An idle session goes first, else
/// the lowest-ranked one if it ranks below the new session. A follower evicts a consumer session of any age; other
/// sessions must be old.
fn victim<'a>(open: impl Iterator<Item = (&'a i32, &'a Open)> + Clone, newcomer: Worth, now: Monotonic) -> Option<i32> {
    let (id, oldest) = open.clone().min_by_key(|(id, open)| (open.used, **id))?;
    if now.since(oldest.used) > EVICT_AFTER {
        return Some(*id);
    }
    let gives_way = |open: &Open| {
        let is_old = now.since(open.created) > EVICT_AFTER;
        is_old || (newcomer.0 && open.audience == Audience::Consumers)
    };
    let candidates = open.filter(|(_, open)| gives_way(open));
    let (id, least) = candidates.min_by_key(|(id, open)| (open.worth(), **id))?;
    (least.worth() < newcomer).then_some(*id)
}

/// Returns the epoch after `epoch`; it never comes back to the initial one.
fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

/// Returns the partitions that a request names, in its order.
fn listed(request: &FetchRequest<'_>) -> impl Iterator<Item = Wanted> {
    request.topics.iter().flat_map(|topic| {
        let name: Option<Arc<str>> = (!topic.topic.is_empty()).then(|| Arc::from(&*topic.topic));
        let topic_id = topic.topic_id;
        let specs = topic.partitions.iter().map(Spec::of);
        specs.map(move |spec| Wanted { topic: name.clone(), topic_id, spec })
    })
}

#[cfg(test)]
mod tests;
