//! Rewrites the parts of Java's patterns that the library reads in another way.

use super::SyntaxError;

const INCOMPLETE: &str = "an escape is incomplete";
/// Classes that `\p{…}` limits to ASCII in Java.
const POSIX: [&str; 13] = [
    "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl", "XDigit",
    "Space",
];
/// Members of the classes with one letter. The capital letter stands for the complement.
const SHORT: [(char, &str); 5] = [
    ('w', "0-9A-Za-z_"),
    ('d', "0-9"),
    ('s', r"\x20\x09-\x0D"),
    ('h', r"\x20\x09\x{A0}\x{1680}\x{180E}\x{2000}-\x{200A}\x{202F}\x{205F}\x{3000}"),
    ('v', r"\x0A-\x0D\x{85}\x{2028}\x{2029}"),
];

/// Returns the pattern with `\p{Digit}` for `[:digit:]`, `\P{Digit}` for `[:^digit:]`, and so on.
pub(super) fn named_classes_for_java(pattern: &str) -> String {
    let mut java = pattern.replace("[:word:]", r"\w").replace("[:^word:]", r"\W");
    for class in POSIX {
        let name = class.to_ascii_lowercase();
        java = java.replace(&format!("[:{name}:]"), &format!(r"\p{{{class}}}"));
        java = java.replace(&format!("[:^{name}:]"), &format!(r"\P{{{class}}}"));
    }
    java
}

/// Returns a pattern that matches exactly this text.
#[must_use]
pub fn quote(text: &str) -> String {
    text.chars().map(|char| if char.is_alphanumeric() || char == '_' { char.into() } else { literal(char) }).collect()
}

/// Returns the pattern in the library's syntax. Its groups are balanced, so it can be put into another group.
pub(super) fn translate(java: &str) -> Result<String, SyntaxError> {
    let mut out = String::new();
    let mut rest = java;
    let mut open_groups = 0_usize;
    while let Some(char) = take(&mut rest) {
        match char {
            '\\' => out.push_str(&escape(&mut rest).ok_or_else(|| wrong(INCOMPLETE))?),
            '[' => class(&mut rest, &mut out)?,
            '(' if has_unicode_flag(rest) => {
                return Err(wrong(r"the flag U is not supported: use classes such as \p{L}"));
            }
            '{' if !is_repetition(rest) => return Err(wrong("Illegal repetition")),
            '(' => {
                open_groups += 1;
                out.push(char);
            }
            ')' => {
                open_groups = open_groups.checked_sub(1).ok_or_else(|| wrong("Unmatched closing ')'"))?;
                out.push(char);
            }
            _ => out.push(char),
        }
    }
    if open_groups == 0 { Ok(out) } else { Err(wrong("Unclosed group")) }
}

/// Translates a class and the classes in it. Its first `[` is taken already.
fn class(rest: &mut &str, out: &mut String) -> Result<(), SyntaxError> {
    let mut depth = 1_usize;
    open_class(rest, out);
    while depth > 0 {
        match take(rest).ok_or_else(|| wrong("Unclosed character class"))? {
            '\\' => out.push_str(&escape(rest).ok_or_else(|| wrong(INCOMPLETE))?),
            '[' => {
                depth += 1;
                open_class(rest, out);
            }
            ']' => {
                depth -= 1;
                out.push(']');
            }
            // The library reads `[:alpha:]` as a named class, even with escaped colons. A second colon prevents that.
            ':' if rest.starts_with(']') => out.push_str("::"),
            // It reads `~~` and `--` as operators.
            '~' => out.push_str(&literal('~')),
            '-' if out.ends_with('-') => out.push_str(&literal('-')),
            char => out.push(char),
        }
    }
    Ok(())
}

/// A `]` or a `-` at the start of a class is a member.
fn open_class(rest: &mut &str, out: &mut String) {
    out.push('[');
    if rest.starts_with('^') {
        out.extend(take(rest));
    }
    if rest.starts_with([']', '-']) {
        out.extend(take(rest).map(literal));
    }
}

/// Returns whether the text behind a `{` is `n}`, `n,}` or `n,m}` with n ≤ m. The library takes others literally.
fn is_repetition(rest: &str) -> bool {
    let Some((range, _)) = rest.split_once('}') else { return false };
    let (least, most) = range.split_once(',').unwrap_or((range, ""));
    least.parse::<u32>().is_ok_and(|least| most.is_empty() || most.parse().is_ok_and(|most: u32| least <= most))
}

fn wrong(reason: &str) -> SyntaxError {
    SyntaxError(reason.to_owned())
}

/// Returns whether a group begins with the flag `U`, by which the library would swap greedy and lazy.
fn has_unicode_flag(group: &str) -> bool {
    group
        .strip_prefix('?')
        .is_some_and(|flags| flags.chars().take_while(char::is_ascii_alphabetic).any(|flag| flag == 'U'))
}

/// Translates the escape after a backslash.
fn escape(rest: &mut &str) -> Option<String> {
    let char = take(rest)?;
    let not = if char.is_ascii_uppercase() { "^" } else { "" };
    if let Some((_, members)) = SHORT.iter().find(|(letter, _)| letter.eq_ignore_ascii_case(&char)) {
        return Some(format!("[{not}{members}]"));
    }
    Some(match char {
        'p' | 'P' if rest.starts_with('{') => {
            let (name, after) = rest[1..].split_once('}')?;
            *rest = after;
            match POSIX.contains(&name) {
                true => format!("[{not}[:{}:]]", name.to_ascii_lowercase()),
                false => format!(r"\{char}{{{}}}", name.strip_prefix("Is").unwrap_or(name)),
            }
        }
        'x' if rest.starts_with('{') => {
            let (digits, after) = rest[1..].split_once('}')?;
            *rest = after;
            literal(char::from_u32(u32::from_str_radix(digits, 16).ok()?)?)
        }
        'Q' => {
            let (quoted, after) = rest.split_once(r"\E").unwrap_or((rest, ""));
            *rest = after;
            quoted.chars().map(literal).collect()
        }
        '0' => literal(char::from(u8::try_from(number(rest, 8, 256)?).ok()?)),
        'c' => literal(char::from(u8::try_from(take(rest)?).ok()? ^ 0x40)),
        _ if char.is_ascii_alphanumeric() => format!(r"\{char}"),
        _ => literal(char),
    })
}

fn literal(char: char) -> String {
    format!(r"\x{{{:X}}}", u32::from(char))
}

/// Takes up to three digits, as long as their number stays below `end`.
pub(super) fn number(rest: &mut &str, radix: u32, end: usize) -> Option<usize> {
    let digits = rest.chars().take(3).take_while(|char| char.is_digit(radix)).count();
    let read =
        |length| Some((length, usize::from_str_radix(&rest[..length], radix).ok().filter(|number| *number < end)?));
    let (length, number) = (1..=digits).rev().find_map(read)?;
    *rest = &rest[length..];
    Some(number)
}

pub(super) fn take(rest: &mut &str) -> Option<char> {
    let mut chars = rest.chars();
    let first = chars.next();
    *rest = chars.as_str();
    first
}
