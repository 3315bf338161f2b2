//! Input with a record in each line: plain text, JSON, or the output of `ottla consume`.

use super::arguments::{Arguments, Shape};
use super::draft::{Draft, Fault, Taker};
use super::encodings::Encodings;
use super::input::{Input, Lines};
use super::json_values::{ListItems, join_indented};
use crate::failure::Failure;
use ottla_client::data::Part;
use ottla_schema::value::checked_json;
use ottla_search::export::{Line, field_text};

/// How the values of an input are spread over its lines.
#[derive(Clone, Copy, PartialEq)]
enum LineUse {
    OneEach,
    Indented,
    List,
}

/// Makes one pass. Unless the user has chosen plain lines, the first value decides whether all are exported records.
pub(super) fn read(
    input: &Input,
    mut shape: Shape,
    arguments: &Arguments,
    encodings: &Encodings,
    take: Taker<'_>,
) -> Result<(), Failure> {
    let mut lines = input.lines()?;
    let is_plain = encodings.value.is_open() && arguments.key.is_none();
    let mut decided = (arguments.format == Some(Shape::Lines)).then_some(LineUse::OneEach);
    while lines.advance()? {
        let number = lines.number;
        let is_blank = lines.line.trim_ascii().is_empty();
        let is_first = decided.is_none() && !(lines.line.is_empty() || is_blank && shape != Shape::Lines);
        if is_first {
            decided = Some(line_use(&mut lines, shape, arguments, encodings)?);
        }
        match decided {
            Some(LineUse::List) => return read_list(input, &mut lines, arguments, encodings, take),
            Some(LineUse::Indented) if !is_blank => join_indented(&mut lines)?,
            Some(LineUse::Indented | LineUse::OneEach) | None => {}
        }
        if is_first {
            let at_least =
                if decided == Some(LineUse::Indented) && shape == Shape::Lines { Shape::Json } else { shape };
            shape = settle(at_least, &lines.line, arguments).map_err(|why| lines.failure(why))?;
        }
        if shape == Shape::Lines && is_plain && decided.is_some() {
            // The empty lines above the first one are records too, which is known only now.
            (1..number).take_while(|_| is_first).try_for_each(|number| take(number, Ok(Draft::of_value(b""))))?;
            take(number, Ok(Draft::of_value(lines.line.as_slice())))?;
        } else if !is_blank {
            take(number, draft(&lines.line, shape, arguments.key.as_deref(), encodings))?;
        }
    }
    Ok(())
}

fn read_list(
    input: &Input,
    lines: &mut Lines<'_>,
    arguments: &Arguments,
    encodings: &Encodings,
    take: Taker<'_>,
) -> Result<(), Failure> {
    input.unit.set("item");
    let mut items = ListItems::begin(lines);
    let mut shape = if arguments.format == Some(Shape::Records) { Shape::Records } else { Shape::Json };
    while let Some(item) = items.next(lines)? {
        if items.number == 1 {
            shape = settle(shape, &item, arguments).map_err(|why| lines.failure(why))?;
        }
        take(items.number, draft(&item, shape, arguments.key.as_deref(), encodings))?;
    }
    Ok(())
}

/// Decides by the first line. Text may begin with a brace too, so there a name in quotes has to follow a lone one.
fn line_use(
    lines: &mut Lines<'_>,
    shape: Shape,
    arguments: &Arguments,
    encodings: &Encodings,
) -> Result<LineUse, Failure> {
    let needs_json = shape != Shape::Lines || arguments.key.is_some() || !encodings.value.takes_text();
    let is_one_document = arguments.format.is_none()
        && arguments.file.as_ref().and_then(|file| file.extension()).is_some_and(|it| it.eq_ignore_ascii_case("json"));
    let is_list = match lines.line.trim_ascii() {
        b"[" => true,
        [b'[', ..] if shape == Shape::List || is_one_document => true,
        first @ [b'[', ..] => shape != Shape::Lines && checked_json(first).is_err(),
        _ if shape == Shape::List => return Err(lines.failure("It begins no list. Leave --format out.")),
        b"{" => {
            return Ok(if needs_json || lines.peek()? == Some(b'"') { LineUse::Indented } else { LineUse::OneEach });
        }
        [b'{', .., b',' | b'{' | b'['] if needs_json => return Ok(LineUse::Indented),
        _ => false,
    };
    Ok(if is_list { LineUse::List } else { LineUse::OneEach })
}

/// Returns the shape that the first value shows, or why the user has to name one.
fn settle(shape: Shape, first: &[u8], arguments: &Arguments) -> Result<Shape, &'static str> {
    let first = &String::from_utf8_lossy(first.trim_ascii());
    match arguments.format {
        _ if Line::is_one(first) => Ok(Shape::Records),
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
            Shape::Lines | Shape::Json | Shape::List | Shape::Csv => {
                field_text(text, field).or_else(|| field_text(text, inner))
            }
        };
        draft = draft.with_key(Some(&encodings.key(&found.ok_or_else(|| Fault::no_key(field))?)?));
    }
    Ok(draft)
}

fn exported(text: &str, encodings: &Encodings) -> Result<Draft<'static>, Fault> {
    let Line { partition, partitions, timestamp, mut key, mut value, headers } = Line::read(text)?;
    let mut detached_ids = Vec::new();
    for (part, exported) in [(Part::Key, &mut key), (Part::Value, &mut value)] {
        detached_ids.extend(encodings.detach_id(part, exported, &headers).then_some(part));
    }
    let key = encodings.exported(Part::Key, &key)?;
    let value = encodings.exported(Part::Value, &value)?.map(Into::into);
    Ok(Draft { key, value, headers, detached_ids, timestamp, partition, partitions })
}
