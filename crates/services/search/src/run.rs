//! Runs searches: fetches the windows that the plan names, and has them searched on threads of their own.

use super::compose::compose;
use super::cursor::Cursor;
use super::error::{InputError, SearchError};
use super::matcher::{Matcher, Pass};
use super::plan::{Plan, Searched, Window};
use super::query::{KeyScope, Query, Start};
use super::spans::{Spans, logs, spans};
use crate::ahead::ReadAhead;
use crate::display::{Decoder, Hit, Mask, Masks};
use ottla_client::consume::{RangeRecords, ReadRange};
use ottla_client::data::Part;
use ottla_client::{Batch, Client, RequestError, Topic, TopicPartition};
use ottla_host::reserves::MemoryUse;
use ottla_host::{BoxFuture, CollectTree};
use ottla_host::{Host, Monotonic};
use ottla_schema::client::{SchemaCache, SubjectVersion};
use ottla_wire::ErrorCode;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit, oneshot};

/// One search runs on each. Further searches wait, in the order in which they came.
const THREADS: [&str; 4] = ["search-0", "search-1", "search-2", "search-3"];
/// The memory that is planned for one search: its hits, and its windows of records.
const SEARCH_BYTES: usize = 32 << 20;
/// A window that takes longer is halved, so that a search ends soon after its time.
const SLOW_WINDOW: Duration = Duration::from_millis(500);
/// How long after its time a search may go on in order to see each partition once.
const OVERTIME: Duration = Duration::from_secs(10);
/// Each pass learns some schemas.
const PASSES_MAX: usize = 8;
const REMARKS_MAX: usize = 5;

/// What all searches in one cluster share.
pub struct Searches {
    host: Host,
    masks: Masks,
    schemas: Option<Arc<SchemaCache>>,
    turns: Semaphore,
    /// As many as `turns` has permits. Lock order: a leaf.
    idle_threads: Mutex<Vec<&'static str>>,
}

/// When a search ends early.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// The most records that it returns.
    pub hits: usize,
    /// Counted from the moment at which it is the search's turn.
    pub time: Duration,
}

/// The result of a search.
#[derive(Clone, Debug, Default)]
pub struct Found {
    /// The matching records.
    pub hits: Vec<Hit>,
    /// What was not searched, for [`Query::rest`].
    pub rest: Cursor,
    /// Where the partitions of the search ended, for [`Query::since`].
    pub ends: Cursor,
    /// The offsets that were searched, and those together with the rest.
    pub searched: i64,
    /// The number of offsets in the searched ranges.
    pub total: i64,
    /// Whether it has ended because its hits leave too little memory for more.
    pub is_full: bool,
    /// Sentences about records that are left out.
    pub remarks: Vec<String>,
    /// Whether records in tiered storage are left out because of [`Query::stays_local`].
    pub skips_remote: bool,
    /// The partition that was searched first for a key.
    pub likely_partition: Option<i32>,
    /// Whether that partition has no hit, so that the search has gone on to the others.
    pub is_widened: bool,
}

/// What stays the same during one request.
struct Search<'s> {
    client: &'s Client,
    query: &'s Query,
    matcher: Arc<Matcher>,
    hits_max: usize,
}

/// The right to use one of the threads.
struct Turn<'s> {
    searches: &'s Searches,
    thread: &'static str,
    _permit: Option<SemaphorePermit<'s>>,
}

impl Limits {
    /// The limits of one page.
    pub const PAGE: Limits = Limits { hits: 100, time: Duration::from_secs(10) };
}

impl Searches {
    /// It starts no thread and opens no connection before the first search.
    pub fn new(host: Host, masks: Masks, schemas: Option<Arc<SchemaCache>>) -> Searches {
        let count = (host.reserves.memory_for(MemoryUse::Search) / SEARCH_BYTES).clamp(1, THREADS.len());
        let turns = Semaphore::new(count);
        let idle_threads = Mutex::new(THREADS[..count].to_vec());
        Searches { host, masks, schemas, turns, idle_threads }
    }

    /// Returns what is hidden in a topic.
    pub fn mask(&self, topic: &str) -> Mask {
        self.masks.of(topic)
    }

    /// Checks the key and the filter of a query.
    pub fn matcher(&self, query: &Query) -> Result<Arc<Matcher>, SearchError> {
        Matcher::new(query, self.mask(&query.topic)).map(Arc::new)
    }

    /// Returns the schemas of the registry, if there is one.
    pub fn schemas(&self) -> Option<&SchemaCache> {
        self.schemas.as_deref()
    }

    /// Searches with the rights of `client`. Dropping the future stops the search.
    ///
    /// As long as the likely partition of a key has no hit, the rest has the other partitions too. Its first hit takes
    /// them out, so the rest alone tells a later request whether they are still to be searched.
    pub fn find<'a>(
        &'a self,
        client: &'a Client,
        query: &'a Query,
        limits: Limits,
    ) -> BoxFuture<'a, Result<Found, SearchError>> {
        Box::pin(async move {
            let search = Search { client, query, matcher: self.matcher(query)?, hits_max: limits.hits };
            let admin = client.admin();
            let topic = Box::pin(admin.describe(Topic::named(&query.topic))).await?;
            let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
            let first = Box::pin(spans(client, query, &topic, query.partitions(count)?)).await?;
            let turn = self.turn().await;
            let deadline = self.host.clock.monotonic() + limits.time;
            let likely_partition = query.likely_partition(count)?;
            let found = Found { likely_partition, ..Box::pin(turn.run(&search, first, deadline)).await? };
            let others = other_partitions(query, likely_partition, count);
            if !found.hits.is_empty() || others.is_empty() {
                return Ok(found);
            }
            let others = Box::pin(spans(client, query, &topic, others)).await?;
            if found.rest.is_empty() {
                return Ok(Found {
                    is_widened: true,
                    ..found.and(Box::pin(turn.run(&search, others, deadline)).await?)
                });
            }
            let Spans { wanted, ends, remarks, skips_remote } = others;
            Ok(found.and(Found {
                total: wanted.count(),
                rest: wanted,
                ends,
                remarks,
                skips_remote,
                ..Found::default()
            }))
        })
    }

    /// Returns the bytes of a key or value that a person has typed as JSON, with the id of its schema.
    pub async fn compose(
        &self,
        version: Arc<SubjectVersion>,
        part: Part,
        typed: String,
    ) -> Result<Vec<u8>, InputError> {
        let turn = self.turn().await;
        let (sender, receiver) = oneshot::channel();
        let work = move || drop(sender.send(compose(&version.codec, version.id, part, &typed)));
        self.host.tasks.offload(turn.thread, Box::new(work)).await;
        let failed =
            || InputError::Misfit { field: part.to_string(), why: "cannot be written with this schema".into() };
        receiver.await.unwrap_or_else(|_| Err(failed()))
    }

    /// Returns the hits among records that the caller has read.
    pub async fn sift(&self, matcher: &Arc<Matcher>, batch: &Batch) -> Vec<Hit> {
        let batch = batch.clone();
        self.turn().await.pass(matcher, move |pass| pass.sift(&batch)).await.unwrap_or_default()
    }

    /// Runs `work` with the decoder of a query, again if it has named schemas that had to be fetched first.
    pub(super) async fn decode<T: Send + 'static>(
        &self,
        matcher: &Arc<Matcher>,
        work: impl Fn(&Decoder<'_>) -> T + Send + Sync + 'static,
    ) -> Option<T> {
        self.turn().await.pass(matcher, move |pass| work(&pass.decoder)).await
    }

    async fn turn(&self) -> Turn<'_> {
        let permit = self.turns.acquire().await.ok();
        let thread = self.idle_threads.lock().pop().expect("each permit stands for an idle thread");
        Turn { searches: self, thread, _permit: permit }
    }
}

/// Returns the partitions in which a key is looked for after its likely one.
fn other_partitions(query: &Query, likely: Option<i32>, count: i32) -> Vec<i32> {
    let Some(likely) = likely.filter(|_| query.key_scope == KeyScope::LikelyFirst) else { return Vec::new() };
    let left: Option<BTreeSet<i32>> = query.rest.as_ref().map(|rest| rest.0.iter().map(|(it, _)| *it).collect_tree());
    (0..count).filter(|it| *it != likely && left.as_ref().is_none_or(|left| left.contains(it))).collect()
}

impl Found {
    /// Adds the result of other partitions to one without hits.
    fn and(mut self, other: Found) -> Found {
        self.rest.0.extend(other.rest.0.into_iter().filter(|(_, range)| !range.is_empty()));
        self.ends.0.extend(other.ends.0);
        self.add_remarks(other.remarks);
        self.searched += other.searched;
        self.total += other.total;
        self.skips_remote |= other.skips_remote;
        Found { hits: other.hits, is_full: other.is_full, ..self }
    }

    fn add_remarks(&mut self, remarks: impl IntoIterator<Item = String>) {
        for remark in remarks {
            if self.remarks.len() < REMARKS_MAX && !self.remarks.contains(&remark) {
                self.remarks.push(remark);
            }
        }
    }
}

impl Turn<'_> {
    async fn run(&self, search: &Search<'_>, spans: Spans, deadline: Monotonic) -> Result<Found, RequestError> {
        let Search { client, query, hits_max, .. } = *search;
        let mut found = Found {
            total: spans.wanted.count(),
            ends: spans.ends,
            skips_remote: spans.skips_remote,
            ..Found::default()
        };
        found.add_remarks(spans.remarks);
        let mut plan = match query.start {
            Start::Newest => Plan::backwards(spans.wanted, hits_max),
            Start::Oldest | Start::Time(_) | Start::Offset(_) => Plan::forwards(spans.wanted, hits_max),
        };
        if query.is_narrowed() {
            plan.expect_few_hits();
        }
        let mut ahead = ReadAhead::new(client);
        let range_of = |window: &Window| {
            let Window { partition, offsets, bytes_max, .. } = window.clone();
            let range = ReadRange { offsets, bytes_max, is_committed: query.is_committed };
            (TopicPartition::new(&query.topic, partition), range)
        };
        while let Some(window) = plan.next_window() {
            let now = self.searches.host.clock.monotonic();
            if now >= deadline + OVERTIME || now >= deadline && plan.has_seen_all_partitions() {
                if !query.keeps_order {
                    plan.merge_waiting_hits();
                }
                break;
            }
            let (place, range) = range_of(&window);
            match ahead.fetch(&place, &range, || plan.upcoming_windows().iter().map(range_of).collect()).await {
                Ok(fetched) => {
                    let (searched, remark) = Box::pin(self.search(&search.matcher, &window, fetched)).await;
                    found.add_remarks(remark);
                    plan.take(&window, searched);
                }
                Err(error) if error.code() == Some(ErrorCode::OFFSET_OUT_OF_RANGE) => {
                    let logs = Box::pin(logs(&client.admin(), query, &[window.partition])).await?;
                    logs.first().filter(|log| plan.keep_within(window.partition, log)).ok_or(error)?;
                }
                Err(error) => return Err(error),
            }
        }
        let is_full = plan.is_full();
        let (hits, rest) = plan.finish();
        Ok(Found { hits, searched: found.total - rest.count(), rest, is_full, ..found })
    }

    async fn search(
        &self,
        matcher: &Arc<Matcher>,
        window: &Window,
        fetched: RangeRecords,
    ) -> (Searched, Option<String>) {
        let Window { partition, offsets, .. } = window.clone();
        let clock = &self.searches.host.clock;
        let (reached, bytes, began) = (fetched.reached, fetched.bytes, clock.monotonic());
        if window.lacks_newest_part(reached) {
            return (Searched { reached, bytes, ..Searched::default() }, None);
        }
        let window = window.clone();
        let now_ms = clock.wall().0;
        let work = move |pass: &mut Pass<'_>| (pass.search(&window, fetched.clone(), now_ms), pass.remark.take());
        let (mut searched, mut remark) = self.pass(matcher, work).await.unwrap_or_default();
        if searched.reached <= offsets.start {
            let (first, last) = (offsets.start, offsets.end - 1);
            remark = Some(format!("Offsets {first} to {last} of partition {partition} cannot be read now."));
            searched.reached = offsets.end;
        }
        searched.is_slow = clock.monotonic().since(began) > SLOW_WINDOW;
        (searched, remark)
    }

    /// Returns None if the work has panicked.
    async fn pass<T: Send + 'static>(
        &self,
        matcher: &Arc<Matcher>,
        work: impl Fn(&mut Pass<'_>) -> T + Send + Sync + 'static,
    ) -> Option<T> {
        let Searches { host, schemas, .. } = self.searches;
        let work = Arc::new(work);
        let topic = matcher.topic();
        let mut known = schemas.as_deref().map(|schemas| schemas.known_in(topic));
        let mut passes = 0;
        loop {
            let (matcher, work, (sender, receiver)) = (matcher.clone(), work.clone(), oneshot::channel());
            let on_thread = move || {
                let is_dropped = || sender.is_closed();
                let mut pass = matcher.pass(known.as_deref(), &is_dropped);
                let outcome = (work(&mut pass), pass.decoder.missing.take());
                drop(sender.send(outcome));
            };
            host.tasks.offload(self.thread, Box::new(on_thread)).await;
            let (result, missing) = receiver.await.ok()?;
            passes += 1;
            let Some(schemas) = schemas else { return Some(result) };
            match schemas.learn_in(topic, &missing).await {
                Some(more) if passes < PASSES_MAX => known = Some(more),
                Some(_) | None => return Some(result),
            }
        }
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.searches.idle_threads.lock().push(self.thread);
    }
}
