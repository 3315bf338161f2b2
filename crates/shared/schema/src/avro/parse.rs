//! Reads the JSON of an Avro schema. The JSON parser limits the depth.

use super::model::{AvroSchema, Field, Kind, Name, Type, TypeId};
use super::size::Size;
use crate::source::{Import, InvalidSchema};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};

const TYPE_KEYS: [&str; 10] =
    ["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values"];
const FIELD_KEYS: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];
/// Every name holds a copy of its namespace, so a long one would multiply the memory of a schema.
const NAMESPACE_BYTES_MAX: usize = 1024;

type Object = Map<String, Value>;

#[derive(Default)]
struct Parser {
    types: Vec<Type>,
    names: BTreeMap<Name, TypeId>,
    /// The position of the first type of the text that is being read.
    first_own: usize,
    size: Size,
}

impl AvroSchema {
    /// Parses a schema that may use the named types of `imports`.
    pub fn parse(text: &str, imports: &[Import]) -> Result<AvroSchema, InvalidSchema> {
        let mut parser = Parser::default();
        let mut imported = Vec::new();
        for import in imports {
            imported.push(parser.text(&import.text).map_err(|error| error.within(import))?);
        }
        let root = parser.text(text)?;
        Ok(AvroSchema { types: parser.types, root, imported, first_own: parser.first_own })
    }
}

impl Parser {
    fn text(&mut self, text: &str) -> Result<TypeId, InvalidSchema> {
        self.first_own = self.types.len();
        let json = serde_json::from_str(&self.size.admit(text)?)?;
        self.any(&json, "")
    }

    fn any(&mut self, json: &Value, space: &str) -> Result<TypeId, InvalidSchema> {
        match json {
            Value::String(word) => self.by_name(word, space, Object::new()),
            Value::Array(branches) => self.union(branches, space),
            Value::Object(object) => self.object(object, space),
            other => Err(InvalidSchema(format!("{other} is no type; write a name, an object or a list"))),
        }
    }

    fn by_name(&mut self, word: &str, space: &str, properties: Object) -> Result<TypeId, InvalidSchema> {
        if let Some(kind) = Kind::primitive(word) {
            return Ok(self.add(kind, properties));
        }
        self.size.add(space.len() / 256)?;
        let known = [space, ""].into_iter().find_map(|space| self.names.get(&Name::new(word, space)));
        known.copied().ok_or_else(|| {
            InvalidSchema(format!("Undefined schema: {word}; define the type before its use, or add a reference"))
        })
    }

    fn union(&mut self, branches: &[Value], space: &str) -> Result<TypeId, InvalidSchema> {
        if branches.iter().any(Value::is_array) {
            return Err(InvalidSchema("Nested union: a union cannot be a branch of a union".to_owned()));
        }
        let branches = branches.iter().map(|branch| self.any(branch, space)).collect::<Result<Vec<_>, _>>()?;
        distinct("Duplicate in union", branches.iter().map(|id| self.types[id.0].full_name()))?;
        Ok(self.add(Kind::Union(branches), Object::new()))
    }

    fn object(&mut self, object: &Object, space: &str) -> Result<TypeId, InvalidSchema> {
        let kind = match required(object, "type", Value::as_str)? {
            word @ ("record" | "error" | "enum" | "fixed") => return self.named(word, object, space),
            "array" => Kind::Array(self.any(required(object, "items", Some)?, space)?),
            "map" => Kind::Map(self.any(required(object, "values", Some)?, space)?),
            word => return self.by_name(word, space, others(object, &TYPE_KEYS)),
        };
        Ok(self.add(kind, others(object, &TYPE_KEYS)))
    }

    fn named(&mut self, word: &str, object: &Object, space: &str) -> Result<TypeId, InvalidSchema> {
        let space = object.get("namespace").and_then(Value::as_str).unwrap_or(space);
        let name = Name::new(required(object, "name", Value::as_str)?, space);
        let id = self.declare(&name, object)?;
        self.types[id.0].kind = match word {
            "fixed" => Kind::Fixed(required(object, "size", |size| usize::try_from(size.as_u64()?).ok())?),
            "enum" => {
                self.types[id.0].properties.shift_remove("default");
                enumeration(object)?
            }
            _ => Kind::Record { fields: self.fields(object, &name)?, is_error: word == "error" },
        };
        Ok(id)
    }

    /// Makes a name known before its fields are read, because they may refer to it.
    fn declare(&mut self, name: &Name, object: &Object) -> Result<TypeId, InvalidSchema> {
        if name.space.len() > NAMESPACE_BYTES_MAX {
            return Err(InvalidSchema(format!(
                "the namespace of {} has over {NAMESPACE_BYTES_MAX} bytes",
                name.simple
            )));
        }
        let aliases = aliases(object)?;
        self.size.add((aliases.len() + 1) * (name.space.len() / 32))?;
        let id = self.add(Kind::Null, others(object, &TYPE_KEYS));
        // A stored text repeats the types that are nested in its imports, so only its own names have to be distinct.
        let is_taken = self.names.insert(name.clone(), id).is_some_and(|earlier| earlier.0 >= self.first_own);
        if is_taken || Kind::primitive(&name.to_string()).is_some() {
            return Err(InvalidSchema(format!("Can't redefine: {name}")));
        }
        let declared = &mut self.types[id.0];
        declared.aliases = aliases.iter().map(|alias| Name::new(alias, &name.space)).collect();
        declared.doc = text(object, "doc");
        declared.name = Some(name.clone());
        Ok(id)
    }

    fn fields(&mut self, record: &Object, name: &Name) -> Result<Vec<Field>, InvalidSchema> {
        let objects = required(record, "fields", |list| {
            list.as_array()?.iter().map(Value::as_object).collect::<Option<Vec<_>>>()
        })?;
        let fields = objects.into_iter().map(|field| self.field(field, &name.space)).collect::<Result<Vec<_>, _>>()?;
        distinct(&format!("Duplicate field in record {name}"), fields.iter().map(|field| &field.name))?;
        Ok(fields)
    }

    fn field(&mut self, object: &Object, space: &str) -> Result<Field, InvalidSchema> {
        let name = required(object, "name", Value::as_str)?.to_owned();
        let of = self.any(required(object, "type", Some)?, space)?;
        let order = text(object, "order").map(|order| order.to_ascii_lowercase()).filter(|order| order != "ascending");
        if order.as_deref().is_some_and(|order| order != "descending" && order != "ignore") {
            return Err(InvalidSchema(format!(
                "the order of the field {name} must be ascending, descending or ignore"
            )));
        }
        let is_float = matches!(self.types[of.0].kind, Kind::Float | Kind::Double);
        let quoted = text(object, "default").and_then(|text| text.parse::<f64>().ok());
        let number = quoted.filter(|number| is_float && number.is_finite()).map(Value::from);
        let default = number.or_else(|| object.get("default").cloned());
        let (doc, aliases, properties) = (text(object, "doc"), aliases(object)?, others(object, &FIELD_KEYS));
        Ok(Field { name, of, doc, default, order, aliases, properties })
    }

    fn add(&mut self, kind: Kind, properties: Object) -> TypeId {
        self.types.push(Type { kind, name: None, aliases: Vec::new(), doc: None, properties });
        TypeId(self.types.len() - 1)
    }
}

fn enumeration(object: &Object) -> Result<Kind, InvalidSchema> {
    let symbols = required(object, "symbols", texts)?;
    distinct("Duplicate enum symbol", &symbols)?;
    match text(object, "default") {
        Some(default) if !symbols.contains(&default) => {
            Err(InvalidSchema(format!("the default {default} is not among the symbols of its enum")))
        }
        default => Ok(Kind::Enum { symbols, default }),
    }
}

fn required<'a, T>(object: &'a Object, key: &str, read: fn(&'a Value) -> Option<T>) -> Result<T, InvalidSchema> {
    object.get(key).and_then(read).ok_or_else(|| {
        let owner = text(object, "name").or_else(|| text(object, "type")).unwrap_or_else(|| "a type".to_owned());
        InvalidSchema(format!("\"{key}\" of {owner} is missing or has the wrong form"))
    })
}

fn text(object: &Object, key: &str) -> Option<String> {
    object.get(key)?.as_str().map(str::to_owned)
}

fn texts(list: &Value) -> Option<Vec<String>> {
    list.as_array()?.iter().map(|text| text.as_str().map(str::to_owned)).collect()
}

fn aliases(object: &Object) -> Result<Vec<String>, InvalidSchema> {
    if object.contains_key("aliases") { required(object, "aliases", texts) } else { Ok(Vec::new()) }
}

fn others(object: &Object, known: &[&str]) -> Object {
    let others = object.iter().filter(|(key, _)| !known.contains(&key.as_str()));
    others.map(|(key, value)| (key.clone(), value.clone())).collect()
}

fn distinct<T: Ord + std::fmt::Display>(error: &str, names: impl IntoIterator<Item = T>) -> Result<(), InvalidSchema> {
    let mut seen = BTreeSet::new();
    let twice = names.into_iter().find_map(|name| seen.replace(name));
    twice.map_or(Ok(()), |name| Err(InvalidSchema(format!("{error}: {name}"))))
}
