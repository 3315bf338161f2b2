//! The settings of Debezium's connectors for MySQL and MariaDB that the other databases lack.

use crate::changes::Patterns;
use crate::connection::{Demands, Endpoint, Identity, Names, SslMode, Store, Tls};
use ottla_connector::{Done, Fault, Kind, Properties, Setting, Valid, settings};
use std::path::PathBuf;
use std::time::Duration;

const SSL_MODES: &[&str] = &[
    "disabled",
    "preferred",
    "required",
    "verify_ca",
    "verify_identity",
    "disable",
    "trust",
    "verify-ca",
    "verify-full",
];
const BOOLEAN_CONVERTER: &str = ".converters.TinyIntOneToBooleanConverter";
const NO_HISTORY: &str = "the binlog describes its tables, so no history of schemas is kept";
const NO_DDL_FILTER: &str = "statements are not filtered by their text, so remove this setting, and use \
    include.schema.changes=false or schema.history.internal.store.only.captured.tables.ddl=true";
const NO_DRIVER: &str = "no JDBC driver is used";

const fn text(name: &'static str) -> Setting {
    Setting::new(name, Kind::String, "").null()
}

const fn flag(name: &'static str, default: &'static str) -> Setting {
    Setting::new(name, Kind::Boolean, default)
}

settings! {
    pub(crate) struct MySqlSettings {
        host: String = Setting::new("database.hostname", Kind::String, "").required().valid(Valid::NotEmpty)
            .doc("Host of the server."),
        port: u16 = Setting::new("database.port", Kind::Int, "3306").valid(Valid::Between(1, 65535)).doc("Port of the server."),
        user: String = Setting::new("database.user", Kind::String, "").required().doc("User that logs in."),
        password: Option<String> = Setting::new("database.password", Kind::Password, "").null().doc("Password of the user."),
        pub(super) server_id: u32 = Setting::new("database.server.id", Kind::Long, "").required()
            .valid(Valid::Between(1, u32::MAX as i64)).doc("Id under which the binlog is read. No server, replica or other connector may have it."),
        ssl_mode: String = Setting::new("database.ssl.mode", Kind::String, "preferred").valid(Valid::OneOfAnyCase(SSL_MODES))
            .doc("Whether TLS is used, and whether the server's certificate and name are checked."),
        keystore: Option<PathBuf> = text("database.ssl.keystore").doc("File with the user's certificate and key: JKS, PKCS12 or PEM."),
        keystore_password: Option<String> = Setting::new("database.ssl.keystore.password", Kind::Password, "").null()
            .doc("Password of that file."),
        truststore: Option<PathBuf> = text("database.ssl.truststore").doc("File with the trusted authorities: JKS, PKCS12 or PEM."),
        truststore_password: Option<String> = Setting::new("database.ssl.truststore.password", Kind::Password, "").null()
            .doc("Password of that file."),
        connect_timeout: Duration = Setting::new("connect.timeout.ms", Kind::Int, "30000").valid(Valid::AtLeast(1))
            .doc("Longest time to connect and log in."),
        pub(super) silence_max: Duration = Setting::new("connect.keep.alive.interval.ms", Kind::Long, "60000").valid(Valid::AtLeast(1000))
            .doc("Time without an event or a heartbeat of the server after which the task restarts."),
        pub(super) initial_statements: Option<String> = text("database.initial.statements")
            .doc("Statements that run at the start of each connection for queries. `;` separates them, and `;;` is a semicolon."),
        pub(super) write_timeout_s: u32 = Setting::new("binlog.net.write.timeout", Kind::Long, "0").valid(Valid::AtLeast(0))
            .doc("Seconds for which the server waits if the connector does not read the binlog; 0 for a day."),
        pub(super) read_timeout_s: u32 = Setting::new("binlog.net.read.timeout", Kind::Long, "0").valid(Valid::AtLeast(0))
            .doc("`net_read_timeout` of the connection that reads the binlog; 0 for the server's."),
        pub(super) bigint_mode: String = Setting::new("bigint.unsigned.handling.mode", Kind::String, "long")
            .valid(Valid::OneOfAnyCase(&["long", "precise"])).doc("Whether a BIGINT UNSIGNED is an int64, which is negative from 2⁶³ on, or a Decimal."),
        pub(super) adjusts_years: bool = flag("enable.time.adjuster", "true").doc("Whether the years 0 to 99 become 1970 to 2069."),
        converters: Vec<String> = Setting::new("converters", Kind::List, "")
            .doc("Names of converters. `NAME.type` must be Debezium's `TinyIntOneToBooleanConverter`; `NAME.selector` and `NAME.length.checker` work."),
        pub(super) placeholder: String = Setting::new("unavailable.value.placeholder", Kind::String, "__debezium_unavailable_value")
            .doc("Value of a TEXT or BLOB that `binlog_row_image=NOBLOB` omits."),
        pub(super) locking_mode: String = Setting::new("snapshot.locking.mode", Kind::String, "minimal")
            .doc("Unless it is none, the first snapshot of a table without a key may stop the commits of a busy MySQL for a moment."),
        pub(super) has_query: bool = flag("include.query", "false")
            .doc("Whether `source.query` has the statement. It needs MySQL with `binlog_rows_query_log_events=ON`."),
        pub(super) has_schema_changes: bool = flag("include.schema.changes", "true")
            .doc("Whether DDL statements go to the topic that is named `topic.prefix`."),
        pub(super) has_only_captured_tables: bool = flag("schema.history.internal.store.only.captured.tables.ddl", "false")
            .doc("Whether that topic omits the tables that are not captured."),
        pub(super) has_only_captured_databases: bool = flag("schema.history.internal.store.only.captured.databases.ddl", "false")
            .doc("Whether that topic omits the databases that are not captured."),
        gtid_includes: Option<String> = text("gtid.source.includes")
            .doc("Regular expressions for the server UUIDs, or MariaDB's `domain-server`, whose transactions are read."),
        gtid_excludes: Option<String> = text("gtid.source.excludes").doc("The same for those that are not read."),
        pub(super) filters_by_gtid: bool = flag("gtid.source.filter.dml.events", "true")
            .doc("Whether these two lists drop changes. Otherwise they only choose the GTIDs that the server must still have."),
        pub(super) ignores_gtids: bool = flag("gtid.ignore.on.recovery", "false")
            .doc("Whether a start goes on at the offset's file and position, even if it has GTIDs."),
        ;
        text("database.server.id.offset").without_effect("one connection reads the binlog"),
        text("database.jdbc.driver").without_effect(NO_DRIVER),
        text("database.protocol").without_effect(NO_DRIVER),
        text("database.allowPublicKeyRetrieval").without_effect("the server's key is fetched if a login without TLS needs it"),
        text("database.connectionTimeZone").without_effect("each TIMESTAMP is read in UTC"),
        text("connect.keep.alive").without_effect("a task always restarts after it has lost its connection"),
        text("use.nongraceful.disconnect").without_effect("closing a connection never blocks"),
        text("binlog.buffer.size").without_effect("rows that are rolled back are always left out, in transactions of any size"),
        text("min.row.count.to.stream.results").without_effect("tables are always read in chunks"),
        text("read.only").without_effect("snapshots never write to the database"),
        text("ddl.parser.type").without_effect(NO_HISTORY),
        text("resolve.create.table.like.schema").without_effect(NO_HISTORY),
        text("inconsistent.schema.handling.mode").without_effect(NO_HISTORY),
        text("event.deserialization.failure.handling.mode").without_effect("event.processing.failure.handling.mode replaces it"),
        text("schema.history.internal").without_effect(NO_HISTORY),
        text("schema.history.internal.kafka.topic").without_effect(NO_HISTORY),
        text("schema.history.internal.kafka.bootstrap.servers").without_effect(NO_HISTORY),
        text("schema.history.internal.kafka.create.timeout.ms").without_effect(NO_HISTORY),
        text("schema.history.internal.kafka.query.timeout.ms").without_effect(NO_HISTORY),
        text("schema.history.internal.kafka.recovery.attempts").without_effect(NO_HISTORY),
        text("schema.history.internal.kafka.recovery.poll.interval.ms").without_effect(NO_HISTORY),
        text("schema.history.internal.memory.optimization").without_effect(NO_HISTORY),
        text("schema.history.internal.skip.unparseable.ddl").without_effect(NO_HISTORY),
        text("schema.history.internal.ddl.filter").internal().refused(NO_DDL_FILTER),
    }
}

/// One of Debezium's `TinyIntOneToBooleanConverter`s.
pub(super) struct BooleanRule {
    /// Without expressions, it applies to all columns.
    pub(super) selector: Patterns,
    pub(super) needs_length_one: bool,
}

/// The sources of GTIDs whose transactions are wanted.
pub(super) struct GtidFilter {
    includes: Patterns,
    excludes: Patterns,
}

impl GtidFilter {
    pub(super) fn accepts(&self, source: impl Fn() -> String) -> bool {
        let is_included = self.includes.is_empty() || self.includes.matches(&source());
        is_included && (self.excludes.is_empty() || !self.excludes.matches(&source()))
    }
}

impl MySqlSettings {
    pub(super) fn endpoint(&self) -> Endpoint {
        let store = |path: &Option<PathBuf>, password: &Option<String>| {
            Some(Store { path: path.clone().filter(|path| !path.as_os_str().is_empty())?, password: password.clone() })
        };
        let tls = Tls {
            mode: SslMode::named(&self.ssl_mode).expect("each valid value names a mode"),
            trust: store(&self.truststore, &self.truststore_password),
            identity: store(&self.keystore, &self.keystore_password).map(Identity::Store),
            ..Tls::default()
        };
        Endpoint {
            demands: Demands::default(),
            host: self.host.clone(),
            port: self.port,
            user: self.user.clone(),
            password: self.password.clone().unwrap_or_default(),
            database: String::new(),
            tls,
            connect_timeout: self.connect_timeout,
            application: "ottla-connect".into(),
            names: Names::DEBEZIUM,
        }
    }

    pub(super) fn gtid_filter(&self) -> Done<GtidFilter> {
        let list = |name, value: &Option<String>| Patterns::list(name, value.as_deref().unwrap_or_default());
        let includes = list("gtid.source.includes", &self.gtid_includes)?;
        let excludes = list("gtid.source.excludes", &self.gtid_excludes)?;
        if !includes.is_empty() && !excludes.is_empty() {
            return Err(Fault::stuck(
                "gtid.source.excludes cannot be used together with gtid.source.includes; remove one of them",
            ));
        }
        Ok(GtidFilter { includes, excludes })
    }

    pub(super) fn boolean_rules(&self, given: &Properties) -> Done<Vec<BooleanRule>> {
        let rule = |name: &String| {
            let part = |part: &str| given.get(&format!("{name}.{part}")).map_or("", |value| value.trim());
            if !part("type").ends_with(BOOLEAN_CONVERTER) {
                return Err(Fault::Stuck(format!(
                    "{name}.type must be io.debezium.connector.binlog{BOOLEAN_CONVERTER}, because Java classes cannot be \
                     loaded. Remove {name} from converters, and use the transforms Cast and TimestampConverter"
                )));
            }
            let selector = Patterns::list(&format!("{name}.selector"), part("selector"))?;
            Ok(BooleanRule { selector, needs_length_one: !part("length.checker").eq_ignore_ascii_case("false") })
        };
        self.converters.iter().map(rule).collect()
    }
}
