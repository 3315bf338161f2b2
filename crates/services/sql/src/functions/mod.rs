//! The built-in functions. One row of a table declares a function: its signatures, its description, an example and its code.

/// Declares the rows of one subject.
macro_rules! functions {
    ($($name:literal $signatures:literal $doc:literal $example:literal => $result:literal, $body:expr;)+) => {
        pub(super) static FUNCTIONS: &[super::SqlFunction] = &[$(super::SqlFunction {
            name: $name,
            signatures: $signatures,
            doc: $doc,
            example: $example,
            result: $result,
            body: $body,
        }),+];
    };
}

mod aggregates;
mod calendar;
mod call;
mod collections;
mod encodings;
mod json;
mod numbers;
mod patterns;
mod postgres;
mod ranks;
mod signature;
mod statistics;
mod strings;
mod texts;
mod time_pattern;
mod times;
mod urls;

pub(crate) use aggregates::{Aggregator, COUNT, MEMBER_COUNT, count_in_window};
pub(crate) use calendar::field_places;
pub(crate) use call::{AggregateModifiers, Arguments, CallSite};
pub(crate) use collections::map_of;
pub(crate) use json::compact;
pub(crate) use ranks::RankFunction;
pub(crate) use signature::{Parameter, Resolution};
pub(crate) use statistics::OrderStatistic;
pub(crate) use time_pattern::TimePattern;
pub(crate) use times::now_ms;

use crate::error::{Checked, suggestion};
use crate::syntax::tree::Identifier;
use crate::types::Computed;
use ottla_connector::Value;

/// The tables, each with its heading in the manual.
pub static SUBJECTS: [(&str, &[SqlFunction]); 14] = [
    ("Aggregates", aggregates::FUNCTIONS),
    ("Statistics and lists of a group", statistics::FUNCTIONS),
    ("Functions with OVER", ranks::FUNCTIONS),
    ("Numbers", numbers::FUNCTIONS),
    ("Strings", strings::FUNCTIONS),
    ("Parts of strings", texts::FUNCTIONS),
    ("Regular expressions", patterns::FUNCTIONS),
    ("Bytes and encodings", encodings::FUNCTIONS),
    ("Nulls, arrays and maps", collections::FUNCTIONS),
    ("JSON", json::FUNCTIONS),
    ("Dates and times", times::FUNCTIONS),
    ("The calendar", calendar::FUNCTIONS),
    ("URLs", urls::FUNCTIONS),
    ("Parts of the dialect postgresql", postgres::FUNCTIONS),
];

/// Functions of other databases, each with what to do instead.
const UNSUPPORTED: [(&str, &str); 3] = [
    ("REGEXP_SUBSTR", "use REGEXP_EXTRACT(pattern, text)"),
    ("STRFTIME", "use TO_CHAR or FORMAT_TIMESTAMP"),
    ("TUMBLE", "group by DATE_BIN"),
];

/// The names that PostgreSQL and DuckDB have for functions, each with its name here.
const SYNONYMS: [(&str, &str); 32] = [
    ("LOWER", "LCASE"),
    ("UPPER", "UCASE"),
    ("LENGTH", "LEN"),
    ("CHAR_LENGTH", "LEN"),
    ("CHARACTER_LENGTH", "LEN"),
    ("SUBSTR", "SUBSTRING"),
    ("STRING_TO_ARRAY", "SPLIT"),
    ("CEILING", "CEIL"),
    ("POW", "POWER"),
    ("UNNEST", "EXPLODE"),
    ("CARDINALITY", "ARRAY_LENGTH"),
    ("ARRAY_CAT", "ARRAY_CONCAT"),
    ("STDDEV", "STDDEV_SAMPLE"),
    ("STDDEV_SAMP", "STDDEV_SAMPLE"),
    ("VARIANCE", "VAR_SAMP"),
    ("CORR", "CORRELATION"),
    ("EVERY", "BOOL_AND"),
    ("ANY_VALUE", "EARLIEST_BY_OFFSET"),
    ("ARG_MIN", "MIN_BY"),
    ("ARG_MAX", "MAX_BY"),
    ("QUANTILE_CONT", "PERCENTILE_CONT"),
    ("QUANTILE_DISC", "PERCENTILE_DISC"),
    ("TO_JSON", "TO_JSON_STRING"),
    ("JSONB_ARRAY_ELEMENTS", "JSON_ARRAY_ELEMENTS"),
    ("JSONB_ARRAY_ELEMENTS_TEXT", "JSON_ARRAY_ELEMENTS_TEXT"),
    ("JSONB_EACH", "JSON_EACH"),
    ("JSONB_EACH_TEXT", "JSON_EACH_TEXT"),
    ("JSONB_OBJECT_KEYS", "JSON_OBJECT_KEYS"),
    ("JSONB_ARRAY_LENGTH", "JSON_ARRAY_LENGTH"),
    ("JSONB_EXTRACT_PATH", "JSON_EXTRACT_PATH"),
    ("JSONB_EXTRACT_PATH_TEXT", "JSON_EXTRACT_PATH_TEXT"),
    ("GEN_RANDOM_UUID", "UUID"),
];

type Code = fn(&Arguments<'_>) -> Computed<Value>;

/// A built-in function.
pub struct SqlFunction {
    /// Its name in capitals.
    pub name: &'static str,
    /// `PARAMETER, … -> RESULT`, with ` | ` between several. `signature.rs` has the grammar.
    signatures: &'static str,
    /// What it returns.
    pub doc: &'static str,
    /// A call. That of an aggregate is evaluated for the rows in which `x` is 3, `NULL`, 1 and 3.
    pub example: &'static str,
    /// The result of the example as JSON. It is empty if it depends on chance or on the clock.
    pub result: &'static str,
    pub(crate) body: FunctionBody,
}

#[derive(Clone, Copy)]
pub(crate) enum FunctionBody {
    /// The result is null if an argument is.
    Strict(Code),
    /// The code also gets null arguments.
    Lenient(Code),
    /// The code returns an array with an item for each row of the result.
    Rows(Code),
    Aggregate(&'static Aggregator),
    /// The last arguments are lambdas, which only the evaluation of expressions can call.
    Lambdas(LambdaUse),
    /// The binder replaces it by one of the two conversions between zones.
    ByZone,
    /// It needs `OVER`.
    OfRowsInOrder(RankFunction),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum LambdaUse {
    Transform,
    Filter,
    Reduce,
}

impl SqlFunction {
    /// Returns all functions.
    pub fn all() -> impl Iterator<Item = &'static SqlFunction> {
        SUBJECTS.iter().flat_map(|(_, functions)| *functions)
    }

    pub(crate) fn named(name: &Identifier) -> Checked<&'static SqlFunction> {
        let wanted = name.typed.to_uppercase();
        let own = SYNONYMS.iter().find(|(synonym, _)| *synonym == wanted).map_or(&*wanted, |(_, own)| own);
        SqlFunction::all().find(|function| function.name == own).ok_or_else(|| {
            let hint = match UNSUPPORTED.iter().find(|(known, _)| *known == wanted) {
                Some((_, remedy)) => format!("; {remedy}"),
                None => suggestion(&wanted, SqlFunction::all().map(|function| function.name)),
            };
            name.span.error(format!("the function {name} is not supported{hint}"))
        })
    }

    pub(crate) fn built_in(name: &str) -> &'static SqlFunction {
        SqlFunction::all()
            .find(|function| function.name == name)
            .expect("the binder names only functions of the tables")
    }

    /// Checks an argument that is a literal text, if it is a pattern. A wrong one would fail every record.
    pub(crate) fn check_literal(&self, at: usize, text: &str) -> Computed<()> {
        let is_of = |subject: &[SqlFunction]| subject.iter().any(|function| function.name == self.name);
        if is_of(times::FUNCTIONS) && at == 1 && self.name != "CONVERT_TZ" {
            TimePattern::new(text)?;
        } else if is_of(patterns::FUNCTIONS) && at == usize::from(!self.name.contains("EXTRACT")) {
            patterns::compile(text)?;
        } else if is_of(calendar::FUNCTIONS) {
            calendar::check_literal(self.name, at, text)?;
        }
        Ok(())
    }

    /// Returns each way to call it, such as `LEN(STRING) -> INT`.
    pub fn usages(&self) -> impl Iterator<Item = String> {
        let halves = self.signatures.split(" | ").filter_map(|signature| signature.rsplit_once("-> "));
        halves.map(|(parameters, result)| format!("{}({}) -> {result}", self.name, parameters.trim_end()))
    }
}
