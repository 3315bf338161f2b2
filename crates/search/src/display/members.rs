//! Reads some members of a JSON object and passes over the others, which spares most of the work of a whole tree.

use serde::de::{Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::{Map, Value};
use std::fmt;

struct Members<'n>(&'n [String]);

/// Returns the object with only these members. None if the text is no JSON object, or spells a name with escapes.
pub(super) fn read(text: &str, names: &[String]) -> Option<Value> {
    let mut reader = serde_json::Deserializer::from_str(text);
    let members = reader.deserialize_map(Members(names)).ok()?;
    reader.end().ok().map(|()| Value::Object(members))
}

impl<'de> Visitor<'de> for Members<'_> {
    type Value = Map<String, Value>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        let mut members = Map::new();
        while let Some(name) = object.next_key::<&str>()? {
            if self.0.iter().any(|wanted| wanted == name) {
                members.insert(name.to_owned(), object.next_value()?);
            } else {
                object.next_value::<IgnoredAny>()?;
            }
        }
        Ok(members)
    }
}
