//! Joins the fragments into which the stage `$changeStreamSplitLargeEvent` cuts an event.

use crate::document::{ID, fields};
use mongodb::bson::{RawDocument, RawDocumentBuf};
use ottla_connector::{Done, Fault};
use std::borrow::Cow;

const SPLIT: &str = "splitEvent";
/// An event has at most three large fields, and a pipeline may add a few.
const FRAGMENTS_MAX: usize = 16;

/// The fragments of an event before its last one. The source's position stays before them.
#[derive(Default)]
pub(super) struct Fragments(Vec<RawDocumentBuf>);

impl Fragments {
    /// Returns the event that a document completes, with the token of that document. The fragments stay until `clear`.
    pub(super) fn join<'a>(&mut self, document: &'a RawDocument) -> Done<Option<Cow<'a, RawDocument>>> {
        let Ok(split) = document.get_document(SPLIT) else { return Ok(Some(Cow::Borrowed(document))) };
        if split.get_i32("fragment").ok() == split.get_i32("of").ok() {
            let token = fields(document).filter(|(name, _)| name.as_str() == ID);
            let all = self.0.iter().map(|fragment| &**fragment).chain([document]).flat_map(fields);
            return Ok(Some(Cow::Owned(
                token.chain(all.filter(|(name, _)| ![ID, SPLIT].contains(&name.as_str()))).collect(),
            )));
        }
        if self.0.len() == FRAGMENTS_MAX {
            return Err(Fault::Stuck(format!(
                "an event has more than {FRAGMENTS_MAX} fragments. Remove large fields with $project in pipeline"
            )));
        }
        self.0.push(document.to_owned());
        Ok(None)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn clear(&mut self) {
        self.0.clear();
    }
}
