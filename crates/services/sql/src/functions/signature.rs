//! Chooses the signature of a function that fits the types of the arguments.
//!
//! A parameter is a type, `ANY`, `UNIT` (a word such as `HOURS`) or a variable. The variable `N` is a number, `C` is a type that is
//! not nested, and `T`, `K` and `V` are any type. Arguments of one variable are widened to a common type. `[INT]` may be left
//! out, `INT...` may be repeated, and `const INT` must be a literal. A `TIMESTAMP` or `TIME` in a result has the zone and the
//! precision of those among the arguments.

use super::SqlFunction;
use crate::types::SqlType;
use std::collections::BTreeMap;

type Variables<'a> = BTreeMap<&'a str, SqlType>;

/// What an argument has to be.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Parameter {
    /// It is cast to this type.
    Value(SqlType),
    Literal(SqlType),
}

/// A signature with types in place of its variables.
pub(crate) struct Resolution {
    /// One for each argument.
    pub(crate) parameters: Vec<Parameter>,
    pub(crate) result: SqlType,
}

impl SqlFunction {
    /// Returns whether the first argument is a unit of time. It counts as a `BIGINT`, which is its length in ms.
    pub(crate) fn takes_unit(&self) -> bool {
        self.signatures.starts_with("UNIT")
    }

    /// Returns whether a signature has a type at a position.
    pub(crate) fn takes(&self, at: usize, name: &str) -> bool {
        let parameters = self.signatures.split(" | ").filter_map(|signature| signature.split("->").next());
        parameters.map(separated).any(|all| all.get(at).is_some_and(|it| it.trim_matches(['[', ']']) == name))
    }

    /// Returns whether its result is JSON, whatever its arguments are.
    pub(crate) fn returns_json(&self) -> bool {
        self.signatures.trim_end_matches('>').ends_with("JSON")
    }

    /// Returns the first signature that takes these arguments.
    pub(crate) fn resolve(&self, arguments: &[SqlType]) -> Option<Resolution> {
        self.signatures.split(" | ").find_map(|signature| resolve(signature, arguments))
    }
}

fn resolve(signature: &str, arguments: &[SqlType]) -> Option<Resolution> {
    let (parameters, result) = signature.rsplit_once("-> ")?;
    let parameters = separated(parameters);
    let required = parameters.iter().filter(|parameter| !parameter.starts_with('[')).count();
    let repeats = parameters.last().is_some_and(|last| last.contains("..."));
    if arguments.len() < required || arguments.len() > parameters.len() && !repeats {
        return None;
    }
    let parameter = |at: usize| parameters[at.min(parameters.len() - 1)].trim_matches(['[', ']', '.']);
    let mut variables = Variables::new();
    for (at, argument) in arguments.iter().enumerate() {
        bind(parameter(at).trim_start_matches("const "), argument, &mut variables)?;
    }
    let resolved = |(at, argument): (usize, &SqlType)| match parameter(at).strip_prefix("const ") {
        Some(shape) => Parameter::Literal(substitute(shape, &variables)),
        None => match substitute(parameter(at), &variables) {
            of if parameter(at) != "ANY" && !has_same_values(&of, argument) => Parameter::Value(of),
            _ => Parameter::Value(argument.clone()),
        },
    };
    let parameters = arguments.iter().enumerate().map(resolved).collect();
    Some(Resolution { parameters, result: substitute(result, &variables).computed_from(arguments) })
}

fn has_same_values(one: &SqlType, other: &SqlType) -> bool {
    let has_months = |of: &SqlType| of.contains(|part| *part == SqlType::CalendarInterval);
    one.declarable() == other.declarable()
        && one.contains(SqlType::has_any_scale) == other.contains(SqlType::has_any_scale)
        && has_months(one) == has_months(other)
}

/// Splits at the commas outside of angle brackets.
fn separated(list: &str) -> Vec<&str> {
    let mut depth = 0;
    let parts = list.split(|letter| {
        depth += i32::from(letter == '<') - i32::from(letter == '>');
        letter == ',' && depth == 0
    });
    parts.map(str::trim).filter(|part| !part.is_empty()).collect()
}

/// Returns the name of a shape, and the shapes in its angle brackets.
fn opened(shape: &str) -> (&str, Vec<&str>) {
    let nested = shape.strip_suffix('>').and_then(|rest| rest.split_once('<'));
    nested.map_or((shape, Vec::new()), |(name, parts)| (name, separated(parts)))
}

fn bind<'a>(shape: &'a str, argument: &SqlType, variables: &mut Variables<'a>) -> Option<()> {
    let (name, parts) = opened(shape);
    match (name, &parts[..], argument) {
        (_, _, SqlType::Null) | ("ANY" | "UNIT", ..) => Some(()),
        ("ARRAY", [shape], SqlType::Array(items)) => bind(shape, items, variables),
        ("MAP", [key, value], SqlType::Map(keys, values)) => {
            bind(key, keys, variables).and(bind(value, values, variables))
        }
        ("INTERVAL", _, SqlType::Interval) | ("CALENDAR INTERVAL", _, SqlType::CalendarInterval) => Some(()),
        ("N", ..) if !argument.is_number() => None,
        ("C", ..) if argument.is_nested() => None,
        ("TIMESTAMP", ..) if !argument.is_timestamp() => (*argument == SqlType::Date).then_some(()),
        ("TIME", ..) if !argument.is_time_of_day() => None,
        ("N" | "C" | "T" | "K" | "V" | "TIMESTAMP" | "TIME", ..) => {
            let known = variables.entry(name).or_insert(SqlType::Null);
            *known = known.common(argument)?;
            Some(())
        }
        _ => SqlType::primitive(name).filter(|wanted| argument.widens_to(wanted)).map(drop),
    }
}

fn substitute(shape: &str, variables: &Variables<'_>) -> SqlType {
    let (name, parts) = opened(shape);
    let inner = |shape: &str| substitute(shape, variables);
    let field = |field: &&str| field.split_once(' ').map(|(name, shape)| (name.to_owned(), inner(shape)));
    match (name, &parts[..]) {
        ("UNIT", _) => SqlType::BigInt,
        ("INTERVAL", _) => SqlType::Interval,
        ("CALENDAR INTERVAL", _) => SqlType::CalendarInterval,
        ("JSON", _) => SqlType::Json { has_times: false },
        ("TIMESTAMPTZ", _) => SqlType::Instant,
        ("LOCAL TIMESTAMP", _) => SqlType::LocalTimestamp,
        ("ARRAY", [items]) => SqlType::array(inner(items)),
        ("MAP", [keys, values]) => SqlType::map(inner(keys), inner(values)),
        ("STRUCT", fields) => SqlType::Struct(fields.iter().filter_map(field).collect()),
        ("ROUNDED", [number]) => match inner(number) {
            SqlType::Decimal { precision, scale } => SqlType::decimal(precision - scale + u32::from(scale > 0), 0),
            SqlType::Integer | SqlType::BigInt | SqlType::Double => SqlType::BigInt,
            other => other,
        },
        _ => variables.get(name).cloned().or_else(|| SqlType::primitive(name)).unwrap_or(SqlType::Null),
    }
}
