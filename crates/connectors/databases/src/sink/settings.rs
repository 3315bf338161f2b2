//! The settings of Confluent's, Aiven's and Debezium's JDBC sinks, and the options that they all come down to.

use super::unavailable::Placeholder;
use crate::connection::calendar::{MICROSECOND, NANOSECOND, time_zone};
use jiff::tz::TimeZone;
use ottla_connector::{Done, Fault, Kind, OldName, Setting, Valid, settings};

const RESTARTS: &str = "after a fault the task restarts as errors.restart.* says";
const OTHER_DATABASE: &str = "it concerns another database";
const NO_JAVA: &str = "Java classes cannot run here; remove the setting";

/// The table in which sinks store their offsets by default.
pub(crate) const OFFSETS_TABLE: &str = "ottla_connect_offsets";

/// Other connectors spell these names with dots only, and configs are often copied from them.
pub(crate) const POOL_NAMES: &[OldName] = &[
    OldName::of("connection.pool.max.size", "connection.pool.max_size"),
    OldName::of("connection.pool.min.size", "connection.pool.min_size"),
    OldName::of("connection.pool.acquire.increment", "connection.pool.acquire_increment"),
];

const URL: Setting =
    Setting::new("connection.url", Kind::String, "").required().high().doc("JDBC URL of PostgreSQL, MySQL or MariaDB.");
const PASSWORD: Setting =
    Setting::new("connection.password", Kind::Password, "").null().high().doc("Password of the user.");
const OFFSETS: Setting = Setting::new("offsets.table", Kind::String, OFFSETS_TABLE)
    .doc("Table that stores the offsets in the same transaction as the rows. If it is empty, rows are written at least once.");
const DELETES: Setting =
    Setting::new("delete.enabled", Kind::Boolean, "false").doc("Whether tombstones and delete events delete rows.");
const TRUNCATES: Setting =
    Setting::new("truncate.enabled", Kind::Boolean, "false").doc("Whether truncate events delete all rows.");
const REDUCTION: Setting = Setting::new("keyed.message.batch.mode", Kind::String, "deduplication")
    .valid(Valid::OneOfAnyCase(&["deduplication", "passthrough"]))
    .doc("Whether only the newest change of a key in a batch is written, or each change in its order.");
const PLACEHOLDER: Setting =
    Setting::new("unavailable.value.placeholder", Kind::String, "__debezium_unavailable_value")
        .valid(Valid::NotEmpty)
        .doc("A value that stands for an unchanged large value. An upsert or update leaves its column as it is.");
const SESSIONS: Setting = Setting::new("connection.pool.max_size", Kind::Int, "4")
    .valid(Valid::Between(1, 1000))
    .doc("Most connections of a task. Partitions that wait for one share a transaction.");
const KEY_FIELDS: &str =
    "Fields of the primary key; by default all. For a primitive key and for the mode kafka, the names of the columns.";
const ROWS: &str = "Most rows in one statement.";
const ZONE: &str = "Time zone of the columns that have none.";

settings! {
    /// Aiven's connector has the same settings and four more.
    pub(crate) struct Confluent {
        mode: String = Setting::new("insert.mode", Kind::String, "insert")
            .valid(Valid::OneOfAnyCase(&["insert", "multi", "upsert", "update"])).high().doc("How a record is written. The mode multi is insert."),
        key: String = Setting::new("pk.mode", Kind::String, "none")
            .valid(Valid::OneOfAnyCase(&["none", "kafka", "record_key", "record_value"])).high().doc("Where the primary key comes from."),
        key_fields: Vec<String> = Setting::new("pk.fields", Kind::List, "").doc(KEY_FIELDS),
        deletes: bool = DELETES,
        truncates: bool = TRUNCATES,
        creates: bool = Setting::new("auto.create", Kind::Boolean, "false").doc("Whether missing tables are created."),
        evolves: bool = Setting::new("auto.evolve", Kind::Boolean, "false").doc("Whether missing columns are added."),
        name_format: String = Setting::new("table.name.format", Kind::String, "${topic}")
            .valid(Valid::NotEmpty).doc("Name of the table. A dot separates it from its schema or database."),
        normalizes: bool = Setting::new("table.name.normalize", Kind::Boolean, "false")
            .doc("Whether all characters of a table's name but letters and digits become underscores."),
        tables: Vec<String> = Setting::new("topics.to.tables.mapping", Kind::List, "").doc("Pairs topic:table. They win over table.name.format."),
        included: Vec<String> = Setting::new("fields.whitelist", Kind::List, "").doc("Fields of the value that are written; by default all."),
        quoting: String = Setting::new("quote.sql.identifiers", Kind::String, "always")
            .valid(Valid::OneOfAnyCase(&["always", "never"])).doc("With never, PostgreSQL's names are in lower case."),
        quotes: bool = Setting::new("sql.quote.identifiers", Kind::Boolean, "true").doc("With false, PostgreSQL's names are in lower case."),
        text_column: String = Setting::new("string.output.value.column.name", Kind::String, "record_value")
            .valid(Valid::NotEmpty).doc("Column for values that are plain strings."),
        uses_defaults: Option<bool> = Setting::new("replace.null.with.default", Kind::Boolean, "").null()
            .doc("Whether null becomes the default of its schema. If it is not set, a null that the converter has kept in an optional field stays."),
        zone: String = Setting::new("db.timezone", Kind::String, "UTC").doc(ZONE),
        date_zone: String = Setting::new("date.timezone", Kind::String, "DB_TIMEZONE")
            .valid(Valid::OneOfAnyCase(&["DB_TIMEZONE", "UTC"])).doc("Time zone in which midnight UTC of a Date is taken as a day."),
        timestamp_fields: Vec<String> = Setting::new("timestamp.fields.list", Kind::List, "").doc("Fields whose numbers or strings count time since 1970."),
        precision: String = Setting::new("timestamp.precision.mode", Kind::String, "microseconds")
            .valid(Valid::OneOfAnyCase(&["microseconds", "nanoseconds"])).doc("Unit of the fields in timestamp.fields.list."),
        rows_max: usize = Setting::new("batch.size", Kind::Int, "3000").valid(Valid::AtLeast(0)).doc(ROWS),
        reduction: String = REDUCTION,
        placeholder: String = PLACEHOLDER,
        offsets_table: String = OFFSETS,
        sessions_max: usize = SESSIONS,
        ;
        URL,
        Setting::new("connection.user", Kind::String, "").null().high().doc("User of the database."),
        PASSWORD,
        Setting::new("connection.attempts", Kind::Int, "3").without_effect(RESTARTS),
        Setting::new("connection.backoff.ms", Kind::Long, "10000").without_effect(RESTARTS),
        Setting::new("max.retries", Kind::Int, "10").without_effect(RESTARTS),
        Setting::new("retry.backoff.ms", Kind::Int, "3000").without_effect(RESTARTS),
        Setting::new("dialect.name", Kind::String, "").without_effect("connection.url selects the dialect"),
        Setting::new("table.types", Kind::List, "TABLE").without_effect("tables, partitioned tables and views are all found"),
        Setting::new("date.calendar.system", Kind::String, "LEGACY").without_effect("dates before 1582 are Gregorian, as in the databases"),
        Setting::new("mssql.use.merge.holdlock", Kind::Boolean, "true").without_effect(OTHER_DATABASE),
        Setting::new("trim.sensitive.log", Kind::Boolean, "false").without_effect("no statement is logged"),
        Setting::new("jdbc.credentials.provider.class", Kind::Class, "io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider")
            .refused("Java classes cannot run here; take connection.password from a config provider"),
    }
}

settings! {
    pub(crate) struct Debezium {
        mode: String = Setting::new("insert.mode", Kind::String, "insert")
            .valid(Valid::OneOfAnyCase(&["insert", "upsert", "update"])).high().doc("How a record is written."),
        key: String = Setting::new("primary.key.mode", Kind::String, "none")
            .valid(Valid::OneOfAnyCase(&["none", "kafka", "record_key", "record_value", "record_header"])).high().doc("Where the primary key comes from."),
        key_fields: Vec<String> = Setting::new("primary.key.fields", Kind::List, "").doc(KEY_FIELDS),
        deletes: bool = DELETES,
        truncates: bool = TRUNCATES,
        evolution: String = Setting::new("schema.evolution", Kind::String, "none")
            .valid(Valid::OneOfAnyCase(&["none", "validate-only", "basic"])).doc("With basic, missing tables are created and missing columns are added."),
        name_format: Option<String> = Setting::new("collection.name.format", Kind::String, "").null()
            .doc("Name of the table, with ${topic} and ${source.FIELD}. The dots of a topic become underscores."),
        old_name_format: String = Setting::new("table.name.format", Kind::String, "${topic}").doc("Older name of collection.name.format."),
        included: Vec<String> = Setting::new("field.include.list", Kind::List, "").doc("Fields that are written, as field or topic:field."),
        excluded: Vec<String> = Setting::new("field.exclude.list", Kind::List, "").doc("Fields that are not written, as field or topic:field."),
        quotes: bool = Setting::new("quote.identifiers", Kind::Boolean, "false").doc("With false, PostgreSQL's names are in lower case."),
        zone: Option<String> = Setting::new("use.time.zone", Kind::String, "").null().doc(ZONE),
        old_zone: String = Setting::new("database.time_zone", Kind::String, "UTC").doc("Older name of use.time.zone."),
        postgis: String = Setting::new("dialect.postgres.postgis.schema", Kind::String, "public").doc("Schema of PostGIS's types."),
        rows_max: usize = Setting::new("batch.size", Kind::Int, "500").valid(Valid::AtLeast(0)).doc(ROWS),
        reduction: String = REDUCTION,
        placeholder: String = PLACEHOLDER,
        offsets_table: String = OFFSETS,
        sessions_max: usize = SESSIONS,
        ;
        URL,
        Setting::new("connection.username", Kind::String, "").null().high().doc("User of the database."),
        PASSWORD,
        Setting::new("connection.provider", Kind::String, "").without_effect("the pool is built in"),
        Setting::new("connection.pool.min_size", Kind::Int, "5").without_effect("connections are opened when they are needed"),
        Setting::new("connection.pool.acquire_increment", Kind::Int, "32").without_effect("connections are opened when they are needed"),
        Setting::new("connection.pool.timeout", Kind::Long, "1800").without_effect("a closed connection is replaced"),
        Setting::new("connection.restart.on.errors", Kind::Boolean, "false").without_effect(RESTARTS),
        Setting::new("flush.max.retries", Kind::Int, "5").without_effect(RESTARTS),
        Setting::new("flush.retry.delay.ms", Kind::Long, "1000").without_effect(RESTARTS),
        Setting::new("use.reduction.buffer", Kind::Boolean, "false").without_effect("keyed.message.batch.mode decides"),
        Setting::new("dialect.postgres.unnest.insert.enabled", Kind::Boolean, "false").without_effect("a batch is one statement anyway"),
        Setting::new("dialect.sqlserver.identity.insert", Kind::Boolean, "false").without_effect(OTHER_DATABASE),
        Setting::new("dialect.starrocks.catalog.name", Kind::String, "").without_effect(OTHER_DATABASE),
        Setting::new("cloud.events.schema.name.pattern", Kind::String, "").without_effect("no converter reads CloudEvents"),
        Setting::new("collection.table.format", Kind::String, "${table}").refused("put the text into collection.name.format"),
        Setting::new("collection.naming.strategy", Kind::Class, "io.debezium.sink.naming.DefaultCollectionNamingStrategy").refused(NO_JAVA),
        Setting::new("table.naming.strategy", Kind::Class, "io.debezium.connector.jdbc.naming.DefaultTableNamingStrategy").refused(NO_JAVA),
        Setting::new("column.naming.strategy", Kind::Class, "io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy").refused(NO_JAVA),
    }
}

/// What a sink does, whichever class has configured it.
pub(crate) struct Options {
    pub(super) class: Class,
    pub(super) mode: Mode,
    pub(super) key: KeyMode,
    pub(super) key_fields: Vec<String>,
    pub(super) deletes: bool,
    pub(super) truncates: bool,
    pub(super) creates: bool,
    pub(super) evolves: bool,
    pub(super) name_format: String,
    pub(super) normalizes: bool,
    /// Pairs `topic:table`.
    pub(super) tables: Vec<String>,
    pub(super) included: Vec<String>,
    pub(super) excluded: Vec<String>,
    pub(super) quotes: bool,
    pub(super) text_column: String,
    /// None for required fields only.
    pub(super) uses_defaults: Option<bool>,
    pub(super) zone: TimeZone,
    pub(super) date_zone: TimeZone,
    pub(super) timestamp_fields: Vec<String>,
    /// The unit of `timestamp_fields` in nanoseconds.
    pub(super) timestamp_unit: i128,
    pub(super) postgis: String,
    pub(super) rows_max: usize,
    pub(super) reduces: bool,
    pub(super) placeholder: Placeholder,
    pub(super) offsets_table: String,
    pub(super) sessions_max: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    Confluent,
    Debezium,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Insert,
    Upsert,
    Update,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyMode {
    None,
    Kafka,
    RecordKey,
    RecordValue,
    RecordHeader,
}

/// The names that a class has for the settings in error texts.
pub(super) struct Words {
    pub(super) key: &'static str,
    pub(super) key_fields: &'static str,
    pub(super) create: &'static str,
    pub(super) evolve: &'static str,
    pub(super) name_format: &'static str,
}

impl Class {
    pub(super) fn words(self) -> Words {
        let [key, key_fields, create, evolve, name_format] = match self {
            Class::Confluent => ["pk.mode", "pk.fields", "auto.create=true", "auto.evolve=true", "table.name.format"],
            Class::Debezium => {
                let basic = "schema.evolution=basic";
                ["primary.key.mode", "primary.key.fields", basic, basic, "collection.name.format"]
            }
        };
        Words { key, key_fields, create, evolve, name_format }
    }
}

impl Mode {
    fn named(name: &str) -> Mode {
        match name.to_lowercase().as_str() {
            "upsert" => Mode::Upsert,
            "update" => Mode::Update,
            _ => Mode::Insert,
        }
    }
}

impl KeyMode {
    fn named(name: &str) -> KeyMode {
        match name.to_lowercase().as_str() {
            "kafka" => KeyMode::Kafka,
            "record_key" => KeyMode::RecordKey,
            "record_value" => KeyMode::RecordValue,
            "record_header" => KeyMode::RecordHeader,
            _ => KeyMode::None,
        }
    }
}

impl TryFrom<Confluent> for Options {
    type Error = Fault;

    fn try_from(given: Confluent) -> Done<Options> {
        let zone = time_zone("db.timezone", &given.zone)?;
        Options {
            class: Class::Confluent,
            mode: Mode::named(&given.mode),
            key: KeyMode::named(&given.key),
            key_fields: given.key_fields,
            deletes: given.deletes,
            truncates: given.truncates,
            creates: given.creates,
            evolves: given.evolves,
            name_format: given.name_format,
            normalizes: given.normalizes,
            tables: given.tables,
            included: given.included,
            excluded: Vec::new(),
            quotes: given.quotes && given.quoting.eq_ignore_ascii_case("always"),
            text_column: given.text_column,
            uses_defaults: given.uses_defaults,
            date_zone: if given.date_zone.eq_ignore_ascii_case("UTC") { TimeZone::UTC } else { zone.clone() },
            zone,
            timestamp_fields: given.timestamp_fields,
            timestamp_unit: if given.precision.eq_ignore_ascii_case("nanoseconds") { NANOSECOND } else { MICROSECOND },
            postgis: "public".to_owned(),
            rows_max: given.rows_max.max(1),
            reduces: given.reduction.eq_ignore_ascii_case("deduplication"),
            placeholder: Placeholder::new(given.placeholder),
            offsets_table: given.offsets_table,
            sessions_max: given.sessions_max,
        }
        .checked()
    }
}

impl TryFrom<Debezium> for Options {
    type Error = Fault;

    fn try_from(given: Debezium) -> Done<Options> {
        let evolves = given.evolution.eq_ignore_ascii_case("basic");
        Options {
            class: Class::Debezium,
            mode: Mode::named(&given.mode),
            key: KeyMode::named(&given.key),
            key_fields: given.key_fields,
            deletes: given.deletes,
            truncates: given.truncates,
            creates: evolves,
            evolves,
            name_format: given.name_format.unwrap_or(given.old_name_format),
            normalizes: false,
            tables: Vec::new(),
            included: given.included,
            excluded: given.excluded,
            quotes: given.quotes,
            text_column: "record_value".to_owned(),
            uses_defaults: Some(false),
            zone: time_zone("use.time.zone", &given.zone.unwrap_or(given.old_zone))?,
            date_zone: TimeZone::UTC,
            timestamp_fields: Vec::new(),
            timestamp_unit: MICROSECOND,
            postgis: given.postgis,
            rows_max: given.rows_max.max(1),
            reduces: given.reduction.eq_ignore_ascii_case("deduplication"),
            placeholder: Placeholder::new(given.placeholder),
            offsets_table: given.offsets_table,
            sessions_max: given.sessions_max,
        }
        .checked()
    }
}

impl Options {
    fn checked(self) -> Done<Options> {
        let Words { key, key_fields, .. } = self.class.words();
        let wrong = if self.mode != Mode::Insert && self.key == KeyMode::None {
            format!("{key} must not be none, because insert.mode finds rows by their key")
        } else if self.deletes && matches!(self.key, KeyMode::None | KeyMode::Kafka) {
            format!("{key} must be record_key, because delete.enabled is true")
        } else if self.key == KeyMode::Kafka && !matches!(self.key_fields.len(), 0 | 3) {
            format!("{key_fields} must be empty or name three columns, for topic, partition and offset")
        } else if !self.included.is_empty() && !self.excluded.is_empty() {
            "field.exclude.list must be empty, because field.include.list is set".to_owned()
        } else if self.tables.iter().any(|pair| !pair.contains(':')) {
            "topics.to.tables.mapping must be a list of topic:table".to_owned()
        } else {
            return Ok(self);
        };
        Err(Fault::Stuck(wrong))
    }
}
