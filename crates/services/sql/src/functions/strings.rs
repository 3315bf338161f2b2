//! Functions of strings. Several of them also take bytes. Positions begin at 1 and count characters.

use super::Arguments;
use super::FunctionBody::{Lenient, Strict};
use super::call::{count, limited, string};
use crate::types::{Computed, SqlType, bad};
use ottla_connector::Value;

functions! {
    "LEN" "STRING -> INT | BYTES -> INT" "Returns the number of characters or bytes." "LEN('größe')" => "5",
        Strict(|it| Ok(count(boundaries(it.value(0)).len() - 1)));
    "LCASE" "STRING -> STRING" "Returns the text in small letters." "LCASE('Ada')" => r#""ada""#,
        Strict(|it| Ok(string(it.text(0).to_lowercase())));
    "UCASE" "STRING -> STRING" "Returns the text in capitals." "UCASE('Ada')" => r#""ADA""#,
        Strict(|it| Ok(string(it.text(0).to_uppercase())));
    "INITCAP" "STRING -> STRING" "Begins each word with a capital, and writes the rest in small letters."
        "INITCAP('ada LOVELACE')" => r#""Ada Lovelace""#, Strict(capitalized);
    "TRIM" "STRING -> STRING" "Removes spaces and control characters from both ends." "TRIM(' a ')" => r#""a""#,
        Strict(|it| Ok(string(it.text(0).trim_matches(|letter| letter <= ' '))));
    "CONCAT" "STRING... -> STRING | BYTES... -> BYTES" "Joins the arguments that are not null."
        "CONCAT('a', NULL, 'b')" => r#""ab""#, Lenient(|it| joined(it, 0, &[]));
    "CONCAT_WS" "STRING, STRING... -> STRING | BYTES, BYTES... -> BYTES"
        "Joins the further arguments that are not null, with the first one between them." "CONCAT_WS('-', 'a', NULL, 'b')" => r#""a-b""#,
        Lenient(|it| if it.is_null(0) { Ok(Value::Null) } else { joined(it, 1, it.bytes(0)) });
    "SUBSTRING" "STRING, INT, [INT] -> STRING | BYTES, INT, [INT] -> BYTES | STRING, BIGINT, [BIGINT] -> STRING"
        "Returns the part from a position on, with at most a length. A negative position counts from the end."
        "SUBSTRING('stream', 2, 3)" => r#""tre""#, Strict(substring);
    "LPAD" "STRING, INT, [STRING] -> STRING | BYTES, INT, BYTES -> BYTES"
        "Fills the start with spaces or the third argument up to a length, or cuts the end off." "LPAD('7', 3, '0')" => r#""007""#,
        Strict(|it| padded(it, |own, fill| [fill, own].concat()));
    "RPAD" "STRING, INT, [STRING] -> STRING | BYTES, INT, BYTES -> BYTES" "Like `LPAD`, but fills the end."
        "RPAD('7', 4, 'ab')" => r#""7aba""#, Strict(|it| padded(it, |own, fill| [own, fill].concat()));
    "REPLACE" "STRING, STRING, STRING -> STRING" "Replaces each occurrence of the second text by the third."
        "REPLACE('a-b-c', '-', '+')" => r#""a+b+c""#, Strict(replaced);
    "INSTR" "STRING, STRING, [INT], [INT] -> INT"
        "Returns the position of the second text in the first, or 0. The third argument is where the search begins, and a negative one searches backwards. The fourth says which occurrence is wanted."
        "INSTR('banana', 'an', 1, 2)" => "4", Lenient(position);
    "SPLIT" "STRING, STRING -> ARRAY<STRING> | BYTES, BYTES -> ARRAY<BYTES>"
        "Splits at each delimiter. An empty delimiter splits into characters or bytes." "SPLIT('a,,b', ',')" => r#"["a","","b"]"#,
        Strict(split);
    "SPLIT_TO_MAP" "STRING, STRING, STRING -> MAP<STRING, STRING>"
        "Splits into entries at the first delimiter, and each entry into a key and a value at the second."
        "SPLIT_TO_MAP('a=1&b=2', '&', '=')" => r#"{"a":"1","b":"2"}"#, Strict(split_to_map);
    "ELT" "INT, [STRING...] -> STRING" "Returns the text at a position among the further arguments." "ELT(2, 'a', 'b')" => r#""b""#,
        Lenient(|it| Ok(usize::try_from(it.integer(0)).ok().filter(|at| *at > 0).map_or(Value::Null, |at| it.value(at).clone())));
    "FIELD" "STRING, [STRING...] -> INT" "Returns the position of the first text among the further arguments, or 0."
        "FIELD('b', 'a', 'b')" => "2",
        Lenient(|it| Ok(count((1..it.values.len()).find(|at| !it.is_null(0) && it.value(*at) == it.value(0)).unwrap_or(0))));
    "MASK" "STRING, [STRING], [STRING], [STRING], [STRING] -> STRING"
        "Replaces capitals, small letters, digits and other characters: by `X`, `x`, `n` and `-`, or by the further arguments. A `NULL` there keeps that kind."
        "MASK('Ab 12')" => r#""Xx-nn""#, Lenient(|it| masked(it, 1, |_, _| true));
    "MASK_LEFT" "STRING, INT, [STRING], [STRING], [STRING], [STRING] -> STRING" "Masks only n characters at the start."
        "MASK_LEFT('Ab 12', 2)" => r#""Xx 12""#, Lenient(|it| masked(it, 2, |before, _| before < it.integer(1)));
    "MASK_RIGHT" "STRING, INT, [STRING], [STRING], [STRING], [STRING] -> STRING" "Masks only n characters at the end."
        "MASK_RIGHT('Ab 12', 2)" => r#""Ab nn""#, Lenient(|it| masked(it, 2, |_, behind| behind < it.integer(1)));
    "MASK_KEEP_LEFT" "STRING, INT, [STRING], [STRING], [STRING], [STRING] -> STRING" "Masks all but n characters at the start."
        "MASK_KEEP_LEFT('Ab 12', 2)" => r#""Ab-nn""#, Lenient(|it| masked(it, 2, |before, _| before >= it.integer(1)));
    "MASK_KEEP_RIGHT" "STRING, INT, [STRING], [STRING], [STRING], [STRING] -> STRING" "Masks all but n characters at the end."
        "MASK_KEEP_RIGHT('Ab 12', 2)" => r#""Xx-12""#, Lenient(|it| masked(it, 2, |_, behind| behind >= it.integer(1)));
}

/// Returns where each character or byte begins, and then the end.
fn boundaries(value: &Value) -> Vec<usize> {
    match value {
        Value::Bytes(bytes) => (0..=bytes.len()).collect(),
        other => other.as_str().map_or(vec![0], |it| it.char_indices().map(|(at, _)| at).chain([it.len()]).collect()),
    }
}

/// Returns bytes that were cut and joined at boundaries as the result's type.
fn result(arguments: &Arguments<'_>, bytes: Vec<u8>) -> Computed<Value> {
    match arguments.site.result {
        SqlType::Bytes => Ok(Value::Bytes(bytes)),
        _ => String::from_utf8(bytes).map(Value::String).map_err(bad),
    }
}

fn capitalized(arguments: &Arguments<'_>) -> Computed<Value> {
    let mut text = String::new();
    for word in arguments.text(0).split_inclusive(char::is_whitespace) {
        let (first, rest) = word.split_at(word.ceil_char_boundary(1));
        text += &(first.to_uppercase() + &rest.to_lowercase());
    }
    Ok(string(text))
}

pub(super) fn joined(arguments: &Arguments<'_>, from: usize, separator: &[u8]) -> Computed<Value> {
    limited(
        separator.len().saturating_sub(size_of::<Value>()).saturating_mul(arguments.values.len().saturating_sub(3)),
    )?;
    let present = (from..arguments.values.len()).filter(|at| !arguments.is_null(*at));
    result(arguments, present.map(|at| arguments.bytes(at)).collect::<Vec<_>>().join(separator))
}

fn substring(arguments: &Arguments<'_>) -> Computed<Value> {
    let boundaries = boundaries(arguments.value(0));
    let length = boundaries.len() as i64 - 1;
    let position = arguments.integer(1);
    let start = if position < 0 { length + position } else { position - 1 }.clamp(0, length);
    let end = start.saturating_add(arguments.integer_or(2, length)).clamp(start, length);
    result(arguments, arguments.bytes(0)[boundaries[start as usize]..boundaries[end as usize]].to_vec())
}

fn padded(arguments: &Arguments<'_>, join: fn(&[u8], &[u8]) -> Vec<u8>) -> Computed<Value> {
    let [own, fill] = [0, 2].map(|at| if arguments.is_null(at) { vec![0, 1] } else { boundaries(arguments.value(at)) });
    let pattern = if arguments.is_null(2) { b" " } else { arguments.bytes(2) };
    let (Ok(wanted), fill_length @ 1..) = (usize::try_from(arguments.integer(1)), fill.len() - 1) else {
        return Ok(Value::Null);
    };
    let kept = wanted.min(own.len() - 1);
    let missing = limited(wanted - kept)?;
    let mut filling = pattern.repeat(missing / fill_length);
    filling.extend(&pattern[..fill[missing % fill_length]]);
    result(arguments, join(&arguments.bytes(0)[..own[kept]], &filling))
}

fn replaced(arguments: &Arguments<'_>) -> Computed<Value> {
    let [text, old, new] = [0, 1, 2].map(|at| arguments.text(at));
    limited(text.matches(old).count().saturating_mul(new.len().saturating_sub(old.len())))?;
    Ok(string(text.replace(old, new)))
}

fn position(arguments: &Arguments<'_>) -> Computed<Value> {
    let [text, wanted] = [0, 1].map(|at| arguments.text(at));
    let from = arguments.integer_or(2, 1);
    let (Ok(skipped), false) = (usize::try_from(arguments.integer_or(3, 1) - 1), wanted.is_empty() || from == 0) else {
        return Ok(count(0));
    };
    let matches = text.char_indices().zip(1..).filter(|((at, _), _)| text[*at..].starts_with(wanted));
    let mut positions: Vec<i64> = matches.map(|(_, position)| position).collect();
    if from < 0 {
        let last = text.chars().count() as i64 + from + 2 - wanted.chars().count() as i64;
        positions.retain(|position| *position <= last);
        positions.reverse();
    }
    Ok(count(positions.into_iter().filter(|position| *position >= from).nth(skipped).unwrap_or(0) as usize))
}

fn split(arguments: &Arguments<'_>) -> Computed<Value> {
    let [whole, delimiter] = [0, 1].map(|at| arguments.bytes(at));
    let text = arguments.value(0).as_str();
    let mut next = Some(0);
    let parts = std::iter::from_fn(|| {
        let start = next.take()?;
        if delimiter.is_empty() {
            let end = text.map_or(start + 1, |text| text.ceil_char_boundary(start + 1)).min(whole.len());
            next = Some(end).filter(|end| *end < whole.len());
            return Some(start..end);
        }
        let end = (start..whole.len()).find(|at| whole[*at..].starts_with(delimiter));
        next = end.map(|end| end + delimiter.len());
        Some(start..end.unwrap_or(whole.len()))
    });
    arguments.array(parts.map(|part| match text {
        Some(text) => string(&text[part]),
        None => Value::Bytes(whole[part].to_vec()),
    }))
}

fn split_to_map(arguments: &Arguments<'_>) -> Computed<Value> {
    let [text, between_entries, within_entry] = [0, 1, 2].map(|at| arguments.text(at));
    if between_entries.is_empty() || within_entry.is_empty() || between_entries == within_entry {
        return Ok(Value::Null);
    }
    let entries = text.split(between_entries).filter_map(|entry| {
        let mut parts = entry.split(within_entry).map(string);
        parts.next().zip(parts.next())
    });
    Ok(super::collections::map_of(entries))
}

/// `is_masked` gets the numbers of characters before and behind a character.
fn masked(arguments: &Arguments<'_>, first_mask: usize, is_masked: impl Fn(i64, i64) -> bool) -> Computed<Value> {
    let Some(text) = arguments.value(0).as_str() else { return Ok(Value::Null) };
    if first_mask > 1 && arguments.integer_or(1, -1) < 0 {
        return Err(bad("the number of characters is null or negative"));
    }
    let last = text.chars().count() as i64 - 1;
    let mask = |(letter, before): (char, i64)| {
        let kinds = [letter.is_uppercase(), letter.is_lowercase(), letter.is_numeric(), true];
        let kind = kinds.iter().position(|is_kind| *is_kind).unwrap_or_default();
        match arguments.values.get(first_mask + kind) {
            _ if !is_masked(before, last - before) => letter,
            Some(given) => given.as_str().and_then(|mask| mask.chars().next()).unwrap_or(letter),
            None => ['X', 'x', 'n', '-'][kind],
        }
    };
    Ok(Value::String(text.chars().zip(0..).map(mask).collect()))
}
