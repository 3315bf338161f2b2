//! Why an exported record cannot be written again.

use crate::error::InputError;
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_client::data::Part;

/// Why a line or a row is no record.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "each variant has its text")]
pub enum LineError {
    #[error(transparent)]
    Input(#[from] InputError),
    #[error("A record is an object with the member value.")]
    NoRecord,
    #[error("A record has no member {0:?}. Its fields belong into value.")]
    UnknownMember(String),
    #[error("{name} is wrong: {why}.")]
    Member { name: String, why: String },
    #[error("The {0} was decoded from a format that cannot be written. Leave it unchanged, or remove {0}_format.")]
    Unwritable(Part),
    #[error("The {0} has a part that the console has masked. Export the record with ottla consume.")]
    Masked(Part),
    #[error(
        "A program has rounded its long numbers, as jq does before 1.7. Delete the member precision to accept that."
    )]
    Rounded,
    #[error(
        "The stored {0} has parts that its JSON does not show. Leave it unchanged, or delete {0}_base64 to lose them."
    )]
    HiddenParts(Part),
    #[error("The header __{0}_schema_id would name another schema than the new {0}. Remove that header.")]
    IdHeader(Part),
    #[error("CSV does not have the {0} as it is stored. Copy the record with the JSON lines of ottla consume.")]
    Altered(Part),
    #[error("{0} differs from that field in the column value, which has the whole value. Change both, or empty one.")]
    TwoValues(String),
    #[error("Its value may be empty or null, which deletes a key. Remove the row, or copy with JSON lines.")]
    NoValue,
    #[error("The download lacks records: {0}")]
    Remark(String),
}

pub(super) fn base64(name: &str, text: &str) -> Result<Vec<u8>, LineError> {
    BASE64_STANDARD.decode(text).map_err(|_| wrong(name, &"it is not Base64"))
}

pub(crate) fn wrong(name: &str, why: &dyn ToString) -> LineError {
    LineError::Member { name: name.to_owned(), why: why.to_string() }
}
