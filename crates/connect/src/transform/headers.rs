//! `InsertHeader`, `DropHeaders` and `HeaderFrom` (KIP-145).

use super::fields::{Fields, Nulls, Path, USE_DEFAULTS, require, require_items};
use super::{Build, Side, Transform, editing};
use crate::data::literal;
use crate::{Kind, Setting, Valid, settings};
use ottla_connector::class::Invalid;

settings! { pub(super) struct InsertHeader {
    name: String = Setting::new("header", Kind::String, "").required().high().doc("Name of the new header."),
    value: String = Setting::new("value.literal", Kind::String, "").required().high().doc("Its value."),
} }

settings! { pub(super) struct DropHeaders {
    names: Vec<String> = Setting::new("headers", Kind::List, "").required().high().doc("Headers to remove."),
} }

settings! { pub(super) struct HeaderFrom {
    fields: Vec<String> = Setting::new("fields", Kind::List, "").required().high().doc("Fields that become headers."),
    headers: Vec<String> = Setting::new("headers", Kind::List, "").required().high().doc("A header for each field."),
    operation: String = Setting::new("operation", Kind::String, "").required().high()
        .valid(Valid::OneOf(&["move", "copy"])).doc("`move` removes the fields, `copy` leaves them."),
    nulls: Nulls = USE_DEFAULTS,
} }

impl Build for InsertHeader {
    fn build(self, _: Side) -> Result<Transform, Invalid> {
        let header = (self.name, literal::read(&self.value));
        Ok(editing(move |record| {
            record.headers.push(header.clone());
            Ok(())
        }))
    }
}

impl Build for DropHeaders {
    fn build(self, _: Side) -> Result<Transform, Invalid> {
        require_items("headers", &self.names)?;
        Ok(editing(move |record| {
            record.headers.retain(|(name, _)| !self.names.contains(name));
            Ok(())
        }))
    }
}

impl Build for HeaderFrom {
    fn build(self, side: Side) -> Result<Transform, Invalid> {
        require_items("fields", &self.fields)?;
        if self.fields.len() != self.headers.len() {
            return Err(Invalid::new(
                "fields",
                "'fields' config must have the same number of elements as 'headers' config.",
            ));
        }
        let paths =
            self.fields.iter().map(|field| Path::parse("fields", field, "V1")).collect::<Result<Vec<_>, _>>()?;
        let purpose = format!("header {}", self.operation);
        Ok(editing(move |record| {
            require(side(record), &purpose)?;
            for (path, header) in paths.iter().zip(&self.headers) {
                let data = path.get(side(record), self.nulls, &purpose)?;
                record.headers.push((header.clone(), data));
            }
            if self.operation == "move" {
                let mut fields = Fields::of(std::mem::take(side(record)), self.nulls);
                fields.entries.retain(|(name, _)| self.fields.iter().all(|moved| **moved != **name));
                *side(record) = fields.close();
            }
            Ok(())
        }))
    }
}
