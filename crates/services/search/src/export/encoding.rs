//! The choice between a schema and a plain format.

use crate::compose::Composer;
use crate::display::Format;
use crate::error::InputError;
use crate::value::ChosenSchema;
use ottla_client::data::Part;
use std::collections::BTreeMap;

/// How typed keys or values become bytes.
#[derive(Clone)]
pub enum Encoding {
    /// Without a schema.
    Plain(Format),
    /// With a schema.
    Schema(ChosenSchema),
}

impl Encoding {
    /// Returns the bytes of a typed key or value.
    pub fn encode(&self, part: Part, typed: &str) -> Result<Vec<u8>, InputError> {
        match self {
            Encoding::Plain(format) => format.encode(typed),
            Encoding::Schema(schema) => {
                let (codec, messages) = (&*schema.codec, schema.messages());
                Composer { codec, id: schema.id, messages, branches: &BTreeMap::new(), takes_first: false }
                    .bytes(part, typed)
            }
        }
    }

    /// Returns its schema.
    pub fn schema(&self) -> Option<&ChosenSchema> {
        if let Encoding::Schema(schema) = self { Some(schema) } else { None }
    }
}
