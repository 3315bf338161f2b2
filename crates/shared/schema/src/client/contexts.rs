//! Finds the schema that a record names among the schema contexts, also while the registry is down.

use super::cache::is_cache_full;
use super::connection::ClientError;
use super::naming::split_context;
use super::record_id::PartSchemaId;
use super::schemas::{Fetched, RegistryClient, SchemaTexts};
use crate::frame::SchemaId;
use ottla_client::pipelined;
use ottla_host::Host;
use ottla_net::http::escape;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A lookup waits this long for the registry if another topic has brought the schema.
const KNOWN_TIMEOUT: Duration = Duration::from_secs(2);
/// With more contexts, the subjects of an id are not requested.
const CONTEXTS_MAX: usize = 1024;

/// The subjects that have one id, each with its context as a prefix. It is empty if the registry has only one context.
#[derive(Default)]
struct SubjectContexts(BTreeMap<String, String>);

/// The schemas that lookups have found, for other topics during an outage.
#[derive(Default)]
pub(super) struct FoundSchemas {
    by_id: BTreeMap<SchemaId, FoundId>,
    /// The estimated bytes of the parsed schemas, which exceed those of their texts.
    memory: usize,
}

#[derive(Default)]
struct FoundId {
    /// As of the latest lookup.
    subjects: SubjectContexts,
    by_context: BTreeMap<String, Arc<SchemaTexts>>,
}

/// The subjects whose schema a record may have. A name is empty if it is unknown.
struct RecordSubjects {
    own: String,
    /// That of the topic from which a dead letter came.
    origin: String,
}

impl RegistryClient {
    /// Like [`Self::schema_of_record`], for a caller that knows the headers, or bounds the memory of the schemas that it keeps.
    #[doc(hidden)]
    pub async fn fetch_in(&self, host: &Host, topic: &str, named: &PartSchemaId) -> Result<Fetched, ClientError> {
        let request = Box::pin(self.request(host, self.subjects_of(topic, named), named.id));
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
        found.by_context.get(found.subjects.context_of(found.subjects.choose(&subjects))).cloned()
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
        let contexts = match self.contexts_with(host, id).await {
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
        let texts = self.with_imports(host, version).await?;
        let fetched = texts.parse()?;
        if let Some(contexts) = contexts {
            let context = contexts.context_of(subject).to_owned();
            let found = &mut *self.found.lock();
            let found = found.entry(id, &context, fetched.memory + contexts.memory());
            found.subjects = contexts;
            found.by_context.insert(context, Arc::new(texts));
        }
        Ok(fetched)
    }

    /// A GUID is the same in all contexts, and a URL with a context shows no other one.
    fn has_contexts(&self, id: SchemaId) -> bool {
        matches!(id, SchemaId::Number(_)) && !self.settings.urls.iter().any(|url| url.contains("/contexts/"))
    }

    async fn contexts_with(&self, host: &Host, id: SchemaId) -> Result<SubjectContexts, ClientError> {
        let mut found = SubjectContexts::default();
        if !self.has_contexts(id) {
            return Ok(found);
        }
        let contexts = self.connection.list(host, "/contexts").await?;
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
    /// Counts the memory of a schema that is new. A full store starts anew.
    fn entry(&mut self, id: SchemaId, context: &str, memory: usize) -> &mut FoundId {
        if self.by_id.get(&id).is_none_or(|found| !found.by_context.contains_key(context)) {
            if is_cache_full(self.by_id.len(), self.memory, memory) {
                *self = FoundSchemas::default();
            }
            self.memory += memory;
        }
        self.by_id.entry(id).or_default()
    }
}
