//! `ExtractField`: one field becomes the whole key or value.

use super::fields::{Nulls, Path, SYNTAX, USE_DEFAULTS};
use super::{Build, Side, Transform, replacing};
use crate::{Kind, Setting, settings};
use ottla_connector::class::Invalid;

settings! { pub(super) struct ExtractField {
    field: String = Setting::new("field", Kind::String, "").required().doc("The field that remains."),
    nulls: Nulls = USE_DEFAULTS,
    syntax: String = SYNTAX,
} }

impl Build for ExtractField {
    fn build(self, side: Side) -> Result<Transform, Invalid> {
        let path = Path::parse("field", &self.field, &self.syntax)?;
        Ok(replacing(side, move |data| path.get(&data, self.nulls, "field extraction")))
    }
}
