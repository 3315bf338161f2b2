//! `Flatten`: nested fields move to the top, under their joined names. Arrays stay as they are.

use super::fields::{Fields, Nulls, optional, require};
use super::{Build, Side, Transform, replacing};
use crate::data::{BadRecord, Data, Type, Value};
use crate::{Kind, Setting, settings};
use ottla_connector::class::Invalid;
use std::sync::Arc;

/// Each nested field repeats the names of its parents, so that a small record could otherwise fill the memory.
const PREFIX_BYTES_MAX: usize = 1024;

settings! { pub(super) struct Flatten {
    delimiter: String = Setting::new("delimiter", Kind::String, ".").doc("Text between the joined names."),
} }

impl Build for Flatten {
    fn build(self, side: Side) -> Result<Transform, Invalid> {
        Ok(replacing(side, move |data| {
            if data.is_null() {
                return Ok(data);
            }
            require(&data, "flattening")?;
            let (origin, mut flat) = (data.schema.clone(), Vec::new());
            self.add("", data, &mut flat)?;
            Ok(Fields::collect(origin, flat)?.close())
        }))
    }
}

impl Flatten {
    fn add(&self, prefix: &str, parent: Data, flat: &mut Vec<(Arc<str>, Data)>) -> Result<(), BadRecord> {
        if prefix.len() > PREFIX_BYTES_MAX {
            return Err(BadRecord(format!("a flattened name has more than {PREFIX_BYTES_MAX} bytes")));
        }
        let nulls = if parent.is_null() { Nulls::Keep } else { Nulls::Replace };
        let Fields { origin, entries } = Fields::of(parent, nulls);
        for (at, (name, mut field)) in entries.into_iter().enumerate() {
            // A field inherits the default and the optionality of its parent.
            if let (Some(parent), Some(schema)) = (&origin, &mut field.schema) {
                if let (Value::Struct(defaults), Value::Null) = (&parent.default, &schema.default) {
                    Arc::make_mut(schema).default = defaults.get(at).cloned().unwrap_or_default();
                }
                field = if parent.is_optional { optional(field) } else { field };
            }
            match (field.schema.as_ref().map(|schema| &schema.kind), &field.value) {
                (Some(Type::Struct(_)), _) | (None, Value::Map(_)) => {
                    self.add(&format!("{prefix}{name}{}", self.delimiter), field, flat)?
                }
                (Some(Type::Map(..)), _) => {
                    return Err(BadRecord(format!(
                        "Flatten transformation does not support MAP (for field {prefix}{name})"
                    )));
                }
                _ => flat.push((format!("{prefix}{name}").into(), field)),
            }
        }
        Ok(())
    }
}
