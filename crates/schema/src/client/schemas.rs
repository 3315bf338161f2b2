//! Finds the schema with which a record is written or read.

use super::connection::{ClientError, Connection};
use super::frame::SchemaId;
use super::settings::{BY_BOTH, BY_RECORD, ClientSettings};
use crate::{Format, Import, InvalidSchema, Policy, Schema};
use ottla_client::data::Part;
use ottla_host::Host;
use ottla_host::setting::{Fault, Settings};
use ottla_net::http::escape;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The most schemas that one may import, directly or not.
const IMPORTS_MAX: usize = 1000;

/// A client of Ottla's or Confluent's schema registry.
pub struct RegistryClient {
    connection: Connection,
    settings: ClientSettings,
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

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Found {
    #[serde(default)]
    id: i32,
    #[serde(default)]
    version: i32,
    schema: String,
    schema_type: Option<Format>,
    references: Option<Vec<Reference>>,
    #[serde(default)]
    rule_set: Value,
}

#[derive(Deserialize, Serialize)]
struct Reference {
    name: String,
    subject: String,
    version: i32,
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
        Ok(RegistryClient { connection: Connection::new(&settings, given)?, settings })
    }

    /// Returns the schema that a record names. Dropping the future has no effect.
    pub async fn schema_to_read(&self, host: &Host, id: SchemaId) -> Result<Schema, ClientError> {
        let found = self.connection.call(host, &id.target(), None).await?;
        self.parse(host, found).await
    }

    /// Returns the schema with which data of `own` is written to a topic: `own` itself, unless the settings choose
    /// another. If the future is dropped, the schema may still be registered.
    pub async fn schema_to_write(
        &self,
        host: &Host,
        (topic, part): (&str, Part),
        own: &Definition,
    ) -> Result<Registered, ClientError> {
        let subject = self.subject(topic, part, own)?;
        let settings = &self.settings;
        let (found, is_checked): (Found, _) = if !settings.registers && settings.fixed_id >= 0 {
            let found = self.connection.call(host, &SchemaId::Number(settings.fixed_id).target(), None).await?;
            (Found { id: settings.fixed_id, ..found }, settings.checks_fixed)
        } else if !settings.registers && settings.uses_latest {
            let target = format!("/subjects/{}/versions/latest", escape(&subject));
            (self.connection.call(host, &target, None).await?, settings.checks_latest)
        } else {
            (self.submit_all(host, &subject, own).await?, false)
        };
        refuse_encryption(&subject, &found.rule_set)?;
        let registered = Registered { id: found.id, schema: self.parse(host, found).await? };
        if is_checked { check(registered, own) } else { Ok(registered) }
    }

    /// Returns the number and the schema of a version, to write records with it.
    pub async fn version(&self, host: &Host, subject: &str, wanted: &Wanted) -> Result<(i32, Registered), ClientError> {
        let target = |end: &str| format!("/subjects/{}{end}", escape(subject));
        let lookup = target(&format!("?normalize={}", self.settings.normalizes));
        let found: Found = match wanted {
            Wanted::Number(number) => self.connection.call(host, &target(&format!("/versions/{number}")), None).await?,
            Wanted::Latest => self.connection.call(host, &target("/versions/latest"), None).await?,
            Wanted::Id(id) => {
                let Found { schema, schema_type, references, .. } =
                    self.connection.call(host, &SchemaId::Number(*id).target(), None).await?;
                let (format, references) = (schema_type.unwrap_or_default(), references.unwrap_or_default());
                let body = json!({"schemaType": format, "schema": schema, "references": references}).to_string();
                Found { id: *id, ..self.connection.call(host, &lookup, Some(body)).await? }
            }
            Wanted::Text(format, text) => {
                let body = json!({"schemaType": format, "schema": text}).to_string();
                match self.connection.call(host, &lookup, Some(body.clone())).await {
                    Err(ClientError::Refused(_)) => self.submit(host, subject, body).await?,
                    found => found?,
                }
            }
        };
        refuse_encryption(subject, &found.rule_set)?;
        Ok((found.version, Registered { id: found.id, schema: self.parse(host, found).await? }))
    }

    fn subject(&self, topic: &str, part: Part, own: &Definition) -> Result<String, ClientError> {
        let strategy = match part {
            Part::Key => &self.settings.key_strategy,
            Part::Value => &self.settings.value_strategy,
        };
        match (strategy.as_str(), &own.name) {
            (BY_RECORD, Some(name)) => Ok(name.clone()),
            (BY_BOTH, Some(name)) => Ok(format!("{topic}-{name}")),
            (BY_RECORD | BY_BOTH, None) => {
                Err(ClientError::Refused(format!("the schema of the {part} has no name, which {strategy} needs")))
            }
            _ => Ok(format!("{topic}-{part}")),
        }
    }

    async fn submit_all(&self, host: &Host, subject: &str, own: &Definition) -> Result<Found, ClientError> {
        let body = |text: &str, imports: &[String], known: &[Reference]| {
            let references: Vec<_> =
                imports.iter().filter_map(|name| known.iter().find(|one| one.name == *name)).collect();
            json!({"schemaType": own.format, "schema": text, "references": references}).to_string()
        };
        let mut known = Vec::new();
        for Dependency { schema: Import { name, text }, imports } in &own.dependencies {
            let version = self.submit(host, name, body(text, imports, &known)).await?.version;
            known.push(Reference { name: name.clone(), subject: name.clone(), version });
        }
        self.submit(host, subject, body(&own.text, &own.imports, &known)).await
    }

    /// Registers a schema if the settings allow it, and returns it as its subject has it.
    async fn submit(&self, host: &Host, subject: &str, body: String) -> Result<Found, ClientError> {
        let target = |end: &str| format!("/subjects/{}{end}?normalize={}", escape(subject), self.settings.normalizes);
        if self.settings.registers {
            // Older registries return only the id.
            let response: Value = self.connection.call(host, &target("/versions"), Some(body.clone())).await?;
            if let Ok(found @ Found { version: 1.., .. }) = Found::deserialize(&response) {
                return Ok(found);
            }
        }
        self.connection.call(host, &target(""), Some(body)).await
    }

    /// Fetches the imports of a schema depth first, each name once, and parses it.
    async fn parse(&self, host: &Host, found: Found) -> Result<Schema, ClientError> {
        let (mut imports, mut seen) = (Vec::new(), BTreeSet::new());
        let mut open = vec![(None, found.references.unwrap_or_default().into_iter())];
        while let Some((_, references)) = open.last_mut() {
            let Some(Reference { name, subject, version }) = references.find(|one| seen.insert(one.name.clone()))
            else {
                imports.extend(open.pop().and_then(|(import, _)| import));
                continue;
            };
            if seen.len() > IMPORTS_MAX {
                return Err(ClientError::Refused(format!("the schema imports more than {IMPORTS_MAX} others")));
            }
            let target = format!("/subjects/{}/versions/{version}?deleted=true", escape(&subject));
            let inner: Found = self.connection.call(host, &target, None).await?;
            open.push((Some(Import { name, text: inner.schema }), inner.references.unwrap_or_default().into_iter()));
        }
        Ok(Schema::parse(found.schema_type.unwrap_or_default(), &found.schema, &imports)?)
    }
}

/// Rules are not executed here, so a field that should be encrypted would be written in the clear.
fn refuse_encryption(subject: &str, rule_set: &Value) -> Result<(), ClientError> {
    let mut rules = ["domainRules", "encodingRules"].into_iter().filter_map(|kind| rule_set[kind].as_array()).flatten();
    if rules.any(|rule| rule["disabled"] != true && rule["type"].as_str().is_some_and(|of| of.starts_with("ENCRYPT"))) {
        return Err(ClientError::Refused(format!(
            "the subject {subject} has rules for encryption; write it with Confluent's serializers"
        )));
    }
    Ok(())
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
