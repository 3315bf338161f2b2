//! Input with a record in each line: plain text, JSON, or the output of `ottla consume`.

use super::arguments::{Arguments, Shape};
use super::draft::{Draft, Fault, Taker};
use super::encodings::Encodings;
use super::indented;
use super::input::Input;
use crate::failure::Failure;
use ottla_client::data::Part;
use ottla_schema::value::checked_json;
use ottla_search::export::{Line, field_text};

/// Makes one pass. Unless the user has chosen plain lines, the first line decides whether all are exported records.
pub(super) fn read(
    input: &Input,
    mut shape: Shape,
    arguments: &Arguments,
    encodings: &Encodings,
    take: Taker<'_>,
) -> Result<(), Failure> {
    let mut lines = input.lines()?;
    let mut is_decided = arguments.format == Some(Shape::Lines);
    let is_plain = encodings.value.is_open() && arguments.key.is_none();
    let mut is_indented = false;
    while lines.advance()? {
        let number = lines.number;
        if !is_decided && begins_indented(lines.line.trim_ascii(), shape == Shape::Lines && is_plain) {
            is_indented = true;
            shape = if shape == Shape::Records { shape } else { Shape::Json };
        }
        if is_indented && !lines.line.trim_ascii().is_empty() {
            indented::join(&mut lines)?;
        }
        let content = lines.line.trim_ascii();
        if !is_decided && !lines.line.is_empty() {
            is_decided = true;
            shape = settle(shape, &String::from_utf8_lossy(content), arguments).map_err(|why| lines.failure(why))?;
            if shape == Shape::Lines && is_plain {
                // The empty lines above are records too, which is known only now.
                (1..lines.number).try_for_each(|number| take(number, Ok(Draft::of_value(b""))))?;
            }
        }
        if shape == Shape::Lines && is_plain && is_decided {
            take(lines.number, Ok(Draft::of_value(lines.line.as_slice())))?;
        } else if !content.is_empty() {
            take(number, draft(&lines.line, shape, arguments.key.as_deref(), encodings))?;
        }
    }
    Ok(())
}

/// Returns whether the first line opens an object that it does not close. In plain text, only a lone brace says so.
fn begins_indented(first: &[u8], is_plain: bool) -> bool {
    first == b"{" || !is_plain && matches!(first, [b'{', .., b',' | b'{' | b'['])
}

/// Returns the shape that the first line shows, or why the user has to name one.
fn settle(shape: Shape, first: &str, arguments: &Arguments) -> Result<Shape, &'static str> {
    match arguments.format {
        _ if Line::is_one(first) => Ok(Shape::Records),
        _ if first == "[" => {
            Err("It is a list, which jq -c '.[]' splits into lines. For plain text, add --format lines.")
        }
        None if shape == Shape::Json && first.starts_with('[') => {
            Err("It is a list, which jq -c '.[]' splits into lines. If each line is a list, add --format json.")
        }
        None if arguments.key.is_none() && Line::read(first).is_ok() && field_text(first, "key").is_some() => {
            Err("It may be a record with its key (--format records), or a value as a whole (--format json).")
        }
        _ => Ok(shape),
    }
}

/// Makes a record of a line. `key` names the field that becomes its key.
pub(super) fn draft(
    line: &[u8],
    shape: Shape,
    key: Option<&str>,
    encodings: &Encodings,
) -> Result<Draft<'static>, Fault> {
    let text =
        str::from_utf8(line).map_err(|_| Fault::Line("It is not UTF-8. Name its encoding with --encoding.".into()))?;
    let text = if shape == Shape::Lines { text } else { text.trim_start_matches('\u{feff}').trim() };
    let mut draft = if shape == Shape::Records {
        exported(text, encodings)?
    } else {
        if shape == Shape::Json || key.is_some() {
            let advice = if shape == Shape::Lines { " For CSV, add --format csv." } else { "" };
            let wrong = |why: String| Fault::Line(format!("It is not JSON: {}.{advice}", why.replace("line 1 ", "")));
            checked_json(text.as_bytes()).map_err(wrong)?;
        }
        Draft::of_value(encodings.value.encoding.encode(Part::Value, text)?)
    };
    if let Some(field) = key {
        let inner = field.strip_prefix("value.").unwrap_or(field);
        let found = match shape {
            Shape::Records => field_text(text, &format!("value.{inner}")),
            Shape::Lines | Shape::Json | Shape::Csv => field_text(text, field).or_else(|| field_text(text, inner)),
        };
        draft = draft.with_key(Some(&encodings.key(&found.ok_or_else(|| Fault::no_key(field))?)?));
    }
    Ok(draft)
}

fn exported(text: &str, encodings: &Encodings) -> Result<Draft<'static>, Fault> {
    let Line { partition, partitions, timestamp, key, value, headers } = Line::read(text)?;
    let key = encodings.exported(Part::Key, &key)?;
    let value = encodings.exported(Part::Value, &value)?.map(Into::into);
    Ok(Draft { key, value, headers, timestamp, partition, partitions })
}
