//! Floating-point numbers in JSON, as Avro and Protobuf spell them.

use serde_json::{Number, Value};

/// Returns a number, or a string for the values that JSON lacks.
pub(super) fn double(number: f64) -> Value {
    let name = if number.is_nan() {
        "NaN"
    } else if number > 0.0 {
        "Infinity"
    } else {
        "-Infinity"
    };
    Number::from_f64(number).map_or_else(|| name.into(), Value::Number)
}

/// Returns the shortest number that is read as the same `f32`: 0.1 and not 0.10000000149.
pub(super) fn float(number: f32) -> Value {
    double(number.to_string().parse().unwrap_or(number.into()))
}
