//! Translates the RE2 syntax that Kafka accepts for the `regex` crate. Topic names are ASCII, so Unicode classes are
//! reduced to their ASCII part, and other characters match nothing.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::iter::Peekable;
use std::str::Chars;

const CHAR_RANGE: &str = "invalid character class range";
const ESCAPE: &str = "invalid escape sequence";
const NAMED_CAPTURE: &str = "invalid named capture";
const DUPLICATE_NAME: &str = "duplicate capture group name";
const PERL_SYNTAX: &str = "invalid or unsupported Perl syntax";
const REPEATED_REPEAT: &str = "invalid nested repetition operator";
const REPEAT_COUNT: &str = "invalid repeat count";
const MISSING_ARGUMENT: &str = "missing argument to repetition operator";
const MISSING_BRACKET: &str = "missing closing ]";
const MISSING_PARENTHESIS: &str = "missing closing )";
const TRAILING_BACKSLASH: &str = "trailing backslash at end of expression";
/// A parenthesis that closes nothing.
const INTERNAL: &str = "regexp/syntax: internal error";

/// Most repetitions that may be counted.
const REPEATS_MAX: u32 = 1000;
/// Most characters that are read for a repetition count.
const COUNTS_LEN_MAX: usize = 20;
/// Stands for every character beyond ASCII: no name has this byte.
const BEYOND_ASCII: u32 = 0x80;

/// General categories without any ASCII character that a topic's name may have.
const EMPTY_CATEGORIES: &str = "C Cc Cf Co Cs Lm Lo Lt M Mc Me Mn Nl No Pe Pf Pi Ps S Sc Sk Sm So Z Zl Zp Zs";
/// Scripts without any ASCII character.
const EMPTY_SCRIPTS: &str = "Arabic Armenian Avestan Balinese Bamum Batak Bengali Bopomofo Brahmi Braille Buginese Buhid \
    Canadian_Aboriginal Carian Cham Cherokee Coptic Cuneiform Cypriot Cyrillic Deseret Devanagari Egyptian_Hieroglyphs \
    Ethiopic Georgian Glagolitic Gothic Greek Gujarati Gurmukhi Han Hangul Hanunoo Hebrew Hiragana Imperial_Aramaic \
    Inherited Inscriptional_Pahlavi Inscriptional_Parthian Javanese Kaithi Kannada Katakana Kayah_Li Kharoshthi Khmer Lao \
    Lepcha Limbu Linear_B Lisu Lycian Lydian Malayalam Mandaic Meetei_Mayek Mongolian Myanmar New_Tai_Lue Nko Ogham \
    Ol_Chiki Old_Italic Old_Persian Old_South_Arabian Old_Turkic Oriya Osmanya Phags_Pa Phoenician Rejang Runic Samaritan \
    Saurashtra Shavian Sinhala Sundanese Syloti_Nagri Syriac Tagalog Tagbanwa Tai_Le Tai_Tham Tai_Viet Tamil Telugu Thaana \
    Thai Tibetan Tifinagh Ugaritic Unknown Vai Yi";
/// Letters of `[:^xdigit:]`.
const POSIX_LEN_MAX: usize = 11;
const POSIX_CLASSES: &str = "alnum alpha ascii blank cntrl digit graph lower print punct space upper word xdigit";

/// Returns the pattern in the syntax of `regex`, or the error text of Kafka's library.
pub(super) fn translate(pattern: &str) -> Result<String, &'static str> {
    let out = String::with_capacity(4 * pattern.len());
    let mut reader = Reader { rest: pattern.chars().peekable(), out, names: BTreeSet::new() };
    reader.expression()?;
    Ok(reader.out)
}

/// The element before a repetition operator.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Before {
    Nothing,
    Item,
    Repetition,
}

struct Reader<'p> {
    rest: Peekable<Chars<'p>>,
    out: String,
    /// Of groups.
    names: BTreeSet<String>,
}

impl Reader<'_> {
    fn expression(&mut self) -> Result<(), &'static str> {
        let mut before = Before::Nothing;
        let mut depth = 0_u32;
        while let Some(letter) = self.rest.next() {
            before = match letter {
                '(' => {
                    depth += u32::from(self.opens_group()?);
                    Before::Nothing
                }
                ')' => {
                    depth = depth.checked_sub(1).ok_or(INTERNAL)?;
                    self.out.push(')');
                    Before::Item
                }
                '|' => {
                    self.out.push('|');
                    Before::Nothing
                }
                '*' | '+' | '?' => self.repeat(before, &letter.to_string())?,
                '{' => match self.counts()? {
                    Some(counts) => self.repeat(before, &counts)?,
                    None => self.literal('{'),
                },
                '[' => {
                    self.class()?;
                    Before::Item
                }
                '\\' => self.escape()?,
                '.' | '^' | '$' => {
                    self.out.push(letter);
                    Before::Item
                }
                letter => self.literal(letter),
            };
        }
        if depth == 0 { Ok(()) } else { Err(MISSING_PARENTHESIS) }
    }

    fn literal(&mut self, letter: char) -> Before {
        self.code(u32::from(letter));
        Before::Item
    }

    fn code(&mut self, code: u32) {
        write!(self.out, "\\x{:02X}", code.min(BEYOND_ASCII)).expect("a string takes what is written to it");
    }

    fn repeat(&mut self, before: Before, operator: &str) -> Result<Before, &'static str> {
        match before {
            Before::Nothing => return Err(MISSING_ARGUMENT),
            Before::Repetition => return Err(REPEATED_REPEAT),
            Before::Item => self.out.push_str(operator),
        }
        if self.rest.next_if_eq(&'?').is_some() {
            self.out.push('?');
        }
        Ok(Before::Repetition)
    }

    /// Reads `{2}`, `{2,}` or `{2,3}`. Returns None if the brace is a literal.
    fn counts(&mut self) -> Result<Option<String>, &'static str> {
        let ahead: String = self.rest.clone().take(COUNTS_LEN_MAX).take_while(|letter| *letter != '}').collect();
        let (least, most) = ahead.split_once(',').unwrap_or((&ahead, &ahead));
        let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        let is_closed = self.rest.clone().nth(ahead.chars().count()) == Some('}');
        if !is_closed || !is_number(least) || !(most.is_empty() || is_number(most)) {
            return Ok(None);
        }
        let number = |text: &str| text.parse().ok().filter(|number: &u32| *number <= REPEATS_MAX).ok_or(REPEAT_COUNT);
        let least = number(least)?;
        if !most.is_empty() && number(most)? < least {
            return Err(REPEAT_COUNT);
        }
        self.rest.nth(ahead.len());
        Ok(Some(format!("{{{ahead}}}")))
    }

    /// Reads what follows `(`. Returns false for flags that apply to the rest of the enclosing group. Group names are
    /// ignored.
    fn opens_group(&mut self) -> Result<bool, &'static str> {
        self.out.push('(');
        if self.rest.next_if_eq(&'?').is_none() {
            return Ok(true);
        }
        self.out.push('?');
        if self.is_named() {
            self.name()?;
            self.out.push(':');
            return Ok(true);
        }
        let (mut on, mut off) = (BTreeSet::new(), BTreeSet::new());
        let (mut is_off, mut is_whole) = (false, true);
        let end = loop {
            match self.rest.next().ok_or(PERL_SYNTAX)? {
                end @ (':' | ')') if is_whole => break end,
                letter @ ('i' | 'm' | 's' | 'U') => {
                    is_whole = true;
                    if is_off { &mut off } else { &mut on }.insert(letter);
                }
                '-' if !is_off => (is_off, is_whole) = (true, false),
                _ => return Err(PERL_SYNTAX),
            }
        };
        self.out.extend(on.difference(&off));
        if is_off {
            self.out.push('-');
            self.out.extend(&off);
        }
        let is_empty = on.is_empty() && off.is_empty() && end == ')';
        if is_empty {
            self.out.push(':');
        }
        self.out.push(end);
        Ok(end == ':')
    }

    /// Passes over `P<` or `<` of a named group.
    fn is_named(&mut self) -> bool {
        let mut ahead = self.rest.clone();
        let _ = ahead.next_if_eq(&'P');
        let is_named = ahead.next() == Some('<');
        if is_named {
            self.rest = ahead;
        }
        is_named
    }

    fn name(&mut self) -> Result<(), &'static str> {
        let mut name = String::new();
        loop {
            match self.rest.next() {
                Some('>') if !name.is_empty() => break,
                Some(letter) if letter.is_ascii_alphanumeric() || letter == '_' => name.push(letter),
                Some(_) | None => return Err(NAMED_CAPTURE),
            }
        }
        if self.names.insert(name) { Ok(()) } else { Err(DUPLICATE_NAME) }
    }

    /// Reads an escape outside a class.
    fn escape(&mut self) -> Result<Before, &'static str> {
        match self.rest.peek().copied() {
            None => return Err(TRAILING_BACKSLASH),
            Some(letter @ ('A' | 'b' | 'B' | 'z')) => {
                self.rest.next();
                // Without the group, `regex` would read following braces as part of the escape.
                write!(self.out, "(?:\\{letter})").expect("a string takes what is written to it");
            }
            Some('Q') => {
                self.rest.next();
                return Ok(self.quoted());
            }
            Some(_) if self.known_class()? => {}
            Some(_) => {
                let code = self.escaped()?;
                self.code(code);
            }
        }
        Ok(Before::Item)
    }

    /// Reads the literal text between `\Q` and `\E`.
    fn quoted(&mut self) -> Before {
        let mut before = Before::Nothing;
        while let Some(letter) = self.rest.next() {
            if letter == '\\' && self.rest.next_if_eq(&'E').is_some() {
                break;
            }
            before = self.literal(letter);
        }
        before
    }

    /// Reads a class escape such as `\d`, `\pL` or `\P{Greek}`. It means the same inside and outside brackets.
    fn known_class(&mut self) -> Result<bool, &'static str> {
        match self.rest.peek().copied() {
            Some(letter @ ('d' | 'D' | 's' | 'S' | 'w' | 'W')) => {
                self.rest.next();
                self.out.push('\\');
                self.out.push(letter);
                Ok(true)
            }
            Some(letter @ ('p' | 'P')) => {
                self.rest.next();
                self.property(letter == 'P')?;
                Ok(true)
            }
            Some(_) | None => Ok(false),
        }
    }

    fn property(&mut self, is_negated: bool) -> Result<(), &'static str> {
        let mut name = String::new();
        match self.rest.next().ok_or(CHAR_RANGE)? {
            '{' => loop {
                match self.rest.next().ok_or(CHAR_RANGE)? {
                    '}' => break,
                    letter => name.push(letter),
                }
            },
            letter => name.push(letter),
        }
        let plain = name.strip_prefix('^').unwrap_or(&name);
        let is_negated = is_negated != (plain.len() < name.len());
        let members = members(plain).ok_or(CHAR_RANGE)?;
        let sign = if is_negated { "^" } else { "" };
        // `regex` has no empty class, so add a byte that no topic name contains.
        write!(self.out, "[{sign}\\x80{members}]").expect("a string takes what is written to it");
        Ok(())
    }

    /// Reads an escape that denotes one character.
    fn escaped(&mut self) -> Result<u32, &'static str> {
        let letter = self.rest.next().ok_or(TRAILING_BACKSLASH)?;
        let code = match letter {
            '1'..='7' if !matches!(self.rest.peek(), Some('0'..='7')) => return Err(ESCAPE),
            '0'..='7' => {
                let mut code = u32::from(letter) - u32::from('0');
                for _ in 0..2 {
                    let Some(digit) = self.rest.next_if(|next| next.is_digit(8)) else { break };
                    code = code * 8 + digit.to_digit(8).unwrap_or_default();
                }
                code
            }
            'x' => return self.hexadecimal(),
            'a' => 7,
            'f' => 12,
            'n' => 10,
            'r' => 13,
            't' => 9,
            'v' => 11,
            letter if letter.is_ascii_alphanumeric() || !letter.is_ascii() => return Err(ESCAPE),
            letter => u32::from(letter),
        };
        Ok(code)
    }

    /// `x41` or `x{41}` without the x.
    fn hexadecimal(&mut self) -> Result<u32, &'static str> {
        let has_braces = self.rest.next_if_eq(&'{').is_some();
        let mut digits = String::new();
        while digits.len() < if has_braces { 8 } else { 2 } {
            let Some(digit) = self.rest.next_if(char::is_ascii_hexdigit) else { break };
            digits.push(digit);
        }
        let is_whole = if has_braces { self.rest.next() == Some('}') } else { digits.len() == 2 };
        let code = u32::from_str_radix(&digits, 16).ok().filter(|code| *code <= u32::from(char::MAX));
        code.filter(|_| is_whole).ok_or(ESCAPE)
    }

    /// Behind `[`.
    fn class(&mut self) -> Result<(), &'static str> {
        self.out.push('[');
        if self.rest.next_if_eq(&'^').is_some() {
            self.out.push('^');
        }
        let mut is_first = true;
        loop {
            match self.rest.peek().copied().ok_or(MISSING_BRACKET)? {
                ']' if !is_first => break,
                '[' if self.posix()? => {}
                _ => self.range()?,
            }
            is_first = false;
        }
        self.rest.next();
        self.out.push(']');
        Ok(())
    }

    /// `[:alpha:]` within a class.
    fn posix(&mut self) -> Result<bool, &'static str> {
        let ahead: String = self.rest.clone().take(POSIX_LEN_MAX).collect();
        let Some((name, _)) = ahead.strip_prefix("[:").and_then(|behind| behind.split_once(":]")) else {
            return Ok(false);
        };
        if !POSIX_CLASSES.split(' ').any(|known| known == name.strip_prefix('^').unwrap_or(name)) {
            return Err(CHAR_RANGE);
        }
        write!(self.out, "[:{name}:]").expect("a string takes what is written to it");
        self.rest.nth(name.len() + 3);
        Ok(true)
    }

    /// `a`, `a-z` or `\d` within a class.
    fn range(&mut self) -> Result<(), &'static str> {
        if self.rest.peek() == Some(&'\\') {
            let whole = self.rest.clone();
            self.rest.next();
            if self.known_class()? {
                return Ok(());
            }
            self.rest = whole;
        }
        let first = self.member()?;
        let mut ahead = self.rest.clone();
        let is_range = ahead.next() == Some('-') && ahead.next().is_some_and(|next| next != ']');
        self.code(first);
        if is_range {
            self.rest.next();
            let last = self.member()?;
            if last < first {
                return Err(CHAR_RANGE);
            }
            self.out.push('-');
            self.code(last);
        }
        Ok(())
    }

    fn member(&mut self) -> Result<u32, &'static str> {
        match self.rest.next().ok_or(MISSING_BRACKET)? {
            '\\' => self.escaped(),
            letter => Ok(u32::from(letter)),
        }
    }
}

/// Returns the characters of a general category or script that topic names can contain, or None for an unknown name.
fn members(name: &str) -> Option<&'static str> {
    match name {
        "L" | "Latin" => Some("A-Za-z"),
        "Lu" => Some("A-Z"),
        "Ll" => Some("a-z"),
        "N" | "Nd" => Some("0-9"),
        "P" => Some("._\\-"),
        "Pc" => Some("_"),
        "Pd" => Some("\\-"),
        "Po" => Some("."),
        "Common" => Some("0-9._\\-"),
        "Any" => Some("\\x00-\\x7F"),
        name => EMPTY_CATEGORIES.split(' ').chain(EMPTY_SCRIPTS.split(' ')).any(|known| known == name).then_some(""),
    }
}
