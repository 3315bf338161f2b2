//! Connections to PostgreSQL, MySQL and MariaDB, and their errors as faults that name the remedy.

pub(crate) mod calendar;
mod certificate;
mod demands;
mod dialect;
pub(crate) mod mysql;
mod pool;
pub(crate) mod postgres;
mod session;
mod tcp;
mod tls;
mod url;
mod wait;

pub(crate) use demands::Demands;
pub(crate) use dialect::{Dialect, hex, unhex};
pub(crate) use ottla_connector::class::Configured;
pub(crate) use pool::{Lease, Pool};
pub(crate) use session::{Cause, Driver, Failure, Session, TextRow, Violation};
pub(crate) use tls::{Identity, SslMode, Store, Tls};
pub(crate) use url::Url;
pub(crate) use wait::awaiting;

use ottla_connector::{Done, Fault, host};
use std::time::Duration;
use std::{fmt, io};

/// A database server and the login for it.
#[derive(Clone)]
pub(crate) struct Endpoint {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) user: String,
    pub(crate) password: String,
    /// MySQL also connects without one.
    pub(crate) database: String,
    pub(crate) tls: Tls,
    /// Only for PostgreSQL.
    pub(crate) demands: Demands,
    /// Bounds the time from the first packet to the end of the login.
    pub(crate) connect_timeout: Duration,
    /// The name under which the server lists the session.
    pub(crate) application: String,
    pub(crate) names: Names,
}

/// The settings that an [`Endpoint`] comes from, as error texts name them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Names {
    address: &'static str,
    login: &'static str,
    database: &'static str,
    tls: &'static str,
}

impl Names {
    pub(crate) const DEBEZIUM: Names = Names {
        address: "database.hostname and database.port",
        login: "database.user and database.password",
        database: "database.dbname",
        tls: "the settings database.ssl*",
    };
    pub(crate) const JDBC: Names = Names {
        address: "connection.url",
        login: "connection.password and connection.user",
        database: "connection.url",
        tls: "the TLS parameters of connection.url",
    };
}

impl Endpoint {
    /// Awaits the server, and reports a long wait. The report has no statement, because that may hold values.
    pub(crate) fn awaiting<T>(&self, response: impl Future<Output = T>) -> impl Future<Output = T> {
        let reason = move || {
            format!(
                "the task waits for a response of the database at {self}. Look for a lock or a slow statement among \
                 the sessions of the user {}, or for a full pool of a proxy",
                self.user
            )
        };
        awaiting(reason, response)
    }

    async fn in_time<T>(&self, connecting: impl Future<Output = Done<T>>) -> Done<T> {
        let result = host().within(self.connect_timeout, connecting).await;
        result.unwrap_or_else(|| Err(self.unreachable(&format!("no response in {:?}", self.connect_timeout))))
    }

    fn unreachable(&self, cause: &dyn fmt::Display) -> Fault {
        let address = self.names.address;
        Fault::Retry(format!("the database at {self} cannot be reached: {cause}. Start it, or correct {address}"))
    }

    /// Returns the fault for an error of the socket, or of TLS on it.
    fn broken(&self, error: &io::Error) -> Fault {
        if error.kind() == io::ErrorKind::InvalidData { self.untrusted(error) } else { self.unreachable(error) }
    }

    fn untrusted(&self, cause: &dyn fmt::Display) -> Fault {
        Fault::Stuck(format!("TLS to the database at {self} cannot be set up: {cause}. Correct {}", self.names.tls))
    }

    fn refused(&self, message: &str, remedy: &str) -> Fault {
        Fault::Stuck(format!("the database at {self} refuses: {message}. {remedy}"))
    }

    fn failed(&self, cause: &dyn fmt::Display) -> Fault {
        Fault::Retry(format!("the database at {self} fails: {cause}"))
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A setting for a host may hold a whole URL with its password.
        let host = if is_host(&self.host) { &self.host } else { "[no host name]" };
        write!(f, "{host}:{}", self.port)
    }
}

/// Returns whether a text has only the characters of host names and addresses.
fn is_host(text: &str) -> bool {
    text.chars().all(|character| character.is_alphanumeric() || ".-_:%".contains(character))
}
