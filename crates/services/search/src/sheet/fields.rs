//! The fields of a key or value as the columns of a table.

use crate::display::Body;
use crate::value::{Tree, json};
use std::collections::BTreeMap;

/// A member of an object, at any depth, that is no object with members itself.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    /// The names that lead to it, joined by dots: `customer.name`. A dot or backslash in a name follows a backslash.
    pub name: String,
    /// Null, the text of a string, or the JSON of anything else.
    pub body: Body,
}

/// The names of fields, in the order in which they were first seen.
#[derive(Clone, Debug, Default)]
pub struct Columns {
    names: Vec<String>,
    positions: BTreeMap<String, usize>,
}

impl Body {
    /// Returns the fields of an object, also inside the envelope of Connect's `JsonConverter`. Other content has none.
    pub fn fields(&self) -> Vec<Field> {
        let mut fields = Vec::new();
        if let Body::Json(text) = self
            && let Some(Tree::Object(members)) = json::first_value(self.payload().unwrap_or(text))
        {
            // A long name above many members would take the square of the text's size.
            let mut name_bytes_left = 2 * json::BYTES_MAX;
            if collect("", members, &mut name_bytes_left, &mut fields).is_none() {
                fields.clear();
            }
        }
        fields
    }
}

fn collect(prefix: &str, members: Vec<(String, Tree)>, bytes_left: &mut usize, fields: &mut Vec<Field>) -> Option<()> {
    for (name, member) in members {
        let name = prefix.to_owned() + &name.replace('\\', "\\\\").replace('.', "\\.");
        *bytes_left = bytes_left.checked_sub(name.len())?;
        match member {
            Tree::Object(inner) if !inner.is_empty() => collect(&(name + "."), inner, bytes_left, fields)?,
            Tree::Null => fields.push(Field { name, body: Body::Null }),
            Tree::Text(text) => fields.push(Field { name, body: Body::Text(text) }),
            Tree::Bool(_) | Tree::Number(_) | Tree::List(_) | Tree::Object(_) | Tree::Logical(_) => {
                fields.push(Field { name, body: Body::Json(member.to_string()) });
            }
        }
    }
    Some(())
}

impl Columns {
    /// Adds the names that are new, until there are `count_max` columns.
    pub fn add(&mut self, fields: &[Field], count_max: usize) {
        for Field { name, .. } in fields {
            if self.names.len() < count_max && !self.positions.contains_key(name) {
                self.positions.insert(name.clone(), self.names.len());
                self.names.push(name.clone());
            }
        }
    }

    /// Returns the names in their order.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Returns the position of a field's column.
    pub fn position(&self, name: &str) -> Option<usize> {
        self.positions.get(name).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::{Body, Columns};

    fn shown(json: &str) -> Vec<String> {
        let fields = Body::Json(json.to_owned()).fields();
        fields.iter().map(|field| format!("{}={}", field.name, field.body.text().unwrap_or_default())).collect()
    }

    #[test]
    fn inner_objects_are_flattened_and_lists_stay_json() {
        let json = r#"{"a":{"b":1.10,"c":{}},"a.b":"x","d":[1, 2],"e":null}"#;
        assert_eq!(shown(json), ["a.b=1.10", "a.c={}", r"a\.b=x", "d=[1,2]", "e="]);
        assert_eq!(shown(r#"{"schema":null,"payload":{"id":7}}"#), ["id=7"]);
        assert!(shown("[1]").is_empty());
    }

    #[test]
    fn columns_keep_the_order_of_first_sight() {
        let mut columns = Columns::default();
        for json in [r#"{"b":1}"#, r#"{"a":1,"b":2,"c":3}"#] {
            columns.add(&Body::Json(json.to_owned()).fields(), 2);
        }
        assert_eq!(columns.names(), ["b", "a"]);
    }
}
