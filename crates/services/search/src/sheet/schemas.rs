//! What the schemas of the three languages expect in a column.

use super::cells::Kind;
use crate::compose::wrapped;
use crate::value::logical::{Clock, Decimal};
use crate::value::well_known::WellKnown;
use crate::value::{ChosenSchema, Tree};
use ottla_schema::avro::{AvroSchema, Kind as Avro, TypeId};
use ottla_schema::json::Subschema;
use ottla_schema::protobuf::declared_name;
use ottla_schema::value::Codec;
use prost_reflect::{FieldDescriptor, Kind as Protobuf, MessageDescriptor};
use serde_json::Value;

/// The type of a value or of one of its fields.
#[derive(Clone)]
pub(super) enum Type<'s> {
    Unknown,
    Avro(&'s AvroSchema, TypeId),
    Message(MessageDescriptor),
    Field(FieldDescriptor),
    Json { schema: Subschema<'s>, is_required: bool },
}

/// What stands for a field whose cells are all empty.
#[derive(Default)]
pub(super) enum EmptyCell {
    /// The field is left out, so that its default applies.
    #[default]
    Absent,
    Value(Tree),
    /// A field that is left out would be read as a value that nobody has typed.
    Refused,
}

/// Returns the names of the outermost fields of a schema, or of the first message that its records may be.
pub fn field_names(schema: &ChosenSchema) -> Vec<String> {
    Type::of(schema).fields().into_iter().map(|(name, _)| name).collect()
}

impl<'s> Type<'s> {
    pub(super) fn of(chosen: &'s ChosenSchema) -> Type<'s> {
        match &*chosen.codec {
            Codec::Avro(schema) => Type::Avro(schema, schema.root()),
            Codec::Protobuf(_) => chosen.messages().first().cloned().map_or(Type::Unknown, Type::Message),
            Codec::Json(schema) => Type::Json { schema: schema.root(), is_required: true },
        }
    }

    /// Returns the fields that it declares, by name.
    pub(super) fn fields(&self) -> Vec<(String, Type<'s>)> {
        let mut found = Vec::new();
        match self {
            Type::Unknown => {}
            Type::Avro(schema, id) => {
                if let Avro::Record { fields, .. } = &schema[without_null(schema, *id)].kind {
                    found.extend(fields.iter().map(|field| (field.name.clone(), Type::Avro(schema, field.of))));
                }
            }
            Type::Message(of) => {
                found.extend(of.fields().map(|it| (declared_name(it.name()).to_owned(), Type::Field(it))))
            }
            Type::Field(field) => match field.kind() {
                Protobuf::Message(of) if !field.is_map() => return Type::Message(of).fields(),
                _ => {}
            },
            Type::Json { schema, .. } => {
                for part in alternatives(*schema) {
                    for (name, json) in part.json["properties"].as_object().into_iter().flatten() {
                        let is_required = words(&part.json["required"]).any(|required| required == name);
                        found.push((name.clone(), Type::Json { schema: part.inner(json), is_required }));
                    }
                }
            }
        }
        found
    }

    /// Returns the type of the entries if it is a map.
    pub(super) fn entry(&self) -> Option<Type<'s>> {
        match self {
            Type::Avro(schema, id) => match schema[without_null(schema, *id)].kind {
                Avro::Map(of) => Some(Type::Avro(schema, of)),
                _ => None,
            },
            Type::Field(field) if field.is_map() => {
                Some(Type::Field(field.kind().as_message()?.map_entry_value_field()))
            }
            Type::Unknown | Type::Message(_) | Type::Field(_) | Type::Json { .. } => None,
        }
    }

    /// Returns how a cell of this type is read, or None if the schema leaves that open.
    pub(super) fn kind(&self) -> Option<Kind> {
        match self {
            Type::Unknown => None,
            Type::Avro(schema, id) => Some(avro_kind(&schema[without_null(schema, *id)])),
            Type::Field(field) if !field.is_list() => Some(protobuf_kind(&field.kind())),
            Type::Message(_) | Type::Field(_) => Some(Kind::Any),
            Type::Json { schema, .. } => {
                match json_types(*schema).filter(|name| *name != "null").collect::<Vec<_>>()[..] {
                    ["string"] => Some(Kind::Text),
                    ["integer"] => Some(Kind::Integer),
                    ["number"] => Some(Kind::Number),
                    ["boolean"] => Some(Kind::Bool),
                    _ => None,
                }
            }
        }
    }

    /// Returns what an empty cell stands for.
    pub(super) fn empty(&self) -> EmptyCell {
        let is_nullable = match self {
            Type::Unknown => true,
            Type::Field(field) if is_zero_if_absent(field) => return EmptyCell::Refused,
            Type::Message(_) | Type::Field(_) | Type::Json { is_required: false, .. } => return EmptyCell::Absent,
            Type::Avro(schema, id) => branches(schema, *id).iter().any(|branch| schema[*branch].kind == Avro::Null),
            Type::Json { schema, .. } => json_types(*schema).any(|name| name == "null"),
        };
        match self.kind() {
            _ if is_nullable => EmptyCell::Value(Tree::Null),
            Some(Kind::Text) => EmptyCell::Value("".into()),
            Some(_) | None => EmptyCell::Absent,
        }
    }
}

/// Returns whether a reader sees a number, false or a real constant if the field is left out.
fn is_zero_if_absent(field: &FieldDescriptor) -> bool {
    let has_zero = match field.kind() {
        Protobuf::String | Protobuf::Bytes | Protobuf::Message(_) => false,
        Protobuf::Enum(of) => {
            let zero = of.default_value().name().to_uppercase();
            !["UNSPECIFIED", "UNKNOWN", "UNSET", "UNDEFINED", "NONE"].iter().any(|word| zero.contains(word))
        }
        _ => true,
    };
    has_zero && !field.is_list() && !field.supports_presence()
}

fn branches(schema: &AvroSchema, id: TypeId) -> Vec<TypeId> {
    if let Avro::Union(branches) = &schema[id].kind { branches.clone() } else { vec![id] }
}

fn without_null(schema: &AvroSchema, id: TypeId) -> TypeId {
    let mut others = branches(schema, id);
    others.retain(|branch| schema[*branch].kind != Avro::Null);
    if let [only] = others[..] { only } else { id }
}

fn avro_kind(of: &ottla_schema::avro::Type) -> Kind {
    match of.kind {
        Avro::Int | Avro::Long => Clock::of(of).map_or(Kind::Integer, |clock| Kind::Time(clock.dial)),
        Avro::Float | Avro::Double => Kind::Number,
        Avro::Bytes | Avro::Fixed(_) if Decimal::of(of).is_some() => Kind::Number,
        Avro::Boolean => Kind::Bool,
        Avro::String | Avro::Bytes => Kind::Text,
        Avro::Fixed(_) | Avro::Enum { .. } => Kind::Word,
        Avro::Null | Avro::Record { .. } | Avro::Array(_) | Avro::Map(_) | Avro::Union(_) => Kind::Any,
    }
}

fn protobuf_kind(kind: &Protobuf) -> Kind {
    match kind {
        Protobuf::Message(of) => match WellKnown::of(of) {
            Some(known) => known.clock().map_or(Kind::Number, |clock| Kind::Time(clock.dial)),
            None => wrapped(of)
                .filter(|it| it.kind().as_message().is_none())
                .map_or(Kind::Any, |it| protobuf_kind(&it.kind())),
        },
        Protobuf::Double | Protobuf::Float => Kind::Number,
        Protobuf::Bool => Kind::Bool,
        Protobuf::String => Kind::Text,
        Protobuf::Bytes | Protobuf::Enum(_) => Kind::Word,
        _ => Kind::Integer,
    }
}

/// Returns a schema and those that it combines.
fn alternatives(schema: Subschema<'_>) -> impl Iterator<Item = Subschema<'_>> {
    let schema = schema.resolved();
    let combined =
        ["oneOf", "anyOf", "allOf"].into_iter().filter_map(move |name| schema.json[name].as_array()).flatten();
    [schema].into_iter().chain(schema.base()).chain(combined.map(move |json| schema.inner(json).resolved()))
}

fn json_types(schema: Subschema<'_>) -> impl Iterator<Item = &str> {
    alternatives(schema).flat_map(|part| words(&part.json["type"]))
}

/// Returns a string, or the strings of a list.
fn words(json: &Value) -> impl Iterator<Item = &str> {
    json.as_array().into_iter().flatten().chain([json]).filter_map(Value::as_str)
}
