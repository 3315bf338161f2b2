//! The settings of Confluent's and Aiven's JDBC sources.

use crate::connection::Dialect;
use ottla_connector::{Fault, Kind, Setting, Valid, settings};
use std::time::Duration;

const RESTARTS: &str = "after a fault the task restarts as errors.restart.* says";
const AT_ONCE: &str = "rows are sent as they arrive";
const QUOTED: &str = "names are taken from the catalog and quoted";
const LISTED: &str = "tables are listed at the start and each minute";

settings! {
    pub(crate) struct QuerySettings {
        pub(super) mode: String = Setting::new("mode", Kind::String, "").required().high()
            .valid(Valid::OneOf(&["bulk", "incrementing", "timestamp", "timestamp+incrementing"]))
            .doc("Whether each pass reads all rows, or those with a greater number, a later timestamp, or both."),
        pub(super) prefix: String = Setting::new("topic.prefix", Kind::String, "").high().doc("Start of the topics' names. For a query, the topic."),
        pub(super) query: String = Setting::new("query", Kind::String, "").doc("A SELECT that is read in place of tables."),
        pub(super) masked_query: String = Setting::new("query.masked", Kind::Password, "").doc("Like query, but never shown."),
        pub(super) suffix: String = Setting::new("query.suffix", Kind::String, "").doc("Text behind each query, such as LIMIT 1000."),
        pub(super) whitelist: Vec<String> = Setting::new("table.whitelist", Kind::List, "").doc("Names of the tables that are read."),
        pub(super) blacklist: Vec<String> = Setting::new("table.blacklist", Kind::List, "").doc("Names of the tables that are not read."),
        pub(super) included: Vec<String> = Setting::new("table.include.list", Kind::List, "").doc("Regular expressions for schema.table of the tables that are read."),
        pub(super) excluded: Vec<String> = Setting::new("table.exclude.list", Kind::List, "").doc("Regular expressions for schema.table of the tables that are not read."),
        pub(super) schemas: Option<String> = Setting::new("schema.pattern", Kind::String, "").null().doc("LIKE pattern for PostgreSQL's schemas."),
        pub(super) catalogs: Option<String> = Setting::new("catalog.pattern", Kind::String, "").null().doc("LIKE pattern for MySQL's databases."),
        pub(super) types: Vec<String> = Setting::new("table.types", Kind::List, "TABLE")
            .doc("Any of TABLE, VIEW, PARTITIONED TABLE, MATERIALIZED VIEW and FOREIGN TABLE."),
        pub(super) incrementing: String = Setting::new("incrementing.column.name", Kind::String, "")
            .doc("Column of unique, growing integers. By default the column that the database increments."),
        pub(super) incrementing_mapping: Vec<String> = Setting::new("incrementing.column.mapping", Kind::List, "").doc("Pairs regex:column for schema.table."),
        pub(super) timestamps: Vec<String> = Setting::new("timestamp.column.name", Kind::List, "")
            .doc("Columns with the time of a row's last change. The first that is not null counts."),
        pub(super) timestamp_mapping: Vec<String> = Setting::new("timestamp.columns.mapping", Kind::List, "").doc("Pairs regex:[column|column] for schema.table."),
        pub(super) first_timestamp: Option<i64> = Setting::new("timestamp.initial", Kind::Long, "").null()
            .doc("Without an offset, rows up to this time in ms since 1970 are skipped. -1 is the current time."),
        pub(super) first_timestamp_ms: Option<i64> = Setting::new("timestamp.initial.ms", Kind::Long, "").null().doc("Aiven's name of timestamp.initial."),
        pub(super) first_number: i64 = Setting::new("incrementing.initial", Kind::Long, "-1").doc("Without an offset, rows up to this number are skipped."),
        pub(super) delay: Duration = Setting::new("timestamp.delay.interval.ms", Kind::Long, "0").valid(Valid::AtLeast(0))
            .doc("How old a timestamp must be before its row is read. Use it if timestamps come from the clocks of applications."),
        pub(super) wait_max_ms: i64 = Setting::new("transaction.wait.max.ms", Kind::Long, "-1").valid(Valid::AtLeast(-1))
            .doc("How long a pass waits for open transactions, whose rows it would else skip. -1 is no limit."),
        pub(super) validates: bool = Setting::new("validate.non.null", Kind::Boolean, "true").doc("Whether a table's offset columns must be NOT NULL."),
        pub(super) interval: Duration = Setting::new("poll.interval.ms", Kind::Int, "5000").valid(Valid::AtLeast(0)).high().doc("Time between two passes over a table."),
        pub(super) timeout: Duration = Setting::new("query.timeout.ms", Kind::Long, "1800000").valid(Valid::AtLeast(1)).doc("Longest wait for the next row of a query."),
        pub(super) rows_max: usize = Setting::new("batch.max.rows", Kind::Int, "1000").valid(Valid::AtLeast(1)).doc("Most rows between two offsets."),
        pub(super) numeric: Option<String> = Setting::new("numeric.mapping", Kind::String, "").null()
            .valid(Valid::OneOfAnyCase(&["none", "precision_only", "best_fit", "best_fit_eager_double"]))
            .doc("Whether PostgreSQL's NUMERIC becomes an integer or a double in place of a Decimal."),
        pub(super) maps_precision: bool = Setting::new("numeric.precision.mapping", Kind::Boolean, "false").doc("Older form of numeric.mapping=precision_only."),
        pub(super) granularity: String = Setting::new("timestamp.granularity", Kind::String, "connect_logical")
            .valid(Valid::OneOfAnyCase(&[
                "connect_logical", "micros_long", "micros_string", "micros_iso_datetime_string", "nanos_long", "nanos_string", "nanos_iso_datetime_string",
            ]))
            .doc("The type of timestamps in records."),
        pub(super) zone: String = Setting::new("db.timezone", Kind::String, "UTC").doc("Time zone of the columns that have none."),
        isolation: String = Setting::new("transaction.isolation.mode", Kind::String, "DEFAULT")
            .valid(Valid::OneOfAnyCase(&["DEFAULT", "READ_UNCOMMITTED", "READ_COMMITTED", "REPEATABLE_READ", "SERIALIZABLE"]))
            .doc("Isolation level of the queries."),
        pub(super) sessions_max: usize = Setting::new("connection.pool.max_size", Kind::Int, "4").valid(Valid::Between(1, 1000))
            .doc("Most connections of a task. Each table uses one while it is read."),
        ;
        Setting::new("connection.url", Kind::String, "").required().high().doc("JDBC URL of PostgreSQL, MySQL or MariaDB."),
        Setting::new("connection.user", Kind::String, "").null().high().doc("User of the database."),
        Setting::new("connection.password", Kind::Password, "").null().high().doc("Password of the user."),
        Setting::new("connection.attempts", Kind::Int, "3").without_effect(RESTARTS),
        Setting::new("connection.backoff.ms", Kind::Long, "10000").without_effect(RESTARTS),
        Setting::new("query.retry.attempts", Kind::Int, "-1").without_effect(RESTARTS),
        Setting::new("max.buffer.size", Kind::Int, "0").without_effect(AT_ONCE),
        Setting::new("poll.linger.ms", Kind::Long, "5000").without_effect(AT_ONCE),
        Setting::new("quote.sql.identifiers", Kind::String, "always").without_effect(QUOTED),
        Setting::new("sql.quote.identifiers", Kind::Boolean, "true").without_effect(QUOTED),
        Setting::new("table.names.qualify", Kind::Boolean, "true").refused("offsets have the qualified name; move them with PATCH /connectors/NAME/offsets"),
        Setting::new("table.poll.interval.ms", Kind::Long, "60000").without_effect(LISTED),
        Setting::new("table.monitoring.startup.polling.limit.ms", Kind::Long, "10000").without_effect(LISTED),
        Setting::new("dialect.name", Kind::String, "").without_effect("connection.url selects the dialect"),
        Setting::new("date.calendar.system", Kind::String, "LEGACY").without_effect("dates before 1582 are Gregorian, as in the databases"),
        Setting::new("jdbc.credentials.provider.class", Kind::Class, "io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider")
            .refused("Java classes cannot run here; take connection.password from a config provider"),
    }
}

impl QuerySettings {
    pub(super) fn uses_numbers(&self) -> bool {
        self.mode.ends_with("incrementing")
    }

    pub(super) fn uses_timestamps(&self) -> bool {
        self.mode.starts_with("timestamp")
    }

    /// Returns the query that is read in place of tables.
    pub(super) fn query(&self) -> Option<&str> {
        [&self.query, &self.masked_query]
            .into_iter()
            .map(|query| query.trim_end_matches(';'))
            .find(|query| !query.is_empty())
    }

    /// Returns the statements that begin each session of MySQL, or each transaction of PostgreSQL.
    pub(super) fn setup(&self, dialect: Dialect) -> Vec<String> {
        let level = Some(self.isolation.to_uppercase().replace('_', " ")).filter(|level| level != "DEFAULT");
        let (scope, patience) = match dialect {
            Dialect::Postgres => ("", None),
            // A result is read only as fast as the brokers take it.
            Dialect::MySql => ("SESSION ", Some("SET net_write_timeout = 3600".to_owned())),
        };
        level
            .map(|level| format!("SET {scope}TRANSACTION ISOLATION LEVEL {level}"))
            .into_iter()
            .chain(patience)
            .collect()
    }

    pub(super) fn timed_out() -> Fault {
        Fault::Retry("the database has sent nothing within query.timeout.ms".into())
    }

    /// Returns the first contradiction.
    pub(super) fn violation(&self) -> Option<&'static str> {
        let has_names = !self.whitelist.is_empty() || !self.blacklist.is_empty();
        let has_patterns = !self.included.is_empty() || !self.excluded.is_empty();
        let has_mapping = !self.timestamp_mapping.is_empty() || !self.incrementing_mapping.is_empty();
        let has_query = self.query().is_some();
        [
            (
                !self.query.is_empty() && !self.masked_query.is_empty(),
                "query.masked must be empty, because query is set",
            ),
            (
                has_query && (has_names || has_patterns || has_mapping),
                "query excludes table.whitelist and all other lists and mappings of tables",
            ),
            (has_query && self.prefix.is_empty(), "topic.prefix must name the topic of the query"),
            (
                !self.whitelist.is_empty() && !self.blacklist.is_empty(),
                "table.blacklist must be empty, because table.whitelist is set",
            ),
            (
                has_names && has_patterns,
                "table.include.list and table.exclude.list exclude table.whitelist and table.blacklist",
            ),
            (self.included.is_empty() && has_patterns, "table.include.list must be set, because table.exclude.list is"),
            (
                self.uses_timestamps() && self.timestamps.is_empty() && self.timestamp_mapping.is_empty(),
                "timestamp.column.name must be set for this mode",
            ),
        ]
        .into_iter()
        .find_map(|(is_violated, text)| is_violated.then_some(text))
    }
}
