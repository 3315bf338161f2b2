//! The table sink: records become rows of PostgreSQL, MySQL or MariaDB, exactly once.

mod change;
mod event;
mod literal;
mod meaning;
mod name;
mod offsets;
mod settings;
mod statements;
mod table;
#[cfg(test)]
mod tests;
mod unavailable;
mod writer;

pub(crate) use settings::{Confluent, Debezium, OFFSETS_TABLE, POOL_NAMES};

use crate::connection::{Cause, Configured, Pool, Session, Url};
use name::TableName;
use offsets::{Claim, Offsets};
use ottla_connector::{About, Done, Fault, Properties, Settings, Sink, TopicPartition};
use settings::{Mode, Options};
use std::marker::PhantomData;
use std::sync::Arc;
use writer::TableWriter;

const APPLICATION: &str = "ottla-table-sink";

/// The settings of a Java connector, with its names.
pub(crate) trait Original: Settings + TryInto<Options, Error = Fault> + Send + Sync + 'static {
    const ABOUT: About;
    const TASK: &'static str;
}

impl Original for Confluent {
    const ABOUT: About = About {
        name: "TableSink",
        java: &["io.confluent.connect.jdbc.JdbcSinkConnector", "io.aiven.connect.jdbc.JdbcSinkConnector"],
        version: env!("CARGO_PKG_VERSION"),
    };
    const TASK: &'static str = "io.confluent.connect.jdbc.sink.JdbcSinkTask";
}

impl Original for Debezium {
    const ABOUT: About = About {
        name: "ChangesTableSink",
        java: &["io.debezium.connector.jdbc.JdbcSinkConnector"],
        version: env!("CARGO_PKG_VERSION"),
    };
    const TASK: &'static str = "io.debezium.connector.jdbc.JdbcSinkConnectorTask";
}

pub(crate) struct TableSink<O> {
    options: Arc<Options>,
    pool: Arc<Pool>,
    offsets: Option<Offsets>,
    requires_exactly_once: bool,
    original: PhantomData<O>,
}

impl<O: Original> Sink for TableSink<O> {
    const ABOUT: About = O::ABOUT;
    const JAVA_TASK: Option<&'static str> = Some(O::TASK);
    const OLD_NAMES: &'static [ottla_connector::OldName] = POOL_NAMES;
    type Settings = Configured<O>;
    type Writer = TableWriter;

    async fn open(Configured { rows, given }: Configured<O>) -> Done<Self> {
        let (options, url): (Options, _) = (rows.try_into()?, Url::read(&given, APPLICATION)?);
        let offsets = offsets(&options, &url, &given);
        let pool = Arc::new(Pool::open(url, options.sessions_max).await?);
        let requires_exactly_once =
            given.get("exactly.once.support").is_some_and(|level| level.trim().eq_ignore_ascii_case("required"));
        Ok(TableSink { options: Arc::new(options), pool, offsets, requires_exactly_once, original: PhantomData })
    }

    async fn write(&self, partition: &TopicPartition) -> Done<(TableWriter, Option<i64>)> {
        self.writer(partition, None).await
    }

    async fn write_identified(
        &self,
        partition: &TopicPartition,
        topic_id: [u8; 16],
    ) -> Done<(TableWriter, Option<i64>)> {
        self.writer(partition, Some(topic_id)).await
    }

    fn is_exactly_once(&self) -> bool {
        self.offsets.is_some() || self.options.mode != Mode::Insert
    }

    async fn forget(Configured { rows, given }: Configured<O>, partitions: Option<&[TopicPartition]>) -> Done {
        let url = Url::read(&given, APPLICATION)?;
        let Some(offsets) = offsets(&rows.try_into()?, &url, &given) else { return Ok(()) };
        offsets.forget(&mut Session::open(Arc::new(url)).await?, partitions).await
    }
}

fn offsets(options: &Options, url: &Url, given: &Properties) -> Option<Offsets> {
    (!options.offsets_table.is_empty()).then(|| Offsets {
        dialect: url.dialect,
        table: TableName::parse(&options.offsets_table).sql(url.dialect, options),
        connector: given.get("name").cloned().unwrap_or_default(),
    })
}

impl<O> TableSink<O> {
    async fn writer(&self, partition: &TopicPartition, topic_id: Option<[u8; 16]>) -> Done<(TableWriter, Option<i64>)> {
        let claim = Box::pin(self.claim(partition, topic_id)).await?;
        let next = claim.as_ref().and_then(|claim| claim.next);
        Ok((TableWriter::new(self.options.clone(), self.pool.clone(), claim), next))
    }

    /// The user of a Java connector may lack the privileges for the table of offsets. The sink then works as Java's does.
    async fn claim(&self, partition: &TopicPartition, topic_id: Option<[u8; 16]>) -> Done<Option<Claim>> {
        let Some(offsets) = &self.offsets else { return Ok(None) };
        let mut session = self.pool.take().await?;
        let claimed = offsets.claim(&mut session, partition, topic_id).await;
        session.release().await;
        let failure = match claimed {
            Ok(claim) => return Ok(Some(claim)),
            Err(failure) => failure,
        };
        let remedy = format!("Change offsets.table, or run this and GRANT ALL on the table: {}", offsets.definition());
        if !matches!(failure.cause, Cause::Privilege | Cause::NoTable) {
            return Err(failure.with_remedy("store offsets", &remedy));
        }
        if self.requires_exactly_once {
            return Err(Fault::Stuck(format!("cannot store offsets: {}. {remedy}", failure.message)));
        }
        tracing::warn!(%partition, error = failure.message, remedy, "offsets are not stored, so a crash can repeat rows");
        Ok(None)
    }
}
