//! A schema from a request, compared with the versions that its subject has.

use super::RestError;
use super::call::{Call, typed};
use crate::record::{Config, Merge, Metadata, Reference, RuleSet, Version};
use crate::store::{LATEST, Selection};
use ottla_schema::{Format, InvalidSchema, Policy, Schema};
use serde::Deserialize;
use serde_json::Value;

/// The property that carries the version number. It makes equal schemas of two versions differ.
pub(super) const VERSION_PROPERTY: &str = "confluent:version";
/// Bytes of an earlier schema that an error repeats.
const EXCERPT_BYTES_MAX: usize = 10 << 10;

/// The body of a request with a schema.
#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Submission {
    /// 0 for any version, or [`LATEST`].
    pub(super) version: i32,
    pub(super) id: Option<i32>,
    schema_type: Option<String>,
    references: Vec<Reference>,
    pub(super) metadata: Option<Box<Metadata>>,
    pub(super) rule_set: Option<Box<RuleSet>>,
    schema: String,
    schema_tags_to_add: Vec<Value>,
    schema_tags_to_remove: Vec<Value>,
    propagate_schema_tags: bool,
}

/// A parsed submission.
pub(super) struct Candidate {
    /// Its content as it would be stored, without number and id.
    pub(super) version: Version,
    parsed: Schema,
    is_normalized: bool,
}

impl Submission {
    pub(super) fn of(call: &Call<'_>) -> Result<Submission, RestError> {
        let body: Submission = typed(call.body()?)?;
        if body.propagate_schema_tags || !body.schema_tags_to_add.is_empty() || !body.schema_tags_to_remove.is_empty() {
            return Err(RestError::Unsupported("Editing tags"));
        }
        Ok(Submission { id: body.id.filter(|id| *id >= 0), ..body })
    }

    /// Takes missing parts from the latest version, and applies the defaults and overrides of the config.
    pub(super) fn inherit(mut self, call: &Call<'_>, subject: &str) -> Submission {
        if let Some(latest) = call.store.versions.get(subject, LATEST, Selection::Live) {
            if self.schema.trim().is_empty() {
                (self.schema, self.references) = (latest.schema.clone(), latest.references.clone());
                self.schema_type = Some(latest.schema_type.name().to_owned());
            }
            self.metadata = self.metadata.or_else(|| latest.metadata.clone());
            self.rule_set = self.rule_set.or_else(|| latest.rule_set.clone());
        }
        let config = call.store.config(subject);
        let metadata = [config.default_metadata.as_ref(), self.metadata.as_deref(), config.override_metadata.as_ref()];
        let rules = [config.default_rule_set.as_ref(), self.rule_set.as_deref(), config.override_rule_set.as_ref()];
        Submission { metadata: Merge::layered(metadata), rule_set: Merge::layered(rules), ..self }
    }

    /// Parses the schema, fixes references to the latest version, and computes the stored text and the GUID.
    pub(super) fn parse(self, call: &Call<'_>, subject: &str) -> Result<Candidate, RestError> {
        let Submission { schema_type, references, metadata, rule_set, schema, .. } = self;
        let name = schema_type.as_deref().unwrap_or(Format::Avro.name());
        let schema_type =
            Format::named(name).ok_or_else(|| RestError::InvalidSchema(format!("Invalid schema type {name}")))?;
        if schema.trim().is_empty() {
            return Err(RestError::InvalidSchema("Empty schema".to_owned()));
        }
        check_size(call, subject, &schema)?;
        let mut version =
            Version { subject: subject.to_owned(), schema_type, metadata, rule_set, schema, ..Version::default() };
        // All are counted, so that the brokers are asked for all rights at once.
        if references.iter().filter(|reference| !call.may_read(&version.target(reference).0)).count() > 0 {
            return Err(RestError::Denied("the right Read on the topic of each referenced subject".to_owned()));
        }
        for reference in references {
            let target = call.store.versions.get(&version.target(&reference).0, reference.version, Selection::All);
            let number = target.map_or(reference.version, |target| target.number);
            version.references.push(Reference { version: number, ..reference });
        }
        let parsed = parse_stored(call, &version)?;
        let normalizes = call.flag("normalize") || call.store.config(subject).normalize == Some(true);
        let is_normalized = normalizes && !call.store.mode(subject).imports();
        if is_normalized {
            version.schema = parsed.normalized();
            version.references.sort();
            version.references.dedup();
        } else {
            version.schema = parsed.canonical();
        }
        Ok(Candidate { version: Version { guid: version.digest(), ..version }, parsed, is_normalized })
    }
}

impl Candidate {
    /// Makes the checks for new schemas, unless the config turns them off.
    pub(super) fn validate(&self, call: &Call<'_>) -> Result<(), RestError> {
        let config = call.store.config(&self.version.subject);
        if !config.validate_new_schemas.unwrap_or(call.site.options.validates) {
            return Ok(());
        }
        let imports = call.store.versions.imports(&self.version, Selection::Live);
        imports.and_then(|_| self.parsed.validate()).map_err(|error| invalid(&self.version, &error))
    }

    /// Checks that the text to store can be parsed. Printing can take a text that is near a limit of the parser beyond it.
    pub(super) fn check_readable(&self, call: &Call<'_>) -> Result<(), RestError> {
        parse_stored(call, &self.version).map(drop).map_err(|error| {
            RestError::InvalidSchema(format!("The schema cannot be read in the form in which it is stored. {error}"))
        })
    }

    /// Returns the newest of these versions with the same content, else the newest with the same meaning.
    pub(super) fn find<'v>(
        &self,
        call: &Call<'_>,
        versions: impl IntoIterator<Item = &'v Version>,
    ) -> Option<&'v Version> {
        let versions: Vec<&Version> = versions.into_iter().collect();
        let same = versions.iter().rfind(|stored| stored.has_content_of(&self.version));
        same.or_else(|| versions.iter().rfind(|stored| self.has_contract_of(stored) && self.means(call, stored)))
            .copied()
    }

    /// Compares rules and metadata. The version property counts only if the request has it.
    fn has_contract_of(&self, stored: &Version) -> bool {
        let rest = |version: &Version| {
            let mut metadata = version.metadata.clone().unwrap_or_default();
            metadata.properties.remove(VERSION_PROPERTY);
            metadata
        };
        let is_same = match (self.version.property(VERSION_PROPERTY), stored.property(VERSION_PROPERTY)) {
            (None, Some(_)) => rest(&self.version) == rest(stored),
            (Some(number), None) => number == stored.number.to_string() && rest(&self.version) == rest(stored),
            (None, None) | (Some(_), Some(_)) => self.version.metadata == stored.metadata,
        };
        is_same && self.version.rule_set == stored.rule_set
    }

    /// Compares parsed schemas, because other releases print other texts. Avro clients also send references inline.
    fn means(&self, call: &Call<'_>, stored: &Version) -> bool {
        let Ok(parsed) = parse_stored(call, stored) else { return false };
        if let (Schema::Protobuf(own), Schema::Protobuf(old)) = (&self.parsed, &parsed) {
            return self.version.references == stored.references && own.finds(old, self.is_normalized);
        }
        match (self.version.schema_type, self.version.references == stored.references) {
            (format, _) if format != stored.schema_type => false,
            (Format::Avro, true) => parsed.normalized() == self.parsed.normalized(),
            (Format::Avro, false) => {
                self.version.references.is_empty()
                    && written_out(&parsed).is_some_and(|whole| whole.normalized() == self.parsed.normalized())
            }
            (Format::Json | Format::Protobuf, same_references) => {
                same_references && parsed.canonical() == self.version.schema
            }
        }
    }

    /// Returns the reasons why the level forbids this schema after `earlier`, which is ordered oldest first.
    pub(super) fn conflicts<'v>(
        &self,
        call: &Call<'_>,
        earlier: impl DoubleEndedIterator<Item = &'v Version>,
    ) -> Result<Vec<String>, RestError> {
        let Config { compatibility_level, compatibility_policy, compatibility_group, .. } =
            call.store.config(&self.version.subject);
        let level = compatibility_level.unwrap_or(call.site.options.level);
        let policy = if compatibility_policy.as_deref() == Some("LENIENT") { Policy::Lenient } else { Policy::Strict };
        let in_group =
            |old: &&Version| compatibility_group.iter().all(|name| old.property(name) == self.version.property(name));
        let count =
            if level.is_transitive() { usize::MAX } else { usize::from(level.is_backward() || level.is_forward()) };
        for old in earlier.rev().filter(in_group).take(count) {
            let (parsed, mut reasons) = (parse_stored(call, old)?, Vec::new());
            if level.is_forward() {
                reasons
                    .extend(parsed.incompatibilities(&self.parsed, policy).iter().map(|why| why.message("old", "new")));
            }
            if level.is_backward() {
                reasons
                    .extend(self.parsed.incompatibilities(&parsed, policy).iter().map(|why| why.message("new", "old")));
            }
            if !reasons.is_empty() {
                reasons.extend([format!("{{oldSchemaVersion: {}}}", old.number), excerpt(&old.schema)]);
                reasons.push(format!("{{validateFields: 'false', compatibility: '{level}'}}"));
                return Ok(reasons);
            }
        }
        Ok(Vec::new())
    }
}

/// Refuses a text that no record can hold, before a parser takes memory for it. White space does not count, because the
/// stored form has little of it. A subject may have larger versions from a time with other settings, and those are found.
fn check_size(call: &Call<'_>, subject: &str, schema: &str) -> Result<(), RestError> {
    let bytes = schema.bytes().filter(|byte| !byte.is_ascii_whitespace()).count();
    let mut stored = call.store.versions.of(subject, Selection::All);
    let fits = bytes <= call.site.record_bytes_max || stored.any(|version| bytes <= version.schema.len());
    fits.then_some(()).ok_or(RestError::TooLarge)
}

fn excerpt(schema: &str) -> String {
    match schema.split_at(schema.floor_char_boundary(EXCERPT_BYTES_MAX)) {
        (whole, "") => format!("{{oldSchema: '{whole}'}}"),
        (start, _) => format!("{{oldSchema: <truncated> '{start}...'}}"),
    }
}

/// Parses a version, whose references may be soft-deleted.
pub(super) fn parse_stored(call: &Call<'_>, version: &Version) -> Result<Schema, RestError> {
    let imports = call.store.versions.imports(version, Selection::All);
    imports
        .and_then(|imports| Schema::parse(version.schema_type, &version.schema, &imports))
        .map_err(|error| invalid(version, &error))
}

fn invalid(version: &Version, error: &InvalidSchema) -> RestError {
    RestError::InvalidSchema(format!("Invalid schema of type {}, details: {error}", version.schema_type.name()))
}

/// Returns an Avro schema with its references written out.
fn written_out(schema: &Schema) -> Option<Schema> {
    Schema::parse(Format::Avro, &schema.formatted("resolved")?, &[]).ok()
}
