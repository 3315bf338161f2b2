//! The rows of `ottla consume` and of the console, each of which names its formats and types.

use super::draft::{Draft, Fault};
use super::encodings::Encodings;
use ottla_client::data::Part;
use ottla_search::export::Encoding;
use ottla_search::sheet::{Guess, Layout, Locale, RecordRow, Source};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// The most layouts that are kept.
const LAYOUTS_MAX: usize = 100;

/// Turns such rows into records.
pub(super) struct ExportReader {
    /// The position, the name and the decimal mark of each column with a field.
    fields: Vec<(usize, String, Guess)>,
    locale: Locale,
    /// By the id of the schema in the target and the name of the type.
    layouts: RefCell<BTreeMap<(Option<i32>, String), Layout>>,
}

impl ExportReader {
    pub(super) fn new(sources: &[Source<'_>], locale: Locale) -> ExportReader {
        let fields = sources.iter().map(|source| (source.column, source.name.to_owned(), source.guess)).collect();
        ExportReader { fields, locale, layouts: RefCell::default() }
    }

    pub(super) fn draft(
        &self,
        names: &[String],
        cells: &[String],
        encodings: &Encodings,
    ) -> Result<Draft<'static>, Fault> {
        let row = RecordRow::read(names, cells)?;
        let mut detached_ids = Vec::new();
        let mut bytes = |part| {
            let json = row.json(part)?.map_or_else(|| self.value(&row, encodings), Ok)?;
            let mut exported = row.part(part, &json);
            detached_ids.extend(encodings.detach_id(part, &mut exported, &row.headers).then_some(part));
            encodings.exported(part, &exported)
        };
        Ok(Draft {
            key: bytes(Part::Key)?,
            value: bytes(Part::Value)?.map(Into::into),
            headers: row.headers.clone(),
            detached_ids,
            timestamp: row.cell("timestamp").map(timestamp).transpose()?,
            ..Draft::default()
        })
    }

    /// Returns the JSON that the columns of the fields have, with the types of the row's own schema.
    fn value(&self, row: &RecordRow<'_>, encodings: &Encodings) -> Result<String, Fault> {
        let mut exported = row.part(Part::Value, "{}");
        encodings.detach_id(Part::Value, &mut exported, &row.headers);
        let name = exported.type_name().unwrap_or_default();
        encodings.with_encoding(Part::Value, &exported, |encoding| {
            let mut layouts = self.layouts.borrow_mut();
            if layouts.len() > LAYOUTS_MAX {
                layouts.clear();
            }
            let layout = match layouts.entry((encoding.schema().and_then(|schema| schema.id), name.to_owned())) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(free) => free.insert(self.layout(encoding, name)?),
            };
            Ok(layout.value(&row.cells)?)
        })
    }

    fn layout(&self, encoding: &Encoding, type_name: &str) -> Result<Layout, Fault> {
        let of_message = encoding.schema().and_then(|schema| schema.clone().with_message(type_name).ok());
        let sources = self.fields.iter().map(|(column, name, guess)| Source { column: *column, name, guess: *guess });
        Ok(Layout::new(&Vec::from_iter(sources), of_message.as_ref().or(encoding.schema()), self.locale.clone())?)
    }
}

/// Reads the cell with the time of a record.
pub(super) fn timestamp(text: &str) -> Result<i64, Fault> {
    ottla_search::time(text).ok_or_else(|| Fault::Line("timestamp must be a time such as 2026-12-23T02:57:00Z.".into()))
}
