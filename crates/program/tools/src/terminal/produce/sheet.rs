//! Input in CSV: each row becomes a value with a field for each column.

use super::arguments::Arguments;
use super::draft::{Draft, Fault, Taker};
use super::encodings::Encodings;
use super::export_rows::{ExportReader, timestamp};
use super::headings::{assumptions, check_names, settle_index};
use super::input::Input;
use super::rows::{Cells, Head, Rows};
use crate::failure::Failure;
use crate::output::progress::Progress;
use crate::survey::printable;
use ottla_client::data::Part;
use ottla_schema::value::Codec;
use ottla_search::ChosenSchema;
use ottla_search::export::{self, Encoding, LineError};
use ottla_search::sheet::{
    DotMeaning, Guess, Layout, Locale, Source, csv, field_names, is_export, is_same_name, is_typed_export,
};

/// What the columns of a file mean.
pub(super) struct Sheet {
    head: Head,
    origin: Origin,
    /// That of the values, with the message that the columns show.
    encoding: Encoding,
    layout: Layout,
    /// The column of --key.
    key: Option<usize>,
    skipped: Vec<usize>,
}

/// Who has written a file.
enum Origin {
    Anyone,
    Export(Box<ExportReader>),
    /// An earlier release, whose rows do not name their types.
    UntypedExport,
}

impl Sheet {
    /// Reads the names, and all cells for the decimal mark and the kind of each column.
    pub(super) fn survey(
        input: &Input,
        arguments: &Arguments,
        encoding: &Encoding,
        progress: &Progress,
    ) -> Result<Sheet, Failure> {
        let candidates = encoding.schema().map(each_message).unwrap_or_default();
        let expected: Vec<String> = candidates.iter().flat_map(field_names).chain(arguments.key.clone()).collect();
        let mut head = Head::find(input, arguments, &expected)?;
        if head.line > 0 && head.names.len() > 1 && head.names[0].is_empty() && has_first_cells(input, &head)? {
            head.name_index();
        }
        if !head.has_missing_marks && head.quotes_all_but_missing(input)? {
            head.has_missing_marks = true;
            progress.line(
                "NA without quotes is an empty cell, because all other texts have quotes, as R writes them.".to_owned(),
            );
        }
        let at_head = |why: String| Failure::new(format!("{}, {}: {}", input.name, head.place(), printable(&why)));
        let key = arguments.key.as_deref().map(|name| column(&head, name)).transpose()?;
        let locale = locale(&head, arguments);
        let is_typed = locale.is_typed;
        let skipped = arguments.skip_columns.iter().map(|name| column(&head, name)).collect::<Result<Vec<_>, _>>()?;
        let mut sources = sources(&head, &skipped, arguments)?;
        let is_open = candidates.iter().all(|schema| matches!(*schema.codec, Codec::Json(_)));
        let mut remarks = guess(input, &head, &locale, &mut sources, progress)?;
        remarks.retain(|_| is_open && !is_typed);
        if !head.is_certain {
            remarks.extend(check_names(&head, &sources, &locale).map_err(at_head)?);
        }
        if head.has_index && !skipped.contains(&0) {
            remarks.push(settle_index(&mut sources, &candidates, counts_rows(input, &head)?));
        }
        let mut encoding = encoding.clone();
        let origin = match is_typed {
            true => Origin::Export(Box::new(ExportReader::new(&sources, locale.clone()))),
            false if is_export(&head.names) => Origin::UntypedExport,
            false => Origin::Anyone,
        };
        if !is_typed && let Some(schema) = only_message(candidates, &sources, key).map_err(at_head)? {
            encoding = Encoding::Schema(schema);
        }
        let schema = encoding.schema().filter(|_| !is_typed);
        if let Some(fields) = schema.filter(|_| !is_open).map(field_names) {
            // The key may have a column that the value lacks.
            sources.retain(|source| Some(source.column) != key || is_field(source.name, &fields));
        }
        let layout = Layout::new(&sources, schema, locale).map_err(|why| at_head(why.to_string()))?;
        remarks.extend(assumptions(&layout));
        remarks.iter().for_each(|remark| progress.line(printable(remark)));
        Ok(Sheet { head, origin, encoding, layout, key, skipped })
    }

    /// Makes one pass.
    pub(super) fn read(&self, input: &Input, encodings: &Encodings, take: Taker<'_>) -> Result<(), Failure> {
        for_each_row(input, &self.head, &mut |row| take(row.line, self.draft(&row.cells, encodings))).map(drop)
    }

    fn draft(&self, cells: &[String], encodings: &Encodings) -> Result<Draft<'static>, Fault> {
        self.check(cells)?;
        let mut draft = match &self.origin {
            Origin::Anyone => Draft::of_value(self.encoding.encode(Part::Value, &self.layout.value(cells)?)?),
            Origin::Export(reader) => reader.draft(&self.head.names, cells, encodings)?,
            Origin::UntypedExport => self.untyped(cells, encodings)?,
        };
        if let Some(column) = self.key {
            let text = self.layout.text(column, cells).ok_or_else(|| Fault::no_key(&self.head.names[column]))?;
            draft.key = Some(encodings.key(&text)?);
        }
        Ok(draft)
    }

    fn check(&self, cells: &[String]) -> Result<(), Fault> {
        let names = &self.head.names;
        let is_unnamed = |at: &usize| !cells[*at].trim().is_empty() && names.get(*at).is_none_or(String::is_empty);
        if let Some(at) = (0..cells.len()).filter(|at| !self.skipped.contains(at)).find(is_unnamed) {
            return Err(Fault::Line(format!(
                "Cell {} has no name in {}. Quote cells with the delimiter, or use --names-line or --delimiter.",
                at + 1,
                self.head.place()
            )));
        }
        if let Some(name) = names.iter().skip(cells.len()).find(|name| !name.is_empty()) {
            return Err(Fault::Line(format!("The row ends before the column {name}.")));
        }
        if names.len() > 1
            && names.iter().zip(cells).skip(self.head.has_index.into()).all(|(name, cell)| name == cell.trim())
        {
            return Err(Fault::Line("It repeats the names of the columns. Remove it.".to_owned()));
        }
        Ok(())
    }

    fn untyped(&self, cells: &[String], encodings: &Encodings) -> Result<Draft<'static>, Fault> {
        let filled = || self.head.names.iter().zip(cells).filter(|(_, cell)| !cell.is_empty());
        let cell = |name: &str| filled().find(|(own, _)| *own == name).map(|(_, cell)| cell.as_str());
        let value = match cell("value") {
            None if filled().any(|(name, _)| name.starts_with("value.")) => self.layout.value(cells)?,
            None => return Err(LineError::NoValue.into()),
            Some(whole) => whole.to_owned(),
        };
        Ok(Draft {
            key: cell("key").map(|text| encodings.key(text)).transpose()?,
            value: Some(self.encoding.encode(Part::Value, &value)?.into()),
            headers: export::headers(cell("headers").unwrap_or("[]"))?,
            timestamp: cell("timestamp").map(timestamp).transpose()?,
            ..Draft::default()
        })
    }
}

fn has_first_cells(input: &Input, head: &Head) -> Result<bool, Failure> {
    let mut rows = Rows::below(input, head)?;
    Ok(rows.next()?.is_some_and(|row| !row.cells[0].trim().is_empty()))
}

/// Returns whether the first column only counts the rows, from 0 or 1.
fn counts_rows(input: &Input, head: &Head) -> Result<bool, Failure> {
    let mut rows = Rows::below(input, head)?;
    let mut expected = 0..=1;
    while let Some(row) = rows.next()? {
        let Some(number) = row.cells[0].parse::<u64>().ok().filter(|it| expected.contains(it)) else {
            return Ok(false);
        };
        expected = number + 1..=number + 1;
    }
    Ok(true)
}

fn locale(head: &Head, arguments: &Arguments) -> Locale {
    let given = arguments.locale(head.delimiter);
    Locale {
        has_one_column: head.names.len() == 1,
        is_typed: is_typed_export(&head.names),
        dots: if is_export(&head.names) {
            DotMeaning::Path
        } else if head.is_of_r {
            DotMeaning::Letter
        } else {
            given.dots
        },
        ..given
    }
}

/// Returns the columns that belong to the value.
fn sources<'h>(head: &'h Head, skipped: &[usize], arguments: &Arguments) -> Result<Vec<Source<'h>>, Failure> {
    let texts = arguments.text_columns.iter().map(|name| column(head, name)).collect::<Result<Vec<_>, _>>()?;
    let prefix = if is_export(&head.names) { "value." } else { "" };
    let named = head.names.iter().enumerate().filter(|(column, name)| !name.is_empty() && !skipped.contains(column));
    let source = |(column, name): (usize, &'h String)| {
        let guess = if texts.contains(&column) { Guess::text() } else { Guess::default() };
        Some(Source { column, name: name.strip_prefix(prefix)?, guess })
    };
    Ok(named.filter_map(source).collect())
}

fn column(head: &Head, name: &str) -> Result<usize, Failure> {
    let exact = head.names.iter().position(|own| own == name);
    let similar = || head.names.iter().position(|own| is_same_name(own.trim_start_matches("value."), name));
    let unknown = || {
        Failure::new(format!(
            "there is no column {name}; {} has {:.500}",
            head.place(),
            printable(&head.names.join(", "))
        ))
    };
    exact.or_else(similar).ok_or_else(unknown)
}

/// Returns a schema once for each message that its records may be.
fn each_message(schema: &ChosenSchema) -> Vec<ChosenSchema> {
    match &schema.message_names()[..] {
        [] => vec![schema.clone()],
        names => names.iter().filter_map(|name| schema.clone().with_message(name).ok()).collect(),
    }
}

/// Returns the only message that has all columns. Without one, the first row will show what is wrong.
fn only_message(
    mut all: Vec<ChosenSchema>,
    sources: &[Source<'_>],
    key: Option<usize>,
) -> Result<Option<ChosenSchema>, String> {
    all.retain(|schema| {
        let fields = field_names(schema);
        let has = |source: &Source<'_>| is_field(source.name.split('.').next().unwrap_or_default(), &fields);
        !sources.is_empty() && sources.iter().all(|source| Some(source.column) == key || has(source))
    });
    if all.len() > 1 {
        let names: Vec<&str> = all.iter().flat_map(ChosenSchema::message_names).collect();
        return Err(format!("The columns fit the messages {}. Name one with --message.", names.join(", ")));
    }
    Ok(all.pop())
}

fn is_field(name: &str, fields: &[String]) -> bool {
    name.contains('.') || fields.iter().any(|field| is_same_name(name, field))
}

/// Shows each cell to the guess of its column. Returns a sentence for each column that a cell has made text.
fn guess(
    input: &Input,
    head: &Head,
    locale: &Locale,
    sources: &mut [Source<'_>],
    progress: &Progress,
) -> Result<Vec<String>, Failure> {
    let mut remarks = Vec::new();
    let empty_rows = for_each_row(input, head, &mut |row| {
        for source in sources.iter_mut() {
            let cell = row.cells.get(source.column).map_or("", String::as_str);
            if source.guess.see(cell, locale) {
                let why = format!("line {} has \"{cell:.60}\", unlike the lines above", row.line);
                remarks.push(format!("Without a type from a schema, {} is text: {why}.", source.name));
            }
        }
        input.show(progress, row.line);
        Ok(())
    })?;
    if empty_rows > 0 {
        progress.line(format!("Rows whose cells are all empty are left out: {empty_rows}."));
    }
    Ok(remarks)
}

/// Returns the number of empty rows, which `take` does not get.
fn for_each_row(
    input: &Input,
    head: &Head,
    take: &mut dyn FnMut(&Cells) -> Result<(), Failure>,
) -> Result<u64, Failure> {
    let is_untyped_export = is_export(&head.names) && !is_typed_export(&head.names);
    let mut rows = Rows::below(input, head)?;
    while let Some(mut row) = rows.next()? {
        for cell in row.cells.iter_mut().skip(1).filter(|cell| head.is_spaced && cell.starts_with(' ')) {
            cell.remove(0);
        }
        if is_untyped_export {
            row.cells.iter_mut().for_each(csv::unmark);
        }
        take(&row)?;
    }
    Ok(rows.empty_rows)
}
