//! The part of the three converters that knows the registry: ids in records, lookups, and what is kept of them.

use super::mapping::{Mapping, bad};
use crate::convert::{ConvertError, Converter, Encoded, Invalid, LookupError, Origin};
use crate::data::{Data, Schema};
use crate::{Properties, host};
use ottla_client::data::Part;
use ottla_host::BoxFuture;
use ottla_schema::client::{
    ClientError, PartSchemaId, RULES_DISABLED, RegistryClient, SchemaId, id_header, is_cache_full, write_id,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most schemas that a task keeps for writing to each topic.
const SCHEMAS_MAX: usize = 1000;

struct RegistryConverter<M: Mapping> {
    mapping: M,
    client: RegistryClient,
    part: Part,
    /// By topic. The newest schema comes first.
    writers: BTreeMap<String, Vec<Known<M::Writer>>>,
    /// A reader changes while it decodes, so each task has its own, outside of a shared `SchemaCache`.
    /// By id and then by topic, because each schema context has its own ids.
    readers: BTreeMap<PartSchemaId, BTreeMap<String, M::Reader>>,
    /// The estimated bytes of `readers`.
    memory: usize,
    missing: Option<Missing>,
}

struct Known<Writer> {
    schema: Option<Arc<Schema>>,
    id: i32,
    writer: Writer,
}

#[derive(Clone)]
enum Missing {
    Writer { topic: String, schema: Option<Arc<Schema>> },
    Reader { topic: String, id: PartSchemaId },
}

pub(super) fn make<M: Mapping>(settings: &Properties) -> Result<Box<dyn Converter>, Invalid> {
    let part = if settings.get("converter.type").is_some_and(|part| part == "key") { Part::Key } else { Part::Value };
    let (mapping, client) = (M::read(settings)?, RegistryClient::new(settings)?);
    Ok(Box::new(RegistryConverter {
        mapping,
        client,
        part,
        writers: BTreeMap::new(),
        readers: BTreeMap::new(),
        memory: 0,
        missing: None,
    }))
}

impl<M: Mapping> Converter for RegistryConverter<M> {
    fn encode(&mut self, topic: &str, data: &Data, out: &mut Vec<u8>) -> Result<Encoded, ConvertError> {
        if data.is_null() {
            return Ok(Encoded::Null);
        }
        let Some(known) = self.writers.get(topic).and_then(|all| all.iter().find(|known| known.schema == data.schema))
        else {
            self.missing = Some(Missing::Writer { topic: topic.to_owned(), schema: data.schema.clone() });
            return Err(ConvertError::Lookup);
        };
        write_id(known.id, out);
        self.mapping.encode(&known.writer, data, out)?;
        Ok(Encoded::Bytes)
    }

    fn decode(&mut self, from: &Origin<'_>, bytes: Option<&[u8]>) -> Result<Data, ConvertError> {
        let Some(bytes) = bytes else { return Ok(Data::default()) };
        // The header holds the bytes that otherwise stand before the payload.
        let name = id_header(self.part).as_bytes();
        let header = from.headers.and_then(|headers| headers.iter().filter(|header| header.key == name).last()?.value);
        let joined = header.map(|prefix| [prefix, bytes].concat());
        let mut bytes = joined.as_deref().unwrap_or(bytes);
        let headers = from.headers.iter().flat_map(|headers| headers.iter()).map(|header| (header.key, header.value));
        let id = PartSchemaId::new(self.part, SchemaId::read(&mut bytes).map_err(bad)?).with_headers(headers);
        let Some(reader) = self.readers.get_mut(&id).and_then(|by_topic| by_topic.get_mut(from.topic)) else {
            self.missing = Some(Missing::Reader { topic: from.topic.to_owned(), id });
            return Err(ConvertError::Lookup);
        };
        Ok(self.mapping.decode(reader, bytes)?)
    }

    fn look_up(&mut self) -> BoxFuture<'_, Result<(), LookupError>> {
        Box::pin(async move {
            match self.missing.clone() {
                Some(Missing::Writer { topic, schema }) => self.add_writer(topic, schema).await,
                Some(Missing::Reader { topic, id }) => self.add_reader(topic, id).await,
                None => Ok(()),
            }
        })
    }
}

impl<M: Mapping> RegistryConverter<M> {
    async fn add_writer(&mut self, topic: String, schema: Option<Arc<Schema>>) -> Result<(), LookupError> {
        let own = self.mapping.define(schema.as_deref()).map_err(LookupError::Bad)?;
        let latest = self.client.latest(&host(), (&topic, self.part), &own).await?;
        let own = latest.and_then(|latest| self.mapping.respell(schema.as_deref(), &own, &latest)).unwrap_or(own);
        let registered = self.client.schema_or_rules(&host(), (&topic, self.part), &own).await?;
        // The task stops at the record. With a bad record, `errors.tolerance=all` would skip all records of the topic.
        let registered = registered.map_err(|why| {
            LookupError::Unavailable(why.replace(RULES_DISABLED, &format!("{}.converter.{RULES_DISABLED}", self.part)))
        })?;
        let writer = self.mapping.writer(registered.schema, &own).map_err(LookupError::Bad)?;
        let known = self.writers.entry(topic).or_default();
        known.insert(0, Known { schema, id: registered.id, writer });
        known.truncate(SCHEMAS_MAX);
        Ok(())
    }

    async fn add_reader(&mut self, topic: String, id: PartSchemaId) -> Result<(), LookupError> {
        let fetched = self.client.fetch_in(&host(), &topic, &id).await?;
        let reader = self.mapping.reader(fetched.schema).map_err(LookupError::Bad)?;
        let memory = fetched.memory + M::memory(&reader) + topic.len();
        if is_cache_full(self.readers.len(), self.memory, memory) {
            self.readers.clear();
            self.memory = 0;
        }
        self.memory += memory;
        self.readers.entry(id).or_default().insert(topic, reader);
        Ok(())
    }
}

impl From<ClientError> for LookupError {
    fn from(error: ClientError) -> LookupError {
        match error {
            ClientError::Unavailable(_) => LookupError::Unavailable(error.to_string()),
            ClientError::Refused(why) => LookupError::Bad(bad(why)),
        }
    }
}
