//! A source task: its readers poll side by side, and one producer writes their records and cursors.
//!
//! Why no record is lost, doubled or reordered:
//! - A transaction holds whole polls and their cursors. Readers of `read_committed` see both or neither.
//! - The producer starts before the cursors are read. That ends the transaction of its predecessor and fences it, so the
//!   cursors are final.
//! - After an abort or an unknown outcome the attempt ends. No reader outlives it, and new ones start at the stored cursors.
//! - The polls of a reader pass one queue and one idempotent producer, both in order.
//!
//! Without transactions, cursors are stored after their records are acknowledged. A crash repeats records and skips none.

mod outbox;
mod output;
mod reading;

use super::attempt::Attempt;
use super::partitions;
use super::pipeline::Pipeline;
use super::reports::OffsetStore;
use crate::config::rows::SourceSettings;
use crate::config::topics::Creation;
use crate::{Done, Fault, Properties};
use futures_util::future::join_all;
use ottla_connector::plugin::AnySource;
use ottla_connector::waits;
use ottla_host::Monotonic;
use outbox::Outbox;
use output::Output;
use reading::{Polled, Reading};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::Arc;
use tokio::sync::{mpsc, watch};

/// Larger polls would leave the processor's cache and delay other tasks.
const ROOM_BYTES_MAX: usize = 1 << 20;

struct Writing<'a> {
    attempt: &'a Attempt<'a>,
    pipeline: Pipeline<'a>,
    outbox: Outbox,
    output: Output<'a>,
    creation: Option<Creation>,
    /// The topics that are known to exist.
    created: BTreeSet<Arc<str>>,
    /// Each partition, and its committed cursor for its reader.
    partitions: Vec<(Json, watch::Sender<Option<Json>>)>,
    /// The uncommitted cursors by the index of their partition.
    cursors: BTreeMap<usize, Json>,
    /// When the next commit is due; None if nothing is uncommitted.
    due: Option<Monotonic>,
}

pub(super) async fn run(
    attempt: &Attempt<'_>,
    source: &dyn AnySource,
    id: u32,
    task: &Properties,
    store: &dyn OffsetStore,
) -> Done {
    let job = attempt.job;
    let partitions = partitions::select(id, task, &job.call("partitions", source.partitions()).await?)?;
    let mut writing = Writing::start(attempt, id, store).await?;
    let cursors = job.call("reading the offsets", Box::pin(first_cursors(source, store, &partitions))).await?;
    // Each reader fills a room, while one is queued and one is written.
    let room_bytes = (job.limits.buffer_bytes / (partitions.len() + 2)).clamp(1, ROOM_BYTES_MAX);
    let (queue, polls) = mpsc::channel(1);
    let mut readers = Vec::new();
    for (index, (partition, from)) in partitions.into_iter().zip(cursors).enumerate() {
        let reader = job.call("read", source.read(&partition, from.as_ref())).await?;
        let (commits, committed) = watch::channel(from);
        readers.push(Reading { job, counts: attempt.counts(), index, reader, committed, room_bytes }.run(&queue));
        writing.partitions.push((partition, commits));
    }
    attempt.become_running();
    let reading = async {
        join_all(readers).await;
        pending().await
    };
    let result = tokio::select! {
        biased;
        never = reading => never,
        result = writing.run(polls) => result,
    };
    job.host().within(job.shared.defaults.grace, Box::pin(writing.output.close())).await;
    result
}

/// Returns the cursor of each partition. One that has none may inherit that of its earlier name.
async fn first_cursors(
    source: &dyn AnySource,
    store: &dyn OffsetStore,
    partitions: &[Json],
) -> Done<Vec<Option<Json>>> {
    let mut cursors = store.read(partitions).await?;
    assert_eq!(cursors.len(), partitions.len(), "the store returns a cursor for each partition");
    let stored = if cursors.contains(&None) { store.stored() } else { Vec::new() };
    for (partition, cursor) in partitions.iter().zip(&mut cursors).filter(|(_, cursor)| cursor.is_none()) {
        let former = source.inherit(partition, &stored)?;
        if let Some((former, inherited)) = stored.iter().find(|(name, _)| Some(name) == former.as_ref()) {
            store.write(&[(partition.clone(), inherited.clone())]).await?;
            // A partition that gets its earlier name back must not find the cursor that it had then.
            store.delete(former).await?;
            *cursor = Some(inherited.clone());
        }
    }
    Ok(cursors)
}

impl<'a> Writing<'a> {
    async fn start(attempt: &'a Attempt<'a>, id: u32, store: &'a dyn OffsetStore) -> Done<Writing<'a>> {
        let job = attempt.job;
        let settings: SourceSettings = job.settings()?;
        let creation = job.shared.defaults.creates_topics.then(|| Creation::read(job.config(), &settings.groups));
        Ok(Writing {
            attempt,
            creation: creation.transpose().map_err(Fault::stuck)?.flatten(),
            pipeline: Pipeline::new(attempt).await?,
            outbox: Outbox::new(job)?,
            output: waits::logged(
                job.host(),
                "the producer to start",
                Box::pin(Output::start(job, id, &settings, store)),
            )
            .await?,
            created: BTreeSet::new(),
            partitions: Vec::new(),
            cursors: BTreeMap::new(),
            due: None,
        })
    }

    async fn run(&mut self, mut polls: mpsc::Receiver<Done<Polled>>) -> Done {
        let attempt = self.attempt;
        loop {
            let due =
                self.due.map_or_else(|| Box::pin(pending()) as _, |due| attempt.job.host().tasks.sleep_until(due));
            let polled = tokio::select! {
                biased;
                () = attempt.stopping() => return self.commit().await,
                polled = polls.recv() => polled,
                () = due => None,
            };
            if let Some(polled) = polled {
                self.write(polled).await?;
                // The readers and other tasks get a turn.
                tokio::task::yield_now().await;
            }
            if self.due.is_some_and(|due| due <= attempt.now()) || (self.output.commits_when_idle && polls.is_empty()) {
                self.commit().await?;
            }
        }
    }

    async fn write(&mut self, polled: Done<Polled>) -> Done {
        let moved = match self.prepare(polled).await {
            Ok(moved) => moved,
            // Nothing of this poll has reached the producer, so the polls before it can still be committed.
            Err(fault) => return self.commit().await.and(Err(fault)),
        };
        self.due.get_or_insert(self.attempt.now() + self.output.interval);
        let write = Box::pin(self.output.write(&self.outbox));
        waits::logged(self.attempt.job.host(), "the brokers to take records", write).await?;
        self.attempt.counts().written.add(self.outbox.len() as u64);
        self.cursors.extend(moved);
        Ok(())
    }

    /// Converts a poll into the outbox and creates its topics. Returns its cursor if that has moved.
    async fn prepare(&mut self, polled: Done<Polled>) -> Done<Option<(usize, Json)>> {
        let (Polled { index, records, cursor }, job) = (polled?, self.attempt.job);
        self.attempt.counts().read.add(records.len() as u64);
        self.outbox.fill(records, job.host().clock.wall(), &mut self.pipeline).await?;
        for topic in self.outbox.topics() {
            if let Some(creation) = &self.creation
                && self.created.insert(topic.clone())
            {
                job.ensure_topic(topic, creation.topic(topic).map_err(Fault::stuck)?).await?;
            }
            self.attempt.status.reports.topic(topic);
        }
        Ok(cursor.map(|cursor| (index, cursor)))
    }

    async fn commit(&mut self) -> Done {
        if self.due.take().is_none() {
            return Ok(());
        }
        let cursors = std::mem::take(&mut self.cursors);
        let pairs: Vec<_> =
            cursors.iter().map(|(at, cursor)| (self.partitions[*at].0.clone(), cursor.clone())).collect();
        let commit = Box::pin(self.output.commit(&pairs));
        waits::logged(self.attempt.job.host(), "the brokers to commit records and offsets", commit).await?;
        for (at, cursor) in cursors {
            self.partitions[at].1.send_replace(Some(cursor));
        }
        self.attempt.counts().commits.add(1);
        Ok(())
    }
}
