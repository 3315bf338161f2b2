//! Reads tables in chunks, or from one view.

mod hidden;
mod select;
mod view;
mod visible;

pub(super) use view::BinlogView;

use super::catalogue::Catalogue;
use super::place::{Place, Provenance};
use super::server::{Link, Server};
use super::types::Shape;
use crate::changes::{Chunk, Patterns, Query, Seen, Session, Table, TableId};
use futures_util::{StreamExt, TryStreamExt};
use mysql_async::prelude::{Query as _, Queryable, WithParams};
use mysql_async::{BinaryProtocol, ResultSetStream};
use ottla_connector::{Done, Fault, host};
use select::Select;
use std::sync::Arc;
use visible::Visibility;

/// The table was truncated or rebuilt after the transaction had begun.
const DEFINITION_CHANGED: u16 = 1412;
const ATTEMPTS_MAX: usize = 20;

/// The connection for queries.
pub(crate) struct Queries {
    server: Arc<Server>,
    catalogue: Catalogue,
    visibility: Visibility,
    /// The table that was described last.
    shape: Option<Arc<Shape>>,
    scan: Option<Scan>,
}

/// The rest of a table without a key. It has a connection of its own.
struct Scan {
    rows: ResultSetStream<'static, 'static, 'static, mysql_async::Row, BinaryProtocol>,
    select: Select,
    seen: Seen,
    end: Place,
}

impl Queries {
    pub(super) async fn open(server: &Arc<Server>) -> Done<Queries> {
        let catalogue = Catalogue::new(Box::pin(Link::open(server)).await?);
        Ok(Queries { server: server.clone(), catalogue, visibility: Visibility::default(), shape: None, scan: None })
    }

    async fn shape_of(&mut self, table: &Arc<Table>) -> Done<Arc<Shape>> {
        if !self.shape.as_ref().is_some_and(|shape| shape.table == *table) {
            self.describe(&table.id).await?;
        }
        self.shape.clone().filter(|shape| shape.table == *table).ok_or_else(|| changed(&table.id))
    }

    async fn by_key(&mut self, shape: Arc<Shape>, query: &Query<'_>) -> Done<Chunk> {
        let link = self.catalogue.link().await?;
        let select = Select::new(link, shape.clone(), query).await?;
        let text = format!("{} LIMIT {}", select.text, query.rows_max);
        for _ in 0..ATTEMPTS_MAX {
            let link = self.catalogue.link().await?;
            let seen = self.visibility.begin(link).await?;
            let rows = match link.connection.exec(&text, select.parameters.clone()).await {
                Err(mysql_async::Error::Server(error)) if error.code == DEFINITION_CHANGED => continue,
                rows => rows.map_err(|error| self.server.fault(&error))?,
            };
            // The transaction holds the table's metadata lock, so this is the definition that the rows have.
            let is_unchanged = self.catalogue.definition(&shape.table.id).await?.as_ref() == Some(&shape.definition);
            let link = self.catalogue.link().await?;
            link.run("COMMIT").await?;
            if is_unchanged {
                return chunk(&select, rows, seen, link.end_of_log().await?);
            }
            break;
        }
        Err(changed(&shape.table.id))
    }

    async fn begin_scan(&mut self, shape: Arc<Shape>, query: &Query<'_>) -> Done<Scan> {
        let mut link = Link::open(&self.server).await?;
        let select = Select::new(&mut link, shape, query).await?;
        let seen = self.visibility.begin_exactly(&mut link).await?;
        let rows =
            select.text.clone().with(()).stream(link.connection).await.map_err(|error| self.server.fault(&error))?;
        // A table that is not transactional shows all that was written before the SELECT.
        Ok(Scan { rows, select, seen, end: self.catalogue.link().await?.end_of_log().await? })
    }

    async fn without_key(&mut self, shape: Arc<Shape>, query: &Query<'_>) -> Done<Chunk> {
        let mut scan = match self.scan.take() {
            Some(scan) => scan,
            None => self.begin_scan(shape, query).await?,
        };
        let rows: Vec<_> =
            (&mut scan.rows).take(query.rows_max).try_collect().await.map_err(|error| self.server.fault(&error))?;
        let is_last = rows.len() < query.rows_max;
        let chunk = chunk(&scan.select, rows, scan.seen.clone(), scan.end.clone());
        self.scan = (!is_last).then_some(scan);
        chunk
    }
}

fn chunk(select: &Select, rows: Vec<mysql_async::Row>, seen: Seen, end: Place) -> Done<Chunk> {
    let last = rows.last().map(|row| select.key(row)).unwrap_or_default();
    let rows = rows.into_iter().map(|row| select.values(row)).collect::<Done<_>>()?;
    let (id, position) = (&select.shape.table.id, end.position());
    let provenance = Provenance { micros: host().clock.wall().0 * 1000, place: end, ..Provenance::default() };
    Ok(Chunk { rows, last, seen, end: position, origin: provenance.origin(&id.namespace, Some(&id.name)) })
}

async fn captured(catalogue: &mut Catalogue, server: &Server, wanted: &Patterns) -> Done<Vec<TableId>> {
    let mut tables = catalogue.tables().await?;
    tables.retain(|table| server.captures(table) && wanted.matches(&table.to_string()));
    Ok(tables)
}

fn changed(table: &TableId) -> Fault {
    Fault::Retry(format!("the table {table} was altered during its snapshot, which goes on with the new columns"))
}

impl Session for Queries {
    async fn tables(&mut self, wanted: &Patterns) -> Done<Vec<TableId>> {
        captured(&mut self.catalogue, &self.server, wanted).await
    }

    async fn describe(&mut self, table: &TableId) -> Done<Option<Arc<Table>>> {
        let definition = self.catalogue.definition(table).await?;
        if self.shape.as_ref().is_none_or(|shape| shape.table.id != *table) {
            hidden::check_columns(self.catalogue.link().await?, table).await?;
        }
        if self.shape.as_ref().map(|shape| &shape.definition) != definition.as_ref() {
            self.shape = definition.map(|definition| Arc::new(self.catalogue.query_shape(definition)));
        }
        Ok(self.shape.as_ref().map(|shape| shape.table.clone()))
    }

    async fn settle(&mut self) -> Done<bool> {
        self.visibility.settle(self.catalogue.link().await?).await
    }

    async fn chunk(&mut self, query: &Query<'_>) -> Done<Chunk> {
        self.scan.take_if(|_| query.after.is_none());
        let shape = self.shape_of(query.table).await?;
        if shape.table.key.is_empty() {
            Box::pin(self.without_key(shape, query)).await
        } else {
            Box::pin(self.by_key(shape, query)).await
        }
    }

    async fn execute(&mut self, statement: &str) -> Done {
        self.catalogue.link().await?.run(statement).await
    }
}
