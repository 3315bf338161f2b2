//! Between the types of SQL and the schemas of Connect. Fields are matched by their names, so that schemas can evolve.

use crate::types::{Computed, SqlType, as_double, bad, cast, decimal, parse_as, time};
use ottla_connector::convert::{ANY_JSON, MICRO_INSTANT, NANO_INSTANT, PRECISION, RECURSIVE_RECORD, STRING_FORMAT};
use ottla_connector::data::json::in_field;
use ottla_connector::data::{Decimal, Field, Logical, Type};
use ottla_connector::{Schema, Value};
use ottla_schema::client::Definition;
use std::sync::Arc;

/// The digits of a decimal whose schema names none, as in Confluent's converters.
const PRECISION_DEFAULT: u32 = 64;

const MICRO_TIMESTAMP: &str = "io.debezium.time.MicroTimestamp";
const MICRO_TIME: &str = "io.debezium.time.MicroTime";
const VARIABLE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";

/// The names of integers that are times, each with its type and with how many of its units make one of that type.
const NAMED_TIMES: [(&str, SqlType, i64); 9] = [
    (MICRO_INSTANT, SqlType::Instant, 1000),
    (NANO_INSTANT, SqlType::Instant, 1_000_000),
    ("io.debezium.time.Timestamp", SqlType::LocalTimestamp, 1),
    (MICRO_TIMESTAMP, SqlType::LocalTimestamp, 1000),
    ("io.debezium.time.NanoTimestamp", SqlType::LocalTimestamp, 1_000_000),
    ("io.debezium.time.Date", SqlType::Date, 1),
    ("io.debezium.time.Time", SqlType::Time, 1),
    (MICRO_TIME, SqlType::MicroTime, 1000),
    ("io.debezium.time.NanoTime", SqlType::MicroTime, 1_000_000),
];

fn named_time(schema: &Schema) -> Option<(SqlType, i64)> {
    let name = schema.name.as_deref().filter(|_| matches!(schema.kind, Type::Int32 | Type::Int64))?;
    NAMED_TIMES.iter().find(|(own, ..)| *own == name).map(|(_, of, per_unit)| (of.clone(), *per_unit))
}

/// Returns a time that is counted in parts of a ms, with as many of those parts as its type keeps.
pub(super) fn in_ms(number: i64, per_ms: i64, to: &SqlType) -> Computed<Value> {
    let micros = || (i128::from(number) * time::MICROS_PER_MS).div_euclid(per_ms.into());
    let whole = of_integer(number.div_euclid(per_ms), to);
    let value = whole.and_then(|whole| if to.has_micros() { time::of_micros(micros(), to) } else { Some(whole) });
    value.ok_or_else(|| bad(format!("the number does not fit {to}")))
}

/// Returns a time whose ms have a fraction.
pub(super) fn of_fractional_ms(ms: Decimal, to: &SqlType) -> Option<Value> {
    in_ms(time::micros(&ms.into())?.try_into().ok()?, 1000, to).ok()
}

/// Returns the struct in which Debezium writes a [`SqlType::Numeric`].
pub(crate) fn numeric_struct() -> SqlType {
    SqlType::Struct(vec![("scale".to_owned(), SqlType::Integer), ("value".to_owned(), SqlType::Bytes)])
}

/// Gives the times in microseconds of an Avro schema their logical types. Connect has none for those, so its converter only names them.
pub(crate) fn add_logical_times(definition: &mut Definition) {
    for (name, logical) in [(MICRO_TIMESTAMP, "timestamp-micros"), (MICRO_TIME, "time-micros")] {
        let property = format!(r#""connect.name":"{name}""#);
        definition.text = definition.text.replace(&property, &format!(r#"{property},"logicalType":"{logical}""#));
    }
}

fn is_numeric(schema: &Schema) -> bool {
    let kinds = || schema.fields().iter().map(|field| &field.schema.kind);
    schema.name.as_deref() == Some(VARIABLE_DECIMAL) && kinds().eq([&Type::Int32, &Type::Bytes])
}

/// Turns each named time into a value of its type, so that a column of any type reads it in ms. `precision` returns that type.
pub(super) fn convert_times(value: &mut Value, schema: &Schema, precision: fn(&SqlType) -> SqlType) -> Computed<()> {
    match (&mut *value, &schema.kind) {
        (Value::Struct(all), Type::Struct(fields)) => {
            all.iter_mut().zip(fields).try_for_each(|(it, field)| convert_times(it, &field.schema, precision))
        }
        (Value::Array(all), Type::Array(items)) => {
            all.iter_mut().try_for_each(|item| convert_times(item, items, precision))
        }
        (Value::Map(all), Type::Map(_, items)) => {
            all.iter_mut().try_for_each(|(_, item)| convert_times(item, items, precision))
        }
        (Value::Int64(number), _) => match named_time(schema) {
            Some((of, per_ms)) => in_ms(*number, per_ms, &precision(&of)).map(|time| *value = time),
            None => Ok(()),
        },
        _ => Ok(()),
    }
}

/// Returns the exact type of a schema. A declared column has [`SqlType::declarable`] of it.
pub(crate) fn sql_type(schema: &Schema) -> SqlType {
    if let Some((of, _)) = named_time(schema) {
        return of;
    }
    match (schema.logical(), &schema.kind) {
        (Some(Logical::Decimal(scale)), _) => {
            let named = schema.parameters.iter().find(|(name, _)| name == PRECISION);
            let precision = named.and_then(|(_, digits)| digits.parse().ok()).unwrap_or(PRECISION_DEFAULT);
            let scale = u32::try_from(scale).unwrap_or(0);
            SqlType::decimal(precision.saturating_sub(scale), scale)
        }
        (Some(Logical::Date), _) => SqlType::Date,
        (Some(Logical::Time), _) => SqlType::Time,
        (Some(Logical::Timestamp), _) => SqlType::Timestamp,
        (None, Type::Boolean) => SqlType::Boolean,
        (None, Type::Int8 | Type::Int16 | Type::Int32) => SqlType::Integer,
        (None, Type::Int64) => SqlType::BigInt,
        (None, Type::Float32 | Type::Float64) => SqlType::Double,
        (None, Type::String) => match schema.name.as_deref() {
            Some(ANY_JSON | RECURSIVE_RECORD) => SqlType::Json { has_times: false },
            Some("io.debezium.time.ZonedTimestamp") => SqlType::TimeText,
            _ if schema.parameters.iter().any(|(name, it)| name == STRING_FORMAT && it.starts_with("date")) => {
                SqlType::TimeText
            }
            _ => SqlType::String,
        },
        (None, Type::Bytes) => SqlType::Bytes,
        (None, Type::Array(items)) => SqlType::array(sql_type(items)),
        (None, Type::Map(keys, values)) => SqlType::map(sql_type(keys), sql_type(values)),
        (None, Type::Struct(_)) if is_numeric(schema) => SqlType::Numeric,
        (None, Type::Struct(all)) => {
            SqlType::Struct(all.iter().map(|it| (it.name.to_string(), sql_type(&it.schema))).collect())
        }
    }
}

/// Returns an optional schema. With a name, its structs and maps get the names that ksqlDB gives them in Avro.
pub(super) fn connect_schema(of: &SqlType, name: Option<&str>) -> Schema {
    let inner = |of, end: &str| Arc::new(connect_schema(of, name.map(|name| format!("{name}_{end}")).as_deref()));
    let named = |kind| Schema { name: name.map(Arc::from), ..Schema::of(kind) };
    let schema = match of {
        SqlType::Boolean => Schema::of(Type::Boolean),
        SqlType::Integer => Schema::of(Type::Int32),
        SqlType::BigInt | SqlType::InferredInteger | SqlType::Interval | SqlType::CalendarInterval => {
            Schema::of(Type::Int64)
        }
        SqlType::Double => Schema::of(Type::Float64),
        SqlType::Null | SqlType::String | SqlType::TimeText | SqlType::Json { .. } | SqlType::JsonOrText { .. } => {
            Schema::of(Type::String)
        }
        SqlType::Bytes => Schema::of(Type::Bytes),
        SqlType::Date => Logical::Date.into(),
        SqlType::Time | SqlType::CutTime | SqlType::FractionalTime => Logical::Time.into(),
        SqlType::Timestamp | SqlType::CutTimestamp | SqlType::FractionalTimestamp => Logical::Timestamp.into(),
        SqlType::MicroTime => Schema { name: Some(MICRO_TIME.into()), ..Schema::of(Type::Int64) },
        SqlType::Instant | SqlType::LocalTimestamp => {
            Schema { name: Some(MICRO_TIMESTAMP.into()), ..Schema::of(Type::Int64) }
        }
        SqlType::Decimal { precision, scale } => {
            let mut schema = Schema::from(Logical::Decimal(scale.cast_signed()));
            schema.parameters.push((PRECISION.to_owned(), precision.to_string()));
            schema
        }
        SqlType::Numeric => {
            let fields = [("scale", Type::Int32), ("value", Type::Bytes)]
                .map(|(name, kind)| Field::new(name, Arc::new(Schema::of(kind))));
            Schema::of(Type::Struct(fields.into())).named(VARIABLE_DECIMAL)
        }
        SqlType::Array(items) => Schema::of(Type::Array(connect_schema(items, name).into())),
        SqlType::Map(keys, values) => named(Type::Map(inner(keys, "MapKey"), inner(values, "MapValue"))),
        SqlType::Struct(all) => {
            named(Type::Struct(all.iter().map(|(own, of)| Field::new(&**own, inner(of, own))).collect()))
        }
    };
    schema.optional()
}

/// Returns the position of the field that a column reads: the one with its name, or else one whose capitals are its name.
pub(super) fn field_of<'a>(column: &str, mut names: impl Iterator<Item = &'a str> + Clone) -> Option<usize> {
    names.clone().position(|name| name == column).or_else(|| names.position(|name| has_capitals(name, column)))
}

/// Returns whether a column has the capitals of a name. Only the capitals of ASCII count for a column of ASCII.
pub(super) fn has_capitals(name: &str, column: &str) -> bool {
    match column.as_bytes() {
        // Most comparisons end at the first letter.
        [first @ 0..0x80, ..]
            if name.as_bytes().first().is_none_or(|own| own.is_ascii() && own.to_ascii_uppercase() != *first) =>
        {
            false
        }
        wanted if wanted.is_ascii() => name.bytes().map(|own| own.to_ascii_uppercase()).eq(wanted.iter().copied()),
        _ => name.to_uppercase() == column,
    }
}

/// Converts a value that follows `schema` to a type. A struct without a schema has the fields of that type already.
pub(super) fn import(value: Value, schema: Option<&Schema>, to: &SqlType) -> Computed<Value> {
    let items = schema.and_then(Schema::items).map(AsRef::as_ref);
    Ok(match (value, to) {
        (Value::Array(all), SqlType::Array(to)) => {
            Value::Array(all.into_iter().map(|item| import(item, items, to)).collect::<Computed<_>>()?)
        }
        (Value::Map(all), SqlType::Map(keys, values)) => {
            let entry =
                |(key, value)| Ok((import(key, schema.and_then(Schema::keys), keys)?, import(value, items, values)?));
            Value::Map(all.into_iter().map(entry).collect::<Computed<_>>()?)
        }
        (Value::Map(all), SqlType::Struct(fields)) => {
            let field = |(name, to): &(String, SqlType)| {
                let at = field_of(name, all.iter().map(|(key, _)| key.as_str().unwrap_or_default()));
                import(at.map_or(Value::Null, |at| all[at].1.clone()), items, to).map_err(|why| in_field(name, &why))
            };
            Value::Struct(fields.iter().map(field).collect::<Computed<_>>()?)
        }
        (value @ Value::Struct(_), SqlType::Json { .. }) if let Some(schema) = schema => {
            let own = sql_type(schema);
            Value::String(own.json(&import(value, Some(schema), &own)?))
        }
        (Value::Struct(parts), _) if to.is_number() && schema.is_some_and(is_numeric) => {
            let [Value::Int32(scale), Value::Bytes(digits)] = &parts[..] else {
                return Err(bad("the numeric lacks a part"));
            };
            import_single(decimal::shortest(&Decimal::from_bytes(digits, *scale).map_err(bad)?)?, to)?
        }
        (value @ Value::Decimal(_), _)
            if !to.has_micros()
                && let Some((of, _)) = schema.and_then(named_time) =>
        {
            import_single(cast(&value, &of, &of.declarable())?, to)?
        }
        (Value::Struct(all), SqlType::Struct(fields)) => {
            let own = schema.map(Schema::fields);
            let field = |(likely, (name, to)): (usize, &(String, SqlType))| {
                let at = own.map_or(Some(likely), |own| field_of(name, own.iter().map(|field| &*field.name)));
                // Two columns whose names differ in their case can have the same field.
                let value = at.and_then(|at| all.get(at)).cloned().unwrap_or_default();
                import(value, own.zip(at).map(|(own, at)| &*own[at].schema), to).map_err(|why| in_field(name, &why))
            };
            Value::Struct(fields.iter().enumerate().map(field).collect::<Computed<_>>()?)
        }
        (value, _) => match (value.as_i64(), schema.filter(|_| to.is_temporal()).and_then(named_time)) {
            (Some(number), Some((of, per_ms))) if !matches!(value, Value::Timestamp(_) | Value::Time(_)) => {
                if of.declarable() == to.declarable() {
                    in_ms(number, per_ms, to)?
                } else {
                    import_single(in_ms(number, per_ms, &of.declarable())?, to)?
                }
            }
            _ => import_single(value, to)?,
        },
    })
}

fn import_single(value: Value, to: &SqlType) -> Computed<Value> {
    let converted = match (&value, to) {
        (Value::String(_), _) if to.is_text() => return Ok(value),
        (Value::Decimal(ms), _) if to.has_micros() && ms.scale() == 3 => return Ok(value),
        (Value::Null, _) | (Value::Boolean(_), SqlType::Boolean) | (Value::Bytes(_), SqlType::Bytes) => {
            return Ok(value);
        }
        (Value::Array(_) | Value::Map(_) | Value::Struct(_) | Value::Bytes(_), _) => None,
        (Value::Float32(number), _) => return import_single(Value::Float64((*number).into()), to),
        (Value::String(text), _) if to.is_temporal() || to.has_any_scale() => return parse_as(text, to),
        _ if to.is_text() => Some(Value::String(to.text(&value))),
        (_, SqlType::Double) => as_double(&value).map(Value::Float64),
        (_, SqlType::Decimal { precision, scale }) => {
            decimal::of_value(&value).map(|it| decimal::fit_exactly(&it, *precision, *scale)).transpose()?
        }
        _ if to.has_any_scale() => return cast(&value, &SqlType::Null, to),
        (Value::Date(_), _) if to.is_timestamp() => return cast(&value, &SqlType::Date, to),
        (Value::Decimal(number), _) if number.scale() == 0 => {
            number.unscaled().try_into().ok().and_then(|it| of_integer(it, to))
        }
        _ => value.as_i64().and_then(|number| of_integer(number, to)),
    };
    converted.ok_or_else(|| bad(format!("the {} does not fit {to}", value.type_name())))
}

/// Returns a number as an integer, or as the date or the time for which formats store it.
pub(super) fn of_integer(number: i64, to: &SqlType) -> Option<Value> {
    match to {
        SqlType::Integer => number.try_into().ok().map(Value::Int32),
        SqlType::BigInt => Some(Value::Int64(number)),
        SqlType::Date => number.try_into().ok().map(Value::Date),
        _ if to.is_time_of_day() => number.try_into().ok().filter(|ms| (0..86_400_000).contains(ms)).map(Value::Time),
        _ if to.is_timestamp() => Some(Value::Timestamp(number)),
        _ => None,
    }
}

/// Returns why a schema cannot hold the values of a type. No column may be left out.
pub(super) fn check_export(of: &SqlType, to: &Schema) -> Computed<()> {
    match (of, &to.kind) {
        (SqlType::Array(of), Type::Array(to)) | (SqlType::Map(_, of), Type::Map(_, to)) => check_export(of, to),
        (SqlType::Struct(columns), Type::Struct(fields)) => columns.iter().try_for_each(|(name, of)| {
            let at = target_of(name, fields).ok_or_else(|| bad(format!("the schema has no field {name}")))?;
            check_export(of, &fields[at].schema).map_err(|why| in_field(name, &why))
        }),
        _ if of.common(&sql_type(to)).is_some() || of.is_temporal() && sql_type(to).is_number() => Ok(()),
        _ if of.is_number() && named_time(to).is_some() => Ok(()),
        _ => Err(bad(format!("the schema has {} instead of {of}", sql_type(to)))),
    }
}

fn target_of(column: &str, fields: &[Field]) -> Option<usize> {
    field_of(column, fields.iter().map(|field| &*field.name))
}

/// Converts a value of a type to a schema for which [`check_export`] holds.
pub(super) fn export(value: Value, of: &SqlType, to: &Schema) -> Computed<Value> {
    let narrow = |number: Option<Value>| number.ok_or_else(|| bad(format!("the number is no {}", to.kind.name())));
    Ok(match (value, of, &to.kind) {
        (Value::Null, ..) => Value::Null,
        (Value::Array(all), SqlType::Array(of), Type::Array(to)) => {
            Value::Array(all.into_iter().map(|item| export(item, of, to)).collect::<Computed<_>>()?)
        }
        (Value::Map(all), SqlType::Map(keys, values), Type::Map(to_keys, to_values)) => {
            let entry = |(key, value)| Ok((export(key, keys, to_keys)?, export(value, values, to_values)?));
            Value::Map(all.into_iter().map(entry).collect::<Computed<_>>()?)
        }
        (Value::Struct(all), SqlType::Struct(columns), Type::Struct(fields)) => {
            let mut values: Vec<Value> = fields.iter().map(|field| field.schema.default.clone()).collect();
            for (value, (name, of)) in all.into_iter().zip(columns) {
                let Some(at) = target_of(name, fields) else { continue };
                values[at] = export(value, of, &fields[at].schema).map_err(|why| in_field(name, &why))?;
            }
            Value::Struct(values)
        }
        (value, ..)
            if is_numeric(to)
                && let Some(number) = decimal::of_value(&value) =>
        {
            Value::Struct(vec![Value::Int32(number.scale()), Value::Bytes(number.to_bytes())])
        }
        (value, _, Type::Int8) => narrow(value.as_i64().and_then(|it| it.try_into().ok()).map(Value::Int8))?,
        (value, _, Type::Int16) => narrow(value.as_i64().and_then(|it| it.try_into().ok()).map(Value::Int16))?,
        (value, _, Type::Float32) => narrow(as_double(&value).map(|number| Value::Float32(number as f32)))?,
        (value, _, kind) => match named_time(to) {
            None => import_single(value, &sql_type(to).declarable())?,
            Some((_, per_ms)) if of.has_micros() && *kind == Type::Int64 => {
                let parts = time::micros(&value).map(|it| (it * i128::from(per_ms)).div_euclid(time::MICROS_PER_MS));
                narrow(parts.and_then(|it| it.try_into().ok()).map(Value::Int64))?
            }
            Some((own, per_ms)) => {
                let (value, per_ms) =
                    if of.is_temporal() { (import_single(value, &own.declarable())?, per_ms) } else { (value, 1) };
                let integers = if *kind == Type::Int32 { SqlType::Integer } else { SqlType::BigInt };
                narrow(value.as_i64().and_then(|it| of_integer(it.checked_mul(per_ms)?, &integers)))?
            }
        },
    })
}
