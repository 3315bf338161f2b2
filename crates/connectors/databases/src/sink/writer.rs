//! Writes each batch of a partition in one transaction.

use super::change::{Action, Change};
use super::event::{Event, Operation, Signature};
use super::offsets::Claim;
use super::settings::Mode;
use super::statements::Script;
use super::table::{Shape, Table};
use super::target::{SHAPES_MAX, SinkTarget};
use super::transaction::TransactionScope::OnePartition;
use super::transaction::{Setback, apply};
use super::unavailable::{departure, departure_length};
use crate::connection::{Cause, Dialect, Failure, Lease, Session};
use ottla_connector::data::BadRecord;
use ottla_connector::refusals::{Effect, Refusals};
use ottla_connector::{Batch, Done, Fault, Record, Writer, host, sleep};
use std::sync::Arc;
use std::time::Duration;

/// How often a transaction is begun before the task fails.
const ATTEMPTS_MAX: u64 = 8;
/// The search for bad rows stops at so many, so that a call stays short. The next call finds the others.
const REJECTED_MAX: usize = 100;
/// A delete waits for so many empty batches, a second each. Then the create of the new key is in another partition.
const QUIET_PUTS_MAX: u8 = 3;
const OTHER_KEY: &str = "a row with another key has the same values in a unique index";

pub(crate) struct TableWriter {
    target: Arc<SinkTarget>,
    /// None if the target stores no offsets.
    claim: Option<Claim>,
    /// None stands for a table that is not created yet.
    shapes: Vec<(Signature, Option<Arc<Shape>>)>,
    /// The delete and the tombstone of a changed key that have ended a batch. No stored or returned offset lies behind them.
    held: Vec<(i64, Record)>,
    /// The empty batches since the last record.
    quiet_puts: u8,
    /// A writer holds its first delete only behind other records, so that a delete that was rejected late is rejected in its batch.
    has_begun: bool,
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
        let ends_run = |change: &Change| change.offset >= capped && self.refusals.is_ended_by(effect(change));
        if changes.iter().any(ends_run) { self.next } else { capped }
    }

    fn note_accepted(&mut self, changes: &[Change]) {
        changes.iter().for_each(|change| self.refusals.note_accepted(change.offset, effect(change)));
    }
}

impl Writer for TableWriter {
    async fn put(&mut self, batch: &mut Batch) -> Done<i64> {
        let held = std::mem::take(&mut self.held);
        let records: Vec<_> = held.iter().chain(&batch.records).collect();
        self.quiet_puts = if batch.records.is_empty() { self.quiet_puts.saturating_add(1) } else { 0 };
        let (now, later) = records.split_at(records.len() - self.waiting_length(&records));
        let next = later.first().map_or(batch.end, |(offset, _)| *offset);
        let stored = batch.refusals.cap(next);
        let is_stored = now.is_empty() && self.claim.as_ref().is_none_or(|claim| claim.next.unwrap_or(0) == stored);
        let mut progress = Progress { next, refusals: &mut batch.refusals };
        let rejected = if is_stored { Vec::new() } else { Box::pin(self.commit(now, &mut progress)).await? };
        if rejected.is_empty() {
            self.has_begun |= !records.is_empty();
            self.held = later.iter().copied().cloned().collect();
            return Ok(next);
        }
        for (offset, why) in &rejected {
            if held.iter().any(|(earlier, _)| earlier == offset) {
                // Only a record of this batch can become a dead letter. The next writer begins with that record.
                return Err(Fault::Retry(format!("the target rejects offset {offset}: {why}")));
            }
            batch.reject(*offset, why)?;
        }
        self.held = held;
        Ok(batch.give_back())
    }
}

impl TableWriter {
    pub(super) fn new(target: Arc<SinkTarget>, claim: Option<Claim>) -> TableWriter {
        TableWriter { target, claim, shapes: Vec::new(), held: Vec::new(), quiet_puts: 0, has_begun: false }
    }

    /// Returns how many records at the end wait for the create of their row's new key.
    fn waiting_length(&self, records: &[&(i64, Record)]) -> usize {
        let length = departure_length(records);
        let is_all_so_far = !self.has_begun && length == records.len();
        let can_move = self.target.options.mode == Mode::Upsert && self.target.options.deletes;
        if can_move && !is_all_so_far && self.quiet_puts < QUIET_PUTS_MAX { length } else { 0 }
    }

    /// Stores all records with the next offset, or stores nothing and returns bad records.
    async fn commit(&mut self, records: &[&(i64, Record)], progress: &mut Progress<'_>) -> Done<Vec<(i64, String)>> {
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
    async fn changes(&mut self, records: &[&(i64, Record)]) -> Done<(Vec<Change>, Vec<(i64, String)>)> {
        let (mut changes, mut rejected) = (Vec::with_capacity(records.len()), Vec::new());
        self.shapes.retain(|(_, shape)| shape.is_some());
        for (at, (offset, record)) in records.iter().enumerate() {
            let change = match Event::of(&self.target.options, *offset, record) {
                Ok(Some(event)) => self.change(*offset, &event).await?,
                Ok(None) => Ok(None),
                Err(bad) => Err(bad),
            };
            match change {
                Ok(Some(mut change)) if change.action == Action::Move => {
                    let start = departure(&records[..at], record).unwrap_or(*offset);
                    let start = changes.partition_point(|earlier: &Change| earlier.offset < start);
                    change.old = changes.drain(start..).next().map(Box::new);
                    changes.push(change);
                }
                Ok(change) => changes.extend(change),
                Err(BadRecord(why)) => rejected.push((*offset, why)),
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
        let name = event.table(&self.target.options).sql(literals.dialect, &self.target.options);
        let fields = event.fields(&self.target.options)?;
        if name.contains('\0') || fields.iter().any(|field| field.name.is_empty() || field.name.contains('\0')) {
            return Err(BadRecord("the name of the table or of a field is empty or holds the character NUL".into()));
        }
        Ok(Table { literals, name, fields })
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
            Care::Sifting => self.sift(session, changes, progress).await?,
        }
        Ok(OnePartition.end(session, "COMMIT").await?)
    }

    /// Applies the changes in their order, and halves each part that fails. A change is bad only if it fails alone.
    /// The request of each part first keeps or undoes the part before it.
    async fn sift(
        &self,
        session: &mut Session,
        changes: &[Change],
        progress: &mut Progress<'_>,
    ) -> Result<(), Setback> {
        let mut opening = match session.dialect() {
            Dialect::Postgres => "SET CONSTRAINTS ALL IMMEDIATE; SAVEPOINT part",
            Dialect::MySql => "SAVEPOINT part",
        };
        let (mut parts, mut rejected) = (vec![changes], Vec::new());
        while let Some(part) = parts.pop().filter(|_| rejected.len() < REJECTED_MAX) {
            let mut script = Script::new(self.target.literals());
            script.push(opening.to_owned());
            script.add_changes(part);
            let failure = match apply(session, &script).await {
                Ok(()) => {
                    progress.note_accepted(part);
                    opening = "RELEASE SAVEPOINT part; SAVEPOINT part";
                    continue;
                }
                Err(Setback::Failed(failure)) if failure.cause == Cause::Row => failure,
                Err(setback @ (Setback::Failed(_) | Setback::Fenced)) => return Err(setback),
                Err(Setback::Rejected(moves)) => return Err(Setback::Rejected([rejected, moves].concat())),
            };
            opening = "ROLLBACK TO SAVEPOINT part";
            let [change] = part else {
                parts.extend([&part[part.len() / 2..], &part[..part.len() / 2]]);
                continue;
            };
            let why = reason(change, &failure);
            if !failure.is_duplicate {
                progress.refusals.note_refused(change.offset, effect(change), &why);
            }
            rejected.push((change.offset, why));
        }
        if rejected.is_empty() { Ok(()) } else { Err(Setback::Rejected(rejected)) }
    }
}

fn effect(change: &Change) -> Effect {
    if matches!(change.action, Action::Delete | Action::Truncate) { Effect::Delete } else { Effect::Write }
}

/// MySQL reports a collision with another key as the overflow of the sum with `~0` that guards its upserts.
fn reason(change: &Change, failure: &Failure) -> String {
    let is_guard =
        change.shape.guard().is_some() && ["in '~0 +", "in '(~(0) +"].iter().any(|sum| failure.message.contains(sum));
    format!("table {}: {}", change.shape.table, if is_guard { OTHER_KEY } else { &failure.message })
}

async fn roll_back(mut session: Lease<'_>) -> Done {
    OnePartition.end(&mut session, "ROLLBACK").await?;
    session.release().await;
    Ok(())
}
