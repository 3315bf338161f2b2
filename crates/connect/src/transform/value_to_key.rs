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
                key.entries.sort_by_key(|(name, _)| bucket(name, paths.len()));
            }
            record.key = key.close();
            Ok(())
        }))
    }
}

/// Returns the place of a name in Java's `HashMap` of this size. The order of a key's fields decides its partition.
fn bucket(name: &str, size: usize) -> usize {
    let hash = name.encode_utf16().fold(0u32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
    (hash ^ (hash >> 16)) as usize % (size * 4).div_ceil(3).next_power_of_two()
}
