//! Finds the schemas with which the keys and values of a topic are written.

use super::arguments::Arguments;
use super::draft::Fault;
use crate::clients::registry::{Registry, URL};
use crate::connection::Properties;
use crate::failure::{Failure, While};
use crate::terminal::endpoints::registry_settings;
use ottla_client::data::Part;
use ottla_schema::client::{ClientError, Registered, SchemaId, Wanted};
use ottla_schema::value::Codec;
use ottla_search::display::Format;
use ottla_search::export::{Encoding, Exported};
use ottla_search::sheet::field_names;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most schemas of exported records that are kept.
const SCHEMAS_MAX: usize = 100;

/// How keys and values become bytes.
pub(super) struct Encodings {
    registry: Option<Registry>,
    key: Choice,
    pub(super) value: Choice,
}

/// The encoding of the keys or of the values.
pub(super) struct Choice {
    subject: String,
    pub(super) encoding: Encoding,
    /// For exported records, by the id of the schema that they had.
    by_id: RefCell<BTreeMap<i32, Encoding>>,
}

impl Encodings {
    /// Fetches the latest schemas once, so that the check and the sending use the same ones.
    pub(super) fn find(arguments: &Arguments, settings: &Properties) -> Result<Encodings, Failure> {
        let subject = arguments.subject.clone().unwrap_or_else(|| format!("{}-value", arguments.topic));
        let registry = registry_settings(settings).as_ref().map(Registry::new).transpose()?;
        // A local broker may well have no registry. One that the user has named must respond.
        let registry =
            registry.filter(|registry| settings.contains_key(URL) || has_subject(registry, &subject).is_ok());
        let key = Choice::find(registry.as_ref(), format!("{}-key", arguments.topic), arguments.key_format)?;
        let value = Choice::find(registry.as_ref(), subject, arguments.value_format)?;
        if arguments.subject.is_some() && value.encoding.codec().is_none() {
            return Err(Failure::new(format!(
                "the subject {} is not found; check --subject and --registry",
                value.subject
            )));
        }
        Ok(Encodings { registry, key, value })
    }

    /// Returns whether the topic could have a schema that was not found.
    pub(super) fn lacks_registry(&self) -> bool {
        self.registry.is_none() && self.value.is_open()
    }

    /// Returns the bytes of a key. If its schema has only one field, the text may be that of the field.
    pub(super) fn key(&self, text: &str) -> Result<Vec<u8>, Fault> {
        let encoding = &self.key.encoding;
        Ok(encoding.encode(Part::Key, text).or_else(|error| {
            let [field] = &encoding.codec().map(field_names).unwrap_or_default()[..] else { return Err(error) };
            let in_field = |json: &str| encoding.encode(Part::Key, &format!("{{{}:{json}}}", serde_json::json!(field)));
            in_field(text).or_else(|_| in_field(&serde_json::json!(text).to_string()))
        })?)
    }

    /// Returns the bytes of an exported key or value.
    pub(super) fn exported(&self, part: Part, exported: &Exported<'_>) -> Result<Option<Vec<u8>>, Fault> {
        let choice = if part == Part::Key { &self.key } else { &self.value };
        let Some(id) = exported.schema_id().filter(|_| choice.is_open() || choice.encoding.codec().is_some()) else {
            return Ok(exported.bytes(&choice.encoding)?);
        };
        let mut by_id = choice.by_id.borrow_mut();
        if !by_id.contains_key(&id) {
            let advice = format!(
                "register it as {} in the registry of --registry, or write plain JSON with --{part}-format json",
                choice.subject
            );
            let unknown =
                |why: &str| Fault::Run(Failure::new(format!("a {part} had schema {id}, but {why}; {advice}")));
            let registry = self.registry.as_ref().ok_or_else(|| unknown("no registry is known"))?;
            if by_id.len() == SCHEMAS_MAX {
                by_id.clear();
            }
            by_id.insert(id, choice.of_id(registry, id).map_err(|error| unknown(&error.to_string()))?);
        }
        Ok(exported.bytes(&by_id[&id])?)
    }
}

impl Choice {
    fn find(registry: Option<&Registry>, subject: String, format: Option<Format>) -> Result<Choice, Failure> {
        let doing = || format!("fetch the schema of {subject}");
        let encoding = match registry {
            Some(registry) if format.is_none() && has_subject(registry, &subject).during(doing)? => {
                version(registry, &subject, &Wanted::Latest).during(doing)?
            }
            Some(_) | None => Encoding::Plain(format.unwrap_or_default()),
        };
        Ok(Choice { subject, encoding, by_id: RefCell::default() })
    }

    /// Returns whether neither a schema nor an option gives it a format.
    pub(super) fn is_open(&self) -> bool {
        matches!(self.encoding, Encoding::Plain(Format::Detect))
    }

    /// A record keeps its schema, unless the topic has a subject that lacks it, as in a cluster with other ids.
    fn of_id(&self, registry: &Registry, id: i32) -> Result<Encoding, ClientError> {
        if self.is_open() {
            let schema =
                registry.runtime.block_on(registry.client.schema_to_read(&registry.host, SchemaId::Number(id)))?;
            return encoding(Registered { id, schema });
        }
        match version(registry, &self.subject, &Wanted::Id(id)) {
            Err(ClientError::Refused(_)) => Ok(self.encoding.clone()),
            found => found,
        }
    }

    /// Returns the words that name its schema in a report.
    pub(super) fn words(&self) -> String {
        match &self.encoding {
            Encoding::Schema { .. } => format!(", with the schema of {}", self.subject),
            Encoding::Plain(_) => String::new(),
        }
    }
}

fn has_subject(registry: &Registry, subject: &str) -> Result<bool, ClientError> {
    registry.runtime.block_on(registry.client.has_subject(&registry.host, subject))
}

fn version(registry: &Registry, subject: &str, wanted: &Wanted) -> Result<Encoding, ClientError> {
    encoding(registry.runtime.block_on(registry.client.version(&registry.host, subject, wanted))?.1)
}

fn encoding(Registered { id, schema }: Registered) -> Result<Encoding, ClientError> {
    Ok(Encoding::Schema { id, codec: Arc::new(Codec::new(schema)?) })
}
