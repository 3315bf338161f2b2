//! The requests of a transaction: its start with the offsets, its statements, and its end.

use super::change::{Action, Change};
use super::statements::{ResultCheck, Script};
use crate::connection::{Cause, Dialect, Failure, Session, Violation};
use ottla_connector::refusals::{Effect, Refusals};

const NO_OLD_ROW: &str = "the row has got a new key and lacks an unchanged large value, which no old row supplies. \
    That needs delete.enabled=true and a topic with one partition, or REPLICA IDENTITY FULL or binlog_row_image=FULL at the source";

/// Why a transaction has not committed.
pub(super) enum Setback {
    Failed(Failure),
    /// Another writer has taken a partition over.
    Fenced,
    Rejected(Vec<Rejection>),
}

/// A record that cannot be written.
pub(super) struct Rejection {
    pub(super) offset: i64,
    pub(super) why: String,
    pub(super) prospect: Prospect,
    /// The record's effect if its refusal is a sign of the target's state.
    pub(super) refused: Option<Effect>,
}

/// What could let a rejected record pass, from the most final rejection to the least.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Prospect {
    Final,
    /// It violates a constraint alone, but may pass with its source's transaction once other bad records are removed.
    WithItsTransaction,
    /// Its source's transaction may also go on in the next batch.
    WithLaterRecords,
}

impl Rejection {
    /// Returns the rejection of a record that the database has not seen.
    pub(super) fn bad(offset: i64, why: String) -> Rejection {
        Rejection { offset, why, prospect: Prospect::Final, refused: None }
    }

    pub(super) fn note(&self, refusals: &mut Refusals) {
        if let Some(effect) = self.refused {
            refusals.note_refused(self.offset, effect, &self.why);
        }
    }
}

/// Whose batches a transaction has.
#[derive(Clone, Copy)]
pub(super) enum TransactionScope {
    OnePartition,
    /// It waits only briefly for a lock, so that a blocked partition does not hold the others.
    Shared,
}

impl From<Failure> for Setback {
    fn from(failure: Failure) -> Setback {
        Setback::Failed(failure)
    }
}

impl TransactionScope {
    /// Begins the transaction with the statements of [`Claim::advance`](super::offsets::Claim::advance).
    pub(super) async fn begin(self, session: &mut Session, advances: &[&str]) -> Result<(), Setback> {
        // The server ends the transaction of a frozen worker after 30 s, because its locks would block its successor.
        let begin = match session.dialect() {
            Dialect::Postgres => "BEGIN; SET LOCAL idle_in_transaction_session_timeout = '30s'",
            Dialect::MySql => "SET wait_timeout = 30; BEGIN",
        };
        let lock_timeout = match (self, session.dialect()) {
            (TransactionScope::OnePartition, _) => None,
            (TransactionScope::Shared, Dialect::Postgres) => Some("SET LOCAL lock_timeout = '2s'"),
            (TransactionScope::Shared, Dialect::MySql) => Some(
                "SET @ottla_rows = @@innodb_lock_wait_timeout, @ottla_tables = @@lock_wait_timeout, \
                 innodb_lock_wait_timeout = 2, lock_wait_timeout = 2",
            ),
        };
        let statements = Vec::from_iter([begin].into_iter().chain(lock_timeout).chain(advances.iter().copied()));
        let matched = session.texts(&statements.join("; ")).await?;
        if matched == vec![["1"]; advances.len()] { Ok(()) } else { Err(Setback::Fenced) }
    }

    /// Ends the transaction with COMMIT or ROLLBACK.
    pub(super) async fn end(self, session: &mut Session, verb: &str) -> Result<(), Failure> {
        let reset = match (self, session.dialect()) {
            (_, Dialect::Postgres) => "",
            (TransactionScope::OnePartition, Dialect::MySql) => "; SET wait_timeout = DEFAULT",
            (TransactionScope::Shared, Dialect::MySql) => {
                "; SET wait_timeout = DEFAULT, innodb_lock_wait_timeout = @ottla_rows, lock_wait_timeout = @ottla_tables"
            }
        };
        session.execute(&format!("{verb}{reset}")).await.map(drop)
    }
}

/// Runs a script in the open transaction.
pub(super) async fn apply(session: &mut Session, script: &Script<'_>) -> Result<(), Setback> {
    let mut lost_moves = Vec::new();
    for request in &script.requests {
        session.check_size(&request.text)?;
        let mut results = session.texts(&request.text).await?.into_iter();
        for check in &request.checks {
            let [result] = results.next().unwrap_or_default();
            match check {
                ResultCheck::Rows { first, .. } if first.action == Action::Delete && result == "0" => {
                    let mut failure = Failure::new(Cause::Row, "no row has the old key".to_owned());
                    failure.violation = Some(Violation::MissingRow);
                    return Err(failure.into());
                }
                ResultCheck::Rows { expected, first } => {
                    lost_moves.extend(report_missing(first, expected.saturating_sub(result.parse().unwrap_or(0))));
                }
                ResultCheck::Ties { version, .. } if result == *version => {}
                ResultCheck::Ties { table, .. } => {
                    let message = format!("the foreign keys or triggers of {table} have changed");
                    return Err(Failure::new(Cause::Definition, message).into());
                }
            }
        }
    }
    if lost_moves.is_empty() { Ok(()) } else { Err(Setback::Rejected(lost_moves)) }
}

/// Reports the rows that patches have not met. Returns the rejection if the first change is a move.
fn report_missing(first: &Change, missing: usize) -> Option<Rejection> {
    let Change { offset, shape, .. } = first;
    if missing > 0 && first.action == Action::Move {
        return Some(Rejection::bad(*offset, format!("table {}: {NO_OLD_ROW}", shape.table)));
    }
    if missing > 0 {
        // An update can overtake its row in a snapshot by signal, which then brings the whole row.
        tracing::warn!(
            table = shape.table,
            rows = missing,
            near_offset = offset,
            "updates lack large values and their rows are missing, so they stay missing until a snapshot copies them"
        );
    }
    None
}
