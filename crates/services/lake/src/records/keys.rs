//! When two keys are the same, although they have different versions of a schema.
//!
//! A version may add, drop, reorder or rename fields. The identity of a key leaves out each field that has the value which
//! stands for its absence. A field has only one such value, so different keys of one version stay different.

use crate::columns::Declared;
use crate::format::fields::Binding;
use ottla_connector::data::{Data, Schema, Type, Value};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_128;

/// The table property with the [`KeyFields`].
pub(crate) const KEY_FIELDS: &str = "ottla.key-fields";
/// Deeper structs and further fields are compared by their text.
const DEPTH_MAX: usize = 3;
const FIELDS_MAX: usize = 100;
const ENUM_CONSTANT: &str = "io.confluent.connect.protobuf.Enum.";

/// The fields that the schemas of a table's keys have had, the oldest first.
#[derive(Clone, PartialEq, Default, Debug, Serialize, Deserialize)]
pub(crate) struct KeyFields(Vec<KeyField>);

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
struct KeyField {
    #[serde(flatten)]
    binding: Binding,
    /// The JSON text of its value in a key whose version lacks it.
    absent: String,
    parts: KeyFields,
}

/// A member of an object, as its JSON texts.
struct Member<'a> {
    name: &'a [u8],
    value: &'a [u8],
}

impl KeyFields {
    /// Returns the hash of the identity of a `_kafka_key`.
    pub(crate) fn hash(&self, key: &[u8]) -> u128 {
        XxHash3_128::oneshot(self.identity(key).as_deref().unwrap_or(key))
    }

    /// Returns these fields with those of a schema.
    pub(crate) fn with(&self, schema: &Schema) -> KeyFields {
        let mut all = self.clone();
        all.learn(schema, 1);
        all
    }

    fn position(&self, name: &[u8]) -> Option<usize> {
        self.0.iter().position(|field| field.binding.names.iter().any(|known| known.as_bytes() == name))
    }

    fn learn(&mut self, schema: &Schema, depth: usize) {
        for field in Declared::all(schema) {
            for known in self.0.iter_mut().filter(|known| field.reuses_name_of(&known.binding)) {
                known.binding.names.retain(|name| name != field.name);
            }
            let Some(at) = self.position(field.name.as_bytes()).or_else(|| self.add(&field)) else { continue };
            self.0[at].binding =
                field.added_to(self.0[at].binding.clone(), |name| self.position(name.as_bytes()).is_some());
            if depth < DEPTH_MAX {
                self.0[at].parts.learn(field.schema, depth + 1);
            }
        }
    }

    /// Adds the name of a field to the one that it renames, or to a new one.
    fn add(&mut self, field: &Declared<'_>) -> Option<usize> {
        let at = self.0.iter().position(|known| field.renames(&known.binding)).unwrap_or(self.0.len());
        if at == self.0.len() && at < FIELDS_MAX {
            self.0.push(KeyField { binding: Binding::default(), absent: absent(field), parts: KeyFields::default() });
        }
        self.0.get_mut(at)?.binding.names.insert(0, field.name.to_owned());
        Some(at)
    }

    /// Returns None if the text is its own identity.
    fn identity(&self, text: &[u8]) -> Option<Vec<u8>> {
        let mut members = (!self.0.is_empty()).then(|| members(text))??;
        members.sort_by_key(|member| self.position(member.name).ok_or(member.name));
        let field = |member: &Member<'_>| self.position(member.name).map(|at| &self.0[at]);
        let is_absent =
            |member: &Member<'_>| member.value == field(member).map_or("null", |known| &known.absent).as_bytes();
        // The oldest field stays, so that `{"user":0}` differs from `{"order":0}`.
        if members.iter().all(is_absent) {
            members.truncate(1)
        } else {
            members.retain(|member| !is_absent(member))
        }
        let mut identity = vec![0xff];
        for member in &members {
            let known = field(member);
            let name = known.and_then(|known| known.binding.names.first()).map_or(member.name, String::as_bytes);
            let inner = known.and_then(|known| known.parts.identity(member.value));
            for part in [name, inner.as_deref().unwrap_or(member.value)] {
                identity.extend(part.len().to_le_bytes());
                identity.extend(part);
            }
        }
        Some(identity)
    }
}

/// Returns a field's default, which in Protobuf is the zero of its type.
fn absent(field: &Declared<'_>) -> String {
    let schema = field.schema;
    let first_constant = schema.parameters.iter().find_map(|(name, _)| name.strip_prefix(ENUM_CONSTANT));
    let value = match &schema.kind {
        _ if field.tag.is_none() => schema.default.clone(),
        Type::String if let Some(constant) = first_constant => Value::String(constant.to_owned()),
        Type::Array(_) => Value::Array(Vec::new()),
        Type::Map(..) => Value::Map(Vec::new()),
        _ if schema.is_optional => Value::Null,
        Type::Boolean => Value::Boolean(false),
        Type::String | Type::Bytes if schema.logical().is_none() => return "\"\"".to_owned(),
        Type::Float32 | Type::Float64 => return "0.0".to_owned(),
        _ => return "0".to_owned(),
    };
    Data::new(schema.clone(), value).json().unwrap_or_else(|_| "null".to_owned())
}

/// Splits an object without white space. The values stay text, so that no number is rounded.
fn members(object: &[u8]) -> Option<Vec<Member<'_>>> {
    let mut rest = object.strip_prefix(b"{")?.strip_suffix(b"}")?;
    let mut members = Vec::new();
    while !rest.is_empty() {
        let name = take_value(&mut rest, b":")?.strip_prefix(b"\"")?.strip_suffix(b"\"")?;
        members.push(Member { name, value: take_value(&mut rest, b",")? });
    }
    Some(members)
}

/// Takes one value, and the mark behind it unless the text ends.
fn take_value<'a>(text: &mut &'a [u8], mark: &[u8]) -> Option<&'a [u8]> {
    let mut values = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    values.next()?.ok()?;
    let (value, rest) = text.split_at(values.byte_offset());
    *text = if rest.is_empty() { rest } else { rest.strip_prefix(mark)? };
    Some(value)
}
