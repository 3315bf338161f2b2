//! Sessions that run SQL text on either database, and a pool of them.

use super::{Dialect, Endpoint, Url, mysql, postgres};
use futures_util::StreamExt;
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, QueryResult, TextProtocol};
use ottla_connect::{Done, Fault, host};
use std::ops::{Deref, DerefMut};
use std::pin::Pin;
use std::sync::Arc;
use tokio::sync::{Mutex, Semaphore, SemaphorePermit};
use tokio_postgres::{Client, SimpleQueryMessage, SimpleQueryRow, SimpleQueryStream};

/// A connection. Dropping it rolls its transaction back.
pub(crate) struct Session {
    pub(crate) driver: Driver,
    pub(crate) url: Arc<Url>,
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
    fault: Fault,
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
    Postgres(Pin<Box<SimpleQueryStream>>),
    MySql(QueryResult<'a, 'static, TextProtocol>),
}

/// A row whose values are in the server's text form.
pub(crate) enum TextRow {
    Postgres(SimpleQueryRow),
    MySql(mysql_async::Row),
}

impl Session {
    pub(crate) async fn open(url: Arc<Url>) -> Done<Session> {
        let driver = match url.dialect {
            Dialect::Postgres => Driver::Postgres(postgres::connect(&url.endpoint).await?),
            Dialect::MySql => Driver::MySql(mysql::connect(&url.endpoint).await?),
        };
        let mut session = Session { driver, url: url.clone() };
        for statement in &url.setup {
            session.execute(statement).await?;
        }
        Ok(session)
    }

    pub(crate) fn dialect(&self) -> Dialect {
        self.url.dialect
    }

    /// Runs statements up to the first that fails. Returns the number of rows that the last one has matched.
    pub(crate) async fn execute(&mut self, sql: &str) -> Result<u64, Failure> {
        let endpoint = &self.url.endpoint;
        match &mut self.driver {
            Driver::Postgres(client) => match client.simple_query(sql).await.as_deref() {
                Ok([.., SimpleQueryMessage::CommandComplete(rows)]) => Ok(*rows),
                Ok(_) => Ok(0),
                Err(error) => Err(Failure::of_postgres(endpoint, error)),
            },
            Driver::MySql(connection) => match connection.query_drop(sql).await {
                Ok(()) => Ok(connection.affected_rows()),
                Err(error) => Err(Failure::of_mysql(endpoint, &error)),
            },
        }
    }

    /// Starts a query. The session is usable again once all rows are read.
    pub(crate) async fn stream<'a>(&'a mut self, sql: &'a str) -> Result<Rows<'a>, Failure> {
        let endpoint = &self.url.endpoint;
        let result = match &mut self.driver {
            Driver::Postgres(client) => {
                let stream = client.simple_query_raw(sql).await;
                Arriving::Postgres(Box::pin(stream.map_err(|error| Failure::of_postgres(endpoint, &error))?))
            }
            Driver::MySql(connection) => {
                Arriving::MySql(connection.query_iter(sql).await.map_err(|error| Failure::of_mysql(endpoint, &error))?)
            }
        };
        Ok(Rows { result, endpoint })
    }

    /// Returns the first `N` columns of a small result. Null is the empty text.
    pub(crate) async fn texts<const N: usize>(&mut self, sql: &str) -> Result<Vec<[String; N]>, Failure> {
        let (mut rows, mut all) = (self.stream(sql).await?, Vec::new());
        while let Some(row) = rows.next().await? {
            all.push(std::array::from_fn(|at| String::from_utf8_lossy(row.get(at).unwrap_or_default()).into_owned()));
        }
        Ok(all)
    }
}

impl Rows<'_> {
    pub(crate) async fn next(&mut self) -> Result<Option<TextRow>, Failure> {
        match &mut self.result {
            Arriving::Postgres(stream) => {
                while let Some(message) = stream.next().await {
                    if let SimpleQueryMessage::Row(row) =
                        message.map_err(|error| Failure::of_postgres(self.endpoint, &error))?
                    {
                        return Ok(Some(TextRow::Postgres(row)));
                    }
                }
                Ok(None)
            }
            Arriving::MySql(result) => {
                Ok(result.next().await.map_err(|error| Failure::of_mysql(self.endpoint, &error))?.map(TextRow::MySql))
            }
        }
    }
}

impl TextRow {
    /// Returns a value, or None for null.
    pub(crate) fn get(&self, at: usize) -> Option<&[u8]> {
        match self {
            TextRow::Postgres(row) => row.try_get(at).ok().flatten().map(str::as_bytes),
            TextRow::MySql(row) => match row.as_ref(at) {
                Some(mysql_async::Value::Bytes(bytes)) => Some(bytes),
                _ => None,
            },
        }
    }

    /// Returns the names of the columns.
    pub(crate) fn names(&self) -> Vec<String> {
        match self {
            TextRow::Postgres(row) => row.columns().iter().map(|column| column.name().to_owned()).collect(),
            TextRow::MySql(row) => row.columns_ref().iter().map(|column| column.name_str().into_owned()).collect(),
        }
    }
}

impl Failure {
    pub(crate) fn of_postgres(endpoint: &Endpoint, error: &tokio_postgres::Error) -> Failure {
        let state = error.code().map_or("", |state| state.code());
        let cause = match (state.get(..2), state) {
            (_, "42501") => Cause::Privilege,
            (_, "42P01" | "3F000") => Cause::NoTable,
            (_, "40001" | "40P01") => Cause::Conflict,
            (Some("21" | "22" | "23" | "44"), _) | (_, "P0001" | "54000") => Cause::Row,
            (Some("42" | "0A"), _) => Cause::Definition,
            _ => Cause::Server,
        };
        let message = error.as_db_error().map_or_else(|| error.to_string(), |server| server.message().to_owned());
        Failure { cause, message, fault: postgres::fault(endpoint, error) }
    }

    pub(crate) fn of_mysql(endpoint: &Endpoint, error: &mysql_async::Error) -> Failure {
        let fault = mysql::fault(endpoint, error);
        let mysql_async::Error::Server(server) = error else {
            return Failure { cause: Cause::Server, message: error.to_string(), fault };
        };
        let cause = match (server.state.get(..2), server.code) {
            (_, 1044 | 1142 | 1143 | 1227) => Cause::Privilege,
            (_, 1046 | 1049 | 1146) => Cause::NoTable,
            (_, 1020 | 1205 | 1213) => Cause::Conflict,
            (Some("22" | "23" | "45"), _) | (_, 1265 | 1364 | 1366 | 1525 | 1526 | 3819) => Cause::Row,
            (Some("42"), _) => Cause::Definition,
            _ => Cause::Server,
        };
        Failure { cause, message: server.message.clone(), fault }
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

/// The sessions of a task, which its readers or writers share.
pub(crate) struct Pool {
    pub(crate) url: Arc<Url>,
    idle: Mutex<Vec<Session>>,
    permits: Semaphore,
}

/// A session of a pool. Unless it is released it is closed, so no session returns in the middle of a statement.
pub(crate) struct Lease<'a> {
    session: Session,
    pool: &'a Pool,
    _permit: SemaphorePermit<'a>,
}

impl Pool {
    /// Opens the first session, so that a wrong address or password shows at once.
    pub(crate) async fn open(url: Url, sessions_max: usize) -> Done<Pool> {
        let url = Arc::new(url);
        let idle = Mutex::new(vec![Session::open(url.clone()).await?]);
        Ok(Pool { url, idle, permits: Semaphore::new(sessions_max) })
    }

    /// Returns a session. One that the server has closed meanwhile is replaced.
    pub(crate) async fn take(&self) -> Done<Lease<'_>> {
        let permit = self.permits.acquire().await?;
        let idle = self.idle.lock().await.pop();
        if let Some(mut session) = idle
            && let Some(Ok(_)) = host().within(self.url.endpoint.connect_timeout, session.execute("SELECT 1")).await
        {
            return Ok(Lease { session, pool: self, _permit: permit });
        }
        Ok(Lease { session: Session::open(self.url.clone()).await?, pool: self, _permit: permit })
    }
}

impl Lease<'_> {
    pub(crate) async fn release(self) {
        self.pool.idle.lock().await.push(self.session);
    }
}

impl Deref for Lease<'_> {
    type Target = Session;

    fn deref(&self) -> &Session {
        &self.session
    }
}

impl DerefMut for Lease<'_> {
    fn deref_mut(&mut self) -> &mut Session {
        &mut self.session
    }
}
