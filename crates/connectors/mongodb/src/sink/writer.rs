//! Writes the batches of one partition, a chunk at each call, and decides about bad records.

use super::chunk::{COMMANDS_MAX, Chunk, Step};
use super::options::Options;
use super::shape::Verb;
use super::store::{Cause, Halt, Store};
use crate::server::Patience;
use ottla_connector::refusals::Effect;
use ottla_connector::{Batch, Done, Fault, Metric, Unit, Writer, host};
use ottla_host::Monotonic;
use std::sync::Arc;
use std::time::Duration;

/// A write can take long, for example without an index. So chunks begin small, and grow only while they are quick.
const FIRST_LIMIT: usize = 32;
const QUICK: Duration = Duration::from_secs(1);
/// A chunk that takes this long is shown in the status.
const SLOW: Duration = Duration::from_secs(5);
/// A rest is taken in pieces, so that the task can stop.
const REST_PIECE: Duration = Duration::from_secs(1);
const SKIPPED: Metric = Metric::counter(
    "kafka_connect_mongodb_skipped_records_total",
    Unit::Records,
    "Bad records that only mongo.errors.tolerance has tolerated",
)
.with_labels(&["connector", "task"]);

pub(crate) struct PartitionWriter {
    options: Arc<Options>,
    store: Store,
    /// The most records of the next chunk. It shrinks with each failure, because a failure wastes the rest of a chunk.
    limit: usize,
    patience: Patience,
    chunks_since_rest: u32,
    rest_end: Option<Monotonic>,
    has_skipped: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    Stop,
    /// The runtime skips it and writes its dead letter.
    Reject,
    Skip,
}

impl Writer for PartitionWriter {
    async fn put(&mut self, batch: &mut Batch) -> Done<i64> {
        let Some((_, first)) = batch.records.first() else { return Box::pin(self.idle()).await.map(|()| batch.end) };
        let topic = first.topic.clone();
        if self.rest().await {
            return Ok(batch.put_off());
        }
        self.limit = self.limit.min(self.options.of(&topic).batch_size);
        let runs_max = if self.store.takes_bulk(&batch.records) { usize::MAX } else { COMMANDS_MAX };
        let mut chunk = Chunk::of(&self.options, &batch.records, self.limit, runs_max);
        // The records before one that stops the task are still stored.
        if let Some(&(at @ 1.., _)) = chunk.bad.iter().find(|(at, _)| self.fate(batch, *at) == Fate::Stop) {
            chunk.truncate(at);
        }
        if !chunk.bad.is_empty() {
            return self.drop_bad(batch, &chunk.bad);
        }
        self.store.receipt.read(batch.announced());
        let began = host().clock.monotonic();
        let outcome = Box::pin(self.store_in_time(&chunk, batch)).await;
        let stored = outcome.as_ref().map_or_else(|halt| halt.stored, |()| chunk.count);
        for step in chunk.steps.iter().take_while(|step| step.at < stored) {
            batch.refusals.note_accepted(batch.records[step.at].0, effect(step));
        }
        match outcome {
            Ok(()) => {
                self.note_success(&topic, chunk.count, host().clock.monotonic() - began);
                batch.remark = self.store.receipt.text();
                batch.records.drain(..chunk.count);
                Ok(batch.put_off())
            }
            Err(halt) => self.recover(batch, halt, &chunk).await,
        }
    }
}

impl PartitionWriter {
    pub(super) fn new(options: Arc<Options>, store: Store) -> PartitionWriter {
        PartitionWriter {
            options,
            limit: FIRST_LIMIT,
            patience: store.server().patience(),
            store,
            chunks_since_rest: 0,
            rest_end: None,
            has_skipped: false,
        }
    }

    /// Without records, only a question to the server can end the wait that the status shows.
    async fn idle(&mut self) -> Done {
        if self.patience.is_shown() {
            match self.store.server().asks_if_standalone().await {
                Ok(_) => self.patience.end(),
                Err(setback) => self.patience.bear(setback).await?,
            }
        }
        Ok(())
    }

    async fn store_in_time(&mut self, chunk: &Chunk, batch: &Batch) -> Result<(), Halt> {
        let slow =
            format!("MongoDB at {} is slow or does not respond. The task waits for it", self.store.server().hosts);
        // The stored offset stays before refused records that may come again.
        let end = batch.records[chunk.count - 1].0 + 1;
        let ends_run = chunk.steps.iter().any(|step| batch.refusals.is_ended_by(effect(step)));
        let end = if ends_run { end } else { batch.refusals.cap(end) };
        let mut storing = Box::pin(self.store.store(chunk, &batch.records, end));
        if let Some(result) = host().within(SLOW, &mut storing).await {
            return result;
        }
        self.patience.show(slow);
        storing.await
    }

    async fn recover(&mut self, batch: &mut Batch, Halt { stored, cause }: Halt, chunk: &Chunk) -> Done<i64> {
        let tried = chunk.count;
        match cause {
            // The records before a refused one are settled first, because it may stop the task or hold the partition.
            Cause::Refused { at: at @ 1.., .. } => self.limit = (at - stored).max(1),
            Cause::Refused { at, why, is_duplicate } => {
                if !is_duplicate && self.fate(batch, at) != Fate::Stop {
                    batch.refusals.note_refused(
                        batch.records[at].0,
                        chunk.steps.first().map_or(Effect::Write, effect),
                        &why,
                    );
                }
                if batch.refusals.barrier().is_some() {
                    return Ok(batch.put_off());
                }
                self.patience.end();
                self.limit = tried.div_ceil(2);
                return self.drop_bad(batch, &[(at, why)]);
            }
            Cause::RefusedOne => self.limit = tried.div_ceil(2),
            Cause::Setback(setback) => {
                self.limit = tried.div_ceil(2);
                self.patience.bear(setback).await?;
            }
            Cause::Again => {}
        }
        batch.records.drain(..stored);
        Ok(batch.put_off())
    }

    fn fate(&self, batch: &Batch, at: usize) -> Fate {
        match self.options.of(&batch.records[at].1.topic).is_tolerant {
            None | Some(true) if batch.may_reject => Fate::Reject,
            // Only `errors.tolerance` makes dead letters, and a record that is meant for them must not vanish.
            Some(true) if !self.options.has_dead_letters => Fate::Skip,
            None | Some(_) => Fate::Stop,
        }
    }

    /// Removes bad records. The dead letters are written before the next chunk moves an offset.
    fn drop_bad(&mut self, batch: &mut Batch, bad: &[(usize, String)]) -> Done<i64> {
        for (at, why) in bad {
            let offset = batch.records[*at].0;
            let fate = self.fate(batch, *at);
            let is_first_skip = fate == Fate::Skip && !std::mem::replace(&mut self.has_skipped, true);
            if is_first_skip || self.options.of(&batch.records[*at].1.topic).logs_errors {
                tracing::warn!(
                    offset,
                    "a record is not written to MongoDB: {why}. mongo.errors.log.enable=true logs each such record"
                );
            }
            match fate {
                Fate::Skip => {
                    ottla_connector::report_skipped(why);
                    batch.count(&SKIPPED, 1);
                }
                Fate::Stop if batch.may_reject => {
                    let remedy = "Remove mongo.errors.tolerance=none to skip such records";
                    return Err(Fault::Stuck(format!("the target rejects offset {offset}: {why}. {remedy}")));
                }
                Fate::Stop | Fate::Reject => batch.reject(offset, why)?,
            }
        }
        let mut indexes = 0..;
        batch
            .records
            .retain(|_| indexes.next().is_some_and(|at| bad.binary_search_by_key(&at, |(at, _)| *at).is_err()));
        Ok(batch.put_off())
    }

    fn note_success(&mut self, topic: &str, count: usize, time: Duration) {
        self.patience.end();
        self.limit = if time < QUICK { self.limit.max(count * 2) } else { count.div_ceil(2) };
        let Some(rest) = self.options.of(topic).rest else { return };
        self.chunks_since_rest = (self.chunks_since_rest + 1) % rest.every;
        if self.chunks_since_rest == 0 {
            self.rest_end = Some(host().clock.monotonic() + rest.time);
        }
    }

    /// Returns whether the writer has rested.
    async fn rest(&mut self) -> bool {
        let Some(end) = self.rest_end else { return false };
        let host = host();
        let now = host.clock.monotonic();
        if now >= end {
            self.rest_end = None;
            return false;
        }
        host.sleep((end - now).min(REST_PIECE)).await;
        true
    }
}

fn effect(step: &Step) -> Effect {
    if step.write.verb == Verb::Delete { Effect::Delete } else { Effect::Write }
}
