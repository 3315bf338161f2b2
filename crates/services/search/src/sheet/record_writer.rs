//! Records as CSV, for the terminal and the console. The last columns say what the cells do not, so a copy keeps its types.

use super::csv::{self, RECORD_COLUMNS};
use super::fields::{Columns, Field};
use super::layout::DEPTH_MAX;
use crate::display::{Body, Hit, MASKED, Shown};
use crate::value::record_type::{CellType, RecordType};

/// Values whose names are data, such as maps, could need any number of columns.
const COLUMNS_MAX: usize = 1000;
/// The columns behind the value.
pub(super) const LAST_COLUMNS: [&str; 5] = ["headers", "key_format", "value_format", "key_type", "value_type"];

/// The columns of one file.
#[derive(Default)]
pub struct RecordWriter {
    fields: Columns,
    /// Whether there is a column for the values that the columns of the fields do not hold.
    pub has_whole_values: bool,
    /// The name of a further column, such as `topic`.
    pub extra: Option<&'static str>,
}

impl RecordWriter {
    /// Returns a file whose columns are known before its records.
    pub fn with_fields<'n>(names: impl Iterator<Item = &'n str>) -> RecordWriter {
        let mut fields = Columns::default();
        fields.add(&Vec::from_iter(names.map(|name| Field { name: name.to_owned(), body: Body::Null })), COLUMNS_MAX);
        RecordWriter { fields, has_whole_values: true, extra: None }
    }

    /// Makes room for a record.
    pub fn see(&mut self, hit: &Hit) {
        let fields = hit.value.body.fields();
        self.fields.add(&fields, COLUMNS_MAX);
        self.has_whole_values |= self.needs_whole(&hit.value.body, &fields);
    }

    /// Returns the start of the file.
    pub fn head(&self) -> String {
        csv::START.to_owned() + &csv::line(self.names())
    }

    /// Returns a row that has only its further column.
    pub fn extra_row(&self, text: &str) -> String {
        csv::line(std::iter::repeat_n("", self.names().len() - 1).chain([text]))
    }

    /// Returns the row of a record, or None if no column can hold its value.
    pub fn row(&self, hit: &Hit, extra: &str) -> Option<String> {
        let [mut key_type, mut value_type] =
            [&hit.key, &hit.value].map(|it| it.record_type.as_deref().cloned().unwrap_or_default());
        let mut cells =
            [hit.partition.to_string(), hit.offset.to_string(), hit.time_text()].map(|it| csv::cell(&it)).to_vec();
        cells.push(whole_cell("key", &hit.key, &mut key_type));
        cells.resize(RECORD_COLUMNS.len() + self.fields.names().len(), String::new());
        let fields = hit.value.body.fields();
        for field in &fields {
            let Some(at) = self.fields.position(&field.name) else { continue };
            cells[RECORD_COLUMNS.len() + at] = field_cell(field, &mut value_type);
        }
        match self.needs_whole(&hit.value.body, &fields) {
            true if !self.has_whole_values => return None,
            true => cells.push(whole_cell("value", &hit.value, &mut value_type)),
            false => cells.extend(self.has_whole_values.then(String::new)),
        }
        let is_masked = |body: &Body| body.text().is_some_and(|text| text.contains(MASKED));
        if hit.headers.iter().map(|(_, body)| body).chain([&hit.key.body, &hit.value.body]).any(is_masked) {
            value_type.cells.insert("value".to_owned(), CellType::Altered);
        }
        let headers = if hit.headers.is_empty() { String::new() } else { hit.headers_json() };
        let [key_type, value_type] =
            [key_type, value_type].map(|it| if it == RecordType::default() { String::new() } else { it.to_json() });
        cells.extend([&headers, &hit.key.format, &hit.value.format, &key_type, &value_type].map(|it| csv::cell(it)));
        cells.extend(self.extra.map(|_| csv::cell(extra)));
        Some(cells.join(",") + "\r\n")
    }

    fn names(&self) -> Vec<String> {
        let mut names: Vec<String> = RECORD_COLUMNS.map(str::to_owned).into();
        names.extend(self.fields.names().iter().map(|name| format!("value.{name}")));
        names.extend(
            self.has_whole_values
                .then_some("value")
                .into_iter()
                .chain(LAST_COLUMNS)
                .chain(self.extra)
                .map(str::to_owned),
        );
        names
    }

    /// Returns true unless the value is null, or the cells of its fields give it back.
    fn needs_whole(&self, value: &Body, fields: &[Field]) -> bool {
        let is_held = |field: &Field| {
            self.fields.position(&field.name).is_some() && is_plain_name(&field.name) && !has_return(&field.body)
        };
        // An object with only empty fields must not look like a missing value.
        let has_content = fields.iter().any(|field| field.body.placeholder().is_none());
        *value != Body::Null && !(has_content && value.payload().is_none() && fields.iter().all(is_held))
    }
}

fn field_cell(field: &Field, of_value: &mut RecordType) -> String {
    let mut note = |cell_type| of_value.cells.insert(format!("value.{}", field.name), cell_type);
    match &field.body {
        Body::Text(text) if text.is_empty() => {
            note(CellType::Text);
            String::new()
        }
        Body::Text(text) => csv::text_cell(text),
        Body::Json(json) => {
            if csv::is_fragile_number(json) {
                note(CellType::Number);
            }
            csv::json_cell(json)
        }
        Body::Null | Body::Bytes(_) | Body::Masked => String::new(),
    }
}

fn whole_cell(column: &str, shown: &Shown, record_type: &mut RecordType) -> String {
    let cell_type = match &shown.body {
        // Null in a schema's encoding would come back as a tombstone.
        Body::Json(json) if json.trim() == "null" => Some(CellType::Altered),
        body if has_return(body) => Some(CellType::Altered),
        Body::Text(_) if shown.has_schema => Some(CellType::Text),
        Body::Null | Body::Json(_) | Body::Text(_) | Body::Bytes(_) | Body::Masked => None,
    };
    record_type.cells.extend(cell_type.map(|cell_type| (column.to_owned(), cell_type)));
    match &shown.body {
        Body::Json(json) => csv::json_cell(json),
        other => csv::cell(&other.text().unwrap_or_default()),
    }
}

/// A reader of CSV takes each line end for a line feed.
fn has_return(body: &Body) -> bool {
    matches!(body, Body::Text(text) if text.contains('\r'))
}

/// Returns whether a heading is split into the same names again.
fn is_plain_name(name: &str) -> bool {
    name.matches('.').count() < DEPTH_MAX
        && name
            .split('.')
            .all(|step| !step.is_empty() && step.trim() == step && !step.starts_with(')') && !step.contains('\r'))
}
