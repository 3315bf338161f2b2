//! The requests of a transaction: its start with the offsets, its statements, and its end.

use super::change::{Action, Change};
use super::statements::{RowCount, Script};
use crate::connection::{Dialect, Failure, Session};

const NO_OLD_ROW: &str = "the row has got a new key and lacks an unchanged large value, which no old row supplies. \
    That needs delete.enabled=true and a topic with one partition, or REPLICA IDENTITY FULL or binlog_row_image=FULL at the source";

/// Why a transaction has not committed.
pub(super) enum Setback {
    Failed(Failure),
    /// Another writer has taken a partition over.
    Fenced,
    /// The offsets of bad records with the reasons.
    Rejected(Vec<(i64, String)>),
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
        let mut found = session.texts(&request.text).await?.into_iter();
        for RowCount { expected, first } in &request.counts {
            let missing = expected.saturating_sub(found.next().and_then(|[count]| count.parse().ok()).unwrap_or(0));
            let Change { offset, shape, .. } = first;
            if missing > 0 && first.action == Action::Move {
                lost_moves.push((*offset, format!("table {}: {NO_OLD_ROW}", shape.table)));
            } else if missing > 0 {
                // An update can overtake its row in a snapshot by signal, which then brings the whole row.
                tracing::warn!(
                    table = shape.table,
                    rows = missing,
                    near_offset = offset,
                    "updates lack large values and their rows are missing, so they stay missing until a snapshot copies them"
                );
            }
        }
    }
    if lost_moves.is_empty() { Ok(()) } else { Err(Setback::Rejected(lost_moves)) }
}
