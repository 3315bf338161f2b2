//! Decodes the frames of Confluent's serializers with Connect's converters.

use super::{Input, Refusal};
use ottla_connector::convert::{ConvertError, Converter, LookupError, Origin, WITH_REGISTRY};
use ottla_connector::data::Data;
use ottla_host::Host;
use ottla_schema::Format;
use ottla_schema::client::{ClientError, RegistryClient, SchemaId, Wanted};
use std::collections::BTreeMap;

/// The most ids whose format is remembered.
const IDS_MAX: usize = 10_000;
/// The formats in the order of their converters.
const FORMATS: [Format; 3] = [Format::Avro, Format::Json, Format::Protobuf];

/// Decodes either the keys or the values of a topic.
pub(super) struct Frames {
    host: Host,
    client: RegistryClient,
    header: String,
    converters: Vec<Box<dyn Converter>>,
    /// The converter of each id, or why there is none.
    ids: BTreeMap<SchemaId, Result<usize, String>>,
}

impl Frames {
    /// `part` is `key` or `value`.
    pub(super) fn new(host: &Host, registry: &BTreeMap<String, String>, part: &str) -> Result<Frames, String> {
        let mut settings = registry.clone();
        let own = [
            ("converter.type", part),
            ("use.optional.for.nonrequired", "true"),
            ("optional.for.nullables", "true"),
            ("allow.optional.map.keys", "true"),
        ];
        settings.extend(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let converters = WITH_REGISTRY.iter().map(|class| (class.make)(&settings).map_err(|invalid| invalid.message));
        Ok(Frames {
            host: host.clone(),
            client: RegistryClient::new(registry).map_err(|fault| fault.0)?,
            header: format!("__{part}_schema_id"),
            converters: converters.collect::<Result<_, _>>()?,
            ids: BTreeMap::new(),
        })
    }

    /// Returns whether the registry has a subject.
    pub(super) async fn has_subject(&mut self, subject: &str) -> Result<bool, String> {
        match Box::pin(self.client.version(&self.host, subject, &Wanted::Latest)).await {
            Err(error @ ClientError::Unavailable(_)) => Err(error.to_string()),
            found => Ok(found.is_ok()),
        }
    }

    pub(super) async fn decode(&mut self, topic: &str, record: &Input<'_>, bytes: &[u8]) -> Result<Data, Refusal> {
        let headers = record.headers.iter().flat_map(|headers| headers.iter());
        let named =
            headers.filter(|header| header.key == self.header.as_bytes()).last().and_then(|header| header.value);
        let id = SchemaId::read(&mut named.unwrap_or(bytes)).map_err(|error| Refusal::Bad(error.to_string()))?;
        if !self.ids.contains_key(&id) {
            Box::pin(self.learn(id)).await?;
        }
        let converter = &mut self.converters[self.ids[&id].clone().map_err(Refusal::Bad)?];
        loop {
            match converter.decode(&Origin { topic, headers: record.headers }, Some(bytes)) {
                Ok(data) => return Ok(data),
                Err(ConvertError::Bad(bad)) => return Err(Refusal::Bad(bad.0)),
                Err(ConvertError::Lookup) => converter.look_up().await.map_err(|error| match error {
                    LookupError::Bad(bad) => Refusal::Bad(bad.0),
                    LookupError::Unavailable(why) => Refusal::Unavailable(why),
                })?,
            }
        }
    }

    async fn learn(&mut self, id: SchemaId) -> Result<(), Refusal> {
        let found = match self.client.schema_to_read(&self.host, id).await {
            Ok(schema) => Ok(FORMATS.iter().position(|format| *format == schema.format()).unwrap_or(0)),
            Err(ClientError::Refused(why)) => Err(why),
            Err(error @ ClientError::Unavailable(_)) => return Err(Refusal::Unavailable(error.to_string())),
        };
        if self.ids.len() >= IDS_MAX {
            self.ids.clear();
        }
        self.ids.insert(id, found);
        Ok(())
    }

    /// Forgets the ids that the registry has not known, because they may be registered later.
    pub(super) fn forget_unknown(&mut self) {
        self.ids.retain(|_, found| found.is_ok());
    }
}
