//! PostgreSQL's casts. `CAST` and `::` are the same there.

use crate::error::{Checked, Span};
use crate::expression::binder::{self, Binder, constant};
use crate::expression::coercions::{as_timestamp, misfit_class, text_literal};
use crate::expression::spellings::interval;
use crate::expression::{Expression, Operator};
use crate::syntax::tree::{Term, TypeSyntax};
use crate::syntax::{is_null_parameter, literal_text, parameter_number, read_interval};
use crate::types::postgres::{PgType, array_items, bytea_of, rounded_time, without_zone};
use crate::types::{SqlType, parse_as};
use ottla_connector::Value;

const JSONB: SqlType = SqlType::Json { has_times: false };
const PRECISION_MAX: u32 = 1000;
/// The numbers by which PostgreSQL's catalog names its own tables.
const CLASS_OIDS: [(&str, i64); 2] = [("pg_class", 1259), ("pg_constraint", 2606)];

/// Types that no expression has here, such as `smallint` and `json`, are missing.
const TYPES: [(&str, SqlType); 22] = [
    ("bool", SqlType::Boolean),
    ("boolean", SqlType::Boolean),
    ("int", SqlType::Integer),
    ("int4", SqlType::Integer),
    ("integer", SqlType::Integer),
    ("int8", SqlType::BigInt),
    ("bigint", SqlType::BigInt),
    ("oid", SqlType::BigInt),
    ("float", SqlType::Double),
    ("float8", SqlType::Double),
    ("double", SqlType::Double),
    ("numeric", SqlType::Numeric),
    ("decimal", SqlType::Numeric),
    ("text", SqlType::String),
    ("varchar", SqlType::String),
    ("name", SqlType::String),
    ("bytea", SqlType::Bytes),
    ("date", SqlType::Date),
    ("time", SqlType::MicroTime),
    ("timestamp", SqlType::LocalTimestamp),
    ("timestamptz", SqlType::Instant),
    ("interval", SqlType::Interval),
];

fn target(syntax: &TypeSyntax, span: Span) -> Checked<SqlType> {
    let (name, numbers) = match syntax {
        TypeSyntax::Named(name, numbers) => (name.typed.to_ascii_lowercase(), &numbers[..]),
        TypeSyntax::Array(items) => return Ok(SqlType::array(target(items, span)?)),
        TypeSyntax::Map(..) | TypeSyntax::Struct(_) => return Err(span.unsupported("a cast to this type")),
    };
    match (TYPES.into_iter().find(|(own, _)| *own == name), numbers) {
        (None, []) if name == "jsonb" => Ok(JSONB),
        (Some((_, of)), []) => Ok(of),
        (Some((_, SqlType::Numeric)), &[precision @ 1..=PRECISION_MAX]) => Ok(SqlType::Decimal { precision, scale: 0 }),
        (Some((_, SqlType::Numeric)), &[precision @ 1..=PRECISION_MAX, scale]) if scale <= precision => {
            Ok(SqlType::Decimal { precision, scale })
        }
        _ => Err(span.unsupported(format!("a cast to {name}{}", if numbers.is_empty() { "" } else { "(…)" }))),
    }
}

/// Returns None if the text is no value of the type.
fn literal_as(text: &str, to: &SqlType) -> Option<Value> {
    match to {
        SqlType::Array(of) => {
            let item = |item: Option<String>| item.map_or(Some(Value::Null), |text| literal_as(&text, of));
            array_items(text)?.into_iter().map(item).collect::<Option<_>>().map(Value::Array)
        }
        SqlType::Bytes => bytea_of(text).map(Value::Bytes),
        SqlType::Boolean if ["1", "on"].contains(&text) => Some(Value::Boolean(true)),
        SqlType::Boolean if ["0", "off"].contains(&text) => Some(Value::Boolean(false)),
        SqlType::Date => parse_as(text.trim().split([' ', 'T']).next()?, to).ok(),
        SqlType::LocalTimestamp | SqlType::MicroTime => parse_as(&rounded_time(without_zone(text)), to).ok(),
        SqlType::Instant => parse_as(&rounded_time(text), to).ok(),
        _ => parse_as(text, to).ok(),
    }
}

/// Some drivers give a parameter its type by a cast. Like any parameter of the type `smallint`, it becomes an `integer`.
fn is_small_parameter(term: &Term) -> bool {
    parameter_number(term).is_some() && literal_text(term).is_none_or(|text| text.parse::<i16>().is_ok())
}

impl Binder<'_> {
    pub(super) fn postgres_cast_term(&mut self, syntax: &TypeSyntax, term: &Term) -> Checked<Expression> {
        let written = &term.operands[0];
        let mut operand = self.bind(written)?;
        let text = |text: &str| constant(Value::String(text.to_owned()), term.span);
        if let TypeSyntax::Named(name, numbers) = syntax {
            match (name.typed.as_str(), &numbers[..], text_literal(&operand)) {
                ("varchar", &[length], _) | ("char", &[length @ 1], _) => return self.first_letters(operand, length),
                ("char", [], _) => return self.first_letters(operand, 1),
                ("regtype", [], None) => return self.built_in("FORMAT_TYPE", vec![operand], term.span),
                ("regproc", [], Some(name)) => return Ok(text(name.trim_start_matches("pg_catalog."))),
                ("regclass", [], Some(name))
                    if let Some((_, oid)) =
                        CLASS_OIDS.iter().find(|it| it.0 == name.trim_start_matches("pg_catalog.")) =>
                {
                    return Ok(constant(Value::Int64(*oid), term.span));
                }
                ("regclass", [], None) if is_null_parameter(written) => {
                    let null = Expression::leaf(Operator::Constant(Value::Null), SqlType::BigInt, term.span);
                    return self.built_in("AS_VALUE", vec![null], term.span);
                }
                ("smallint", [], _) if is_small_parameter(written) => {
                    return self.postgres_cast(operand, &SqlType::Integer);
                }
                // Clients have this cast in queries of tables that are always empty here.
                ("regclass", [], None) => {
                    return self.built_in(
                        "REFUSE_VALUE",
                        vec![operand, text("a cast to regclass is not supported")],
                        term.span,
                    );
                }
                _ => {}
            }
        }
        let to = target(syntax, term.span)?;
        if to.is_temporal() && operand.of == SqlType::BigInt {
            as_timestamp(written, &mut operand)?;
        }
        self.postgres_cast(operand, &to)
    }

    fn first_letters(&self, operand: Expression, count: u32) -> Checked<Expression> {
        let span = operand.span;
        self.built_in(
            "LEFT",
            vec![self.postgres_cast(operand, &SqlType::String)?, constant(Value::Int64(count.into()), span)],
            span,
        )
    }

    pub(in crate::expression) fn postgres_cast(&self, operand: Expression, to: &SqlType) -> Checked<Expression> {
        let span = operand.span;
        let through = |function: &str, operand| self.built_in(function, vec![operand], span);
        let is_json = PgType::of(&operand.of) == PgType::of(&JSONB);
        let converted = match (text_literal(&operand), &operand.of, to) {
            (_, SqlType::Null, _) => {
                return through("AS_VALUE", Expression::leaf(Operator::Constant(Value::Null), to.clone(), span));
            }
            (.., SqlType::Json { .. }) if is_json => return Ok(operand),
            (_, from, SqlType::Json { .. }) if from.is_text() => return through("JSON_EXTRACT_PATH", operand),
            (Some(text), _, SqlType::Interval) if let Some(literal) = read_interval(text) => {
                return Ok(interval(literal, span));
            }
            (Some(text), ..) if !is_json => {
                let wrong = || {
                    span.error(format!("the text is no {}", PgType::of(to).shown())).of_class(misfit_class(text, to))
                };
                return Ok(Expression::leaf(
                    Operator::Constant(literal_as(text, to).ok_or_else(wrong)?),
                    to.clone(),
                    span,
                ));
            }
            (_, from, SqlType::String) if is_json || !from.is_text() && *from != SqlType::Boolean => {
                return through("PG_TEXT", operand);
            }
            (_, SqlType::CalendarInterval, SqlType::Interval) => return Ok(operand),
            (_, SqlType::Array(from), SqlType::Array(to))
                if PgType::of(from) != PgType::of(to) && **from != SqlType::Null && !from.widens_to(to) =>
            {
                return Err(span.unsupported("a cast that changes the items of an array"));
            }
            (.., SqlType::Json { .. }) => return Err(span.unsupported("a cast of this value to jsonb")),
            (_, SqlType::Double, SqlType::Integer | SqlType::BigInt) => through("ROUND_EVEN", operand)?,
            (_, SqlType::Double, SqlType::Numeric | SqlType::Decimal { .. }) => through("FLOAT_DIGITS", operand)?,
            (
                _,
                SqlType::Decimal { .. } | SqlType::Numeric | SqlType::InferredInteger,
                SqlType::Integer | SqlType::BigInt,
            ) => through("ROUND_AWAY", operand)?,
            (_, from, SqlType::Date) if from.is_text() => {
                through("WITHOUT_ZONE", operand)?.cast_to(&SqlType::LocalTimestamp)
            }
            (_, from, SqlType::LocalTimestamp | SqlType::MicroTime) if from.is_text() => {
                through("ROUND_MICROS", through("WITHOUT_ZONE", operand)?)?
            }
            (_, from, SqlType::Instant) if from.is_text() => through("ROUND_MICROS", operand)?,
            _ => operand,
        };
        binder::cast(&converted, to.clone()).map(|to| converted.cast_to(&to))
    }
}
