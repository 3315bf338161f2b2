//! `ReplaceField`: removes and renames fields.

use super::fields::{Fields, Nulls, USE_DEFAULTS};
use super::{Build, Side, Transform, replacing};
use crate::{Kind, OldName, Setting, settings};
use ottla_connector::class::Invalid;
use std::collections::BTreeMap;
use std::sync::Arc;

settings! { pub(super) struct ReplaceField {
    exclude: Vec<String> = Setting::new("exclude", Kind::List, "").doc("Fields to remove, even if they are included."),
    include: Vec<String> = Setting::new("include", Kind::List, "").doc("If given, the only fields that remain."),
    renames: Vec<String> = Setting::new("renames", Kind::List, "").doc("Pairs `old:new`."),
    nulls: Nulls = USE_DEFAULTS,
    ;
    Setting::new("blacklist", Kind::List, "").internal().doc("Kafka 3's name of `exclude`."),
    Setting::new("whitelist", Kind::List, "").internal().doc("Kafka 3's name of `include`."),
} }

impl Build for ReplaceField {
    /// Kafka 4 ignores these names, and so lets fields pass that were meant to be removed.
    const OLD_NAMES: &'static [OldName] =
        &[OldName::of_filter("blacklist", "exclude"), OldName::of_filter("whitelist", "include")];

    fn build(self, side: Side) -> Result<Transform, Invalid> {
        let mut renames = BTreeMap::<Arc<str>, Arc<str>>::new();
        for pair in &self.renames {
            let names = pair.split_once(':').filter(|(_, new)| !new.is_empty() && !new.contains(':'));
            let (old, new) =
                names.ok_or_else(|| Invalid::value("renames", pair, "Invalid rename mapping: write old:new"))?;
            renames.insert(old.into(), new.into());
        }
        Ok(replacing(side, move |data| {
            if data.is_null() {
                return Ok(data);
            }
            let Fields { origin, mut entries } = Fields::open(data, self.nulls, "field replacement")?;
            entries.retain(|(name, _)| {
                let is_in = |names: &[String]| names.iter().any(|listed| **listed == **name);
                !is_in(&self.exclude) && (self.include.is_empty() || is_in(&self.include))
            });
            let renamed = entries.into_iter().map(|(name, data)| (renames.get(&name).cloned().unwrap_or(name), data));
            Ok(Fields::collect(origin, renamed)?.close())
        }))
    }
}
