//! The schema of Connect for a Protobuf message.

use super::known::{is_wrapper, logical_of};
use super::settings::{ENUM, Protobuf, TAG, UNION};
use crate::convert::registry::mapping::{Budget, Mapped, PRECISION};
use crate::data::{Field, Schema, Type};
use prost_reflect::{EnumDescriptor, FieldDescriptor, Kind, MapKey, MessageDescriptor};

pub(super) fn derive(settings: &Protobuf, message: &MessageDescriptor) -> Mapped<Schema> {
    let (deriver, budget) = (Deriver(settings), &mut Budget::default());
    match message.get_field(1).filter(|_| settings.unwraps_root && is_wrapper(message)) {
        Some(value) => deriver.single(&value, &value.kind(), budget),
        None => deriver.message(message, budget),
    }
}

struct Deriver<'a>(&'a Protobuf);

impl Deriver<'_> {
    /// Returns a struct in which the oneofs come first.
    fn message(&self, message: &MessageDescriptor, budget: &mut Budget) -> Mapped<Schema> {
        let mut fields = Vec::new();
        for (at, oneof) in message.oneofs().filter(|oneof| !oneof.is_synthetic()).enumerate() {
            let branches = oneof.fields().map(|field| self.field(&field, budget)).collect::<Mapped<Vec<_>>>()?;
            if self.0.flattens_unions {
                fields.extend(branches);
                continue;
            }
            let name = if self.0.numbers_unions { format!("{}_{at}", oneof.name()) } else { oneof.name().to_owned() };
            let union = Schema::of(Type::Struct(branches)).named(format!("{UNION}{}", self.name(oneof.full_name())));
            fields.push(Field::new(name, union.optional()));
        }
        let mut others: Vec<_> = message
            .fields()
            .filter(|field| field.containing_oneof().is_none_or(|oneof| oneof.is_synthetic()))
            .collect();
        others.sort_by(|one, other| one.path().cmp(other.path()));
        for field in others {
            fields.push(self.field(&field, budget)?);
        }
        Ok(Schema::of(Type::Struct(fields)).named(self.name(message.full_name())))
    }

    fn field(&self, field: &FieldDescriptor, budget: &mut Budget) -> Mapped<Field> {
        let mut schema = self.single(field, &field.kind(), budget)?;
        let is_repeated = field.is_list() || field.is_map();
        if is_repeated {
            let is_entry = schema.name.as_ref().is_some_and(|name| name.ends_with("Entry"));
            schema = Schema::of(match schema.fields() {
                [key, value] if is_entry && (&*key.name, &*value.name) == ("key", "value") => {
                    Type::Map(key.schema.clone(), value.schema.clone())
                }
                _ => Type::Array(schema.into()),
            });
        }
        // Without a way to mark null, any field may have been null when it was written.
        schema.is_optional = is_repeated || field.supports_presence() || !(self.0.has_optionals || self.0.has_wrappers);
        schema.parameters.push((TAG.to_owned(), field.number().to_string()));
        Ok(Field::new(field.name(), schema))
    }

    fn single(&self, field: &FieldDescriptor, kind: &Kind, budget: &mut Budget) -> Mapped<Schema> {
        budget.part(|budget| {
            Ok(Schema::of(match kind {
                Kind::Message(message) => return self.nested(field, message, budget),
                Kind::Enum(constants) => return Ok(self.enumeration(constants)),
                Kind::Bool => Type::Boolean,
                Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => {
                    let own = meta(field, "connect.type");
                    [Type::Int8, Type::Int16]
                        .into_iter()
                        .find(|small| own.as_deref() == Some(small.name()))
                        .unwrap_or(Type::Int32)
                }
                Kind::Uint32
                | Kind::Fixed32
                | Kind::Int64
                | Kind::Uint64
                | Kind::Sint64
                | Kind::Fixed64
                | Kind::Sfixed64 => Type::Int64,
                Kind::Float => Type::Float32,
                Kind::Double => Type::Float64,
                Kind::String => Type::String,
                Kind::Bytes => Type::Bytes,
            }))
        })
    }

    fn nested(&self, field: &FieldDescriptor, message: &MessageDescriptor, budget: &mut Budget) -> Mapped<Schema> {
        if let Some(logical) =
            logical_of(message, meta(field, "scale").and_then(|scale| scale.parse().ok()).unwrap_or(0))
        {
            let mut schema = Schema::from(logical);
            schema.parameters.extend(meta(field, "precision").map(|digits| (PRECISION.to_owned(), digits)));
            return Ok(schema);
        }
        match message.get_field(1).filter(|_| self.0.has_wrappers && is_wrapper(message)) {
            Some(value) => self.single(field, &value.kind(), budget),
            None => self.message(message, budget),
        }
    }

    fn enumeration(&self, constants: &EnumDescriptor) -> Schema {
        let mut parameters = vec![(ENUM.to_owned(), constants.name().to_owned())];
        parameters.extend(constants.values().map(|one| (format!("{ENUM}.{}", one.name()), one.number().to_string())));
        let kind = if self.0.numbers_enums { Type::Int32 } else { Type::String };
        Schema { parameters, ..Schema::of(kind).named(self.name(constants.full_name())) }
    }

    fn name<'a>(&self, full: &'a str) -> &'a str {
        full.rsplit('.').next().filter(|_| !self.0.is_enhanced).unwrap_or(full)
    }
}

/// Returns one of the `params` in a field's option `confluent.field_meta`.
fn meta(field: &FieldDescriptor, key: &str) -> Option<String> {
    let options = field.options();
    let (_, meta) = options.extensions().find(|(option, _)| option.full_name() == "confluent.field_meta")?;
    let params = meta.as_message()?.get_field_by_name("params")?;
    params.as_map()?.get(&MapKey::String(key.to_owned()))?.as_str().map(str::to_owned)
}
