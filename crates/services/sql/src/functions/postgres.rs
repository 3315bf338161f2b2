//! The functions from which the dialect `postgresql` builds those of PostgreSQL that differ from the usual ones.

use super::Arguments;
use super::FunctionBody::{Lenient, Strict};
use super::call::{limited, string};
use crate::syntax::tree::Arithmetic;
use crate::types::postgres::{PgType, jsonb_of, jsonb_text, name_parts, rounded_time, text_of, without_zone};
use crate::types::{Computed, DIVISION_BY_ZERO, SqlType, bad, cast, decimal, of_decimals};
use ottla_connector::Value;
use ottla_connector::data::Decimal;

/// A quotient has at least so many significant digits, and at most so many behind its point.
const QUOTIENT_DIGITS_MIN: i32 = 16;
const QUOTIENT_SCALE_MAX: i32 = 1000;

/// The words that PostgreSQL takes for a column only in quotes.
const KEYWORDS: &str = "all analyze and any array as asc between both case cast check collate column constraint create cross current_date \
    current_time current_timestamp current_user default desc distinct do else end except false fetch for foreign from full grant group \
    having ilike in inner intersect interval into is join lateral leading left like limit natural not null offset on only or order outer \
    position primary references returning right select some table then time timestamp to trailing true union unique user using values \
    when where window with";

functions! {
    "NUMERIC_DIV" "N, N -> N" "Divides with at least 16 significant digits. The result has the type of the arguments."
        "NUMERIC_DIV(6, 3)" => "2", Strict(quotient);
    "FLOAT_DIV" "DOUBLE, DOUBLE -> DOUBLE" "Divides, and fails for a divisor of 0." "FLOAT_DIV(1, 4)" => "0.25",
        Strict(|it| if it.double(1) == 0.0 { Err(bad(DIVISION_BY_ZERO)) } else { finite(it.double(0) / it.double(1)) });
    "FINITE" "DOUBLE -> DOUBLE" "Returns its argument, and fails if that is infinite or no number." "FINITE(1)" => "1.0", Strict(|it| finite(it.double(0)));
    "FLOAT_DIGITS" "DOUBLE -> STRING" "Returns the 15 digits that a cast to `numeric` keeps." "FLOAT_DIGITS(0.5)" => r#""5.00000000000000e-1""#,
        Strict(|it| Ok(string(format!("{:.14e}", it.double(0)))));
    "PG_TEXT" "ANY -> STRING" "Returns a value as PostgreSQL writes it." "PG_TEXT(ARRAY[TRUE, NULL])" => r#""{t,NULL}""#,
        Strict(|it| Ok(string(text_of(it.value(0), &it.site.types[0], PgType::of(&it.site.types[0])))));
    "PG_JSON" "ANY -> JSON" "Returns a value as PostgreSQL's `to_jsonb` does." "PG_JSON(ARRAY[1, NULL])" => r#""[1, null]""#,
        Strict(|it| Ok(string(jsonb_of(it.value(0), &it.site.types[0]))));
    "JOIN_TEXTS" "ARRAY<C>, STRING -> STRING" "Like `ARRAY_TO_STRING`, with the texts of `PG_TEXT`." "JOIN_TEXTS(ARRAY[TRUE, FALSE], '+')" => r#""t+f""#, Strict(joined);
    "SPLIT_TEXT" "STRING, STRING -> ARRAY<STRING>" "Like `SPLIT`, but an empty text has no parts, an empty delimiter occurs nowhere, and null splits into characters."
        "SPLIT_TEXT('ab', '')" => r#"["ab"]"#, Lenient(split);
    "PAD_START" "STRING, INT, [STRING] -> STRING" "Like `LPAD`, but an empty filling adds nothing, and a negative length is 0." "PAD_START('a', 3, '')" => r#""a""#,
        Strict(|it| padding(it).map(|[own, fill]| string(fill + &own)));
    "PAD_END" "STRING, INT, [STRING] -> STRING" "Like `PAD_START`, at the end." "PAD_END('a', 3, '-')" => r#""a--""#,
        Strict(|it| padding(it).map(|[own, fill]| string(own + &fill)));
    "ROUND_MICROS" "STRING -> STRING" "Returns the text of a time, so that a cast rounds it to microseconds." "ROUND_MICROS('12:00:00.9999999')" => r#""12:00:01""#,
        Strict(|it| Ok(string(rounded_time(it.text(0)))));
    "JSONB_TEXT" "STRING -> STRING" "Returns JSON as the operator `->>` does for `jsonb`." "JSONB_TEXT('[1,2]')" => r#""[1, 2]""#, Strict(json_as_text);
    "LOWER_ASCII" "STRING -> STRING" "Like `LCASE`, for the letters of ASCII." "LOWER_ASCII('ÄB')" => r#""Äb""#, Strict(|it| Ok(string(it.text(0).to_ascii_lowercase())));
    "UPPER_ASCII" "STRING -> STRING" "Like `UCASE`, for the letters of ASCII." "UPPER_ASCII('äb')" => r#""äB""#, Strict(|it| Ok(string(it.text(0).to_ascii_uppercase())));
    "INITCAP_ASCII" "STRING -> STRING" "Like `INITCAP`, with words of the letters and digits of ASCII." "INITCAP_ASCII('jean-luc')" => r#""Jean-Luc""#, Strict(capitalized);
    "SUBSTRING_FROM" "STRING, BIGINT, [BIGINT] -> STRING" "Like `SUBSTRING`, but positions below 1 lie before the text." "SUBSTRING_FROM('abc', 0, 2)" => r#""a""#, Strict(part);
    "REPLACE_PART" "STRING, STRING, STRING -> STRING" "Like `REPLACE`, but an empty text occurs nowhere." "REPLACE_PART('ab', '', '-')" => r#""ab""#, Strict(replaced);
    "POSIX_PATTERN" "STRING, [STRING] -> STRING" "Translates a regular expression of PostgreSQL with its flags, and fails if it would match other texts here." "POSIX_PATTERN('a.')" => r#""(?s)a.""#, Strict(java_pattern);
    "POSIX_ZONE" "STRING -> STRING" "Translates a zone of PostgreSQL, in which positive offsets lie west of Greenwich." "POSIX_ZONE('+02:00')" => r#""-02:00""#, Strict(zone);
    "WITHOUT_ZONE" "STRING -> STRING" "Removes the offset from the text of a time." "WITHOUT_ZONE('12:00+02')" => r#""12:00""#, Strict(|it| Ok(string(without_zone(it.text(0)))));
    "QUOTE_IDENT" "STRING -> STRING" "Puts a name into double quotes if it needs them." "QUOTE_IDENT('a b')" => r#""\"a b\"""#, Strict(quoted);
    "PARSE_IDENT" "STRING -> ARRAY<STRING>" "Splits a name at its dots, and removes its quotes." "PARSE_IDENT('Public.a')" => r#"["public","a"]"#,
        Strict(|it| it.array(name_parts(it.text(0)).ok_or_else(|| bad("the text is no name"))?.into_iter().map(string)));
    "FORMAT_TYPE" "BIGINT -> STRING" "Returns the name of the type with a number." "FORMAT_TYPE(20)" => r#""bigint""#,
        Strict(|it| Ok(string(u32::try_from(it.integer(0)).ok().and_then(PgType::of_oid).map_or("???".to_owned(), PgType::shown))));
    "REFUSE_VALUE" "ANY, STRING -> STRING" "Fails with a message, unless the first argument is null." "REFUSE_VALUE(NULL, 'no')" => "null", Strict(|it| Err(bad(it.text(1))));
}

fn finite(number: f64) -> Computed<Value> {
    number.is_finite().then_some(Value::Float64(number)).ok_or_else(|| bad("the result is no finite number"))
}

/// PostgreSQL estimates the size of a quotient by the first groups of four digits.
fn quotient(arguments: &Arguments<'_>) -> Computed<Value> {
    let [Some(left), Some(right)] = [0, 1].map(|at| decimal::of_value(arguments.value(at))) else {
        return Ok(Value::Null);
    };
    let ([left_weight, left_group], [right_weight, right_group]) = (first_group(&left), first_group(&right));
    let weight = left_weight - right_weight - i32::from(left_group <= right_group);
    let scale = (QUOTIENT_DIGITS_MIN - 4 * weight).max(left.scale()).max(right.scale()).clamp(0, QUOTIENT_SCALE_MAX);
    let exact = decimal::shortest(&of_decimals(Arithmetic::Divide, &left, &right, scale)?)?;
    cast(&exact, &SqlType::Numeric, &arguments.site.result)
}

/// Returns the power of 10,000 of the first group that is not 0, and that group.
fn first_group(number: &Decimal) -> [i32; 2] {
    let digits = number.unscaled().magnitude().to_string();
    if digits == "0" {
        return [0, 0];
    }
    let exponent = i32::try_from(digits.len()).unwrap_or(i32::MAX).saturating_sub(number.scale()) - 1;
    let length = exponent.rem_euclid(4) as usize + 1;
    [exponent.div_euclid(4), format!("{digits:0<4}")[..length].parse().unwrap_or(0)]
}

fn json_as_text(arguments: &Arguments<'_>) -> Computed<Value> {
    let json = arguments.text(0);
    Ok(serde_json::from_str::<Option<String>>(json)
        .map_or_else(|_| string(jsonb_text(json)), |text| text.map_or(Value::Null, string)))
}

fn joined(arguments: &Arguments<'_>) -> Computed<Value> {
    let SqlType::Array(of) = &arguments.site.types[0] else { return Ok(Value::Null) };
    limited(arguments.items(0).len().saturating_mul(arguments.text(1).len()))?;
    let present = arguments.items(0).iter().filter(|item| **item != Value::Null);
    Ok(string(Vec::from_iter(present.map(|item| text_of(item, of, PgType::of(of)))).join(arguments.text(1))))
}

fn split(arguments: &Arguments<'_>) -> Computed<Value> {
    match [0, 1].map(|at| arguments.value(at).as_str()) {
        [None, _] => Ok(Value::Null),
        [Some(""), _] => arguments.array([]),
        [Some(text), None] => arguments.array(text.chars().map(string)),
        [Some(text), Some("")] => arguments.array([string(text)]),
        [Some(text), Some(delimiter)] => arguments.array(text.split(delimiter).map(string)),
    }
}

/// Returns the part of a text that fits a length, and the filling for the rest.
fn padding(arguments: &Arguments<'_>) -> Computed<[String; 2]> {
    let length = usize::try_from(arguments.integer(1)).unwrap_or(0);
    let own = String::from_iter(arguments.text(0).chars().take(length));
    let missing = limited(length - own.chars().count())?;
    Ok([own, arguments.value(2).as_str().unwrap_or(" ").chars().cycle().take(missing).collect()])
}

fn capitalized(arguments: &Arguments<'_>) -> Computed<Value> {
    let mut is_in_word = false;
    let letter = |letter: char| {
        let was_in_word = std::mem::replace(&mut is_in_word, letter.is_ascii_alphanumeric());
        if was_in_word { letter.to_ascii_lowercase() } else { letter.to_ascii_uppercase() }
    };
    Ok(string(String::from_iter(arguments.text(0).chars().map(letter))))
}

fn part(arguments: &Arguments<'_>) -> Computed<Value> {
    let (start, length) = (arguments.integer(1), arguments.integer_or(2, i64::MAX));
    if length < 0 {
        return Err(bad("the length must not be negative"));
    }
    let [start, end] =
        [start, start.saturating_add(length)].map(|at| usize::try_from(at.saturating_sub(1)).unwrap_or(0));
    Ok(string(String::from_iter(arguments.text(0).chars().take(end).skip(start))))
}

fn replaced(arguments: &Arguments<'_>) -> Computed<Value> {
    let [text, old, new] = [0, 1, 2].map(|at| arguments.text(at));
    if old.is_empty() {
        return Ok(string(text));
    }
    limited(text.matches(old).count().saturating_mul(new.len()))?;
    Ok(string(text.replace(old, new)))
}

fn java_pattern(arguments: &Arguments<'_>) -> Computed<Value> {
    let pattern = arguments.text(0);
    let differs = |what: &str| bad(format!("{what} in a regular expression is not supported"));
    if let Some(part) =
        ["[:", "[.", "[=", "&&", "(?", "***", "[]", "[^]", "*+", "++", "?+"].iter().find(|it| pattern.contains(**it))
    {
        return Err(differs(part));
    }
    let ignores_case = arguments.text(1).contains('i');
    let mut java = if ignores_case { "(?si)" } else { "(?s)" }.to_owned();
    let mut is_in_brackets = false;
    let mut letters = pattern.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => match letters.next() {
                Some(next) if !next.is_alphanumeric() || "dDsSwWnrt".contains(next) => java.extend([letter, next]),
                next => return Err(differs(&String::from_iter([letter].into_iter().chain(next)))),
            },
            '$' if !is_in_brackets => java += r"\z",
            // In the collation C, only the letters of ASCII have another case.
            _ if ignores_case && !letter.is_ascii() && is_in_brackets => {
                return Err(differs("ignoring the case of brackets with characters outside of ASCII"));
            }
            _ if ignores_case && !letter.is_ascii() => java.extend("(?-i:".chars().chain([letter, ')'])),
            '[' if is_in_brackets => java += r"\[",
            _ => {
                is_in_brackets = letter == '[' || is_in_brackets && letter != ']';
                java.push(letter);
            }
        }
    }
    Ok(string(java))
}

fn zone(arguments: &Arguments<'_>) -> Computed<Value> {
    let name = arguments.text(0);
    match name.split_at_checked(1) {
        Some(("+", offset)) if offset.len() != 4 || offset.contains(':') => Ok(string(format!("-{offset}"))),
        Some(("-", offset)) if offset.len() != 4 || offset.contains(':') => Ok(string(format!("+{offset}"))),
        _ if name.contains('/') => Ok(string(name)),
        _ if name.eq_ignore_ascii_case("UTC") || name.eq_ignore_ascii_case("GMT") => Ok(string("UTC")),
        _ => Err(bad("the zone must be UTC, an offset, or a name such as Europe/Berlin")),
    }
}

fn quoted(arguments: &Arguments<'_>) -> Computed<Value> {
    let name = arguments.text(0);
    let is_plain = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'))
        && KEYWORDS.split(' ').all(|word| word != name);
    Ok(string(if is_plain { name.to_owned() } else { format!("\"{}\"", name.replace('"', "\"\"")) }))
}
