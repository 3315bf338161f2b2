//! The schemas that a server has fetched to read and write records, within a bound of memory.

use super::connection::ClientError;
use super::contract::WriteContract;
use super::naming::Naming;
use super::record_id::PartSchemaId;
use super::schemas::{Fetched, RegistryClient, Wanted};
use crate::frame::SchemaId;
use crate::value::Codec;
use crate::{InvalidSchema, Schema};
use ottla_client::data::Part;
use ottla_host::{Host, Monotonic};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The most ids of one topic, and the most versions, that are kept.
const ENTRIES_MAX: usize = 1000;
/// The estimated memory at which a cache of schemas starts anew.
pub const CACHE_BYTES_MAX: usize = 96 << 20;
/// Time for which the version of a subject is used without another request, also the latest one.
const VERSION_AGE_MAX: Duration = Duration::from_secs(5);
/// The estimated memory that files a schema under its topic.
const TOPIC_BYTES: usize = 1024;
const FAILURES_KEPT_FOR: Duration = Duration::from_secs(30);
const LEARN_TIMEOUT: Duration = Duration::from_secs(5);

/// The schemas that the records of one topic have named, or why one cannot be had.
pub type TopicSchemas = BTreeMap<PartSchemaId, Result<Arc<Codec>, CacheError>>;

/// A registry's client, with the schemas that it has fetched.
pub struct SchemaCache {
    host: Host,
    client: Arc<RegistryClient>,
    /// Lock order: a leaf.
    kept: Mutex<Kept>,
}

/// A version of a subject, ready to write records with.
pub struct SubjectVersion {
    /// The name of the subject.
    pub subject: String,
    /// The id of the schema.
    pub id: i32,
    /// The number of the version.
    pub version: i32,
    /// The schema.
    pub codec: Codec,
    /// What it demands of writers.
    pub contract: WriteContract,
    fetched: Monotonic,
    memory: usize,
}

/// Why a cache has no schema.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CacheError {
    /// The registry refuses the request or does not respond.
    #[error(transparent)]
    Registry(#[from] ClientError),
    /// The schema cannot be parsed or compiled.
    #[error(transparent)]
    Invalid(#[from] InvalidSchema),
    /// The subject is named after a record, and no such name is known.
    #[error("A subject by record name needs schema_id or schema, and a schema with a name.")]
    Unnamed,
}

#[derive(Default)]
struct Kept {
    /// By topic.
    readers: BTreeMap<String, Arc<TopicSchemas>>,
    /// By all that has named them.
    writers: BTreeMap<String, Arc<SubjectVersion>>,
    /// The estimated bytes of `readers` and `writers`.
    memory: usize,
    /// Why the registry does not respond. It and the failures in `readers` are kept until `expires`.
    outage: Option<ClientError>,
    expires: Monotonic,
}

impl SchemaCache {
    /// Returns an empty cache. It connects only when it is used.
    pub fn new(host: &Host, client: RegistryClient) -> SchemaCache {
        SchemaCache { host: host.clone(), client: Arc::new(client), kept: Mutex::default() }
    }

    /// Returns its client, so that other readers of the process share the known schemas and the waits for a rate limit.
    pub fn client(&self) -> Arc<RegistryClient> {
        self.client.clone()
    }

    /// Returns the schema that a record names. It is requested again after a failure.
    pub async fn reader_in(&self, topic: &str, named: &PartSchemaId) -> Result<Arc<Codec>, CacheError> {
        if let Some(Ok(codec)) = self.kept.lock().readers.get(topic).and_then(|known| known.get(named)) {
            return Ok(codec.clone());
        }
        let fetched = Box::pin(self.client.fetch_in(&self.host, topic, named)).await?;
        let codec = Arc::new(Codec::new(fetched.schema)?);
        let mut kept = self.kept.lock();
        kept.make_room(topic, fetched.memory + TOPIC_BYTES);
        kept.insert(topic, named.clone(), Ok(codec.clone()));
        Ok(codec)
    }

    /// Returns the version to write a part of a topic's records with. Without `naming`, the client's settings choose one.
    pub async fn writer(
        &self,
        (topic, part): (&str, Part),
        naming: Option<&Naming>,
        wanted: &Wanted,
    ) -> Result<Arc<SubjectVersion>, CacheError> {
        let naming = naming.cloned().unwrap_or_else(|| Naming::of_class(self.client.strategy(part)));
        let key = format!("{topic:?} {part} {naming:?} {wanted:?}");
        let now = self.host.clock.monotonic();
        if let Some(writer) = self.kept.lock().writers.get(&key).filter(|one| now < one.fetched + VERSION_AGE_MAX) {
            return Ok(writer.clone());
        }
        let record = self.record_name((topic, part), &naming, wanted).await?;
        let subject = naming.subject(topic, part, record.as_deref()).ok_or(CacheError::Unnamed)?;
        let found = self.client.fetch_version(&self.host, &subject, wanted).await?;
        let memory = found.memory + key.len();
        let Fetched { id, version, schema, contract, .. } = found;
        let codec = Codec::new(schema)?;
        let writer = Arc::new(SubjectVersion { subject, id, version, codec, contract, fetched: now, memory });
        let mut kept = self.kept.lock();
        kept.memory -= kept.writers.remove(&key).map_or(0, |earlier| earlier.memory);
        kept.make_room(topic, memory);
        kept.writers.insert(key, writer.clone());
        Ok(writer)
    }

    /// Returns what is known, for work that cannot wait for the registry.
    pub fn known_in(&self, topic: &str) -> Arc<TopicSchemas> {
        let now = self.host.clock.monotonic();
        let mut kept = self.kept.lock();
        if now >= kept.expires {
            kept.readers.retain(|_, known| {
                Arc::make_mut(known).retain(|_, schema| schema.is_ok());
                !known.is_empty()
            });
            kept.make_room(topic, 0);
            kept.outage = None;
            kept.expires = now + FAILURES_KEPT_FOR;
        }
        kept.of_topic(topic)
    }

    /// Requests schemas, and returns what is known then, or None if there is no room. Failures are kept for a while,
    /// because many records only seem to name a schema.
    pub async fn learn_in(&self, topic: &str, ids: &[PartSchemaId]) -> Option<Arc<TopicSchemas>> {
        if ids.is_empty() || self.kept.lock().of_topic(topic).len() >= ENTRIES_MAX {
            return None;
        }
        for id in ids {
            if let Err(failure) = self.reader_in_time(topic, id).await {
                self.kept.lock().insert(topic, id.clone(), Err(failure));
            }
        }
        Some(self.kept.lock().of_topic(topic))
    }

    async fn reader_in_time(&self, topic: &str, named: &PartSchemaId) -> Result<Arc<Codec>, CacheError> {
        let outage = self.kept.lock().outage.clone();
        if let Some(outage) = outage.filter(|_| self.client.found_before(topic, named).is_none()) {
            return Err(outage.into());
        }
        let mut lookup = Box::pin(self.reader_in(topic, named));
        let outage = loop {
            match self.host.within(LEARN_TIMEOUT, &mut lookup).await {
                Some(Err(CacheError::Registry(outage @ ClientError::Unavailable(_)))) => break outage,
                Some(result) => return result,
                // A registry that limits the rate of requests is not down, and the connection bounds that wait.
                None if self.client.nodes().is_throttled(&self.host) => {}
                None => break ClientError::Unavailable("it does not respond".to_owned()),
            }
        };
        self.kept.lock().outage = Some(outage.clone());
        Err(outage.into())
    }

    /// Returns the name of the wanted schema if it is at hand or `naming` needs it. A text is validated here.
    async fn record_name(
        &self,
        (topic, part): (&str, Part),
        naming: &Naming,
        wanted: &Wanted,
    ) -> Result<Option<String>, CacheError> {
        Ok(match (wanted, naming) {
            (Wanted::Text(format, text), _) => Codec::new(Schema::parse(*format, text, &[])?)?.record_name(),
            (Wanted::Id(id), Naming::ByRecord | Naming::ByTopicAndRecord) => {
                self.reader_in(topic, &PartSchemaId::new(part, SchemaId::Number(*id))).await?.record_name()
            }
            (Wanted::Id(_) | Wanted::Number(_) | Wanted::Latest, _) => None,
        })
    }
}

impl Kept {
    fn of_topic(&self, topic: &str) -> Arc<TopicSchemas> {
        self.readers.get(topic).cloned().unwrap_or_default()
    }

    fn insert(&mut self, topic: &str, id: PartSchemaId, schema: Result<Arc<Codec>, CacheError>) {
        Arc::make_mut(self.readers.entry(topic.to_owned()).or_default()).insert(id, schema);
    }

    /// Counts the memory of a new entry. A full cache starts anew.
    fn make_room(&mut self, topic: &str, memory: usize) {
        let entries = self.of_topic(topic).values().filter(|schema| schema.is_ok()).count().max(self.writers.len());
        if is_cache_full(entries, self.memory, memory) {
            *self = Kept { outage: self.outage.take(), expires: self.expires, ..Kept::default() };
        }
        self.memory += memory;
    }
}

/// Returns whether a cache of `entries` schemas that take `bytes` must start anew before it takes `more_bytes`.
#[doc(hidden)]
#[must_use]
pub fn is_cache_full(entries: usize, bytes: usize, more_bytes: usize) -> bool {
    entries >= ENTRIES_MAX || more_bytes > 0 && bytes + more_bytes > CACHE_BYTES_MAX
}

#[cfg(test)]
mod tests {
    use super::{CACHE_BYTES_MAX, CacheError, Kept, Part, PartSchemaId, SchemaId};

    #[test]
    fn cache_starts_anew_before_it_exceeds_its_memory() {
        let mut kept = Kept::default();
        kept.insert("t", PartSchemaId::new(Part::Key, SchemaId::Number(1)), Err(CacheError::Unnamed));
        kept.make_room("t", CACHE_BYTES_MAX);
        assert_eq!(kept.readers.len(), 1);
        kept.make_room("t", 7);
        assert_eq!((kept.readers.len(), kept.memory), (0, 7));
    }
}
