//! Splits lines of CSV into cells. Lenient parsers join rows at a stray quote without an error, so this one is strict.

/// The cells of a row, which may span several lines.
#[derive(Debug, Default)]
pub struct Row {
    /// The cells that are complete.
    pub cells: Vec<String>,
    /// The cell whose quotes were open at the end of the last line.
    open: Option<String>,
    /// What stands for an empty cell unless it has quotes.
    missing: Option<&'static str>,
}

/// Text follows the closing quote of the cell with this number, from 1.
#[derive(Debug, PartialEq, thiserror::Error)]
#[error("Cell {0} has text after its closing quote. A quote inside of quotes is written twice.")]
pub struct StrayQuote(usize);

impl Row {
    /// Returns a row in which `missing` is an empty cell unless it has quotes, as `NA` is in the files of R.
    pub fn with_missing(missing: Option<&'static str>) -> Row {
        Row { missing, ..Row::default() }
    }

    /// Adds a line without its end, and returns whether the row is complete.
    pub fn add(&mut self, line: &str, delimiter: char) -> Result<bool, StrayQuote> {
        let mut rest = line;
        loop {
            if let Some(quoted) = rest.trim_start_matches(' ').strip_prefix('"').filter(|_| self.open.is_none()) {
                self.open = Some(String::new());
                rest = quoted;
            }
            if let Some(cell) = &mut self.open {
                let Some(behind) = read_quoted(rest, cell) else { return Ok(false) };
                rest = behind.trim_start_matches(' ');
                self.cells.extend(self.open.take());
            } else {
                let (cell, behind) = rest.split_at(rest.find(delimiter).unwrap_or(rest.len()));
                self.cells.push(if self.missing == Some(cell) { String::new() } else { cell.to_owned() });
                rest = behind;
            }
            if rest.is_empty() {
                return Ok(true);
            }
            rest = rest.strip_prefix(delimiter).ok_or(StrayQuote(self.cells.len()))?;
        }
    }
}

/// Returns what follows the closing quote, or None if the cell continues in the next line.
fn read_quoted<'t>(mut text: &'t str, cell: &mut String) -> Option<&'t str> {
    while let Some((content, behind)) = text.split_once('"') {
        cell.push_str(content);
        let Some(more) = behind.strip_prefix('"') else { return Some(behind) };
        cell.push('"');
        text = more;
    }
    cell.extend([text, "\n"]);
    None
}

/// Returns the delimiter that a line of names has most often outside of quotes, or else a comma.
pub fn delimiter_of(line: &str) -> char {
    let count =
        |delimiter: &char| line.split('"').step_by(2).map(|part| part.matches(*delimiter).count()).sum::<usize>();
    ['|', ',', ';', '\t'].into_iter().filter(|delimiter| count(delimiter) > 0).max_by_key(count).unwrap_or(',')
}
