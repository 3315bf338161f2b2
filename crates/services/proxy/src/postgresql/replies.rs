//! The messages of the server.

use super::requests::{CancelKey, Formats};
use ottla_sql::{GateError, PgType, ResultColumn, SqlError, Value};
use std::fmt::Display;

pub(super) const UNSUPPORTED: &str = "0A000";
pub(super) const BAD_VALUE: &str = "22000";
pub(super) const BAD_LOGIN: &str = "28000";
pub(super) const DENIED: &str = "42501";
pub(super) const TOO_LARGE: &str = "54000";
pub(super) const CANCELLED: &str = "57014";

/// An error with its SQLSTATE.
#[derive(Clone, Debug)]
pub(super) struct PgError {
    pub(super) sqlstate: &'static str,
    message: String,
    /// The characters of the script before its place.
    position: Option<usize>,
}

/// Messages that wait to be sent.
#[derive(Default)]
pub(super) struct Replies(pub(super) Vec<u8>);

/// The messages without content.
#[derive(Clone, Copy)]
#[repr(u8)]
pub(super) enum Signal {
    Parsed = b'1',
    Bound = b'2',
    Closed = b'3',
    NoData = b'n',
    Suspended = b's',
    EmptyQuery = b'I',
}

impl PgError {
    pub(super) fn new(sqlstate: &'static str, message: impl Display) -> PgError {
        PgError { sqlstate, message: message.to_string(), position: None }
    }

    pub(super) fn protocol(message: impl Display) -> PgError {
        PgError::new("08P01", message)
    }

    /// `start` is the byte of the script at which the parsed text begins.
    pub(super) fn of_sql(error: &SqlError, script: &str, start: usize) -> PgError {
        let position = error.position().and_then(|at| script.get(..start + at)).map(|before| before.chars().count());
        PgError { position, ..PgError::new(error.sqlstate(), error) }
    }
}

impl From<GateError> for PgError {
    fn from(error: GateError) -> PgError {
        match error {
            GateError::Busy => PgError::new("53000", error),
            GateError::Abandoned => PgError::new(CANCELLED, error),
            GateError::Stopping => PgError::new("57P01", error),
        }
    }
}

/// A null byte would end the text, and let its rest pass for further fields.
fn put_text(text: &str, out: &mut Vec<u8>) {
    out.extend(text.bytes().filter(|byte| *byte != 0).chain([0]));
}

fn put_count(count: usize, out: &mut Vec<u8>) {
    out.extend(u16::try_from(count).expect("columns and parameters have smaller limits").to_be_bytes());
}

impl Replies {
    fn message<T>(&mut self, tag: u8, body: impl FnOnce(&mut Vec<u8>) -> T) -> T {
        self.0.push(tag);
        let start = self.0.len();
        self.0.extend([0; size_of::<u32>()]);
        let outcome = body(&mut self.0);
        let length = u32::try_from(self.0.len() - start).expect("the memory of a query bounds each row");
        self.0[start..start + size_of::<u32>()].copy_from_slice(&length.to_be_bytes());
        outcome
    }

    pub(super) fn signal(&mut self, signal: Signal) {
        self.message(signal as u8, |_| {});
    }

    /// Names the newest version of the protocol, and the extensions of it that are unknown.
    pub(super) fn version(&mut self, unknown: &[&str]) {
        self.message(b'v', |out| {
            out.extend([3 << 16, u32::try_from(unknown.len()).unwrap_or(0)].map(u32::to_be_bytes).as_flattened());
            unknown.iter().for_each(|name| put_text(name, out));
        });
    }

    pub(super) fn password_request(&mut self) {
        self.message(b'R', |out| out.extend(3_u32.to_be_bytes()));
    }

    pub(super) fn logged_in(&mut self) {
        self.message(b'R', |out| out.extend(0_u32.to_be_bytes()));
    }

    pub(super) fn cancel_key(&mut self, key: CancelKey) {
        self.message(b'K', |out| out.extend(key));
    }

    pub(super) fn variable(&mut self, name: &str, value: &str) {
        self.message(b'S', |out| [name, value].into_iter().for_each(|text| put_text(text, out)));
    }

    /// `status` is the letter for the state of the transaction.
    pub(super) fn ready(&mut self, status: u8) {
        self.message(b'Z', |out| out.push(status));
    }

    pub(super) fn complete(&mut self, tag: &str) {
        self.message(b'C', |out| put_text(tag, out));
    }

    pub(super) fn error(&mut self, error: &PgError) {
        self.report(b'E', "ERROR", error);
    }

    /// Reports an error that ends the connection.
    pub(super) fn fatal(&mut self, error: &PgError) {
        self.report(b'E', "FATAL", error);
    }

    pub(super) fn warning(&mut self, sentence: &str) {
        self.report(b'N', "WARNING", &PgError::new("01000", sentence));
    }

    pub(super) fn notice(&mut self, sentence: &str) {
        self.report(b'N', "NOTICE", &PgError::new("00000", sentence));
    }

    fn report(&mut self, tag: u8, severity: &str, PgError { sqlstate, message, position }: &PgError) {
        let position = position.map(|before| (before + 1).to_string());
        let fields = [(b'S', severity), (b'V', severity), (b'C', sqlstate), (b'M', message)];
        self.message(tag, |out| {
            for (code, text) in fields.into_iter().chain(position.as_deref().map(|text| (b'P', text))) {
                out.push(code);
                put_text(text, out);
            }
            out.push(0);
        });
    }

    pub(super) fn parameter_types(&mut self, types: &[PgType]) {
        self.message(b't', |out| {
            put_count(types.len(), out);
            out.extend(types.iter().flat_map(|of| of.oid().to_be_bytes()));
        });
    }

    pub(super) fn columns(&mut self, columns: &[ResultColumn], formats: &Formats) {
        self.message(b'T', |out| {
            put_count(columns.len(), out);
            for (at, column) in columns.iter().enumerate() {
                let of = PgType::of(&column.of);
                put_text(&column.name, out);
                // It belongs to no table, and its type has no modifier.
                out.extend([0; 6].into_iter().chain(of.oid().to_be_bytes()).chain(of.length().to_be_bytes()));
                out.extend((-1_i32).to_be_bytes().into_iter().chain(u16::from(formats.is_binary(at)).to_be_bytes()));
            }
        });
    }

    /// Appends nothing if PostgreSQL has no form for one of the values.
    pub(super) fn row(
        &mut self,
        row: &[Value],
        columns: &[(ResultColumn, PgType)],
        formats: &Formats,
    ) -> Result<(), PgError> {
        let start = self.0.len();
        let written = self.message(b'D', |out| {
            put_count(columns.len(), out);
            for (at, (value, (ResultColumn { name, of }, pg))) in row.iter().zip(columns).enumerate() {
                let written =
                    if formats.is_binary(at) { pg.write_binary(value, of, out) } else { pg.write_text(value, of, out) };
                written.ok_or_else(|| {
                    PgError::new(BAD_VALUE, format!("a value of {name} has a null byte, or is too large for its type"))
                })?;
            }
            Ok(())
        });
        written.inspect_err(|_| self.0.truncate(start))
    }
}

/// Returns the bytes of the first messages up to the end of at most so many rows, and the number of those rows.
pub(super) fn first_rows(messages: &[u8], rows_max: u64) -> (usize, u64) {
    let mut bytes = 0;
    let mut rows = 0;
    while rows < rows_max
        && let Some([tag, length @ ..]) = messages[bytes..].first_chunk::<5>()
    {
        rows += u64::from(*tag == b'D');
        bytes += 1 + u32::from_be_bytes(*length) as usize;
    }
    (bytes, rows)
}
