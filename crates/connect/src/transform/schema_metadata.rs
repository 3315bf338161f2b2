//! `SetSchemaMetadata`: sets the name or the version of a schema.

use super::fields::{Fields, Nulls, USE_DEFAULTS};
use super::{Build, Side, Transform, replacing};
use crate::data::{BadRecord, Data, Schema, Value};
use crate::{Kind, Setting, settings};
use ottla_connector::class::Invalid;
use std::sync::Arc;

settings! { pub(super) struct SetSchemaMetadata {
    name: Option<String> = Setting::new("schema.name", Kind::String, "").null().high().doc("The new name."),
    version: Option<i32> = Setting::new("schema.version", Kind::Int, "").null().high().doc("The new version."),
    nulls: Nulls = USE_DEFAULTS,
} }

impl Build for SetSchemaMetadata {
    fn build(self, side: Side) -> Result<Transform, Invalid> {
        if self.name.is_none() && self.version.is_none() {
            return Err(Invalid::new("type", "Neither schema name nor version configured"));
        }
        let name: Option<Arc<str>> = self.name.map(Arc::from);
        Ok(replacing(side, move |data| {
            let old = match data.schema.as_deref() {
                Some(old) => old.clone(),
                None if data.is_null() => return Ok(data),
                None => return Err(BadRecord("Schema required for [updating schema metadata]".into())),
            };
            let data = if let Value::Struct(_) = data.value { Fields::of(data, self.nulls).close() } else { data };
            Ok(Data::new(
                Schema { name: name.clone().or(old.name), version: self.version.or(old.version), ..old },
                data.value,
            ))
        }))
    }
}
