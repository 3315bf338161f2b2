//! Input in CSV: each row becomes a value with a field for each column.

use super::arguments::Arguments;
use super::draft::{Draft, Fault, Taker};
use super::encodings::Encodings;
use super::input::Input;
use super::rows::{Cells, Head, Rows};
use crate::failure::Failure;
use crate::output::progress::Progress;
use crate::survey::printable;
use ottla_client::data::Part;
use ottla_schema::value::Codec;
use ottla_search::export;
use ottla_search::sheet::{Guess, Layout, Locale, Source, csv, field_names, is_same_name};

const NO_VALUE: &str = "Its value may be empty or null, which deletes a key. Remove the row, or copy with JSON lines.";

/// What the columns of a file mean.
pub(super) struct Sheet {
    head: Head,
    is_export: bool,
    layout: Layout,
    /// The column of --key.
    key: Option<usize>,
    skipped: Vec<usize>,
}

impl Sheet {
    /// Reads the names, and all cells if the schema may leave the kind of a column open.
    pub(super) fn survey(
        input: &Input,
        arguments: &Arguments,
        codec: Option<&Codec>,
        progress: &Progress,
    ) -> Result<Sheet, Failure> {
        let fields = codec.map(field_names).unwrap_or_default();
        let head = Head::find(input, arguments, &[&fields, arguments.key.as_slice()].concat())?;
        let key = arguments.key.as_deref().map(|name| column(&head, name)).transpose()?;
        let locale = arguments.locale(head.delimiter);
        let mut sources = sources(&head);
        let skipped = arguments.skip_columns.iter().map(|name| column(&head, name)).collect::<Result<Vec<_>, _>>()?;
        sources.retain(|source| !skipped.contains(&source.column));
        for name in &arguments.text_columns {
            let column = column(&head, name)?;
            sources.iter_mut().filter(|source| source.column == column).for_each(|source| source.guess = Guess::TEXT);
        }
        if matches!(codec, None | Some(Codec::Json(_))) {
            guess(input, &head, &locale, &mut sources, progress)?;
        } else {
            // The key may have a column that the value lacks.
            let is_field = |name: &str| name.contains('.') || fields.iter().any(|field| is_same_name(name, field));
            sources.retain(|source| Some(source.column) != key || is_field(source.name));
        }
        let layout = Layout::new(&sources, codec, locale);
        let layout = layout.map_err(|why| Failure::new(format!("{}, line {}: {why}", input.name, head.line)))?;
        Ok(Sheet { is_export: head.is_export(), head, layout, key, skipped })
    }

    /// Makes one pass.
    pub(super) fn read(&self, input: &Input, encodings: &Encodings, take: Taker<'_>) -> Result<(), Failure> {
        for_each_row(input, &self.head, &mut |row| take(row.line, self.draft(&row.cells, encodings)))
    }

    fn draft(&self, cells: &[String], encodings: &Encodings) -> Result<Draft<'static>, Fault> {
        self.check(cells)?;
        let mut draft = match self.is_export {
            true => self.exported(cells, encodings)?,
            false => {
                let value = encodings.value.encoding.encode(Part::Value, &self.layout.value(cells)?)?;
                Draft::of_value(value)
            }
        };
        if let Some(column) = self.key {
            let text = self.layout.text(column, cells).ok_or_else(|| Fault::no_key(&self.head.names[column]))?;
            draft.key = Some(encodings.key(&text)?);
        }
        Ok(draft)
    }

    fn check(&self, cells: &[String]) -> Result<(), Fault> {
        let Head { names, line, .. } = &self.head;
        let is_unnamed = |at: &usize| !cells[*at].trim().is_empty() && names.get(*at).is_none_or(String::is_empty);
        if let Some(at) = (0..cells.len()).filter(|at| !self.skipped.contains(at)).find(is_unnamed) {
            return Err(Fault::Line(format!(
                "Cell {} has no name in line {line}. Quote cells with the delimiter, or use --names-line or --delimiter.",
                at + 1
            )));
        }
        if let Some(name) = names.iter().skip(cells.len()).find(|name| !name.is_empty()) {
            return Err(Fault::Line(format!("The row ends before the column {name}.")));
        }
        if names.len() > 1 && names.iter().zip(cells).all(|(name, cell)| name == cell.trim()) {
            return Err(Fault::Line("It repeats the names of the columns. Remove it.".to_owned()));
        }
        Ok(())
    }

    /// Reads a row that `ottla consume` has written.
    fn exported(&self, cells: &[String], encodings: &Encodings) -> Result<Draft<'static>, Fault> {
        let filled = || self.head.names.iter().zip(cells).filter(|(_, cell)| !cell.is_empty());
        let cell = |name: &str| filled().find(|(own, _)| *own == name).map(|(_, cell)| cell.as_str());
        let value = match cell("value") {
            None if filled().any(|(name, _)| name.starts_with("value.")) => self.layout.value(cells)?,
            None => return Err(Fault::Line(NO_VALUE.to_owned())),
            Some(whole) => whole.to_owned(),
        };
        let time = |text| {
            ottla_search::time(text)
                .ok_or_else(|| Fault::Line("timestamp must be a time such as 2026-12-23T02:57:00Z.".into()))
        };
        Ok(Draft {
            key: cell("key").map(|text| encodings.key(text)).transpose()?,
            value: Some(encodings.value.encoding.encode(Part::Value, &value)?.into()),
            headers: export::headers(cell("headers").unwrap_or("[]"))?,
            timestamp: cell("timestamp").map(time).transpose()?,
            ..Draft::default()
        })
    }
}

/// Returns the columns that belong to the value.
fn sources(head: &Head) -> Vec<Source<'_>> {
    let prefix = if head.is_export() { "value." } else { "" };
    let named = head.names.iter().enumerate().filter(|(_, name)| !name.is_empty());
    named
        .filter_map(|(column, name)| Some(Source { column, name: name.strip_prefix(prefix)?, guess: Guess::default() }))
        .collect()
}

fn column(head: &Head, name: &str) -> Result<usize, Failure> {
    let exact = head.names.iter().position(|own| own == name);
    let similar = || head.names.iter().position(|own| is_same_name(own.trim_start_matches("value."), name));
    let unknown = || {
        Failure::new(format!(
            "there is no column {name}; line {} has {:.500}",
            head.line,
            printable(&head.names.join(", "))
        ))
    };
    exact.or_else(similar).ok_or_else(unknown)
}

fn guess(
    input: &Input,
    head: &Head,
    locale: &Locale,
    sources: &mut [Source<'_>],
    progress: &Progress,
) -> Result<(), Failure> {
    for_each_row(input, head, &mut |row| {
        for source in sources.iter_mut() {
            let cell = row.cells.get(source.column).map_or("", String::as_str);
            if source.guess.see(cell, locale) {
                let why = format!("line {} has \"{cell:.60}\", unlike the lines above", row.line);
                progress.line(printable(&format!("Without a type from a schema, {} is text: {why}.", source.name)));
            }
        }
        input.show(progress, row.line);
        Ok(())
    })
}

fn for_each_row(
    input: &Input,
    head: &Head,
    take: &mut dyn FnMut(&Cells) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let is_export = head.is_export();
    let mut rows = Rows::behind(input, head.line, Some(head.delimiter))?;
    while let Some(mut row) = rows.next()? {
        for cell in row.cells.iter_mut().skip(1).filter(|cell| head.is_spaced && cell.starts_with(' ')) {
            cell.remove(0);
        }
        if is_export {
            row.cells.iter_mut().for_each(csv::unmark);
        }
        take(&row)?;
    }
    Ok(())
}
