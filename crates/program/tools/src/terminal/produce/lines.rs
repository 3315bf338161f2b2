//! Input with a record in each line: plain text, JSON, or the output of `ottla consume`.

use super::arguments::{Arguments, Shape};
use super::draft::{Draft, Fault, Taker};
use super::encodings::Encodings;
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
    while lines.advance()? {
        let content = lines.line.trim_ascii();
        if !is_decided && !content.is_empty() {
            is_decided = true;
            if str::from_utf8(content).is_ok_and(Line::is_one) {
                shape = Shape::Records;
            } else if shape == Shape::Json
                && (content == b"{" || arguments.format.is_none() && content.starts_with(b"["))
            {
                return Err(lines.failure(NO_JSON_LINES));
            }
        }
        if shape == Shape::Lines && is_plain && is_decided {
            take(lines.number, Ok(Draft { value: Some(lines.line.as_slice().into()), ..Draft::default() }))?;
        } else if !content.is_empty() {
            take(lines.number, draft(&lines.line, shape, arguments.key.as_deref(), encodings))?;
        }
    }
    Ok(())
}

const NO_JSON_LINES: &str = "Each record needs one line. jq -c . puts an object on one line, and jq -c '.[]' splits a list. \
    If each line is a list, add --format json.";

fn draft(line: &[u8], shape: Shape, key: Option<&str>, encodings: &Encodings) -> Result<Draft<'static>, Fault> {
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
        Draft { value: Some(encodings.value.encoding.encode(Part::Value, text)?.into()), ..Draft::default() }
    };
    if let Some(field) = key {
        let inner = field.strip_prefix("value.").unwrap_or(field);
        let found = match shape {
            Shape::Records => field_text(text, &format!("value.{inner}")),
            Shape::Lines | Shape::Json | Shape::Csv => field_text(text, field).or_else(|| field_text(text, inner)),
        };
        draft.key = Some(encodings.key(&found.ok_or_else(|| Fault::no_key(field))?)?);
        // The new key chooses the partition.
        draft.partition = None;
    }
    Ok(draft)
}

fn exported(text: &str, encodings: &Encodings) -> Result<Draft<'static>, Fault> {
    let Line { partition, partitions, timestamp, key, value, headers } = Line::read(text)?;
    let key = encodings.exported(Part::Key, &key)?;
    let value = encodings.exported(Part::Value, &value)?.map(Into::into);
    Ok(Draft { key, value, headers, timestamp, partition, partitions })
}
