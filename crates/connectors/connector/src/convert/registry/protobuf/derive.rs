//! The schema of Connect for a Protobuf message, as Confluent's converter derives it.
//!
//! A schema of Connect is a tree. So a message that contains itself, such as `google.protobuf.Struct`, is repeated as
//! often as a record needs it, and then ends in a struct without fields.

use super::known::{exact_name, is_wrapper, logical_of};
use super::settings::{ENUM, Protobuf, TAG, TYPE, UNION};
use crate::convert::registry::mapping::{Budget, Mapped, PRECISION};
use crate::data::{Field, Logical, Schema, Type};
use ottla_schema::protobuf::declared_name;
use prost_reflect::{DynamicMessage, EnumDescriptor, FieldDescriptor, Kind, MapKey, MessageDescriptor};
use prost_reflect::{ReflectMessage, Value};
use std::sync::Arc;

/// The schema of a message.
pub(super) struct Derived {
    pub(super) schema: Arc<Schema>,
    /// Whether a message in it contains itself.
    pub(super) is_recursive: bool,
}

/// Returns the schema in which a message stands at most `repeats` times within itself.
pub(super) fn derive(settings: &Protobuf, message: &MessageDescriptor, repeats: usize) -> Mapped<Derived> {
    let mut deriver = Deriver { settings, repeats, open: Vec::new(), is_recursive: false };
    let budget = &mut Budget::default();
    let schema = match message.get_field(1).filter(|_| settings.unwraps && is_wrapper(message)) {
        Some(value) => deriver.single(&value, &value.kind(), budget)?,
        None => deriver.message(message, budget)?,
    };
    Ok(Derived { schema: schema.into(), is_recursive: deriver.is_recursive })
}

/// Returns how often a message stands within itself in a record. `open` has the messages around this one.
pub(super) fn repeats(message: &DynamicMessage, open: &mut Vec<MessageDescriptor>) -> usize {
    let of = message.descriptor();
    let mut most = open.iter().filter(|outer| **outer == of).count();
    open.push(of);
    for (_, value) in message.fields() {
        let items =
            value.as_list().into_iter().flatten().chain(value.as_map().into_iter().flat_map(|map| map.values()));
        for inner in items.chain([value]).filter_map(Value::as_message) {
            most = most.max(repeats(inner, open));
        }
    }
    open.pop();
    most
}

struct Deriver<'a> {
    settings: &'a Protobuf,
    repeats: usize,
    /// The messages around the current one.
    open: Vec<MessageDescriptor>,
    is_recursive: bool,
}

impl Deriver<'_> {
    fn message(&mut self, message: &MessageDescriptor, budget: &mut Budget) -> Mapped<Schema> {
        let mut fields = Vec::new();
        // The entry of a map always has its key and its value. The recursion ends at the type of that value.
        if is_entry(message) || self.open.iter().filter(|outer| *outer == message).count() <= self.repeats {
            self.open.push(message.clone());
            fields = self.fields(message, budget)?;
            self.open.pop();
        } else {
            self.is_recursive = true;
        }
        Ok(Schema::of(Type::Struct(fields)).named(self.name(message.full_name())))
    }

    /// Returns the fields of a struct, in which the oneofs come first.
    fn fields(&mut self, message: &MessageDescriptor, budget: &mut Budget) -> Mapped<Vec<Field>> {
        let mut fields = Vec::new();
        for (at, oneof) in message.oneofs().filter(|oneof| !oneof.is_synthetic()).enumerate() {
            let branches = oneof.fields().map(|field| self.field(&field, budget)).collect::<Mapped<Vec<_>>>()?;
            if self.settings.flattens_unions {
                fields.extend(branches);
                continue;
            }
            let name =
                if self.settings.numbers_unions { format!("{}_{at}", oneof.name()) } else { oneof.name().to_owned() };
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
        Ok(fields)
    }

    fn field(&mut self, field: &FieldDescriptor, budget: &mut Budget) -> Mapped<Field> {
        let kind = field.kind();
        let mut schema = self.single(field, &kind, budget)?;
        let is_repeated = field.is_list() || field.is_map();
        if is_repeated {
            schema = match (kind.as_message().filter(|of| is_entry(of)), schema.fields()) {
                (Some(entry), [key, value]) => {
                    let name = map_name(self.name(entry.full_name()));
                    Schema::of(Type::Map(key.schema.clone(), value.schema.clone())).named(name)
                }
                _ => Schema::of(Type::Array(schema.optional().into())),
            };
        }
        // Without a way to mark null, any field may have been null when it was written.
        let marks_null = self.settings.has_optionals || self.settings.has_wrappers;
        schema.is_optional = is_repeated || field.supports_presence() || kind.as_enum().is_some() || !marks_null;
        schema.parameters.push((TAG.to_owned(), field.number().to_string()));
        Ok(Field::new(declared_name(field.name()), schema))
    }

    fn single(&mut self, field: &FieldDescriptor, kind: &Kind, budget: &mut Budget) -> Mapped<Schema> {
        budget.part(|budget| {
            let integer = |of: Type| {
                let is_plain = matches!(kind, Kind::Int32 | Kind::Int64) || is_wrapped(field);
                let parameters = Vec::from_iter((!is_plain).then(|| (TYPE.to_owned(), format!("{kind:?}"))));
                Schema { parameters, ..Schema::of(of) }
            };
            Ok(match kind {
                Kind::Message(message) => self.nested(field, message, budget)?,
                Kind::Enum(constants) => self.enumeration(constants),
                Kind::Bool => Schema::of(Type::Boolean),
                Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => match meta(field, "connect.type").as_deref() {
                    Some("int8") => Schema::of(Type::Int8),
                    Some("int16") => Schema::of(Type::Int16),
                    _ => integer(Type::Int32),
                },
                Kind::Uint64 | Kind::Fixed64 if self.settings.is_exact => {
                    let mut schema = Schema::from(Logical::Decimal(0));
                    schema.parameters.push((PRECISION.to_owned(), u64::MAX.to_string().len().to_string()));
                    schema
                }
                Kind::Uint32 | Kind::Fixed32 | Kind::Int64 | Kind::Uint64 => integer(Type::Int64),
                Kind::Sint64 | Kind::Fixed64 | Kind::Sfixed64 => integer(Type::Int64),
                Kind::Float => Schema::of(Type::Float32),
                Kind::Double => Schema::of(Type::Float64),
                Kind::String => Schema::of(Type::String),
                Kind::Bytes => Schema::of(Type::Bytes),
            })
        })
    }

    fn nested(&mut self, field: &FieldDescriptor, message: &MessageDescriptor, budget: &mut Budget) -> Mapped<Schema> {
        if let Some(name) = exact_name(message).filter(|_| self.settings.is_exact) {
            return Ok(Schema::of(Type::Int64).named(name));
        }
        if let Some(logical) =
            logical_of(message, meta(field, "scale").and_then(|scale| scale.parse().ok()).unwrap_or(0))
        {
            let mut schema = Schema::from(logical);
            schema.parameters.extend(meta(field, "precision").map(|digits| (PRECISION.to_owned(), digits)));
            return Ok(schema);
        }
        let unwraps = self.settings.has_wrappers || self.settings.unwraps;
        match message.get_field(1).filter(|_| unwraps && is_wrapper(message)) {
            Some(value) => self.single(field, &value.kind(), budget),
            None => self.message(message, budget),
        }
    }

    fn enumeration(&self, constants: &EnumDescriptor) -> Schema {
        let mut parameters = vec![(ENUM.to_owned(), constants.name().to_owned())];
        parameters.extend(
            constants.values().map(|one| (format!("{ENUM}.{}", declared_name(one.name())), one.number().to_string())),
        );
        let kind = if self.settings.numbers_enums { Type::Int32 } else { Type::String };
        Schema { parameters, ..Schema::of(kind).named(self.name(constants.full_name())) }
    }

    fn name<'a>(&self, full: &'a str) -> &'a str {
        full.rsplit('.').next().filter(|_| !self.settings.is_enhanced).unwrap_or(full)
    }
}

/// Returns whether a field is a wrapper or the value in one.
fn is_wrapped(field: &FieldDescriptor) -> bool {
    field.kind().as_message().is_some() || is_wrapper(field.parent_message())
}

/// Returns whether a message has the form of a map's entry. Confluent's converter writes maps without `map<…>`.
fn is_entry(message: &MessageDescriptor) -> bool {
    let is_plain = |field: &FieldDescriptor| !field.is_list() && !field.is_map();
    let is_at = |at: i32, name: &str| {
        message.get_field_by_name(name).is_some_and(|field| is_plain(&field) && field.path().last() == Some(&at))
    };
    let has_oneof = || message.oneofs().any(|oneof| !oneof.is_synthetic());
    message.name().ends_with("Entry")
        && message.fields().len() == 2
        && is_at(0, "key")
        && is_at(1, "value")
        && !has_oneof()
}

/// Returns the name of a map for that of its entries: `foo_bar` for `FooBarEntry`.
fn map_name(entry: &str) -> String {
    let entry = entry.strip_suffix("Entry").unwrap_or(entry);
    let (scope, own) = entry.split_at(entry.rfind('.').map_or(0, |dot| dot + 1));
    let mut name = scope.to_owned();
    for (at, letter) in own.chars().enumerate() {
        name.extend((at > 0 && letter.is_ascii_uppercase()).then_some('_'));
        name.push(letter.to_ascii_lowercase());
    }
    name
}

/// Returns one of the `params` in a field's option `confluent.field_meta`.
fn meta(field: &FieldDescriptor, key: &str) -> Option<String> {
    let options = field.options();
    let (_, meta) = options.extensions().find(|(option, _)| option.full_name() == "confluent.field_meta")?;
    let params = meta.as_message()?.get_field_by_name("params")?;
    params.as_map()?.get(&MapKey::String(key.to_owned()))?.as_str().map(str::to_owned)
}
