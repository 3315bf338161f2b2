//! The query source: reads the new rows of tables or of a query, with the records and offsets of Confluent's JDBC source.

mod columns;
mod cursor;
mod passes;
mod settings;
mod tables;
#[cfg(test)]
mod tests;
mod transactions;
mod values;

use crate::connection::{Configured, Pool, Url};
use cursor::Cursor;
use ottla_connector::{About, Done, Fault, Reader, Room, Source, background, host};
use passes::{Chunk, Passes, Shared};
use serde::{Deserialize, Serialize};
use settings::QuerySettings;
use std::sync::Arc;
use std::time::Duration;
use tables::{Patterns, TableName};
use tokio::sync::{Mutex, mpsc};
use transactions::{APPLICATION, Transactions};
use values::Style;

const POLL_WAIT: Duration = Duration::from_millis(900);

pub(crate) struct QuerySource {
    shared: Arc<Shared>,
    patterns: Patterns,
    /// The tables of the last listing. A partition alone does not say which of its dots ends the schema.
    listed: Mutex<Vec<TableName>>,
}

/// The fields are in the order of Java's map.
#[derive(Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Partition {
    Table { protocol: String, table: String },
    Query { query: String },
}

pub(crate) struct QueryReader {
    /// They start with the first poll, when the task has opened all its readers.
    passes: Option<Passes>,
    chunks: mpsc::Receiver<Done<Chunk>>,
}

impl Source for QuerySource {
    const ABOUT: About = About {
        name: "QuerySource",
        java: &["io.confluent.connect.jdbc.JdbcSourceConnector", "io.aiven.connect.jdbc.JdbcSourceConnector"],
        version: env!("CARGO_PKG_VERSION"),
    };
    const OLD_NAMES: &'static [ottla_connector::OldName] = crate::sink::POOL_NAMES;
    type Settings = Configured<QuerySettings>;
    type Partition = Partition;
    type Cursor = Cursor;
    type Reader = QueryReader;

    async fn open(Configured { rows: settings, given }: Self::Settings) -> Done<QuerySource> {
        settings.violation().map_or(Ok(()), |text| Err(Fault::stuck(text)))?;
        let (patterns, style, mut url) =
            (Patterns::new(&settings)?, Style::new(&settings)?, Url::read(&given, APPLICATION)?);
        url.setup.extend(settings.setup(url.dialect));
        let pool = Arc::new(Pool::open(url, settings.sessions_max).await?);
        let transactions = Transactions::new(pool.clone(), &settings);
        Ok(QuerySource {
            shared: Arc::new(Shared { settings, style, pool, transactions }),
            patterns,
            listed: Mutex::default(),
        })
    }

    async fn partitions(&self) -> Done<Vec<Partition>> {
        let settings = &self.shared.settings;
        if settings.query().is_some() {
            return Ok(vec![Partition::Query { query: "query".to_owned() }]);
        }
        let mut session = self.shared.pool.take().await?;
        let all = tables::list(&mut session, settings).await?;
        session.release().await;
        let chosen = self.patterns.choose(settings, all)?;
        let partitions = chosen
            .iter()
            .map(|table| Partition::Table { protocol: "1".to_owned(), table: table.to_string() })
            .collect();
        *self.listed.lock().await = chosen;
        Ok(partitions)
    }

    async fn read(&self, partition: &Partition, from: &Cursor) -> Done<QueryReader> {
        let table = match partition {
            Partition::Query { .. } => None,
            Partition::Table { table, .. } => {
                let listed = self.listed.lock().await.iter().find(|listed| listed.to_string() == *table).cloned();
                Some(listed.ok_or_else(|| Fault::Retry(format!("the table {table} is not listed")))?)
            }
        };
        let names = self.patterns.offset_names(&self.shared.settings, table.as_ref())?;
        let (passes, chunks) = Passes::new(self.shared.clone(), table, names, from.clone());
        Ok(QueryReader { passes: Some(passes), chunks })
    }

    fn is_exactly_once(&self) -> bool {
        self.shared.settings.uses_numbers() || self.shared.settings.uses_timestamps()
    }
}

impl Reader for QueryReader {
    type Cursor = Cursor;

    async fn poll(&mut self, cursor: &mut Cursor, room: &mut Room) -> Done {
        if let Some(passes) = self.passes.take() {
            background(passes.run());
        }
        let Some(chunk) = host().within(POLL_WAIT, self.chunks.recv()).await else { return Ok(()) };
        let chunk = chunk.ok_or_else(|| Fault::Retry("the reading of rows has ended with a panic".into()))??;
        chunk.records.into_iter().for_each(|record| room.push(record));
        *cursor = chunk.cursor;
        Ok(())
    }
}
