//! Functions with the regular expressions of Java.

use super::Arguments;
use super::FunctionBody::Strict;
use super::aggregates::items;
use super::call::{limited, string};
use crate::types::{Computed, bad};
use ottla_connector::Value;
use ottla_java::pattern::{Replacement, Search};
use std::sync::Arc;

/// The classes of POSIX, by their names in Java.
const CLASSES: [&str; 12] =
    ["Alnum", "Alpha", "Blank", "Cntrl", "Digit", "Graph", "Lower", "Print", "Punct", "Space", "Upper", "XDigit"];

functions! {
    "REGEXP_EXTRACT" "STRING, STRING, [INT] -> STRING"
        "Returns the first match of a pattern in a text, or one group of that match." r"REGEXP_EXTRACT('#(\d+)', 'order #42', 1)" => r#""42""#,
        Strict(|it| groups(it, 1).map(|found| items(&found).first().cloned().unwrap_or_default()));
    "REGEXP_EXTRACT_ALL" "STRING, STRING, [INT] -> ARRAY<STRING>" "Like `REGEXP_EXTRACT`, for all matches."
        r"REGEXP_EXTRACT_ALL('\d', 'a1b2')" => r#"["1","2"]"#, Strict(|it| groups(it, usize::MAX));
    "REGEXP_REPLACE" "STRING, STRING, STRING, [STRING] -> STRING"
        r"Replaces each match of a pattern in a text. In the replacement, `$1` stands for the first group. With flags, it follows PostgreSQL: the group is `\1`, only `'g'` replaces more than the first match, and `'i'` ignores the case."
        r"REGEXP_REPLACE('a1b2', '(\d)', '<$1>')" => r#""a<1>b<2>""#, Strict(replaced);
    "REGEXP_LIKE" "STRING, STRING, [STRING] -> BOOLEAN"
        "Returns whether a pattern matches a part of a text, as the operator `~` does. The flag `'i'` ignores the case, as `~*` does."
        "REGEXP_LIKE('Ada', '^a', 'i')" => "true", Strict(is_found);
    "REGEXP_SPLIT_TO_ARRAY" "STRING, STRING -> ARRAY<STRING>" "Splits a text at each match of a pattern."
        r"REGEXP_SPLIT_TO_ARRAY('a, b,c', ',\s*')" => r#"["a","b","c"]"#, Strict(split);
}

fn pattern(arguments: &Arguments<'_>, at: usize) -> Computed<Arc<Search>> {
    arguments.compiled(at, compile)
}

pub(super) fn compile(text: &str) -> Computed<Search> {
    Search::new(text).map_err(|why| bad(format!("the pattern is wrong: {why}")))
}

fn groups(arguments: &Arguments<'_>, matches_max: usize) -> Computed<Value> {
    let group = usize::try_from(arguments.integer(2)).map_err(|_| bad("the number of the group is negative"))?;
    let pattern = pattern(arguments, 0)?;
    let found = pattern.groups(arguments.text(1), group).take(matches_max);
    arguments.try_array(found.map(|group| Ok(group.map_err(bad)?.map_or(Value::Null, string))))
}

fn is_found(arguments: &Arguments<'_>) -> Computed<Value> {
    let pattern = match arguments.text(2) {
        "" => pattern(arguments, 1)?,
        "i" => Arc::clone(&*arguments.compiled(1, |text| compile(&format!("(?iu){text}")).map(Arc::new))?),
        _ => return Err(bad("the only flag is 'i'")),
    };
    let first = pattern.groups(arguments.text(0), 0).next().transpose().map_err(bad)?;
    Ok(Value::Boolean(first.is_some()))
}

fn replaced(arguments: &Arguments<'_>) -> Computed<Value> {
    let (text, flags) = (arguments.text(0), arguments.value(3).as_str());
    let (pattern, java) = match flags {
        None => (pattern(arguments, 1)?, arguments.text(2).to_owned()),
        Some(flags) => (flagged_pattern(arguments, flags)?, java_replacement(arguments.text(2))),
    };
    let replacement = Replacement::new(&pattern, &java).map_err(bad)?;
    let copies = java.matches('$').count().saturating_sub(1).saturating_mul(text.len());
    limited(pattern.groups(text, 0).count().saturating_mul(arguments.text(2).len()).saturating_add(copies))?;
    let replace =
        if flags.is_none_or(|flags| flags.contains('g')) { Search::replace_all } else { Search::replace_first };
    replace(&pattern, text, &replacement).map(Value::String).map_err(bad)
}

/// As in PostgreSQL, a dot also matches the end of a line, and brackets may have classes such as `[:digit:]`.
fn flagged_pattern(arguments: &Arguments<'_>, flags: &str) -> Computed<Arc<Search>> {
    fn with_classes(modes: &str, text: &str) -> Computed<Search> {
        let java = |text: String, name: &&str| {
            text.replace(&format!("[:{}:]", name.to_lowercase()), &format!(r"\p{{{name}}}"))
        };
        compile(&CLASSES.iter().fold(format!("(?{modes}){text}"), java))
    }
    struct CaselessSearch(Arc<Search>);

    if flags.contains(|flag| !matches!(flag, 'g' | 'i')) {
        return Err(bad("the only flags are 'g' and 'i'"));
    }
    if !flags.contains('i') {
        return arguments.compiled(1, |text| with_classes("s", text));
    }
    // The type tells the last pattern apart from one with the same text and other flags.
    Ok(arguments.compiled(1, |text| Ok(CaselessSearch(with_classes("siu", text)?.into())))?.0.clone())
}

/// Translates a replacement of PostgreSQL, in which `\1` is a group, `\&` is the match, and `$` is itself.
fn java_replacement(text: &str) -> String {
    let mut java = String::new();
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        java.extend(match letters.next_if(|next| letter == '\\' && matches!(next, '1'..='9' | '&' | '\\')) {
            Some('&') => ['$', '0'],
            Some(group @ '1'..='9') => ['$', group],
            _ => ['\\', letter],
        });
    }
    java
}

fn split(arguments: &Arguments<'_>) -> Computed<Value> {
    if arguments.text(1).is_empty() {
        return arguments.array(arguments.text(0).chars().map(string));
    }
    arguments.array(pattern(arguments, 1)?.split(arguments.text(0)).map_err(bad)?.into_iter().map(string))
}
