//! The settings that all of Debezium's relational connectors have.

use super::choices::choices;
use super::modes::{BinaryMode, DecimalMode, TimeMode};
use ottla_connector::data::names::Adjustment;
use ottla_connector::{Kind, Setting, Valid, settings};
use std::time::Duration;

const BUFFER: &str = "task.buffer.bytes bounds the records in memory, and they are sent as soon as they arrive";
const RESTARTS: &str = "failed tasks restart by the settings errors.restart.*";
const CHUNKS: &str = "one connection reads a snapshot, and the stream follows at once";
const NO_WATERMARKS: &str = "snapshots need no watermarks, so nothing is written to the signal table";
const METRICS: &str = "the metrics are those of the worker";
const JAVA_CLASS: &str = "Java classes cannot be loaded, so remove this setting";

choices! { SnapshotMode {
    Initial = "initial" | "exported",
    Always = "always",
    InitialOnly = "initial_only",
    NoData = "no_data" | "never" | "schema_only" | "recovery" | "schema_only_recovery",
    WhenNeeded = "when_needed",
    ConfigurationBased = "configuration_based",
} }

choices! {
    /// What happens to an event or a value that cannot be read.
    OnFailure { Fail = "fail", Warn = "warn", Skip = "skip" | "ignore", }
}

choices! { Guardrail { Warn = "warn", Fail = "fail", } }

pub(super) const ON_BAD_VALUE: &str = "event.converting.failure.handling.mode";

const fn text(name: &'static str) -> Setting {
    Setting::new(name, Kind::String, "").null()
}

const fn flag(name: &'static str, default: &'static str) -> Setting {
    Setting::new(name, Kind::Boolean, default)
}

const fn number(name: &'static str, default: &'static str) -> Setting {
    Setting::new(name, Kind::Long, default)
}

const fn choice(name: &'static str, default: &'static str, names: Valid) -> Setting {
    Setting::new(name, Kind::String, default).valid(names)
}

settings! { pub(crate) struct Rows {
    pub(crate) prefix: String = text("topic.prefix").required().high().valid(Valid::NotEmpty)
        .doc("First part of all topics, and the name under which the offset is stored."),
    pub(crate) delimiter: String = Setting::new("topic.delimiter", Kind::String, ".")
        .doc("Text between the parts of a topic."),
    pub(crate) naming: String = Setting::new("topic.naming.strategy", Kind::Class, "io.debezium.schema.SchemaTopicNamingStrategy")
        .doc("The Schema, Default, SchemaUnicode or DefaultUnicode strategy of Debezium."),
    pub(crate) schema_names: Adjustment = choice("schema.name.adjustment.mode", "none", Adjustment::NAMES)
        .doc("How names of schemas are made valid for Avro."),
    pub(crate) field_names: Adjustment = choice("field.name.adjustment.mode", "none", Adjustment::NAMES)
        .doc("How names of fields are made valid for Avro."),
    pub(crate) key_columns: Option<String> = text("message.key.columns")
        .doc("Keys in place of primary keys, as table:column,column;table:column."),
    pub(crate) has_tombstones: bool = flag("tombstones.on.delete", "true").doc("Whether a tombstone follows a delete."),
    pub(crate) skipped: Vec<String> = Setting::new("skipped.operations", Kind::List, "t")
        .valid(Valid::Several(&["c", "u", "d", "t", "r", "none"])).doc("Operations without records: c, u, d, t, or none."),
    pub(crate) skips_unchanged: bool = flag("skip.messages.without.change", "false")
        .doc("Whether an update is skipped if it changes no captured column."),
    pub(crate) has_headers: bool = flag("extended.headers.enabled", "true")
        .doc("Whether records have the headers __debezium.context.*."),
    pub(crate) has_comments: bool = flag("include.schema.comments", "false")
        .doc("Whether the comment of a column is the doc of its field."),
    pub(crate) decimal: DecimalMode = choice("decimal.handling.mode", "precise", DecimalMode::NAMES)
        .doc("Form of exact numbers."),
    pub(crate) time: Option<TimeMode> = text("time.precision.mode").valid(TimeMode::NAMES)
        .doc("Form of dates and times. The default is adaptive for PostgreSQL, and else adaptive_time_microseconds."),
    pub(crate) binary: BinaryMode = choice("binary.handling.mode", "bytes", BinaryMode::NAMES).doc("Form of bytes."),
    pub(crate) on_failure: OnFailure = choice("event.processing.failure.handling.mode", "fail", OnFailure::NAMES)
        .doc("What happens to an event that cannot be read."),
    pub(crate) on_bad_value: OnFailure = choice(ON_BAD_VALUE, "warn", OnFailure::NAMES)
        .doc("Whether a value that cannot be converted stops the task or becomes null. An array with several dimensions stops it unless this is set."),
    pub(crate) has_transactions: bool = flag("provide.transaction.metadata", "false")
        .doc("Whether the begin and end of transactions are records, and changes name their transaction."),
    pub(crate) transaction_topic: String = Setting::new("topic.transaction", Kind::String, "transaction")
        .doc("Last part of the topic for transactions."),
    pub(crate) heartbeat_interval: Duration = number("heartbeat.interval.ms", "0")
        .doc("Time between heartbeat records; 0 for none. Offsets advance without them."),
    pub(crate) heartbeat_query: Option<String> = text("heartbeat.action.query").doc("Statement to run at each heartbeat."),
    pub(crate) heartbeat_prefix: String = Setting::new("topic.heartbeat.prefix", Kind::String, "__debezium-heartbeat")
        .doc("First part of the topic for heartbeats."),
    pub(crate) heartbeat_topic: Option<String> = text("topic.heartbeat.name").doc("Whole topic for heartbeats."),
    pub(crate) snapshot_mode: SnapshotMode = choice("snapshot.mode", "initial", SnapshotMode::NAMES).high()
        .doc("When the tables are copied."),
    pub(crate) copies_data: bool = flag("snapshot.mode.configuration.based.snapshot.data", "false")
        .doc("With configuration_based: whether the tables are copied at the first start."),
    pub(crate) starts_stream: bool = flag("snapshot.mode.configuration.based.start.stream", "false")
        .doc("With configuration_based: whether changes are streamed."),
    pub(crate) copies_if_gone: bool = flag("snapshot.mode.configuration.based.snapshot.on.data.error", "false")
        .doc("With configuration_based: whether the tables are copied again if the log is gone."),
    pub(crate) snapshot_tables: Option<String> = text("snapshot.include.collection.list")
        .doc("Expressions for the captured tables that the first snapshot copies."),
    pub(crate) overridden: Vec<String> = Setting::new("snapshot.select.statement.overrides", Kind::List, "")
        .doc("Tables whose rows come from the SELECT in snapshot.select.statement.overrides.TABLE."),
    pub(crate) snapshot_delay: Duration = number("snapshot.delay.ms", "0").doc("Wait after a start before tables are copied."),
    pub(crate) fetch_size: Option<usize> = number("snapshot.fetch.size", "").null().valid(Valid::AtLeast(0))
        .doc("Most rows in a chunk of the first snapshot. A chunk also ends at about 1 MiB."),
    pub(crate) chunk_size: usize = number("incremental.snapshot.chunk.size", "1024").valid(Valid::AtLeast(1))
        .doc("Most rows in a chunk of an incremental snapshot."),
    pub(crate) signal_tables: Vec<String> = Setting::new("signal.data.collection", Kind::List, "")
        .doc("Table whose inserted rows are signals."),
    pub(crate) signal_channels: Vec<String> = Setting::new("signal.enabled.channels", Kind::List, "source")
        .valid(Valid::Several(&["source", "kafka"])).doc("Where signals come from: source for the table, and kafka."),
    pub(crate) signal_topic: Option<String> = text("signal.kafka.topic")
        .doc("Topic of signals. The default is the prefix with -signal."),
    pub(crate) signal_servers: Option<String> = text("signal.kafka.bootstrap.servers")
        .doc("Brokers of the topic of signals. Settings under signal.consumer. reach its client."),
    pub(crate) signal_group: String = Setting::new("signal.kafka.groupId", Kind::String, "kafka-signal")
        .doc("Group whose offset says where the first signal is read."),
    pub(crate) notification_channels: Vec<String> = Setting::new("notification.enabled.channels", Kind::List, "")
        .valid(Valid::Several(&["sink", "log", "jmx"])).doc("With sink, the steps of snapshots are records. They are always logged."),
    pub(crate) notification_topic: Option<String> = text("notification.sink.topic.name").doc("Topic for those records."),
    pub(crate) tables_max: usize = number("guardrail.collections.max", "0").doc("Most captured tables; 0 for any number."),
    pub(crate) guardrail: Guardrail = choice("guardrail.collections.limit.action", "warn", Guardrail::NAMES)
        .doc("What happens at a start with more tables."),
    ;
    text("schema.include.list").doc("Expressions for the captured schemas of PostgreSQL."),
    text("schema.exclude.list").doc("Expressions for schemas that are not captured."),
    text("database.include.list").doc("Expressions for the captured databases of MySQL."),
    text("database.exclude.list").doc("Expressions for databases that are not captured."),
    text("table.include.list").high().doc("Expressions for the captured tables, as schema.table or database.table."),
    text("table.exclude.list").doc("Expressions for tables that are not captured."),
    text("column.include.list").doc("Expressions for the columns in values, as schema.table.column."),
    text("column.exclude.list").doc("Expressions for columns that values omit."),
    text("column.propagate.source.type").doc("Expressions for columns whose schema shows their type."),
    text("datatype.propagate.source.type").doc("The same by type, as schema.table.type."),
    text("max.batch.size").without_effect(BUFFER),
    text("max.queue.size").without_effect(BUFFER),
    text("max.queue.size.in.bytes").without_effect(BUFFER),
    text("poll.interval.ms").without_effect(BUFFER),
    text("poll.dispatch.interval.ms").without_effect(BUFFER),
    text("queue.provider.type").without_effect(BUFFER),
    text("query.fetch.size").without_effect(BUFFER),
    text("errors.max.retries").without_effect(RESTARTS),
    text("retriable.restart.connector.wait.ms").without_effect(RESTARTS),
    text("signal.emit.failure.max.retries").without_effect(NO_WATERMARKS),
    text("signal.emit.failure.backoff.ms").without_effect(NO_WATERMARKS),
    text("incremental.snapshot.watermarking.strategy").without_effect(NO_WATERMARKS),
    text("incremental.snapshot.allow.schema.changes").without_effect("tables may always change during a snapshot"),
    text("signal.poll.interval.ms").without_effect("signals take effect when they arrive"),
    text("signal.kafka.poll.timeout.ms").without_effect("signals take effect when they arrive"),
    text("snapshot.max.threads").without_effect(CHUNKS),
    text("snapshot.max.threads.multiplier").without_effect(CHUNKS),
    text("legacy.snapshot.max.threads").without_effect(CHUNKS),
    text("streaming.delay.ms").without_effect(CHUNKS),
    text("snapshot.lock.timeout.ms").without_effect("a snapshot waits 30 s for a lock, and then its task starts again"),
    text("snapshot.tables.order.by.row.count").without_effect("tables are copied in the order of their names"),
    text("snapshot.mode.configuration.based.snapshot.schema").without_effect("the log describes the tables"),
    text("snapshot.mode.configuration.based.snapshot.on.schema.error").without_effect("the log describes the tables"),
    text("topic.cache.size").without_effect("each table keeps its topic"),
    text("heartbeat.topics.prefix").without_effect("it counts only beside database.server.name; use topic.heartbeat.prefix"),
    text("custom.metric.tags").without_effect(METRICS),
    text("statistics.metrics.enabled").without_effect(METRICS),
    text("custom.sanitize.pattern").without_effect("settings are not logged"),
    text("connection.validation.timeout.ms").without_effect("a validation waits for 5 seconds"),
    text("executor.shutdown.timeout.ms").without_effect("task.shutdown.graceful.timeout.ms bounds a stop"),
    text("database.query.timeout.ms").without_effect("task.progress.timeout.ms bounds each query"),
    flag("table.ignore.builtin", "true").refused("system tables cannot be captured"),
    flag("openlineage.integration.enabled", "false").refused("there are no OpenLineage events"),
    text("post.processors").refused("Java classes cannot be loaded; for unchanged large values, set REPLICA IDENTITY FULL"),
    text("sourceinfo.struct.maker").refused(JAVA_CLASS),
    text("snapshot.mode.custom.name").refused(JAVA_CLASS),
    text("snapshot.locking.mode.custom.name").refused(JAVA_CLASS),
    text("snapshot.query.mode.custom.name").refused(JAVA_CLASS),
    Setting::new("snapshot.query.mode", Kind::String, "select_all").refused("use snapshot.select.statement.overrides"),
    Setting::new("source.struct.version", Kind::String, "v2").refused("Debezium 2 has removed the version v1"),
    Setting::new("transaction.metadata.factory", Kind::Class, "io.debezium.pipeline.txmetadata.DefaultTransactionMetadataFactory")
        .refused(JAVA_CLASS),
} }
