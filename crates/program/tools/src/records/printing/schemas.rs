//! Keys and values that name a schema, as Confluent's formatters print them.

use crate::clients::Record;
use crate::clients::registry::{Registry, is_setting};
use crate::connection::Properties;
use crate::failure::Failure;
use ottla_client::data::Part;
use ottla_host::real::Runtime;
use ottla_schema::client::{CacheError, ClientError, PartSchemaId, SchemaCache, SchemaId};
use std::cell::Cell;

/// The memory that one decoded value may take.
const VALUE_BYTES_MAX: usize = 256 << 20;

/// The schemas of a registry.
pub(super) struct Schemas {
    cache: SchemaCache,
    runtime: Runtime,
    /// What stands before the id of a schema, if ids are printed.
    id_separator: Option<String>,
    /// Whether the registry has failed to respond, which is no fault of a record.
    pub(super) is_unavailable: Cell<bool>,
}

impl Schemas {
    /// Takes its own properties out of those of a formatter.
    pub(super) fn take(properties: &mut Properties, of_client: &Properties) -> Result<Schemas, Failure> {
        // A deserializer gets the properties that begin with its name.
        for (name, value) in properties.clone() {
            let own = name.split_once(".deserializer.").map(|(_, own)| own).filter(|own| is_setting(own));
            properties.extend(own.map(|own| (own.to_owned(), value)));
        }
        let Registry { client, host, runtime } = Registry::take(properties, of_client)?;
        let separator = properties.remove("schema.id.separator").unwrap_or_else(|| "\t".to_owned());
        let prints_ids = properties.remove("print.schema.ids").is_some_and(|it| it.trim().eq_ignore_ascii_case("true"));
        let id_separator = prints_ids.then_some(separator);
        Ok(Schemas { cache: SchemaCache::new(&host, client), runtime, id_separator, is_unavailable: Cell::new(false) })
    }

    /// Returns the JSON of the key or value of a record, in the JSON encoding of its schema's language.
    pub(super) fn show(&self, record: &Record<'_>, part: Part, bytes: &[u8]) -> Result<Vec<u8>, String> {
        let failed = |why: String| {
            format!("the {part} at offset {} of partition {} cannot be read: {why}", record.offset, record.partition)
        };
        let header = ottla_schema::client::id_header(part);
        let in_header = record.headers.iter().rfind(|(name, _)| *name == header.as_bytes()).and_then(|(_, id)| *id);
        let framed = [in_header.unwrap_or_default(), bytes].concat();
        let mut payload = framed.as_slice();
        let id = SchemaId::read(&mut payload).map_err(|error| failed(error.to_string()))?;
        let named = PartSchemaId::new(part, id).with_headers(record.headers.iter().copied());
        let codec = self.runtime.block_on(self.cache.reader_in(record.topic, &named)).map_err(|error| {
            self.is_unavailable.set(matches!(error, CacheError::Registry(ClientError::Unavailable(_))));
            failed(error.to_string())
        })?;
        let text = codec.read_text(payload, VALUE_BYTES_MAX).map_err(failed)?.replace(['\n', '\r'], "");
        Ok(match (&self.id_separator, id) {
            (None, _) => text.into(),
            (Some(separator), SchemaId::Number(id)) => format!("{text}{separator}{id}").into(),
            (Some(separator), SchemaId::Guid(guid)) => format!("{text}{separator}{guid:032x}").into(),
        })
    }
}
