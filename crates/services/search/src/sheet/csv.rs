//! CSV as RFC 4180 has it, with cells that a spreadsheet neither runs nor converts.

use super::cells::{DIGITS_MAX, is_literal};

/// The byte order mark, without which Excel does not read UTF-8.
pub const START: &str = "\u{feff}";
/// The first columns of records whose fields have columns too.
pub const RECORD_COLUMNS: [&str; 4] = ["partition", "offset", "timestamp", "key"];

/// Returns a line with its end.
pub fn line<T: AsRef<str>>(cells: impl IntoIterator<Item = T>) -> String {
    cells.into_iter().map(|text| cell(text.as_ref())).collect::<Vec<_>>().join(",") + "\r\n"
}

/// An apostrophe marks a cell as text. A text that begins with one gets another, so a program can always remove the first.
pub(super) fn cell(text: &str) -> String {
    if is_plain_integer(text) {
        return text.to_owned();
    }
    quoted(text, needs_mark(text))
}

/// Returns the cell of a field that is a string. It is marked whenever it would be read as anything else.
pub fn text_cell(text: &str) -> String {
    quoted(text, needs_mark(text) || is_literal(text))
}

/// Returns the cell of JSON that is no string. A number that a spreadsheet would round is marked.
pub fn json_cell(json: &str) -> String {
    let is_bare = !json.contains([',', '"', '\r', '\n', ';', '\t']) && !is_fragile_number(json);
    if is_bare { json.trim().to_owned() } else { quoted(json, is_fragile_number(json)) }
}

/// Returns true for long integers, and for numbers that are out of a spreadsheet's range or look as if it had rounded them.
pub(super) fn is_fragile_number(json: &str) -> bool {
    let digits = json.trim_start_matches('-');
    let exponent = digits.split_once(['e', 'E']).map(|(_, exponent)| exponent.parse::<i16>());
    digits.starts_with(|letter: char| letter.is_ascii_digit())
        && (digits.bytes().take_while(u8::is_ascii_digit).count() > DIGITS_MAX
            || digits.contains("E+")
            || exponent.is_some_and(|exponent| !matches!(exponent, Ok(-300..=300))))
}

fn needs_mark(text: &str) -> bool {
    text.starts_with(['\'', '\t', '\r', '\n']) || is_formula(text) || is_converted(text)
}

fn quoted(text: &str, is_marked: bool) -> String {
    format!("\"{}{}\"", if is_marked { "'" } else { "" }, text.replace('"', "\"\""))
}

/// Removes the apostrophe with which [`line`] has marked a cell as text.
pub fn unmark(cell: &mut String) {
    if cell.starts_with('\'') {
        cell.remove(0);
    }
}

fn is_plain_integer(text: &str) -> bool {
    text.len() <= DIGITS_MAX && text.parse::<i64>().is_ok_and(|number| number.to_string() == text)
}

fn is_formula(text: &str) -> bool {
    text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠'])
}

/// Returns true for what a spreadsheet would read as a number, a date or a truth value, and then write in its own way.
fn is_converted(text: &str) -> bool {
    let is_numeric = text.chars().all(|letter| letter.is_ascii_digit() || " .,:/+-eE%$€£()".contains(letter));
    is_numeric && text.contains(|letter: char| letter.is_ascii_digit())
        || ["true", "false"].iter().any(|word| text.trim().eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use super::{cell, line};

    #[test]
    fn formulas_and_numbers_that_would_change_are_marked_as_text() {
        let texts = [
            "=1+1",
            " @SUM(A1)",
            "+49 30",
            "-2+3",
            "\t=A1",
            "'a",
            "007",
            "1.10",
            "1e400",
            "9007199254740993",
            "3/4",
            "true",
        ];
        texts.iter().for_each(|text| assert_eq!(cell(text), format!("\"'{text}\"")));
    }

    #[test]
    fn other_cells_are_only_quoted() {
        assert_eq!(
            line(["42", "-1", "", "a,\"b\"\n=c", "4bf92f35"]),
            "42,-1,\"\",\"a,\"\"b\"\"\n=c\",\"4bf92f35\"\r\n"
        );
    }
}
