//! The table sink: records become rows of PostgreSQL, MySQL or MariaDB, exactly once.

mod change;
mod children;
mod event;
mod literal;
mod meaning;
mod name;
mod null_key;
mod offsets;
mod patience;
mod schemaless;
mod settings;
mod shared_keys;
mod sieve;
mod statements;
mod table;
mod target;
#[cfg(test)]
mod tests;
mod ties;
mod transaction;
mod unavailable;
mod writer;

pub(crate) use settings::{Confluent, Debezium, OFFSETS_TABLE, POOL_NAMES};

use crate::connection::{Cause, Configured, Pool, Session, Url};
use name::TableName;
use offsets::{Claim, Offsets};
use ottla_connector::{About, Done, Fault, IdentifiedPartition, Properties, Settings, Sink, TopicPartition};
use settings::{Mode, Options};
use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::Arc;
use target::SinkTarget;
use tokio::sync::Mutex;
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
    target: Arc<SinkTarget>,
    offsets: Option<Offsets>,
    /// The claims for the writers that are opened next. None stands for a target that stores no offsets. Lock order: a leaf.
    claims: Mutex<BTreeMap<IdentifiedPartition, Option<Claim>>>,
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
        let pool = Pool::open(url, options.sessions_max).await?;
        let requires_exactly_once =
            given.get("exactly.once.support").is_some_and(|level| level.trim().eq_ignore_ascii_case("required"));
        let target = Arc::new(SinkTarget::new(options, pool));
        Ok(TableSink { target, offsets, claims: Mutex::default(), requires_exactly_once, original: PhantomData })
    }

    async fn prepare_writers(&self, partitions: &[IdentifiedPartition]) -> Done {
        self.claim(partitions).await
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
        self.offsets.is_some() || self.target.options.mode != Mode::Insert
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
        let place = (partition.clone(), topic_id);
        if !self.claims.lock().await.contains_key(&place) {
            self.claim(std::slice::from_ref(&place)).await?;
        }
        let claim = self.claims.lock().await.remove(&place).expect("the partition was claimed");
        let next = claim.as_ref().and_then(|claim| claim.stored.next);
        Ok((TableWriter::new(self.target.clone(), claim), next))
    }

    async fn claim(&self, places: &[IdentifiedPartition]) -> Done {
        self.target.forget_shapes().await;
        let mut claims = Box::pin(self.claims_of(places)).await?.into_iter();
        self.claims.lock().await.extend(places.iter().map(|place| (place.clone(), claims.next())));
        Ok(())
    }

    /// The user of a Java connector may lack the privileges for the table of offsets. The sink then works as Java's does.
    async fn claims_of(&self, places: &[IdentifiedPartition]) -> Done<Vec<Claim>> {
        let Some(offsets) = &self.offsets else { return Ok(Vec::new()) };
        let mut session = self.target.pool.take().await?;
        let claimed = offsets.claim(&mut session, places).await;
        session.release().await;
        let failure = match claimed {
            Ok(claims) => return Ok(claims),
            Err(failure) => failure,
        };
        let remedy = format!("Change offsets.table, or run this and GRANT ALL on the table: {}", offsets.definition());
        if !matches!(failure.cause, Cause::Privilege | Cause::NoTable) {
            return Err(failure.with_remedy("store offsets", &remedy));
        }
        if self.requires_exactly_once {
            return Err(Fault::Stuck(format!("cannot store offsets: {}. {remedy}", failure.message)));
        }
        tracing::warn!(error = failure.message, remedy, "offsets are not stored, so a crash can repeat rows");
        Ok(Vec::new())
    }
}
