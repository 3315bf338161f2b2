//! The mapping of an index, derived from a schema.

use super::document::has_entries;
use ottla_connector::Schema;
use ottla_connector::data::{Logical, Type};
use serde_json::{Map, Value as Json, json};

/// Longer texts are left out of the field `keyword`, as in dynamic mappings.
const KEYWORD_CHARS_MAX: u32 = 256;

pub(super) fn mapping(schema: &Schema, has_compact_maps: bool) -> Json {
    let of = |inner: &Schema| mapping(inner, has_compact_maps);
    let name = match (schema.logical(), &schema.kind) {
        (Some(Logical::Date | Logical::Time | Logical::Timestamp), _) => "date",
        (Some(Logical::Decimal(_)), _) | (None, Type::Float64) => "double",
        (None, Type::Boolean) => "boolean",
        (None, Type::Int8) => "byte",
        (None, Type::Int16) => "short",
        (None, Type::Int32) => "integer",
        (None, Type::Int64) => "long",
        (None, Type::Float32) => "float",
        (None, Type::Bytes) => "binary",
        (None, Type::String) => {
            return json!({"type": "text", "fields": {"keyword": {"type": "keyword", "ignore_above": KEYWORD_CHARS_MAX}}});
        }
        (None, Type::Array(items)) => return of(items),
        (None, Type::Map(keys, values)) if has_entries(keys, has_compact_maps) => {
            return json!({"properties": {"key": of(keys), "value": of(values)}});
        }
        (None, Type::Map(..)) => "object",
        (None, Type::Struct(fields)) => {
            let fields: Map<_, _> = fields.iter().map(|field| (field.name.to_string(), of(&field.schema))).collect();
            return json!({"properties": fields});
        }
    };
    json!({"type": name})
}
