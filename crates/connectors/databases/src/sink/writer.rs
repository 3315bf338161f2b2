//! Writes each batch of a partition in one transaction.

use super::change::{Action, Change, push_arrival};
use super::event::{Event, Operation, Signature};
use super::offsets::Claim;
use super::patience::WriterPatience;
use super::settings::Mode;
use super::sieve::RowSieve;
use super::statements::Script;
use super::table::{Shape, Table};
use super::target::{SHAPES_MAX, SinkTarget};
use super::transaction::TransactionScope::OnePartition;
use super::transaction::{Prospect, Rejection, Setback, apply};
use super::unavailable::{departure, departure_length, is_arrival};
use crate::connection::{Cause, Failure, Lease, Session};
use ottla_connector::data::BadRecord;
use ottla_connector::refusals::Refusals;
use ottla_connector::{Batch, Done, Fault, Record, Writer, host, sleep};
use std::sync::Arc;
use std::time::Duration;

/// How often a transaction is begun before the task fails.
const ATTEMPTS_MAX: u64 = 8;

pub(crate) struct TableWriter {
    target: Arc<SinkTarget>,
    /// None if the target stores no offsets.
    claim: Option<Claim>,
    /// None stands for a table that is not created yet.
    shapes: Vec<(Signature, Option<Arc<Shape>>)>,
    /// The records that wait for later ones. No stored or returned offset lies behind the first.
    held: Vec<(i64, Record)>,
    patience: WriterPatience,
    /// The rejection of a held record, which ends the writer once the group has its announcement.
    late_rejection: Option<Fault>,
}

/// How an attempt applies the changes. Each step follows a failure of the one before it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Care {
    Usual,
    /// With the tables described anew, because one may have been altered.
    Fresh,
    /// In ever smaller parts, to find the bad rows.
    Sifting,
}

/// How far a transaction takes the partition.
struct Progress<'a> {
    /// The offset behind its records.
    next: i64,
    refusals: &'a mut Refusals,
}

impl Progress<'_> {
    /// Returns the offset to store. It stays before refused records that may come again.
    fn stored(&self, changes: &[Change]) -> i64 {
        let capped = self.refusals.cap(self.next);
        let ends_run = |change: &Change| change.offset >= capped && self.refusals.is_ended_by(change.effect());
        if changes.iter().any(ends_run) { self.next } else { capped }
    }

    fn note_accepted(&mut self, changes: &[Change]) {
        changes.iter().for_each(|change| self.refusals.note_accepted(change.offset, change.effect()));
    }
}

impl Writer for TableWriter {
    async fn put(&mut self, batch: &mut Batch) -> Done<i64> {
        self.late_rejection.take().map_or(Ok(()), Err)?;
        self.patience.note_batch(batch);
        let mut held = std::mem::take(&mut self.held);
        let records: Vec<_> = held.iter().chain(&batch.records).collect();
        let progress = Progress { next: batch.end, refusals: &mut batch.refusals };
        let stored = match Box::pin(self.store(&records, progress)).await? {
            Ok(stored) => stored,
            Err(rejected) => {
                let spared = Box::pin(self.spared_deletes(&records, &rejected)).await?;
                held.retain(|(offset, _)| !spared.contains(offset));
                batch.records.retain(|(offset, _)| !spared.contains(offset));
                self.held = held;
                return self.reject(batch, &rejected);
            }
        };
        let stored_of_batch = stored.saturating_sub(held.len());
        held.drain(..stored - stored_of_batch);
        held.extend_from_slice(&batch.records[stored_of_batch..]);
        self.held = held;
        Ok(self.held.first().map_or(batch.end, |(offset, _)| *offset))
    }
}

impl TableWriter {
    pub(super) fn new(target: Arc<SinkTarget>, claim: Option<Claim>) -> TableWriter {
        let patience = WriterPatience::default();
        TableWriter { target, claim, shapes: Vec::new(), held: Vec::new(), patience, late_rejection: None }
    }

    /// Stores the records that need not wait and returns their number, or stores nothing and returns bad records.
    async fn store(
        &mut self,
        records: &[&(i64, Record)],
        mut progress: Progress<'_>,
    ) -> Done<Result<usize, Vec<Rejection>>> {
        if !self.patience.is_due(host().clock.monotonic(), records.len()) {
            return Ok(Ok(0));
        }
        let count = self.complete_length(records).await?;
        let mut rejected = self.commit_first(records, count, &mut progress).await?;
        let now = host().clock.monotonic();
        let Some((prospect, first)) = rejected.iter().map(|it| (it.prospect, it.offset)).min() else {
            self.patience.hold(now, &[]);
            return Ok(Ok(count));
        };
        let before = records.partition_point(|(offset, _)| *offset < first);
        let start = self.departure_start(&records[..before]);
        if prospect != Prospect::WithLaterRecords || !self.patience.may_hold(now, &records[start..]) {
            // The other rejections may be mere consequences of these.
            let end = if prospect == Prospect::WithLaterRecords { self.patience.abandoned_end(first) } else { None };
            rejected.retain(|rejection| rejection.prospect == prospect && end.is_none_or(|end| rejection.offset < end));
            return Ok(Err(rejected));
        }
        // The records before the violation are stored, unless some of them need a later one too.
        let stored = if self.commit_first(records, start, &mut progress).await?.is_empty() { start } else { 0 };
        self.patience.hold(host().clock.monotonic(), &records[stored..]);
        Ok(Ok(stored))
    }

    /// Returns the offsets of the deletes that are skipped with the rejected create of their row's new key.
    /// Alone, such a delete could cascade to rows that the source still has.
    async fn spared_deletes(&mut self, records: &[&(i64, Record)], rejected: &[Rejection]) -> Done<Vec<i64>> {
        let mut spared = Vec::new();
        for Rejection { offset, .. } in rejected {
            let at = records.partition_point(|(earlier, _)| earlier < offset);
            let is_pair =
                |(_, create): &&(i64, Record)| is_arrival(create) && departure(&records[..at], create).is_some();
            if !self.patience.may_reject || !records.get(at).is_some_and(is_pair) {
                continue;
            }
            let leaving = &records[self.departure_start(&records[..at])..at];
            let (deletes, _) = self.changes(leaving).await?;
            if let Some(delete) = deletes.first().filter(|delete| delete.shape.ties.may_cascade()) {
                tracing::warn!(
                    table = delete.shape.table,
                    offset,
                    "a row keeps its old key, because its new key is rejected"
                );
                let is_rejected = |offset: &i64| rejected.iter().any(|rejection| rejection.offset == *offset);
                spared.extend(leaving.iter().map(|(offset, _)| *offset).filter(|offset| !is_rejected(offset)));
            }
        }
        Ok(spared)
    }

    /// Returns the number of records before a delete at the end that waits for the create of its row's new key.
    async fn complete_length(&mut self, records: &[&(i64, Record)]) -> Done<usize> {
        let start = self.departure_start(records);
        if start == records.len() {
            return Ok(start);
        }
        let (deletes, bad) = Box::pin(self.changes(&records[start..])).await?;
        Ok(if bad.is_empty() && self.patience.awaits_arrival(&deletes) { start } else { records.len() })
    }

    fn departure_start(&self, records: &[&(i64, Record)]) -> usize {
        records.len() - if self.can_move() { departure_length(records) } else { 0 }
    }

    fn can_move(&self) -> bool {
        self.target.options.mode == Mode::Upsert && self.target.options.deletes
    }

    /// Gives the batch back without its bad records. Returns the result of `put`.
    fn reject(&mut self, batch: &mut Batch, rejected: &[Rejection]) -> Done<i64> {
        let earliest = rejected.iter().min_by_key(|rejection| rejection.offset);
        if let (Some(Rejection { offset, why, .. }), Some((last, _))) = (earliest, self.held.last())
            && offset <= last
            && self.patience.may_reject
        {
            batch.announce(&self.patience.abandon(*offset..last + 1));
            self.late_rejection = Some(Fault::Retry(format!("the target rejects offset {offset}: {why}")));
            // The offset stays where the last call has left it.
            return Ok(0);
        }
        for rejection in rejected {
            if rejection.prospect != Prospect::Final {
                rejection.note(&mut batch.refusals);
            }
            batch.reject(rejection.offset, &rejection.why)?;
        }
        Ok(batch.give_back())
    }

    /// Commits so many records. `whole` is the progress if that are all of them.
    async fn commit_first(
        &mut self,
        records: &[&(i64, Record)],
        count: usize,
        whole: &mut Progress<'_>,
    ) -> Done<Vec<Rejection>> {
        let next = records.get(count).map_or(whole.next, |(offset, _)| *offset);
        let stored = whole.refusals.cap(next);
        if count == 0 && self.claim.as_ref().is_none_or(|claim| claim.next.unwrap_or(0) == stored) {
            return Ok(Vec::new());
        }
        Box::pin(self.commit(&records[..count], &mut Progress { next, refusals: whole.refusals })).await
    }

    /// Stores all records with the next offset, or stores nothing and returns bad records.
    async fn commit(&mut self, records: &[&(i64, Record)], progress: &mut Progress<'_>) -> Done<Vec<Rejection>> {
        let target = self.target.clone();
        let (mut care, mut attempts) = (Care::Usual, 0);
        loop {
            let (changes, rejected) = self.changes(records).await?;
            if !rejected.is_empty() {
                return Ok(rejected);
            }
            let changes = Arc::new(changes);
            let next = progress.stored(&changes);
            let advance = self.claim.as_ref().map(|claim| claim.advance(next));
            let session = if attempts == 0 {
                target.share(&changes, advance.clone()).await?
            } else {
                Some(target.pool.take().await?)
            };
            let Some(mut session) = session else {
                self.note_commit(next, &changes, progress);
                return Ok(Vec::new());
            };
            let result = Box::pin(self.transact(&mut session, (advance.as_deref(), &changes), progress, care)).await;
            let failure = match result {
                Ok(()) => {
                    session.release().await;
                    self.note_commit(next, &changes, progress);
                    return Ok(Vec::new());
                }
                Err(Setback::Fenced) => return Err(self.fenced()),
                Err(Setback::Rejected(rejected)) => return roll_back(session).await.map(|()| rejected),
                Err(Setback::Failed(failure)) => failure,
            };
            attempts += 1;
            care = match (failure.cause, care) {
                (Cause::Conflict, _) if attempts < ATTEMPTS_MAX => care,
                (Cause::Row | Cause::NoTable | Cause::Definition, Care::Usual) => Care::Fresh,
                (Cause::Row, Care::Fresh) => Care::Sifting,
                _ => return Err(self.fault(failure)),
            };
            roll_back(session).await?;
            if failure.cause == Cause::Conflict {
                sleep(Duration::from_millis(host().chance.below("table sink", 20 * attempts))).await;
            } else {
                self.shapes.clear();
                target.forget_shapes().await;
            }
        }
    }

    fn note_commit(&mut self, next: i64, changes: &[Change], progress: &mut Progress<'_>) {
        self.claim.iter_mut().for_each(|claim| claim.next = Some(next));
        progress.note_accepted(changes);
    }

    fn fenced(&self) -> Fault {
        Fault::Retry(format!("another writer has taken the partition over in {}", self.target.options.offsets_table))
    }

    fn fault(&self, failure: Failure) -> Fault {
        let remedy = format!(
            "Make the table fit the records, with a unique index on the key that {} names",
            self.target.options.class.words().key
        );
        failure.with_remedy("write the records", &remedy)
    }

    /// Converts the records. Tables are created here, because that would end a transaction of MySQL.
    async fn changes(&mut self, records: &[&(i64, Record)]) -> Done<(Vec<Change>, Vec<Rejection>)> {
        let (mut changes, mut rejected) = (Vec::with_capacity(records.len()), Vec::new());
        self.shapes.retain(|(_, shape)| shape.is_some());
        for (at, (offset, record)) in records.iter().enumerate() {
            let change = match Event::of(&self.target.options, *offset, record) {
                Ok(Some(event)) => self.change(*offset, &event).await?,
                Ok(None) => Ok(None),
                Err(bad) => Err(bad),
            };
            match change {
                Ok(Some(change)) if change.action == Action::Move || (is_arrival(record) && self.can_move()) => {
                    push_arrival(&mut changes, change, departure(&records[..at], record));
                }
                Ok(Some(mut change)) => {
                    // A tombstone belongs to the transaction of the delete event before it.
                    if record.value.is_null() {
                        change.transaction = changes.last().and_then(|delete| delete.transaction);
                    }
                    changes.push(change);
                }
                Ok(None) => {}
                Err(BadRecord(why)) => rejected.push(Rejection::bad(*offset, why)),
            }
        }
        Ok((changes, rejected))
    }

    async fn change(&mut self, offset: i64, event: &Event<'_>) -> Done<Result<Option<Change>, BadRecord>> {
        let shape = match self.shapes.iter().rfind(|(signature, _)| event.has(signature)) {
            Some((_, Some(shape))) => Some(shape.clone()),
            Some((_, None)) if event.operation != Operation::Write => None,
            _ => match self.table(event) {
                Ok(table) => {
                    let shape = Box::pin(self.find_shape(table, event)).await?;
                    if let Some(shape) = shape.as_ref().filter(|_| event.operation == Operation::Delete) {
                        shape.ties.warn_of_cascades(&shape.table, event.partition());
                    }
                    self.remember(event.signature(), shape.clone());
                    shape
                }
                Err(bad) => return Ok(Err(bad)),
            },
        };
        Ok(shape.map(|shape| Change::new(self.target.literals(), offset, event, shape)).transpose())
    }

    /// Another writer may describe the table while this one waits for a session.
    async fn find_shape(&self, table: Table<'_>, event: &Event<'_>) -> Done<Option<Arc<Shape>>> {
        let target = &self.target;
        if let Some(shape) = target.known_shape(event).await {
            return Ok(Some(shape));
        }
        let permit = target.pool.permit().await?;
        if let Some(shape) = target.known_shape(event).await {
            return Ok(Some(shape));
        }
        let mut session = target.pool.lease(permit).await?;
        let shape = table.prepare(&mut session, event.operation).await?.map(Arc::new);
        if let Some(shape) = &shape {
            target.remember_shape(event.signature(), shape.clone()).await;
        }
        session.release().await;
        Ok(shape)
    }

    fn table(&self, event: &Event<'_>) -> Result<Table<'_>, BadRecord> {
        let literals = self.target.literals();
        let parts = event.table(&self.target.options);
        let name = parts.sql(literals.dialect, &self.target.options);
        let fields = event.fields(&self.target.options)?;
        if name.contains('\0') || fields.iter().any(|field| field.name.is_empty() || field.name.contains('\0')) {
            return Err(BadRecord("the name of the table or of a field is empty or holds the character NUL".into()));
        }
        Ok(Table { literals, parts, name, fields })
    }

    fn remember(&mut self, signature: Signature, shape: Option<Arc<Shape>>) {
        if shape.is_some() {
            // This shape may have created a table that an earlier delete did not find.
            self.shapes.retain(|(_, shape)| shape.is_some());
        }
        self.shapes.drain(..(self.shapes.len() + 1).saturating_sub(SHAPES_MAX));
        self.shapes.push((signature, shape));
    }

    /// `advance` are the statements that store the offset of the changes.
    async fn transact(
        &self,
        session: &mut Session,
        (advance, changes): (Option<&str>, &[Change]),
        progress: &mut Progress<'_>,
        care: Care,
    ) -> Result<(), Setback> {
        OnePartition.begin(session, advance.as_slice()).await?;
        match care {
            Care::Usual | Care::Fresh => {
                let mut script = Script::new(self.target.literals());
                script.add_changes(changes);
                apply(session, &script).await?;
            }
            Care::Sifting => RowSieve::new(session, self.target.literals(), progress.refusals, changes).sift().await?,
        }
        Ok(OnePartition.end(session, "COMMIT").await?)
    }
}

async fn roll_back(mut session: Lease<'_>) -> Done {
    OnePartition.end(&mut session, "ROLLBACK").await?;
    session.release().await;
    Ok(())
}
