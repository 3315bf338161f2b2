//! Functions of numbers.

use super::Arguments;
use super::FunctionBody::{Lenient, Strict};
use crate::syntax::tree::Arithmetic;
use crate::types::decimal::{self, Rounding};
use crate::types::{Computed, SqlType, as_double, bad, calculate, cast, compare, negate};
use ottla_connector::Value;
use std::f64::consts::PI;
use std::hash::{BuildHasher, RandomState};

const EARTH_RADIUS_KM: f64 = 6371.0;
const EARTH_RADIUS_MILES: f64 = 3959.0;

functions! {
    "ABS" "N -> N" "Returns the number without its sign." "ABS(-2)" => "2", Strict(absolute);
    "SIGN" "N -> INT" "Returns -1, 0 or 1." "SIGN(-2.5)" => "-1",
        Strict(|it| Ok(Value::Int32(compare(it.value(0), &Value::Int32(0)) as i32)));
    "CEIL" "N -> N" "Rounds up to a whole number." "CEIL(1.2)" => "2.0", Strict(|it| rounded(it, Rounding::Ceiling));
    "FLOOR" "N -> N" "Rounds down to a whole number." "FLOOR(-1.2)" => "-2.0", Strict(|it| rounded(it, Rounding::Floor));
    "ROUND" "N -> ROUNDED<N> | N, INT -> N"
        "Rounds to n decimal places, or to a whole number: a `BIGINT`, or a `DECIMAL` for a `DECIMAL`. A half is rounded up."
        "ROUND(2.345, 2)" => "2.350", Strict(|it| rounded(it, Rounding::HalfCeiling));
    "TRUNC" "N -> ROUNDED<N> | N, INT -> N" "Like `ROUND`, but cuts the digits off." "TRUNC(-2.7)" => "-2",
        Strict(|it| rounded(it, Rounding::TowardZero));
    "ROUND_AWAY" "N -> N" "Rounds to a whole number, and a half away from zero, as `::integer` does with a `DECIMAL`."
        "ROUND_AWAY(-2.5)" => "-3.0", Strict(|it| rounded(it, Rounding::HalfUp));
    "ROUND_EVEN" "DOUBLE -> DOUBLE" "Rounds to a whole number, and a half to the even one, as `::integer` does with a `DOUBLE`."
        "ROUND_EVEN(2.5)" => "2.0", Strict(|it| real(it, f64::round_ties_even));
    "MOD" "N, N -> N" "Is the operator `%`." "MOD(7, 3)" => "1",
        Strict(|it| calculate(Arithmetic::Remainder, it.value(0), it.value(1), &it.site.result));
    "LOG10" "DOUBLE -> DOUBLE" "Returns the logarithm to the base 10." "LOG10(1000)" => "3.0", Strict(|it| real(it, f64::log10));
    "GREATEST" "C... -> C" "Returns the largest argument that is not null." "GREATEST(1, NULL, 3)" => "3",
        Lenient(|it| Ok(it.present(0).max_by(|a, b| it.site.compare(a, b)).cloned().unwrap_or_default()));
    "LEAST" "C... -> C" "Returns the smallest argument that is not null." "LEAST(1, NULL, 3)" => "1",
        Lenient(|it| Ok(it.present(0).min_by(|a, b| it.site.compare(a, b)).cloned().unwrap_or_default()));
    "SQRT" "DOUBLE -> DOUBLE" "Returns the square root." "SQRT(9)" => "3.0", Strict(|it| real(it, f64::sqrt));
    "CBRT" "DOUBLE -> DOUBLE" "Returns the cube root." "CBRT(8)" => "2.0", Strict(|it| real(it, f64::cbrt));
    "POWER" "DOUBLE, DOUBLE -> DOUBLE" "Raises a number to a power." "POWER(2, 10)" => "1024.0",
        Strict(|it| Ok(Value::Float64(it.double(0).powf(it.double(1)))));
    "EXP" "DOUBLE -> DOUBLE" "Raises e to a power." "EXP(0)" => "1.0", Strict(|it| real(it, f64::exp));
    "LN" "DOUBLE -> DOUBLE" "Returns the natural logarithm." "LN(1)" => "0.0", Strict(|it| real(it, f64::ln));
    "LOG" "DOUBLE, [DOUBLE] -> DOUBLE"
        "Returns the logarithm of the second number to the base of the first, or the natural logarithm of one number."
        "LOG(2, 4)" => "2.0", Strict(logarithm);
    "PI" "-> DOUBLE" "Returns π." "PI()" => "3.141592653589793", Strict(|_| Ok(Value::Float64(PI)));
    "DEGREES" "DOUBLE -> DOUBLE" "Converts radians to degrees." "DEGREES(PI())" => "180.0",
        Strict(|it| real(it, f64::to_degrees));
    "RADIANS" "DOUBLE -> DOUBLE" "Converts degrees to radians." "RADIANS(180)" => "3.141592653589793",
        Strict(|it| real(it, f64::to_radians));
    "SIN" "DOUBLE -> DOUBLE" "Returns the sine." "SIN(PI() / 2)" => "1.0", Strict(|it| real(it, f64::sin));
    "COS" "DOUBLE -> DOUBLE" "Returns the cosine." "COS(PI())" => "-1.0", Strict(|it| real(it, f64::cos));
    "TAN" "DOUBLE -> DOUBLE" "Returns the tangent." "ROUND(TAN(1), 3)" => "1.557", Strict(|it| real(it, f64::tan));
    "COT" "DOUBLE -> DOUBLE" "Returns the cotangent." "ROUND(COT(1), 3)" => "0.642",
        Strict(|it| real(it, |angle| 1.0 / angle.tan()));
    "ASIN" "DOUBLE -> DOUBLE" "Returns the inverse sine." "ROUND(ASIN(1), 3)" => "1.571", Strict(|it| real(it, f64::asin));
    "ACOS" "DOUBLE -> DOUBLE" "Returns the inverse cosine." "ACOS(1)" => "0.0", Strict(|it| real(it, f64::acos));
    "ATAN" "DOUBLE -> DOUBLE" "Returns the inverse tangent." "ROUND(ATAN(1), 3)" => "0.785", Strict(|it| real(it, f64::atan));
    "ATAN2" "DOUBLE, DOUBLE -> DOUBLE" "Returns the angle of the point with this y and x." "ROUND(ATAN2(1, 0), 3)" => "1.571",
        Strict(|it| Ok(Value::Float64(it.double(0).atan2(it.double(1)))));
    "SINH" "DOUBLE -> DOUBLE" "Returns the hyperbolic sine." "ROUND(SINH(1), 3)" => "1.175", Strict(|it| real(it, f64::sinh));
    "COSH" "DOUBLE -> DOUBLE" "Returns the hyperbolic cosine." "COSH(0)" => "1.0", Strict(|it| real(it, f64::cosh));
    "TANH" "DOUBLE -> DOUBLE" "Returns the hyperbolic tangent." "ROUND(TANH(1), 3)" => "0.762", Strict(|it| real(it, f64::tanh));
    "RANDOM" "-> DOUBLE" "Returns a random number from 0 up to 1, without 1." "RANDOM()" => "",
        Strict(|_| Ok(Value::Float64((random_bits() >> 11) as f64 / (1u64 << 53) as f64)));
    "GEO_DISTANCE" "DOUBLE, DOUBLE, DOUBLE, DOUBLE, [STRING] -> DOUBLE"
        "Returns the distance on the earth between two pairs of latitude and longitude, in `'KM'` (the default) or `'MILES'`."
        "ROUND(GEO_DISTANCE(52.52, 13.40, 48.86, 2.35))" => "877", Lenient(distance);
}

/// Each `RandomState` has other keys, which begin with bytes from the system.
pub(super) fn random_bits() -> u64 {
    RandomState::new().hash_one(0)
}

fn real(arguments: &Arguments<'_>, function: fn(f64) -> f64) -> Computed<Value> {
    Ok(Value::Float64(function(arguments.double(0))))
}

fn absolute(arguments: &Arguments<'_>) -> Computed<Value> {
    match arguments.value(0) {
        Value::Float64(number) => Ok(Value::Float64(number.abs())),
        number if compare(number, &Value::Int32(0)).is_lt() => negate(number, &arguments.site.result),
        number => Ok(number.clone()),
    }
}

fn logarithm(arguments: &Arguments<'_>) -> Computed<Value> {
    let first = arguments.double(0);
    Ok(Value::Float64(match as_double(arguments.value(1)) {
        None => first.ln(),
        Some(_) if first <= 0.0 || first == 1.0 => f64::NAN,
        Some(number) => number.ln() / first.ln(),
    }))
}

/// A double is rounded by its shortest digits, so that 2.675 is a half.
fn rounded(arguments: &Arguments<'_>, rounding: Rounding) -> Computed<Value> {
    let (value, to) = (arguments.value(0), &arguments.site.result);
    let Some(number) = decimal::of_value(value) else { return cast(value, &SqlType::Double, to) };
    let scale = i32::try_from(arguments.integer(1)).unwrap_or_default().min(number.scale().max(0));
    let rounded = decimal::rescale(&number, scale, rounding)?;
    match to {
        // A carry may add a digit, which is checked where the value is written.
        SqlType::Decimal { scale, .. } => Ok(decimal::rescale(&rounded, scale.cast_signed(), rounding)?.into()),
        _ => cast(&rounded.into(), &SqlType::Null, to),
    }
}

fn distance(arguments: &Arguments<'_>) -> Computed<Value> {
    if (0..4).any(|at| arguments.is_null(at)) {
        return Ok(Value::Null);
    }
    let [latitude, longitude, to_latitude, to_longitude] = [0, 1, 2, 3].map(|at| arguments.double(at));
    if latitude.abs().max(to_latitude.abs()) > 90.0 || longitude.abs().max(to_longitude.abs()) > 180.0 {
        return Err(bad("a latitude is between -90 and 90, and a longitude between -180 and 180"));
    }
    let radius = match arguments.text(4).to_lowercase().trim_end_matches('s') {
        "" | "km" | "kilometer" | "kilometre" => EARTH_RADIUS_KM,
        "mi" | "mile" => EARTH_RADIUS_MILES,
        _ => return Err(bad("the unit is 'KM' or 'MILES'")),
    };
    let haversine = |degrees: f64| (degrees.to_radians() / 2.0).sin().powi(2);
    let cosines = latitude.to_radians().cos() * to_latitude.to_radians().cos();
    let chord = haversine(to_latitude - latitude) + cosines * haversine(to_longitude - longitude);
    Ok(Value::Float64(2.0 * radius * chord.sqrt().min(1.0).asin()))
}
