//! Sessions that run SQL text on either database.

use super::postgres::{Client, ClientError, Row};
use super::{Dialect, Endpoint, Url, mysql};
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, QueryResult, TextProtocol};
use ottla_connector::{Done, Fault};
use std::sync::Arc;

/// MySQL's errors for a value whose SQLSTATE does not show that: conversions, character sets, the size of a row,
/// partitions, views, SIGNAL, the depth of cascades, spatial references, functional indexes and checks.
const MYSQL_ROW_ERRORS: [u16; 30] = [
    1118, 1265, 1267, 1270, 1271, 1300, 1301, 1364, 1366, 1369, 1525, 1526, 1643, 1644, 1748, 1977, 3008, 3548, 3643,
    3751, 3752, 3753, 3819, 3854, 3903, 3904, 3905, 3906, 3907, 3988,
];
/// The most bytes that MySQL counts for a request beside its text.
const PACKET_OVERHEAD: usize = 16;

/// A connection. Dropping it rolls its transaction back.
pub(crate) struct Session {
    pub(crate) driver: Driver,
    pub(crate) url: Arc<Url>,
    /// MySQL's `max_allowed_packet`.
    packet_bytes_max: Option<usize>,
}

pub(crate) enum Driver {
    Postgres(Client),
    MySql(Conn),
}

/// A statement has failed. `?` turns it into its fault.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) cause: Cause,
    /// The server's text.
    pub(crate) message: String,
    pub(crate) violation: Option<Violation>,
    fault: Fault,
}

/// Why a row is refused because of other rows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Violation {
    /// A unique index or an exclusion constraint has the values of the row already.
    Unique,
    ForeignKey,
    /// The action of a foreign key would change rows that must stay as they are.
    Cascade,
    /// The row that an update expects does not exist.
    MissingRow,
}

/// What must change for a statement to succeed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Cause {
    /// A value does not fit its column, or a row violates a constraint.
    Row,
    /// A table or its schema does not exist.
    NoTable,
    /// The statement does not fit the tables.
    Definition,
    Privilege,
    /// A deadlock or a conflict has ended the transaction.
    Conflict,
    /// The connection or the server has failed.
    Server,
}

/// The rows of a query as they arrive.
pub(crate) struct Rows<'a> {
    result: Arriving<'a>,
    endpoint: &'a Endpoint,
}

enum Arriving<'a> {
    Postgres(&'a mut Client),
    MySql(QueryResult<'a, 'static, TextProtocol>),
}

/// A row whose values are in the server's text form.
pub(crate) enum TextRow {
    Postgres(Row),
    MySql(mysql_async::Row),
}

impl Session {
    pub(crate) async fn open(url: Arc<Url>) -> Done<Session> {
        let (driver, first) = match url.dialect {
            // This statement shows a wrong setting at once, because each transaction begins with the settings.
            Dialect::Postgres => (Driver::Postgres(Client::open(&url).await?), &["SELECT 1".to_owned()][..]),
            Dialect::MySql => (Driver::MySql(mysql::connect(&url.endpoint).await?), url.setup.as_slice()),
        };
        let mut session = Session { driver, url: url.clone(), packet_bytes_max: None };
        for statement in first {
            session.execute(statement).await?;
        }
        if url.dialect == Dialect::MySql {
            let limit = session.texts("SELECT @@max_allowed_packet").await?.pop();
            session.packet_bytes_max = limit.and_then(|[bytes]| bytes.parse().ok());
        }
        Ok(session)
    }

    /// Refuses a request for which the server would close the connection, often without a readable error.
    pub(crate) fn check_size(&self, sql: &str) -> Result<(), Failure> {
        let Some(limit) = self.packet_bytes_max.filter(|limit| sql.len() + PACKET_OVERHEAD > *limit) else {
            return Ok(());
        };
        Err(Failure::new(Cause::Row, format!("a request of {} bytes exceeds max_allowed_packet={limit}", sql.len())))
    }

    pub(crate) fn dialect(&self) -> Dialect {
        self.url.dialect
    }

    /// Runs statements up to the first that fails. Returns the number of rows that the last one has matched.
    pub(crate) async fn execute(&mut self, sql: &str) -> Result<u64, Failure> {
        let endpoint = &self.url.endpoint;
        let running = async {
            match &mut self.driver {
                Driver::Postgres(client) => {
                    client.execute(sql).await.map_err(|error| Failure::of_postgres(endpoint, error))
                }
                Driver::MySql(connection) => match connection.query_drop(sql).await {
                    Ok(()) => Ok(connection.affected_rows()),
                    Err(error) => Err(Failure::of_mysql(endpoint, &error)),
                },
            }
        };
        endpoint.awaiting(running).await
    }

    /// Starts a query. The session is usable again once all rows are read.
    pub(crate) async fn stream<'a>(&'a mut self, sql: &'a str) -> Result<Rows<'a>, Failure> {
        let endpoint = &self.url.endpoint;
        let result = match &mut self.driver {
            Driver::Postgres(client) => {
                let started = endpoint.awaiting(client.start(sql)).await;
                started.map_err(|error| Failure::of_postgres(endpoint, error))?;
                Arriving::Postgres(client)
            }
            Driver::MySql(connection) => {
                let result = endpoint.awaiting(connection.query_iter(sql)).await;
                Arriving::MySql(result.map_err(|error| Failure::of_mysql(endpoint, &error))?)
            }
        };
        Ok(Rows { result, endpoint })
    }

    /// Returns the first `N` columns of the small results of all statements. Null is the empty text.
    pub(crate) async fn texts<const N: usize>(&mut self, sql: &str) -> Result<Vec<[String; N]>, Failure> {
        let (mut rows, mut all) = (self.stream(sql).await?, Vec::new());
        while let Some(row) = rows.next_of_any().await? {
            all.push(std::array::from_fn(|at| String::from_utf8_lossy(row.get(at).unwrap_or_default()).into_owned()));
        }
        Ok(all)
    }
}

impl Rows<'_> {
    pub(crate) async fn next(&mut self) -> Result<Option<TextRow>, Failure> {
        let endpoint = self.endpoint;
        match &mut self.result {
            Arriving::Postgres(client) => {
                let row = endpoint.awaiting(client.next()).await;
                Ok(row.map_err(|error| Failure::of_postgres(endpoint, error))?.map(TextRow::Postgres))
            }
            Arriving::MySql(result) => {
                let row = endpoint.awaiting(result.next()).await;
                Ok(row.map_err(|error| Failure::of_mysql(endpoint, &error))?.map(TextRow::MySql))
            }
        }
    }

    /// MySQL's driver ends the rows after each statement, and reports the error of the last one only to a further call.
    async fn next_of_any(&mut self) -> Result<Option<TextRow>, Failure> {
        while matches!(&self.result, Arriving::MySql(result) if !result.is_empty()) {
            if let Some(row) = self.next().await? {
                return Ok(Some(row));
            }
        }
        self.next().await
    }
}

impl TextRow {
    /// Returns a value, or None for null.
    pub(crate) fn get(&self, at: usize) -> Option<&[u8]> {
        match self {
            TextRow::Postgres(row) => row.values.get(at)?.as_deref(),
            TextRow::MySql(row) => match row.as_ref(at) {
                Some(mysql_async::Value::Bytes(bytes)) => Some(bytes),
                _ => None,
            },
        }
    }

    /// Returns the names of the columns.
    pub(crate) fn names(&self) -> Vec<String> {
        match self {
            TextRow::Postgres(row) => row.columns.iter().map(|column| column.name.clone()).collect(),
            TextRow::MySql(row) => row.columns_ref().iter().map(|column| column.name_str().into_owned()).collect(),
        }
    }
}

impl Failure {
    /// Returns a failure that the client has found.
    pub(crate) fn new(cause: Cause, message: String) -> Failure {
        Failure { cause, violation: None, fault: Fault::Retry(message.clone()), message }
    }

    pub(crate) fn of_postgres(endpoint: &Endpoint, error: ClientError) -> Failure {
        let refusal = match error {
            ClientError::Refused(refusal) => refusal,
            ClientError::Broken(fault) => {
                return Failure { cause: Cause::Server, violation: None, message: fault.to_string(), fault };
            }
        };
        let state = refusal.sqlstate.as_str();
        let cause = match (state.get(..2), state) {
            // A policy of row-level security refuses single rows.
            (_, "42501") if &*refusal.routine == "ExecWithCheckOptions" => Cause::Row,
            (_, "42501") => Cause::Privilege,
            (_, "42P01" | "3F000") => Cause::NoTable,
            (_, "40001" | "40P01") => Cause::Conflict,
            (Some("08" | "53" | "55" | "57" | "58"), _) => Cause::Server,
            // Types such as tsvector report a bad value as a syntax error, and hstore and PostGIS as an internal one.
            (Some("21" | "22" | "23" | "27" | "44" | "54" | "P0"), _)
            | (_, "42601" | "42602" | "42622" | "428C9" | "XX000") => Cause::Row,
            // A trigger can raise any other state. The classes above ask for a later attempt.
            _ if &*refusal.routine == "exec_stmt_raise" => Cause::Row,
            (Some("42" | "0A"), _) => Cause::Definition,
            _ => Cause::Server,
        };
        let violation = match state {
            "23505" | "23P01" => Some(Violation::Unique),
            "23001" | "23503" => Some(Violation::ForeignKey),
            _ => None,
        };
        Failure { cause, violation, fault: refusal.fault(endpoint, &[]), message: refusal.message }
    }

    pub(crate) fn of_mysql(endpoint: &Endpoint, error: &mysql_async::Error) -> Failure {
        let fault = mysql::fault(endpoint, error);
        let mysql_async::Error::Server(server) = error else {
            return Failure { cause: Cause::Server, violation: None, message: error.to_string(), fault };
        };
        let cause = match (server.state.get(..2), server.code) {
            (_, 1044 | 1142 | 1143 | 1227) => Cause::Privilege,
            (_, 1046 | 1049 | 1146) => Cause::NoTable,
            (_, 1020 | 1205 | 1213) => Cause::Conflict,
            (Some("22" | "23" | "44" | "45"), _) => Cause::Row,
            (_, code) if MYSQL_ROW_ERRORS.contains(&code) => Cause::Row,
            (Some("42"), _) => Cause::Definition,
            _ => Cause::Server,
        };
        let violation = match server.code {
            1062 => Some(Violation::Unique),
            1216 | 1217 | 1451 | 1452 => Some(Violation::ForeignKey),
            _ => None,
        };
        Failure { cause, violation, message: server.message.clone(), fault }
    }

    /// Returns the fault, with a remedy if only a person can make the statement fit the tables.
    pub(crate) fn with_remedy(self, doing: &str, remedy: &str) -> Fault {
        match self.cause {
            Cause::Row | Cause::NoTable | Cause::Definition => {
                Fault::Stuck(format!("cannot {doing}: {}. {remedy}", self.message))
            }
            Cause::Privilege | Cause::Conflict | Cause::Server => {
                self.fault.map(|text| format!("cannot {doing}: {text}"))
            }
        }
    }
}

impl From<Failure> for Fault {
    fn from(failure: Failure) -> Fault {
        failure.fault
    }
}
