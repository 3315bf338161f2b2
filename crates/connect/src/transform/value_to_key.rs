//! `ValueToKey`: fields of the value become the key.

use super::fields::{Fields, Nulls, Path, SYNTAX, USE_DEFAULTS, require, require_items};
use super::{Build, Side, Transform, editing};
use crate::{Kind, Setting, settings};
use ottla_connector::class::Invalid;

const PURPOSE: &str = "copying fields from value to key";

settings! { pub(super) struct ValueToKey {
    fields: Vec<String> = Setting::new("fields", Kind::List, "").required().high().doc("The fields of the new key."),
    nulls: Nulls = USE_DEFAULTS,
    syntax: String = SYNTAX,
} }

impl Build for ValueToKey {
    fn build(self, _: Side) -> Result<Transform, Invalid> {
        require_items("fields", &self.fields)?;
        let paths = self
            .fields
            .iter()
            .map(|field| Path::parse("fields", field, &self.syntax))
            .collect::<Result<Vec<_>, _>>()?;
        Ok(editing(move |record| {
            require(&record.value, PURPOSE)?;
            let mut key = Fields::like(&record.value);
            for path in &paths {
                key.put(&*path.text, path.get(&record.value, self.nulls, PURPOSE)?)?;
            }
            if key.origin.is_none() {
                // The order of a key's fields decides its partition.
                ottla_java::hash::sort_as_map(&mut key.entries, paths.len(), |(name, _)| name);
            }
            record.key = key.close();
            Ok(())
        }))
    }
}
