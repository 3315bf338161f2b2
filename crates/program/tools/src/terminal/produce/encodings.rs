//! Finds the schemas with which the keys and values of a topic are written.

use super::arguments::Arguments;
use super::draft::Fault;
use crate::clients::registry::{Registry, URL};
use crate::connection::Properties;
use crate::failure::{Failure, While};
use crate::output;
use crate::survey::printable;
use crate::terminal::endpoints::registry_settings;
use crate::terminal::schema_file::option;
use ottla_client::data::Part;
use ottla_schema::client::{ClientError, Registered, SchemaId, Wanted};
use ottla_schema::value::Codec;
use ottla_search::ChosenSchema;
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
    part: Part,
    subject: String,
    pub(super) encoding: Encoding,
    /// Whether the user has named the schema, so that records of another type may be converted to it.
    is_named: bool,
    message: Option<String>,
    /// For exported records, by the id and the fingerprint of the schema that they had.
    known: RefCell<BTreeMap<(i32, String), Arc<Encoding>>>,
}

impl Encodings {
    /// Fetches the latest schemas once, so that the check and the sending use the same ones.
    pub(super) fn find(arguments: &Arguments, settings: &Properties) -> Result<Encodings, Failure> {
        let subject = arguments.subject.clone().unwrap_or_else(|| format!("{}-value", arguments.topic));
        let registry = registry_settings(settings).as_ref().map(Registry::new).transpose()?;
        // A local broker may well have no registry. One that the user has named must respond.
        let registry =
            registry.filter(|registry| settings.contains_key(URL) || has_subject(registry, &subject).is_ok());
        let key = Choice::find(registry.as_ref(), arguments, Part::Key, format!("{}-key", arguments.topic))?;
        let value = Choice::find(registry.as_ref(), arguments, Part::Value, subject)?;
        if arguments.subject.is_some() && value.encoding.schema().is_none() {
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
            let [field] = &encoding.schema().map(field_names).unwrap_or_default()[..] else { return Err(error) };
            let in_field = |json: &str| encoding.encode(Part::Key, &format!("{{{}:{json}}}", serde_json::json!(field)));
            in_field(text).or_else(|_| in_field(&serde_json::json!(text).to_string()))
        })?)
    }

    /// Returns the bytes of an exported key or value.
    pub(super) fn exported(&self, part: Part, exported: &Exported<'_>) -> Result<Option<Vec<u8>>, Fault> {
        self.with_encoding(part, exported, |encoding| Ok(exported.bytes(encoding)?))
    }

    /// Calls `write` with the encoding that keeps the type of an exported key or value.
    pub(super) fn with_encoding<T>(
        &self,
        part: Part,
        exported: &Exported<'_>,
        write: impl FnOnce(&Encoding) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let choice = if part == Part::Key { &self.key } else { &self.value };
        let uses_registry = choice.is_open() || choice.encoding.schema().is_some_and(|schema| schema.id.is_some());
        let id = exported.schema_id().filter(|_| uses_registry);
        let found = id.map(|id| choice.of_export(self.registry.as_ref(), id, exported)).transpose()?;
        let encoding = found.as_deref().unwrap_or(&choice.encoding);
        if !choice.is_named && encoding.schema().is_some_and(|schema| !exported.may_have_type_in(schema)) {
            let (name, subject) = (exported.type_name().unwrap_or_default(), &choice.subject);
            let convert = if part == Part::Value { ", or convert it with --subject" } else { "" };
            return Err(Fault::Line(format!(
                "The {part} has the type {name}, which {subject} lacks. Register its schema there{convert}."
            )));
        }
        if id.is_some()
            && !choice.may_convert(exported)
            && encoding.schema().is_some_and(|schema| !exported.has_schema(schema))
        {
            let subject = &choice.subject;
            return Err(Fault::Line(format!(
                "The value has a schema that {subject} lacks. Register it there, or convert it with --subject {subject}."
            )));
        }
        write(encoding)
    }
}

impl Choice {
    fn find(
        registry: Option<&Registry>,
        arguments: &Arguments,
        part: Part,
        subject: String,
    ) -> Result<Choice, Failure> {
        let format = if part == Part::Key { arguments.key_format } else { arguments.value_format };
        let local = arguments.schemas.read(part)?;
        let mut choice = Choice {
            part,
            subject,
            encoding: Encoding::Plain(format.unwrap_or_default()),
            is_named: local.is_some() || part == Part::Value && arguments.subject.is_some(),
            message: arguments.schemas.message(part).map(str::to_owned),
            known: RefCell::default(),
        };
        let doing = || format!("fetch the schema of {}", choice.subject);
        let schema = match registry {
            Some(registry) if local.is_some() && has_subject(registry, &choice.subject).during(doing)? => {
                return Err(Failure::new(format!(
                    "{} writes no id of a schema, which the readers of {} expect; leave it out",
                    option(part, "schema"),
                    choice.subject
                )));
            }
            _ if local.is_some() => local,
            Some(registry) if format.is_none() && has_subject(registry, &choice.subject).during(doing)? => {
                Some(choice.with_message(version(registry, &choice.subject, &Wanted::Latest).during(doing)?)?)
            }
            Some(_) | None => None,
        };
        match schema {
            Some(schema) => choice.encoding = Encoding::Schema(schema),
            None if choice.message.is_some() => {
                let (message, file) = (option(part, "message"), option(part, "schema"));
                return Err(Failure::new(format!("{message} needs the subject {} or {file}", choice.subject)));
            }
            None => {}
        }
        Ok(choice)
    }

    fn with_message(&self, schema: ChosenSchema) -> Result<ChosenSchema, Failure> {
        match &self.message {
            Some(name) => schema.with_message(name).map_err(Failure::of),
            None => Ok(schema),
        }
    }

    /// Returns whether neither a schema nor an option gives it a format.
    pub(super) fn is_open(&self) -> bool {
        matches!(self.encoding, Encoding::Plain(Format::Detect))
    }

    /// Another schema may round a number or read bytes as text. Keys have no option for it, and old lines no fingerprint.
    fn may_convert(&self, exported: &Exported<'_>) -> bool {
        self.is_named || self.part == Part::Key || exported.fingerprint().is_none()
    }

    fn of_export(&self, registry: Option<&Registry>, id: i32, exported: &Exported<'_>) -> Result<Arc<Encoding>, Fault> {
        let name = (id, exported.fingerprint().unwrap_or_default().to_owned());
        let mut known = self.known.borrow_mut();
        if let Some(encoding) = known.get(&name) {
            return Ok(Arc::clone(encoding));
        }
        let Choice { part, subject, .. } = self;
        let unknown = |why: &str| {
            Fault::Run(Failure::new(format!(
                "a {part} had schema {id}, but {why}; register it as {subject} in the registry of --registry, as \
                 ottla schemas register does, or write plain JSON with --{part}-format json"
            )))
        };
        let registry = registry.ok_or_else(|| unknown("no registry is known"))?;
        let encoding = match self.same_schema(registry, id, exported).map_err(|error| unknown(&error.to_string()))? {
            Some(schema) => Encoding::Schema(self.with_message(schema).map_err(Fault::Run)?),
            None if self.is_open() => return Err(unknown("this registry has another schema under that id")),
            None if !self.may_convert(exported) => self.encoding.clone(),
            None => {
                output::note(printable(&format!(
                    "{subject} lacks the records' schema {id}, so its latest one is used."
                )));
                self.encoding.clone()
            }
        };
        if known.len() == SCHEMAS_MAX {
            known.clear();
        }
        Ok(Arc::clone(known.entry(name).or_insert(Arc::new(encoding))))
    }

    /// Looks for the schema that a record had. An id only says where to look first, since each registry has its own.
    fn same_schema(
        &self,
        registry: &Registry,
        id: i32,
        exported: &Exported<'_>,
    ) -> Result<Option<ChosenSchema>, ClientError> {
        let Registry { client, host, runtime } = registry;
        if self.is_open() {
            let schema = runtime.block_on(client.schema_to_read(host, SchemaId::Number(id)))?;
            return Ok(Some(chosen(Registered { id, schema })?).filter(|schema| exported.has_schema(schema)));
        }
        let others = exported.fingerprint().map(|_| runtime.block_on(client.versions(host, &self.subject)));
        let others = others.transpose()?.unwrap_or_default().into_iter().rev().map(Wanted::Number);
        for wanted in std::iter::once(Wanted::Id(id)).chain(others) {
            match version(registry, &self.subject, &wanted) {
                Ok(schema) if exported.has_schema(&schema) => return Ok(Some(schema)),
                Ok(_) | Err(ClientError::Refused(_)) => {}
                Err(outage @ ClientError::Unavailable(_)) => return Err(outage),
            }
        }
        Ok(None)
    }

    /// Returns the words that name its schema in a report.
    pub(super) fn words(&self) -> String {
        match self.encoding.schema().map(|schema| schema.id) {
            Some(Some(_)) => format!(", with the schema of {}", self.subject),
            Some(None) => ", with the schema of --schema".to_owned(),
            None => String::new(),
        }
    }
}

fn has_subject(registry: &Registry, subject: &str) -> Result<bool, ClientError> {
    registry.runtime.block_on(registry.client.has_subject(&registry.host, subject))
}

fn version(registry: &Registry, subject: &str, wanted: &Wanted) -> Result<ChosenSchema, ClientError> {
    chosen(registry.runtime.block_on(registry.client.version(&registry.host, subject, wanted))?.1)
}

fn chosen(Registered { id, schema }: Registered) -> Result<ChosenSchema, ClientError> {
    Ok(ChosenSchema::new(Some(id), Arc::new(Codec::new(schema)?)))
}
