//! JSON that has no line for each value: indented objects, as editors and jq write them, and the items of one list.

use super::input::{LINE_BYTES_MAX, Lines};
use crate::failure::Failure;
use ottla_schema::value::checked_json;
use ottla_search::display::json_tokens;

const AS_LINES: &str = "For plain text, add --format lines.";

/// Follows the brackets and the strings of JSON.
#[derive(Default)]
struct BracketDepth {
    depth: i64,
    is_in_string: bool,
    is_escaped: bool,
}

/// Reads the items of the list that begins in the current line.
pub(super) struct ListItems {
    brackets: BracketDepth,
    /// The next byte in the current line.
    at: usize,
    /// The number of the last item, from 1.
    pub(super) number: u64,
}

/// Joins the lines of the value that begins in the current one, and drops the white space between its tokens.
pub(super) fn join_indented(lines: &mut Lines<'_>) -> Result<(), Failure> {
    let first = lines.number;
    let mut whole = Vec::new();
    let mut brackets = BracketDepth::default();
    loop {
        lines.line.iter().for_each(|byte| brackets.pass(*byte));
        whole.extend_from_slice(&lines.line);
        whole.push(b'\n');
        if brackets.depth <= 0 || brackets.is_in_string || whole.len() > LINE_BYTES_MAX || !lines.advance()? {
            break;
        }
    }
    lines.line = compact(&whole).map_err(|why| {
        lines.number = first;
        lines.failure(&format!("The value that begins here is not JSON: {why} of that value. {AS_LINES}"))
    })?;
    Ok(())
}

impl ListItems {
    /// The current line has only white space before its bracket.
    pub(super) fn begin(lines: &Lines<'_>) -> ListItems {
        let at = lines.line.len() - lines.line.trim_ascii_start().len() + 1;
        ListItems { brackets: BracketDepth { depth: 1, ..BracketDepth::default() }, at, number: 0 }
    }

    /// Returns the next item without white space between its tokens, or None at the end of the input.
    pub(super) fn next(&mut self, lines: &mut Lines<'_>) -> Result<Option<Vec<u8>>, Failure> {
        if self.brackets.depth == 0 {
            return self.finish(lines).map(|()| None);
        }
        let item = self.take_item(lines)?;
        if self.number == 0 && self.brackets.depth == 0 && item.trim_ascii().is_empty() {
            return self.next(lines);
        }
        self.number += 1;
        let number = self.number;
        let wrong =
            |why| lines.failure(&format!("Item {number} of the list is not JSON: {why} of that item. {AS_LINES}"));
        compact(&item).map(Some).map_err(wrong)
    }

    /// Returns the bytes before the next comma or bracket of the list itself.
    fn take_item(&mut self, lines: &mut Lines<'_>) -> Result<Vec<u8>, Failure> {
        let mut item = Vec::new();
        while item.len() <= LINE_BYTES_MAX {
            let Some(&byte) = lines.line.get(self.at) else {
                if !lines.advance()? {
                    return Err(lines.failure(&format!("The input ends inside of its list. {AS_LINES}")));
                }
                self.at = 0;
                item.push(b'\n');
                continue;
            };
            self.at += 1;
            let is_outside = self.brackets.depth == 1 && !self.brackets.is_in_string;
            if !(is_outside && byte == b'}') {
                self.brackets.pass(byte);
            }
            if is_outside && matches!(byte, b',' | b']') {
                return Ok(item);
            }
            item.push(byte);
        }
        Err(lines.failure(&format!("An item of the list has more than {} MiB.", LINE_BYTES_MAX >> 20)))
    }

    fn finish(&mut self, lines: &mut Lines<'_>) -> Result<(), Failure> {
        while lines.line[std::mem::take(&mut self.at)..].trim_ascii().is_empty() {
            if !lines.advance()? {
                return Ok(());
            }
        }
        Err(lines.failure("The input goes on behind its list. If each line is a list, add --format json."))
    }
}

impl BracketDepth {
    fn pass(&mut self, byte: u8) {
        match byte {
            _ if self.is_escaped => self.is_escaped = false,
            b'"' => self.is_in_string = !self.is_in_string,
            _ if self.is_in_string => self.is_escaped = byte == b'\\',
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => self.depth -= 1,
            _ => {}
        }
    }
}

fn compact(json: &[u8]) -> Result<Vec<u8>, String> {
    let text = checked_json(json.trim_ascii_start())?;
    Ok(json_tokens(text).flat_map(|at| text[at].bytes()).collect())
}
