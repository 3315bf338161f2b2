//! Derives a schema from a document, with the names and the order of fields that the original chooses.

use super::typed::decimal;
use crate::document::{Checked, ID, fields, items};
use mongodb::bson::{RawBsonRef, RawDocument};
use ottla_connector::Schema;
use ottla_connector::data::{Field, Logical, Type};
use std::cmp::Ordering;

const ROOT: &str = "default";

/// A schema without its names. Equal shapes have equal schemas.
#[derive(Clone, PartialEq, Debug)]
enum Shape<'a> {
    /// Null, or the items of an empty array. It gives way to any other shape, and else is a text.
    Unknown,
    Plain(Type),
    Logical(Logical),
    Array(Box<Shape<'a>>),
    /// Sorted by [`order`].
    Struct(Vec<(&'a str, Shape<'a>)>),
}

/// The document must have passed `document::check`.
pub(super) fn schema(document: &RawDocument) -> Checked<Schema> {
    Ok(Schema { is_optional: false, ..named(shape(RawBsonRef::Document(document))?, ROOT) })
}

fn order(one: &str, other: &str) -> Ordering {
    (one != ID).cmp(&(other != ID)).then_with(|| one.encode_utf16().cmp(other.encode_utf16()))
}

fn shape(value: RawBsonRef<'_>) -> Checked<Shape<'_>> {
    Ok(match value {
        RawBsonRef::Null => Shape::Unknown,
        RawBsonRef::Boolean(_) => Shape::Plain(Type::Boolean),
        RawBsonRef::Int32(_) => Shape::Plain(Type::Int32),
        RawBsonRef::Int64(_) => Shape::Plain(Type::Int64),
        RawBsonRef::Double(_) => Shape::Plain(Type::Float64),
        RawBsonRef::Binary(_) => Shape::Plain(Type::Bytes),
        RawBsonRef::Decimal128(number) => Shape::Logical(Logical::Decimal(decimal(number)?.scale())),
        RawBsonRef::DateTime(_) | RawBsonRef::Timestamp(_) => Shape::Logical(Logical::Timestamp),
        RawBsonRef::Array(array) => Shape::Array(
            items(array).try_fold(Shape::Unknown, |all, item| shape(item).map(|item| combined(all, item)))?.into(),
        ),
        RawBsonRef::Document(document) => {
            let shapes = fields(document).map(|(name, value)| Ok((name.as_str(), shape(value)?)));
            Shape::Struct(merged(shapes.collect::<Checked<_>>()?))
        }
        _ => Shape::Plain(Type::String),
    })
}

/// Returns the shape of two items of one array. Items of different types become texts.
fn combined<'a>(one: Shape<'a>, other: Shape<'a>) -> Shape<'a> {
    match (one, other) {
        (Shape::Unknown, known) | (known, Shape::Unknown) => known,
        (one, other) if one == other => one,
        (Shape::Array(one), Shape::Array(other)) => Shape::Array(combined(*one, *other).into()),
        (Shape::Struct(mut one), Shape::Struct(other)) => {
            one.extend(other);
            Shape::Struct(merged(one))
        }
        _ => Shape::Plain(Type::String),
    }
}

fn merged<'a>(mut fields: Vec<(&'a str, Shape<'a>)>) -> Vec<(&'a str, Shape<'a>)> {
    fields.sort_by(|one, other| order(one.0, other.0));
    fields.dedup_by(|later, first| {
        let is_same = later.0 == first.0;
        if is_same {
            let take = |shape| std::mem::replace(shape, Shape::Unknown);
            first.1 = combined(take(&mut first.1), take(&mut later.1));
        }
        is_same
    });
    fields
}

fn named(shape: Shape<'_>, path: &str) -> Schema {
    let field = |(name, shape): (&str, Shape<'_>)| {
        let is_nested = matches!(shape, Shape::Array(_) | Shape::Struct(_)) && path != ROOT && name != ID;
        Field::new(name, if is_nested { named(shape, &format!("{path}_{name}")) } else { named(shape, name) })
    };
    match shape {
        Shape::Unknown => Schema::of(Type::String),
        Shape::Plain(kind) => Schema::of(kind),
        Shape::Logical(logical) => logical.into(),
        Shape::Array(items) => Schema::of(Type::Array(named(*items, path).into())).named(path),
        Shape::Struct(fields) => Schema::of(Type::Struct(fields.into_iter().map(field).collect())).named(path),
    }
    .optional()
}
