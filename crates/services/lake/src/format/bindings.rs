//! The table property that binds the ids of columns to fields of the records. Names and comments are thus free for others.

use super::fields::{Binding, Field};
use std::collections::BTreeMap;

pub(crate) const BINDINGS: &str = "ottla.fields";

pub(crate) fn encode(fields: &[Field]) -> String {
    let mut bindings = BTreeMap::new();
    let mut open: Vec<&Field> = fields.iter().collect();
    while let Some(field) = open.pop() {
        bindings.extend((field.binding != Binding::default()).then_some((field.id, &field.binding)));
        open.extend(field.kind.parts());
    }
    serde_json::json!(bindings).to_string()
}

/// Gives the fields of a schema their bindings.
pub(crate) fn apply(text: &str, fields: &mut [Field]) -> serde_json::Result<()> {
    let mut bindings: BTreeMap<i32, Binding> = serde_json::from_str(text)?;
    let mut open: Vec<&mut Field> = fields.iter_mut().collect();
    while let Some(field) = open.pop() {
        field.binding = bindings.remove(&field.id).unwrap_or_default();
        open.extend(field.kind.parts_mut());
    }
    Ok(())
}
