//! `HoistField`: the key or value becomes the only field of a new struct or map.

use super::fields::Fields;
use super::{Build, Side, Transform, replacing};
use crate::{Kind, Setting, settings};
use ottla_connector::class::Invalid;

settings! { pub(super) struct HoistField {
    field: String = Setting::new("field", Kind::String, "").required().doc("Name of the new field."),
} }

impl Build for HoistField {
    fn build(self, side: Side) -> Result<Transform, Invalid> {
        Ok(replacing(side, move |data| {
            let mut fields = Fields::like(&data);
            fields.put(&*self.field, data)?;
            Ok(fields.close())
        }))
    }
}
