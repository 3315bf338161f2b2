//! The server with its checked variables, and a connection to it.

use super::gtid::GtidSet;
use super::place::Place;
use super::settings::{BooleanRule, GtidFilter, MySqlSettings};
use super::types::{ColumnDefinition, Options};
use crate::changes::{Common, TableId};
use crate::connection::{Endpoint, mysql};
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Value};
use ottla_connector::{Done, Fault};
use ottla_host::CollectTree;
use std::collections::BTreeMap;
use std::sync::Arc;

const SYSTEM_DATABASES: [&str; 4] = ["mysql", "performance_schema", "sys", "information_schema"];
const VARIABLES: &str = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('version', 'server_id', 'log_bin', 'binlog_format', \
    'binlog_row_image', 'binlog_row_metadata', 'binlog_row_value_options', 'log_bin_compress', 'gtid_mode', \
    'binlog_order_commits', 'lower_case_table_names')";
/// Variables with the values that they may have. The first value is the remedy.
const REQUIRED: [(&str, &[&str]); 5] = [
    ("binlog_format", &["ROW"]),
    ("binlog_row_image", &["FULL", "NOBLOB"]),
    ("binlog_row_metadata", &["FULL"]),
    ("binlog_row_value_options", &[""]),
    ("log_bin_compress", &["OFF"]),
];
const ACCESS_DENIED: [u16; 2] = [1045, 1227];
/// A database or table does not exist, or the user may not see it.
const NO_TABLE: [u16; 4] = [1044, 1049, 1142, 1146];

pub(super) struct Server {
    pub(super) settings: MySqlSettings,
    pub(super) common: Arc<Common>,
    /// The connector's name in schemas.
    pub(super) connector: &'static str,
    pub(super) endpoint: Endpoint,
    pub(super) options: Options,
    pub(super) gtid_filter: GtidFilter,
    pub(super) kind: ServerKind,
    boolean_rules: Vec<BooleanRule>,
    variables: BTreeMap<String, String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ServerKind {
    MySqlWithGtids,
    /// Any `gtid_mode` but ON.
    MySqlWithoutGtids,
    MariaDb,
}

/// A connection whose errors are faults.
pub(super) struct Link {
    pub(super) server: Arc<Server>,
    pub(super) connection: Conn,
}

impl Server {
    pub(super) async fn open(
        settings: MySqlSettings,
        common: Arc<Common>,
        connector: &'static str,
    ) -> Done<Arc<Server>> {
        let (gtid_filter, boolean_rules) = (settings.gtid_filter()?, settings.boolean_rules(&common.given)?);
        let endpoint = settings.endpoint();
        let rows = texts(&mut mysql::connect(&endpoint).await?, VARIABLES).await;
        let rows = rows.map_err(|error| mysql::fault(&endpoint, &error))?;
        let variables: BTreeMap<_, _> = rows.into_iter().map(|[name, value]| (name, value)).collect_tree();
        let kind = match variables.get("gtid_mode").map(String::as_str) {
            _ if variables.get("version").is_some_and(|version| version.contains("MariaDB")) => ServerKind::MariaDb,
            Some("ON") => ServerKind::MySqlWithGtids,
            _ => ServerKind::MySqlWithoutGtids,
        };
        let is_bigint_precise = settings.bigint_mode.eq_ignore_ascii_case("precise");
        // Debezium's connector for MariaDB publishes comments together with schema changes.
        let has_comments =
            common.given.get("include.schema.comments").is_some_and(|flag| flag.trim().eq_ignore_ascii_case("true"))
                || (connector == "mariadb" && settings.has_schema_changes);
        let options =
            Options { modes: common.modes, is_bigint_precise, has_comments, adjusts_years: settings.adjusts_years };
        let server =
            Server { settings, common, connector, endpoint, options, gtid_filter, kind, boolean_rules, variables };
        server.check().map_err(Fault::Stuck)?;
        Ok(Arc::new(server))
    }

    fn check(&self) -> Result<(), String> {
        let at = format!("the server at database.hostname {}", self.endpoint);
        if !self.variables.contains_key("binlog_row_metadata") {
            let version = self.variable("version");
            return Err(format!(
                "{at} is {version}, which lacks binlog_row_metadata. Upgrade to MySQL 8.0 or MariaDB 10.5"
            ));
        }
        if self.variable("log_bin") != "ON" {
            return Err(format!("{at} writes no binlog. Add log_bin to my.cnf, and restart the server"));
        }
        for (name, allowed) in REQUIRED {
            if let Some(value) = self.variables.get(name).filter(|value| !allowed.contains(&value.as_str())) {
                let remedy = match self.kind {
                    ServerKind::MariaDb => format!("SET GLOBAL {name} = '{}', and add that to my.cnf", allowed[0]),
                    ServerKind::MySqlWithGtids | ServerKind::MySqlWithoutGtids => {
                        format!("SET PERSIST {name} = '{}'", allowed[0])
                    }
                };
                return Err(format!("{at} has {name}={value}. Run {remedy}"));
            }
        }
        if self.variable("server_id") == self.settings.server_id.to_string() {
            return Err(
                "database.server.id is the id of the server itself. Choose one that no server or replica has".into()
            );
        }
        if self.settings.has_query && self.kind == ServerKind::MariaDb {
            return Err(
                "include.query is not available for MariaDB. Set it to false. Debezium counts events differently \
                with it, so let Debezium write one change without it before Ottla takes over"
                    .into(),
            );
        }
        Ok(())
    }

    pub(super) fn variable(&self, name: &str) -> &str {
        self.variables.get(name).map_or("", String::as_str)
    }

    /// Returns whether a table's changes are wanted. It runs regular expressions, so remember its result.
    pub(super) fn captures(&self, table: &TableId) -> bool {
        !is_system_database(&table.namespace) && self.common.captures(table)
    }

    pub(super) fn is_boolean(&self, table: &TableId, column: &ColumnDefinition) -> bool {
        let applies = |rule: &BooleanRule| {
            (column.length == Some(1) || !rule.needs_length_one)
                && (rule.selector.is_empty() || rule.selector.matches(&format!("{table}.{}", column.name)))
        };
        column.data_type == "tinyint" && self.boolean_rules.iter().any(applies)
    }

    pub(super) fn fault(&self, error: &mysql_async::Error) -> Fault {
        mysql::fault(&self.endpoint, error)
    }

    /// Returns the fault of a command that needs a global privilege.
    pub(super) fn fault_without(&self, privilege: &str, error: &mysql_async::Error) -> Fault {
        match error {
            mysql_async::Error::Server(error) if ACCESS_DENIED.contains(&error.code) => {
                let user = &self.endpoint.user;
                Fault::Stuck(format!("database.user {user} lacks a privilege. Run GRANT {privilege} ON *.* TO {user}"))
            }
            _ => self.fault(error),
        }
    }

    /// Returns the statement that shows the end of the binlog. MySQL has renamed it in 8.2.
    fn status_statement(&self) -> &'static str {
        let is_old = ["8.0.", "8.1."].iter().any(|old| self.variable("version").starts_with(old));
        if is_old || self.kind == ServerKind::MariaDb { "SHOW MASTER STATUS" } else { "SHOW BINARY LOG STATUS" }
    }
}

pub(super) fn is_system_database(name: &str) -> bool {
    SYSTEM_DATABASES.iter().any(|system| system.eq_ignore_ascii_case(name))
}

impl Link {
    /// Opens a connection for queries.
    pub(super) async fn open(server: &Arc<Server>) -> Done<Link> {
        let mut link = Link { server: server.clone(), connection: mysql::connect(&server.endpoint).await? };
        link.run("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ").await?;
        // A table without a key is one result, which waits for as long as the topic is slow.
        link.run("SET SESSION autocommit = 1, net_write_timeout = 86400, wait_timeout = 2147483").await?;
        // A global limit would cut tables short without an error.
        link.run("SET SESSION sql_select_limit = 18446744073709551615").await?;
        let statements = server.settings.initial_statements.as_deref().unwrap_or_default().replace(";;", "\0");
        for statement in statements.split(';').filter(|statement| !statement.trim().is_empty()) {
            let ran = link.run(&statement.replace('\0', ";")).await;
            ran.map_err(|fault| fault.map(|text| format!("database.initial.statements: {text}")))?;
        }
        Ok(link)
    }

    pub(super) async fn run(&mut self, statement: &str) -> Done {
        let ran = self.server.endpoint.awaiting(self.connection.query_drop(statement)).await;
        ran.map_err(|error| self.server.fault(&error))
    }

    /// Returns the first columns of each row as text. Null is empty.
    pub(super) async fn rows<const N: usize>(&mut self, query: &str) -> Done<Vec<[String; N]>> {
        let rows = self.server.endpoint.awaiting(texts(&mut self.connection, query)).await;
        rows.map_err(|error| self.server.fault(&error))
    }

    /// Returns the first row, which is empty if there is none.
    pub(super) async fn row<const N: usize>(&mut self, query: &str) -> Done<[String; N]> {
        Ok(self.rows(query).await?.into_iter().next().unwrap_or([const { String::new() }; N]))
    }

    pub(super) async fn end_of_log(&mut self) -> Done<Place> {
        let rows = self.server.endpoint.awaiting(texts(&mut self.connection, self.server.status_statement())).await;
        let rows = rows.map_err(|error| self.server.fault_without("REPLICATION CLIENT", &error))?;
        let [file, offset] = rows.into_iter().next().unwrap_or_default();
        Ok(Place { file: file.into(), offset: offset.parse()? })
    }

    /// Returns None if the table is gone, or if the user has no privilege for it.
    pub(super) async fn create_statement(&mut self, table: &str) -> Done<Option<String>> {
        let rows = self.rows_about_table(&format!("SHOW CREATE TABLE {table}")).await?;
        Ok(rows.into_iter().flatten().next().map(|[_, statement]| statement))
    }

    /// Returns None if the table is gone, or if the user has no privilege for it.
    pub(super) async fn rows_about_table<const N: usize>(&mut self, query: &str) -> Done<Option<Vec<[String; N]>>> {
        match self.server.endpoint.awaiting(texts(&mut self.connection, query)).await {
            Ok(rows) => Ok(Some(rows)),
            Err(mysql_async::Error::Server(error)) if NO_TABLE.contains(&error.code) => Ok(None),
            Err(error) => Err(self.server.fault(&error)),
        }
    }

    /// Starts a transaction of MariaDB, and returns the place up to which it sees the binlog.
    pub(super) async fn begin_at_place(&mut self) -> Done<Place> {
        self.begin().await?;
        let status: Vec<[String; 2]> = self.rows("SHOW STATUS LIKE 'binlog_snapshot_%'").await?;
        let value = |end: &str| status.iter().find(|[name, _]| name.ends_with(end)).map_or("", |[_, value]| value);
        Ok(Place { file: value("_file").into(), offset: value("_position").parse()? })
    }

    pub(super) async fn begin(&mut self) -> Done {
        self.run("START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY").await
    }

    /// Returns the value of an SQL expression that is a set of GTIDs.
    pub(super) async fn gtids(&mut self, expression: &str) -> Done<GtidSet> {
        let [text] = self.row(&format!("SELECT {expression}")).await?;
        GtidSet::parse(&text).ok_or_else(|| Fault::Stuck(format!("{expression} is {text}, which is no set of GTIDs")))
    }
}

async fn texts<const N: usize>(connection: &mut Conn, query: &str) -> mysql_async::Result<Vec<[String; N]>> {
    let text = |value: Option<&Value>| match value {
        Some(Value::Bytes(bytes)) => String::from_utf8_lossy(bytes).into_owned(),
        _ => String::new(),
    };
    connection.query_map(query, |row: mysql_async::Row| std::array::from_fn(|at| text(row.as_ref(at)))).await
}
