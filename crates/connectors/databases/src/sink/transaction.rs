//! The requests of a transaction: its start with the offsets, its statements, and its end.

use super::change::{Action, Change};
use super::statements::{ResultCheck, Script};
use crate::connection::{Cause, Dialect, Failure, Session, Violation};
use ottla_connector::progress::report_progress;
use ottla_connector::refusals::{Effect, Refusals};
use std::collections::BTreeSet;

const NO_OLD_ROW: &str = "the row has got a new key and lacks an unchanged large value, which no old row supplies. \
    That needs delete.enabled=true and a topic with one partition, or REPLICA IDENTITY FULL or binlog_row_image=FULL at the source";
const NO_MOVED_ROW: &str = "the row gets another parent, but the table lacks it. The delete of its old parent may have come \
    first from another partition, and cascaded to the row and its children. Copy those rows from the source. \
    To prevent this, send the changes of these tables through one topic with one partition";

/// Why a transaction has not committed.
pub(super) enum Setback {
    Failed(Failure),
    /// Another writer has taken a partition over.
    Fenced,
    /// A table has got a foreign key or a trigger, or one of its children a mark.
    Outdated,
    Rejected(Vec<Rejection>),
}

/// A record that cannot be written.
pub(super) struct Rejection {
    pub(super) offset: i64,
    pub(super) why: String,
    /// The record's effect if its refusal is a sign of the target's state.
    pub(super) refused: Option<Effect>,
}

/// What a committed transaction has not applied.
#[derive(Default)]
pub(super) struct Leftovers {
    /// The offsets of the blocked changes, and of the changes that must not overtake them.
    pub(super) offsets: BTreeSet<i64>,
    pub(super) blocked: Vec<BlockedChange>,
}

/// A change that other records may let pass.
pub(super) struct BlockedChange {
    pub(super) rejection: Rejection,
    /// Whether the sink holds it back. Otherwise the database refuses it.
    pub(super) would_cascade: bool,
    /// Whether it violates a foreign key although its log is complete, so that another record will end the violation.
    pub(super) awaits_relative: bool,
}

impl Rejection {
    /// Returns the rejection of a record that the database has not seen.
    pub(super) fn bad(offset: i64, why: String) -> Rejection {
        Rejection { offset, why, refused: None }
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
        let answer = session.texts(&request.text).await;
        // A bulk delete can take several requests for each row. A restart would begin them again, and so never finish.
        report_progress();
        let mut results = answer?.into_iter();
        for check in &request.checks {
            let [result] = results.next().unwrap_or_default();
            match check {
                ResultCheck::Rows { first, .. } if first.action == Action::Delete && result == "0" => {
                    return Err(violated(Violation::MissingRow, "no row has the old key".to_owned()));
                }
                ResultCheck::Rows { expected, first } => {
                    lost_moves.extend(report_missing(first, expected.saturating_sub(result.parse().unwrap_or(0))));
                }
                ResultCheck::NoChildren { child } if result != "0" => {
                    let message = format!(
                        "the change would cascade to rows of {child}, which the source has not changed in that way so far. \
                         Let the sink of that table catch up. If no record changes those rows, update or delete them, \
                         or drop the foreign key in the target"
                    );
                    return Err(violated(Violation::Cascade, message));
                }
                ResultCheck::Version(version) if result != *version => return Err(Setback::Outdated),
                ResultCheck::NoChildren { .. } | ResultCheck::Version(_) | ResultCheck::Lock => {}
            }
        }
    }
    if lost_moves.is_empty() { Ok(()) } else { Err(Setback::Rejected(lost_moves)) }
}

fn violated(violation: Violation, message: String) -> Setback {
    let mut failure = Failure::new(Cause::Row, message);
    failure.violation = Some(violation);
    failure.into()
}

/// Reports the rows that patches have not met. Returns the rejection if the first change needs its row.
fn report_missing(first: &Change, missing: usize) -> Option<Rejection> {
    let Change { offset, shape, .. } = first;
    if missing > 0 && (first.action == Action::Move || first.leaves_parent) {
        let why = if first.leaves_parent { NO_MOVED_ROW } else { NO_OLD_ROW };
        return Some(Rejection::bad(*offset, format!("table {}: {why}", shape.table)));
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
