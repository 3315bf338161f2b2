//! Reads tables in chunks, each with the set of transactions that its snapshot sees.

use super::rows::{Collector, Described, definition, grant, select};
use super::tables;
use crate::changes::{Chunk, Patterns, Position, Query, Seen, Session, Table, TableId};
use crate::postgres::server::{CLOCK_US, INSUFFICIENT_PRIVILEGE, LOG_END, Server, Stamp, VERSION_13, literal};
use crate::postgres::wire::Connection;
use ottla_connector::{Done, Fault, host};
use std::sync::Arc;
use std::time::Duration;

/// The transactions that may have committed in the log without being visible. Their locks outlive that state.
/// A session that waits for its client, a lock or a timer has not committed. The state of other users may be hidden.
const COMMITTING: &str = "SELECT transactionid FROM pg_locks l LEFT JOIN pg_stat_activity a ON a.pid = l.pid \
    WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock' AND granted \
      AND coalesce(datname = current_database(), true) AND coalesce(state NOT LIKE 'idle in%', true) \
      AND coalesce(wait_event NOT IN ('PgSleep', 'transactionid', 'relation', 'tuple', 'advisory'), true)";
/// A wait for transactions is logged after this time.
const PATIENCE: Duration = Duration::from_secs(10);

pub(crate) struct PostgresSession {
    server: Arc<Server>,
    connection: Connection,
    /// The table that was described last.
    described: Option<Described>,
    /// The snapshot of the last chunk.
    moment: Option<Moment>,
    /// Whether the transaction of a table without a key is open.
    has_cursor: bool,
    awaited: Option<Awaited>,
}

/// What a snapshot sees, and when it was taken.
#[derive(Clone)]
struct Moment {
    seen: Seen,
    end: u64,
    micros: i64,
    xmax: u32,
}

struct Awaited {
    xids: Vec<[String; 1]>,
    /// When the wait is logged, in nanoseconds.
    report_at: u64,
}

impl PostgresSession {
    pub(in crate::postgres) async fn open(server: Arc<Server>) -> Done<PostgresSession> {
        let connection = server.connect().await?;
        Ok(PostgresSession { server, connection, described: None, moment: None, has_cursor: false, awaited: None })
    }

    async fn close_cursor(&mut self) -> Done {
        if std::mem::take(&mut self.has_cursor) {
            self.connection.execute("ROLLBACK", &[]).await?;
        }
        Ok(())
    }

    /// Returns the statements that read a chunk. The rows come first, and then the facts about their snapshot.
    fn statements(&self, described: &Described, query: &Query<'_>) -> String {
        let count = query.rows_max;
        if self.has_cursor {
            return format!("FETCH {count} FROM rows");
        }
        // A rewrite of the table is invisible to older snapshots, so the lock precedes the snapshot.
        let lock =
            if described.may_lock { format!("LOCK {} IN ACCESS SHARE MODE;", described.source) } else { "".into() };
        let snapshot = snapshot_function(&self.server);
        let definition = definition(&described.oid.to_string());
        let facts = format!("SELECT {snapshot}(), pg_is_in_recovery(), {LOG_END}, {CLOCK_US}, {definition}");
        let (begin, select) = ("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY", select(described, query));
        if query.table.key.is_empty() {
            format!("{begin}; {lock} DECLARE rows NO SCROLL CURSOR FOR {select}; FETCH {count} FROM rows; {facts}")
        } else {
            format!("{begin}; {lock} {select} LIMIT {count}; {facts}; COMMIT")
        }
    }

    /// Notes the snapshot of a chunk from the facts of [`PostgresSession::statements`].
    fn observe(&mut self, [snapshot, is_standby, end, micros, _]: [String; 5]) -> Done {
        let (seen, xmax) = seen(&snapshot, is_standby == "t")
            .ok_or_else(|| Fault::Retry(format!("PostgreSQL returns the snapshot {snapshot}, which cannot be read")))?;
        // If no transaction has ended since the last chunk, the stream need not pass the log of other work.
        let same = self.moment.as_ref().filter(|last| last.seen == seen && is_standby != "t");
        let end = same.map_or(end.parse()?, |last| last.end);
        self.moment = Some(Moment { seen, end, micros: micros.parse()?, xmax });
        Ok(())
    }

    /// A new session has not described the table of a query.
    async fn ensure_described(&mut self, table: &Table) -> Done {
        let is_known = self.described.as_ref().is_some_and(|known| *known.shape.table == *table);
        if !is_known && self.describe(&table.id).await?.as_deref() != Some(table) {
            return Err(altered());
        }
        Ok(())
    }
}

impl Session for PostgresSession {
    async fn tables(&mut self, wanted: &Patterns) -> Done<Vec<TableId>> {
        self.close_cursor().await?;
        tables::list(&mut self.connection, &self.server, wanted).await
    }

    async fn describe(&mut self, table: &TableId) -> Done<Option<Arc<Table>>> {
        self.close_cursor().await?;
        self.described = Described::read(&mut self.connection, &self.server, table).await?;
        Ok(self.described.as_ref().map(|described| described.shape.table.clone()))
    }

    async fn settle(&mut self) -> Done<bool> {
        self.close_cursor().await?;
        let (running, now) = (self.connection.rows(COMMITTING).await?, host().clock.monotonic());
        let awaited =
            self.awaited.get_or_insert_with(|| Awaited { xids: running.clone(), report_at: (now + PATIENCE).0 });
        awaited.xids.retain(|xid| running.contains(xid));
        if now.0 >= awaited.report_at {
            awaited.report_at = u64::MAX;
            let xids = awaited.xids.concat();
            tracing::warn!(
                ?xids,
                "a snapshot waits for transactions; end them, or grant pg_read_all_stats to the user"
            );
        }
        Ok(self.awaited.take_if(|awaited| awaited.xids.is_empty()).is_some())
    }

    async fn chunk(&mut self, query: &Query<'_>) -> Done<Chunk> {
        if query.after.is_none() {
            self.close_cursor().await?;
        }
        self.ensure_described(query.table).await?;
        let statements = self.statements(self.described.as_ref().expect("the table is described"), query);
        let Described { shape, definition, .. } = self.described.as_mut().expect("the table is described");
        let grant = grant(&self.server, &query.table.id);
        let mut collector = Collector::new(&self.server, shape);
        self.connection.run(&statements, &[(INSUFFICIENT_PRIVILEGE, &grant)], |reply| collector.take(reply)).await?;
        let last = collector.last_key()?;
        let Collector { rows, facts, .. } = collector;
        match facts {
            Some([.., current]) if current != *definition => return Err(altered()),
            Some(facts) => self.observe(facts)?,
            None => {}
        }
        self.has_cursor = query.table.key.is_empty();
        if rows.len() < query.rows_max {
            self.close_cursor().await?;
        }
        let Moment { seen, end, micros, xmax } = self.moment.clone().expect("the first chunk has facts");
        let origin =
            self.server.origin(&query.table.id, &Stamp { micros, xid: Some(xmax), lsn: end, ..Stamp::default() });
        Ok(Chunk { rows, last, seen, end: Position(end), origin })
    }

    async fn execute(&mut self, statement: &str) -> Done {
        self.close_cursor().await?;
        self.connection.execute(statement, &[]).await
    }

    async fn retained_bytes(&mut self) -> Done<Option<u64>> {
        let slot = literal(&self.server.settings.slot);
        let query =
            format!("SELECT {LOG_END} - (restart_lsn - '0/0') FROM pg_replication_slots WHERE slot_name = {slot}");
        Ok(Some(self.connection.rows(&query).await?.pop().and_then(|[bytes]| bytes.parse().ok()).unwrap_or(0)))
    }
}

pub(super) fn snapshot_function(server: &Server) -> &'static str {
    if server.version >= VERSION_13 { "pg_current_snapshot" } else { "txid_current_snapshot" }
}

fn altered() -> Fault {
    Fault::Retry("the table was altered; its copy goes on after the restart of the task".to_owned())
}

/// Reads `xmin:xmax:running,running`, and returns it with `xmax`. The ids lose their epochs, because the log has none.
pub(super) fn seen(snapshot: &str, is_standby: bool) -> Option<(Seen, u32)> {
    let ids = snapshot.split_terminator([':', ',']).map(|id| id.parse::<u64>().ok().map(|id| id as u32));
    let [xmin, xmax, running @ ..] = &ids.collect::<Option<Vec<u32>>>()?[..] else { return None };
    // A standby does not list its running transactions, so only those before `xmin` are known to be seen.
    Some((Seen::Xids { xmax: if is_standby { *xmin } else { *xmax }, running: running.to_vec() }, *xmax))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::Transaction;

    fn held(snapshot: &str, is_standby: bool, xids: &[u64]) -> Vec<bool> {
        let (seen, _) = seen(snapshot, is_standby).unwrap();
        xids.iter().map(|number| seen.holds(Transaction { origin: 0, number: *number })).collect()
    }

    #[test]
    fn snapshot_holds_ended_transactions_across_the_wrap_of_ids() {
        let xids = [4_294_967_290, 4_294_967_295, 3, 4, 5];
        assert_eq!(
            held("4294967295:4294967301:4294967295,4294967300", false, &xids),
            [true, false, true, false, false]
        );
    }

    #[test]
    fn snapshot_of_a_standby_holds_nothing_from_its_oldest_running_transaction() {
        assert_eq!(held("10:20:", true, &[9, 10, 19]), [true, false, false]);
        assert_eq!(held("10:20:", false, &[9, 10, 19]), [true, true, true]);
    }
}
