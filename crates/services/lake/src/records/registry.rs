//! Decodes the frames of Confluent's serializers with Connect's converters.

use super::{Input, LateSchemas, Refusal};
use ottla_client::data::Part;
use ottla_connector::convert::{ConvertError, Converter, EXACT_TYPES, LookupError, Origin, WITH_REGISTRY};
use ottla_connector::data::Data;
use ottla_host::Host;
use ottla_schema::Format;
use ottla_schema::client::{ClientError, Fetched, PartSchemaId, RegistryClient, SchemaId, Wanted, id_header};
use std::collections::BTreeMap;
use std::time::Duration;

const LOOK_AGAIN: Duration = Duration::from_secs(1);
/// A mirror usually copies a new schema within this time, so a shorter wait is not reported.
const USUAL_WAIT: Duration = Duration::from_secs(5);
/// The most ids whose format is remembered.
const IDS_MAX: usize = 10_000;
/// The formats in the order of their converters.
const FORMATS: [Format; 3] = [Format::Avro, Format::Json, Format::Protobuf];

/// Decodes either the keys or the values of a topic.
pub(super) struct Frames {
    host: Host,
    client: RegistryClient,
    part: Part,
    converters: Vec<Box<dyn Converter>>,
    /// How each id is read, or why it cannot be.
    ids: BTreeMap<PartSchemaId, Result<Known, String>>,
    /// Present if a mirror fills the topic.
    late: Option<LateSchemas>,
}

#[derive(Clone, Copy)]
struct Known {
    converter: usize,
    /// Whether it is a JSON Schema that Connect has not written, so that its payloads have none of Connect's logical types.
    is_plain_json: bool,
}

impl Frames {
    pub(super) fn new(
        host: &Host,
        registry: &BTreeMap<String, String>,
        part: Part,
        late: Option<LateSchemas>,
    ) -> Result<Frames, String> {
        let mut settings = registry.clone();
        settings.insert("converter.type".to_owned(), part.to_string());
        let own = [
            ("use.optional.for.nonrequired", "true"),
            ("optional.for.nullables", "true"),
            ("allow.optional.map.keys", "true"),
            // Messages of different packages may have one name, and their numbers then mean different fields.
            ("enhanced.protobuf.schema.support", "true"),
            (EXACT_TYPES.name, "true"),
        ];
        settings.extend(own.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let converters = WITH_REGISTRY.iter().map(|class| (class.make)(&settings).map_err(|invalid| invalid.message));
        Ok(Frames {
            host: host.clone(),
            client: RegistryClient::new(registry).map_err(|fault| fault.0)?,
            part,
            converters: converters.collect::<Result<_, _>>()?,
            ids: BTreeMap::new(),
            late,
        })
    }

    /// Returns whether the registry has a subject.
    pub(super) async fn has_subject(&mut self, subject: &str) -> Result<bool, String> {
        match Box::pin(self.client.version(&self.host, subject, &Wanted::Latest)).await {
            Err(error @ ClientError::Unavailable(_)) => Err(error.to_string()),
            found => Ok(found.is_ok()),
        }
    }

    /// Returns the id that a record names, and its payload.
    fn split<'b>(&self, record: &Input<'_>, mut bytes: &'b [u8]) -> Result<(PartSchemaId, &'b [u8]), Refusal> {
        let headers = || record.headers.iter().flat_map(|all| all.iter()).map(|header| (header.key, header.value));
        let named = headers().filter(|(name, _)| *name == id_header(self.part).as_bytes()).last().and_then(|it| it.1);
        let id = match named {
            Some(mut named) => SchemaId::read(&mut named),
            None => SchemaId::read(&mut bytes),
        };
        let id = id.map_err(|error| Refusal::Bad(error.to_string()))?;
        Ok((PartSchemaId::new(self.part, id).with_headers(headers()), bytes))
    }

    /// Returns whether [`Frames::decode`] has found the schema of a value, even if it has failed afterwards.
    pub(super) fn knows(&self, record: &Input<'_>) -> bool {
        let id = self.split(record, record.value.unwrap_or_default());
        id.is_ok_and(|(id, _)| matches!(self.ids.get(&id), Some(Ok(_))))
    }

    /// Returns the payload of a decoded value if it is plain JSON.
    pub(super) fn plain_json<'b>(&self, record: &Input<'b>) -> Option<&'b [u8]> {
        let (id, payload) = self.split(record, record.value?).ok()?;
        self.ids.get(&id)?.as_ref().ok()?.is_plain_json.then_some(payload)
    }

    pub(super) async fn decode(&mut self, topic: &str, record: &Input<'_>, bytes: &[u8]) -> Result<Data, Refusal> {
        let (id, _) = self.split(record, bytes)?;
        if !self.ids.contains_key(&id) {
            Box::pin(self.await_schema(topic, record, &id)).await?;
        }
        let converter = &mut self.converters[self.ids[&id].clone().map_err(Refusal::Bad)?.converter];
        loop {
            match converter.decode(&Origin { topic, headers: record.headers }, Some(bytes)) {
                Ok(data) => return Ok(data),
                Err(ConvertError::Bad(bad)) => return Err(Refusal::Bad(bad.0)),
                Err(ConvertError::Lookup) => converter.look_up().await.map_err(|error| match error {
                    LookupError::Bad(bad) => {
                        Refusal::Bad(bad.0.replace("ByteArrayConverter", "ottla.lake.format=bytes"))
                    }
                    LookupError::Unavailable(why) => Refusal::Unavailable(why),
                })?,
            }
        }
    }

    /// Looks an id up, and repeats that while a mirror may still bring its schema.
    async fn await_schema(&mut self, topic: &str, record: &Input<'_>, id: &PartSchemaId) -> Result<(), Refusal> {
        self.learn(topic, id).await?;
        let Some(late) = self.late.as_mut().filter(|_| self.ids[id].is_err()) else { return Ok(()) };
        let patience = late.patience(self.host.clock.wall(), record.timestamp);
        let notices = late.notices.clone();
        let begun = self.host.clock.monotonic();
        while self.ids[id].is_err() && self.host.clock.monotonic() < begun + patience {
            if self.host.clock.monotonic() >= begun + USUAL_WAIT {
                notices.send_replace(format!(
                    "the mirror has not copied the schema of offset {} in partition {}, and after {patience:.0?} such records count \
                     as undecodable; check schema.registry.url in the mirror's settings, or set ottla.lake.format=bytes if \
                     they have no schemas",
                    record.offset, record.partition
                ));
            }
            self.host.sleep(LOOK_AGAIN).await;
            self.learn(topic, id).await?;
        }
        // The next schema gets a wait of its own, also if its records have old timestamps.
        if let Some(late) = self.late.as_mut().filter(|_| self.ids[id].is_ok()) {
            late.last_wait = None;
        }
        Ok(())
    }

    async fn learn(&mut self, topic: &str, id: &PartSchemaId) -> Result<(), Refusal> {
        let found = match self.client.fetch_in(&self.host, topic, id).await {
            Ok(Fetched { schema, .. }) => Ok(Known {
                converter: FORMATS.iter().position(|format| *format == schema.format()).unwrap_or(0),
                is_plain_json: schema.format() == Format::Json && !schema.canonical().contains("\"connect."),
            }),
            Err(ClientError::Refused(why)) => Err(why),
            Err(error @ ClientError::Unavailable(_)) => return Err(Refusal::Unavailable(error.to_string())),
        };
        if self.ids.len() >= IDS_MAX {
            self.ids.clear();
        }
        self.ids.insert(id.clone(), found);
        Ok(())
    }

    /// Forgets the ids that the registry has not known, because they may be registered later.
    pub(super) fn forget_unknown(&mut self) {
        self.ids.retain(|_, found| found.is_ok());
    }
}
