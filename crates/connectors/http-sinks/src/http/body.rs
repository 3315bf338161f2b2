//! The body of a request: the values of its records, between a prefix and a suffix.

use crate::json::{Decimals, Json};
use ottla_connector::data::BadRecord;
use ottla_connector::{Done, Fault, Record, Value};
use ottla_java::pattern::{Replacement, Search};

pub(super) struct Format {
    pub(super) values: Values,
    pub(super) decimals: Decimals,
    pub(super) frame: Frame,
}

/// How a value is written.
pub(super) enum Values {
    Json,
    /// Strings and bytes as they are, and all else as JSON.
    TextOrJson,
    /// Bytes as they are, and all else as Java's `toString`. Then the edits apply in their order.
    Text(Vec<Edit>),
}

#[derive(Default)]
pub(super) struct Frame {
    pub(super) prefix: String,
    pub(super) separator: String,
    pub(super) suffix: String,
}

/// Replaces all matches of a pattern.
pub(super) struct Edit {
    search: Search,
    /// It may have `$1`, `${topic}` and `${key}`.
    replacement: String,
}

impl Format {
    /// Returns whether a value is written in a form such as `{n=1}`, which few services can read.
    pub(super) fn is_java_text(&self, record: &Record) -> bool {
        matches!(&self.values, Values::Text(edits) if edits.is_empty())
            && matches!(record.value.value, Value::Struct(_) | Value::Map(_) | Value::Array(_))
    }

    pub(super) fn value(&self, json: &mut Json, record: &Record) -> Result<Vec<u8>, BadRecord> {
        match (&self.values, &record.value.value) {
            (Values::TextOrJson, Value::String(text)) => Ok(text.clone().into_bytes()),
            (Values::TextOrJson, Value::Bytes(bytes)) => Ok(bytes.clone()),
            (Values::Json | Values::TextOrJson, _) => json.encode(&record.value),
            (Values::Text(edits), Value::Bytes(bytes)) if edits.is_empty() => Ok(bytes.clone()),
            (Values::Text(edits), Value::Bytes(bytes)) => {
                edited(String::from_utf8_lossy(bytes).into_owned(), edits, record)
            }
            (Values::Text(edits), _) => edited(record.value.to_string(), edits, record),
        }
    }
}

fn edited(text: String, edits: &[Edit], record: &Record) -> Result<Vec<u8>, BadRecord> {
    edits.iter().try_fold(text, |text, edit| edit.apply(&text, record)).map(String::into_bytes)
}

impl Frame {
    pub(super) fn join(&self, values: &[Vec<u8>]) -> Vec<u8> {
        [self.prefix.as_bytes(), &values.join(self.separator.as_bytes()), self.suffix.as_bytes()].concat()
    }
}

impl Edit {
    pub(super) fn parse_all(patterns: &str, replacements: &str, separator: &str) -> Done<Vec<Edit>> {
        if patterns.is_empty() {
            return Ok(Vec::new());
        }
        if patterns.split(separator).count() != replacements.split(separator).count() {
            return Err(Fault::stuck("regex.replacements must have an item for each pattern; see regex.separator"));
        }
        patterns.split(separator).zip(replacements.split(separator)).map(Edit::parse).collect()
    }

    fn parse((pattern, replacement): (&str, &str)) -> Done<Edit> {
        let search =
            Search::new(pattern).map_err(|error| Fault::Stuck(format!("regex.patterns is invalid: {error}")))?;
        let edit = Edit { search, replacement: replacement.to_owned() };
        edit.replacement("", "").map_err(|error| Fault::Stuck(format!("regex.replacements is invalid: {error}")))?;
        Ok(edit)
    }

    /// Topic and key are quoted, so that a `$` in them names no group.
    fn replacement(&self, topic: &str, key: &str) -> Result<Replacement, BadRecord> {
        let quoted = |text: &str| text.replace('\\', "\\\\").replace('$', "\\$");
        let parts: Vec<String> =
            self.replacement.split("${key}").map(|part| part.replace("${topic}", &quoted(topic))).collect();
        Replacement::new(&self.search, &parts.join(&quoted(key))).map_err(|error| BadRecord(error.to_string()))
    }

    fn apply(&self, text: &str, record: &Record) -> Result<String, BadRecord> {
        Ok(self.search.replace_all(text, &self.replacement(&record.topic, &record.key.to_string())?)?)
    }
}
