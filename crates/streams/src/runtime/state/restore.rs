//! Fills stores from their changelogs, and global tables from their topics.

use super::lineage::{identities, mismatch};
use super::listener::{Reported, Restore, RestoreListener, RestoreStage};
use crate::runtime::StreamsError;
use crate::runtime::engine::{Engine, Restoring};
use crate::runtime::settings::Role;
use crate::runtime::worker::{Shared, raw};
use crate::stores::{Changelog, EpochReach, MemoryPool, Place, StateDir, Store};
use ottla_client::admin::LogOffsets;
use ottla_client::{
    At, Batch, Client, Committed, ConsumeError, Consumer, ConsumerBuilder, Event, Held, Partitions, Record,
    RequestError, Route, Start, TopicPartition,
};
use ottla_host::CollectTree;
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Time after which a reader without records looks whether it has reached the end.
const PATIENCE: Duration = Duration::from_millis(50);
/// A broker answers a fetch at the end of a log after this time.
const FETCH_WAIT_MS: u64 = 20;

/// Returns the settings of a reader of changelogs or global tables.
fn reader(shared: &Shared, role: Role) -> ConsumerBuilder {
    let reader = shared.clients.of(role).reader();
    match shared.given.of_client(role, "fetch.max.wait.ms") {
        Some(_) => reader,
        None => reader.set("fetch.max.wait.ms", FETCH_WAIT_MS),
    }
}

/// Starts a reader of changelogs. It fails if a log has lost its offset, because rows that are built from changes must not miss one.
pub(super) async fn changelog_reader(shared: &Shared) -> Result<Consumer, StreamsError> {
    let reader = reader(shared, Role::Restore).set("isolation.level", "read_committed");
    Ok(reader.set("auto.offset.reset", "none").start().await?)
}

/// Starts a reader at the beginning of the partitions of global tables.
async fn global_reader(shared: &Shared, places: &Partitions) -> Result<Consumer, StreamsError> {
    let mut settings = reader(shared, Role::Global).start_at(Start::Earliest);
    if shared.options.is_exactly_once {
        settings = settings.set("isolation.level", "read_committed");
    }
    let mut reader = settings.start().await?;
    reader.assign(places, Start::Earliest);
    Ok(reader)
}

/// Returns the first offsets of partitions, or their ends. The leader says an end only when it knows what its predecessor has
/// acknowledged. Records of open transactions are before it, so that a reader of `read_committed` that has reached it has waited for them.
pub(in crate::runtime) async fn offsets(
    client: &Client,
    wanted: LogOffsets,
) -> Result<BTreeMap<TopicPartition, i64>, RequestError> {
    let found = client.admin().describe(wanted).await?;
    found.into_iter().map(|(place, found)| Ok((place, found?.map_or(0, |found| found.offset)))).collect()
}

/// A store that is being filled.
pub(in crate::runtime) struct Open {
    pub(in crate::runtime) store: Rc<Store>,
    log: Changelog,
    /// Offset of the next record that the store lacks.
    pub(in crate::runtime) next: i64,
    /// Records that were taken in.
    pub(super) records: u64,
    reported: Option<Reported>,
}

impl Open {
    /// Returns the offset up to which the store is restored.
    pub(super) fn goal(&self) -> i64 {
        self.log.goal
    }

    /// Has the store go on to a later goal. Returns whether it is later.
    pub(super) fn extend(&mut self, goal: i64) -> bool {
        let is_later = goal > self.log.goal;
        self.log.goal = goal.max(self.log.goal);
        is_later
    }

    /// Whether the store is filled from a changelog whose first records were deleted.
    pub(in crate::runtime) fn lacks_start(&self) -> bool {
        self.next == self.log.start && self.log.start > 0
    }

    /// Returns how many offsets are left to the goal.
    pub(in crate::runtime) fn lag(&self) -> i64 {
        self.log.goal.saturating_sub(self.next).max(0)
    }

    /// Takes in records before an offset.
    pub(super) fn take(&mut self, held: &Held, until: i64) {
        for record in held.records().take_while(|record| record.offset < until) {
            self.store.restore(record.key, record.value, record.timestamp);
            self.next = record.offset + 1;
            self.store.note_reach(EpochReach::of(record.leader_epoch, self.next));
            self.records += 1;
        }
        self.report(RestoreStage::Batch, self.next);
    }

    /// Reports this restore from now on, if the store lacks records.
    pub(super) fn report_to(&mut self, listener: Option<&RestoreListener>, changelog: &TopicPartition) {
        let Some(listener) = listener.filter(|_| self.lag() > 0) else { return };
        let (stage, store, changelog) = (RestoreStage::Started, self.store.spec.name.clone(), changelog.clone());
        let restore = Restore { stage, store, changelog, position: self.next, end: self.goal(), records: 0 };
        self.reported.insert(Reported { listener: listener.clone(), restore }).report(stage);
    }

    pub(super) fn report_end(&mut self) {
        self.report(RestoreStage::Ended, self.next.max(self.goal()));
    }

    fn report(&mut self, stage: RestoreStage, position: i64) {
        if let Some(reported) = &mut self.reported {
            (reported.restore.position, reported.restore.records) = (position, self.records);
            reported.report(stage);
        }
    }

    /// Whether a reader, all of whose records were taken in, has reached the goal.
    pub(super) fn is_complete(&self, reader: &Consumer, place: &TopicPartition) -> bool {
        self.next >= self.log.goal || reader.position(place).is_some_and(|position| position.offset >= self.log.goal)
    }
}

/// Fills the stores of tasks before they run.
pub(in crate::runtime) struct Restorer<'a> {
    shared: &'a Shared,
    state: Option<&'a StateDir>,
    now_ms: i64,
}

impl<'a> Restorer<'a> {
    pub(in crate::runtime) fn new(shared: &'a Shared) -> Restorer<'a> {
        Restorer { shared, state: shared.state.as_deref(), now_ms: shared.host.clock.wall().0 }
    }

    /// Finds out what stores lack. Those on disk lack only the end of their changelogs, unless something is wrong with them. A topic
    /// that is both input and changelog is read up to its committed offset, because the task reads on from there.
    pub(in crate::runtime) async fn find(
        &self,
        stores: Vec<Restoring>,
        committed: &BTreeMap<TopicPartition, Committed>,
    ) -> Result<BTreeMap<TopicPartition, Open>, StreamsError> {
        let places: Partitions = stores.iter().map(|restoring| restoring.changelog.clone()).collect_tree();
        if places.is_empty() {
            return Ok(BTreeMap::new());
        }
        let admin = self.shared.clients.of(Role::Admin);
        let starts = offsets(admin, LogOffsets::of(places.clone(), At::Earliest)).await?;
        let ends = self.ends(&places).await?;
        let identities = identities(admin, &places).await?;
        let mut open = BTreeMap::new();
        for Restoring { store, changelog } in stores {
            let (start, end) = (starts.get(&changelog).copied(), ends.get(&changelog).copied());
            let goal =
                if store.spec.source.is_some() { committed.get(&changelog).map(|found| found.offset) } else { end };
            let identity = identities.get(&changelog.topic).copied().unwrap_or_default();
            let (start, goal) = (start.unwrap_or_default(), goal.unwrap_or_default());
            let log = Changelog { identity, start, goal, now_ms: self.now_ms };
            let next = self.begin(&store, &changelog, &log).await?;
            open.insert(changelog, Open { store, log, next, records: 0, reported: None });
        }
        Ok(open)
    }

    /// Returns the ends of changelogs. That of a deposed leader would leave committed rows out. The client checks the
    /// leaders that the group's coordinator names: it has just stored the assignment, which a broker that is cut off cannot do.
    async fn ends(&self, places: &Partitions) -> Result<BTreeMap<TopicPartition, i64>, RequestError> {
        let clients = &self.shared.clients;
        let wanted = LogOffsets::of(places.clone(), At::Latest).checked();
        let coordinator = Route::Group(self.shared.common.application.clone());
        match offsets(clients.of(Role::Consumer), wanted.clone().leaders_from(coordinator)).await {
            // The group's consumer may have a login of its own, which needs no right on changelogs.
            Err(error) if error.code() == Some(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => {
                offsets(clients.of(Role::Admin), wanted).await
            }
            ends => ends,
        }
    }

    /// Returns the offset at which a store goes on. Rows that do not fit the changelog are deleted.
    async fn begin(&self, store: &Store, changelog: &TopicPartition, log: &Changelog) -> Result<i64, StreamsError> {
        let place = Place { store: &store.spec.name, partition: changelog.partition };
        let state = self.state.filter(|_| !store.spec.in_memory);
        let known = state.and_then(|state| state.checkpoint(place));
        let mut doubt = known.and_then(|known| known.doubt(store.spec.kind, log));
        if let (None, Some(known)) = (doubt, known) {
            let contradicts = |record: &Record<'_>| {
                record.key.is_some_and(|key| store.contradicts(key, record.value, record.timestamp))
            };
            // The records of a source are not the rows of its store.
            let contradicts = store.spec.source.is_none().then_some(contradicts);
            doubt = mismatch(self.shared.clients.of(Role::Restore), changelog, log, known.reach, contradicts).await?;
        }
        if let Some(reason) = doubt {
            tracing::warn!(
                store = place.store,
                partition = place.partition,
                reason,
                "the state on disk is dropped and restored"
            );
        }
        let trusted = known.filter(|_| doubt.is_none());
        store.begin_restore(log.identity, trusted.as_ref());
        if let (Some(state), None) = (state, trusted) {
            state.clear(place)?;
        }
        Ok(trusted.map_or(log.start, |known| known.offset))
    }

    /// Reads changelogs up to their goals. The member that has the tasks counts as alive meanwhile.
    pub(in crate::runtime) async fn read(
        &self,
        mut open: BTreeMap<TopicPartition, Open>,
        consumer: &Consumer,
    ) -> Result<(), StreamsError> {
        open.retain(|_, store| store.lag() > 0);
        if open.is_empty() {
            return Ok(());
        }
        let mut reader = changelog_reader(self.shared).await?;
        for (place, open) in &mut open {
            reader.assign(&[place.clone()].into(), Start::Offset(open.next));
            open.report_to(self.shared.control.restores.as_ref(), place);
        }
        let mut records = 0u64;
        let fetched = self.shared.budget.share(MemoryPool::Fetched);
        while !open.is_empty() {
            reader.limit_memory(fetched.equal_part());
            let event = reader.next_event_within(PATIENCE).await;
            if let Err(ConsumeError::OutOfRange { place, .. }) = &event
                && let Some(open) = open.get(place)
            {
                self.discard(place, &open.store)?;
            }
            if let Some(Event::Records(held)) = event? {
                if let Some(open) = open.get_mut(held.place()) {
                    open.take(&held, open.goal());
                    self.settle(held.place(), &open.store, open.next)?;
                }
                held.done();
            }
            let done: Vec<_> = open.extract_if(.., |place, open| open.is_complete(&reader, place)).collect();
            for (place, mut open) in done {
                self.shared.restored.fetch_add(open.records, Ordering::Relaxed);
                self.settle(&place, &open.store, open.goal())?;
                open.report_end();
                records += open.records;
            }
            consumer.progress();
        }
        tracing::info!(records, "state is restored from the changelog topics");
        Ok(reader.close().await?)
    }

    /// Deletes the rows of a store whose changelog does not continue them. Their offset alone would fit a log that has grown again.
    pub(super) fn discard(&self, changelog: &TopicPartition, store: &Store) -> Result<(), StreamsError> {
        tracing::warn!(%changelog, "state is restored anew, because the changelog topic has lost records");
        let place = Place { store: &store.spec.name, partition: changelog.partition };
        Ok(self.state.filter(|_| !store.spec.in_memory).map_or(Ok(()), |state| state.clear(place))?)
    }

    /// Makes restored rows committed ones, as they are those of the changelog before an offset.
    pub(in crate::runtime) fn settle(
        &self,
        changelog: &TopicPartition,
        store: &Store,
        offset: i64,
    ) -> Result<(), StreamsError> {
        let place = Place { store: &store.spec.name, partition: changelog.partition };
        let Some(state) = self.state.filter(|_| !store.spec.in_memory) else {
            store.settle();
            return Ok(());
        };
        let checkpoint = store.checkpoint(offset, self.now_ms);
        Ok(store.keep(state, place, checkpoint, self.shared.host.clock.monotonic())?)
    }
}

/// The reader of all global tables, if there are any.
pub(in crate::runtime) struct Globals(Option<Consumer>);

impl Globals {
    /// Reads the topics of global tables up to their ends.
    pub(in crate::runtime) async fn load(shared: &Shared, engine: &Engine) -> Result<Globals, StreamsError> {
        let open = engine.global_inputs();
        if open.is_empty() {
            return Ok(Globals(None));
        }
        let mut reader = global_reader(shared, &open).await?;
        reader.read_to_end(|batch| learn(engine, batch)).await?;
        Ok(Globals(Some(reader)))
    }

    /// Takes in what is new.
    pub(in crate::runtime) async fn follow(&mut self, engine: &Engine) -> Result<(), StreamsError> {
        let Some(reader) = &mut self.0 else { return Ok(()) };
        while let Some(event) = reader.next_event_within(Duration::ZERO).await? {
            if let Event::Records(held) = event {
                learn(engine, &held)?;
                held.done();
            }
        }
        Ok(())
    }
}

fn learn(engine: &Engine, batch: &Batch) -> Result<(), StreamsError> {
    raw(batch).try_for_each(|record| engine.learn(&record)).map_err(|fault| StreamsError::Process(fault.into_error()))
}
