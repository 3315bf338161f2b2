//! The schemas that records are written and read with, and the proxy's errors about them.

use super::OutgoingHeaders;
use crate::error::{BAD_SCHEMA, RestError, SERIALIZATION};
use ottla_client::Record;
use ottla_client::data::Part;
use ottla_schema::client::{
    CacheError, Naming, PartSchemaId, RULES_DISABLED, RegistryClient, SchemaCache, SchemaId, SubjectVersion, Wanted,
    id_header, write_id,
};
use ottla_schema::value::Codec;
use ottla_search::writing::TopicStyle;
use serde_json::Value;
use std::sync::Arc;

/// The schemas of the proxy's registry, if it has one.
pub(crate) struct Schemas {
    pub(super) cache: Option<Arc<SchemaCache>>,
    pub(super) keeps_nulls: bool,
}

/// Writes keys or values with a version of a subject.
pub(crate) struct Writer {
    pub(crate) schema: Arc<SubjectVersion>,
    pub(crate) style: TopicStyle,
    part: Part,
    keeps_nulls: bool,
}

impl Schemas {
    pub(crate) fn client(&self) -> Option<Arc<RegistryClient>> {
        self.cache.as_deref().map(SchemaCache::client)
    }

    /// Returns the version to write a part of a topic's records with.
    pub(crate) async fn writer(
        &self,
        place: (&str, Part),
        naming: Option<&Naming>,
        wanted: &Wanted,
    ) -> Result<Writer, RestError> {
        let schema = self.cache()?.writer(place, naming, wanted).await?;
        Ok(Writer { schema, style: TopicStyle::default(), part: place.1, keeps_nulls: self.keeps_nulls })
    }

    /// Takes the schema id from the start of a key or a value, and returns its schema.
    pub(crate) async fn reader(
        &self,
        record: &Record<'_>,
        part: Part,
        bytes: &mut &[u8],
    ) -> Result<Arc<Codec>, RestError> {
        let id = SchemaId::read(bytes).map_err(|error| RestError::new(SERIALIZATION, error))?;
        let id =
            PartSchemaId::new(part, id).with_headers(record.headers.iter().map(|header| (header.key, header.value)));
        Ok(self.cache()?.reader_in(record.topic, &id).await?)
    }

    fn cache(&self) -> Result<&SchemaCache, RestError> {
        let text = "This format needs a schema registry, and the proxy has none: set schema.registry.url.";
        self.cache.as_deref().ok_or_else(|| RestError::bad(text))
    }
}

impl Writer {
    /// Returns the schema id and the payload for `data`, or None for a record without this part. The id may go to `headers`.
    pub(crate) fn encode(&self, data: &Value, headers: &mut OutgoingHeaders) -> Result<Option<Vec<u8>>, RestError> {
        if data.is_null() && self.keeps_nulls {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        write_id(self.schema.id, &mut bytes);
        self.schema.codec.write(data, &mut bytes).map_err(RestError::bad)?;
        // As with Confluent's serializers, a null that the schema admits is written as no bytes at all.
        if data.is_null() {
            return Ok(None);
        }
        let refused = |rules| {
            RestError::bad(format_args!(
                "For the {}, {rules}. With {RULES_DISABLED}=true, the proxy writes without that.",
                self.part
            ))
        };
        let header = self.style.frame(self.part, &self.schema.contract, &mut bytes).map_err(refused)?;
        headers.extend(header.map(|header| (id_header(self.part).to_owned(), header.value)));
        bytes.shrink_to_fit();
        Ok(Some(bytes))
    }
}

impl From<CacheError> for RestError {
    fn from(error: CacheError) -> RestError {
        match error {
            CacheError::Registry(error) => error.into(),
            CacheError::Invalid(error) => RestError::new(BAD_SCHEMA, format_args!("Invalid schema: {error}")),
            CacheError::Unnamed => RestError::bad(error),
        }
    }
}
