//! Reads some members of a JSON object and passes over the others, which spares most of the work of a whole tree.

use super::json;
use super::tree::Tree;
use serde::de::{Deserializer, IgnoredAny, MapAccess, Visitor};
use std::fmt;

/// Finds the wanted names. Each is a part of the text, and so tells where its member is.
struct Names<'n>(&'n [String]);

/// Returns the object with only these members. None if the text is no JSON object, or spells a name with escapes.
pub(crate) fn read(text: &str, names: &[String]) -> Option<Tree> {
    let mut reader = serde_json::Deserializer::from_str(text);
    let found = reader.deserialize_map(Names(names)).ok()?;
    reader.end().ok()?;
    let member = |name: &str| {
        let end = name.as_ptr().addr().checked_sub(text.as_ptr().addr())? + name.len();
        Some((name.to_owned(), json::first_value(text.get(end..)?.split_once(':')?.1)?))
    };
    found.into_iter().map(member).collect::<Option<_>>().map(Tree::Object)
}

impl<'de> Visitor<'de> for Names<'_> {
    type Value = Vec<&'de str>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        let mut found = Vec::new();
        while let Some((name, IgnoredAny)) = object.next_entry::<&str, _>()? {
            if self.0.iter().any(|wanted| wanted == name) {
                found.push(name);
            }
        }
        Ok(found)
    }
}
