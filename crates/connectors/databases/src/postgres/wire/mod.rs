//! Queries and replication on a connection that the connector has for itself.
//!
//! All values arrive as text, so rows of queries and rows of the log pass the same conversion.

pub(super) mod pgoutput;
mod replication;

pub(super) use crate::connection::postgres::{Connection, Fields, Remedies};
pub(super) use replication::{Received, Replication, Status};

use crate::connection::Endpoint;
use crate::connection::postgres::SESSION;
use ottla_connector::{Done, Fault};
use postgres_protocol::message::frontend;
use std::sync::Arc;

/// A part of the response to a query.
pub(super) enum Reply<'a> {
    /// The names of the columns of the next statement that has rows.
    Columns(Vec<&'a str>),
    /// [`Fields::value`] reads its values.
    Row(Fields<'a>),
}

impl Connection {
    /// Logs in. `parameters` are added to the startup message.
    pub(super) async fn open(
        endpoint: &Arc<Endpoint>,
        parameters: &[(&str, &str)],
        remedies: Remedies<'_>,
    ) -> Done<Connection> {
        Connection::establish(endpoint, &[&SESSION, parameters].concat(), remedies).await
    }

    /// Runs statements and passes their results to `take`.
    pub(super) async fn run(
        &mut self,
        statements: &str,
        remedies: Remedies<'_>,
        mut take: impl FnMut(Reply<'_>) -> Done + Send,
    ) -> Done {
        self.send(|buffer| frontend::query(statements, buffer)).await?;
        let mut result = Ok(());
        loop {
            let (tag, body) = match self.frames.next().await {
                Ok(frame) => frame,
                // A fatal error precedes the end of its connection, and has the better text.
                Err(fault) => return result.and(Err(fault)),
            };
            match tag {
                b'Z' => return result,
                b'E' => result = result.and(Err(self.refused(&body, remedies))),
                b'T' if result.is_ok() => result = take(Reply::Columns(column_names(&body)?)),
                b'D' if result.is_ok() => result = take(Reply::Row(Fields(body.get(2..).unwrap_or_default()))),
                _ => {}
            }
        }
    }

    pub(super) async fn execute(&mut self, statements: &str, remedies: Remedies<'_>) -> Done {
        self.run(statements, remedies, |_| Ok(())).await
    }

    /// Returns the rows of a query of the catalogue. NULL is the empty text.
    pub(super) async fn rows<const N: usize>(&mut self, query: &str) -> Done<Vec<[String; N]>> {
        let mut rows = Vec::new();
        let take = |reply: Reply<'_>| {
            if let Reply::Row(fields) = reply {
                rows.push(texts(fields)?);
            }
            Ok(())
        };
        self.run(query, &[], take).await?;
        Ok(rows)
    }

    /// Returns the row of a query that always has one.
    pub(super) async fn row<const N: usize>(&mut self, query: &str) -> Done<[String; N]> {
        self.rows(query).await?.pop().ok_or_else(|| Fault::Retry(format!("PostgreSQL returns no row for {query}")))
    }
}

/// Returns the first values of a row. NULL is the empty text.
pub(super) fn texts<const N: usize>(mut fields: Fields<'_>) -> Done<[String; N]> {
    let mut row = std::array::from_fn(|_| String::new());
    for text in &mut row {
        text.push_str(fields.value()?.unwrap_or_default());
    }
    Ok(row)
}

fn column_names(body: &[u8]) -> Done<Vec<&str>> {
    /// Table, column, type, size, modifier and format.
    const DETAILS_BYTES: usize = 18;
    let (mut fields, mut names) = (Fields(body), Vec::new());
    for _ in 0..fields.u16()? {
        names.push(fields.name()?);
        fields.bytes(DETAILS_BYTES)?;
    }
    Ok(names)
}
