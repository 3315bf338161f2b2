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
mod call;
mod collections;
mod encodings;
mod json;
mod numbers;
mod patterns;
mod signature;
mod strings;
mod time_pattern;
mod times;
mod urls;

pub(crate) use aggregates::Aggregator;
pub(crate) use call::{Arguments, CallSite};
pub(crate) use collections::map_of;
pub(crate) use json::compact;
pub(crate) use signature::{Parameter, Resolution};
pub(crate) use time_pattern::TimePattern;

use crate::error::{Checked, suggestion};
use crate::syntax::tree::Identifier;
use crate::types::Computed;
use ottla_connector::Value;

/// The tables, each with its heading in the manual.
pub static SUBJECTS: [(&str, &[SqlFunction]); 9] = [
    ("Aggregates", aggregates::FUNCTIONS),
    ("Numbers", numbers::FUNCTIONS),
    ("Strings", strings::FUNCTIONS),
    ("Regular expressions", patterns::FUNCTIONS),
    ("Bytes and encodings", encodings::FUNCTIONS),
    ("Nulls, arrays and maps", collections::FUNCTIONS),
    ("JSON", json::FUNCTIONS),
    ("Dates and times", times::FUNCTIONS),
    ("URLs", urls::FUNCTIONS),
];

/// Functions of ksqlDB and of other databases, each with what to do instead.
const UNSUPPORTED: [(&str, &str); 8] = [
    ("STDDEV_SAMP", "ksqlDB returns the variance under this name, and STDDEV_SAMPLE returns the standard deviation"),
    ("LOWER", "use LCASE"),
    ("UPPER", "use UCASE"),
    ("LENGTH", "use LEN"),
    ("SUBSTR", "use SUBSTRING"),
    ("NOW", "use FROM_UNIXTIME(UNIX_TIMESTAMP()), or ROWTIME for the time of the record"),
    ("UNNEST", "use EXPLODE"),
    ("ARRAY_AGG", "use COLLECT_LIST"),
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
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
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
        SqlFunction::all().find(|function| function.name == wanted).ok_or_else(|| {
            let hint = match UNSUPPORTED.iter().find(|(known, _)| *known == wanted) {
                Some((_, remedy)) => format!("; {remedy}"),
                None => suggestion(&wanted, SqlFunction::all().map(|function| function.name)),
            };
            name.span.error(format!("the function {name} is not supported{hint}"))
        })
    }

    /// Checks an argument that is a literal text, if it is a pattern. A wrong one would fail every record.
    pub(crate) fn check_literal(&self, at: usize, text: &str) -> Computed<()> {
        let is_of = |subject: &[SqlFunction]| subject.iter().any(|function| function.name == self.name);
        if is_of(times::FUNCTIONS) && at == 1 && self.name != "CONVERT_TZ" {
            TimePattern::new(text)?;
        } else if is_of(patterns::FUNCTIONS) && at == usize::from(!self.name.contains("EXTRACT")) {
            patterns::compile(text)?;
        }
        Ok(())
    }

    /// Returns each way to call it, such as `LEN(STRING) -> INT`.
    pub fn usages(&self) -> impl Iterator<Item = String> {
        let halves = self.signatures.split(" | ").filter_map(|signature| signature.rsplit_once("-> "));
        halves.map(|(parameters, result)| format!("{}({}) -> {result}", self.name, parameters.trim_end()))
    }
}
