//! Stores the chunks of one partition: with its offset in a transaction, or else without.

use super::chunk::{Chunk, Step, runs};
use super::options::Options;
use super::receipt::Receipt;
use super::shape::Namespace;
use super::target::{Failure, Stored, Target};
use crate::server::{Server, Setback};
use mongodb::bson::raw::cstr;
use mongodb::bson::{Document, RawBson, RawDocumentBuf, rawdoc};
use ottla_connector::{Record, TopicPartition};
use ottla_host::CollectTree;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The most collections that a writer remembers as prepared.
const PREPARED_MAX: usize = 4096;
/// A transaction with more commands than this sends one `bulkWrite` in their place.
const SEPARATE_MAX: usize = 3;

pub(super) struct Store {
    options: Arc<Options>,
    target: Target,
    mode: Mode,
    /// The id of the document that names the session of the partition's writer.
    writer_id: RawDocumentBuf,
    /// The id of the document with the offset. Another target, or a topic that is created again, has another one.
    offset_id: RawDocumentBuf,
    /// The time series that exist.
    prepared: BTreeSet<Namespace>,
    /// The collections that the writer has found to exist.
    found: BTreeSet<Namespace>,
    pub(super) receipt: Receipt,
    has_skipped: bool,
    /// The offset from which `bulkWrite` may be used. Separate commands write the records for which it has failed.
    bulk_from: i64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    /// The server was not asked yet.
    Unknown,
    Transactions,
    Plain,
}

/// Why a chunk is not stored as a whole.
pub(super) struct Halt {
    /// The records before this index are stored.
    pub(super) stored: usize,
    pub(super) cause: Cause,
}

pub(super) enum Cause {
    Setback(Setback),
    /// The server will never take the record at this index.
    Refused {
        at: usize,
        why: String,
        is_duplicate: bool,
    },
    /// The server will never take one of the records, and a smaller chunk will show which.
    RefusedOne,
    /// The next try differs.
    Again,
}

impl Store {
    pub(super) async fn new(
        server: Server,
        options: Arc<Options>,
        place: &TopicPartition,
        topic_id: &str,
    ) -> Result<Store, Setback> {
        let writer_id =
            rawdoc! { "connector": options.name.as_str(), "topic": &*place.topic, "partition": place.partition };
        let mut offset_id = writer_id.clone();
        offset_id.append(cstr!("topic_id"), topic_id);
        offset_id.append(cstr!("target"), options.of(&place.topic).target.as_str());
        let is_plain = options.offsets.is_empty() || options.of(&place.topic).series.is_some();
        Ok(Store {
            target: Target::new(server).await?,
            mode: if is_plain { Mode::Plain } else { Mode::Unknown },
            found: BTreeSet::new(),
            receipt: Receipt::new(&format!("{} in {}", options.of(&place.topic).target, options.offsets)),
            options,
            writer_id,
            offset_id,
            prepared: BTreeSet::new(),
            has_skipped: false,
            bulk_from: 0,
        })
    }

    pub(super) fn server(&self) -> &Server {
        &self.target.server
    }

    /// Returns whether a chunk of these records can be one command. Only a transaction can take back one that fails.
    pub(super) fn takes_bulk(&self, records: &[(i64, Record)]) -> bool {
        self.mode == Mode::Transactions && records.first().is_some_and(|(offset, _)| *offset >= self.bulk_from)
    }

    /// `end` is the offset that a transaction stores with the chunk.
    pub(super) async fn store(&mut self, chunk: &Chunk, records: &[(i64, Record)], end: i64) -> Result<(), Halt> {
        let mut run: &[Step] = &[];
        let Err(failure) = self.attempt(chunk, records, end, &mut run).await else { return Ok(()) };
        self.target.abort().await;
        let cause = match failure {
            Failure::Setback(setback) => Cause::Setback(setback),
            Failure::Refused { index, why, is_duplicate } if index < run.len() => {
                Cause::Refused { at: run[index].at, why, is_duplicate }
            }
            Failure::RefusedOne(why) if run.len() == 1 => Cause::Refused { at: run[0].at, why, is_duplicate: false },
            Failure::RefusedOne(_) => Cause::RefusedOne,
            Failure::Refused { why, .. } => Cause::Setback(Setback::Stuck(why)),
            Failure::NoTransaction(why) => {
                self.overcome(&run[0].namespace, &why).await.map_or_else(Cause::Setback, |()| Cause::Again)
            }
            Failure::NoBulk { is_lasting } => {
                self.bulk_from = if is_lasting { i64::MAX } else { records[chunk.count - 1].0 + 1 };
                Cause::Again
            }
            Failure::NoOffsets(why) => self.become_plain(&why).map_or_else(Cause::Setback, |()| Cause::Again),
        };
        let stored = match cause {
            _ if self.mode != Mode::Plain => 0,
            Cause::Again => 0,
            Cause::Refused { at, .. } => at,
            Cause::Setback(_) | Cause::RefusedOne => run.first().map_or(0, |step| step.at),
        };
        Err(Halt { stored, cause })
    }

    /// After a failure, `run` has the steps of the command that has failed.
    async fn attempt<'a>(
        &mut self,
        chunk: &'a Chunk,
        records: &[(i64, Record)],
        end: i64,
        run: &mut &'a [Step],
    ) -> Result<(), Failure> {
        let mut steps = chunk.steps.as_slice();
        if steps.is_empty() {
            return Ok(());
        }
        for first in runs(steps).map(|run| &run[0]).collect::<Vec<_>>() {
            self.prepare(&first.namespace, &records[first.at].1.topic).await?;
        }
        if self.mode == Mode::Unknown {
            Box::pin(self.choose_mode()).await?;
        }
        if self.mode == Mode::Transactions {
            steps = Box::pin(self.begin(chunk, records, end)).await?;
        }
        if self.takes_bulk(records) && runs(steps).count() > SEPARATE_MAX {
            *run = steps;
            Box::pin(self.target.write_bulk(steps)).await?;
        } else {
            for next in runs(steps) {
                *run = next;
                Box::pin(self.target.write(&next[0].namespace, next[0].write.verb, next.iter().map(Step::write)))
                    .await?;
            }
        }
        *run = &[];
        if self.mode == Mode::Transactions {
            Box::pin(self.target.commit()).await?;
            self.receipt.confirm(end);
        }
        Ok(())
    }

    /// Begins a transaction, and returns the steps that the server does not have yet.
    async fn begin<'a>(
        &mut self,
        chunk: &'a Chunk,
        records: &[(i64, Record)],
        end: i64,
    ) -> Result<&'a [Step], Failure> {
        let Stored { next, missing } = self.target.begin(&self.options, &self.offset_id, end).await?;
        self.receipt.check(next, records[0].0)?;
        self.mark_missing(chunk).await?;
        let next = next.unwrap_or(0);
        let (written, new) = chunk.steps.split_at(chunk.steps.partition_point(|step| records[step.at].0 < next));
        if written.is_empty() {
            return Ok(new);
        }
        for namespace in written.iter().map(Step::namespace).collect_tree::<BTreeSet<_>>() {
            if !missing.contains(&namespace.to_string()) && self.target.kind(namespace).await?.is_some() {
                self.note_skips(next);
                return Ok(new);
            }
        }
        tracing::info!("the records below offset {next} are written again, because their collection was dropped");
        self.target.rewind(&self.options, &self.offset_id, end).await?;
        Ok(&chunk.steps)
    }

    /// Tells the other partitions about each collection that this transaction creates. If one of them creates it
    /// meanwhile, the transactions conflict, so no offset is marked whose records the collection has.
    async fn mark_missing(&mut self, chunk: &Chunk) -> Result<(), Setback> {
        if self.found.len() >= PREPARED_MAX {
            self.found.clear();
        }
        let unknown = chunk.steps.iter().map(Step::namespace).filter(|namespace| !self.found.contains(namespace));
        for namespace in unknown.collect_tree::<BTreeSet<_>>() {
            if self.target.kind(namespace).await?.is_some() {
                self.found.insert(namespace.clone());
            } else {
                self.target.mark_missing(&self.options, namespace, self.offset_id.clone().into()).await?;
            }
        }
        Ok(())
    }

    async fn choose_mode(&mut self) -> Result<(), Failure> {
        if self.target.server.asks_if_standalone().await? {
            return Ok(self.become_plain("MongoDB is a standalone server, which has no transactions")?);
        }
        self.target.succeed(&self.options, &self.writer_id).await?;
        self.mode = Mode::Transactions;
        Ok(())
    }

    fn become_plain(&mut self, why: &str) -> Result<(), Setback> {
        if self.options.needs_transactions {
            return Err(Setback::Stuck(format!(
                "exactly.once.support is required, but no offsets can be stored: {why}"
            )));
        }
        tracing::warn!(
            "a crash can repeat writes of this partition, because no offsets are stored with its documents: {why}"
        );
        self.mode = Mode::Plain;
        Ok(())
    }

    /// A transaction over several shards cannot create its collection. Capped collections and time series take none at all.
    async fn overcome(&mut self, namespace: &Namespace, why: &str) -> Result<(), Setback> {
        match self.target.kind(namespace).await? {
            _ if self.mode == Mode::Plain => Err(Setback::Stuck(why.to_owned())),
            None => {
                self.target.mark_missing(&self.options, namespace, RawBson::Null).await?;
                self.target.create(namespace, Document::new()).await.map(drop)
            }
            Some(_) => self.become_plain(why),
        }
    }

    /// Creates the time series that the settings of a topic ask for.
    async fn prepare(&mut self, namespace: &Namespace, topic: &str) -> Result<(), Setback> {
        let Some(series) = self.options.of(topic).series.as_ref().filter(|_| !self.prepared.contains(namespace)) else {
            return Ok(());
        };
        match Box::pin(self.target.kind(namespace)).await?.as_deref() {
            Some("timeseries") => {}
            None if Box::pin(self.target.create(namespace, series.clone())).await? => {}
            None => return Err(Setback::Later(format!("another client has just created {namespace}"))),
            Some(_) => {
                let why = format!("{namespace} exists and is no time series. Drop it, or remove timeseries.timefield");
                return Err(Setback::Stuck(why));
            }
        }
        if self.prepared.len() == PREPARED_MAX {
            self.prepared.clear();
        }
        self.prepared.insert(namespace.clone());
        Ok(())
    }

    fn note_skips(&mut self, next: i64) {
        if !std::mem::replace(&mut self.has_skipped, true) {
            tracing::warn!(
                "the records below offset {next} are skipped, because this connector has written them before, which is normal after a crash. \
                 To write them again, stop the connector and alter its offsets through Connect's REST interface"
            );
        }
    }
}
