//! Finds the schema that a record names among the schema contexts, and keeps it for all readers that share the client.
//!
//! A repeated lookup needs no request. A lookup for another topic needs one, because that topic may be in another context.
//! While the registry is down, the earlier lookups answer for it.

use super::cache::is_cache_full;
use super::connection::ClientError;
use super::naming::split_context;
use super::record_id::PartSchemaId;
use super::schemas::{Fetched, RegistryClient, SchemaTexts};
use crate::frame::SchemaId;
use ottla_client::pipelined;
use ottla_host::{Host, Monotonic};
use ottla_net::http::escape;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A lookup waits this long for the registry if another topic has brought the schema.
const KNOWN_TIMEOUT: Duration = Duration::from_secs(2);
/// A lookup is repeated after this time, because a subject can get the id in another context, and a registry can start anew.
const LOOKUP_AGE_MAX: Duration = Duration::from_secs(30);
/// The list of contexts is requested again after this time.
const CONTEXTS_AGE_MAX: Duration = Duration::from_secs(5);
/// The estimated memory of a lookup, beside its schema.
const LOOKUP_BYTES: usize = 1024;
/// With more contexts, the subjects of an id are not requested.
const CONTEXTS_MAX: usize = 1024;

/// The subjects that have one id, each with its context as a prefix. It is empty if the registry has only one context.
#[derive(Default)]
struct SubjectContexts(BTreeMap<String, String>);

/// The schemas that lookups have found.
#[derive(Default)]
pub(super) struct FoundSchemas {
    by_id: BTreeMap<SchemaId, FoundId>,
    /// The estimated bytes of the parsed schemas, which exceed those of their texts.
    memory: usize,
    /// The names of the contexts, with the time at which they were listed.
    contexts: Option<(Monotonic, Vec<String>)>,
}

#[derive(Default)]
struct FoundId {
    /// As of the latest lookup.
    subjects: SubjectContexts,
    by_context: BTreeMap<String, Arc<SchemaTexts>>,
    /// The result of each lookup, with its time.
    lookups: BTreeMap<RecordSubjects, (Monotonic, Arc<SchemaTexts>)>,
}

/// The subjects whose schema a record may have. A name is empty if it is unknown.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RecordSubjects {
    own: String,
    /// That of the topic from which a dead letter came.
    origin: String,
}

impl RegistryClient {
    /// Like [`Self::schema_of_record`], for a caller that knows the headers, or bounds the memory of the schemas that it keeps.
    #[doc(hidden)]
    pub async fn fetch_in(&self, host: &Host, topic: &str, named: &PartSchemaId) -> Result<Fetched, ClientError> {
        let subjects = self.subjects_of(topic, named);
        let recent = self.found.lock().recent(named.id, &subjects, host.clock.monotonic());
        if let Some(recent) = recent {
            return recent.parse();
        }
        let request = Box::pin(self.request(host, subjects, named.id));
        let Some(known) = self.found_before(topic, named) else { return request.await };
        match host.within(KNOWN_TIMEOUT, request).await {
            None | Some(Err(ClientError::Unavailable(_))) => known.parse(),
            Some(result) => result,
        }
    }

    /// Returns the schema that the registry would return, as far as earlier lookups show that.
    pub(super) fn found_before(&self, topic: &str, named: &PartSchemaId) -> Option<Arc<SchemaTexts>> {
        let subjects = self.subjects_of(topic, named);
        let found = self.found.lock();
        let found = found.by_id.get(&named.id)?;
        let own = found.lookups.get(&subjects).map(|(_, texts)| texts);
        own.or_else(|| found.by_context.get(found.subjects.context_of(found.subjects.choose(&subjects)))).cloned()
    }

    fn subjects_of(&self, topic: &str, named: &PartSchemaId) -> RecordSubjects {
        let subject = |topic| self.subject_of_topic((topic, named.part()));
        RecordSubjects { own: subject(topic), origin: subject(named.origin.as_deref().unwrap_or_default()) }
    }

    async fn request(&self, host: &Host, subjects: RecordSubjects, id: SchemaId) -> Result<Fetched, ClientError> {
        let of_own = match self.by_id(host, &subjects.own, id).await {
            Err(error) if subjects.origin.is_empty() || matches!(error, ClientError::Unavailable(_)) => {
                return Err(error);
            }
            found => found,
        };
        let contexts = match self.contexts_with(host, id, &subjects).await {
            Err(outage @ ClientError::Unavailable(_)) if !subjects.origin.is_empty() => return Err(outage),
            contexts => contexts.ok(),
        };
        let subject = contexts.as_ref().map_or(&*subjects.own, |contexts| contexts.choose(&subjects));
        let version = if subject == subjects.own { of_own? } else { self.by_id(host, subject, id).await? };
        // The lists lack the subject if it is an alias, or if they are hidden from this login.
        let is_unlisted = |contexts: &SubjectContexts| {
            let context = split_context(&version.subject).0;
            self.has_contexts(id) && !version.subject.is_empty() && context != contexts.context_of(subject)
        };
        let contexts = contexts.filter(|contexts| !is_unlisted(contexts));
        let texts = Arc::new(self.with_imports(host, version).await?);
        let fetched = texts.parse()?;
        let memory = fetched.memory + LOOKUP_BYTES + contexts.as_ref().map_or(0, SubjectContexts::memory);
        let found = &mut *self.found.lock();
        let found = found.entry(id, &subjects, memory);
        if let Some(contexts) = contexts {
            found.by_context.insert(contexts.context_of(subject).to_owned(), texts.clone());
            found.subjects = contexts;
        }
        found.lookups.insert(subjects, (host.clock.monotonic(), texts));
        Ok(fetched)
    }

    /// A GUID is the same in all contexts, and a URL with a context shows no other one.
    fn has_contexts(&self, id: SchemaId) -> bool {
        matches!(id, SchemaId::Number(_)) && !self.settings.urls.iter().any(|url| url.contains("/contexts/"))
    }

    /// The list chooses the schema of a dead letter, so that lookup never uses an old one.
    async fn context_names(&self, host: &Host, subjects: &RecordSubjects) -> Result<Vec<String>, ClientError> {
        let now = host.clock.monotonic();
        let known = self.found.lock().contexts.clone();
        if let Some((_, names)) = known.filter(|(at, _)| subjects.origin.is_empty() && now < *at + CONTEXTS_AGE_MAX) {
            return Ok(names);
        }
        let names = self.connection.list(host, "/contexts").await?;
        self.found.lock().contexts = Some((now, names.clone()));
        Ok(names)
    }

    async fn contexts_with(
        &self,
        host: &Host,
        id: SchemaId,
        subjects: &RecordSubjects,
    ) -> Result<SubjectContexts, ClientError> {
        let mut found = SubjectContexts::default();
        if !self.has_contexts(id) {
            return Ok(found);
        }
        let contexts = self.context_names(host, subjects).await?;
        if contexts.len() <= 1 {
            return Ok(found);
        } else if contexts.len() > CONTEXTS_MAX {
            return Err(ClientError::Refused(format!("the schema registry has more than {CONTEXTS_MAX} contexts")));
        }
        let target =
            |context| format!("{}/subjects?deleted=true&subject={}", id.target(), escape(&format!(":{context}:")));
        let targets = Vec::from_iter(contexts.iter().map(target));
        for subjects in pipelined(targets.iter().map(|target| self.connection.list(host, target))).await {
            for subject in subjects? {
                let (context, name) = split_context(&subject);
                // The registry searches the contexts in this order too.
                found.0.entry(name.to_owned()).or_insert_with(|| context.to_owned());
            }
        }
        Ok(found)
    }
}

impl SubjectContexts {
    /// The own subject comes first, because a program that writes a dead letter anew may keep its headers.
    fn choose<'s>(&self, RecordSubjects { own, origin }: &'s RecordSubjects) -> &'s str {
        if !self.0.contains_key(own) && self.0.contains_key(origin) { origin } else { own }
    }

    /// An id that the subject lacks is that of the default context.
    fn context_of(&self, subject: &str) -> &str {
        self.0.get(subject).map_or("", String::as_str)
    }

    fn memory(&self) -> usize {
        self.0.iter().map(|(name, context)| 2 * size_of::<String>() + name.len() + context.len()).sum()
    }
}

impl FoundSchemas {
    fn recent(&self, id: SchemaId, subjects: &RecordSubjects, now: Monotonic) -> Option<Arc<SchemaTexts>> {
        let (at, texts) = self.by_id.get(&id)?.lookups.get(subjects)?;
        (now < *at + LOOKUP_AGE_MAX).then(|| texts.clone())
    }

    /// Counts the memory of a lookup that is new. A full store starts anew.
    fn entry(&mut self, id: SchemaId, subjects: &RecordSubjects, memory: usize) -> &mut FoundId {
        if self.by_id.get(&id).is_none_or(|found| !found.lookups.contains_key(subjects)) {
            if is_cache_full(self.by_id.len(), self.memory, memory) {
                *self = FoundSchemas::default();
            }
            self.memory += memory;
        }
        self.by_id.entry(id).or_default()
    }
}
