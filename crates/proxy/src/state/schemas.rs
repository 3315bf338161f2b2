//! The schemas that records are written and read with, as the registry has named them.

use crate::error::{BAD_SCHEMA, RestError, SERIALIZATION};
use crate::settings::RestConfig;
use ottla_client::data::Part;
use ottla_host::{Host, Monotonic};
use ottla_schema::Schema;
use ottla_schema::client::{RegistryClient, SchemaId, Wanted, write_id};
use ottla_schema::value::Codec;
use parking_lot::Mutex;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Entries of each cache. A full cache starts anew.
const ENTRIES_MAX: usize = 256;
/// Time for which the version of a subject is used without another request, also the latest one.
const VERSION_AGE_MAX: Duration = Duration::from_secs(5);

/// The versions by a hash of what has named them, each with the time of its lookup.
type Writers = BTreeMap<[u8; 32], (Monotonic, Arc<Writer>)>;

/// The registry's client with caches.
pub(crate) struct Schemas {
    host: Host,
    registry: Option<RegistryClient>,
    /// For keys and for values, if a request names none.
    namings: [Naming; 2],
    keeps_nulls: bool,
    writers: Mutex<Writers>,
    readers: Mutex<BTreeMap<SchemaId, Arc<Codec>>>,
}

/// How a subject is found.
#[derive(Clone, Debug)]
pub(crate) enum Naming {
    Subject(String),
    ByTopic,
    ByRecord,
    ByTopicAndRecord,
}

/// A version of a subject.
pub(crate) struct Writer {
    pub(crate) subject: String,
    pub(crate) id: i32,
    pub(crate) version: i32,
    pub(crate) codec: Codec,
    keeps_nulls: bool,
}

impl Schemas {
    pub(super) fn new(host: &Host, registry: Option<RegistryClient>, config: &RestConfig) -> Schemas {
        let naming = |part: &str| {
            let class = config.registry.as_ref().and_then(|given| given.get(&format!("{part}.subject.name.strategy")));
            match class.and_then(|class| class.trim().rsplit('.').next()) {
                Some("RecordNameStrategy") => Naming::ByRecord,
                Some("TopicRecordNameStrategy") => Naming::ByTopicAndRecord,
                _ => Naming::ByTopic,
            }
        };
        let (namings, keeps_nulls) = (["key", "value"].map(naming), config.options.keeps_nulls);
        Schemas {
            host: host.clone(),
            registry,
            namings,
            keeps_nulls,
            writers: Mutex::default(),
            readers: Mutex::default(),
        }
    }

    /// Returns the version to write a part of a topic's records with.
    pub(crate) async fn writer(
        &self,
        (topic, part): (&str, Part),
        naming: Option<&Naming>,
        wanted: &Wanted,
    ) -> Result<Arc<Writer>, RestError> {
        let naming = naming.unwrap_or(&self.namings[usize::from(part == Part::Value)]);
        let key: [u8; 32] = Sha256::digest(format!("{topic:?} {part} {naming:?} {wanted:?}")).into();
        let now = self.host.clock.monotonic();
        if let Some((_, writer)) = self.writers.lock().get(&key).filter(|(at, _)| now < *at + VERSION_AGE_MAX) {
            return Ok(writer.clone());
        }
        let subject = match (naming, Box::pin(self.record_name(naming, wanted)).await?) {
            (Naming::Subject(subject), _) => subject.clone(),
            (Naming::ByTopic, _) => format!("{topic}-{part}"),
            (Naming::ByRecord, Some(name)) => name,
            (Naming::ByTopicAndRecord, Some(name)) => format!("{topic}-{name}"),
            (_, None) => {
                return Err(RestError::bad(
                    "A subject by record name needs schema_id or schema, and a schema with a name.",
                ));
            }
        };
        let (version, found) = Box::pin(self.registry()?.version(&self.host, &subject, wanted)).await?;
        let writer = Arc::new(Writer {
            subject,
            id: found.id,
            version,
            codec: compiled(found.schema)?,
            keeps_nulls: self.keeps_nulls,
        });
        keep(&self.writers, key, (now, writer.clone()));
        Ok(writer)
    }

    /// Returns a key or a value that begins with a schema id.
    pub(crate) async fn read(&self, mut bytes: &[u8]) -> Result<Value, RestError> {
        let id = SchemaId::read(&mut bytes).map_err(|error| RestError::new(SERIALIZATION, error))?;
        self.reader(id).await?.read(bytes).map_err(|error| RestError::new(SERIALIZATION, error))
    }

    /// Returns the name of the wanted schema if it is at hand or `naming` needs it. A text is validated here.
    async fn record_name(&self, naming: &Naming, wanted: &Wanted) -> Result<Option<String>, RestError> {
        Ok(match (wanted, naming) {
            (Wanted::Text(format, text), _) => {
                compiled(Schema::parse(*format, text, &[]).map_err(invalid)?)?.record_name()
            }
            (Wanted::Id(id), Naming::ByRecord | Naming::ByTopicAndRecord) => {
                self.reader(SchemaId::Number(*id)).await?.record_name()
            }
            (Wanted::Id(_) | Wanted::Number(_) | Wanted::Latest, _) => None,
        })
    }

    async fn reader(&self, id: SchemaId) -> Result<Arc<Codec>, RestError> {
        if let Some(codec) = self.readers.lock().get(&id) {
            return Ok(codec.clone());
        }
        let codec = Arc::new(compiled(Box::pin(self.registry()?.schema_to_read(&self.host, id)).await?)?);
        keep(&self.readers, id, codec.clone());
        Ok(codec)
    }

    fn registry(&self) -> Result<&RegistryClient, RestError> {
        let text = "This format needs a schema registry, and the proxy has none: set schema.registry.url.";
        self.registry.as_ref().ok_or_else(|| RestError::bad(text))
    }
}

impl Writer {
    /// Returns the schema id and the payload for `data`, or None for a record without this part.
    pub(crate) fn encode(&self, data: &Value) -> Result<Option<Vec<u8>>, RestError> {
        if data.is_null() && self.keeps_nulls {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        write_id(self.id, &mut bytes);
        self.codec.write(data, &mut bytes).map_err(RestError::bad)?;
        // As with Confluent's serializers, a null that the schema admits is written as no bytes at all.
        Ok((!data.is_null()).then_some(bytes))
    }
}

fn compiled(schema: Schema) -> Result<Codec, RestError> {
    Codec::new(schema).map_err(invalid)
}

fn invalid(error: impl std::fmt::Display) -> RestError {
    RestError::new(BAD_SCHEMA, format_args!("Invalid schema: {error}"))
}

fn keep<K: Ord, V>(cache: &Mutex<BTreeMap<K, V>>, key: K, value: V) {
    let mut cache = cache.lock();
    if cache.len() >= ENTRIES_MAX {
        cache.clear();
    }
    cache.insert(key, value);
}
