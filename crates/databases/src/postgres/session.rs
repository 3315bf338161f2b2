//! Reads tables in chunks, each with the set of transactions that its snapshot sees.

use super::catalogue::{self, Layout, Shape};
use super::server::{CLOCK_US, INSUFFICIENT_PRIVILEGE, LOG_END, Server, Stamp, VERSION_13, literal, qualified, quote};
use super::wire::{Connection, Fields, Reply, texts};
use crate::changes::{Chunk, Position, Query, Row, Seen, Session, Table, TableId};
use ottla_connect::{Done, Fault, Value, host};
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

struct Described {
    shape: Shape,
    oid: u32,
    /// `FROM` and this text name the table's own rows.
    source: String,
    /// `LOCK TABLE` needs the privilege SELECT on the whole table.
    may_lock: bool,
    /// The names and types of the columns, to notice an `ALTER TABLE`.
    definition: String,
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

/// Collects the results of the statements of a chunk.
struct Collector<'a> {
    server: &'a Server,
    shape: &'a mut Shape,
    /// The results that have begun. The rows of the table are the first.
    results: usize,
    /// For each column of the first result, its index in the table.
    places: Vec<Option<usize>>,
    rows: Vec<Row>,
    last_row: Vec<u8>,
    facts: Option<[String; 5]>,
}

impl PostgresSession {
    pub(super) async fn open(server: Arc<Server>) -> Done<PostgresSession> {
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
        let snapshot = if self.server.version >= VERSION_13 { "pg_current_snapshot" } else { "txid_current_snapshot" };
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
    async fn tables(&mut self) -> Done<Vec<TableId>> {
        self.close_cursor().await?;
        let tables = catalogue::captured(&mut self.connection, &self.server).await?;
        Ok(tables.into_iter().map(|(table, _)| table).collect())
    }

    async fn describe(&mut self, table: &TableId) -> Done<Option<Arc<Table>>> {
        self.close_cursor().await?;
        let query = format!(
            "SELECT c.oid, relkind, has_table_privilege(c.oid, 'SELECT'), {} \
             FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = {} AND relname = {}",
            definition("c.oid"),
            literal(&table.namespace),
            literal(&table.name)
        );
        let Some([oid, kind, may_lock, definition]) = self.connection.rows(&query).await?.pop() else {
            return Ok(None);
        };
        let layout = Layout::read(&mut self.connection, &self.server, oid.parse()?, table.clone()).await?;
        let shape = layout.shape(&mut self.connection, &self.server).await?;
        // Tables that inherit from this one have topics of their own, and may repeat its keys.
        let source = format!("{}{}", if kind == "p" { "" } else { "ONLY " }, qualified(table));
        let described = Described { shape, oid: layout.oid, source, may_lock: may_lock == "t", definition };
        Ok(Some(self.described.insert(described).shape.table.clone()))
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
        let grant =
            format!("Run GRANT SELECT ON {} TO {}", qualified(&query.table.id), quote(&self.server.endpoint.user));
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

impl<'a> Collector<'a> {
    fn new(server: &'a Server, shape: &'a mut Shape) -> Collector<'a> {
        Collector { server, shape, results: 0, places: Vec::new(), rows: Vec::new(), last_row: Vec::new(), facts: None }
    }

    fn take(&mut self, reply: Reply<'_>) -> Done {
        match (reply, self.results) {
            (Reply::Columns(names), 0) => {
                let columns = &self.shape.table.columns;
                self.places = names.iter().map(|name| columns.iter().position(|column| column.name == *name)).collect();
                self.results = 1;
            }
            (Reply::Columns(_), _) => self.results += 1,
            (Reply::Row(fields), 1) => self.push(fields)?,
            (Reply::Row(fields), _) => self.facts = Some(texts(fields)?),
        }
        Ok(())
    }

    fn push(&mut self, mut fields: Fields<'_>) -> Done {
        self.last_row.clear();
        self.last_row.extend_from_slice(fields.0);
        let mut row = vec![Value::Null; self.shape.forms.len()];
        for place in &self.places {
            if let (Some(text), Some(at)) = (fields.value()?, *place) {
                row[at] = self.shape.value(at, text, self.server)?;
            }
        }
        self.rows.push(row);
        Ok(())
    }

    /// Returns the key of the last row as PostgreSQL has written it.
    fn last_key(&self) -> Done<Vec<String>> {
        let (key, mut fields) = (&self.shape.table.key, Fields(&self.last_row));
        if self.rows.is_empty() {
            return Ok(Vec::new());
        }
        let mut last = vec![String::new(); key.len()];
        for place in &self.places {
            if let (Some(text), Some(at)) = (fields.value()?, key.iter().position(|at| Some(*at) == *place)) {
                last[at] = text.to_owned();
            }
        }
        Ok(last)
    }
}

/// Returns the query for the rows behind the last key. A line break ends any comment in the user's SQL.
fn select(described: &Described, query: &Query<'_>) -> String {
    let (table, forms) = (query.table, &described.shape.forms);
    let needed = table.columns.iter().zip(forms).filter(|(_, form)| form.is_some());
    let columns: Vec<String> = needed.map(|(column, _)| quote(&column.name)).collect();
    let mut select = match query.select {
        Some(select) => format!("SELECT * FROM ({select}\n) AS {}", quote(&table.id.name)),
        None => format!("SELECT {} FROM {}", columns.join(", "), described.source),
    };
    select += &format!(" WHERE ({}\n)", query.condition.unwrap_or("true"));
    if !table.key.is_empty() {
        let key = table.key.iter().map(|at| quote(&table.columns[*at].name)).collect::<Vec<_>>().join(", ");
        if let Some(after) = query.after {
            let after: Vec<String> = after.iter().map(|text| literal(text)).collect();
            select += &format!(" AND ({key}) > ({})", after.join(", "));
        }
        select += &format!(" ORDER BY {key}");
    }
    select
}

/// Returns an expression whose text changes with the columns of a table.
fn definition(oid: &str) -> String {
    format!(
        "(SELECT array_agg((attname, atttypid, atttypmod) ORDER BY attnum) FROM pg_attribute \
          WHERE attrelid = {oid} AND attnum > 0)"
    )
}

fn altered() -> Fault {
    Fault::Retry("the table was altered; its copy goes on after the restart of the task".to_owned())
}

/// Reads `xmin:xmax:running,running`, and returns it with `xmax`. The ids lose their epochs, because the log has none.
fn seen(snapshot: &str, is_standby: bool) -> Option<(Seen, u32)> {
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
