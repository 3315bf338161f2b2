//! One fetch session: its partitions, the offsets last sent for each, and the partitions that a fetch must read.

use super::ready::{Audience, Ready, SlotList};
use super::{NO_SESSION, Spec, Told, Wanted, listed};
use ottla_messages::fetch::FetchRequest;
use ottla_replica::{Partition, Watching};
use ottla_wire::Uuid;
use parking_lot::Mutex;
use smallvec::SmallVec;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

type ReadyPartitions = SmallVec<[(Spec, Arc<Partition>); 16]>;

/// Initial state, which differs from all real offsets, so that they are always sent.
const NOTHING: Told = Told { watermark: -1, log_start: -1 };

/// The memory of a slot with its entries in the index and among the watchers, without the name of its topic.
const SLOT_BYTES: usize = 256;

/// A partition as a fetch takes it from its session.
#[derive(Clone, Debug)]
pub(crate) struct Item {
    slot: u32,
    pub(crate) wanted: Wanted,
}

/// Result of reading a partition.
pub(crate) struct Seen<'a> {
    pub(crate) item: &'a Item,
    /// None for an error or a divergence, which is sent every time.
    pub(crate) told: Option<Told>,
    pub(crate) has_data: bool,
    /// Whether the client has everything that it may read.
    pub(crate) is_at_end: bool,
    pub(crate) partition: Option<&'a Arc<Partition>>,
}

struct Kept {
    wanted: Wanted,
    told: Told,
    /// Change subscription that lets fetches skip the idle partition.
    watching: Option<Watching>,
}

impl Kept {
    fn new(wanted: Wanted) -> Kept {
        Kept { wanted, told: NOTHING, watching: None }
    }

    /// Subscribes to the partition's changes. Returns true if there was no subscription, because the partition may have
    /// changed since it was read.
    fn watch(&mut self, slot: u32, partition: Option<&Arc<Partition>>, ready: &Arc<Ready>) -> bool {
        let Some(partition) = partition else { return true };
        if self.watching.as_ref().is_some_and(|watching| Arc::ptr_eq(watching.partition(), partition)) {
            return false;
        }
        self.watching = Some(partition.watch(ready.clone(), slot));
        true
    }
}

/// Index, and topic id or name. The part that is quickest to compare is first.
type Place = (i32, Uuid, Option<Arc<str>>);

#[derive(Default)]
struct List {
    slots: Vec<Option<Kept>>,
    free: Vec<u32>,
    /// The length of the longest topic name that `places` has had.
    name_bytes: usize,
    /// Only in a session that outlives its request.
    places: BTreeMap<Place, u32>,
}

/// A partition is idle while it is watched, has no data to read, and is unchanged since the last response. Every other
/// partition is in the ready list, or held by a fetch that puts it back.
pub(super) struct Session {
    /// Lock order: before the locks of partitions' watchers, and before that of `ready`.
    list: Mutex<List>,
    ready: Arc<Ready>,
    partitions: AtomicUsize,
}

impl Session {
    pub(super) fn new(request: &FetchRequest<'_>, audience: Audience) -> Session {
        let slots: Vec<_> = listed(request).map(|wanted| Some(Kept::new(wanted))).collect();
        let partitions = AtomicUsize::new(slots.len());
        let list = List { slots, ..List::default() };
        Session { list: Mutex::new(list), ready: Arc::new(Ready::new(audience)), partitions }
    }

    /// Returns the number of partitions.
    pub(super) fn len(&self) -> usize {
        self.partitions.load(Ordering::Relaxed)
    }

    /// Returns an estimate of the memory of a new session, once it is indexed.
    pub(super) fn measure(&self) -> usize {
        let mut list = self.list.lock();
        list.name_bytes = list.slots.iter().flatten().map(|kept| kept.wanted.name().len()).max().unwrap_or(0);
        list.bytes()
    }

    /// Indexes the partitions by topic and partition number, for later incremental requests.
    pub(super) fn index(&self) {
        let mut list = self.list.lock();
        let List { slots, free, places, .. } = &mut *list;
        for slot in 0..slots.len() {
            let Some(kept) = &slots[slot] else { continue };
            if let Some(former) = places.insert(kept.wanted.place(), slot as u32) {
                slots[former as usize] = None;
                free.push(former);
            }
        }
        self.partitions.store(places.len(), Ordering::Relaxed);
    }

    /// Applies the changes of an incremental request. Returns the bytes by which the session has grown.
    pub(super) fn take_in(&self, request: &FetchRequest<'_>) -> usize {
        let mut list = self.list.lock();
        let before = list.bytes();
        let named: SlotList = listed(request).map(|wanted| list.name(wanted)).collect();
        for topic in &request.forgotten_topics_data {
            let name = (!topic.topic.is_empty()).then(|| Arc::from(&*topic.topic));
            for index in &topic.partitions {
                list.forget(&(*index, topic.topic_id, name.clone()));
            }
        }
        self.partitions.store(list.places.len(), Ordering::Relaxed);
        self.ready.add(named.into_iter());
        list.bytes() - before
    }
}

impl List {
    /// It never shrinks, because free slots are kept.
    fn bytes(&self) -> usize {
        self.slots.len() * (SLOT_BYTES + self.name_bytes)
    }

    /// Adds a partition or updates its fetch parameters. Returns its slot.
    fn name(&mut self, wanted: Wanted) -> u32 {
        let place = wanted.place();
        if let Some(slot) = self.places.get(&place)
            && let Some(kept) = &mut self.slots[*slot as usize]
        {
            kept.wanted.spec = wanted.spec;
            return *slot;
        }
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            (self.slots.len() - 1) as u32
        });
        self.name_bytes = self.name_bytes.max(wanted.name().len());
        self.slots[slot as usize] = Some(Kept::new(wanted));
        self.places.insert(place, slot);
        slot
    }

    fn forget(&mut self, place: &Place) {
        if let Some(slot) = self.places.remove(place) {
            self.slots[slot as usize] = None;
            self.free.push(slot);
        }
    }

    /// Returns the entry of the partition that was read, unless it has been removed meanwhile.
    fn seen(&mut self, item: &Item) -> Option<&mut Kept> {
        let kept = self.slots.get_mut(item.slot as usize)?.as_mut()?;
        kept.wanted.is_of(&item.wanted).then_some(kept)
    }
}

/// One request in its session.
pub(crate) struct Turn {
    pub(super) session: Arc<Session>,
    /// Id of the session; [`NO_SESSION`] if it ends with the request.
    pub(super) id: i32,
    /// Whether the response includes all partitions, not only changed ones.
    pub(super) is_full: bool,
    /// Whether the client wants the session to outlive the request.
    pub(super) opens: bool,
}

impl Turn {
    /// Returns the id of the session for the response.
    pub(crate) fn id(&self) -> i32 {
        self.id
    }

    /// Returns whether only changed partitions are read and returned.
    pub(crate) fn is_incremental(&self) -> bool {
        !self.is_full
    }

    /// Returns whether there is nothing to wait for.
    pub(crate) fn is_empty(&self) -> bool {
        self.session.len() == 0
    }

    /// Returns the partitions that the request must read, and leaves them in the list. Returns None if one of them is not
    /// watched yet.
    pub(crate) fn peek(&self) -> Option<ReadyPartitions> {
        let list = self.session.list.lock();
        let ready = self.session.ready.peek().into_iter().filter_map(|slot| list.slots.get(slot as usize)?.as_ref());
        ready.map(|kept| Some((kept.wanted.spec, kept.watching.as_ref()?.partition().clone()))).collect()
    }

    /// Takes the partitions that the request must read.
    pub(crate) fn take<T>(&self, unread: impl Fn(Item) -> T) -> Vec<T> {
        let list = self.session.list.lock();
        let mut slots = if self.is_full { (0..list.slots.len() as u32).collect() } else { self.session.ready.take() };
        let kept = |slot: u32| list.slots.get(slot as usize)?.as_ref();
        slots.retain(|slot| kept(*slot).is_some());
        let item = |slot| Item { slot, wanted: kept(slot).expect("the others were removed").wanted.clone() };
        slots.into_iter().map(item).map(unread).collect()
    }

    /// Puts partitions back before a wait; unchanged ones become idle. Returns true if one was not watched before and
    /// must be read again before the wait.
    pub(crate) fn rest<T>(&self, looked: &[T], seen: impl Fn(&T) -> Seen<'_>) -> bool {
        if looked.is_empty() {
            return false;
        }
        let mut list = self.session.list.lock();
        let (mut any_new, mut awake) = (false, SlotList::new());
        for seen in looked.iter().map(seen) {
            let Some(kept) = list.seen(seen.item) else { continue };
            let is_new = kept.watch(seen.item.slot, seen.partition, &self.session.ready);
            any_new |= is_new;
            if is_new || !seen.is_at_end || seen.told != Some(kept.told) {
                awake.push(seen.item.slot);
            }
        }
        if self.is_incremental() {
            self.session.ready.put_first(&awake);
        }
        any_new
    }

    /// Lets the request read the idle partitions too.
    pub(crate) fn wake_all(&self) {
        if self.is_incremental() {
            let list = self.session.list.lock();
            self.session.ready.add(0..list.slots.len() as u32);
        }
    }

    /// Lets new high watermarks end the waits of a follower's session.
    pub(crate) fn wake_at_commits(&self) {
        self.session.ready.wake_at_commits();
    }

    /// Returns whether a partition has other offsets than those last sent to the client.
    pub(crate) fn has_news<T>(&self, looked: &[T], seen: impl Fn(&T) -> Seen<'_>) -> bool {
        let mut list = self.session.list.lock();
        looked.iter().map(seen).any(|seen| list.seen(seen.item).is_some_and(|kept| seen.told != Some(kept.told)))
    }

    /// Waits for a change that may complete the fetch.
    pub(crate) async fn changed(&self) {
        self.session.ready.rung().await;
    }

    /// Records the offsets sent to the client, and removes unchanged partitions from `looked`.
    pub(crate) fn settle<T>(&self, looked: &mut Vec<T>, seen: impl Fn(&T) -> Seen<'_>) {
        if self.id == NO_SESSION {
            return;
        }
        let mut list = self.session.list.lock();
        let (mut unserved, mut served) = (SlotList::new(), SlotList::new());
        looked.retain(|one| {
            let seen = seen(one);
            let Some(kept) = list.seen(seen.item) else { return self.is_full };
            let is_news = seen.has_data || seen.told != Some(kept.told);
            // After an error, the next successful result is always sent.
            kept.told = seen.told.unwrap_or(NOTHING);
            let slot = seen.item.slot;
            if seen.has_data || seen.told.is_none() {
                served.push(slot);
            } else if !seen.is_at_end || kept.watch(slot, seen.partition, &self.session.ready) {
                unserved.push(slot);
            }
            is_news || self.is_full
        });
        // For fairness, served partitions move to the end.
        self.session.ready.put_first(&unserved);
        self.session.ready.add(served.into_iter());
    }
}

impl Wanted {
    fn place(&self) -> Place {
        (self.spec.index, self.topic_id, self.topic.clone())
    }

    fn is_of(&self, other: &Wanted) -> bool {
        self.spec.index == other.spec.index && self.is_of_topic(other)
    }
}
