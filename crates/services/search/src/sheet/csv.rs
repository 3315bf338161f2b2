//! CSV as RFC 4180 has it, with cells that a spreadsheet neither runs nor converts.

/// The byte order mark, without which Excel does not read UTF-8.
pub const START: &str = "\u{feff}";
/// A spreadsheet rounds an integer with more digits.
const DIGITS_MAX: usize = 15;

/// Returns a line with its end.
pub fn line<T: AsRef<str>>(cells: impl IntoIterator<Item = T>) -> String {
    cells.into_iter().map(|text| cell(text.as_ref())).collect::<Vec<_>>().join(",") + "\r\n"
}

/// An apostrophe marks a cell as text. A text that begins with one gets another, so a program can always remove the first.
fn cell(text: &str) -> String {
    if is_plain_integer(text) {
        return text.to_owned();
    }
    let is_marked = text.starts_with(['\'', '\t', '\r', '\n']) || is_formula(text) || is_converted(text);
    format!("\"{}{}\"", if is_marked { "'" } else { "" }, text.replace('"', "\"\""))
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
