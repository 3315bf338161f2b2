//! Debezium's envelopes.

use super::{Input, Refusal};
use crate::columns::{Item, Tape};
use ottla_connector::changes::{ChangeKind, ChangeValue, unavailable_field};

/// What a record does to an upsert table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Action {
    /// Sets the row of its key to a value of the tape.
    Put(usize),
    Delete,
    Truncate,
}

#[derive(Clone, Copy)]
struct TapeValue<'a> {
    tape: &'a Tape,
    at: usize,
}

pub(super) fn is_envelope(tape: &Tape, root: usize) -> bool {
    change_kind(tape, root).is_some()
}

pub(super) fn is_truncate(tape: &Tape, root: usize) -> bool {
    change_kind(tape, root) == Some(ChangeKind::Truncate)
}

/// Returns None for a value that is no envelope.
fn change_kind(tape: &Tape, root: usize) -> Option<ChangeKind> {
    let has = |name| tape.member(root, name).is_some();
    let kind = ChangeKind::of(tape.text(tape.member(root, "op")?)?)?;
    (has("source") && (kind == ChangeKind::Truncate || has("after") || has("before"))).then_some(kind)
}

impl Action {
    /// Returns the action of a value, or of a tombstone.
    pub(crate) fn of(tape: &mut Tape, root: Option<usize>) -> Result<Action, Refusal> {
        let Some(root) = root else { return Ok(Action::Delete) };
        match change_kind(tape, root) {
            None => Ok(Action::Put(root)),
            Some(ChangeKind::Delete) => Ok(Action::Delete),
            Some(ChangeKind::Truncate) => Ok(Action::Truncate),
            Some(ChangeKind::Put) => {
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

impl ChangeValue for TapeValue<'_> {
    fn text(&self) -> Option<&[u8]> {
        self.tape.text(self.at)
    }

    fn integer(self) -> Option<i64> {
        if let Item::Whole(_, whole) | Item::Integer(whole) = self.tape.item(self.at) { Some(whole) } else { None }
    }

    fn parts(self) -> impl Iterator<Item = Self> {
        self.tape.parts(self.at).map(move |at| TapeValue { at, ..self })
    }
}

/// Returns the names of the fields of a record's row that stand for their former values.
pub(crate) fn placeholders(tape: &Tape, row: usize, record: &Input<'_>) -> Vec<Vec<u8>> {
    let headers = || record.headers.iter().flat_map(|headers| headers.iter());
    let is_marked = |at: usize| headers().any(|header| unavailable_field(header.key) == Some(tape.name(at)));
    let fields = tape.parts(row).filter(|at| TapeValue { tape, at: *at }.is_placeholder() || is_marked(*at));
    fields.map(|at| tape.name(at).to_vec()).collect()
}
