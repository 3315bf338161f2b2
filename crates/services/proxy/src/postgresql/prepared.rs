//! Prepared statements, and the portals that bind values to them.

use super::replies::{BAD_VALUE, PgError, UNSUPPORTED};
use super::requests::{Binding, Formats};
use super::running::PgPiece;
use super::state::REPORTED;
use ottla_sql::{PgCommand, PgParameter, PgScriptPart, PgType, ResultColumn, SqlType, split_postgres};
use std::sync::Arc;
use tokio::sync::mpsc;

/// The memory of a statement beside its text and its types.
const OVERHEAD_BYTES: usize = 512;
/// A parameter with one of these types has the type that its statement shows.
const OPEN_OIDS: [u32; 2] = [0, 705];

#[derive(Clone)]
pub(super) struct PreparedStatement {
    pub(super) script: Arc<str>,
    /// None for an empty script.
    pub(super) part: Option<PgScriptPart>,
    /// Of its parameters, as far as they are known.
    pub(super) types: Vec<Option<PgType>>,
    /// The types of the columns that the client has got.
    pub(super) described: Option<Vec<PgType>>,
}

pub(super) struct Portal {
    pub(super) statement: PreparedStatement,
    pub(super) parameters: Vec<PgParameter>,
    pub(super) formats: Formats,
    /// None until it runs.
    pub(super) pieces: Option<mpsc::Receiver<PgPiece>>,
    /// Its columns, and what the client has not got yet.
    pub(super) rest: PgPiece,
}

pub(super) fn types_of(columns: &[ResultColumn]) -> Vec<PgType> {
    columns.iter().map(|column| PgType::of(&column.of)).collect()
}

impl PreparedStatement {
    pub(super) fn new(text: &str, oids: &[u32]) -> Result<PreparedStatement, PgError> {
        let mut parts = split_postgres(text).map_err(|error| PgError::of_sql(&error, text, 0))?;
        if parts.len() > 1 {
            return Err(PgError::new("42601", "cannot insert multiple commands into a prepared statement"));
        }
        let part = parts.pop();
        let mut types = Vec::new();
        for at in
            0..part.as_ref().filter(|part| part.command.is_none()).map_or(0, |part| part.parameters.max(oids.len()))
        {
            let unknown = |oid| {
                PgError::new(UNSUPPORTED, format!("the type {oid} of the parameter ${} is not supported", at + 1))
            };
            let given = oids
                .get(at)
                .filter(|oid| !OPEN_OIDS.contains(oid))
                .map(|oid| PgType::of_oid(*oid).ok_or_else(|| unknown(oid)));
            let counts_rows = part.iter().any(|part| part.row_counts.contains(&(at + 1)));
            types.push(given.transpose()?.or(counts_rows.then(|| PgType::of(&SqlType::BigInt))));
        }
        Ok(PreparedStatement { script: text.into(), part, types, described: None })
    }

    pub(super) fn bytes(&self) -> usize {
        let types = self.types.len() + self.described.as_ref().map_or(0, Vec::len);
        OVERHEAD_BYTES + self.script.len() + types * size_of::<PgType>()
    }

    pub(super) fn command(&self) -> Option<&PgCommand> {
        self.part.as_ref()?.command.as_ref()
    }

    /// Returns the columns of a statement that needs no session.
    pub(super) fn own_columns(&self) -> Option<Vec<ResultColumn>> {
        let Some(PgCommand::Show(name)) = self.command() else { return None };
        let name = REPORTED.into_iter().find(|own| own.eq_ignore_ascii_case(name)).unwrap_or(name);
        Some(vec![ResultColumn { name: name.to_owned(), of: SqlType::String }])
    }

    /// Reads the values of a binding. All parameters must have their types.
    pub(super) fn parameters(
        &self,
        Binding { parameters, parameter_formats: formats, .. }: &Binding<'_>,
    ) -> Result<Vec<PgParameter>, PgError> {
        if parameters.len() != self.types.len() {
            return Err(PgError::protocol(format!(
                "the statement has {} parameters, and not {}",
                self.types.len(),
                parameters.len()
            )));
        }
        formats.check(parameters.len())?;
        let mut all = Vec::new();
        for (at, (bytes, of)) in parameters.iter().zip(self.types.iter().flatten()).enumerate() {
            let read = |bytes: &[u8]| {
                if formats.is_binary(at) { of.read_binary(bytes) } else { String::from_utf8(bytes.into()).ok() }
            };
            let wrong = || PgError::new(BAD_VALUE, format!("the parameter ${} is no value of its type", at + 1));
            all.push(PgParameter::of(*of, bytes.map(|bytes| read(bytes).ok_or_else(wrong)).transpose()?));
        }
        Ok(all)
    }
}

impl Portal {
    pub(super) fn new(statement: PreparedStatement, parameters: Vec<PgParameter>, formats: Formats) -> Portal {
        Portal { statement, parameters, formats, pieces: None, rest: PgPiece::default() }
    }
}
