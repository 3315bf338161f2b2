//! Why a statement is refused, and where in its text.

use ottla_host::setting::nearest;
use std::fmt::{self, Display};

/// The most characters of a line that an error shows on each side of its place.
const CONTEXT_CHARS_MAX: usize = 80;

/// The most names that an error lists.
const NAMES_MAX: usize = 12;

/// Bytes of a script.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Span {
    pub(crate) start: usize,
    pub(crate) end: usize,
}

/// Expressions are equal wherever they stand.
impl PartialEq for Span {
    fn eq(&self, _: &Span) -> bool {
        true
    }
}

/// A statement that is wrong, or that the cluster cannot carry out.
#[derive(Clone, PartialEq, Debug, thiserror::Error)]
#[error("{message}")]
pub struct SqlError {
    message: String,
    span: Option<Span>,
    pub(crate) unknown_name: Option<UnknownName>,
    class: ErrorClass,
}

/// The kinds of errors between which a program can choose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ErrorClass {
    Other,
    Syntax,
    Unsupported,
    UnknownFunction,
    UnknownRelation,
    Denied,
    Ungrouped,
    BadValue,
    BadText,
    OutOfRange,
    DivisionByZero,
    OutOfMemory,
    Stopped,
}

/// A column or a source that an expression names, and that its query lacks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum UnknownName {
    /// It has no quotes, and nearly equals a known name.
    Misspelt,
    Other,
}

pub(crate) type Checked<T> = Result<T, SqlError>;

impl Span {
    pub(crate) fn to(self, last: Span) -> Span {
        Span { start: self.start, end: last.end }
    }

    pub(crate) fn error(self, message: impl Display) -> SqlError {
        SqlError { message: message.to_string(), span: Some(self), unknown_name: None, class: ErrorClass::Other }
    }

    /// Returns the error for a part of SQL that this dialect lacks.
    pub(crate) fn unsupported(self, feature: impl Display) -> SqlError {
        self.error(format!("{feature} is not supported")).of_class(ErrorClass::Unsupported)
    }
}

impl SqlError {
    /// Returns an error that belongs to no place in the statement.
    pub fn new(message: impl Display) -> SqlError {
        SqlError { message: message.to_string(), span: None, unknown_name: None, class: ErrorClass::Other }
    }

    /// Gives the error a class if it has none.
    pub(crate) fn of_class(self, class: ErrorClass) -> SqlError {
        if self.class == ErrorClass::Other { SqlError { class, ..self } } else { self }
    }

    pub(crate) fn is_of(&self, class: ErrorClass) -> bool {
        self.class == class
    }

    /// Returns the code that PostgreSQL has for such an error.
    pub fn sqlstate(&self) -> &'static str {
        match self.class {
            ErrorClass::Other if self.is_unknown_name() => "42703",
            ErrorClass::Other if self.span.is_some() => "42000",
            ErrorClass::Other => "58000",
            ErrorClass::Syntax => "42601",
            ErrorClass::Unsupported => "0A000",
            ErrorClass::UnknownFunction => "42883",
            ErrorClass::UnknownRelation => "42P01",
            ErrorClass::Denied => "42501",
            ErrorClass::Ungrouped => "42803",
            ErrorClass::BadValue => "22000",
            ErrorClass::BadText => "22P02",
            ErrorClass::OutOfRange => "22003",
            ErrorClass::DivisionByZero => "22012",
            ErrorClass::OutOfMemory => "53200",
            ErrorClass::Stopped => "57014",
        }
    }

    /// Returns the first byte of its place in the script.
    pub fn position(&self) -> Option<usize> {
        self.span.map(|span| span.start)
    }

    /// Returns the error for a feature of databases in a query that the operators of a stream compute.
    pub(crate) fn needs_end(span: Span, feature: &str, remedy: &str) -> SqlError {
        span.error(format!(
            "{feature} is not supported in a stored query, or beside EMIT, WINDOW or PARTITION BY; {remedy}"
        ))
    }

    /// Adds to an error within a subquery that the names of the query around it are not visible.
    pub(crate) fn in_subquery(self) -> SqlError {
        self.with_remark_on_name("a query in FROM, WITH or UNION cannot use the columns of an outer query")
    }

    /// Adds to an error about a name why that name may be unknown.
    pub(crate) fn with_remark_on_name(self, remark: &str) -> SqlError {
        let is_new = self.is_unknown_name() && !self.message.contains(remark);
        if is_new { SqlError { message: format!("{} ({remark})", self.message), ..self } } else { self }
    }

    pub(crate) fn is_unknown_name(&self) -> bool {
        self.unknown_name.is_some()
    }

    pub(crate) fn of_unknown_name(self, kind: UnknownName) -> SqlError {
        SqlError { unknown_name: Some(kind), ..self }
    }

    pub(crate) fn with_sentence(self, sentence: &str) -> SqlError {
        SqlError {
            message: format!("{}{} {sentence}", self.message, if self.message.ends_with('?') { "" } else { "." }),
            ..self
        }
    }

    /// Gives the error a place if it has none.
    pub(crate) fn or_at(self, span: Span) -> SqlError {
        SqlError { span: self.span.or(Some(span)), ..self }
    }

    /// Returns the message with its line of `script`, and with marks under its place.
    pub fn in_script<'a>(&'a self, script: &'a str) -> impl Display + 'a {
        fmt::from_fn(move |f| {
            let Some((span, (before, rest))) = self.span.and_then(|it| Some((it, script.split_at_checked(it.start)?)))
            else {
                return f.write_str(&self.message);
            };
            let shown = |letter: char| if letter.is_control() { ' ' } else { letter };
            let line = before.rsplit('\n').next().unwrap_or_default();
            let left = line.chars().skip(line.chars().count().saturating_sub(CONTEXT_CHARS_MAX));
            let left: String = left.filter(|letter| *letter != '\u{feff}').map(shown).collect();
            let right = rest.lines().next().unwrap_or_default().char_indices().take(CONTEXT_CHARS_MAX);
            let marks = right.clone().filter(|(at, _)| span.start + at < span.end).count().max(1);
            let right: String = right.map(|(_, letter)| shown(letter)).collect();
            writeln!(f, "line {}: {}", before.matches('\n').count() + 1, self.message)?;
            write!(f, "  {left}{right}\n  {}{}", " ".repeat(left.chars().count()), "^".repeat(marks))
        })
    }
}

/// Returns the end of a sentence about an unknown name: the nearest known name, or else all of them if they are few.
pub(crate) fn suggestion<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let known: Vec<&str> = known.into_iter().collect();
    let upper: Vec<String> = known.iter().map(|name| name.to_uppercase()).collect();
    let similar = nearest(&name.to_uppercase(), upper.iter().map(String::as_str));
    match upper.iter().position(|name| Some(name.as_str()) == similar) {
        Some(at) => format!("; did you mean {}?", known[at]),
        None if (1..=NAMES_MAX).contains(&known.len()) => format!("; there are: {}", known.join(", ")),
        None => String::new(),
    }
}
