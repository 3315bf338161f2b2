//! Writes each batch of a partition in one transaction.

use super::change::Change;
use super::event::{Event, Operation, Signature};
use super::literal::Literals;
use super::offsets::Claim;
use super::settings::Options;
use super::statements;
use super::table::{Shape, Table, qualified};
use crate::connection::{Cause, Dialect, Failure, Pool, Session};
use ottla_connect::data::BadRecord;
use ottla_connect::{Batch, Done, Fault, Writer, host, sleep};
use std::sync::Arc;
use std::time::Duration;

/// How often a transaction is begun before the task fails.
const ATTEMPTS_MAX: u64 = 8;
/// The search for bad rows stops at so many, so that a call stays short. The next call finds the others.
const REJECTED_MAX: usize = 100;
const SHAPES_MAX: usize = 256;

pub(crate) struct TableWriter {
    pub(super) options: Arc<Options>,
    pub(super) pool: Arc<Pool>,
    /// None if the target stores no offsets.
    pub(super) claim: Option<Claim>,
    /// None stands for a table that is not created yet.
    pub(super) shapes: Vec<(Signature, Option<Arc<Shape>>)>,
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
        if batch.records.is_empty() && self.claim.as_ref().is_none_or(|claim| claim.next.unwrap_or(0) == batch.end) {
            return Ok(batch.end);
        }
        let pool = self.pool.clone();
        let mut session = pool.take().await?;
        let rejected = Box::pin(self.store(&mut session, batch)).await?;
        session.release().await;
        for (offset, why) in &rejected {
            batch.reject(*offset, why)?;
        }
        if !rejected.is_empty() {
            return Ok(batch.give_back());
        }
        self.claim.iter_mut().for_each(|claim| claim.next = Some(batch.end));
        Ok(batch.end)
    }
}

impl TableWriter {
    /// Stores the whole batch, or stores nothing and returns bad records.
    async fn store(&mut self, session: &mut Session, batch: &Batch) -> Done<Vec<(i64, String)>> {
        let (mut care, mut attempts) = (Care::Usual, 0);
        loop {
            let (changes, rejected) = self.changes(session, batch).await?;
            if !rejected.is_empty() {
                return Ok(rejected);
            }
            let failure = match self.transact(session, &changes, batch.end, care).await {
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
    async fn changes(&mut self, session: &mut Session, batch: &Batch) -> Done<(Vec<Change>, Vec<(i64, String)>)> {
        let (mut changes, mut rejected) = (Vec::with_capacity(batch.records.len()), Vec::new());
        self.shapes.retain(|(_, shape)| shape.is_some());
        for (offset, record) in &batch.records {
            let change = match Event::of(&self.options, *offset, record) {
                Ok(Some(event)) => self.change(session, *offset, &event).await?,
                Ok(None) => Ok(None),
                Err(bad) => Err(bad),
            };
            match change {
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
        let (literals, name, fields) = (self.literals(), event.table(&self.options), event.fields(&self.options)?);
        if name.contains('\0') || fields.iter().any(|field| field.name.is_empty() || field.name.contains('\0')) {
            return Err(BadRecord("the name of the table or of a field is empty or holds the character NUL".into()));
        }
        Ok(Table { literals, name: qualified(literals.dialect, &self.options, &name), fields })
    }

    fn remember(&mut self, signature: Signature, shape: Option<Arc<Shape>>) {
        if shape.is_some() {
            // This shape may have created a table that an earlier delete did not find.
            self.shapes.retain(|(_, shape)| shape.is_some());
        }
        self.shapes.drain(..(self.shapes.len() + 1).saturating_sub(SHAPES_MAX));
        self.shapes.push((signature, shape));
    }

    async fn transact(&self, session: &mut Session, changes: &[Change], next: i64, care: Care) -> Result<(), Setback> {
        // The server ends the transaction of a frozen worker after 30 s, because its locks would block its successor.
        let begin = match session.dialect() {
            Dialect::Postgres => "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '30s'",
            Dialect::MySql => "SET wait_timeout = 30; BEGIN",
        };
        session.execute(begin).await?;
        if let Some(claim) = &self.claim {
            claim.advance(session, next).await?.map_err(Setback::Fenced)?;
        }
        match care {
            Care::Usual | Care::Fresh => self.apply(session, changes).await?,
            Care::Sifting => self.sift(session, changes).await?,
        }
        Ok(end(session, "COMMIT").await?)
    }

    async fn apply(&self, session: &mut Session, changes: &[Change]) -> Result<(), Failure> {
        for text in statements::texts(self.literals(), changes) {
            session.execute(&text).await?;
        }
        Ok(())
    }

    /// Applies the changes in their order, and halves each part that fails. A change is bad only if it fails alone.
    async fn sift(&self, session: &mut Session, changes: &[Change]) -> Result<(), Setback> {
        if session.dialect() == Dialect::Postgres {
            session.execute("SET CONSTRAINTS ALL IMMEDIATE").await?;
        }
        let (mut parts, mut rejected) = (vec![changes], Vec::new());
        while let Some(part) = parts.pop().filter(|_| rejected.len() < REJECTED_MAX) {
            session.execute("SAVEPOINT part").await?;
            if let Err(failure) = self.apply(session, part).await {
                if failure.cause != Cause::Row {
                    return Err(failure.into());
                }
                session.execute("ROLLBACK TO SAVEPOINT part").await?;
                match part {
                    [change] => {
                        rejected.push((change.offset, format!("table {}: {}", change.shape.table, failure.message)))
                    }
                    _ => parts.extend([&part[part.len() / 2..], &part[..part.len() / 2]]),
                }
            }
            session.execute("RELEASE SAVEPOINT part").await?;
        }
        if rejected.is_empty() { Ok(()) } else { Err(Setback::Rejected(rejected)) }
    }
}

/// Ends the transaction with COMMIT or ROLLBACK.
async fn end(session: &mut Session, verb: &str) -> Result<(), Failure> {
    let reset = if session.dialect() == Dialect::MySql { "; SET wait_timeout = DEFAULT" } else { "" };
    session.execute(&format!("{verb}{reset}")).await.map(drop)
}
