//! Carries out the steps of the copier that need the database or the room.

use super::{COPIER_WAIT, ChangeReader};
use crate::changes::database::{Database, Query, Session};
use crate::changes::snapshot::{Kind, Step};
use crate::changes::table::TableId;
use ottla_connector::{Done, Room};
use std::time::Duration;

/// The most tables that are searched for the snapshot's last row.
const PROBES_MAX: usize = 100;

impl<D: Database> ChangeReader<D> {
    /// Returns how long the reader should stream before the next step, or None if that follows at once.
    pub(super) async fn copy(&mut self, step: Step, room: &mut Room) -> Done<Option<Duration>> {
        match step {
            Step::Idle | Step::CatchUp => {}
            Step::List => self.list().await?,
            Step::Settle => return self.settle().await,
            Step::Describe(id) => {
                let table = self.session().await?.describe(&id).await?;
                if table.is_none() {
                    tracing::warn!(table = %id, "a table is gone before its copy has ended; if it was renamed, send a signal for its new name");
                }
                self.copier.described(table);
            }
            Step::Read => self.read().await?,
            Step::Write => self.emitter.reads(self.copier.take_rows(), self.host.clock.wall().0, room),
        }
        Ok(None)
    }

    async fn list(&mut self) -> Done {
        let wanted = self.copier.request().expect("the step List has a request").wanted();
        let captured = self.session().await?.tables(&wanted).await?;
        let request = self.copier.request().expect("the step List has a request");
        let tables = request.select(captured);
        if tables.is_empty() && request.place.is_none() {
            tracing::warn!(wanted = ?request.tables, "a snapshot finds no captured table; check the include lists");
        }
        let last_table = match tables.as_slice() {
            [_, _, ..] if request.kind != Kind::Incremental => last_with_rows(&*self.database, &tables).await,
            _ => None,
        };
        let last_table = last_table.or_else(|| tables.last().cloned());
        self.copier.listed(tables, last_table);
        Ok(())
    }

    async fn settle(&mut self) -> Done<Option<Duration>> {
        if self.now() < self.due.settle {
            return Ok(Some(COPIER_WAIT));
        }
        let is_settled = self.stream.is_none() || self.session().await?.settle().await?;
        self.copier.settled(is_settled);
        if !is_settled {
            self.due.settle = self.now() + COPIER_WAIT;
        }
        Ok(None)
    }

    /// The query of a signal may be wrong. If it fails on two connections while the server runs, its table is given up,
    /// because a task that fails at each start would never reach the signal that stops the snapshot.
    async fn read(&mut self) -> Done {
        let Err(fault) = self.read_once().await else { return Ok(()) };
        let is_continued = self.copier.holds_stream() && self.copier.query().after.is_some();
        if is_continued || self.copier.query().condition.is_none() {
            return Err(fault);
        }
        self.session = Some(self.database.session().await?);
        if let Err(fault) = self.read_once().await {
            self.session = Some(self.database.session().await?);
            let table = &self.copier.query().table.id;
            tracing::error!(%table, %fault, "a table is not copied; correct the filter and send the signal again");
            self.copier.refused();
        }
        Ok(())
    }

    async fn read_once(&mut self) -> Done {
        self.session().await?;
        let query = self.copier.query();
        let query = Query { select: self.common.select(&query.table.id), ..query };
        let chunk = self.session.as_mut().expect("the session was just opened").chunk(&query).await;
        let chunk = chunk.map_err(|fault| fault.map(|why| format!("cannot copy {}: {why}", query.table.id)))?;
        self.copier.read(chunk);
        self.due.ping = self.due.ping.min(self.now());
        Ok(())
    }
}

/// Returns the table that has the snapshot's last row, for its mark `last`. The copy itself reports any fault.
async fn last_with_rows(database: &impl Database, tables: &[TableId]) -> Option<TableId> {
    // A connection of its own ends the transaction that a table without a key leaves open.
    let mut session = database.session().await.ok()?;
    for id in tables.iter().rev().take(PROBES_MAX) {
        let Some(table) = session.describe(id).await.ok()? else { continue };
        let query =
            Query { table: &table, after: None, rows_max: 1, select: None, keeps_order: false, condition: None };
        if !session.chunk(&query).await.ok()?.rows.is_empty() {
            return Some(id.clone());
        }
    }
    None
}
