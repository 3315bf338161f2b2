//! The functions of strings that PostgreSQL has beyond those of ksqlDB.

use super::Arguments;
use super::FunctionBody::Strict;
use super::call::{count, limited, string};
use crate::types::{Computed, bad};
use ottla_connector::Value;

functions! {
    "TEXTCAT" "STRING... -> STRING | BYTES... -> BYTES" "Joins the arguments, or returns null if one is null. The operator `||` does the same."
        "TEXTCAT('a', 'b')" => r#""ab""#, Strict(|it| super::strings::joined(it, 0, &[]));
    "LEFT" "STRING, BIGINT -> STRING" "Returns the first n characters. A negative n removes that many characters from the end."
        "LEFT('stream', 3)" => r#""str""#, Strict(|it| Ok(string(String::from_iter(it.text(0).chars().take(kept(it))))));
    "RIGHT" "STRING, BIGINT -> STRING" "Like `LEFT`, from the end." "RIGHT('stream', -2)" => r#""ream""#,
        Strict(|it| Ok(string(String::from_iter(it.text(0).chars().skip(it.text(0).chars().count() - kept(it))))));
    "BTRIM" "STRING, [STRING] -> STRING" "Removes spaces, or the characters of the second text, from both ends." "BTRIM('xxaxy', 'xy')" => r#""a""#,
        Strict(|it| Ok(string(it.text(0).trim_matches(trimmed(it)))));
    "LTRIM" "STRING, [STRING] -> STRING" "Like `BTRIM`, at the start." "LTRIM('007', '0')" => r#""7""#,
        Strict(|it| Ok(string(it.text(0).trim_start_matches(trimmed(it)))));
    "RTRIM" "STRING, [STRING] -> STRING" "Like `BTRIM`, at the end." "RTRIM(' a ')" => r#"" a""#,
        Strict(|it| Ok(string(it.text(0).trim_end_matches(trimmed(it)))));
    "SPLIT_PART" "STRING, STRING, INT -> STRING" "Returns the part at a position between delimiters, or an empty text. A negative position counts from the end."
        "SPLIT_PART('ada@example.org', '@', 2)" => r#""example.org""#, Strict(split_part);
    "STRPOS" "STRING, STRING -> INT" "Returns the position of the second text in the first, or 0. `POSITION(second IN first)` is the same."
        "STRPOS('größe', 'e')" => "5", Strict(|it| Ok(count(it.text(0).find(it.text(1)).map_or(0, |at| it.text(0)[..at].chars().count() + 1))));
    "STARTS_WITH" "STRING, STRING -> BOOLEAN" "Returns whether a text begins with another." "STARTS_WITH('stream', 'str')" => "true",
        Strict(|it| Ok(Value::Boolean(it.text(0).starts_with(it.text(1)))));
    "REVERSE" "STRING -> STRING" "Returns the characters in the opposite order." "REVERSE('abc')" => r#""cba""#,
        Strict(|it| Ok(string(String::from_iter(it.text(0).chars().rev()))));
    "REPEAT" "STRING, BIGINT -> STRING" "Repeats a text." "REPEAT('ab', 2)" => r#""abab""#, Strict(repeated);
    "ASCII" "STRING -> INT" "Returns the code of the first character, or 0." "ASCII('A')" => "65",
        Strict(|it| Ok(count(it.text(0).chars().next().map_or(0, |letter| letter as usize))));
    "OCTET_LENGTH" "STRING -> INT | BYTES -> INT" "Returns the number of bytes." "OCTET_LENGTH('é')" => "2", Strict(|it| Ok(count(it.bytes(0).len())));
}

/// Returns how many characters `LEFT` or `RIGHT` returns.
fn kept(arguments: &Arguments<'_>) -> usize {
    let length = arguments.text(0).chars().count() as i64;
    let wanted = arguments.integer(1);
    if wanted < 0 { length + wanted } else { wanted }.clamp(0, length) as usize
}

fn trimmed(arguments: &Arguments<'_>) -> impl Fn(char) -> bool {
    let letters: std::collections::BTreeSet<char> = arguments.value(1).as_str().unwrap_or(" ").chars().collect();
    move |letter| letters.contains(&letter)
}

fn split_part(arguments: &Arguments<'_>) -> Computed<Value> {
    let [text, delimiter] = [0, 1].map(|at| arguments.text(at));
    let parts = || text.splitn(if delimiter.is_empty() { 1 } else { usize::MAX }, delimiter);
    let at = match arguments.integer(2) {
        0 => return Err(bad("the position must not be 0")),
        position @ 1.. => position - 1,
        position => parts().count() as i64 + position,
    };
    Ok(string(usize::try_from(at).ok().and_then(|at| parts().nth(at)).unwrap_or_default()))
}

fn repeated(arguments: &Arguments<'_>) -> Computed<Value> {
    let times = usize::try_from(arguments.integer(1)).unwrap_or(0);
    limited(times.saturating_mul(arguments.text(0).len()))?;
    Ok(string(arguments.text(0).repeat(times)))
}
