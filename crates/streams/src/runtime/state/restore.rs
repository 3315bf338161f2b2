//! Fills stores from their changelogs, and global tables from their topics.

use crate::runtime::StreamsError;
use crate::runtime::engine::{Engine, Restoring};
use crate::runtime::worker::raw;
use crate::stores::{Changelog, Place, StateDir, Store, TopicId};
use ottla_client::admin::{LogOffsets, Topic};
use ottla_client::{
    At, Batch, Client, Committed, Consumer, Event, Held, Partitions, RequestError, Start, TopicPartition,
};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// Time after which a reader without records looks whether it has reached the end.
const PATIENCE: Duration = Duration::from_millis(50);
/// A broker answers a fetch at the end of a log after this time.
const FETCH_WAIT_MS: u64 = 20;
/// Restored rows of a store that wait in memory until they are written to disk.
pub(super) const RESTORED_BYTES_MAX: usize = 32 << 20;

/// What a reader does if the log does not have its offset any more, as `auto.offset.reset` names it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum IfGone {
    /// It fails, because rows that are built from changes must not miss one.
    Fail,
    /// It begins anew.
    Earliest,
}

/// Starts a reader at the beginning of partitions.
pub(super) async fn reader(
    client: &Client,
    places: &Partitions,
    isolation: &str,
    if_gone: IfGone,
) -> Result<Consumer, StreamsError> {
    let reset = match if_gone {
        IfGone::Fail => "none",
        IfGone::Earliest => "earliest",
    };
    let settings = client.reader().set("isolation.level", isolation).set("fetch.max.wait.ms", FETCH_WAIT_MS);
    let mut reader = settings.set("auto.offset.reset", reset).start().await?;
    reader.assign(places, Start::Earliest);
    Ok(reader)
}

/// Returns the first offsets of partitions, or their ends. The leader says an end only when it knows what its predecessor has
/// acknowledged. Records of open transactions are before it, so that a reader of `read_committed` that has reached it has waited for them.
pub(in crate::runtime) async fn offsets(
    client: &Client,
    places: impl IntoIterator<Item = TopicPartition>,
    at: At,
) -> Result<BTreeMap<TopicPartition, i64>, RequestError> {
    let found = client.admin().describe(LogOffsets::of(places, at)).await?;
    found.into_iter().map(|(place, found)| Ok((place, found?.map_or(0, |found| found.offset)))).collect()
}

/// Returns the ids of topics. Brokers before 2.8 know none, so that these are zero.
async fn ids(client: &Client, places: &Partitions) -> Result<BTreeMap<String, TopicId>, StreamsError> {
    let mut ids = BTreeMap::new();
    for TopicPartition { topic, .. } in places {
        if !ids.contains_key(topic) {
            ids.insert(topic.clone(), client.admin().describe(Topic::named(topic)).await?.id.0);
        }
    }
    Ok(ids)
}

/// A store that is being filled.
pub(in crate::runtime) struct Open {
    pub(in crate::runtime) store: Rc<Store>,
    log: Changelog,
    /// Offset of the next record that the store lacks.
    pub(in crate::runtime) next: i64,
    /// Records that were taken in.
    pub(super) records: u64,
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

    /// Returns how many offsets are left to the goal.
    pub(in crate::runtime) fn lag(&self) -> i64 {
        self.log.goal.saturating_sub(self.next).max(0)
    }

    /// Takes in records before an offset.
    pub(super) fn take(&mut self, held: &Held, until: i64) {
        for record in held.records().take_while(|record| record.offset < until) {
            self.store.restore(record.key, record.value, record.timestamp);
            self.next = record.offset + 1;
            self.records += 1;
        }
    }

    /// Whether a reader, all of whose records were taken in, has reached the goal.
    pub(super) fn is_complete(&self, reader: &Consumer, place: &TopicPartition) -> bool {
        self.next >= self.log.goal || reader.position(place).is_some_and(|position| position.offset >= self.log.goal)
    }
}

/// Fills the stores of tasks before they run.
pub(in crate::runtime) struct Restorer<'a> {
    pub(in crate::runtime) client: &'a Client,
    pub(in crate::runtime) state: Option<&'a StateDir>,
    pub(in crate::runtime) now_ms: i64,
}

impl Restorer<'_> {
    /// Finds out what stores lack. Those on disk lack only the end of their changelogs, unless something is wrong with them. A topic
    /// that is both input and changelog is read up to its committed offset, because the task reads on from there.
    pub(in crate::runtime) async fn find(
        &self,
        stores: Vec<Restoring>,
        committed: &BTreeMap<TopicPartition, Committed>,
    ) -> Result<BTreeMap<TopicPartition, Open>, StreamsError> {
        let places: Partitions = stores.iter().map(|restoring| restoring.changelog.clone()).collect();
        if places.is_empty() {
            return Ok(BTreeMap::new());
        }
        let starts = offsets(self.client, places.clone(), At::Earliest).await?;
        let ends = offsets(self.client, places.clone(), At::Latest).await?;
        let topics = ids(self.client, &places).await?;
        let mut open = BTreeMap::new();
        for Restoring { store, changelog } in stores {
            let (start, end) = (starts.get(&changelog).copied(), ends.get(&changelog).copied());
            let goal =
                if store.spec.source.is_some() { committed.get(&changelog).map(|found| found.offset) } else { end };
            let topic = topics.get(&changelog.topic).copied().unwrap_or_default();
            let (start, goal) = (start.unwrap_or_default(), goal.unwrap_or_default());
            let log = Changelog { topic, start, goal, now_ms: self.now_ms };
            let next = self.begin(&store, &changelog, &log)?;
            open.insert(changelog, Open { store, log, next, records: 0 });
        }
        Ok(open)
    }

    /// Returns the offset at which a store goes on. Rows that do not fit the changelog are deleted.
    fn begin(&self, store: &Store, changelog: &TopicPartition, log: &Changelog) -> Result<i64, StreamsError> {
        let place = Place { store: &store.spec.name, partition: changelog.partition };
        let state = self.state.filter(|_| !store.spec.in_memory);
        let known = state.map(|state| state.checkpoint(place)).transpose()?.flatten();
        let doubt = known.and_then(|known| known.doubt(store.spec.kind, log));
        if let Some(reason) = doubt {
            tracing::warn!(
                store = place.store,
                partition = place.partition,
                reason,
                "the state on disk is dropped and restored"
            );
        }
        let trusted = known.filter(|_| doubt.is_none());
        store.begin_restore(log.topic, trusted.is_none());
        if let (Some(state), None) = (state, trusted) {
            state.clear(place)?;
        }
        Ok(trusted.map_or(log.start, |known| known.offset))
    }

    /// Reads changelogs up to their goals. The member that has the tasks counts as alive meanwhile. Returns how many records were
    /// read.
    pub(in crate::runtime) async fn read(
        &self,
        mut open: BTreeMap<TopicPartition, Open>,
        consumer: &Consumer,
    ) -> Result<u64, StreamsError> {
        open.retain(|_, store| store.lag() > 0);
        if open.is_empty() {
            return Ok(0);
        }
        let mut reader = reader(self.client, &open.keys().cloned().collect(), "read_committed", IfGone::Fail).await?;
        for (place, Open { next, .. }) in &open {
            reader.seek(place, Start::Offset(*next));
        }
        let mut records = 0u64;
        while !open.is_empty() {
            if let Some(Event::Records(held)) = reader.next_event_within(PATIENCE).await? {
                if let Some(open) = open.get_mut(held.place()) {
                    open.take(&held, open.goal());
                    if open.store.uncommitted() >= RESTORED_BYTES_MAX {
                        self.settle(held.place(), &open.store, open.next)?;
                    }
                }
                held.done();
            }
            let done: Vec<_> = open.extract_if(.., |place, open| open.is_complete(&reader, place)).collect();
            for (place, open) in done {
                self.settle(&place, &open.store, open.goal())?;
                records += open.records;
            }
            consumer.progress();
        }
        tracing::info!(records, "state is restored from the changelog topics");
        reader.close().await?;
        Ok(records)
    }

    /// Makes restored rows committed ones, as they are those of the changelog before an offset.
    pub(in crate::runtime) fn settle(
        &self,
        changelog: &TopicPartition,
        store: &Store,
        offset: i64,
    ) -> Result<(), StreamsError> {
        let place = Place { store: &store.spec.name, partition: changelog.partition };
        Ok(store.keep(self.state.filter(|_| !store.spec.in_memory), place, offset, self.now_ms)?)
    }
}

/// The reader of all global tables, if there are any.
pub(in crate::runtime) struct Globals(Option<Consumer>);

impl Globals {
    /// Reads the topics of global tables up to their ends.
    pub(in crate::runtime) async fn load(
        client: &Client,
        engine: &Engine,
        is_exactly_once: bool,
    ) -> Result<Globals, StreamsError> {
        let open = engine.global_inputs();
        if open.is_empty() {
            return Ok(Globals(None));
        }
        let isolation = if is_exactly_once { "read_committed" } else { "read_uncommitted" };
        let mut reader = reader(client, &open, isolation, IfGone::Earliest).await?;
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
