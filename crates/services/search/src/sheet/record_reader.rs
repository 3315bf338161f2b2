//! Reads the rows that `record_writer` has written.

use super::csv::RECORD_COLUMNS;
use super::record_writer::LAST_COLUMNS;
use crate::display::{Body, Format};
use crate::export::{Exported, LineError, OwnedHeader, has_id_header, headers, wrong};
use crate::value::record_type::{CellType, RecordType};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_client::data::Part;
use ottla_messages::json::quoted;

/// A row of an export that has the formats of its records.
pub struct RecordRow<'a> {
    names: &'a [String],
    /// In the columns of fields, exactly the strings are marked that would be read as something else.
    pub cells: Vec<String>,
    /// Its headers.
    pub headers: Vec<OwnedHeader>,
    /// Those of its key and of its value.
    types: [Option<RecordType>; 2],
}

/// Returns whether these are the names of an export.
pub fn is_export(names: &[String]) -> bool {
    let is_other = |name: &String| {
        ["", "value", "topic", "remark"].contains(&&**name)
            || LAST_COLUMNS.contains(&&**name)
            || name.starts_with("value.")
    };
    names
        .split_at_checked(RECORD_COLUMNS.len())
        .is_some_and(|(first, rest)| first == RECORD_COLUMNS && rest.iter().all(is_other))
}

/// Returns whether the cells of an export show their types. Earlier releases have marked numbers like text.
pub fn is_typed_export(names: &[String]) -> bool {
    is_export(names) && names.iter().any(|name| name == "value_format")
}

impl<'a> RecordRow<'a> {
    /// Takes the cells as the file has them.
    pub fn read(names: &'a [String], cells: &[String]) -> Result<RecordRow<'a>, LineError> {
        let mut row = RecordRow { names, cells: cells.to_vec(), headers: Vec::new(), types: [None, None] };
        if let Some(remark) = row.cell("remark").filter(|_| row.cell("offset").is_none()) {
            return Err(LineError::Remark(remark.to_owned()));
        }
        row.headers = headers(row.cell("headers").unwrap_or("[]"))?;
        for (at, part) in [Part::Key, Part::Value].into_iter().enumerate() {
            let name = format!("{part}_type");
            row.types[at] = row.cell(&name).map(serde_json::from_str).transpose().map_err(|why| wrong(&name, &why))?;
            if row.cell_type(part) == Some(CellType::Altered) {
                return Err(LineError::Altered(part));
            }
        }
        row.check_whole_value()?;
        for (name, cell) in names.iter().zip(&mut row.cells).filter(|(name, _)| name.starts_with("value.")) {
            match row.types[1].as_ref().and_then(|of| of.cells.get(name)) {
                Some(CellType::Text) if cell.is_empty() => cell.push('\''),
                Some(CellType::Number) if cell.starts_with('\'') => *cell = cell[1..].replace("E+", "e+"),
                Some(_) | None => {}
            }
        }
        Ok(row)
    }

    /// Returns a cell without its mark, or None if it is empty.
    pub fn cell(&self, name: &str) -> Option<&str> {
        let cell = self.cells.get(self.names.iter().position(|own| own == name)?)?;
        Some(cell.strip_prefix('\'').unwrap_or(cell)).filter(|cell| !cell.is_empty())
    }

    /// Returns the JSON of the key or the value. It is None if the columns of the fields have the value.
    pub fn json(&self, part: Part) -> Result<Option<String>, LineError> {
        let format = self.cell(&format!("{part}_format"));
        let is_text = format == Some(Format::Text.label()) || self.cell_type(part) == Some(CellType::Text);
        Ok(Some(match self.cell(&part.to_string()) {
            Some(text) if is_text => quoted(text),
            Some(hex) if format == Some(Format::Bytes.label()) => {
                quoted(&BASE64_STANDARD.encode(Format::Bytes.encode(hex)?))
            }
            Some(json) => json.to_owned(),
            None if part == Part::Value && self.fields().any(|(_, cell)| !cell.is_empty()) => return Ok(None),
            None if is_text => quoted(""),
            None if part == Part::Key || format == Some("null") => "null".to_owned(),
            None => return Err(LineError::NoValue),
        }))
    }

    /// Returns the key or the value with this JSON.
    pub fn part<'j>(&self, part: Part, json: &'j str) -> Exported<'j> {
        let mut exported = Exported::new(part, json, self.cell(&format!("{part}_format")));
        exported.record_type.clone_from(&self.types[usize::from(part == Part::Value)]);
        exported.has_id_header = has_id_header(&self.headers, part);
        exported
    }

    fn cell_type(&self, part: Part) -> Option<CellType> {
        self.types[usize::from(part == Part::Value)].as_ref()?.cells.get(&part.to_string()).copied()
    }

    fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        let named = self.names.iter().zip(&self.cells);
        named.filter_map(|(name, cell)| Some((name.strip_prefix("value.")?, cell.strip_prefix('\'').unwrap_or(cell))))
    }

    /// The whole value is what is written, so an edit of a field beside it must not go unnoticed.
    fn check_whole_value(&self) -> Result<(), LineError> {
        let Some(whole) = self.cell("value").filter(|_| self.fields().any(|(_, cell)| !cell.is_empty())) else {
            return Ok(());
        };
        let is_json = crate::value::json::read(whole).is_ok();
        let fields = if is_json { Body::Json(whole.to_owned()).fields() } else { Vec::new() };
        for (name, cell) in self.fields() {
            let own = fields.iter().rfind(|field| field.name.trim_end() == name).and_then(|field| field.body.text());
            if own.unwrap_or_default().replace("\r\n", "\n").replace('\r', "\n") != cell {
                return Err(LineError::TwoValues(format!("value.{name}")));
            }
        }
        Ok(())
    }
}
