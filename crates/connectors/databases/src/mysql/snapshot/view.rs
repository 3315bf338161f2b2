//! One transaction from which the first snapshot reads all tables.
//!
//! MariaDB names the place in the binlog that a transaction sees. MySQL does not, so the transaction must begin while
//! nothing commits. If a busy server has no such moment, the rows are rewound by the binlog instead. That cannot tell
//! equal rows apart, so for a table without a key the commits are stopped for a moment, if the user may do that.

use super::select::Select;
use super::{captured, changed, hidden, visible};
use crate::changes::{Batch, Held, Moment, Offset, Origin, Patterns, Query, Seen, TableId, Taker, View};
use crate::connection::Dialect;
use crate::mysql::catalogue::{Catalogue, condition, quoted};
use crate::mysql::gtid::GtidSet;
use crate::mysql::place::{Place, Provenance};
use crate::mysql::server::{Link, Server, ServerKind};
use crate::mysql::types::Shape;
use mysql_async::prelude::Queryable;
use ottla_connector::{Done, host};
use std::sync::Arc;

const QUIET_ATTEMPTS_MAX: usize = 50;
/// Writers wait while the lock is awaited, so this wait is short.
const LOCK: &str = "SET SESSION lock_wait_timeout = 2; FLUSH LOCAL TABLES WITH READ LOCK";

pub(crate) struct BinlogView {
    server: Arc<Server>,
    /// Its connection is in the transaction.
    catalogue: Catalogue,
    moment: Moment,
    end: Place,
    wanted: Patterns,
    /// The held tables, the first one last. Each has a savepoint, whose rollback releases its lock.
    held: Vec<Arc<Shape>>,
}

/// The place up to which a transaction sees the binlog.
struct Sight {
    place: Place,
    gtids: Option<GtidSet>,
}

impl BinlogView {
    pub(in crate::mysql) async fn open(server: &Arc<Server>, wanted: &Patterns) -> Done<BinlogView> {
        let mut catalogue = Catalogue::new(Box::pin(Link::open(server)).await?);
        let listed = captured(&mut catalogue, server, wanted).await?;
        let link = catalogue.link().await?;
        hidden::check_tables(link, &listed).await?;
        let limit = if server.kind == ServerKind::MariaDb { "max_statement_time" } else { "max_execution_time" };
        link.run(&format!("SET SESSION {limit} = 0, lock_wait_timeout = 30")).await?;
        let mut sight = begin_exactly(link).await?;
        if sight.is_none() && has_table_without_key(&mut catalogue, &listed).await? {
            sight = Box::pin(begin_locked(catalogue.link().await?)).await?;
        }
        let link = catalogue.link().await?;
        let end = match &sight {
            Some(sight) => sight.place.clone(),
            None => {
                link.begin().await?;
                link.end_of_log().await?
            }
        };
        let moment = Moment {
            seen: sight.as_ref().map(|sight| sight.seen(server.kind)),
            start: sight.as_ref().map(Sight::offset),
            end: end.position(),
            micros: host().clock.wall().0 * 1000,
        };
        Ok(BinlogView { server: server.clone(), catalogue, moment, end, wanted: wanted.clone(), held: Vec::new() })
    }

    /// The query takes the table's metadata lock. It fails if the table was rebuilt since the transaction began.
    async fn hold_one(&mut self, id: &TableId) -> Done<Held> {
        let link = self.catalogue.link().await?;
        link.run(&format!("SAVEPOINT held{}", self.held.len())).await?;
        hidden::check_columns(link, id).await?;
        let has_rows = !link.rows::<1>(&format!("SELECT 1 FROM {} LIMIT 1", quoted(id))).await?.is_empty();
        warn_of_engine(link, id).await?;
        let definition = self.catalogue.definition(id).await?.ok_or_else(|| changed(id))?;
        let shape = Arc::new(self.catalogue.query_shape(definition));
        let select = self.server.common.select(id);
        let query = Query {
            table: &shape.table,
            after: None,
            rows_max: usize::MAX,
            select,
            keeps_order: false,
            condition: None,
        };
        let selected = Select::new(self.catalogue.link().await?, shape.clone(), &query).await?.selected;
        let logs_old_rows = self.server.variable("binlog_row_image") == "FULL";
        let held =
            Held { table: shape.table.clone(), selected, has_rows, select: select.map(str::to_owned), logs_old_rows };
        self.held.push(shape);
        Ok(held)
    }
}

impl View for BinlogView {
    fn moment(&self) -> &Moment {
        &self.moment
    }

    /// The tables are listed after the transaction has begun, so that none is missing whose rows it sees.
    async fn tables(&mut self) -> Done<Vec<TableId>> {
        captured(&mut self.catalogue, &self.server, &self.wanted).await
    }

    async fn hold(&mut self, tables: &[TableId]) -> Done<Vec<Held>> {
        let mut held = Vec::new();
        for id in tables.iter().rev() {
            held.push(self.hold_one(id).await.map_err(|fault| fault.map(|why| format!("cannot copy {id}: {why}")))?);
        }
        held.reverse();
        Ok(held)
    }

    async fn scan(&mut self, query: &Query<'_>, taker: &mut impl Taker) -> Done {
        let link = self.catalogue.link().await?;
        let select = Select::new(link, self.held.last().expect("a scan has a held table").clone(), query).await?;
        let fault = |error| self.server.fault(&error);
        let mut result = link.connection.exec_iter(&select.text, select.parameters.clone()).await.map_err(fault)?;
        loop {
            let count = taker.rows_max();
            let mut batch = Batch { rows: Vec::with_capacity(count), last: Vec::new(), is_last: false };
            while batch.rows.len() < count && !batch.is_last {
                match result.next().await.map_err(fault)? {
                    Some(row) => {
                        if batch.rows.len() + 1 == count {
                            batch.last = select.key(&row);
                        }
                        batch.rows.push(select.values(row)?);
                    }
                    None => batch.is_last = true,
                }
            }
            if batch.is_last {
                return taker.take(batch).await;
            }
            taker.take(batch).await?;
        }
    }

    async fn release(&mut self) -> Done {
        self.held.pop();
        self.catalogue.link().await?.run(&format!("ROLLBACK TO held{}", self.held.len())).await
    }

    fn origin(&self, table: &TableId, start: &Offset, micros: i64) -> Origin {
        let stored = || Some(Place { file: start.get("file")?.as_str()?.into(), offset: start.get("pos")?.as_u64()? });
        let provenance =
            Provenance { micros, place: stored().unwrap_or_else(|| self.end.clone()), ..Provenance::default() };
        provenance.origin(&table.namespace, Some(&table.name))
    }
}

impl Sight {
    fn seen(&self, kind: ServerKind) -> Seen {
        match &self.gtids {
            Some(gtids) if kind == ServerKind::MySqlWithGtids => gtids.seen(),
            _ => Seen::UpTo(self.place.transaction()),
        }
    }

    fn offset(&self) -> Offset {
        let place = [("file", self.place.file.as_ref().into()), ("pos", self.place.offset.into())];
        let gtids = self.gtids.as_ref().map(|gtids| ("gtids", gtids.to_string().into()));
        place.into_iter().chain(gtids).map(|(name, value)| (name.to_owned(), value)).collect()
    }
}

/// Begins a transaction that sees exactly a prefix of the binlog. Returns None, outside of a transaction, if it cannot.
async fn begin_exactly(link: &mut Link) -> Done<Option<Sight>> {
    if link.server.kind == ServerKind::MariaDb {
        let place = link.begin_at_place().await?;
        let gtids = format!("BINLOG_GTID_POS({}, {})", Dialect::MySql.literal(&place.file), place.offset);
        return Ok(Some(Sight { gtids: Some(link.gtids(&gtids).await?), place }));
    }
    for _ in 0..QUIET_ATTEMPTS_MAX {
        let place = link.end_of_log().await?;
        if visible::committing(link).await? > 0 {
            continue;
        }
        let sight = begin_at(link, place).await?;
        if link.end_of_log().await? == sight.place {
            return Ok(Some(sight));
        }
        link.run("COMMIT").await?;
    }
    Ok(None)
}

/// Like [`begin_exactly`], while another connection stops all commits.
async fn begin_locked(link: &mut Link) -> Done<Option<Sight>> {
    let mut locker = Link::open(&link.server).await?;
    let locked = if link.server.settings.locking_mode.eq_ignore_ascii_case("none") {
        Err("snapshot.locking.mode is none".to_owned())
    } else {
        locker.run(LOCK).await.map_err(|fault| format!("it needs the privilege RELOAD, and a lock: {fault}"))
    };
    if let Err(why) = locked {
        tracing::warn!(
            why,
            "a snapshot begins during commits; without a key, a row equal to one of theirs may be missed"
        );
        return Ok(None);
    }
    let place = link.end_of_log().await?;
    let sight = begin_at(link, place).await?;
    locker.run("UNLOCK TABLES").await?;
    Ok(Some(sight))
}

async fn begin_at(link: &mut Link, place: Place) -> Done<Sight> {
    link.begin().await?;
    let has_gtids = link.server.kind == ServerKind::MySqlWithGtids;
    Ok(Sight { place, gtids: if has_gtids { Some(link.gtids("@@global.gtid_executed").await?) } else { None } })
}

async fn has_table_without_key(catalogue: &mut Catalogue, tables: &[TableId]) -> Done<bool> {
    for table in tables {
        if catalogue.definition(table).await?.is_some_and(|definition| definition.key.is_empty()) {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn warn_of_engine(link: &mut Link, table: &TableId) -> Done {
    let query = format!(
        "SELECT t.engine FROM information_schema.tables t JOIN information_schema.engines e ON e.engine = t.engine \
         WHERE {} AND transactions = 'NO'",
        condition(table)
    );
    if let Some([engine]) = link.rows(&query).await?.pop() {
        tracing::warn!(%table, engine, "a table without transactions is copied as it is at its turn, so its rows may hold changes that follow them");
    }
    Ok(())
}
