//! The Parquet schema of Iceberg's fields.

use crate::format::fields::{Field, Primitive, Type};
use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::errors::Result;
use parquet::schema::types::{Type as Node, TypePtr};

pub(super) fn message(fields: &[Field], repetition: Repetition) -> Result<TypePtr> {
    let fields = fields.iter().map(|field| node(field, repetition)).collect::<Result<_>>()?;
    Ok(Node::group_type_builder("table").with_fields(fields).build()?.into())
}

fn node(field: &Field, repetition: Repetition) -> Result<TypePtr> {
    let group = |logical, fields| {
        let builder = Node::group_type_builder(&field.name).with_repetition(repetition).with_id(Some(field.id));
        builder.with_logical_type(logical).with_fields(fields).build()
    };
    let repeated = |name, fields| {
        Node::group_type_builder(name)
            .with_repetition(Repetition::REPEATED)
            .with_fields(fields)
            .build()
            .map(TypePtr::from)
    };
    let optional = |field| node(field, Repetition::OPTIONAL);
    let built = match &field.kind {
        Type::Primitive(primitive) => leaf(field, *primitive, repetition),
        Type::Struct(fields) => group(None, fields.iter().map(optional).collect::<Result<_>>()?),
        Type::List(element) => group(Some(LogicalType::List), vec![repeated("list", vec![optional(element)?])?]),
        Type::Map { key, value } => {
            let entry = vec![node(key, Repetition::REQUIRED)?, optional(value)?];
            group(Some(LogicalType::Map), vec![repeated("key_value", entry)?])
        }
    };
    Ok(built?.into())
}

fn leaf(field: &Field, primitive: Primitive, repetition: Repetition) -> Result<Node> {
    let of = |physical, logical| {
        let builder = Node::primitive_type_builder(&field.name, physical).with_logical_type(logical);
        builder.with_repetition(repetition).with_id(Some(field.id))
    };
    match primitive {
        Primitive::Boolean => of(Physical::BOOLEAN, None),
        Primitive::Int => of(Physical::INT32, None),
        Primitive::Long => of(Physical::INT64, None),
        Primitive::Float => of(Physical::FLOAT, None),
        Primitive::Double => of(Physical::DOUBLE, None),
        Primitive::Date => of(Physical::INT32, Some(LogicalType::Date)),
        Primitive::Timestamp => of(Physical::INT64, Some(LogicalType::timestamp(false, TimeUnit::MICROS))),
        Primitive::TimestampTz => of(Physical::INT64, Some(LogicalType::timestamp(true, TimeUnit::MICROS))),
        Primitive::String => of(Physical::BYTE_ARRAY, Some(LogicalType::String)),
        Primitive::Binary => of(Physical::BYTE_ARRAY, None),
        Primitive::Uuid => of(Physical::FIXED_LEN_BYTE_ARRAY, Some(LogicalType::Uuid)).with_length(16),
        Primitive::Decimal { precision, scale } => {
            let logical = Some(LogicalType::decimal(scale.into(), precision.into()));
            let builder = match precision {
                0..=9 => of(Physical::INT32, logical),
                10..=18 => of(Physical::INT64, logical),
                _ => of(Physical::FIXED_LEN_BYTE_ARRAY, logical).with_length(decimal_bytes(precision)),
            };
            builder.with_precision(precision.into()).with_scale(scale.into())
        }
    }
    .build()
}

/// Returns the fewest bytes that hold so many digits and a sign.
fn decimal_bytes(precision: u8) -> i32 {
    (10u128.pow(precision.into()).ilog2() + 2).div_ceil(8).cast_signed()
}
