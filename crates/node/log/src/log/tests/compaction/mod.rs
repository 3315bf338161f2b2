//! Compaction against a model: whatever was written, each key keeps its newest committed value and nothing older.

mod crashes;
mod replicas;

use super::world::{NOW, World, append_all, name, small};
use crate::compact::{Limits, Progress, Stats};
use crate::dir::checkpoint::{CLEANER, RECOVERY_POINT};
use crate::log::{Append, Appended, Log};
use crate::{Guard, LogConfig, Origin};
use ottla_host::WallClock;
use ottla_host::disk::read_exact_at;
use ottla_sim::{Crash, SimDisk};
use ottla_wire::batch::{BatchBuilder, Batches, ControlKind, EndTxn, NewRecord, Producer, ValidBatch};
use ottla_wire::codec::{Codec, Compression};
use ottla_wire::ids::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Time that tombstones and markers stay.
const RETENTION_MS: i64 = 1000;

/// A record that users wrote. Values are unique, `None` is a tombstone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Written {
    pub(super) key: u8,
    pub(super) value: Option<String>,
}

/// Room for so many keys.
pub(super) fn limits(keys: usize) -> Limits {
    Limits { keys_bytes: keys * 24, keys_load_ppm: 1_000_000, buffer_bytes: 1000 }
}

pub(super) fn compacted() -> LogConfig {
    LogConfig { compact: true, delete: false, min_dirty_ppm: 0, delete_retention_ms: RETENTION_MS, ..small() }
}

/// Syncs the log and writes down how far it is.
pub(super) fn flush(log: &mut Log) -> std::io::Result<()> {
    let dir = Arc::clone(log.view().log_dir());
    if let Some(flush) = log.flush(true)? {
        dir.sync_now(&flush).map_err(std::io::Error::other)?;
        log.flushed(flush.through, NOW);
    }
    dir.write_checkpoint(RECOVERY_POINT, &[(name(), log.recovery_point())].into())
}

/// Compacts the log once, as the broker does; None where there is nothing to compact.
pub(super) fn compact(log: &mut Log, limits: Limits, now: WallClock) -> std::io::Result<Option<Stats>> {
    let dir = Arc::clone(log.view().log_dir());
    let end = log.view().end();
    let Some(plan) = log.plan_compaction(log.view().stable(end), now)? else { return Ok(None) };
    let mut work = log.begin_compaction(plan, end, limits, now);
    loop {
        match work.step().map_err(std::io::Error::other)? {
            Progress::Working => {}
            Progress::Ready(mut group) => {
                assert!(log.announce(&mut group) && group.is_announced());
                let swapped = log.swap_in(&group, now)?.expect("nothing has changed meanwhile");
                dir.sync_now(&swapped.flush).map_err(std::io::Error::other)?;
                swapped.doomed.remove(&*dir.host().disk)?;
            }
            Progress::Done(cleaned) => {
                assert!(cleaned > plan.first_dirty, "each compaction comes further");
                log.set_cleaned(cleaned);
                dir.write_checkpoint(CLEANER, &[(name(), cleaned)].into())?;
                return Ok(Some(work.stats()));
            }
        }
    }
}

fn written(key: Option<&[u8]>, value: Option<&[u8]>) -> Written {
    let value = value.map(|value| String::from_utf8(value.to_vec()).unwrap());
    Written { key: key.unwrap()[0], value }
}

/// All records that a reader of committed records sees, fetched in small slices as a consumer does.
pub(super) fn committed(log: &Log, max_bytes: u32) -> BTreeMap<i64, Written> {
    let (view, mut found) = (log.view(), BTreeMap::new());
    let stable = view.stable(view.end());
    let mut at = view.start();
    while at < stable {
        let slice = view.read(at, stable, max_bytes, true).unwrap();
        let Some(file) = &slice.file else { break };
        let mut aborted = view.aborted_transactions(slice.first_offset, stable).unwrap();
        aborted.sort_by_key(|entry| entry.first_offset);
        let (mut aborted, mut producers) = (aborted.into_iter().peekable(), BTreeSet::new());
        let mut bytes = vec![0; slice.length as usize];
        read_exact_at(&**file, &mut bytes, slice.position).unwrap();
        for batch in Batches::new(&bytes) {
            let (header, bytes) = batch.unwrap();
            let batch = ValidBatch::trusted(bytes).unwrap();
            while let Some(begun) = aborted.next_if(|entry| entry.first_offset <= header.last_offset()) {
                producers.insert(begun.producer_id);
            }
            assert!(header.next_offset() > at, "slices go on behind each other");
            at = header.next_offset();
            let mut scratch = Vec::new();
            for record in batch.records(&mut scratch, 1 << 20).unwrap() {
                let record = record.unwrap();
                if header.is_control() {
                    if ControlKind::parse(record.key).unwrap() == ControlKind::Abort {
                        producers.remove(&header.producer_id());
                    }
                } else if !header.is_transactional() || !producers.contains(&header.producer_id()) {
                    found.insert(record.offset.0, written(record.key, record.value));
                }
            }
        }
    }
    found
}

#[derive(Clone, Debug)]
enum Step {
    /// Records as key and whether they have a value, of a producer (0 to 2 idempotent, 3 to 5 in a transaction), or of none.
    Append {
        producer: Option<u8>,
        codec: u8,
        records: Vec<(u8, bool)>,
    },
    End {
        producer: u8,
        aborts: bool,
    },
    Roll,
    /// A compaction with room for `keys` keys, after the clock has moved by `later` milliseconds.
    Compact {
        keys: u8,
        later: u16,
    },
    Reopen,
    Kill,
}

fn step() -> impl Strategy<Value = Step> {
    let records = prop::collection::vec((0..12_u8, prop::bool::weighted(0.7)), 1..8);
    let append = (prop::option::of(0..6_u8), 0..5_u8, records);
    prop_oneof![
        12 => append.prop_map(|(producer, codec, records)| Step::Append { producer, codec, records }),
        4 => (3..6_u8, any::<bool>()).prop_map(|(producer, aborts)| Step::End { producer, aborts }),
        4 => Just(Step::Roll),
        4 => (8..40_u8, 0..1500_u16).prop_map(|(keys, later)| Step::Compact { keys, later }),
        1 => Just(Step::Reopen),
        1 => Just(Step::Kill),
    ]
}

struct Run {
    world: World,
    log: Option<Log>,
    now: WallClock,
    /// Everything committed so far.
    all: BTreeMap<i64, Written>,
    /// Records of open transactions.
    open: BTreeMap<u8, BTreeMap<i64, Written>>,
    sequences: BTreeMap<u8, i32>,
    /// Earliest time at which a compaction could have started the retention time of a tombstone, by offset.
    seen: BTreeMap<i64, WallClock>,
}

impl Run {
    fn new(seed: u64, journal: bool) -> Run {
        let world = World { disk: SimDisk::new(seed), config: LogConfig { journal, ..compacted() } };
        let log = Some(world.create());
        let (all, open, sequences, seen) = Default::default();
        Run { world, log, now: NOW, all, open, sequences, seen }
    }

    fn log(&mut self) -> &mut Log {
        self.log.as_mut().unwrap()
    }

    fn send(&mut self, bytes: &[u8], origin: Origin) -> i64 {
        let mut out = Vec::new();
        let batch = ValidBatch::trusted(bytes).unwrap();
        self.log().append(LeaderEpoch(1), NOW, [Append { batch, origin }], &mut out);
        let Appended::Written { base_offset, .. } = out[0] else { panic!("{out:?}") };
        let end = self.log().view().end();
        self.log().watermark_moved(end);
        base_offset.0
    }

    fn append(&mut self, id: Option<u8>, codec: u8, records: &[(u8, bool)]) {
        let end = self.log().view().end().0;
        let mut builder = BatchBuilder::new(Offset(0)).compression(Compression::of(Codec::from_id(codec).unwrap()));
        if let Some(id) = id {
            let next = self.sequences.entry(id).or_default();
            let producer = Producer { id: ProducerId(id.into()), epoch: ProducerEpoch(0), base_sequence: *next };
            *next += records.len() as i32;
            builder = builder.producer(producer);
        }
        let is_transactional = id.is_some_and(|id| id >= 3);
        if is_transactional {
            builder = builder.transactional();
        }
        let mut new = BTreeMap::new();
        for (offset, (key, has_value)) in (end..).zip(records) {
            let value = has_value.then(|| format!("{offset} {}", "x".repeat(60)));
            let record = NewRecord {
                timestamp: offset,
                key: Some(&[*key]),
                value: value.as_deref().map(str::as_bytes),
                headers: &[],
            };
            builder.append(&record).unwrap();
            new.insert(offset, Written { key: *key, value });
        }
        assert_eq!(self.send(&builder.finish(), Origin::Verified(Guard::NOT_NEEDED)), end);
        match id.filter(|_| is_transactional) {
            Some(id) => self.open.entry(id).or_default().extend(new),
            None => self.all.extend(new),
        }
    }

    fn end(&mut self, id: u8, aborts: bool) {
        let producer = Producer { id: ProducerId(id.into()), epoch: ProducerEpoch(0), base_sequence: -1 };
        let kind = if aborts { ControlKind::Abort } else { ControlKind::Commit };
        let marker = BatchBuilder::end_of_transaction(producer, kind, EndTxn { coordinator_epoch: 0 }, NOW.0);
        self.send(&marker, Origin::Marker { strict: false });
        let written = self.open.remove(&id).unwrap_or_default();
        if !aborts {
            self.all.extend(written);
        }
    }

    fn compact(&mut self, keys: u8) {
        let now = self.now;
        flush(self.log()).unwrap();
        if compact(self.log(), limits(keys.into()), now).unwrap().is_none() {
            return;
        }
        let cleaned = self.log().cleaned().unwrap();
        self.check_compacted(cleaned.0);
    }

    /// Asserts that each key occurs at most once below the end of a compaction.
    fn check_compacted(&mut self, cleaned: i64) {
        let found = committed(self.log(), 700);
        let mut keys = BTreeSet::new();
        for (offset, record) in found.range(..cleaned) {
            assert!(keys.insert(record.key), "key {} is there twice, again at {offset}", record.key);
        }
        // The last compacted segment may extend past `cleaned`, and the retention time of its tombstones starts too.
        for (offset, record) in &self.all {
            if record.value.is_none() {
                self.seen.entry(*offset).or_insert(self.now);
            }
        }
    }

    fn check(&mut self) {
        let now = self.now;
        let found = committed(self.log(), 300);
        let view = self.log().view();
        let stable = view.stable(view.end()).0;
        let segments = view.segments();
        for (at, segment) in segments.iter().enumerate() {
            view.prove_aborted(&segments[..=at]).unwrap();
            assert!(!segment.has_rebuilt_aborted(), "the intact transaction index of segment {}", segment.base());
        }
        for (offset, record) in &found {
            assert_eq!(self.all.get(offset), Some(record), "at {offset}: as it was written, and committed");
        }
        let mut newest: BTreeMap<u8, (i64, &Written)> = BTreeMap::new();
        for (offset, record) in self.all.range(..stable) {
            newest.insert(record.key, (*offset, record));
        }
        for (offset, record) in newest.into_values() {
            let may_be_gone =
                record.value.is_none() && self.seen.get(&offset).is_some_and(|seen| now.0 >= seen.0 + RETENTION_MS);
            assert!(may_be_gone || found.contains_key(&offset), "the newest record of a key, {record:?} at {offset}");
            // What is older than a tombstone that is gone must be gone too.
            if !found.contains_key(&offset) {
                assert!(found.values().all(|other| other.key != record.key), "{record:?} at {offset} was deleted");
            }
        }
    }

    fn step(&mut self, step: &Step) {
        match step {
            Step::Append { producer, codec, records } => self.append(*producer, *codec, records),
            Step::End { producer, aborts } => self.end(*producer, *aborts),
            Step::Roll => self.log().roll(NOW).unwrap(),
            Step::Compact { keys, later } => {
                self.now = WallClock(self.now.0 + i64::from(*later));
                self.compact(*keys);
            }
            Step::Reopen => {
                let log = self.log.take().unwrap();
                self.world.close(log);
                self.log = Some(self.world.open());
            }
            Step::Kill => {
                self.log = None;
                self.world.disk.crash(Crash::Process);
                self.world.disk.restart();
                self.log = Some(self.world.open());
            }
        }
        let end = self.log().view().end();
        self.log().watermark_moved(end);
        self.check();
    }
}

fn cases() -> u32 {
    std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(100)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: cases(), max_shrink_iters: 2_000, ..ProptestConfig::default() })]

    #[test]
    fn each_key_keeps_its_newest_committed_record(
        (seed, journal) in (any::<u64>(), any::<bool>()),
        steps in prop::collection::vec(step(), 1..60),
    ) {
        let mut run = Run::new(seed, journal);
        for step in &steps {
            run.step(step);
        }
    }
}

#[test]
fn snapshot_with_a_compacted_transaction_does_not_overrule_the_index() {
    let append = |producer, key| Step::Append { producer, codec: 0, records: vec![(key, true)] };
    let abort = |producer| Step::End { producer, aborts: true };
    // The first segment stays too full to be merged, so the snapshot with the open transaction stays too.
    let filling = Vec::from_iter((20..60).map(|key| append(None, key)));
    let spanning =
        [append(Some(3), 1), Step::Roll, abort(3), append(Some(4), 2), abort(4), append(Some(3), 3), abort(3)];
    let pass = |key| [append(None, key), Step::Roll, Step::Compact { keys: 200, later: 1100 }, Step::Reopen];
    let mut run = Run::new(1, false);
    for step in
        filling.iter().chain(&spanning).chain(&filling).chain((4..8).map(pass).collect::<Vec<_>>().concat().iter())
    {
        run.step(step);
    }
}

#[test]
fn batch_is_decompressed_only_if_the_memory_allows_it() {
    let world = World::new(compacted());
    let mut log = world.create();
    let mut builder = BatchBuilder::new(Offset(0)).compression(Compression::of(Codec::Zstd));
    builder.append(&NewRecord { timestamp: 0, key: Some(b"k"), value: Some(&vec![0; 100_000]), headers: &[] }).unwrap();
    append_all(&mut log, &[builder.finish()]);
    log.roll(NOW).unwrap();
    flush(&mut log).unwrap();
    world.disk.limits().set_memory_bytes(1 << 20);
    let error = compact(&mut log, limits(10), NOW).unwrap_err().to_string();
    assert!(error.starts_with("the batch at offset 0 has more than 65536 bytes"), "{error}");
    world.disk.limits().set_memory_bytes(2 << 20);
    assert_eq!(compact(&mut log, limits(10), NOW).unwrap().unwrap().records_left, 1);
}

#[test]
fn log_that_has_filled_the_disk_is_compacted_with_default_settings() {
    let world = World::new(LogConfig { compact: true, delete: false, ..LogConfig::default() });
    world.disk.set_capacity(6 << 20);
    let mut log = world.create();
    let value = vec![0; 50_000];
    for key in (0..20).cycle().take(130) {
        let mut builder = BatchBuilder::new(Offset(0));
        builder.append(&NewRecord { timestamp: 0, key: Some(&[key]), value: Some(&value), headers: &[] }).unwrap();
        append_all(&mut log, &[builder.finish()]);
    }
    assert!(log.view().log_dir().lacks_room());
    log.pass_expired(log.view().end(), NOW).unwrap();
    flush(&mut log).unwrap();
    assert_eq!(compact(&mut log, limits(100), NOW).unwrap().unwrap().records_left, 20);
    assert!(log.view().log_dir().measure_space().unwrap().usable > 3 << 20);
}
