//! Records as the rows of a table, with a column for each field of their values.

use ottla_search::display::{Body, Hit, with_codes};
use ottla_search::sheet::{Columns, csv};
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// Values whose names are data, such as maps, could need any number of columns.
const COLUMNS_MAX: usize = 1000;
/// The widest cell of a table, and the same for a whole value.
const CELL_WIDTH_MAX: usize = 40;
const VALUE_WIDTH_MAX: usize = 100;

/// The columns that some records need: those of every record, the fields, and perhaps `value` and `headers`.
#[derive(Default)]
pub(super) struct Sheet {
    fields: Columns,
    /// Whether there is a column for values that have no fields, or a field without a column.
    has_whole_values: bool,
    /// The widest cell of each column before `value`.
    widths: Vec<usize>,
    value_width: usize,
    has_headers: bool,
}

impl Sheet {
    /// Records that are not seen beforehand need the column for whole values.
    pub(super) fn new(has_whole_values: bool) -> Sheet {
        Sheet { has_whole_values, ..Sheet::default() }
    }

    /// Makes room for a record.
    pub(super) fn see(&mut self, hit: &Hit) {
        self.fields.add(&hit.value.body.fields(), COLUMNS_MAX);
        let (cells, whole) = self.split(hit);
        self.has_whole_values |= whole.is_some();
        self.has_headers |= !hit.headers.is_empty();
        self.value_width = self.value_width.max(whole.map_or(0, |text| cut(&text, VALUE_WIDTH_MAX).width()));
        self.widths.resize(cells.len(), 0);
        for (width, cell) in self.widths.iter_mut().zip(cells) {
            *width = cut(&cell, CELL_WIDTH_MAX).width().max(*width);
        }
    }

    /// Returns the cells of a record, or None if no column can hold its value.
    pub(super) fn cells(&self, hit: &Hit) -> Option<Vec<String>> {
        let (mut cells, whole) = self.split(hit);
        if self.has_whole_values {
            cells.push(whole.unwrap_or_default());
        } else if whole.is_some() {
            return None;
        }
        cells.push(if hit.headers.is_empty() { String::new() } else { hit.headers_json() });
        Some(cells)
    }

    /// Returns the cells before `value`, and the whole value if those do not hold all of it.
    fn split(&self, hit: &Hit) -> (Vec<String>, Option<String>) {
        let text = |body: &Body| body.text().unwrap_or_default().into_owned();
        let mut cells = vec![hit.partition.to_string(), hit.offset.to_string(), hit.time_text(), text(&hit.key.body)];
        cells.resize(csv::RECORD_COLUMNS.len() + self.fields.names().len(), String::new());
        let fields = hit.value.body.fields();
        // An object with only empty fields must not look like a missing value.
        let mut is_held = fields.iter().any(|field| field.body.placeholder().is_none());
        for field in fields {
            match self.fields.position(&field.name) {
                Some(at) => cells[csv::RECORD_COLUMNS.len() + at] = text(&field.body),
                None => is_held = false,
            }
        }
        (cells, hit.value.body.text().filter(|_| !is_held).map(String::from))
    }

    fn names(&self) -> Vec<String> {
        let mut names: Vec<String> = csv::RECORD_COLUMNS.map(str::to_owned).into();
        names.extend(self.fields.names().iter().cloned());
        names.extend(self.has_whole_values.then(|| "value".to_owned()));
        names.push("headers".to_owned());
        names
    }

    /// Returns the line of names, for which it widens the columns.
    pub(super) fn table_head(&mut self) -> String {
        let mut names = self.names();
        names.pop_if(|_| !self.has_headers);
        for (width, name) in self.widths.iter_mut().chain([&mut self.value_width]).zip(&names) {
            *width = cut(name, CELL_WIDTH_MAX).width().max(*width);
        }
        self.table_line(&names)
    }

    pub(super) fn table_line(&self, cells: &[String]) -> String {
        let padded = cells.iter().enumerate().map(|(at, cell)| {
            let cell = cut(cell, if at < self.widths.len() { CELL_WIDTH_MAX } else { VALUE_WIDTH_MAX });
            let gap = self.widths.get(at).unwrap_or(&self.value_width).saturating_sub(cell.width());
            cell + &" ".repeat(gap + 2)
        });
        padded.collect::<String>().trim_end().to_owned() + "\n"
    }
}

/// Returns the start of a text as one line without hidden characters.
fn cut(text: &str, width_max: usize) -> String {
    let start = &text[..text.floor_char_boundary(size_of::<char>() * width_max)];
    let shown = with_codes(&start.replace(['\n', '\r', '\t'], " "));
    if start.len() == text.len() && shown.width() <= width_max {
        return shown;
    }
    let mut width = 0;
    let fits = |letter: &char| {
        width += letter.width().unwrap_or(0);
        width < width_max
    };
    shown.chars().take_while(fits).chain(['…']).collect()
}
