//! Runs statements without leaving any state in the server's session.
//!
//! A pooler such as PgBouncer may give each transaction another session, and that session to another client afterwards.
//! So every transaction begins with its own settings, which end with it, and no prepared statement has a name.
//! The settings and the first statement are one query, which the server runs as one transaction.

use super::{Connection, Fields, Malformed, Refusal, SESSION};
use crate::connection::{Dialect, Url};
use bytes::Bytes;
use ottla_connector::{Done, Fault};
use postgres_protocol::message::frontend;
use std::sync::Arc;

pub(crate) struct Client {
    connection: Connection,
    /// The statements that begin each transaction.
    opening: Vec<String>,
    /// The server reports this at the end of each query.
    is_in_transaction: bool,
    /// None if the response to the last query is read to its end.
    response: Option<Response>,
}

#[derive(Default)]
struct Response {
    /// The statements of the opening that have not ended yet.
    opening_left: usize,
    columns: Arc<[ResultColumn]>,
    /// The rows that the last complete statement has matched.
    matched: u64,
    refusal: Option<Refusal>,
}

pub(crate) enum ClientError {
    Refused(Refusal),
    /// The connection cannot be used any more.
    Broken(Fault),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ResultColumn {
    pub(crate) name: String,
    /// The table's OID and the column's number in it. Both are 0 for an expression.
    pub(crate) table: u32,
    pub(crate) number: u16,
    pub(crate) type_oid: u32,
    pub(crate) modifier: i32,
}

/// A row whose values are in the server's text form.
pub(crate) struct Row {
    pub(crate) columns: Arc<[ResultColumn]>,
    pub(crate) values: Vec<Option<Bytes>>,
}

/// What a message of a response means to its reader.
enum Progress {
    Row(Row),
    End(Response),
    Other,
}

impl From<Fault> for ClientError {
    fn from(fault: Fault) -> ClientError {
        ClientError::Broken(fault)
    }
}

impl From<Malformed> for ClientError {
    fn from(error: Malformed) -> ClientError {
        ClientError::Broken(error.into())
    }
}

impl Client {
    pub(crate) async fn open(url: &Url) -> Done<Client> {
        // Poolers refuse settings in the startup message.
        let connection = Connection::establish(&Arc::new(url.endpoint.clone()), &[], &[]).await?;
        Ok(Client { connection, opening: opening(url), is_in_transaction: false, response: None })
    }

    /// Runs statements. Returns the number of rows that the last one has matched.
    pub(crate) async fn execute(&mut self, sql: &str) -> Result<u64, ClientError> {
        self.start(sql).await?;
        Ok(self.finish().await?.matched)
    }

    /// Sends statements, whose rows [`Client::next`] returns. Unread rows of earlier statements are dropped.
    pub(crate) async fn start(&mut self, sql: &str) -> Result<(), ClientError> {
        while self.next().await?.is_some() {}
        let opening = if self.is_in_transaction { &[] } else { self.opening.as_slice() };
        let statements: Vec<&str> = opening.iter().map(String::as_str).chain([sql]).collect();
        self.connection.send(|buffer| frontend::query(&statements.join("; "), buffer)).await?;
        self.response = Some(Response { opening_left: opening.len(), ..Response::default() });
        Ok(())
    }

    pub(crate) async fn next(&mut self) -> Result<Option<Row>, ClientError> {
        while self.response.is_some() {
            if let Progress::Row(row) = self.receive().await? {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }

    /// Returns the columns of a query without running it. The session must not be in a transaction.
    pub(crate) async fn describe(&mut self, sql: &str) -> Result<Arc<[ResultColumn]>, ClientError> {
        self.execute("BEGIN").await?;
        let messages = |buffer: &mut _| {
            frontend::parse("", sql, [], buffer)?;
            frontend::describe(b'S', "", buffer)?;
            frontend::sync(buffer);
            Ok(())
        };
        self.connection.send(messages).await?;
        self.response = Some(Response::default());
        let described = self.finish().await;
        let ended = self.execute("ROLLBACK").await;
        described.and_then(|response| ended.map(|_| response.columns))
    }

    async fn finish(&mut self) -> Result<Response, ClientError> {
        loop {
            if let Progress::End(response) = self.receive().await? {
                return Ok(response);
            }
        }
    }

    /// Reads one message. An error is returned at the end of its response, so that the session stays usable.
    async fn receive(&mut self) -> Result<Progress, ClientError> {
        let frame = self.connection.frames.next_quietly().await;
        let response = self.response.as_mut().expect("the callers have sent a query");
        // A fatal error precedes the end of its connection, and has the better text.
        let (tag, body) = frame.map_err(|lost| response.refusal.take().map_or(lost.into(), ClientError::Refused))?;
        match tag {
            b'E' => drop(response.refusal.get_or_insert_with(|| Refusal::read(&body))),
            b'C' if response.opening_left > 0 => response.opening_left -= 1,
            b'C' => response.matched = matched(Fields(&body).name()?),
            b'T' | b'D' if response.opening_left > 0 => {}
            b'T' => response.columns = columns(Fields(&body))?.into(),
            b'D' => return Ok(Progress::Row(Row { columns: response.columns.clone(), values: values(&body)? })),
            b'G' => return Err(Fault::stuck("a statement is COPY FROM STDIN, for which there is no input").into()),
            b'Z' => {
                let mut response = std::mem::take(response);
                self.response = None;
                self.is_in_transaction = Fields(&body).u8()? != b'I';
                let refusal = response.refusal.take();
                return refusal.map_or(Ok(Progress::End(response)), |refusal| Err(ClientError::Refused(refusal)));
            }
            _ => {}
        }
        Ok(Progress::Other)
    }
}

/// The statements of the URL come first, because the isolation level cannot change after a SELECT.
fn opening(url: &Url) -> Vec<String> {
    let given = url.settings.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let call = |(name, value)| {
        format!("set_config({}, {}, true)", Dialect::Postgres.literal(name), Dialect::Postgres.literal(value))
    };
    let calls: Vec<String> = SESSION.into_iter().chain(given).map(call).collect();
    url.setup.iter().cloned().chain([format!("SELECT {}", calls.join(", "))]).collect()
}

/// Returns the number at the end of a tag such as `INSERT 0 5`. Statements without rows have none.
fn matched(tag: &str) -> u64 {
    tag.rsplit(' ').next().and_then(|number| number.parse().ok()).unwrap_or(0)
}

fn columns(mut fields: Fields<'_>) -> Result<Vec<ResultColumn>, Malformed> {
    let mut columns = Vec::new();
    for _ in 0..fields.u16()? {
        let name = fields.name()?.to_owned();
        let table = fields.u32()?;
        let number = fields.u16()?;
        let type_oid = fields.u32()?;
        let _size = fields.u16()?;
        let modifier = fields.u32()?.cast_signed();
        let _format = fields.u16()?;
        columns.push(ResultColumn { name, table, number, type_oid, modifier });
    }
    Ok(columns)
}

fn values(body: &Bytes) -> Result<Vec<Option<Bytes>>, Malformed> {
    let mut fields = Fields(body);
    let count = usize::from(fields.u16()?);
    let mut values = Vec::with_capacity(count.min(body.len()));
    for _ in 0..count {
        values.push(fields.value()?.map(|text| body.slice_ref(text.as_bytes())));
    }
    Ok(values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_setting_ends_with_its_transaction() {
        let url = "jdbc:postgresql:shop?user=u&currentSchema=a,b&options=-c%20default_transaction_read_only=on";
        let url = Url::read(&[("connection.url".to_owned(), url.to_owned())].into(), "test").unwrap();
        let [access, settings] = opening(&url).try_into().unwrap();
        assert_eq!(access, "SET LOCAL transaction_read_only = 'on'");
        assert!(settings.ends_with("set_config('search_path', 'a,b', true)"), "{settings}");
        assert_eq!(settings.matches(", true)").count(), SESSION.len() + 2);
    }

    #[test]
    fn null_differs_from_the_empty_text_and_a_short_row_is_refused() {
        let row = Bytes::from_static(b"\0\x03\xff\xff\xff\xff\0\0\0\0\0\0\0\x01a");
        assert_eq!(values(&row).unwrap(), [None, Some("".into()), Some("a".into())]);
        assert!((0..row.len()).all(|length| values(&row.slice(..length)).is_err()));
    }
}
