//! A statement for the server. No value from a record becomes an operator of its filter.

use crate::document::{self, Checked, bad, fields};
use mongodb::bson::raw::cstr;
use mongodb::bson::{RawBsonRef, RawDocument, RawDocumentBuf, rawdoc};

/// The server's limit for a document, and some room for its filter. A command may have 16 KiB more than a document.
const BYTES_MAX: usize = (16 << 20) + (8 << 10);

/// The command that takes a statement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Verb {
    Insert,
    Update,
    Delete,
}

pub(crate) struct Write {
    pub(crate) verb: Verb,
    pub(crate) statement: RawDocumentBuf,
}

pub(super) struct Draft {
    /// The fields that the document must have, with their values. An insert has none.
    pub(super) filter: RawDocumentBuf,
    pub(super) action: Action,
    /// Whether a missing document is inserted.
    pub(super) upserts: bool,
}

pub(super) enum Action {
    Insert(RawDocumentBuf),
    Replace(RawDocumentBuf),
    /// With operators such as `$set`.
    Update(RawDocumentBuf),
    Delete,
}

pub(super) fn by_id(id: RawBsonRef<'_>) -> RawDocumentBuf {
    let mut filter = document::with_capacity(64);
    filter.append(cstr!("_id"), id);
    filter
}

impl Draft {
    pub(super) fn upsert(filter: RawDocumentBuf, action: Action) -> Draft {
        Draft { filter, action, upserts: true }
    }

    pub(super) fn plain(filter: RawDocumentBuf, action: Action) -> Draft {
        Draft { filter, action, upserts: false }
    }

    pub(super) fn finish(self) -> Checked<Write> {
        let write = match self.action {
            Action::Insert(document) => Write { verb: Verb::Insert, statement: document },
            Action::Replace(document) => {
                // The server would take such a document for an update.
                let is_operator = |name: &str| name.starts_with('$') && !matches!(name, "$ref" | "$id" | "$db");
                if let Some((name, _)) = fields(&document).find(|(name, _)| is_operator(name.as_str())) {
                    return Err(bad(format_args!("the field {name} of a replacement must not begin with $")));
                }
                update(&query(self.filter)?, &document, self.upserts)
            }
            Action::Update(operators) => {
                if !fields(&operators).next().is_some_and(|(name, _)| name.as_str().starts_with('$')) {
                    return Err(bad("an update must consist of operators"));
                }
                update(&query(self.filter)?, &operators, self.upserts)
            }
            Action::Delete => Write { verb: Verb::Delete, statement: rawdoc! { "q": query(self.filter)?, "limit": 1 } },
        };
        match write.statement.as_bytes().len() {
            ..=BYTES_MAX => Ok(write),
            size => Err(bad(format_args!("the write has {size} bytes, but a document may have only 16 MiB"))),
        }
    }
}

fn update(query: &RawDocument, change: &RawDocument, upserts: bool) -> Write {
    let mut statement = document::with_capacity(query.as_bytes().len() + change.as_bytes().len() + 32);
    statement.append(cstr!("q"), query);
    statement.append(cstr!("u"), change);
    statement.append(cstr!("upsert"), upserts);
    Write { verb: Verb::Update, statement }
}

/// Returns a query that compares each field for equality.
fn query(filter: RawDocumentBuf) -> Checked<RawDocumentBuf> {
    if filter.is_empty() {
        return Err(bad("the record has none of the fields that identify its document"));
    }
    if let Some((name, _)) = fields(&filter).find(|(name, _)| name.as_str().starts_with('$')) {
        return Err(bad(format_args!("the field {name} cannot identify a document, because it begins with $")));
    }
    let needs_guard = |value| matches!(value, RawBsonRef::Document(_) | RawBsonRef::RegularExpression(_));
    if !fields(&filter).any(|(_, value)| needs_guard(value)) {
        return Ok(filter);
    }
    let mut query = document::with_capacity(filter.as_bytes().len() * 2);
    for (name, value) in fields(&filter) {
        query.append(name, RawDocumentBuf::from_iter([(cstr!("$eq"), value)]));
    }
    Ok(query)
}
