//! A server that has been checked, with the settings that all connections of a task share.

use super::settings::PostgresSettings;
use super::types::Styles;
use super::wire::Connection;
use crate::changes::{Common, Origin, TableId};
use crate::connection::{Dialect, Endpoint};
use ottla_connector::data::{Field, Type};
use ottla_connector::{Done, Fault, Schema, Value};
use std::sync::Arc;

/// Versions as `server_version_num` has them. Publications came with the first.
pub(super) const VERSION_10: u32 = 100_000;
pub(super) const VERSION_12: u32 = 120_000;
pub(super) const VERSION_13: u32 = 130_000;
pub(super) const VERSION_14: u32 = 140_000;
pub(super) const VERSION_17: u32 = 170_000;

/// The end of the log that the server can decode.
pub(super) const LOG_END: &str =
    "(CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - '0/0')";
/// The server's clock in microseconds since 1970.
pub(super) const CLOCK_US: &str = "(extract(epoch FROM clock_timestamp()) * 1000000)::int8";
pub(super) const INSUFFICIENT_PRIVILEGE: &str = "42501";

pub(super) struct Server {
    pub(super) settings: PostgresSettings,
    pub(super) common: Arc<Common>,
    pub(super) endpoint: Arc<Endpoint>,
    pub(super) styles: Styles,
    pub(super) version: u32,
}

/// The parts of the struct `source` that do not depend on the table.
#[derive(Default)]
pub(super) struct Stamp<'a> {
    pub(super) micros: i64,
    pub(super) xid: Option<u32>,
    pub(super) lsn: u64,
    pub(super) last_commit: Option<u64>,
    pub(super) xmin: Option<u32>,
    /// The name and the position of the server from which the transaction was replicated.
    pub(super) upstream: Option<&'a (String, u64)>,
}

impl Server {
    pub(super) async fn open(settings: PostgresSettings, common: Arc<Common>) -> Done<Server> {
        settings.check()?;
        let endpoint = Arc::new(settings.endpoint(&common.given)?);
        let facts =
            "SELECT current_setting('server_version_num'), current_setting('wal_level'), scale(0::money::numeric)";
        let [version, level, digits] = Connection::open(&endpoint, &[], &[]).await?.row(facts).await?;
        let styles = Styles {
            modes: common.modes,
            hstore: settings.hstore,
            interval: settings.interval,
            money_digits: settings.money_digits.try_into()?,
            currency_digits: digits.parse()?,
            includes_unknown: settings.includes_unknown,
            placeholder: settings.placeholder()?,
        };
        let server = Server { settings, common, endpoint, styles, version: version.parse()? };
        if server.version < VERSION_10 {
            return Err(Fault::stuck("the server at database.hostname is older than PostgreSQL 10; upgrade it"));
        }
        if !server.common.given.get("snapshot.mode").is_some_and(|mode| mode.eq_ignore_ascii_case("initial_only")) {
            server.check_replication(&level).await?;
        }
        Ok(server)
    }

    async fn check_replication(&self, level: &str) -> Done {
        if level != "logical" {
            return Err(Fault::Stuck(format!(
                "the server at database.hostname has wal_level={level}. \
                 Run ALTER SYSTEM SET wal_level = logical, and restart the server"
            )));
        }
        self.connect_for_replication().await.map(drop)
    }

    /// Opens a connection for queries.
    pub(super) async fn connect(&self) -> Done<Connection> {
        let mut connection = Connection::open(&self.endpoint, &[], &[]).await?;
        // The stream's connection idles between changes of tables, and a table without a key is read in one transaction.
        let mut setup = "SELECT set_config(name, '0', false) FROM pg_settings \
             WHERE name IN ('idle_session_timeout', 'idle_in_transaction_session_timeout');"
            .to_owned();
        setup.extend(self.settings.initial_statements.as_ref().map(|statements| statements.replace(";;", ";")));
        connection.execute(&setup, &[]).await?;
        Ok(connection)
    }

    pub(super) async fn connect_for_replication(&self) -> Done<Connection> {
        let grant = format!("Run ALTER ROLE {} REPLICATION, or change database.user", quote(&self.endpoint.user));
        let remedies = [(INSUFFICIENT_PRIVILEGE, grant.as_str())];
        Connection::open(&self.endpoint, &[("replication", "database")], &remedies).await
    }

    /// Returns whether a table's changes are wanted. System tables never are.
    pub(super) fn captures(&self, table: &TableId) -> bool {
        let is_system = table.namespace.starts_with("pg_") || table.namespace == "information_schema";
        !is_system && table.name != "spatial_ref_sys" && self.common.captures(table)
    }

    pub(super) fn origin(&self, table: &TableId, stamp: &Stamp<'_>) -> Origin {
        let number = |number: Option<u64>| number.map_or(Value::Null, |number| Value::Int64(number.cast_signed()));
        let lsn = stamp.lsn;
        let sequence = match stamp.last_commit {
            Some(commit) => format!("[\"{commit}\",\"{lsn}\"]"),
            None => format!("[null,\"{lsn}\"]"),
        };
        let fields = vec![
            Value::String(table.namespace.clone()),
            Value::String(table.name.clone()),
            number(stamp.xid.map(u64::from)),
            number(Some(lsn)),
            number(stamp.xmin.map(u64::from)),
            stamp.upstream.map_or(Value::Null, |(name, _)| Value::String(name.clone())),
            number(stamp.upstream.map(|(_, lsn)| *lsn)),
        ];
        Origin { micros: stamp.micros, database: self.endpoint.database.clone(), sequence: Some(sequence), fields }
    }
}

/// Returns the schemas of the fields that [`Server::origin`] fills.
pub(super) fn source_fields() -> Vec<Field> {
    let (text, number) = (Schema::of(Type::String), Schema::of(Type::Int64).optional());
    let mut fields = Vec::from(["schema", "table"].map(|name| Field::new(name, text.clone())));
    fields.extend(["txId", "lsn", "xmin"].map(|name| Field::new(name, number.clone())));
    fields.extend([Field::new("origin", text.optional()), Field::new("origin_lsn", number)]);
    fields
}

pub(super) fn quote(name: &str) -> String {
    Dialect::Postgres.quote(name)
}

pub(super) fn literal(text: &str) -> String {
    Dialect::Postgres.literal(text)
}

pub(super) fn qualified(table: &TableId) -> String {
    format!("{}.{}", quote(&table.namespace), quote(&table.name))
}
