//! A broker's storage, and segments for it.

use bytes::Bytes;
use ottla_host::Host;
use ottla_host::disk::Open;
use ottla_objects::testing::{Faults, FaultyStore, MemoryStore, Rates};
use ottla_objects::{Key, Put, Store, whole};
use ottla_sim::{Node, Sim};
use ottla_tier::storage::{
    Indexes, Read, RemoteError, RemoteStorage, Resources, SegmentFacts, SegmentRef, StorageSettings, Upload,
};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::ids::{LeaderEpoch, Offset, Uuid};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The pool has 16 blocks of this size.
pub(crate) const BLOCK: usize = 16 << 10;
pub(crate) const ROUND_TRIP: Duration = Duration::from_millis(30);
pub(crate) const ENCRYPTED: &str = "encryption.enabled=true encryption.key.pair.id=k1";
pub(crate) const PACKED: &str = "encryption.enabled=true encryption.key.pair.id=k1 compression.enabled=true";
/// Stands for the class name of Kafka's `LocalTieredStorage`.
pub(crate) const LOCAL: &str = "dir=/tier";
/// The store that these settings name is replaced by the one in memory.
const COMMON: &str = "storage.s3.bucket.name=b storage.s3.endpoint.url=http://127.0.0.1:1 chunk.size=4096 \
    encryption.key.pairs=k1 encryption.key.pairs.k1.public.key.file=/public encryption.key.pairs.k1.private.key.file=/private";

pub(crate) struct World {
    pub(crate) node: Node,
    pub(crate) host: Host,
    pub(crate) store: Arc<MemoryStore>,
    pub(crate) faults: Faults,
    pub(crate) storage: RemoteStorage,
    settings: StorageSettings,
}

/// Each batch has two records, and the timestamp of a record is ten times its offset.
#[derive(Clone)]
pub(crate) struct Segment {
    pub(crate) name: SegmentRef,
    pub(crate) bytes: Vec<u8>,
    pub(crate) indexes: Indexes,
}

/// Runs a story with settings that are separated by spaces and lack their prefix.
pub(crate) fn run(settings: &str, story: impl AsyncFnOnce(World)) {
    Sim::run(1, async |sim: Sim| story(World::new(sim.node("broker"), settings)).await);
}

pub(crate) fn read_from(offset: i64) -> Read {
    Read { from: Offset(offset), upto: Offset(i64::MAX), max_bytes: 4096, at_least_one: true, next: None }
}

impl World {
    fn new(node: Node, text: &str) -> World {
        let host = node.host();
        host.disk.replace("/public".as_ref(), include_bytes!("../data/plugin/public.pem"), false).unwrap();
        host.disk.replace("/private".as_ref(), include_bytes!("../data/plugin/private.pem"), false).unwrap();
        let pairs = COMMON.split_whitespace().chain(text.split_whitespace()).filter_map(|pair| pair.split_once('='));
        let given: BTreeMap<_, _> =
            pairs.map(|(name, value)| (format!("rsm.config.{name}"), value.to_owned())).collect();
        let class = (text == LOCAL).then_some("org.apache.kafka.server.log.remote.storage.LocalTieredStorage");
        let settings = StorageSettings::read(class, "rsm.config.", &given).unwrap();
        let store = Arc::new(MemoryStore::default());
        let faults = Faults::default();
        World { storage: World::open(&host, &store, &faults, &settings), node, host, store, faults, settings }
    }

    fn open(host: &Host, store: &Arc<MemoryStore>, faults: &Faults, settings: &StorageSettings) -> RemoteStorage {
        let faulty = Arc::new(FaultyStore::new(host, store.clone(), faults.clone()));
        let resources = Resources { memory_bytes: 16 * BLOCK as u64, cache_dir: Some("/".into()) };
        RemoteStorage::over(host, faulty, settings, resources).unwrap()
    }

    /// Forgets all downloads.
    pub(crate) fn restart(&mut self) {
        self.storage = World::open(&self.host, &self.store, &self.faults, &self.settings);
    }

    pub(crate) fn slow_down(&self) {
        self.faults.set_rates(Rates { delay: ROUND_TRIP, ..Rates::default() });
    }

    /// Returns the round trips that some work takes.
    pub(crate) async fn round_trips(&self, work: impl Future) -> u128 {
        let began = self.host.clock.monotonic();
        work.await;
        (self.host.clock.monotonic() - began).as_millis() / ROUND_TRIP.as_millis()
    }

    pub(crate) fn prepare(&self, segment: &Segment) -> Upload {
        let path = format!("/{}.log", segment.name.id);
        self.host.disk.replace(path.as_ref(), &segment.bytes, false).unwrap();
        let leader_epochs = vec![(LeaderEpoch(3), segment.name.start_offset)];
        let facts =
            SegmentFacts { max_timestamp: 109_000, broker_id: 2, event_timestamp: 2_000_000_000, leader_epochs };
        self.storage.prepare(
            segment.name.clone(),
            facts,
            self.host.disk.open(path.as_ref(), Open::Read).unwrap(),
            segment.indexes.clone(),
        )
    }

    pub(crate) async fn upload(&self, segment: Segment) -> Segment {
        self.storage.upload(&self.prepare(&segment)).await.unwrap();
        segment
    }

    pub(crate) fn key(&self, suffix: &str) -> Key {
        self.store.keys().into_iter().find(|key| key.as_str().ends_with(suffix)).unwrap()
    }

    pub(crate) async fn object(&self, suffix: &str) -> Bytes {
        self.store.get(&self.key(suffix), 0..u64::MAX).await.unwrap()
    }

    pub(crate) async fn replace(&self, key: &Key, bytes: Vec<u8>) {
        self.store.put(key, whole(bytes.into()), Put::Replace).await.unwrap();
    }
}

/// Reads as a consumer does: a fetch is given up after 500 ms, and repeated. Returns the bytes up to the first error.
pub(crate) async fn consume(
    host: &Host,
    storage: &RemoteStorage,
    segments: &[&Segment],
    from: i64,
) -> (Vec<u8>, Option<RemoteError>) {
    let mut read = read_from(from);
    let mut bytes = Vec::new();
    for (number, segment) in segments.iter().enumerate() {
        read.next = segments.get(number + 1).map(|next| next.name.clone());
        while read.from <= segment.name.end_offset {
            match host.within(Duration::from_millis(500), storage.read(&segment.name, &read)).await {
                Some(Ok(batches)) => {
                    assert!(batches.end_offset > read.from, "a read makes progress");
                    bytes.extend_from_slice(&batches.bytes);
                    read.from = batches.end_offset;
                }
                Some(Err(error)) => return (bytes, Some(error)),
                None => {}
            }
        }
    }
    (bytes, None)
}

impl Segment {
    /// Makes batches from the offset `start` on. Each offset of `bases` begins one, with values of `value_bytes`.
    pub(crate) fn of(start: i64, bases: impl IntoIterator<Item = i64>, value_bytes: usize) -> Segment {
        let mut bytes = Vec::new();
        let [mut offsets, mut times] = [Vec::new(), Vec::new()];
        let mut last = start;
        for base in bases {
            last = base + 1;
            let relative = ((last - start) as u32).to_be_bytes();
            offsets.extend(relative.iter().chain(&(bytes.len() as u32).to_be_bytes()));
            times.extend((last * 10).to_be_bytes().iter().chain(&relative));
            let mut batch = BatchBuilder::new(Offset(base)).leader_epoch(LeaderEpoch(3));
            for offset in base..=last {
                batch
                    .append(&NewRecord {
                        timestamp: offset * 10,
                        value: Some(&vec![offset as u8; value_bytes]),
                        ..NewRecord::default()
                    })
                    .unwrap();
            }
            batch.finish_into(&mut bytes);
        }
        let name = SegmentRef {
            topic: "t".into(),
            topic_id: Uuid::METADATA_TOPIC,
            partition: 0,
            id: Uuid((start as u128).to_be_bytes()),
            start_offset: Offset(start),
            end_offset: Offset(last),
            size: bytes.len() as u32,
            custom_metadata: None,
        };
        let aborted = [&[0, 0][..], [7, start, last, last + 1].map(i64::to_be_bytes).as_flattened()].concat();
        let indexes = Indexes {
            offset: offsets.into(),
            time: times.into(),
            producer_snapshot: "snapshot".into(),
            leader_epochs: "epochs".into(),
            aborted: aborted.into(),
        };
        Segment { name, bytes, indexes }
    }

    /// Makes `count` batches of 1,079 bytes without gaps.
    pub(crate) fn new(start: i64, count: i64) -> Segment {
        Segment::of(start, (0..count).map(|number| start + 2 * number), 500)
    }

    /// Returns the batches from the one that contains an offset, if there are no gaps.
    pub(crate) fn bytes_from(&self, offset: i64) -> &[u8] {
        let count = (self.name.end_offset.0 + 1 - self.name.start_offset.0) as usize / 2;
        &self.bytes[(offset - self.name.start_offset.0) as usize / 2 * (self.bytes.len() / count)..]
    }
}
