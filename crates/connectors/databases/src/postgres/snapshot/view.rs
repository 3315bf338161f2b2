//! One transaction from which the first snapshot reads all tables.
//!
//! A cursor brings the rows in the form that the log has, at the same cost for the worker as `COPY`.

use super::rows::{Collector, Described, grant, select};
use super::session::{seen, snapshot_function};
use super::tables;
use crate::changes::{Batch, Held, Moment, Offset, Origin, Patterns, Position, Query, Table, TableId, Taker, View};
use crate::postgres::server::{CLOCK_US, INSUFFICIENT_PRIVILEGE, Server, Stamp, literal, qualified};
use crate::postgres::stream::Place;
use crate::postgres::wire::{Connection, Reply};
use ottla_connector::{Done, Fault};
use std::sync::Arc;

/// The transaction lasts as long as the copy. A scan that joins another one would begin in the middle of its table.
const BEGIN: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; \
    SELECT set_config(name, '0', true) FROM pg_settings WHERE name IN \
      ('statement_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout', 'synchronize_seqscans'); \
    SET LOCAL lock_timeout = '30s'";
/// With `synchronous_commit=off`, a transaction is visible before its log is flushed.
const WRITTEN_END: &str =
    "(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END - '0/0')";
/// The locked tables that were truncated or rewritten since the snapshot. It sees their old entries, and none of their rows.
const REWRITTEN: &str = "SELECT relname FROM pg_locks JOIN pg_class c ON c.oid = relation \
    WHERE pid = pg_backend_pid() AND relkind = 'r' AND relfilenode <> 0 AND relfilenode <> pg_relation_filenode(c.oid)";

pub(crate) struct PostgresView {
    server: Arc<Server>,
    connection: Connection,
    moment: Moment,
    xmax: u32,
    is_standby: bool,
    wanted: Patterns,
    /// The held tables, the first one last. Each has a savepoint, whose rollback releases its lock.
    held: Vec<Described>,
}

impl PostgresView {
    pub(in crate::postgres) async fn open(server: Arc<Server>, wanted: &Patterns) -> Done<PostgresView> {
        let mut connection = server.connect().await?;
        tables::warn_of_others(&mut connection, &server).await?;
        connection.execute(BEGIN, &[]).await?;
        let facts = format!("SELECT {}(), pg_is_in_recovery(), {WRITTEN_END}, {CLOCK_US}", snapshot_function(&server));
        let [snapshot, is_standby, end, micros] = connection.row(&facts).await?;
        let is_standby = is_standby == "t";
        let (seen, xmax) = seen(&snapshot, is_standby)
            .ok_or_else(|| Fault::Retry(format!("PostgreSQL returns the snapshot {snapshot}, which cannot be read")))?;
        // A standby does not list its running transactions, so its set is exact only if there are none.
        let is_exact = !is_standby || snapshot.split(':').next() == snapshot.split(':').nth(1);
        let moment = Moment {
            seen: is_exact.then_some(seen),
            start: None,
            end: Position(end.parse()?),
            micros: micros.parse()?,
        };
        Ok(PostgresView { server, connection, moment, xmax, is_standby, wanted: wanted.clone(), held: Vec::new() })
    }

    /// Locks a table by a query, which needs fewer privileges than `LOCK`.
    async fn hold_one(&mut self, id: &TableId) -> Done<Held> {
        self.connection.execute("SAVEPOINT held", &[]).await?;
        let described = Described::read(&mut self.connection, &self.server, id).await?.ok_or_else(|| changed(id))?;
        let overriding = self.server.common.select(id);
        let probe = match overriding {
            Some(select) => format!("SELECT * FROM ({select}\n) AS chosen LIMIT 0"),
            None => format!("SELECT FROM {} LIMIT 1", described.source),
        };
        let table = described.shape.table.clone();
        let mut selected: Vec<bool> = described.shape.forms.iter().map(Option::is_some).collect();
        let mut has_rows = overriding.is_some();
        let take = |reply: Reply<'_>| {
            match reply {
                Reply::Columns(names) if overriding.is_some() => {
                    check_key(&table, &names)?;
                    let columns = selected.iter_mut().zip(&table.columns);
                    columns.for_each(|(is_selected, column)| *is_selected &= names.contains(&column.name.as_str()));
                }
                Reply::Columns(_) => {}
                Reply::Row(_) => has_rows = true,
            }
            Ok(())
        };
        self.connection.run(&probe, &[(INSUFFICIENT_PRIVILEGE, &grant(&self.server, id))], take).await?;
        // Names are resolved as they are now, but the snapshot has listed them as they were.
        if overriding.is_none() {
            let is_same = format!("SELECT to_regclass({})::oid = {}", literal(&qualified(id)), described.oid);
            if self.connection.row(&is_same).await? != ["t"] {
                return Err(changed(id));
            }
        }
        let select = overriding.map(str::to_owned);
        let held = Held { table, selected, has_rows, select, logs_old_rows: described.logs_old_rows };
        self.held.push(described);
        Ok(held)
    }
}

impl View for PostgresView {
    fn moment(&self) -> &Moment {
        &self.moment
    }

    async fn tables(&mut self) -> Done<Vec<TableId>> {
        tables::list(&mut self.connection, &self.server, &self.wanted).await
    }

    async fn hold(&mut self, tables: &[TableId]) -> Done<Vec<Held>> {
        let mut held = Vec::new();
        for id in tables.iter().rev() {
            held.push(self.hold_one(id).await.map_err(|fault| fault.map(|why| format!("cannot copy {id}: {why}")))?);
        }
        if let Some([name]) = self.connection.rows(REWRITTEN).await?.pop() {
            return Err(changed(&name));
        }
        held.reverse();
        Ok(held)
    }

    async fn scan(&mut self, query: &Query<'_>, taker: &mut impl Taker) -> Done {
        let described = self.held.last_mut().expect("a scan has a held table");
        let grant = grant(&self.server, &query.table.id);
        let remedies = [(INSUFFICIENT_PRIVILEGE, grant.as_str())];
        let declare =
            format!("SET LOCAL lock_timeout = 0; DECLARE rows NO SCROLL CURSOR FOR {}", select(described, query));
        self.connection.execute(&declare, &remedies).await?;
        loop {
            let count = taker.rows_max();
            let mut collector = Collector::new(&self.server, &mut described.shape);
            self.connection.run(&format!("FETCH {count} FROM rows"), &remedies, |reply| collector.take(reply)).await?;
            let is_last = collector.rows.len() < count;
            taker.take(Batch { last: collector.last_key()?, rows: collector.rows, is_last }).await?;
            if is_last {
                return self.connection.execute("CLOSE rows", &[]).await;
            }
        }
    }

    async fn release(&mut self) -> Done {
        self.held.pop();
        self.connection.execute("ROLLBACK TO held; RELEASE held", &[]).await
    }

    /// An idle server keeps the end of its log in memory. The commit of an empty transaction makes it flush that.
    async fn flush_log(&mut self) -> Done {
        if self.is_standby {
            return Ok(());
        }
        self.server.connect().await?.execute("SELECT txid_current()", &[]).await
    }

    fn origin(&self, table: &TableId, start: &Offset, micros: i64) -> Origin {
        let lsn = Place::read(start).map_or(self.moment.end.0, |place| place.commit);
        self.server.origin(table, &Stamp { micros, xid: Some(self.xmax), lsn, ..Stamp::default() })
    }
}

/// Refuses an override that lacks a column of the key, or has it twice. Its rows would have wrong keys.
fn check_key(table: &Table, names: &[&str]) -> Done {
    let mut key = table.key.iter().map(|at| table.columns[*at].name.as_str());
    match key.find(|column| names.iter().filter(|name| *name == column).count() != 1) {
        Some(column) => Err(Fault::Stuck(format!(
            "snapshot.select.statement.overrides.{} must select {column} once, because it is part of the key",
            table.id
        ))),
        None => Ok(()),
    }
}

fn changed(table: &dyn std::fmt::Display) -> Fault {
    Fault::Retry(format!("the table {table} was altered before the snapshot could lock it; the task tries again"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::Column;

    #[test]
    fn override_must_select_each_column_of_the_key_once() {
        let column = |name: &str| Column {
            name: name.into(),
            schema: None,
            type_name: String::new(),
            length: None,
            scale: None,
            comment: None,
        };
        let columns = ["note", "id"].map(column).into();
        let table = Table { id: TableId::new("public", "t"), columns, key: vec![1], message_key: Vec::new() };
        assert!(check_key(&table, &["id"]).is_ok());
        for names in [&["note"][..], &["id", "note", "id"]] {
            let refusal = check_key(&table, names);
            assert!(matches!(refusal, Err(Fault::Stuck(why)) if why.contains("overrides.public.t must select id")));
        }
    }
}
