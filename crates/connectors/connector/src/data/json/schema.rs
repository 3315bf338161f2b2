//! Schemas as JSON.

use super::Format;
use super::read::Reader;
use super::write::{Written, list, plain, string};
use crate::data::{BadRecord, Field, Schema, Type, Value};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The memory that defaults may take from other defaults, for each byte of a schema.
const IMPLIED_BYTES_PER_BYTE: usize = 64;

impl Format {
    /// Appends the JSON of a schema, with its members in Java's order.
    pub fn write_schema(self, schema: &Schema, out: &mut Vec<u8>) -> Written {
        plain(format_args!("{{\"type\":\"{}\"", schema.kind.name()), out);
        self.write_parts(&schema.kind, out)?;
        plain(schema.is_optional, member("optional", out));
        if let Some(name) = &schema.name {
            string(name, member("name", out));
        }
        if let Some(version) = schema.version {
            plain(version, member("version", out));
        }
        if let Some(doc) = &schema.doc {
            string(doc, member("doc", out));
        }
        if !schema.parameters.is_empty() {
            let pairs =
                schema.parameters.iter().cloned().map(|(name, text)| (Value::String(name), Value::String(text)));
            self.write(None, &Value::Map(pairs.collect()), member("parameters", out))?;
        }
        if schema.default != Value::Null {
            self.write(Some(schema), &schema.default, member("default", out))?;
        }
        out.push(b'}');
        Ok(())
    }

    fn write_parts(self, kind: &Type, out: &mut Vec<u8>) -> Written {
        match kind {
            Type::Array(items) => self.write_schema(items, member("items", out)),
            Type::Map(keys, values) => {
                self.write_schema(keys, member("keys", out))?;
                self.write_schema(values, member("values", out))
            }
            Type::Struct(fields) => list(*b"[]", fields, member("fields", out), |field, out| {
                self.write_schema(&field.schema, out)?;
                // The name goes before the closing brace of the field's schema.
                out.pop();
                string(&field.name, member("field", out));
                out.push(b'}');
                Ok(())
            }),
            _ => Ok(()),
        }
    }

    /// Reads a schema. JSON's null stands for none.
    pub fn read_schema(self, text: &str) -> Result<Option<Arc<Schema>>, BadRecord> {
        let mut reader = Reader { format: self, implied_bytes_left: text.len() * IMPLIED_BYTES_PER_BYTE };
        serde_json::from_str::<Option<Json>>(text)?.map(|json| reader.schema(&json)).transpose()
    }
}

impl Reader {
    fn schema(&mut self, json: &Json) -> Result<Arc<Schema>, BadRecord> {
        let mut schema =
            Schema::of(match json["type"].as_str().ok_or_else(|| bad("Schema must contain 'type' field"))? {
                "array" => Type::Array(self.schema(&json["items"])?),
                "map" => Type::Map(self.schema(&json["keys"])?, self.schema(&json["values"])?),
                "struct" => Type::Struct(self.schema_fields(&json["fields"])?),
                name => Type::primitive(name).ok_or_else(|| BadRecord(format!("Unknown schema type: {name}")))?,
            });
        schema.is_optional = json["optional"] == true;
        schema.name = json["name"].as_str().map(Arc::from);
        schema.version = json["version"].as_i64().and_then(|version| version.try_into().ok());
        schema.doc = json["doc"].as_str().map(Arc::from);
        for (name, value) in json["parameters"].as_object().into_iter().flatten() {
            let value = value.as_str().ok_or_else(|| bad("Schema parameters must have string values."))?;
            schema.parameters.push((name.clone(), value.to_owned()));
        }
        if let Some(default) = json.get("default") {
            schema.default = self.typed(&schema, &default.to_string())?;
        }
        Ok(schema.into())
    }

    fn schema_fields(&mut self, json: &Json) -> Result<Vec<Field>, BadRecord> {
        let (mut fields, mut names) = (Vec::new(), BTreeSet::new());
        for field in json.as_array().ok_or_else(|| bad("Struct schema's \"fields\" argument is not an array."))? {
            let name =
                field["field"].as_str().ok_or_else(|| bad("Struct schema's field name not specified properly"))?;
            if !names.insert(name) {
                return Err(BadRecord(format!("Cannot create field because of field name duplication {name}")));
            }
            fields.push(Field::new(name, self.schema(field)?));
        }
        Ok(fields)
    }
}

/// Begins a further member of an object, and returns the buffer for its value.
fn member<'a>(name: &str, out: &'a mut Vec<u8>) -> &'a mut Vec<u8> {
    plain(format_args!(",\"{name}\":"), out);
    out
}

fn bad(text: &str) -> BadRecord {
    BadRecord(text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::Format;

    #[test]
    fn defaults_that_multiply_each_other_are_refused() {
        let around = |items, _| format!(r#"{{"type":"array","items":{items},"default":[null,null,null,null]}}"#);
        let nested =
            |levels| Format::PLAIN.read_schema(&(0..levels).fold(r#"{"type":"int8","default":1}"#.to_owned(), around));
        assert!(nested(2).is_ok());
        assert!(nested(10).is_err_and(|error| error.0.contains("too much memory")));
    }
}
