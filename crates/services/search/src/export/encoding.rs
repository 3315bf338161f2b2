//! The choice between a schema and a plain format.

use crate::compose::compose;
use crate::display::Format;
use crate::error::InputError;
use ottla_client::data::Part;
use ottla_schema::value::Codec;
use std::sync::Arc;

/// How typed keys or values become bytes.
#[derive(Clone)]
pub enum Encoding {
    /// Without a schema.
    Plain(Format),
    /// With a schema of the registry.
    Schema {
        /// The id that the bytes begin with.
        id: i32,
        /// The schema.
        codec: Arc<Codec>,
    },
}

impl Encoding {
    /// Returns the bytes of a typed key or value.
    pub fn encode(&self, part: Part, typed: &str) -> Result<Vec<u8>, InputError> {
        match self {
            Encoding::Plain(format) => format.encode(typed),
            Encoding::Schema { id, codec } => compose(codec, *id, part, typed),
        }
    }

    /// Returns its schema.
    pub fn codec(&self) -> Option<&Codec> {
        if let Encoding::Schema { codec, .. } = self { Some(codec) } else { None }
    }
}
