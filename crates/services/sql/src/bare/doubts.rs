//! Notices the records of an undeclared topic that its inferred columns show incompletely or ambiguously.

use super::output::ResultSink;
use crate::formats::{RecordFormat, has_unknown_field, is_read_as_text};
use crate::plan::{PlannedSource, SourceField};
use crate::types::SqlType;
use ottla_connector::Value;
use ottla_connector::data::json::split::members;

#[derive(Default)]
pub(crate) struct RecordDoubts {
    /// Each is there once.
    warnings: Vec<String>,
    /// The number of those that were shown.
    reported: usize,
    has_binary_key: bool,
    /// Whether a key was a text with `\x`, as binary keys are shown.
    has_lookalike_key: bool,
}

impl RecordDoubts {
    /// Returns false if [`RecordDoubts::check`] finds nothing in the records of a source, apart from those with a text that
    /// [`RecordDoubts::may_be_json`].
    pub(crate) fn can_arise(source: &PlannedSource) -> bool {
        source.fields.iter().any(|field| match field {
            SourceField::Value(at) => source.relation.value.columns[*at].1.is_nested(),
            other => matches!(other, SourceField::Key(_) | SourceField::KeyText),
        })
    }

    /// Returns whether a text may have been another JSON value than a string.
    pub(crate) fn may_be_json(value: &Value) -> bool {
        match value.as_str().map(str::as_bytes) {
            Some([b'{' | b'[', ..] | b"true" | b"false") => true,
            Some([b'-' | b'0'..=b'9', ..]) => value.as_str().is_some_and(|text| text.parse::<f64>().is_ok()),
            Some(_) | None => false,
        }
    }

    pub(crate) fn check(&mut self, source: &PlannedSource, key: Option<&[u8]>, value: Option<&[u8]>) {
        if let Some(key) = key {
            self.check_key(source, key);
        }
        if let Some(value) = value.filter(|_| source.relation.is_inferred()) {
            self.check_fields(source, value);
        }
    }

    /// Shows the warnings that are new.
    pub(crate) fn report(&mut self, out: &mut dyn ResultSink) {
        self.warnings[self.reported..].iter().for_each(|warning| out.warn(warning));
        self.reported = self.warnings.len();
    }

    fn check_key(&mut self, source: &PlannedSource, key: &[u8]) {
        let relation = &source.relation;
        if source.fields.contains(&SourceField::KeyText) && !(self.has_binary_key && self.has_lookalike_key) {
            match str::from_utf8(key) {
                Ok(text) => self.has_lookalike_key |= text.contains(r"\x"),
                Err(_) => self.has_binary_key = true,
            }
            if self.has_binary_key && self.has_lookalike_key {
                self.add(r"Some keys are binary and others are texts with \x, so different keys may have the same ROWKEY. To tell them apart, declare the key as BYTES.".to_owned());
            }
        }
        let is_guessed_number = relation.is_undeclared()
            && relation.key.encoding.format == RecordFormat::Kafka
            && relation.key.columns.iter().any(|(_, of)| of.is_number());
        if is_guessed_number && source.fields.contains(&SourceField::Key(0)) && !matches!(key.first(), Some(0 | 0xff)) {
            self.add(format!(
                "The sampled keys of {} are numbers, but another key may be a text that is shown as a number. To be sure, declare the key.",
                relation.topic
            ));
        }
    }

    fn check_fields(&mut self, source: &PlannedSource, value: &[u8]) {
        let column = |field: &SourceField| match field {
            SourceField::Value(at) => source.relation.value.columns.get(*at),
            _ => None,
        };
        let can_differ =
            |(_, of): &&(String, SqlType)| of.contains(|part| matches!(part, SqlType::Struct(_)) || part.is_text());
        let mut columns = source.fields.iter().filter_map(column).filter(can_differ).peekable();
        let Some(present) = columns.peek().and_then(|_| members(str::from_utf8(value).ok()?.trim_ascii())) else {
            return;
        };
        for (name, of) in columns {
            let Some((_, json)) = present.iter().rfind(|(own, _)| **own == **name) else { continue };
            if has_unknown_field(json, of) {
                self.add(format!(
                    "The column {name} lacks fields that some records have, but no sample. ROWVAL->'{name}' has all of them."
                ));
            }
            if is_read_as_text(json, of) {
                self.add(format!(
                    "Unlike the samples, some records have other JSON than a string in the column {name}, which counts as a text. ROWVAL->'{name}' keeps its type."
                ));
            }
        }
    }

    fn add(&mut self, warning: String) {
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }
}
