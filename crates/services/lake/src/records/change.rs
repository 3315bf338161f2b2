//! Debezium's envelopes.

use super::Refusal;
use crate::columns::{Item, Tape};

/// What stands for a large value that an update has not changed.
const PLACEHOLDER: &[u8] = b"__debezium_unavailable_value";
/// The same in Base64, as a JSON object for `hstore`, and as a UUID in text and in bytes.
const OTHER_PLACEHOLDERS: [&[u8]; 4] = [
    b"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==",
    br#"{"__debezium_unavailable_value":"__debezium_unavailable_value"}"#,
    b"b68a35a7-17ad-35b3-af2a-ae46edb4545a",
    b"\xb6\x8a\x35\xa7\x17\xad\x35\xb3\xaf\x2a\xae\x46\xed\xb4\x54\x5a",
];

/// What a record does to an upsert table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Action {
    /// Sets the row of its key to a value of the tape.
    Put(usize),
    Delete,
    Truncate,
}

pub(super) fn is_envelope(tape: &Tape, root: usize) -> bool {
    let has = |name| tape.member(root, name).is_some();
    operation(tape, root).is_some_and(|letter| has("source") && (letter == b't' || has("after") || has("before")))
}

pub(super) fn is_truncate(tape: &Tape, root: usize) -> bool {
    operation(tape, root) == Some(b't') && is_envelope(tape, root)
}

fn operation(tape: &Tape, root: usize) -> Option<u8> {
    match tape.text(tape.member(root, "op")?)? {
        [letter @ (b'c' | b'r' | b'u' | b'd' | b't')] => Some(*letter),
        _ => None,
    }
}

impl Action {
    /// Returns the action of a value, or of a tombstone.
    pub(crate) fn of(tape: &mut Tape, root: Option<usize>) -> Result<Action, Refusal> {
        let Some(root) = root else { return Ok(Action::Delete) };
        match operation(tape, root).filter(|_| is_envelope(tape, root)) {
            None => Ok(Action::Put(root)),
            Some(b'd') => Ok(Action::Delete),
            Some(b't') => Ok(Action::Truncate),
            Some(_) => {
                let after = tape.member(root, "after");
                // The connector for MongoDB sends the document as JSON text.
                let text = after.and_then(|after| tape.text(after)).map(<[u8]>::to_vec);
                let row = text.map_or(after, |text| tape.add_json(&text).ok());
                let row = row.filter(|row| matches!(tape.item(*row), Item::Struct)).map(Action::Put);
                row.ok_or_else(|| Refusal::Bad("the change has no row in its field after".to_owned()))
            }
        }
    }
}

/// Returns the names of the fields of a row that stand for their former values.
pub(crate) fn placeholders(tape: &Tape, row: usize) -> impl Iterator<Item = &[u8]> {
    let is_text = |at| tape.text(at).is_some_and(|text| text == PLACEHOLDER || OTHER_PLACEHOLDERS.contains(&text));
    let number = |at| match tape.item(at) {
        Item::Whole(_, whole) | Item::Integer(whole) => Some(whole),
        _ => None,
    };
    let is_placeholder = move |at: &usize| match tape.item(*at) {
        Item::List | Item::Map | Item::Struct => {
            let has_only_texts = tape.parts(*at).next().is_some() && tape.parts(*at).all(is_text);
            has_only_texts || tape.parts(*at).map(number).eq(PLACEHOLDER.iter().map(|byte| Some(i64::from(*byte))))
        }
        _ => is_text(*at),
    };
    tape.parts(row).filter(is_placeholder).map(|at| tape.name(at))
}
