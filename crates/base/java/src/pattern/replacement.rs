//! Java's replacements, in which `$1_a` is group 1 before `_a`, `${name}` is a named group, and a backslash quotes.

use super::translate::{number, take};
use super::{Search, SyntaxError};
use fancy_regex::Captures;

/// A replacement whose groups its pattern has.
#[derive(Clone, Debug)]
pub struct Replacement(Vec<Piece>);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Piece {
    Letter(char),
    Group(usize),
    /// A `$` that names no group, or a backslash at the end.
    Stray(Option<char>),
}

impl Replacement {
    /// Reads a replacement as `Matcher` does.
    ///
    /// # Errors
    /// It names a group that the pattern lacks, or ends with a backslash.
    pub fn new(search: &Search, java: &str) -> Result<Replacement, SyntaxError> {
        let replacement = Replacement::keeping_unknown_numbers(search, java)?;
        if replacement.0.iter().any(|piece| matches!(piece, Piece::Stray(_))) {
            return Err(SyntaxError("Illegal group reference: the regex has no such group".to_owned()));
        }
        Ok(replacement)
    }

    /// Reads a replacement as Kafka's rules for principals do: the number of a missing group stays as it is written.
    ///
    /// # Errors
    /// It has the name of a group that the pattern lacks.
    pub fn keeping_unknown_numbers(search: &Search, java: &str) -> Result<Replacement, SyntaxError> {
        let mut pieces = Vec::new();
        let mut rest = java;
        while let Some(letter) = take(&mut rest) {
            pieces.push(match letter {
                '\\' => take(&mut rest).map_or(Piece::Stray(None), Piece::Letter),
                '$' => group(search, &mut rest)?,
                _ => Piece::Letter(letter),
            });
        }
        Ok(Replacement(pieces))
    }

    pub(super) fn expand(&self, groups: &Captures<'_, str>, out: &mut String) {
        for piece in &self.0 {
            match *piece {
                Piece::Letter(letter) => out.push(letter),
                Piece::Group(number) => out.extend(groups.get(number).map(|group| group.as_str())),
                Piece::Stray(written) => out.extend(written),
            }
        }
    }
}

/// Takes the number or the name behind a `$`.
fn group(search: &Search, rest: &mut &str) -> Result<Piece, SyntaxError> {
    let regex = &search.0.regex;
    let Some((name, after)) = rest.strip_prefix('{').and_then(|named| named.split_once('}')) else {
        return Ok(number(rest, 10, regex.captures_len()).map_or(Piece::Stray(Some('$')), Piece::Group));
    };
    *rest = after;
    let position = regex.capture_names().position(|known| known == Some(name));
    position.map(Piece::Group).ok_or_else(|| SyntaxError(format!("No group with name {{{name}}}")))
}
