//! Finds the schemas with which the keys and values of a topic are written.

use super::arguments::Arguments;
use super::draft::{Draft, Fault};
use crate::clients::registry::{Registry, URL};
use crate::connection::Properties;
use crate::failure::{Failure, While};
use crate::output;
use crate::survey::printable;
use crate::terminal::endpoints::registry_settings;
use crate::terminal::schema_file::option;
use ottla_client::admin::Authorized;
use ottla_client::data::Part;
use ottla_client::{Client, Wait};
use ottla_metadata::own_names::SCHEMAS_TOPIC;
use ottla_schema::client::{ClientError, Fetched, SchemaId, Wanted, WriteContract, id_header};
use ottla_schema::value::Codec;
use ottla_search::ChosenSchema;
use ottla_search::display::Format;
use ottla_search::export::{Encoding, Exported, OwnedHeader};
use ottla_search::sheet::field_names;
use ottla_search::writing::{IdPosition, TopicStyle, id_in_prefix};
use std::borrow::Cow;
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
    style: TopicStyle,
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
    /// Those of the subject's versions that were fetched, by their ids.
    contracts: RefCell<BTreeMap<i32, WriteContract>>,
}

impl Encodings {
    /// Fetches the latest schemas once, so that the check and the sending use the same ones.
    pub(super) fn find(arguments: &Arguments, settings: &Properties, client: &Client) -> Result<Encodings, Failure> {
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
        let is_chosen = |choice: &Choice| !choice.is_open() && choice.contracts.borrow().is_empty();
        let is_needed = !is_chosen(&value) || !key.contracts.borrow().is_empty();
        let lacks_registry = registry.is_none() && value.is_open();
        let (style, misses_registry) = std::thread::scope(|threads| {
            let has_schemas = || client.admin().describe(Authorized::topic(SCHEMAS_TOPIC)).wait().is_ok();
            let has_schemas = lacks_registry.then(|| threads.spawn(has_schemas));
            let style = is_needed.then(|| TopicStyle::read(client, &arguments.topic).wait());
            (style.unwrap_or_default(), has_schemas.is_some_and(|thread| thread.join().unwrap_or_default()))
        });
        style.doubt.iter().for_each(|doubt| output::note(printable(doubt)));
        if misses_registry {
            output::note("This cluster has a schema registry. Without its address in --registry, no schema is used.");
        }
        Ok(Encodings { registry, key, value, style })
    }

    /// Gives a record the form that the readers of the topic expect, or refuses it.
    pub(super) fn frame<'d>(&self, mut draft: Draft<'d>) -> Result<Draft<'d>, Fault> {
        let lacks_schema = self.value.is_open() && self.style.position(Part::Value) == Some(IdPosition::Prefix);
        if lacks_schema
            && draft.partitions.is_none()
            && draft.value.as_deref().is_some_and(|it| id_in_prefix(it).is_none())
        {
            return Err(Fault::Run(Failure::new(
                "the values of the topic have a schema, which was not found; name it with --registry or --subject, \
                 or write without it by --value-format text",
            )));
        }
        let mut key = draft.key.take().map(Cow::Owned);
        for (choice, bytes) in [(&self.key, &mut key), (&self.value, &mut draft.value)] {
            let contracts = choice.contracts.borrow();
            let contract = bytes.as_deref().and_then(id_in_prefix).and_then(|id| contracts.get(&id));
            let Some((contract, bytes)) = contract.zip(bytes.as_mut()) else { continue };
            let refused = |rules| {
                Fault::Run(Failure::new(printable(&format!(
                    "{}: {rules}; --skip-rules writes without that",
                    choice.subject
                ))))
            };
            // A copy keeps its older schema, which would get around the rules of the latest one.
            let latest = choice.encoding.schema().and_then(|schema| contracts.get(&schema.id?));
            latest.map_or(Ok(()), WriteContract::check_rules).map_err(refused)?;
            match draft.headers.iter().rposition(|header| header.name == id_header(choice.part).as_bytes()) {
                None => draft.headers.extend(self.style.frame(choice.part, contract, bytes.to_mut()).map_err(refused)?),
                Some(at) if draft.detached_ids.contains(&choice.part) => {
                    let header = self.style.frame_copy((choice.part, &draft.headers[at]), contract, bytes.to_mut());
                    draft.headers.splice(at..=at, header.map_err(refused)?);
                }
                // The record has its stored bytes, whatever they begin with.
                Some(_) => {}
            }
        }
        Ok(Draft { key: key.map(Cow::into_owned), ..draft })
    }

    /// Calls [`Exported::detach_id`] if the topic has a subject. Otherwise a record keeps its id as it is.
    pub(super) fn detach_id(&self, part: Part, exported: &mut Exported<'_>, headers: &[OwnedHeader]) -> bool {
        self.has_subject(part) && exported.detach_id(headers)
    }

    /// Returns whether a part is written with a version of a subject.
    fn has_subject(&self, part: Part) -> bool {
        let choice = if part == Part::Key { &self.key } else { &self.value };
        choice.encoding.schema().is_some_and(|schema| schema.id.is_some())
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
        let choice = if part == Part::Key { &self.key } else { &self.value };
        self.with_encoding(part, exported, |encoding| {
            let is_other = |schema: &&ChosenSchema| schema.id.is_some() && !exported.has_schema(schema);
            let other = encoding.schema().filter(|_| exported.schema_id().is_some() && !choice.may_change(exported));
            let Some(other) = other.filter(is_other) else { return Ok(exported.bytes(encoding)?) };
            let subject = &choice.subject;
            let refused = |why: &str| {
                Fault::Line(format!(
                    "{why} Register the value's schema as {subject}, or convert it with --subject {subject}."
                ))
            };
            match exported.bytes(encoding).map_err(|why| refused(&why.to_string()))? {
                Some(bytes) if !exported.is_kept_by(other, &bytes) => {
                    Err(refused("The latest schema would change the value."))
                }
                bytes => Ok(bytes),
            }
        })
    }

    /// Calls `write` with the encoding that keeps the type of an exported key or value.
    pub(super) fn with_encoding<T>(
        &self,
        part: Part,
        exported: &Exported<'_>,
        write: impl FnOnce(&Encoding) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let choice = if part == Part::Key { &self.key } else { &self.value };
        let uses_registry = choice.is_open() || self.has_subject(part);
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
            contracts: RefCell::default(),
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
                Some(choice.with_message(choice.version(registry, &Wanted::Latest).during(doing)?)?)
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

    /// Returns whether any text can be encoded, also one that is no JSON.
    pub(super) fn takes_text(&self) -> bool {
        self.encoding.encode(self.part, "{").is_ok()
    }

    /// Returns whether another schema may round a number. Keys have no option for it, and old lines no fingerprint.
    fn may_change(&self, exported: &Exported<'_>) -> bool {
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
            None if !self.may_change(exported) && self.reads_bytes_as_text(registry, id, exported) => {
                return Err(Fault::Run(Failure::new(format!(
                    "the latest schema of {subject} has text where a value has bytes; register the value's schema there, \
                     or store their Base64 with --subject {subject}"
                ))));
            }
            None => {
                output::note(printable(&format!("{subject} lacks the records' schema, so its latest one is used.")));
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
            return own_schema(registry, id, exported);
        }
        let others = exported.fingerprint().map(|_| runtime.block_on(client.versions(host, &self.subject)));
        let others = others.transpose()?.unwrap_or_default().into_iter().rev().map(Wanted::Number);
        for wanted in std::iter::once(Wanted::Id(id)).chain(others) {
            match self.version(registry, &wanted) {
                Ok(schema) if exported.has_schema(&schema) => return Ok(Some(schema)),
                Ok(_) | Err(ClientError::Refused(_)) => {}
                Err(outage @ ClientError::Unavailable(_)) => return Err(outage),
            }
        }
        Ok(None)
    }

    /// JSON shows bytes as Base64, which a string takes too. Only a registry that has the value's own schema can show that.
    fn reads_bytes_as_text(&self, registry: &Registry, id: i32, exported: &Exported<'_>) -> bool {
        let own = own_schema(registry, id, exported).ok().flatten();
        own.zip(self.encoding.schema()).is_some_and(|(own, latest)| own.has_bytes_that_are_text_in(latest))
    }

    fn version(&self, registry: &Registry, wanted: &Wanted) -> Result<ChosenSchema, ClientError> {
        let Fetched { id, schema, contract, .. } =
            registry.runtime.block_on(registry.client.fetch_version(&registry.host, &self.subject, wanted))?;
        self.contracts.borrow_mut().insert(id, contract);
        Ok(ChosenSchema::new(Some(id), Arc::new(Codec::new(schema)?)))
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

/// Returns the schema with this id if it is the one that a record had.
fn own_schema(registry: &Registry, id: i32, exported: &Exported<'_>) -> Result<Option<ChosenSchema>, ClientError> {
    let schema = registry.runtime.block_on(registry.client.schema_to_read(&registry.host, SchemaId::Number(id)))?;
    Ok(Some(ChosenSchema::new(Some(id), Arc::new(Codec::new(schema)?))).filter(|schema| exported.has_schema(schema)))
}
