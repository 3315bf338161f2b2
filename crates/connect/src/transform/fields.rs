//! A struct or a schemaless map taken apart, so that a transform has one rule for both.

use crate::data::{BadRecord, Data, Field, Schema, Type, Value};
use crate::{Kind, Setting, Valid};
use ottla_connector::class::Invalid;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) const USE_DEFAULTS: Setting = Setting::new("replace.null.with.default", Kind::Boolean, "true")
    .doc("Whether a null field becomes the default of its schema.");
pub(super) const SYNTAX: Setting = Setting::new("field.syntax.version", Kind::String, "V1")
    .valid(Valid::OneOfAnyCase(&["V1", "V2"]))
    .high()
    .doc("With V2, dots lead into nested fields, and backticks enclose a name that has dots.");

/// Whether null fields become their defaults: the type of [`USE_DEFAULTS`].
#[derive(Clone, Copy)]
pub(super) enum Nulls {
    Replace,
    Keep,
}

impl ottla_host::setting::Field for Nulls {
    fn of(value: ottla_host::setting::Value) -> Option<Nulls> {
        Some(if bool::of(value)? { Nulls::Replace } else { Nulls::Keep })
    }
}

impl Nulls {
    pub(super) fn apply(self, data: Data) -> Data {
        match self {
            Nulls::Replace => data.or_default(),
            Nulls::Keep => data,
        }
    }
}

pub(super) struct Fields {
    /// The schema whose name, version, doc and parameters the result gets; None for a map.
    pub(super) origin: Option<Arc<Schema>>,
    /// The names are distinct.
    pub(super) entries: Vec<(Arc<str>, Data)>,
}

/// Fails unless the data is a struct or a schemaless map.
pub(super) fn require(data: &Data, purpose: &str) -> Result<(), BadRecord> {
    let supported = match (&data.schema, &data.value) {
        (Some(schema), value @ Value::Struct(_)) if schema.fits(value) => return Ok(()),
        (None, Value::Map(_)) => return Ok(()),
        (Some(_), _) => "Struct objects supported",
        (None, _) => "Map objects supported in absence of schema",
    };
    Err(BadRecord(format!("Only {supported} for [{purpose}], found: {}", data.value.type_name())))
}

/// Fails if a list setting has no items.
pub(super) fn require_items(setting: &str, items: &[String]) -> Result<(), Invalid> {
    if items.is_empty() { Err(Invalid::value(setting, "[]", "Empty list")) } else { Ok(()) }
}

impl Fields {
    /// Returns a new struct if `model` has a schema, and otherwise a new map.
    pub(super) fn like(model: &Data) -> Fields {
        Fields {
            origin: model.schema.as_ref().map(|_| Schema::of(Type::Struct(Vec::new())).into()),
            entries: Vec::new(),
        }
    }

    pub(super) fn open(data: Data, nulls: Nulls, purpose: &str) -> Result<Fields, BadRecord> {
        require(&data, purpose)?;
        Ok(Fields::of(data, nulls))
    }

    /// Like [`Fields::open`], without the check. The fields of a null struct are null.
    pub(super) fn of(data: Data, nulls: Nulls) -> Fields {
        let fields = data.schema.iter().flat_map(|schema| schema.fields());
        let entry = |field: &Field, value| (field.name.clone(), nulls.apply(Data::new(field.schema.clone(), value)));
        let entries = match data.value {
            Value::Map(entries) => {
                entries.into_iter().map(|(key, value)| (Data::from(key).to_string().into(), value.into())).collect()
            }
            Value::Struct(values) => fields.zip(values).map(|(field, value)| entry(field, value)).collect(),
            _ => fields.map(|field| entry(field, Value::Null)).collect(),
        };
        Fields { origin: data.schema, entries }
    }

    pub(super) fn get(&mut self, name: &str) -> Option<&mut Data> {
        self.entries.iter_mut().find(|(known, _)| &**known == name).map(|(_, data)| data)
    }

    /// Appends a field. A map replaces one with the same name, and a struct refuses it.
    pub(super) fn put(&mut self, name: impl Into<Arc<str>>, data: Data) -> Result<(), BadRecord> {
        let name = name.into();
        self.place(self.entries.iter().position(|(known, _)| *known == name), name, data)
    }

    /// Like [`Fields::put`] for each entry, but not in quadratic time, because a record decides how many there are.
    pub(super) fn collect(
        origin: Option<Arc<Schema>>,
        entries: impl IntoIterator<Item = (Arc<str>, Data)>,
    ) -> Result<Fields, BadRecord> {
        let (mut fields, mut places) = (Fields { origin, entries: Vec::new() }, BTreeMap::new());
        for (name, data) in entries {
            let end = fields.entries.len();
            let at = *places.entry(name.clone()).or_insert(end);
            fields.place((at < end).then_some(at), name, data)?;
        }
        Ok(fields)
    }

    fn place(&mut self, taken: Option<usize>, name: Arc<str>, data: Data) -> Result<(), BadRecord> {
        match taken {
            Some(at) if self.origin.is_none() => self.entries[at].1 = data,
            Some(_) => return Err(BadRecord(format!("Cannot create field because of field name duplication {name}"))),
            None => self.entries.push((name, data)),
        }
        Ok(())
    }

    /// Changes a field. If it is missing, a struct stays as it is and a map gets null, as in Kafka.
    pub(super) fn change(
        &mut self,
        name: &str,
        change: impl FnOnce(Data) -> Result<Data, BadRecord>,
    ) -> Result<(), BadRecord> {
        if let Some(data) = self.get(name) {
            *data = change(std::mem::take(data)).map_err(|why| BadRecord(format!("field {name}: {why}")))?;
        } else if self.origin.is_none() {
            self.entries.push((name.into(), Data::default()));
        }
        Ok(())
    }

    /// Returns a map, or a struct with a required schema.
    pub(super) fn close(self) -> Data {
        let entries = self.entries.into_iter();
        let Some(origin) = self.origin else {
            return Value::Map(entries.map(|(name, data)| (Value::String(name.to_string()), data.value)).collect())
                .into();
        };
        let field =
            |name, schema: Option<_>| Field { name, schema: schema.expect("the fields of a struct have schemas") };
        let (fields, values) = entries.map(|(name, data)| (field(name, data.schema), data.value)).unzip();
        Data::new(origin.retyped(Type::Struct(fields)), Value::Struct(values))
    }

    /// Like [`Fields::close`], but an optional struct stays optional.
    pub(super) fn close_as_opened(self) -> Data {
        let is_optional = self.origin.as_ref().is_some_and(|origin| origin.is_optional);
        if is_optional { optional(self.close()) } else { self.close() }
    }
}

/// Makes the schema of the data optional, if it has one.
pub(super) fn optional(mut data: Data) -> Data {
    if let Some(schema) = data.schema.as_mut().filter(|schema| !schema.is_optional) {
        Arc::make_mut(schema).is_optional = true;
    }
    data
}

/// The names that lead to a nested field (KIP-821).
pub(super) struct Path {
    pub(super) text: String,
    steps: Vec<String>,
}

impl Path {
    pub(super) fn parse(setting: &str, text: &str, syntax: &str) -> Result<Path, Invalid> {
        let steps = if syntax.eq_ignore_ascii_case("V2") { steps(text) } else { Some(vec![text.to_owned()]) };
        let steps = steps.ok_or_else(|| Invalid::value(setting, text, "Incomplete backtick pair in path"))?;
        Ok(Path { text: text.to_owned(), steps })
    }

    /// Returns the field, which is null behind a null parent. Only a schema can show that a field is unknown.
    pub(super) fn get(&self, root: &Data, nulls: Nulls, purpose: &str) -> Result<Data, BadRecord> {
        let mut found = None;
        for (at, step) in self.steps.iter().enumerate() {
            let parent: &Data = found.as_ref().unwrap_or(root);
            if !parent.is_null() {
                require(parent, purpose)?;
            }
            found = Some(match parent.field(step) {
                Some(field) if parent.is_null() => field,
                Some(field) if at + 1 < self.steps.len() => field.or_default(),
                Some(field) => nulls.apply(field),
                None if root.schema.is_none() => Data::default(),
                None => return Err(BadRecord(format!("Unknown field: {}", self.text))),
            });
        }
        Ok(found.unwrap_or_default())
    }
}

fn steps(path: &str) -> Option<Vec<String>> {
    let (mut steps, mut pieces) = (Vec::new(), path.split('.'));
    while let Some(piece) = pieces.next() {
        let Some(mut quoted) = piece.strip_prefix('`').map(str::to_owned) else {
            steps.push(piece.to_owned());
            continue;
        };
        while !quoted.ends_with('`') || quoted.ends_with("\\`") {
            quoted = format!("{quoted}.{}", pieces.next()?);
        }
        steps.push(quoted[..quoted.len() - 1].replace("\\`.", "`."));
    }
    Some(steps)
}
