//! Java's regular expressions and replacements, translated where the library reads the same text in another way.

use fancy_regex::{Captures, Regex};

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

/// A pattern of `java.util.regex`.
#[derive(Debug)]
pub(super) struct Pattern {
    anywhere: Regex,
    whole: Regex,
}

impl Pattern {
    /// Compiles a pattern.
    pub(super) fn new(java: &str) -> Result<Pattern, String> {
        let pattern = translate(java)?;
        let compile = |pattern: &str| Regex::new(pattern).map_err(|error| error.to_string());
        Ok(Pattern { anywhere: compile(&pattern)?, whole: compile(&format!(r"\A(?:{pattern})\z"))? })
    }

    /// Checks the named groups of a replacement. A misspelt name would give all clients the same principal.
    pub(super) fn check_replacement(&self, replacement: &str) -> Result<(), String> {
        let unescaped = replacement.replace(r"\\", "").replace(r"\$", "");
        let mut names = unescaped.split("${").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
        let unknown = names.find(|name| !self.whole.capture_names().any(|known| known == Some(name)));
        unknown.map_or(Ok(()), |name| Err(format!("No group with name {{{name}}}")))
    }

    /// Returns whether the pattern matches the whole text. Fails at the library's limit of backtracking.
    pub(super) fn matches(&self, text: &str) -> Result<bool, String> {
        self.whole.is_match(text).map_err(|error| error.to_string())
    }

    /// Replaces every match. Unlike the library, Java also replaces an empty match directly after another match.
    pub(super) fn replace_all(&self, text: &str, replacement: &str) -> Result<String, String> {
        let (mut out, mut copied, mut from) = (String::new(), 0, 0);
        while from <= text.len()
            && let Some(groups) = self.anywhere.captures_from_pos(text, from).map_err(|error| error.to_string())?
            && let Some(found) = groups.get(0)
        {
            out.push_str(text.get(copied..found.start()).unwrap_or_default());
            expand(&groups, replacement, &mut out);
            copied = found.end();
            let next = text[copied..].chars().next().map_or(1, char::len_utf8);
            from = if found.range().is_empty() { copied + next } else { copied };
        }
        Ok(out + &text[copied..])
    }
}

fn translate(java: &str) -> Result<String, String> {
    let (mut out, mut rest, mut depth) = (String::new(), java, 0_usize);
    while let Some(char) = take(&mut rest) {
        match char {
            '\\' => out.push_str(&escape(&mut rest).ok_or("an escape is incomplete")?),
            // Inside a class, the library reads `[:alpha:]` and `~~` as operators.
            ':' | '~' if depth > 0 => out.push_str(&literal(char)),
            '(' if depth == 0 && has_unicode_flag(rest) => {
                return Err(r"the flag U is not supported: use classes such as \p{L}".to_owned());
            }
            _ => {
                depth = (depth + usize::from(char == '[')).saturating_sub(usize::from(char == ']'));
                out.push(char);
            }
        }
    }
    Ok(out)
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
        'Q' => {
            let (quoted, after) = rest.split_once(r"\E").unwrap_or((rest, ""));
            *rest = after;
            quoted.chars().map(literal).collect()
        }
        '0' => literal(char::from(u8::try_from(number(rest, 8, 256)?).ok()?)),
        _ if char.is_ascii_alphanumeric() => format!(r"\{char}"),
        _ => literal(char),
    })
}

fn literal(char: char) -> String {
    format!(r"\x{{{:X}}}", u32::from(char))
}

/// Appends a replacement. As in Kafka, the number of a group that the pattern lacks stays as it is written.
fn expand(groups: &Captures<'_, str>, mut rest: &str, out: &mut String) {
    while let Some(char) = take(&mut rest) {
        match (char, rest.strip_prefix('{').and_then(|named| named.split_once('}'))) {
            ('\\', _) => out.extend(take(&mut rest)),
            ('$', Some((name, after))) => {
                out.extend(groups.name(name).map(|group| group.as_str()));
                rest = after;
            }
            ('$', None) => match number(&mut rest, 10, groups.len()) {
                Some(number) => out.extend(groups.get(number).map(|group| group.as_str())),
                None => out.push(char),
            },
            _ => out.push(char),
        }
    }
}

/// Takes up to three digits, as long as their number stays below `end`.
fn number(rest: &mut &str, radix: u32, end: usize) -> Option<usize> {
    let digits = rest.chars().take(3).take_while(|char| char.is_digit(radix)).count();
    let read =
        |length| Some((length, usize::from_str_radix(&rest[..length], radix).ok().filter(|number| *number < end)?));
    let (length, number) = (1..=digits).rev().find_map(read)?;
    *rest = &rest[length..];
    Some(number)
}

fn take(rest: &mut &str) -> Option<char> {
    let mut chars = rest.chars();
    let first = chars.next();
    *rest = chars.as_str();
    first
}
