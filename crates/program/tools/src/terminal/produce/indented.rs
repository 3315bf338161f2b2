//! JSON whose values span several lines, as editors and jq write it.

use super::input::{LINE_BYTES_MAX, Lines};
use crate::failure::Failure;
use ottla_schema::value::checked_json;

/// Joins the lines of the value that begins in the current one, and drops the white space between its tokens.
pub(super) fn join(lines: &mut Lines<'_>) -> Result<(), Failure> {
    let first = lines.number;
    let (mut whole, mut joined) = (Vec::new(), Vec::new());
    let (mut depth, mut is_in_string, mut is_escaped) = (0_i64, false, false);
    loop {
        for &byte in &lines.line {
            match byte {
                _ if is_escaped => is_escaped = false,
                b'"' => is_in_string = !is_in_string,
                _ if is_in_string => is_escaped = byte == b'\\',
                b'{' | b'[' => depth += 1,
                b'}' | b']' => depth -= 1,
                b' ' | b'\t' => continue,
                _ => {}
            }
            joined.push(byte);
        }
        whole.extend_from_slice(&lines.line);
        whole.push(b'\n');
        if depth <= 0 || is_in_string || whole.len() > LINE_BYTES_MAX || !lines.advance()? {
            break;
        }
    }
    if let Err(why) = checked_json(&whole) {
        lines.number = first;
        return Err(lines.failure(&format!("The value that begins here is not JSON: {why} of that value.")));
    }
    lines.line = joined;
    Ok(())
}
