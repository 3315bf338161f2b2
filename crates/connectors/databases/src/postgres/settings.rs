//! The settings that only Debezium's connector for PostgreSQL has.

use super::types::{HstoreMode, IntervalMode};
use crate::changes::choices;
use crate::connection::unhex;
use crate::connection::{Demands, Endpoint, Identity, Names, SslMode, Store, Tls};
use ottla_connector::{Done, Fault, Kind, Properties, Setting, Valid, settings};
use std::path::PathBuf;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// PostgreSQL's longest name.
const NAME_BYTES_MAX: usize = 63;

const RESTARTS: &str = "failed tasks restart by the settings errors.restart.*";
const STATUS: &str = "status updates are sent beside the stream and never hold it up";
const SSL_MODES: Valid = Valid::OneOfAnyCase(&["disable", "allow", "prefer", "require", "verify-ca", "verify-full"]);

choices! { Autocreate {
    AllTables = "all_tables",
    Filtered = "filtered",
    NoTables = "no_tables",
    Disabled = "disabled",
} }

choices! { FlushMode { Connector = "connector", ConnectorAndDriver = "connector_and_driver", Manual = "manual", } }

choices! { Mismatch {
    NoValidation = "no_validation",
    TrustOffset = "trust_offset",
    TrustSlot = "trust_slot" | "trust_greater_lsn",
} }

const fn text(name: &'static str, default: &'static str) -> Setting {
    Setting::new(name, Kind::String, default)
}

const fn flag(name: &'static str, default: &'static str) -> Setting {
    Setting::new(name, Kind::Boolean, default)
}

const fn unset(name: &'static str) -> Setting {
    text(name, "").null()
}

settings! { pub(crate) struct PostgresSettings {
    host: String = unset("database.hostname").required().high().valid(Valid::NotEmpty).doc("Host of the server."),
    port: u16 = Setting::new("database.port", Kind::Int, "5432").high().valid(Valid::Between(1, 65_535)).doc("Its port."),
    user: String = unset("database.user").required().high().valid(Valid::NotEmpty)
        .doc("Role with the attribute REPLICATION and the privilege SELECT on the captured tables."),
    password: Option<String> = Setting::new("database.password", Kind::Password, "").null().high().doc("Its password."),
    database: String = unset("database.dbname").required().high().valid(Valid::NotEmpty).doc("Database to capture."),
    ssl_mode: String = text("database.sslmode", "prefer").valid(SSL_MODES).doc("Whether TLS is used, and how the server is checked."),
    trust: Option<PathBuf> = unset("database.sslrootcert").doc("File with the trusted certificates."),
    certificate: Option<PathBuf> = unset("database.sslcert").doc("File with the client's certificate."),
    key: Option<PathBuf> = unset("database.sslkey").doc("File with the client's key."),
    key_password: Option<String> = Setting::new("database.sslpassword", Kind::Password, "").null().doc("Password of that key."),
    pub(super) initial_statements: Option<String> = unset("database.initial.statements")
        .doc("Statements that each connection for queries runs first."),
    pub(super) slot: String = text("slot.name", "debezium").high().doc("Replication slot. Each connector needs its own."),
    pub(super) is_failover_slot: bool = flag("slot.failover", "true")
        .doc("Whether standbys may synchronize a new slot. It takes effect from PostgreSQL 17."),
    pub(super) stream_parameters: Option<String> = unset("slot.stream.params")
        .doc("Further options of pgoutput, as name=value;name=value."),
    pub(super) mismatch: Mismatch = text("offset.mismatch.strategy", "no_validation").valid(Mismatch::NAMES)
        .doc("If the slot is ahead of the offset, the task fails. With trust_slot or trust_greater_lsn it goes on at the slot."),
    flush_mode: Option<FlushMode> = unset("lsn.flush.mode").valid(FlushMode::NAMES)
        .doc("With manual, the connector does not advance the slot. With connector_and_driver, the slot may be ahead."),
    flushes: bool = flag("flush.lsn.source", "true").doc("False stands for lsn.flush.mode=manual."),
    pub(super) status_interval: Duration = Setting::new("status.update.interval.ms", Kind::Int, "10000").valid(Valid::AtLeast(1))
        .doc("Longest time between status updates. A third of wal_sender_timeout applies if that is shorter."),
    pub(super) xmin_interval: Duration = Setting::new("xmin.fetch.interval.ms", Kind::Long, "0")
        .doc("Time between reads of the slot's catalog_xmin for the field source.xmin; 0 for none."),
    pub(super) publication: String = text("publication.name", "dbz_publication").valid(Valid::NotEmpty)
        .doc("Publication whose tables the server sends."),
    pub(super) autocreate: Autocreate = text("publication.autocreate.mode", "all_tables").valid(Autocreate::NAMES)
        .doc("Which tables a missing publication gets. With filtered, it follows the include and exclude lists."),
    pub(super) publishes_via_root: bool = flag("publish.via.partition.root", "false")
        .doc("Whether a new publication names the partitioned table in place of its partitions."),
    pub(super) identities: Vec<String> = Setting::new("replica.identity.autoset.values", Kind::List, "")
        .doc("Replica identities to set, as expression:FULL, DEFAULT, NOTHING or INDEX name."),
    pub(super) hstore: HstoreMode = text("hstore.handling.mode", "json").valid(HstoreMode::NAMES).doc("Form of hstore."),
    pub(super) interval: IntervalMode = text("interval.handling.mode", "numeric").valid(IntervalMode::NAMES)
        .doc("Form of intervals."),
    pub(super) money_digits: u16 = Setting::new("money.fraction.digits", Kind::Short, "2").valid(Valid::Between(0, 18))
        .doc("Digits behind the point of money."),
    pub(super) includes_unknown: bool = flag("include.unknown.datatypes", "false")
        .doc("Whether columns of other types appear, as the bytes of their text."),
    placeholder: String = text("unavailable.value.placeholder", "__debezium_unavailable_value")
        .doc("What stands for a large value that an update has not changed. After hex: it is bytes."),
    ;
    unset("message.prefix.include.list").doc("Expressions for the prefixes of logical messages that become records."),
    unset("message.prefix.exclude.list").doc("Expressions for prefixes of logical messages that are dropped."),
    unset("slot.max.retries").without_effect(RESTARTS),
    unset("slot.retry.delay.ms").without_effect(RESTARTS),
    unset("lsn.flush.timeout.ms").without_effect(STATUS),
    unset("lsn.flush.timeout.action").without_effect(STATUS),
    unset("schema.refresh.mode").without_effect("the log describes each change of a table"),
    unset("snapshot.isolation.mode").without_effect("snapshots are read in REPEATABLE READ transactions"),
    unset("snapshot.locking.mode").without_effect("a snapshot locks tables only against changes of their definitions"),
    unset("read.only").without_effect("snapshots never write to the database"),
    unset("include.schema.changes").without_effect("as in Debezium, PostgreSQL's log has no DDL"),
    unset("database.tcpKeepAlive").without_effect("status updates and queries keep the connections busy"),
    text("plugin.name", "pgoutput").refused("only pgoutput is read, so set it, together with a new slot.name"),
    flag("slot.drop.on.stop", "false")
        .refused("each restart would lose changes; call pg_drop_replication_slot after you delete the connector"),
    unset("converters").refused("Java classes cannot be loaded, so use the modes, or the transforms Cast and TimestampConverter"),
    unset("database.sslfactory").refused("Java classes cannot be loaded, so use database.sslmode=require or database.sslrootcert"),
    unset("database.connection.factory.class").refused("Java classes cannot be loaded, so use database.password"),
} }

impl PostgresSettings {
    /// Checks the rules that a row cannot express.
    pub(super) fn check(&self) -> Done {
        let is_plain = self.slot.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'));
        if !is_plain || !(1..=NAME_BYTES_MAX).contains(&self.slot.len()) {
            return Err(Fault::stuck("slot.name must have 1 to 63 small letters, digits and underscores"));
        }
        let mut names = self.stream_options().map(|(name, _)| name);
        match names.find(|name| ["proto_version", "binary", "streaming", "two_phase"].contains(name)) {
            Some(name) => Err(Fault::Stuck(format!("slot.stream.params cannot set {name}; remove it"))),
            None => Ok(()),
        }
    }

    /// Debezium passes further settings under `database.` and `driver.` on to its driver.
    pub(super) fn endpoint(&self, config: &Properties) -> Done<Endpoint> {
        let option = |wanted: &str| {
            let is_wanted = |name: &str| matches!(name.split_once('.'), Some(("database" | "driver", rest)) if rest.eq_ignore_ascii_case(wanted));
            config.iter().rfind(|(name, _)| is_wanted(name)).map(|(_, value)| value.clone())
        };
        let given = |path: &Option<PathBuf>| path.clone().filter(|path| !path.as_os_str().is_empty());
        let identity = given(&self.key).map(|key| Identity::Files {
            certificate: given(&self.certificate).unwrap_or_else(|| key.clone()),
            key,
            password: self.key_password.clone(),
        });
        let trust = given(&self.trust).map(|path| Store { path, password: None });
        Ok(Endpoint {
            host: self.host.clone(),
            port: self.port,
            user: self.user.clone(),
            password: self.password.clone().unwrap_or_default(),
            database: self.database.clone(),
            tls: Tls {
                mode: SslMode::named(&self.ssl_mode).expect("the row lists the modes"),
                trust,
                identity,
                requires_binding: option("channelbinding")
                    .is_some_and(|level| level.trim().eq_ignore_ascii_case("require")),
            },
            demands: Demands::read("the config", option)?,
            connect_timeout: CONNECT_TIMEOUT,
            application: format!("Ottla changes {}", self.slot),
            names: Names::DEBEZIUM,
        })
    }

    /// Returns the names and values of `slot.stream.params`.
    pub(super) fn stream_options(&self) -> impl Iterator<Item = (&str, &str)> {
        let options = self.stream_parameters.iter().flat_map(|text| text.split(';'));
        options.filter_map(|option| option.split_once('=')).map(|(name, value)| (name.trim(), value.trim()))
    }

    pub(super) fn flush_mode(&self) -> FlushMode {
        self.flush_mode.unwrap_or(if self.flushes { FlushMode::Connector } else { FlushMode::Manual })
    }

    pub(super) fn placeholder(&self) -> Done<Vec<u8>> {
        let Some(digits) = self.placeholder.strip_prefix("hex:") else { return Ok(self.placeholder.clone().into()) };
        unhex(digits).ok_or_else(|| Fault::stuck("unavailable.value.placeholder must have pairs of digits after hex:"))
    }
}
