//! Writes each batch of a partition in one transaction.

use super::change::{Action, Change};
use super::event::{Event, Operation, Signature};
use super::literal::Literals;
use super::offsets::Claim;
use super::settings::{Mode, Options};
use super::statements::{self, Step};
use super::table::{Shape, Table};
use super::unavailable::{departure, departure_length};
use crate::connection::{Cause, Dialect, Failure, Pool, Session};
use ottla_connector::data::BadRecord;
use ottla_connector::refusals::{Effect, Refusals};
use ottla_connector::{Batch, Done, Fault, Record, Writer, host, sleep};
use std::sync::Arc;
use std::time::Duration;

/// How often a transaction is begun before the task fails.
const ATTEMPTS_MAX: u64 = 8;
/// The search for bad rows stops at so many, so that a call stays short. The next call finds the others.
const REJECTED_MAX: usize = 100;
const SHAPES_MAX: usize = 256;
/// A delete waits for so many empty batches, a second each. Then the create of the new key is in another partition.
const QUIET_PUTS_MAX: u8 = 3;
const NO_OLD_ROW: &str = "the row has got a new key and lacks an unchanged large value, which no old row supplies. \
    That needs delete.enabled=true and a topic with one partition, or REPLICA IDENTITY FULL or binlog_row_image=FULL at the source";
const OTHER_KEY: &str = "a row with another key has the same values in a unique index";

pub(crate) struct TableWriter {
    options: Arc<Options>,
    pool: Arc<Pool>,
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

/// Why a transaction has not committed.
enum Setback {
    Failed(Failure),
    Fenced(Fault),
    /// The offsets of bad records with the reasons.
    Rejected(Vec<(i64, String)>),
}

impl From<Failure> for Setback {
    fn from(failure: Failure) -> Setback {
        Setback::Failed(failure)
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
        let rejected = if is_stored { Vec::new() } else { self.commit(now, &mut progress).await? };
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
    pub(super) fn new(options: Arc<Options>, pool: Arc<Pool>, claim: Option<Claim>) -> TableWriter {
        TableWriter { options, pool, claim, shapes: Vec::new(), held: Vec::new(), quiet_puts: 0, has_begun: false }
    }

    /// Returns how many records at the end wait for the create of their row's new key.
    fn waiting_length(&self, records: &[&(i64, Record)]) -> usize {
        let length = departure_length(records);
        let is_all_so_far = !self.has_begun && length == records.len();
        let can_move = self.options.mode == Mode::Upsert && self.options.deletes;
        if can_move && !is_all_so_far && self.quiet_puts < QUIET_PUTS_MAX { length } else { 0 }
    }

    /// Stores all records with the next offset, or stores nothing and returns bad records.
    async fn commit(&mut self, records: &[&(i64, Record)], progress: &mut Progress<'_>) -> Done<Vec<(i64, String)>> {
        let pool = self.pool.clone();
        let mut session = pool.take().await?;
        let rejected = Box::pin(self.store(&mut session, records, progress)).await?;
        session.release().await;
        Ok(rejected)
    }

    async fn store(
        &mut self,
        session: &mut Session,
        records: &[&(i64, Record)],
        progress: &mut Progress<'_>,
    ) -> Done<Vec<(i64, String)>> {
        let (mut care, mut attempts) = (Care::Usual, 0);
        loop {
            let (changes, rejected) = self.changes(session, records).await?;
            if !rejected.is_empty() {
                return Ok(rejected);
            }
            let failure = match self.transact(session, &changes, progress, care).await {
                Ok(()) => return Ok(Vec::new()),
                Err(Setback::Fenced(fault)) => return Err(fault),
                Err(Setback::Rejected(rejected)) => {
                    return end(session, "ROLLBACK").await.map(|()| rejected).map_err(Fault::from);
                }
                Err(Setback::Failed(failure)) => failure,
            };
            attempts += 1;
            care = match (failure.cause, care) {
                (Cause::Conflict, _) if attempts < ATTEMPTS_MAX => care,
                (Cause::Row | Cause::NoTable | Cause::Definition, Care::Usual) => Care::Fresh,
                (Cause::Row, Care::Fresh) => Care::Sifting,
                _ => return Err(self.fault(failure)),
            };
            end(session, "ROLLBACK").await?;
            if failure.cause == Cause::Conflict {
                sleep(Duration::from_millis(host().chance.below("table sink", 20 * attempts))).await;
            } else {
                self.shapes.clear();
            }
        }
    }

    fn fault(&self, failure: Failure) -> Fault {
        let remedy = format!(
            "Make the table fit the records, with a unique index on the key that {} names",
            self.options.class.words().key
        );
        failure.with_remedy("write the records", &remedy)
    }

    fn literals(&self) -> Literals<'_> {
        Literals { dialect: self.pool.url.dialect, options: &self.options }
    }

    /// Converts the records. Tables are created here, because that would end a transaction of MySQL.
    async fn changes(
        &mut self,
        session: &mut Session,
        records: &[&(i64, Record)],
    ) -> Done<(Vec<Change>, Vec<(i64, String)>)> {
        let (mut changes, mut rejected) = (Vec::with_capacity(records.len()), Vec::new());
        self.shapes.retain(|(_, shape)| shape.is_some());
        for (at, (offset, record)) in records.iter().enumerate() {
            let change = match Event::of(&self.options, *offset, record) {
                Ok(Some(event)) => self.change(session, *offset, &event).await?,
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

    async fn change(
        &mut self,
        session: &mut Session,
        offset: i64,
        event: &Event<'_>,
    ) -> Done<Result<Option<Change>, BadRecord>> {
        let shape = match self.shapes.iter().rfind(|(signature, _)| event.has(signature)) {
            Some((_, Some(shape))) => Some(shape.clone()),
            Some((_, None)) if event.operation != Operation::Write => None,
            _ => match self.table(event) {
                Ok(table) => {
                    let shape = Box::pin(table.prepare(session, event.operation)).await?.map(Arc::new);
                    self.remember(event.signature(), shape.clone());
                    shape
                }
                Err(bad) => return Ok(Err(bad)),
            },
        };
        Ok(shape.map(|shape| Change::new(self.literals(), offset, event, shape)).transpose())
    }

    fn table(&self, event: &Event<'_>) -> Result<Table<'_>, BadRecord> {
        let literals = self.literals();
        let name = event.table(&self.options).sql(literals.dialect, &self.options);
        let fields = event.fields(&self.options)?;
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

    async fn transact(
        &mut self,
        session: &mut Session,
        changes: &[Change],
        progress: &mut Progress<'_>,
        care: Care,
    ) -> Result<(), Setback> {
        // The server ends the transaction of a frozen worker after 30 s, because its locks would block its successor.
        let begin = match session.dialect() {
            Dialect::Postgres => "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '30s'",
            Dialect::MySql => "SET wait_timeout = 30; BEGIN",
        };
        session.execute(begin).await?;
        let next = progress.stored(changes);
        if let Some(claim) = &self.claim {
            claim.advance(session, next).await?.map_err(Setback::Fenced)?;
        }
        match care {
            Care::Usual | Care::Fresh => self.apply(session, changes).await?,
            Care::Sifting => self.sift(session, changes, progress).await?,
        }
        end(session, "COMMIT").await?;
        self.claim.iter_mut().for_each(|claim| claim.next = Some(next));
        progress.note_accepted(changes);
        Ok(())
    }

    async fn apply(&self, session: &mut Session, changes: &[Change]) -> Result<(), Setback> {
        for step in statements::steps(self.literals(), changes) {
            match step {
                Step::Apply(text) => drop(session.execute(&text).await?),
                Step::Count { query, expected, first } => {
                    let found = session.texts(&query).await?.first().and_then(|[count]| count.parse().ok());
                    let missing = expected.saturating_sub(found.unwrap_or(0));
                    let Change { offset, shape, .. } = first;
                    if missing > 0 && first.action == Action::Move {
                        return Err(Setback::Rejected(vec![(*offset, format!("table {}: {NO_OLD_ROW}", shape.table))]));
                    }
                    // An update can overtake its row in a snapshot by signal, which then brings the whole row.
                    if missing > 0 {
                        tracing::warn!(
                            table = shape.table,
                            rows = missing,
                            near_offset = offset,
                            "updates lack large values and their rows are missing, so they stay missing until a snapshot copies them"
                        );
                    }
                }
            }
        }
        Ok(())
    }

    /// Applies the changes in their order, and halves each part that fails. A change is bad only if it fails alone.
    async fn sift(
        &self,
        session: &mut Session,
        changes: &[Change],
        progress: &mut Progress<'_>,
    ) -> Result<(), Setback> {
        if session.dialect() == Dialect::Postgres {
            session.execute("SET CONSTRAINTS ALL IMMEDIATE").await?;
        }
        let (mut parts, mut rejected) = (vec![changes], Vec::new());
        while let Some(part) = parts.pop().filter(|_| rejected.len() < REJECTED_MAX) {
            session.execute("SAVEPOINT part").await?;
            if let Err(setback) = self.apply(session, part).await {
                let failure = match setback {
                    Setback::Failed(failure) if failure.cause == Cause::Row => failure,
                    Setback::Failed(_) | Setback::Fenced(_) => return Err(setback),
                    Setback::Rejected(moves) => return Err(Setback::Rejected([rejected, moves].concat())),
                };
                session.execute("ROLLBACK TO SAVEPOINT part").await?;
                match part {
                    [change] => {
                        let why = reason(change, &failure);
                        if !failure.is_duplicate {
                            progress.refusals.note_refused(change.offset, effect(change), &why);
                        }
                        rejected.push((change.offset, why));
                    }
                    _ => parts.extend([&part[part.len() / 2..], &part[..part.len() / 2]]),
                }
            } else {
                progress.note_accepted(part);
            }
            session.execute("RELEASE SAVEPOINT part").await?;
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

/// Ends the transaction with COMMIT or ROLLBACK.
async fn end(session: &mut Session, verb: &str) -> Result<(), Failure> {
    let reset = if session.dialect() == Dialect::MySql { "; SET wait_timeout = DEFAULT" } else { "" };
    session.execute(&format!("{verb}{reset}")).await.map(drop)
}
