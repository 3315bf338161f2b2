//! One run: records and transactions, compactions and retention one after the other, and a node that dies in any of them.

use super::model::{Batch, Content, FIRST_TRANSACTIONAL, Found, Model, Record};
use super::server::{DIR, Server, of_disk};
use crate::Totals;
use ottla_host::Disk;
use ottla_log::compact::{Compaction, Group, Plan, Progress};
use ottla_log::{Appended, Guard, LogConfig, Origin, Refusal};
use ottla_sim::disk::Fault;
use ottla_sim::{Crash, Node, Random, Sim};
use ottla_wire::batch::{BatchBuilder, ControlKind, EndTxn, NewRecord, Producer};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const KEYS: u64 = 12;
const PRODUCERS: i64 = 4;
/// Attempts to open a log whose node dies meanwhile.
const OPENINGS_MAX: usize = 50;

struct Story {
    sim: Sim,
    node: Node,
    random: Random,
    config: Arc<LogConfig>,
    /// Whether the machine dies with the process; then only what was synced or journalled is promised.
    loses_power: bool,
    server: Option<Server>,
    model: Model,
    /// A batch that nobody has acknowledged when the node died.
    in_doubt: Option<Batch>,
    has_lost_snapshots: bool,
    values: u32,
    totals: Totals,
}

/// Runs a seed to its end; panics on the first thing that does not hold.
pub(crate) async fn run(sim: Sim) -> Totals {
    let mut random = sim.random("story");
    let loses_power = random.coin();
    let config = LogConfig {
        segment_bytes: 500 + random.below(2000) as u32,
        index_interval_bytes: 100,
        compact: true,
        delete: random.chance(300_000),
        retention_ms: 10_000 + random.below(20_000) as i64,
        min_dirty_ppm: 0,
        delete_retention_ms: 500 + random.below(4000) as i64,
        journal: loses_power && random.coin(),
        ..LogConfig::default()
    };
    let node = sim.node("broker");
    sim.tell(|| format!("{config:?}"));
    let totals = Totals { acknowledgements: 0, failures: 0 };
    let mut story = Story {
        sim,
        node,
        random,
        config: Arc::new(config),
        loses_power,
        server: None,
        model: Model::default(),
        in_doubt: None,
        has_lost_snapshots: false,
        values: 0,
        totals,
    };
    story.open().await;
    for _ in 0..60 + story.random.below(60) {
        if story.random.chance(50_000) {
            let (disk, how) = (story.node.disk(), story.crash_kind());
            disk.crash_at(disk.operations() + story.random.below(60), how);
        }
        let time = Duration::from_millis(story.random.below(400));
        story.sim.sleep(time).await;
        let done = story.step().await;
        if story.node.is_down() {
            story.open().await;
        } else {
            done.expect("only a crash makes a step fail");
        }
    }
    story.node.crash(story.crash_kind());
    story.open().await;
    story.totals
}

impl Story {
    fn crash_kind(&self) -> Crash {
        if self.loses_power { Crash::Power } else { Crash::Process }
    }

    fn server(&mut self) -> &mut Server {
        self.server.as_mut().expect("it is opened after each crash")
    }

    async fn step(&mut self) -> io::Result<()> {
        match self.random.below(20) {
            0..9 => self.write(),
            9..13 => self.end_transaction(),
            13 => self.repeat(),
            14 | 15 => self.server().sync(),
            16 => self.delete_old(),
            17 if self.random.chance(300_000) => {
                self.node.crash(self.crash_kind());
                Ok(())
            }
            _ => self.compact().await,
        }
    }

    /// Writes records of a producer, or of none.
    fn write(&mut self) -> io::Result<()> {
        let producer = self.random.below(PRODUCERS as u64 + 1) as i64;
        let producer = (producer > 0).then_some(producer);
        let mut builder = BatchBuilder::new(Offset(0));
        if let Some(id) = producer {
            builder = builder.producer(of(id, self.model.next_sequence(id)));
            builder = if id >= FIRST_TRANSACTIONAL { builder.transactional() } else { builder };
        }
        let (now, mut records) = (self.sim.wall().0, Vec::new());
        for _ in 0..1 + self.random.below(5) {
            self.values += 1;
            let (key, value) = (self.random.below(KEYS) as u8, self.values);
            let record = Record { key, value: self.random.chance(750_000).then_some(value) };
            let bytes: Vec<u8> = value.to_be_bytes().into_iter().chain([b'.'; 40]).collect();
            let value = record.value.map(|_| bytes.as_slice());
            builder.append(&NewRecord { timestamp: now, key: Some(&[key]), value, headers: &[] }).unwrap();
            records.push(record);
        }
        self.append(producer, Content::Records(records), builder.finish(), Origin::Verified(Guard::NOT_NEEDED))
    }

    fn end_transaction(&mut self) -> io::Result<()> {
        let open: Vec<i64> = self.model.open().into_keys().collect();
        if open.is_empty() {
            return Ok(());
        }
        let (id, committed) = (open[self.random.index(open.len())], self.random.coin());
        let kind = if committed { ControlKind::Commit } else { ControlKind::Abort };
        let end = EndTxn { coordinator_epoch: 0 };
        let marker = BatchBuilder::end_of_transaction(of(id, -1), kind, end, self.sim.wall().0);
        self.append(Some(id), Content::End { committed }, marker, Origin::Marker { strict: false })
    }

    fn append(&mut self, producer: Option<i64>, content: Content, bytes: Vec<u8>, origin: Origin) -> io::Result<()> {
        let batch = Batch { base: self.model.end(), producer, at: self.sim.wall().0, content, bytes };
        self.sim.tell(|| format!("write at {}, producer {producer:?}: {:?}", batch.base, batch.content));
        match self.server().append(&batch.bytes, origin) {
            Appended::Written { base_offset, last_offset, .. } => {
                assert_eq!((base_offset.0, last_offset.0 + 1), (batch.base, batch.end()), "offsets go on");
                self.totals.acknowledgements += 1;
                self.model.batches.push(batch);
                Ok(())
            }
            Appended::Refused(Refusal::Offline | Refusal::DiskFull) => {
                self.totals.failures += 1;
                self.in_doubt = Some(batch);
                Err(io::Error::other("the disk has failed"))
            }
            Appended::Refused(Refusal::OutOfOrderSequence { last: -1, .. })
                if producer.is_some_and(|id| self.may_lack_sequence_of(id)) =>
            {
                self.sim.meet("producer that is known only by its marker");
                Ok(())
            }
            other => panic!("{batch:?} is answered {other:?}"),
        }
    }

    /// A log without snapshots knows only the epoch of a producer of which retention has left only a marker. As in Kafka,
    /// that producer has to begin a new epoch.
    fn may_lack_sequence_of(&mut self, producer: i64) -> bool {
        let start = self.server().log.view().start().0;
        self.has_lost_snapshots && self.model.last_of(producer).is_some_and(|last| last.end() <= start)
    }

    /// Sends the last batch of an idempotent producer again, whose records may have been compacted.
    fn repeat(&mut self) -> io::Result<()> {
        let id = 1 + self.random.below(FIRST_TRANSACTIONAL as u64 - 1) as i64;
        let start = self.server().log.view().start().0;
        // A log that was opened without producer snapshots knows no producer whose batches were all deleted.
        let Some(last) = self.model.last_of(id).filter(|last| last.base >= start).cloned() else { return Ok(()) };
        self.sim.meet("repeated batch");
        match self.server().append(&last.bytes, Origin::Client) {
            Appended::Duplicate { last_offset, .. } => {
                assert_eq!(last_offset.0 + 1, last.end(), "it is the same batch")
            }
            Appended::Refused(Refusal::Offline) => return Err(io::Error::other("the disk has failed")),
            other => panic!("the last batch of producer {id} at {} is sent again: {other:?}", last.base),
        }
        Ok(())
    }

    fn delete_old(&mut self) -> io::Result<()> {
        // What was compacted away before says nothing about the age of a segment.
        let found = self.check()?;
        let start = self.server().log.view().start().0;
        let deleted = self.server().delete_old();
        if self.node.disk().is_down() {
            self.sim.meet("crash in retention");
        }
        let (new, now) = (self.server().log.view().start().0, self.sim.wall().0);
        let is_gone =
            |batch: &&Batch| found.all.range(start..new).any(|(at, _)| (batch.base..batch.end()).contains(at));
        let gone = self.model.batches.iter().filter(is_gone);
        for batch in gone {
            self.sim.meet("old segments deleted");
            assert!(self.config.delete && now - batch.at > self.config.retention_ms, "{batch:?} was deleted at {now}");
        }
        deleted
    }

    async fn compact(&mut self) -> io::Result<()> {
        self.server().sync()?;
        let Some(plan) = self.server().plan()? else { return Ok(()) };
        if !self.model.open().is_empty() {
            self.sim.meet("compaction with an open transaction");
        }
        let is_full = self.random.chance(50_000);
        if is_full {
            self.node.disk().fail_next(Fault::NoSpace, ".cleaned", 1);
        }
        let result = self.compact_as_planned(plan).await;
        if self.node.is_down() {
            self.sim.meet("crash in compaction");
        } else if is_full && result.is_err() {
            self.sim.meet("full disk in compaction");
            self.check()?;
            return Ok(());
        }
        result
    }

    async fn compact_as_planned(&mut self, plan: Plan) -> io::Result<()> {
        let (now, keys) = (self.sim.wall().0, 8 + self.random.index(30));
        self.sim.tell(|| format!("compaction with room for {keys} keys: {plan:?}"));
        let mut work = self.server().begin_compaction(plan, keys);
        self.model.compaction_begins(plan.first_uncleanable.0, now);
        let cleaned = loop {
            match work.step().map_err(of_disk) {
                Ok(Progress::Working) => {}
                Ok(Progress::Ready(group)) => self.swap(group).await?,
                Ok(Progress::Done(cleaned)) => break cleaned,
                Err(error) => return self.give_up(work, error),
            }
            if self.random.chance(100_000) {
                self.write()?;
            }
        };
        self.server().compacted(cleaned)?;
        let found = self.check()?;
        self.model.compaction_ends(cleaned.0, now, self.config.delete_retention_ms, &found);
        Ok(())
    }

    fn give_up(&mut self, work: Compaction, error: io::Error) -> io::Result<()> {
        work.give_up()?;
        Err(error)
    }

    async fn swap(&mut self, mut group: Group) -> io::Result<()> {
        assert!(self.server().log.announce(&mut group), "nobody else changes the segments");
        while !group.is_announced() {
            self.sim.sleep(Duration::from_millis(1)).await;
            if self.node.is_down() {
                return Err(io::Error::other("the node has died"));
            }
        }
        self.server().swap(&group)
    }

    /// Reads the log and compares it with the model.
    fn check(&mut self) -> io::Result<Found> {
        let mut random = self.sim.random(&format!("slices at {:?}", self.sim.now()));
        let server = self.server.as_ref().expect("it is opened after each crash");
        let (found, start) = (server.read(|| random.below(1500) as u32)?, server.log.view().start().0);
        self.model.check(&found, start, self.sim.wall().0, self.config.delete_retention_ms);
        Ok(found)
    }

    /// Opens the log, through crashes while it recovers, and compares what is there with what must be.
    async fn open(&mut self) {
        let promised = self.promised();
        for _ in 0..OPENINGS_MAX {
            self.node.restart();
            self.lose_snapshots();
            if self.random.chance(200_000) {
                let (disk, how) = (self.node.disk(), self.crash_kind());
                disk.crash_at(disk.operations() + self.random.below(40), how);
            }
            let opened = Server::open(&self.node.host(), &self.config);
            if self.node.is_down() {
                self.sim.meet("crash in recovery");
                continue;
            }
            self.server = Some(opened.expect("the log opens on a disk that works"));
            match self.compare(promised) {
                Ok(()) => return,
                Err(error) => assert!(self.node.is_down(), "{error}"),
            }
        }
        panic!("the log did not open in {OPENINGS_MAX} attempts");
    }

    /// Offset up to which the log must have survived.
    fn promised(&mut self) -> i64 {
        let Some(server) = self.server.take() else { return 0 };
        match (self.loses_power, self.config.journal) {
            (false, _) => self.model.end(),
            (true, true) => server.log.view().journalled_end().0,
            (true, false) => server.log.recovery_point().0,
        }
    }

    /// A log without producer snapshots has to know its producers from its batches, as a new replica of it does.
    fn lose_snapshots(&mut self) {
        if !self.random.chance(300_000) {
            return;
        }
        let disk = self.node.disk();
        for entry in disk.list(Path::new(DIR)).unwrap_or_default() {
            if entry.name.ends_with(".snapshot") {
                self.sim.meet("start without producer snapshots");
                self.has_lost_snapshots = true;
                self.sim.tell(|| format!("without {}", entry.name));
                disk.remove_file(&Path::new(DIR).join(entry.name)).expect("the disk works");
            }
        }
    }

    fn compare(&mut self, promised: i64) -> io::Result<()> {
        let end = self.server().log.view().end().0;
        self.sim.tell(|| format!("opened with the end {end} of {}", self.model.end()));
        if let Some(batch) = self.in_doubt.take().filter(|batch| batch.end() == end) {
            self.model.batches.push(batch);
        }
        assert!((promised..=self.model.end()).contains(&end), "the log ends at {end}, {promised} was promised");
        self.model.truncate(end);
        // Retention may delete the first records of an open transaction. It goes on with the first one that is left.
        let start = self.server().log.view().start().0;
        let open = self.server().log.producers().filter_map(|one| Some((one.producer_id.0, one.open_transaction?.0)));
        let open: BTreeMap<i64, i64> = open.collect();
        let expected = self.model.open();
        assert!(open.keys().eq(expected.keys()), "transactions stay open: {open:?}, not {expected:?}");
        let is_same = |(producer, first): (&i64, &i64)| *first < start || open[producer] == *first;
        assert!(expected.iter().all(is_same), "transactions begin where they began: {open:?}, not {expected:?}");
        self.check().map(drop)
    }
}

fn of(id: i64, base_sequence: i32) -> Producer {
    Producer { id: ProducerId(id), epoch: ProducerEpoch(0), base_sequence }
}
