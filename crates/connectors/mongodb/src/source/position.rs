//! The place of a source, and its form in the offsets topic, which the original can read.

use crate::document::Checked;
use crate::json::{self, Style};
use mongodb::bson::{RawBson, RawDocumentBuf};
use ottla_connector::{Done, Fault};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Default)]
pub(crate) struct Cursor {
    /// The resume token as JSON. During a copy by the original, it is the id of a document.
    #[serde(rename = "_id", skip_serializing_if = "Option::is_none")]
    token: Option<String>,
    /// It is there during a copy. The original then copies anew.
    #[serde(skip_serializing_if = "Option::is_none")]
    copy: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    copy_namespace: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    copy_id: Option<String>,
}

pub(super) struct Position {
    /// The changes behind it are still to be read. None until the server has sent one.
    pub(super) token: Option<RawDocumentBuf>,
    /// None if no copy is under way.
    pub(super) copy: Option<Copied>,
}

/// The collections before `namespace` are copied, and in that one the documents up to `id`.
#[derive(Default)]
pub(super) struct Copied {
    pub(super) namespace: String,
    pub(super) id: Option<RawBson>,
}

impl Position {
    pub(super) fn read(cursor: &Cursor, copies: bool) -> Done<Position> {
        let invalid =
            |why| Fault::Stuck(format!("the offset is invalid: {why}. Alter or delete the connector's offsets"));
        let token = cursor.token.as_deref().filter(|_| cursor.copy.is_none() || cursor.copy_namespace.is_some());
        let token = token.map(json::document).transpose().map_err(invalid)?;
        let id = cursor.copy_id.as_deref().map(json::value).transpose().map_err(invalid)?;
        let copy = match (&token, &cursor.copy_namespace) {
            (None, _) => Some(Copied::default()),
            (Some(_), namespace) => namespace.clone().map(|namespace| Copied { namespace, id }),
        };
        Ok(Position { token, copy: copy.filter(|_| copies) })
    }

    pub(super) fn cursor(&self) -> Checked<Cursor> {
        let id = self.copy.as_ref().and_then(|copy| copy.id.as_ref());
        Ok(Cursor {
            token: self.token.as_ref().map(|token| Style::Relaxed.document(token)).transpose()?,
            copy: self.copy.as_ref().map(|_| "true".to_owned()),
            copy_namespace: self.copy.as_ref().map(|copy| copy.namespace.clone()),
            copy_id: id.map(|id| Style::Canonical.value(id.as_raw_bson_ref())).transpose()?,
        })
    }
}
