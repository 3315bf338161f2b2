//! The rows of CSV as spreadsheets save them: with a title, a line `sep=;`, empty rows, or in Windows' encoding.

use super::arguments::Arguments;
use super::input::{Input, LINE_BYTES_MAX, Lines};
use crate::failure::Failure;
use crate::output;
use crate::survey::printable;
use encoding_rs::WINDOWS_1252;
use ottla_search::sheet::{Row, delimiter_of, is_export, is_same_name};

/// The most lines of a title.
const TITLE_LINES_MAX: u64 = 20;
/// Western languages have fewer accented letters in a row. Other alphabets have whole words of such bytes.
const FOREIGN_RUN: usize = 4;
const NAME_THE_ENCODING: &str = "It is not UTF-8. Name the encoding of the file, as in --encoding windows-1251.";

/// The row with the names of the columns.
pub(super) struct Head {
    pub(super) names: Vec<String>,
    pub(super) delimiter: char,
    /// Whether a space follows each delimiter, as in a file that was typed.
    pub(super) is_spaced: bool,
    /// The line on which it ends, or 0 for the names of --columns.
    pub(super) line: u64,
    /// Whether an option or a known name shows that it is no row of data.
    pub(super) is_certain: bool,
    /// Whether the first column had no name, like the labels of the rows that pandas and R write.
    pub(super) has_index: bool,
    /// Whether the names begin with two quotes, as those that R writes.
    pub(super) is_of_r: bool,
    /// Whether `NA` without quotes stands for an empty cell, as in the files of R.
    pub(super) has_missing_marks: bool,
}

/// One pass over the rows.
pub(super) struct Rows<'i> {
    lines: Lines<'i>,
    /// None while each line is split by the delimiter that it seems to have.
    delimiter: Option<char>,
    /// What stands for an empty cell unless it has quotes.
    missing: Option<&'static str>,
    has_one_column: bool,
    /// The rows so far that have delimiters, but no content.
    pub(super) empty_rows: u64,
}

/// A row that has some content.
pub(super) struct Cells {
    /// The line on which it begins.
    pub(super) line: u64,
    pub(super) cells: Vec<String>,
    delimiter: char,
}

/// Reads a file that is not UTF-8 as Excel saves it in western countries, and says so.
pub(super) fn settle_encoding(input: &mut Input) -> Result<(), Failure> {
    let mut lines = input.lines()?;
    let mut example = None;
    let mut is_doubtful = input.encoding.is_some();
    while lines.advance()? {
        if str::from_utf8(&lines.line).is_ok() {
            is_doubtful |= !lines.line.is_ascii();
        } else {
            is_doubtful |= lines.line.split(u8::is_ascii).any(|run| run.len() >= FOREIGN_RUN);
            example.get_or_insert_with(|| (lines.number, WINDOWS_1252.decode(&lines.line).0.into_owned()));
        }
        if let Some((number, _)) = example.as_ref().filter(|_| is_doubtful) {
            lines.number = *number;
            return Err(lines.failure(NAME_THE_ENCODING));
        }
    }
    drop(lines);
    if let Some((number, text)) = example {
        let word = printable(text.split([',', ';', '\t']).find(|word| !word.is_ascii()).unwrap_or_default());
        output::note(format_args!(
            "{} is read as windows-1252, so line {number} has \"{word:.60}\". --encoding names another one.",
            input.name
        ));
        input.encoding = Some(WINDOWS_1252);
    }
    Ok(())
}

impl Head {
    /// Takes the first row that has an `expected` name, or else the first one that is no title. It must be wider than the
    /// rows above it, so that no row of data is taken for it.
    pub(super) fn find(input: &Input, arguments: &Arguments, expected: &[String]) -> Result<Head, Failure> {
        let mut rows = Rows::behind(input, arguments.names_line.unwrap_or(1).saturating_sub(1), arguments.delimiter)?;
        let mut heads: Vec<Head> = Vec::new();
        let is_expected = |name: &String| {
            expected.iter().any(|known| is_same_name(name, known) || name.starts_with(&format!("{known}.")))
        };
        while let Some(Cells { cells, delimiter, .. }) = rows.next()? {
            if !arguments.columns.is_empty() {
                let names = arguments.columns.iter().map(|name| name.trim().to_owned()).collect();
                let is_spaced = cells.iter().skip(1).all(|cell| cell.starts_with(' '));
                return Ok(Head {
                    names,
                    delimiter,
                    is_spaced,
                    line: 0,
                    is_certain: true,
                    has_index: false,
                    is_of_r: false,
                    has_missing_marks: false,
                });
            }
            let names: Vec<String> = cells.iter().map(|name| name.trim().to_owned()).collect();
            let is_title = names.len() > 1 && names[1..].iter().all(String::is_empty);
            let is_certain = arguments.names_line.is_some() || names.iter().any(is_expected) || is_export(&names);
            let is_spaced = cells.iter().skip(1).all(|name| name.starts_with(' '));
            let is_of_r = names[0].is_empty() && rows.lines.line.starts_with(b"\"\"");
            let head = Head {
                names,
                delimiter,
                is_spaced,
                line: rows.lines.number,
                is_certain,
                has_index: false,
                is_of_r,
                has_missing_marks: is_of_r,
            };
            if (is_certain || expected.is_empty() && !is_title)
                && heads.iter().all(|above| above.width() < head.width())
            {
                if !heads.is_empty() {
                    output::note(format_args!(
                        "Line {} has the names of the columns. The lines above it are left out.",
                        head.line
                    ));
                }
                return Ok(head);
            }
            heads.push(head);
            if rows.lines.number > TITLE_LINES_MAX {
                break;
            }
        }
        heads
            .into_iter()
            .next()
            .ok_or_else(|| Failure::new(format!("{} has no line with the names of columns", input.name)))
    }

    /// Returns whether `NA` stands without quotes, while all names and all other texts have them. R writes that without row names.
    pub(super) fn quotes_all_but_missing(&self, input: &Input) -> Result<bool, Failure> {
        let mut lines = Rows::behind(input, self.line.saturating_sub(1), None)?.lines;
        let (mut is_quoted, mut has_mark) = (false, false);
        while lines.advance()? {
            let line = String::from_utf8_lossy(&lines.line);
            for (at, part) in line.trim_start_matches('\u{feff}').split('"').enumerate() {
                is_quoted ^= at > 0;
                for cell in part.split(self.delimiter).map(str::trim).filter(|cell| !is_quoted && !cell.is_empty()) {
                    let is_value = cell.starts_with(|first: char| first.is_ascii_digit() || first == '-')
                        || ["NA", "TRUE", "FALSE", "Inf", "NaN"].contains(&cell);
                    if !is_value || lines.number == self.line {
                        return Ok(false);
                    }
                    has_mark |= cell == "NA";
                }
            }
        }
        Ok(has_mark && self.line > 0)
    }

    /// Names a first column that has content but no name.
    pub(super) fn name_index(&mut self) {
        let mut name = "index".to_owned();
        while self.names.iter().any(|own| is_same_name(own, &name)) {
            name.insert_str(0, "row_");
        }
        self.names[0] = name;
        self.has_index = true;
    }

    fn width(&self) -> usize {
        self.names.iter().filter(|name| !name.is_empty()).count()
    }

    /// Returns where the names are.
    pub(super) fn place(&self) -> String {
        if self.line == 0 { "--columns".to_owned() } else { format!("line {}", self.line) }
    }
}

impl<'i> Rows<'i> {
    /// Begins behind a line.
    fn behind(input: &'i Input, line: u64, delimiter: Option<char>) -> Result<Rows<'i>, Failure> {
        let mut lines = input.lines()?;
        while lines.number < line && lines.advance()? {}
        Ok(Rows { lines, delimiter, missing: None, has_one_column: false, empty_rows: 0 })
    }

    /// Begins behind the names.
    pub(super) fn below(input: &'i Input, head: &Head) -> Result<Rows<'i>, Failure> {
        let missing = head.has_missing_marks.then_some("NA");
        Ok(Rows {
            missing,
            has_one_column: head.names.len() == 1,
            ..Rows::behind(input, head.line, Some(head.delimiter))?
        })
    }

    /// Returns the next row that is not empty. A wrong quote ends the pass, because the rows behind it are unknown.
    pub(super) fn next(&mut self) -> Result<Option<Cells>, Failure> {
        while self.lines.advance()? {
            let line = self.lines.number;
            let text = self.text()?;
            if let Some(named) = text.trim_matches('"').strip_prefix("sep=").filter(|_| line == 1) {
                self.delimiter = self.delimiter.or(named.chars().next());
                continue;
            }
            let delimiter = self.delimiter.unwrap_or_else(|| delimiter_of(text));
            // pandas writes two quotes for the only value of a row, because an empty line would be no row.
            let is_missing_value = self.has_one_column && text.trim_end() == "\"\""
                || self.missing.is_some_and(|mark| text.contains(mark));
            let cells = self.split(delimiter)?;
            if is_missing_value || cells.iter().any(|cell| !matches!(cell.trim(), "" | "\u{1a}")) {
                return Ok(Some(Cells { line, cells, delimiter }));
            }
            self.empty_rows += u64::from(cells.len() > 1);
        }
        Ok(None)
    }

    fn split(&mut self, delimiter: char) -> Result<Vec<String>, Failure> {
        let first = self.lines.number;
        let mut row = Row::with_missing(self.missing);
        let mut bytes = 0;
        let why = loop {
            bytes += self.lines.line.len() + 1;
            match row.add(self.text()?, delimiter) {
                Ok(true) => return Ok(row.cells),
                Ok(false) if bytes <= LINE_BYTES_MAX && self.lines.advance()? => {}
                Ok(false) => break format!("The quote of cell {} is not closed.", row.cells.len() + 1),
                Err(stray) => break stray.to_string(),
            }
        };
        self.lines.number = first;
        Err(self.lines.failure(&why))
    }

    fn text(&self) -> Result<&str, Failure> {
        let text = str::from_utf8(&self.lines.line).map_err(|_| self.lines.failure(NAME_THE_ENCODING))?;
        Ok(text.trim_start_matches('\u{feff}'))
    }
}
