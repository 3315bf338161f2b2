//! One thread of an application: a member of the group that runs whole tasks.

mod again;
mod between;
mod joining;
mod matching;
mod memory;
mod opening;
mod pace;
mod stopping;
mod watermarks;

use super::engine::{Common, Engine, Turn, saved_time};
use super::error::StreamsError;
use super::group::Hosts;
use super::outage::Outage;
use super::port::ThreadReport;
use super::query::Queries;
use super::running::Control;
use super::settings::{Clients, Given, Options, Role};
use super::state::{Globals, Moves, Upkeep};
use super::time::{ArrivedRecord, TimeProbe, TimeReport};
use super::topics::TaskId;
use super::writer::{Ending, Ends, Writer};
use crate::chain::{Fault, STAMP_HEADER, StampHeader};
use crate::stores::{MemoryBudget, StateDir};
use crate::{Header, RawRecord};
use again::Panics;
use bytes::Bytes;
use matching::Matching;
use memory::WorkerMemory;
use ottla_client::admin::Admin;
use ottla_client::{Batch, Closing, Consumer, Event, Held, Partitions, TopicPartition};
use ottla_host::{CollectTree, Host, Monotonic};
use pace::{CommitTimes, Portion, Slice};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
pub(super) use stopping::stop_all;

/// Longest time until a worker looks whether it has to stop.
pub(super) const TICK: Duration = Duration::from_millis(100);
/// Records of a task that are processed one after the other, before it is the turn of the next task.
const RUN_RECORDS: usize = 100;
/// Most runs between two looks at clocks and the group.
const RUNS_MAX: usize = 10;
/// Records that tasks may have produced before they are handed to the producer.
const PRODUCED_MAX: usize = 500;
/// A worker takes further records that have arrived, until they need so much memory.
const RECEIVED_BYTES_MAX: usize = 128 << 10;
/// Time until tasks begin again after an abort, for each abort in a row.
const PAUSE: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// What workers have in common.
pub(super) struct Shared {
    pub(super) control: Control,
    pub(super) clients: Clients,
    pub(super) host: Host,
    pub(super) common: Arc<Common>,
    pub(super) options: Options,
    pub(super) given: Given,
    /// None if no store is on disk.
    pub(super) state: Option<Arc<StateDir>>,
    pub(super) budget: Arc<MemoryBudget>,
    pub(super) queries: Arc<Queries>,
    pub(super) hosts: Arc<Hosts>,
    pub(super) moves: Arc<Moves>,
    /// Records of changelogs that were read since the start.
    pub(super) restored: AtomicU64,
    /// Offsets of inputs that were deleted before they were read.
    pub(super) unread: AtomicU64,
    /// What each worker has shown last, by its number.
    pub(super) reports: Mutex<BTreeMap<usize, ThreadReport>>,
    pub(super) time_reports: Mutex<BTreeMap<usize, TimeReport>>,
    /// Name that no other process has.
    pub(super) process: String,
    pub(super) stop: AtomicBool,
    /// Whether the workers leave the group when they stop, if that was chosen.
    pub(super) closing: OnceLock<Closing>,
}

impl Shared {
    /// [`Hosting::is_frugal`](crate::Hosting::is_frugal).
    fn is_frugal(&self) -> bool {
        self.common.time.as_ref().is_some_and(|rules| rules.hosting.is_frugal)
    }

    pub(super) fn admin(&self) -> Admin {
        self.clients.of(Role::Admin).admin()
    }
}

/// A running worker.
struct Worker {
    report_at: Monotonic,
    commits: u64,
    number: usize,
    shared: Arc<Shared>,
    engine: Engine,
    consumer: Consumer,
    writer: Writer,
    /// Where the changelogs end that this worker has written since the last commit.
    ends: Ends,
    globals: Globals,
    /// Partitions of this member, as far as it has learned of them.
    assigned: Partitions,
    /// Up to when members of another kind may keep this one out of the group.
    others_until: Option<Monotonic>,
    /// When tasks are opened that this member has but does not run. None if it runs all.
    open_at: Option<Monotonic>,
    /// First records of partitions without a committed position, which a task that begins again needs too.
    first: BTreeMap<TopicPartition, i64>,
    /// The offsets that an operator had set when their tasks opened. They may lie before the start of a log.
    resets: BTreeMap<TopicPartition, i64>,
    /// Partitions of which too many records wait.
    paused: Partitions,
    commit_times: CommitTimes,
    /// When the group is asked to look again at tasks that wait for their state. None if there are none.
    probe_at: Option<Monotonic>,
    upkeep: Upkeep,
    matching: Matching,
    is_answering: bool,
    /// Commits in a row that have made void what was done.
    voids: u32,
    panics: Panics,
    slice: Slice,
    portion: Portion,
    memory: WorkerMemory,
    outage: Outage,
    /// None with Kafka Streams' notion of time.
    time_probe: Option<TimeProbe>,
    start_followers: FollowerStart,
}

/// Starts the threads that have changelogs to follow.
type FollowerStart = Box<dyn Fn() -> Result<(), StreamsError>>;

/// Runs tasks until the application stops. `number` tells the workers of a process apart.
pub(super) async fn work(
    shared: Arc<Shared>,
    number: usize,
    start_followers: FollowerStart,
) -> Result<(), StreamsError> {
    let Shared { common, options, .. } = &*shared;
    let mut engine = Engine::new(common.clone(), shared.state.clone(), shared.queries.shelves.clone());
    engine.set_clock(shared.host.clock.wall().0);
    let Some(started) = shared.unless_ended(number, Box::pin(start(&shared, &engine, number))).await else {
        return Ok(());
    };
    let (globals, writer) = started?;
    let matching = Matching::new(&shared);
    let consumer = joining::join(&shared, number).await?;
    let commit_times = CommitTimes::after(shared.host.clock.monotonic(), options);
    let (assigned, paused, first) = (Partitions::new(), Partitions::new(), BTreeMap::new());
    let upkeep = Upkeep::new(shared.host.clock.monotonic());
    let time_probe = common.time.as_ref().map(|it| TimeProbe::start(shared.clients.of(Role::Admin), it, saved_time));
    let mut worker = Worker {
        report_at: Monotonic::default(),
        slice: Slice::default(),
        portion: Portion::new(options.stall_max),
        outage: Outage::new(&shared.host, options.task_timeout),
        memory: WorkerMemory::new(&shared),
        commits: 0,
        number,
        shared,
        engine,
        consumer,
        writer,
        ends: Ends::default(),
        globals,
        assigned,
        others_until: None,
        open_at: None,
        first,
        resets: BTreeMap::new(),
        paused,
        commit_times,
        probe_at: None,
        upkeep,
        matching,
        is_answering: false,
        voids: 0,
        panics: Panics::default(),
        time_probe,
        start_followers,
    };
    let ended = worker.run_watched().await;
    worker.inbox().close();
    worker.shared.time_reports.lock().entry(number).and_modify(|report| report.waits_for = None);
    if ended.is_err() {
        // Others would wait for the end of the transaction. If that fails too, the first reason is the one to report.
        drop(worker.writer.abort().await);
    }
    // Another worker of this process may get the tasks.
    worker.forget(&worker.assigned.clone());
    ended?;
    // The tasks of one worker less go to the others at once.
    let is_less = !worker.shared.stop.load(Ordering::Acquire);
    let closing = if is_less { Some(Closing::Leave) } else { worker.shared.closing.get().copied() };
    worker.consumer.at_close(closing.unwrap_or_default());
    Ok(worker.consumer.close().await?)
}

/// Loads the global tables and starts the producer. No task exists yet, so it waits for brokers without end.
async fn start(shared: &Shared, engine: &Engine, number: usize) -> Result<(Globals, Writer), StreamsError> {
    let mut outage = Outage::new(&shared.host, Duration::MAX);
    let globals = outage.retry(async || Globals::load(shared, engine).await).await?;
    Ok((globals, outage.retry(async || Writer::start(shared, number).await).await?))
}

impl Worker {
    async fn run(&mut self) -> Result<(), StreamsError> {
        while !self.shared.ends(self.number) {
            self.engine.set_clock(self.shared.host.clock.wall().0);
            self.open().await?;
            (self.start_followers)()?;
            let is_busy = self.process().await?;
            let now = self.shared.host.clock.monotonic();
            let is_full = self.must_free_memory() || self.portion.room() == 0;
            if self.is_commit_due(now, is_busy) || is_full || self.engine.asks_for_commit() || self.writer.has_failed()
            {
                self.commit_in_time(now).await?;
            }
            self.report(now);
            self.probe(now);
            self.follow_topics().await?;
            if self.number == 0 {
                self.upkeep.clean(&self.shared)?;
            }
            self.answer();
            self.hold_input(is_busy);
            // A position also passes deleted records. The next event reports that loss, so no commit may come in between.
            self.engine.pass(&|place| Some(self.consumer.position(place)?.offset));
            self.receive(if is_busy || is_full { Duration::ZERO } else { self.patience() }).await?;
            self.globals.follow(&self.engine).await?;
        }
        self.commit().await?;
        Ok(())
    }

    /// Waits up to `patience` for an event, a question or a probe. It takes the partitions of a small response together.
    async fn receive(&mut self, mut patience: Duration) -> Result<(), StreamsError> {
        let shared = self.shared.clone();
        let mut bytes = 0;
        for _ in 0..=self.assigned.len() {
            let event = tokio::select! {
                biased;
                event = self.consumer.next_event() => event,
                () = std::future::ready(()), if patience.is_zero() => Ok(None),
                () = shared.queries.inboxes[self.number].rung() => Ok(None),
                Some(()) = async { self.time_probe.as_mut()?.ended().await; Some(()) } => Ok(None),
                () = async { shared.host.sleep(patience).await } => Ok(None),
            };
            self.check_unread()?;
            match event {
                Ok(Some(Event::Records(held))) => bytes += self.take_records(held)?,
                Ok(Some(event)) => return self.handle(event).await,
                Ok(None) => break,
                Err(error) => return self.wait_for_others(error).await,
            }
            if bytes >= RECEIVED_BYTES_MAX {
                break;
            }
            patience = Duration::ZERO;
        }
        Ok(())
    }

    /// Queues records for their task, and returns the memory that they take.
    fn take_records(&mut self, held: Held) -> Result<usize, StreamsError> {
        let place = held.place().clone();
        if let Some(first) = held.records().next() {
            self.check_received(&place, first.offset)?;
            self.first.entry(place.clone()).or_insert(first.offset);
        }
        self.note_activity();
        self.engine.set_clock(self.shared.host.clock.wall().0);
        let mut bytes = 0;
        let records = arrived(&held, self.shared.common.time.as_ref().map(|_| STAMP_HEADER));
        let records = records.inspect(|arrived| bytes += memory::weight(arrived));
        self.engine.push((&place.topic, place.partition), records).map_err(stopped)?;
        self.memory.note_arrived(&place, held.len(), bytes);
        held.done();
        if self.engine.waiting(&place) >= self.shared.options.buffered {
            self.consumer.pause(&[place.clone()].into());
            self.paused.insert(place);
        }
        Ok(bytes)
    }

    /// Processes waiting records for one time slice. Returns whether tasks may have more to do at once.
    async fn process(&mut self) -> Result<bool, StreamsError> {
        self.portion.begin_run(self.shared.host.clock.monotonic());
        if self.shared.control.is_paused() {
            return Ok(false);
        }
        self.follow_watermarks();
        self.engine.punctuate().map_err(stopped)?;
        self.close_idle()?;
        self.slice.begin(&self.shared.host);
        let room = self.portion.room();
        let mut is_busy = false;
        for _ in 0..RUNS_MAX {
            let (consumer, engine) = (&self.consumer, &mut self.engine);
            // Of a partition about which nothing is known yet, there may be more.
            let has_more = |topic: &str, partition: i32| {
                consumer.lag(&TopicPartition::new(topic, partition)).is_none_or(|lag| lag > 0)
            };
            let (records, is_over) = (RUN_RECORDS.min(self.portion.room()), || self.slice.is_over(&self.shared.host));
            let done = engine.run(Turn { records, has_more: &has_more, is_over: &is_over }).map_err(stopped)?;
            self.portion.add(done);
            is_busy = done > 0;
            if !is_busy
                || self.slice.is_over(&self.shared.host)
                || engine.produced() >= PRODUCED_MAX && !self.write().await?
            {
                break;
            }
        }
        if self.portion.room() < room {
            self.note_activity();
        }
        self.write().await?;
        let has_room = |place: &&TopicPartition| self.engine.waiting(place) < self.shared.options.buffered;
        let resumed: Partitions = self.paused.iter().filter(has_room).cloned().collect_tree();
        if !resumed.is_empty() {
            self.paused.retain(|place| !resumed.contains(place));
            self.consumer.resume(&resumed);
        }
        Ok(is_busy)
    }

    /// Hands what tasks have produced to the producer. Returns false if they have to begin again, because rows on disk could not be
    /// read: nothing that was computed from such rows may be written.
    async fn write(&mut self) -> Result<bool, StreamsError> {
        self.spill()?;
        if let Some(reason) = self.engine.damage()? {
            tracing::warn!(
                reason,
                "state on disk cannot be read: it is dropped and restored, and its tasks begin at the last commit"
            );
            self.writer.abort().await?;
            self.begin_again();
            return Ok(false);
        }
        let produced = self.engine.take();
        self.writer.write(&produced, &mut self.ends).await?;
        self.memory.note_produced(&produced);
        self.engine.reuse(produced);
        Ok(true)
    }

    async fn handle(&mut self, event: Event) -> Result<(), StreamsError> {
        match event {
            Event::Records(held) => _ = self.take_records(held)?,
            Event::Assigned(partitions) => {
                self.assigned.extend(partitions);
                self.open_at.get_or_insert(self.shared.host.clock.monotonic());
            }
            Event::Revoked(revocation) => {
                // The partitions go with this event, also if the last commit fails.
                let committed = self.commit().await;
                self.forget(revocation.partitions());
                committed?;
            }
            Event::Lost(partitions) => {
                // What the lost tasks have written must not be committed with the work of others.
                self.forget(&partitions);
                if self.writer.abort().await? == Ending::Void {
                    self.begin_again();
                }
            }
        }
        Ok(())
    }

    fn tasks(&self, partitions: &Partitions) -> BTreeSet<TaskId> {
        let shape = &self.shared.common.shape;
        partitions.iter().filter_map(|place| shape.task_of(&place.topic, place.partition)).collect_tree()
    }

    /// Ends the tasks of partitions that are not this member's any more.
    fn forget(&mut self, partitions: &Partitions) {
        for task in self.tasks(partitions) {
            self.engine.close(task);
            self.shared.moves.end(task);
        }
        self.assigned.retain(|place| !partitions.contains(place));
        self.paused.retain(|place| !partitions.contains(place));
        self.first.retain(|place, _| !partitions.contains(place));
    }

    /// Drops what all tasks have in memory. They are opened again after a pause.
    fn begin_again(&mut self) {
        self.stop_answering();
        self.engine.close_all();
        self.ends = Ends::default();
        self.voids = self.voids.saturating_add(1);
        let pause = PAUSE.saturating_mul(self.voids).min(PAUSE_MAX);
        self.open_at = Some(self.shared.host.clock.monotonic() + pause);
    }

    async fn commit(&mut self) -> Result<Ending, StreamsError> {
        self.engine.flush().map_err(stopped)?;
        self.portion.end(self.shared.host.clock.monotonic());
        if !self.write().await? {
            return Ok(Ending::Void);
        }
        let (engine, shape) = (&self.engine, &self.shared.common.shape);
        let is_run =
            |place: &TopicPartition| shape.task_of(&place.topic, place.partition).is_some_and(|task| engine.runs(task));
        let ending = self.writer.commit(&self.consumer, &mut self.ends, |all| engine.offsets(all), is_run).await?;
        match ending {
            Ending::Done => {
                self.commits += 1;
                self.settle()?;
                self.note_progress();
                self.engine.committed();
                self.upkeep.purge(&self.shared, &self.engine);
            }
            Ending::Moved => {}
            Ending::Void => self.begin_again(),
        }
        Ok(ending)
    }
}

/// Returns records that can be kept for a while. Their keys and values share the memory of the batch.
pub(super) fn raw(batch: &Batch) -> impl Iterator<Item = RawRecord> {
    arrived(batch, None).map(|arrived| arrived.record)
}

/// Like `raw`, and takes the stamps out of the headers with the name `stamp_header`.
fn arrived(batch: &Batch, stamp_header: Option<&'static str>) -> impl Iterator<Item = ArrivedRecord> {
    let topic: Arc<str> = batch.topic().into();
    let mut records = batch.records();
    std::iter::from_fn(move || {
        let record = records.next()?;
        let memory = records.memory();
        let shared = |bytes: &[u8]| memory.map_or_else(|| Bytes::copy_from_slice(bytes), |all| all.slice_ref(bytes));
        let header = |header: ottla_wire::batch::Header<'_>| Header {
            name: String::from_utf8_lossy(header.key).into_owned(),
            // Caches keep headers for long, and all of the memory would stay with them.
            value: header.value.map(Bytes::copy_from_slice),
        };
        let mut stamp = None;
        let is_own = |header: &ottla_wire::batch::Header<'_>| {
            let is_stamp = stamp_header.is_some_and(|name| header.key == name.as_bytes());
            stamp = header.value.filter(|_| is_stamp).and_then(StampHeader::read).or(stamp);
            !is_stamp
        };
        let headers = match record.headers.is_empty() {
            true => Default::default(),
            false => record.headers.iter().filter(is_own).map(header).collect(),
        };
        let record = RawRecord {
            topic: topic.clone(),
            partition: record.partition,
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key.map(shared),
            value: record.value.map(shared),
            headers,
        };
        Some(ArrivedRecord { record, header: stamp })
    })
}

pub(super) fn stopped(fault: Fault) -> StreamsError {
    match fault {
        Fault::Again(error) => StreamsError::Unfinished(error),
        Fault::Open(_) | Fault::Stop(_) => StreamsError::Process(fault.into_error()),
    }
}
