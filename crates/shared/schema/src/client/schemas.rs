//! Finds the schema with which a record is written or read.

use super::connection::{ClientError, Connection};
use super::contexts::FoundSchemas;
use super::contract::{WriteContract, refuse_encryption};
use super::naming::{Naming, split_context};
use super::record_id::PartSchemaId;
use super::settings::ClientSettings;
use super::stored::{self, Reference, Version};
use crate::frame::SchemaId;
use crate::value::Codec;
use crate::{Format, Import, InvalidSchema, Policy, Schema};
use ottla_client::data::Part;
use ottla_host::BoxFuture;
use ottla_host::Host;
use ottla_host::setting::{Fault, Settings};
use ottla_net::http::{Nodes, escape};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The most schemas that one may import, directly or not.
const IMPORTS_MAX: usize = 1000;
/// The most bytes of their texts and references together.
const IMPORTED_BYTES_MAX: usize = 16 << 20;
/// The memory that a part of a parsed schema is estimated to take.
const PART_BYTES: usize = 256;

/// A client of Ottla's or Confluent's schema registry.
pub struct RegistryClient {
    pub(super) connection: Connection,
    pub(super) settings: ClientSettings,
    /// Lock order: a leaf.
    pub(super) found: Mutex<FoundSchemas>,
}

/// The schema of the data that a program writes.
#[derive(Clone, Debug, Default)]
pub struct Definition {
    /// Its language.
    pub format: Format,
    /// Its text.
    pub text: String,
    /// The full name of the record or message, or the title, for subjects that are named after it.
    pub name: Option<String>,
    /// The names of the schemas that it imports directly.
    pub imports: Vec<String>,
    /// All schemas that it imports, each after those that it needs.
    pub dependencies: Vec<Dependency>,
}

/// An imported schema. Its name is also its subject.
#[derive(Clone, Debug)]
pub struct Dependency {
    /// Its name and text.
    pub schema: Import,
    /// The names of the schemas that it imports directly.
    pub imports: Vec<String>,
}

/// A schema with its id in the registry.
#[derive(Debug)]
pub struct Registered {
    /// The id that records carry.
    pub id: i32,
    /// The schema that their payload follows.
    pub schema: Schema,
}

/// A parsed schema as the registry has returned it.
pub struct Fetched {
    /// Its id, if it was requested from a subject.
    pub id: i32,
    pub(super) version: i32,
    /// The schema with all that it imports.
    pub schema: Schema,
    /// What it demands of writers.
    pub contract: WriteContract,
    /// An estimate of the bytes that it takes.
    pub memory: usize,
}

/// The texts of a schema and of all that it imports.
pub(super) struct SchemaTexts {
    id: i32,
    version: i32,
    format: Format,
    text: String,
    imports: Vec<Import>,
    contract: WriteContract,
}

/// Names a version of a subject.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Wanted {
    /// The version that has the schema with this id.
    Id(i32),
    /// The version with this number.
    Number(i32),
    /// The newest version.
    Latest,
    /// The version with this text. It is registered if the subject lacks it and `auto.register.schemas` allows it.
    Text(Format, String),
}

impl RegistryClient {
    /// Makes a client from the settings of Confluent's serializers. It connects only when it is used.
    pub fn new(given: &BTreeMap<String, String>) -> Result<RegistryClient, Fault> {
        let settings = ClientSettings::read(given)?;
        Ok(RegistryClient { connection: Connection::new(&settings, given)?, settings, found: Mutex::default() })
    }

    /// Returns the schema with an id in the context of the registry's URL. Each schema context has its own ids, so a reader that
    /// knows the topic calls [`Self::schema_of_record`]. Dropping the future has no effect.
    pub async fn schema_to_read(&self, host: &Host, id: SchemaId) -> Result<Schema, ClientError> {
        Ok(self.fetch(host, id).await?.schema)
    }

    /// Returns the schema that a key or a value of a topic names. Dropping the future has no effect.
    pub async fn schema_of_record(&self, host: &Host, at: (&str, Part), id: SchemaId) -> Result<Schema, ClientError> {
        Ok(self.fetch_in(host, at.0, &PartSchemaId::new(at.1, id)).await?.schema)
    }

    /// Returns an empty text without a topic, or if subjects are named after records.
    pub(super) fn subject_of_topic(&self, (topic, part): (&str, Part)) -> String {
        Naming::of_class(self.strategy(part))
            .subject(topic, part, None)
            .filter(|_| !topic.is_empty())
            .unwrap_or_default()
    }

    /// Looks an id up as Confluent's deserializers do: the registry takes the context in which the subject has that id.
    pub(super) fn by_id<'a>(
        &'a self,
        host: &'a Host,
        subject: &'a str,
        id: SchemaId,
    ) -> BoxFuture<'a, Result<Version, ClientError>> {
        let target = move |scope: &str| match scope {
            "" => id.target(),
            _ => format!("{}?subject={}", id.target(), escape(scope)),
        };
        Box::pin(async move {
            if let SchemaId::Guid(_) = id {
                return self.with_context(host, subject, self.connection.call(host, &target(""), None).await?).await;
            }
            match self.connection.call(host, &target(subject), None).await {
                // A topic may hold the records of another one.
                Err(ClientError::Refused(_)) if !subject.is_empty() => {
                    self.connection.call(host, &target(split_context(subject).0), None).await
                }
                found => found,
            }
        })
    }

    /// Adds the full name of its subject to a schema that a GUID has named, because its imports are in that subject's context.
    async fn with_context(&self, host: &Host, subject: &str, found: Version) -> Result<Version, ClientError> {
        if subject.is_empty() || found.schema.references.is_empty() {
            return Ok(found);
        }
        let target = format!("/subjects/{}?deleted=true", escape(subject));
        match self.connection.call(host, &target, Some(json!(found.schema).to_string())).await {
            Ok(Version { subject, .. }) => Ok(Version { subject, ..found }),
            Err(ClientError::Refused(_)) => Ok(found),
            Err(outage @ ClientError::Unavailable(_)) => Err(outage),
        }
    }

    /// Returns the schema with which data of `own` is written to a topic: `own` itself, unless the settings choose
    /// another. A schema with rules for writers is refused. If the future is dropped, the schema may still be registered.
    pub async fn schema_to_write(
        &self,
        host: &Host,
        (topic, part): (&str, Part),
        own: &Definition,
    ) -> Result<Registered, ClientError> {
        self.schema_or_rules(host, (topic, part), own).await?.map_err(ClientError::Refused)
    }

    /// Like [`Self::schema_to_write`], for a writer that does not blame a record for the rules of its schema. The inner error
    /// names those rules.
    #[doc(hidden)]
    pub async fn schema_or_rules(
        &self,
        host: &Host,
        (topic, part): (&str, Part),
        own: &Definition,
    ) -> Result<Result<Registered, String>, ClientError> {
        let subject = self.subject(topic, part, own)?;
        let settings = &self.settings;
        let (found, is_checked): (Version, _) = if !settings.registers && settings.fixed_id >= 0 {
            let found = self.by_id(host, &subject, SchemaId::Number(settings.fixed_id)).await?;
            (Version { id: settings.fixed_id, ..found }, settings.checks_fixed)
        } else if !settings.registers && settings.uses_latest {
            let target = format!("/subjects/{}/versions/latest", escape(&subject));
            (self.connection.call(host, &target, None).await?, settings.checks_latest)
        } else {
            (self.submit_all(host, &subject, own).await?, false)
        };
        if let Err(why) = refuse_encryption(&subject, &found.rule_set) {
            return Ok(Err(why));
        }
        let Fetched { id, schema, contract, .. } = self.parse(host, found).await?;
        let registered = Registered { id, schema };
        let registered = if is_checked { check(registered, own)? } else { registered };
        Ok(contract.check_rules().map(|()| registered).map_err(|rules| format!("{subject}: {}", rules.with_setting())))
    }

    /// Returns the latest schema of the subject for `own`, or None if the registry does not show one.
    #[doc(hidden)]
    pub async fn latest(
        &self,
        host: &Host,
        (topic, part): (&str, Part),
        own: &Definition,
    ) -> Result<Option<Schema>, ClientError> {
        match self.fetch_version(host, &self.subject(topic, part, own)?, &Wanted::Latest).await {
            Ok(latest) => Ok(Some(latest.schema)),
            Err(ClientError::Refused(_)) => Ok(None),
            Err(outage @ ClientError::Unavailable(_)) => Err(outage),
        }
    }

    /// Returns the id of the latest schema of a subject, or None if the subject has none. A schema that cannot be used is refused.
    #[doc(hidden)]
    pub async fn latest_id(&self, host: &Host, subject: &str) -> Result<Option<i32>, ClientError> {
        let Some(latest) = self.latest_version(host, subject).await? else { return Ok(None) };
        refuse_encryption(subject, &latest.rule_set).map_err(ClientError::Refused)?;
        Ok(Some(self.parse(host, latest).await?.id))
    }

    /// Returns whether a subject has a version, even one that cannot be used.
    #[doc(hidden)]
    pub async fn has_subject(&self, host: &Host, subject: &str) -> Result<bool, ClientError> {
        Ok(self.latest_version(host, subject).await?.is_some())
    }

    pub(super) async fn latest_version(&self, host: &Host, subject: &str) -> Result<Option<Version>, ClientError> {
        match self.connection.call(host, &format!("/subjects/{}/versions/latest", escape(subject)), None).await {
            Err(ClientError::Refused(_)) => Ok(None),
            found => found.map(Some),
        }
    }

    /// Returns the numbers of the versions of a subject.
    #[doc(hidden)]
    pub async fn versions(&self, host: &Host, subject: &str) -> Result<Vec<i32>, ClientError> {
        self.connection.call(host, &format!("/subjects/{}/versions", escape(subject)), None).await
    }

    /// Returns the nodes with their logins, for other requests.
    #[doc(hidden)]
    pub fn nodes(&self) -> &Nodes {
        &self.connection.nodes
    }

    /// Returns the text and the references of the schema with an id.
    #[doc(hidden)]
    pub async fn stored_in(&self, host: &Host, at: (&str, Part), id: i32) -> Result<stored::Schema, ClientError> {
        Ok(self.by_id(host, &self.subject_of_topic(at), SchemaId::Number(id)).await?.schema)
    }

    /// Like [`Self::schema_to_write`], for JSON that is typed for a schema whose imports are registered already.
    #[doc(hidden)]
    pub async fn schema_for_typed(
        &self,
        host: &Host,
        topic: &str,
        part: Part,
        schema: stored::Schema,
    ) -> Result<Registered, ClientError> {
        let Fetched { id, schema, .. } = self.fetch_for_typed(host, topic, part, schema).await?;
        Ok(Registered { id, schema })
    }

    /// Like [`Self::schema_for_typed`], for a writer that honours the contract.
    #[doc(hidden)]
    pub async fn fetch_for_typed(
        &self,
        host: &Host,
        topic: &str,
        part: Part,
        schema: stored::Schema,
    ) -> Result<Fetched, ClientError> {
        let body = json!(schema).to_string();
        let name = Codec::new(self.parse(host, Version { schema, ..Version::default() }).await?.schema)?.record_name();
        let subject = self.subject(topic, part, &Definition { name, ..Definition::default() })?;
        let wanted = match &self.settings {
            ClientSettings { registers: false, fixed_id: id @ 0.., .. } => Wanted::Id(*id),
            ClientSettings { registers: false, uses_latest: true, .. } => Wanted::Latest,
            _ => Wanted::Number(self.submit(host, &subject, body).await?.number),
        };
        self.fetch_version(host, &subject, &wanted).await
    }

    fn subject(&self, topic: &str, part: Part, own: &Definition) -> Result<String, ClientError> {
        let strategy = self.strategy(part);
        let unnamed = || ClientError::Refused(format!("the schema of the {part} has no name, which {strategy} needs"));
        Naming::of_class(strategy).subject(topic, part, own.name.as_deref()).ok_or_else(unnamed)
    }

    /// Returns the number and the schema of a version, to write records with it.
    pub async fn version(&self, host: &Host, subject: &str, wanted: &Wanted) -> Result<(i32, Registered), ClientError> {
        let Fetched { id, version, schema, .. } = self.fetch_version(host, subject, wanted).await?;
        Ok((version, Registered { id, schema }))
    }

    /// Like [`Self::version`], for a writer that honours the contract.
    #[doc(hidden)]
    pub fn fetch_version<'a>(
        &'a self,
        host: &'a Host,
        subject: &'a str,
        wanted: &'a Wanted,
    ) -> BoxFuture<'a, Result<Fetched, ClientError>> {
        Box::pin(async move {
            let target = |end: &str| format!("/subjects/{}{end}", escape(subject));
            let lookup = target(&format!("?normalize={}", self.settings.normalizes));
            let found: Version = match wanted {
                Wanted::Number(number) => {
                    self.connection.call(host, &target(&format!("/versions/{number}")), None).await?
                }
                Wanted::Latest => self.connection.call(host, &target("/versions/latest"), None).await?,
                Wanted::Id(id) => {
                    let schema = self.by_id(host, subject, SchemaId::Number(*id)).await?.schema;
                    Version { id: *id, ..self.connection.call(host, &lookup, Some(json!(schema).to_string())).await? }
                }
                Wanted::Text(format, text) => {
                    let body = json!({"schemaType": format, "schema": text}).to_string();
                    match self.connection.call(host, &lookup, Some(body.clone())).await {
                        Err(ClientError::Refused(_)) => self.submit(host, subject, body).await?,
                        found => found?,
                    }
                }
            };
            refuse_encryption(subject, &found.rule_set).map_err(ClientError::Refused)?;
            self.parse(host, found).await
        })
    }

    /// Returns the Java class that names the subjects of keys or of values.
    pub(super) fn strategy(&self, part: Part) -> &str {
        match part {
            Part::Key => &self.settings.key_strategy,
            Part::Value => &self.settings.value_strategy,
        }
    }

    fn submit_all<'a>(
        &'a self,
        host: &'a Host,
        subject: &'a str,
        own: &'a Definition,
    ) -> BoxFuture<'a, Result<Version, ClientError>> {
        Box::pin(async move {
            let body = |text: &str, imports: &[String], known: &[Reference]| {
                let references: Vec<_> =
                    imports.iter().filter_map(|name| known.iter().find(|one| one.name == *name)).collect();
                json!({"schemaType": own.format, "schema": text, "references": references}).to_string()
            };
            let mut known = Vec::new();
            for Dependency { schema: Import { name, text }, imports } in &own.dependencies {
                let version = self.submit(host, name, body(text, imports, &known)).await?.number;
                known.push(Reference { name: name.clone(), subject: name.clone(), version });
            }
            self.submit(host, subject, body(&own.text, &own.imports, &known)).await
        })
    }

    /// Registers a schema if the settings allow it, and returns it as its subject has it.
    async fn submit(&self, host: &Host, subject: &str, body: String) -> Result<Version, ClientError> {
        let target = |end: &str| format!("/subjects/{}{end}?normalize={}", escape(subject), self.settings.normalizes);
        if self.settings.registers {
            // Older registries return only the id.
            let response: Value = self.connection.call(host, &target("/versions"), Some(body.clone())).await?;
            if let Ok(found @ Version { number: 1.., .. }) = Version::deserialize(&response) {
                return Ok(found);
            }
        }
        self.connection.call(host, &target(""), Some(body)).await
    }

    async fn parse(&self, host: &Host, found: Version) -> Result<Fetched, ClientError> {
        self.with_imports(host, found).await?.parse()
    }

    /// Fetches the imports of a schema depth first, each name once.
    pub(super) fn with_imports<'a>(
        &'a self,
        host: &'a Host,
        found: Version,
    ) -> BoxFuture<'a, Result<SchemaTexts, ClientError>> {
        Box::pin(async move {
            let contract = WriteContract::of(&found, self.settings.skips_rules);
            let (mut imports, mut seen) = (Vec::new(), BTreeSet::new());
            let mut bytes = 0;
            let mut open = vec![(None, found.subject, found.schema.references.into_iter())];
            while let Some((_, importer, references)) = open.last_mut() {
                let next = references.find(|one| seen.insert(one.name.clone()));
                let Some(Reference { name, subject, version }) = next.map(|one| one.within(importer)) else {
                    imports.extend(open.pop().and_then(|(import, ..)| import));
                    continue;
                };
                if seen.len() > IMPORTS_MAX {
                    return Err(ClientError::Refused(format!("the schema imports more than {IMPORTS_MAX} others")));
                }
                let target = format!("/subjects/{}/versions/{version}?deleted=true", escape(&subject));
                let inner: stored::Schema = self.connection.call(host, &target, None).await?;
                let weight = |one: &Reference| size_of::<Reference>() + one.name.len() + one.subject.len();
                bytes += inner.text.len() + inner.references.iter().map(weight).sum::<usize>();
                if bytes > IMPORTED_BYTES_MAX {
                    return Err(ClientError::Refused(format!(
                        "the schema imports more than {IMPORTED_BYTES_MAX} bytes"
                    )));
                }
                open.push((Some(Import { name, text: inner.text }), subject, inner.references.into_iter()));
            }
            let stored::Schema { format, text, .. } = found.schema;
            Ok(SchemaTexts { id: found.id, version: found.number, format, text, imports, contract })
        })
    }
}

impl SchemaTexts {
    pub(super) fn parse(&self) -> Result<Fetched, ClientError> {
        let schema = Schema::parse(self.format, &self.text, &self.imports)?;
        let memory = self.imports.iter().map(|import| &import.text).chain([&self.text]).map(|text| memory(text)).sum();
        Ok(Fetched { id: self.id, version: self.version, schema, contract: self.contract.clone(), memory })
    }
}

/// Estimates the memory of a parsed text. In all three formats, one of these marks begins or ends each part.
fn memory(text: &str) -> usize {
    2 * text.len() + PART_BYTES * text.bytes().filter(|byte| matches!(byte, b',' | b';' | b'{' | b'[')).count()
}

fn check(chosen: Registered, own: &Definition) -> Result<Registered, ClientError> {
    let imports: Vec<Import> = own.dependencies.iter().map(|one| one.schema.clone()).collect();
    let reasons = chosen.schema.incompatibilities(&Schema::parse(own.format, &own.text, &imports)?, Policy::Strict);
    let Some(reason) = reasons.first() else { return Ok(chosen) };
    Err(ClientError::Refused(format!("Incompatible schema {}: {}", chosen.id, reason.message("registered", "data's"))))
}

impl From<InvalidSchema> for ClientError {
    fn from(error: InvalidSchema) -> ClientError {
        ClientError::Refused(format!("the schema cannot be used: {error}"))
    }
}
