//! Hides the fields that the console masks. They are not even decoded, because whether a value fits a declared type, or where a
//! delimiter splits it, would tell about it.

use crate::catalog::Relation;
use crate::formats::{CodecError, PartReader, RecordFormat, SchemaHeaders, SchemaStore};
use crate::types::SqlType;
use ottla_client::data::Part;
use ottla_connector::{Schema, Value};
use ottla_search::display::{MASKED, Mask};
use std::sync::Arc;

/// The name under which a hidden field is looked for. No record has it, so the reader returns null.
const NO_FIELD: &str = "\0hidden\0";

/// Reads some columns of a key or a value, with a placeholder for each masked field.
pub(super) struct MaskedReader {
    /// None if the whole part is hidden.
    reader: Option<PartReader>,
    /// The wanted columns, in which hidden fields have [`NO_FIELD`] as their name. None if nothing is hidden.
    concealed: Option<Vec<(String, SqlType)>>,
}

impl MaskedReader {
    /// `is_cut` says that the last bytes of the part are read as something else, which could be a piece of any field.
    pub(super) fn new(
        relation: &Relation,
        wanted: Vec<usize>,
        schemas: &Arc<dyn SchemaStore>,
        (mask, part): (&Mask, Part),
        is_cut: bool,
    ) -> MaskedReader {
        let mut layout = relation.part(part).clone();
        // A column of a format without names could be any field.
        let mut is_hidden = mask.touches(part) && (is_cut || !layout.encoding.format.has_names());
        // A mask may name a field of an envelope with or without the step `payload`.
        let is_enveloped = layout.encoding.format == RecordFormat::ConnectJson;
        let inner = mask.paths(part).filter_map(<[String]>::split_first);
        let inner = inner.filter(|(first, _)| is_enveloped && (*first == "*" || first.eq_ignore_ascii_case("payload")));
        for path in mask.paths(part).chain(inner.map(|(_, rest)| rest)) {
            match &mut layout.columns[..] {
                columns if layout.encoding.is_wrapped && !path.is_empty() => conceal(columns, path),
                [(_, SqlType::Struct(fields))] if !path.is_empty() => conceal(fields, path),
                _ => is_hidden = true,
            }
        }
        if is_hidden {
            layout.columns.iter_mut().for_each(|(name, _)| NO_FIELD.clone_into(name));
        }
        let concealed = mask.touches(part).then(|| wanted.iter().map(|at| layout.columns[*at].clone()).collect());
        let hidden = mask.paths(part).flatten().cloned().collect();
        MaskedReader {
            reader: (!is_hidden).then(|| PartReader::new((&relation.topic, part), &layout, wanted, schemas, hidden)),
            concealed,
        }
    }

    pub(super) fn is_hidden(&self) -> bool {
        self.reader.is_none()
    }

    pub(super) fn was_usual(&self) -> bool {
        self.reader.as_ref().is_some_and(PartReader::was_usual)
    }

    pub(super) fn written_schema(&self) -> Option<&Arc<Schema>> {
        self.reader.as_ref()?.written.as_ref()
    }

    /// Like [`PartReader::read`].
    #[inline(always)]
    pub(super) fn read(&mut self, bytes: &[u8], headers: SchemaHeaders<'_>) -> Result<Option<Vec<Value>>, CodecError> {
        let mut values = match &mut self.reader {
            Some(reader) => reader.read(bytes, headers)?,
            None => Some(Vec::new()),
        };
        if let (Some(values), Some(columns)) = (&mut values, &self.concealed) {
            values.resize(columns.len(), Value::Null);
            put_placeholders(columns, values);
        }
        Ok(values)
    }
}

/// Renames the fields at a path. Only a struct is entered. Any other field on the path is hidden as a whole, because a text or a map
/// may hold the masked one. A flattened record has the name `card.number` for two steps.
fn conceal(fields: &mut [(String, SqlType)], path: &[String]) {
    let is_step = |(own, step): (&str, &String)| step == "*" || step.to_uppercase() == own.to_uppercase();
    for (name, of) in fields {
        let is_flat = name.contains('.');
        let is_on_path = name.split('.').zip(path).all(is_step) || is_flat && path[0] == "*";
        match of {
            _ if !is_on_path => {}
            SqlType::Struct(inner) if !is_flat && path.len() > 1 => conceal(inner, &path[1..]),
            _ => NO_FIELD.clone_into(name),
        }
    }
}

fn put_placeholders(fields: &[(String, SqlType)], values: &mut [Value]) {
    for ((name, of), value) in fields.iter().zip(values) {
        match (of, value) {
            (_, value) if name == NO_FIELD && of.is_text() => *value = Value::String(MASKED.to_owned()),
            (_, value) if name == NO_FIELD => *value = Value::Null,
            (SqlType::Struct(fields), Value::Struct(values)) => put_placeholders(fields, values),
            _ => {}
        }
    }
}
