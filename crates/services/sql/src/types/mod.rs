//! The types of SQL, and what can be done with their values. The values are those of Connect.

mod arithmetic;
mod cast;
mod compare;
mod cut;
pub(crate) mod decimal;
pub(crate) mod postgres;
mod row_key;
mod sql_type;
mod text;
pub(crate) mod time;
mod time_rules;

pub(crate) use arithmetic::{DIVISION_BY_ZERO, arithmetic_type, as_double, calculate, negate, of_decimals};
pub(crate) use cast::{can_cast, cast, parse_as};
pub(crate) use compare::{compare, compare_by_time, compare_rows, is_same};
pub(crate) use row_key::{GroupKey, RowKey, compare_sorted, row_bytes};
pub use sql_type::SqlType;
pub(crate) use sql_type::{NamedTypes, cast_target, first_repeated, names_json, refuse_json_parts};
pub(crate) use time_rules::{COARSE_MS_MAX, TimeRules};

use crate::error::ErrorClass;
use ottla_connector::data::BadRecord;

/// The result of a computation that a record can make fail.
pub(crate) type Computed<T> = Result<T, BadRecord>;

/// Returns the class of a failed computation, which carries only its text.
pub(crate) fn failure_class(BadRecord(why): &BadRecord) -> ErrorClass {
    let is_time = |of: &str| ["DATE", "TIME", "INTERVAL"].iter().any(|name| of.contains(name));
    match why.split_once(cast::TEXT_MISFIT) {
        Some((_, of)) if !is_time(of) => ErrorClass::BadText,
        _ if why.ends_with(DIVISION_BY_ZERO) => ErrorClass::DivisionByZero,
        _ if why.contains(cast::NUMBER_MISFIT) || why.contains(arithmetic::OVERFLOW) => ErrorClass::OutOfRange,
        _ => ErrorClass::BadValue,
    }
}

pub(crate) fn bad(why: impl std::fmt::Display) -> BadRecord {
    BadRecord(why.to_string())
}
