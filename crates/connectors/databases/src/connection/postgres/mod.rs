//! Connections to PostgreSQL: `negotiate` encrypts and logs in, and `client` runs the statements of a session.

mod client;
mod fields;
mod frames;
mod login;
mod negotiate;

pub(crate) use client::{Client, ClientError, ResultColumn, Row};
pub(crate) use fields::{Fields, Malformed};
pub(crate) use frames::{Frames, Socket};

use super::Endpoint;
use bytes::{Bytes, BytesMut};
use ottla_connector::{Done, Fault};
use tokio::io::{AsyncWriteExt, WriteHalf};

/// The settings for every statement. They fix the text form of values, whatever the server's defaults are.
pub(crate) const SESSION: [(&str, &str); 5] = [
    ("DateStyle", "ISO"),
    ("IntervalStyle", "iso_8601"),
    ("TimeZone", "UTC"),
    ("bytea_output", "hex"),
    ("extra_float_digits", "3"),
];

/// For an SQLSTATE, what the operator must do. Such an error is [`Fault::Stuck`].
pub(crate) type Remedies<'a> = &'a [(&'a str, &'a str)];

/// A connection that speaks PostgreSQL's protocol. Dropping it rolls its transaction back.
pub(crate) struct Connection {
    pub(crate) frames: Frames,
    pub(crate) writer: WriteHalf<Box<dyn Socket>>,
}

/// An `ErrorResponse`.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(crate) sqlstate: String,
    pub(crate) message: String,
    /// The server's function that has reported the error.
    pub(crate) routine: Box<str>,
    /// The message with its detail and its hint.
    explained: String,
}

impl Connection {
    pub(crate) async fn send(&mut self, write: impl FnOnce(&mut BytesMut) -> std::io::Result<()> + Send) -> Done {
        let mut buffer = BytesMut::new();
        write(&mut buffer)?;
        self.writer.write_all(&buffer).await.map_err(|error| self.frames.lost(&error))?;
        self.writer.flush().await.map_err(|error| self.frames.lost(&error))
    }

    pub(crate) fn refused(&self, body: &Bytes, remedies: Remedies<'_>) -> Fault {
        Refusal::read(body).fault(&self.frames.endpoint, remedies)
    }
}

impl Refusal {
    /// Before the login, the text may have any encoding.
    pub(crate) fn read(body: &[u8]) -> Refusal {
        let field = |tag: u8| {
            let text = body.split(|byte| *byte == 0).find_map(|field| field.strip_prefix(&[tag]))?;
            Some(String::from_utf8_lossy(text).trim_end_matches('.').to_owned())
        };
        let parts: Vec<String> = b"MDH".iter().filter_map(|tag| field(*tag)).collect();
        Refusal {
            sqlstate: field(b'C').unwrap_or_default(),
            message: field(b'M').unwrap_or_default(),
            routine: field(b'R').unwrap_or_default().into(),
            explained: parts.join(". "),
        }
    }

    pub(crate) fn fault(&self, endpoint: &Endpoint, remedies: Remedies<'_>) -> Fault {
        let Endpoint { user, names, .. } = endpoint;
        let given = remedies.iter().find(|(sqlstate, _)| *sqlstate == self.sqlstate);
        let remedy = match self.sqlstate.as_str() {
            _ if let Some((_, remedy)) = given => (*remedy).to_owned(),
            "28P01" => format!("Correct {}", names.login),
            "28000" => format!("Correct {}, or allow the login in pg_hba.conf", names.login),
            "3D000" => format!("Create the database, or correct {}", names.database),
            "42501" => format!("GRANT the privilege to {user}"),
            // PgBouncer has one SQLSTATE for all its errors.
            "08P01" if self.message.starts_with("unsupported startup parameter") => {
                format!("This connector needs sessions of its own, so let {} name no pooler", names.address)
            }
            "08P01" if self.message.ends_with("authentication failed") => format!("Correct {}", names.login),
            sqlstate => return endpoint.failed(&format_args!("{} (SQLSTATE {sqlstate})", self.explained)),
        };
        endpoint.refused(&self.explained, &remedy)
    }
}
