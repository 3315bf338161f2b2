//! The post processors, which change key and value before the write is made.

use super::date::DatePattern;
use super::id::Id;
use super::parts::{Parts, Side};
use super::projection::{Projection, within};
use super::rename::Rename;
use super::write::{Action, Draft};
use crate::class;
use crate::document::{self, Checked, ID, fields, get, put};
use crate::sink::settings::SinkSettings;
use mongodb::bson::raw::cstr;
use mongodb::bson::{DateTime, RawBsonRef, RawDocument, RawDocumentBuf};
use ottla_connector::Done;

type Make = fn(&SinkSettings) -> Done<Processor>;

const ADD_ID: Make = |settings| Ok(Processor::AddId { overwrites: settings.overwrites_id });
const ALLOW_KEY: Make = |settings| Ok(Processor::Project(Side::Key, Projection::allow(&settings.key_list)));
const BLOCK_KEY: Make = |settings| Ok(Processor::Project(Side::Key, Projection::block(&settings.key_list)));
const ALLOW_VALUE: Make = |settings| Ok(Processor::Project(Side::Value, Projection::allow(&settings.value_list)));
const BLOCK_VALUE: Make = |settings| Ok(Processor::Project(Side::Value, Projection::block(&settings.value_list)));
const PROCESSORS: [(&str, Make); 13] = [
    ("DocumentIdAdder", ADD_ID),
    ("AllowListKeyProjector", ALLOW_KEY),
    ("AllowListValueProjector", ALLOW_VALUE),
    ("BlockListKeyProjector", BLOCK_KEY),
    ("BlockListValueProjector", BLOCK_VALUE),
    ("KafkaMetaAdder", |_| Ok(Processor::AddPlace)),
    ("NullFieldValueRemover", |_| Ok(Processor::RemoveNulls)),
    ("field.renaming.RenameByMapping", |settings| Rename::names(&settings.renames).map(Processor::Rename)),
    ("field.renaming.RenameByRegExp", |settings| Rename::patterns(&settings.rename_patterns).map(Processor::Rename)),
    ("WhitelistKeyProjector", ALLOW_KEY),
    ("WhitelistValueProjector", ALLOW_VALUE),
    ("BlacklistKeyProjector", BLOCK_KEY),
    ("BlacklistValueProjector", BLOCK_VALUE),
];

pub(super) enum Processor {
    AddId { overwrites: bool },
    AddPlace,
    Project(Side, Projection),
    Rename(Rename),
    RemoveNulls,
    ConvertTime { field: String, pattern: DatePattern },
}

impl Processor {
    pub(super) fn chain(settings: &SinkSettings) -> Done<Vec<Processor>> {
        let make =
            |name: &String| class::choose("post.processor.chain", name, "sink.processor", &PROCESSORS)?(settings);
        let mut chain = settings.processors.iter().map(make).collect::<Done<Vec<_>>>()?;
        if !chain.iter().any(|processor| matches!(processor, Processor::AddId { .. })) {
            chain.insert(0, ADD_ID(settings)?);
        }
        if settings.converts_time && !settings.time_field.is_empty() {
            let pattern = DatePattern::new(&settings.date_format, &settings.language)?;
            chain.push(Processor::ConvertTime { field: settings.time_field.clone(), pattern });
        }
        Ok(chain)
    }

    pub(super) fn run(&self, parts: &mut Parts<'_>, id: &Id) -> Checked<()> {
        match self {
            Processor::AddId { overwrites } => add_id(parts, id, *overwrites),
            Processor::AddPlace => add_place(parts),
            Processor::Project(side, projection) => edit(parts, *side, |document| Ok(projection.apply(document))),
            Processor::Rename(rename) => {
                // A key that is no document has no fields to rename.
                if parts.get(Side::Key).is_ok() {
                    edit(parts, Side::Key, |key| rename.apply("key", key))?;
                }
                edit(parts, Side::Value, |value| rename.apply("value", value))
            }
            Processor::RemoveNulls => edit(parts, Side::Value, |value| Ok(without_nulls(value))),
            Processor::ConvertTime { field, pattern } => {
                parts.get(Side::Value)?.map_or(Ok(()), |value| convert_time(value, field, pattern))
            }
        }
    }
}

fn add_id(parts: &mut Parts<'_>, id: &Id, overwrites: bool) -> Checked<()> {
    if parts.get(Side::Value)?.is_none_or(|value| !overwrites && get(value, ID).is_some()) {
        return Ok(());
    }
    let made = id.of(parts)?;
    put(parts.get(Side::Value)?.expect("the record has a value"), cstr!("_id"), made.as_raw_bson_ref());
    parts.has_new_id = matches!(id, Id::NewOid | Id::NewUuid { .. });
    parts.has_key_as_id = matches!(id, Id::Key);
    Ok(())
}

fn add_place(parts: &mut Parts<'_>) -> Checked<()> {
    let record = parts.record;
    let place = format!("{}-{}-{}", record.topic, record.partition.unwrap_or_default(), parts.offset);
    if let Some(value) = parts.get(Side::Value)? {
        put(value, cstr!("topic-partition-offset"), RawBsonRef::String(&place));
        record.timestamp.into_iter().for_each(|ms| put(value, cstr!("CREATE_TIME"), RawBsonRef::Int64(ms)));
    }
    Ok(())
}

fn edit(
    parts: &mut Parts<'_>,
    side: Side,
    change: impl FnOnce(&RawDocument) -> Checked<RawDocumentBuf>,
) -> Checked<()> {
    let follows_key = side == Side::Key && parts.has_key_as_id;
    let Some(document) = parts.get(side)? else { return Ok(()) };
    let changed = change(document)?;
    let keeps_id = side == Side::Key || get(&changed, ID) == get(document, ID);
    let new_id = follows_key.then(|| changed.clone());
    *document = changed;
    parts.has_new_id &= keeps_id;
    parts.has_key_as_id &= keeps_id;
    if let Some((id, value)) = new_id.zip(parts.get(Side::Value)?) {
        put(value, cstr!("_id"), RawBsonRef::Document(&id));
    }
    Ok(())
}

fn without_nulls(document: &RawDocument) -> RawDocumentBuf {
    fields(document)
        .filter(|(_, value)| *value != RawBsonRef::Null)
        .map(|(name, value)| (name, within(value, without_nulls)))
        .collect()
}

pub(super) fn draft_without_nulls(draft: Draft) -> Draft {
    let action = match draft.action {
        Action::Insert(document) => Action::Insert(without_nulls(&document)),
        Action::Replace(document) => Action::Replace(without_nulls(&document)),
        Action::Update(operators) => Action::Update(without_nulls(&operators)),
        Action::Delete => Action::Delete,
    };
    Draft { action, ..draft }
}

/// A value that cannot be converted stays, and the server refuses it.
fn convert_time(value: &mut RawDocumentBuf, field: &str, pattern: &DatePattern) -> Checked<()> {
    let ms = match get(value, field) {
        Some(RawBsonRef::Int32(ms)) => Some(ms.into()),
        Some(RawBsonRef::Int64(ms)) => Some(ms),
        Some(RawBsonRef::Double(ms)) => Some(ms as i64),
        Some(RawBsonRef::String(text)) => pattern.parse(text),
        _ => None,
    };
    if let Some(ms) = ms {
        put(value, document::name(field)?, RawBsonRef::DateTime(DateTime::from_millis(ms)));
    }
    Ok(())
}
