//! The format DELIMITED: one line of CSV without names. An empty cell is null.

use super::connect::of_integer;
use crate::types::{Computed, SqlType, bad, decimal, parse_as};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_connector::Value;

/// Splits a line at the delimiters outside of quotes.
pub(super) fn cells(line: &str, delimiter: char) -> Computed<Vec<String>> {
    let mut cells = Vec::new();
    let mut cell = String::new();
    let mut is_quoted = false;
    let mut letters = line.trim_end_matches(['\r', '\n']).chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '"' if is_quoted && letters.next_if_eq(&'"').is_some() => cell.push('"'),
            '"' if is_quoted || cell.is_empty() => is_quoted = !is_quoted,
            '\n' if !is_quoted => return Err(bad("the record has several lines")),
            _ if letter == delimiter && !is_quoted => cells.push(std::mem::take(&mut cell)),
            _ => cell.push(letter),
        }
    }
    cells.push(cell);
    if is_quoted { Err(bad("a quote is never closed")) } else { Ok(cells) }
}

pub(super) fn read_cell(cell: &str, to: &SqlType) -> Computed<Value> {
    match (to, cell.parse().ok().filter(|_| to.is_temporal())) {
        _ if cell.is_empty() => Ok(Value::Null),
        (_, Some(number)) => of_integer(number, to).ok_or_else(|| bad(format!("the number is no {to}"))),
        (SqlType::Bytes, _) => BASE64_STANDARD.decode(cell).map(Value::Bytes).map_err(|_| bad("the text is no Base64")),
        (SqlType::Decimal { precision, scale }, _) => decimal::fit_exactly(&cell.trim().parse()?, *precision, *scale),
        _ => parse_as(cell, to),
    }
}

/// Quotes the cells that ksqlDB quotes, because the bytes of a key choose its partition.
pub(super) fn line(values: &[Value], delimiter: char) -> String {
    let cell = |(at, value): (usize, &Value)| {
        let text = match (value, value.as_i64()) {
            (Value::Null, _) => return String::new(),
            (_, Some(number)) => number.to_string(),
            (other, None) => SqlType::String.text(other),
        };
        let has_odd_end = text.starts_with(|first| first <= '#') || text.ends_with(|last| last <= ' ');
        let is_odd_start = at == 0 && !text.starts_with(|first: char| first.is_ascii_alphanumeric());
        let is_quoted = has_odd_end || is_odd_start || text.contains([delimiter, '"', '\r', '\n']);
        if is_quoted { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
    };
    values.iter().enumerate().map(cell).collect::<Vec<_>>().join(delimiter.encode_utf8(&mut [0; 4]))
}
