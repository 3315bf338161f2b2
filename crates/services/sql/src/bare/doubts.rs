//! Notices the records of an undeclared topic that its inferred columns show incompletely or ambiguously.

use super::output::ResultSink;
use crate::formats::{RecordFormat, has_unknown_field};
use crate::plan::{PlannedSource, SourceField};
use crate::types::SqlType;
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
    /// Returns false if [`RecordDoubts::check`] finds nothing in any record of a source.
    pub(crate) fn can_arise(source: &PlannedSource) -> bool {
        source.fields.iter().any(|field| match field {
            SourceField::Value(at) => source.relation.value.columns[*at].1.is_nested(),
            other => matches!(other, SourceField::Key(_) | SourceField::KeyText),
        })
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
        let has_fields = |(_, of): &&(String, SqlType)| of.contains(|part| matches!(part, SqlType::Struct(_)));
        let mut nested = source.fields.iter().filter_map(column).filter(has_fields).peekable();
        let Some(present) = nested.peek().and_then(|_| members(str::from_utf8(value).ok()?.trim_ascii())) else {
            return;
        };
        for (name, of) in nested {
            if present.iter().any(|(own, json)| **own == **name && has_unknown_field(json, of)) {
                self.add(format!(
                    "The column {name} lacks fields that some records have, but no sample. ROWVAL->'{name}' has all of them."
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
