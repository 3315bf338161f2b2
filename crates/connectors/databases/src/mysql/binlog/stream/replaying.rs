//! Turns the events of a committed group into changes, truncates and schema changes.

use super::{BinlogStream, Queued, Replaying, Step};
use crate::changes::{Event, Table, TableId};
use crate::mysql::binlog::cursor::Progress;
use crate::mysql::binlog::entry::{Body, Entry};
use crate::mysql::binlog::group::{Ending, Group};
use crate::mysql::binlog::replay::Replayed;
use crate::mysql::binlog::rows::Failure;
use crate::mysql::ddl::{Effect, Statement};
use crate::mysql::image::Damaged;
use crate::mysql::server::is_system_database;
use crate::mysql::types::TableDefinition;
use ottla_connector::Done;
use std::sync::Arc;
use std::time::Duration;

const NO_ROWS: Damaged =
    Damaged("a session has logged a change without binlog_format=ROW, so its rows are missing; take a new snapshot");
const GARBLED: Damaged = Damaged("it truncates a table whose name its session has not written in UTF-8");

impl BinlogStream {
    /// Returns None at the end of the group.
    pub(super) async fn replay(&mut self, replaying: &mut Replaying, wait: Duration) -> Done<Option<Step>> {
        if let Some((rows, next)) = &mut replaying.rows {
            match rows.next(&self.server) {
                Ok(Some(change)) => {
                    self.provenance.row = next.rows;
                    next.rows += 1;
                    self.cursor.done = self.cursor.done.max(*next);
                    return Ok(Some(if *next > replaying.skipped {
                        Step::Event(Event::Change(change))
                    } else {
                        Step::Worked
                    }));
                }
                Ok(None) => {}
                Err(failure) => self.tolerate(failure)?,
            }
            replaying.rows = None;
        }
        match replaying.replay.next(wait).await? {
            Replayed::Entry(number, entry) => {
                self.apply(replaying, number, entry).await.or_else(|failure| self.tolerate(failure))?
            }
            Replayed::Skipped => {}
            Replayed::Waiting => return Ok(Some(Step::Waiting)),
            Replayed::End => return Ok(None),
        }
        Ok(Some(Step::Worked))
    }

    async fn apply(&mut self, replaying: &mut Replaying, number: u64, entry: Entry) -> Result<(), Failure> {
        (self.provenance.place.offset, self.provenance.row) = (entry.start, 0);
        self.provenance.micros = replaying.group.micros.unwrap_or(i64::from(entry.seconds) * 1_000_000);
        match entry.body {
            Body::TableMap(event) => self.layouts.map(event)?,
            Body::RowsQuery(sql) => self.provenance.query = Some(sql),
            _ if number < replaying.skipped.events => {}
            Body::Rows(event) => {
                let rows = self.layouts.rows(event, &mut self.catalogue).await?;
                replaying.rows = Some((rows, Progress { events: number, rows: 0 }));
            }
            Body::Query { database, sql, .. } => Box::pin(self.statement(&replaying.group, &database, &sql)).await?,
            Body::Unreadable(why) => return Err(why.into()),
            Body::Header { .. } | Body::Opening { .. } | Body::Commit | Body::Prepare | Body::Other => {}
        }
        Ok(())
    }

    async fn statement(&mut self, group: &Group, database: &str, sql: &str) -> Result<(), Failure> {
        let statement = Statement::read(sql, database, self.server.variable("lower_case_table_names") == "1");
        match &statement {
            Statement::Truncate(id) if is_garbled(id) => return Err(GARBLED.into()),
            Statement::Truncate(id) if self.server.captures(id) => {
                let (truncate, micros) =
                    (Event::Truncate(vec![self.table(id).await.map_err(Failure::Task)?]), self.provenance.micros);
                let begin = Event::Begin { transaction: self.transaction(group), id: String::new(), micros };
                let events = if group.ending == Ending::Statement {
                    vec![begin, truncate, Event::Commit { micros }]
                } else {
                    vec![truncate]
                };
                self.queue.extend(events.into_iter().map(Queued::Event));
            }
            Statement::Tables(tables) => {
                for (effect, id) in tables {
                    self.layouts.forget(id);
                    if let Effect::Rename(old) = effect {
                        self.layouts.forget(old);
                    }
                }
            }
            Statement::Dml(None) => return Err(NO_ROWS.into()),
            Statement::Dml(Some(id)) if is_garbled(id) || self.server.captures(id) => return Err(NO_ROWS.into()),
            // Amazon RDS writes its heartbeats as statements, into a table of the system.
            Statement::Dml(Some(id)) if !is_system_database(&id.namespace) => {
                let place = &self.provenance.place;
                tracing::warn!(
                    "the change of {id} at {place} was logged without binlog_format=ROW, so the topics lack all that \
                     its triggers have changed"
                );
            }
            Statement::Truncate(_) | Statement::Database(_) | Statement::Dml(Some(_)) | Statement::Ignored => {}
        }
        self.queue.extend(self.schema_changes.of_statement(statement, sql).into_iter().map(Queued::SchemaChange));
        Ok(())
    }

    /// Describes a table without a table map. One that is dropped by now has no columns.
    async fn table(&mut self, id: &TableId) -> Done<Arc<Table>> {
        if let Some(known) = self.layouts.table(id) {
            return Ok(known);
        }
        let definition = self.catalogue.definition(id).await?;
        Ok(self
            .catalogue
            .query_shape(definition.unwrap_or_else(|| TableDefinition {
                id: id.clone(),
                columns: Vec::new(),
                key: Vec::new(),
            }))
            .table)
    }
}

/// A statement is in the character set of its session. If that is not UTF-8, a name may be that of any table.
fn is_garbled(id: &TableId) -> bool {
    id.to_string().contains(char::REPLACEMENT_CHARACTER)
}
