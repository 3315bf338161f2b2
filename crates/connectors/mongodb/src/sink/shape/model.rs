//! The write model strategies.

use super::id::Id;
use super::parts::{Parts, Side};
use super::write::{Action, Draft, by_id};
use crate::class;
use crate::document::{self, Checked, ID, bad, fields, get, put, without};
use crate::sink::settings::SinkSettings;
use mongodb::bson::raw::cstr;
use mongodb::bson::{DateTime, RawBsonRef, RawDocument, RawDocumentBuf, rawdoc};
use ottla_connector::{Done, Fault};

const PACKAGE: &str = "sink.writemodel.strategy";
const MODELS: [(&str, Option<Model>); 10] = [
    ("DefaultWriteModelStrategy", None),
    ("InsertOneDefaultStrategy", Some(Model::Insert)),
    ("ReplaceOneDefaultStrategy", Some(Model::Replace)),
    ("ReplaceOneBusinessKeyStrategy", Some(Model::ReplaceByFields)),
    ("UpdateOneDefaultStrategy", Some(Model::Update)),
    ("UpdateOneTimestampsStrategy", Some(Model::UpdateWithTimes)),
    ("UpdateOneBusinessKeyTimestampStrategy", Some(Model::UpdateWithTimesByFields)),
    ("DeleteOneDefaultStrategy", Some(Model::DeleteByKey)),
    ("DeleteOneBusinessKeyStrategy", Some(Model::DeleteByFields)),
    ("DeleteOneTombstoneBusinessKeyStrategy", Some(Model::DeleteByKeyFields)),
];

/// "By fields" finds a document by the fields inside of the value's `_id`, the business key.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Model {
    Insert,
    Replace,
    ReplaceByFields,
    Update,
    UpdateWithTimes,
    UpdateWithTimesByFields,
    /// By the key's `_id` and its other fields, or else by the whole key as `_id`.
    DeleteByKey,
    /// By the result of the id strategy.
    DeleteById,
    DeleteByFields,
    DeleteByKeyFields,
}

impl Model {
    pub(super) fn of_values(settings: &SinkSettings, id: &Id) -> Done<Model> {
        Model::named("writemodel.strategy", &settings.model, settings, id)
    }

    pub(super) fn of_tombstones(settings: &SinkSettings, id: &Id) -> Done<Option<Model>> {
        if !settings.deletes {
            return Ok(None);
        }
        match (Model::named("delete.writemodel.strategy", &settings.delete_model, settings, id)?, id) {
            (
                Model::DeleteByKey,
                Id::Key | Id::Provided(Side::Key) | Id::ProvidedUuid(Side::Key) | Id::Partial(Side::Key, _),
            ) => Ok(Some(Model::DeleteById)),
            (Model::DeleteByKey, _) => Err(Fault::stuck(
                "delete.on.null.values needs ids from the key. Set document.id.strategy to FullKeyStrategy, \
                 PartialKeyStrategy, ProvidedInKeyStrategy or UuidProvidedInKeyStrategy",
            )),
            (other, _) => Ok(Some(other)),
        }
    }

    fn named(setting: &str, name: &str, settings: &SinkSettings, id: &Id) -> Done<Model> {
        let default = if settings.time_field.is_empty() { Model::Replace } else { Model::Insert };
        let model = class::choose(setting, name, PACKAGE, &MODELS)?.unwrap_or(default);
        if model == Model::DeleteByKeyFields && !matches!(id, Id::Partial(Side::Key, _)) {
            return Err(Fault::Stuck(format!(
                "document.id.strategy must be PartialKeyStrategy, because {setting} needs it"
            )));
        }
        Ok(model)
    }

    pub(super) fn draft(self, parts: &mut Parts<'_>, id: &Id) -> Checked<Draft> {
        let is_by_key = matches!(self, Model::DeleteByKey | Model::DeleteById | Model::DeleteByKeyFields);
        let side = if is_by_key { Side::Key } else { Side::Value };
        if parts.get(side)?.is_none() {
            return Err(bad(format_args!("the record has no {}, which its write model needs", side.name())));
        }
        let value = if is_by_key { RawDocumentBuf::new() } else { parts.take(Side::Value)? };
        let own_id =
            || get(&value, ID).map(by_id).ok_or_else(|| bad("the value has no _id, which its write model needs"));
        Ok(match self {
            Model::Insert => Draft::plain(RawDocumentBuf::new(), Action::Insert(value)),
            // The result is the same, and the server need not search.
            Model::Replace if parts.has_new_id => Draft::plain(RawDocumentBuf::new(), Action::Insert(value)),
            Model::Replace => Draft::upsert(own_id()?, Action::Replace(value)),
            Model::ReplaceByFields => Draft::upsert(business_key(&value, id)?, Action::Replace(without(&value, ID))),
            Model::Update => Draft::upsert(own_id()?, Action::Update(rawdoc! { "$set": without(&value, ID) })),
            Model::UpdateWithTimes => Draft::upsert(own_id()?, with_times(value)),
            Model::UpdateWithTimesByFields => Draft::upsert(business_key(&value, id)?, with_times(without(&value, ID))),
            Model::DeleteByFields => Draft::plain(business_key(&value, id)?, Action::Delete),
            Model::DeleteByKey => {
                let key = parts.take(Side::Key)?;
                Draft::plain(
                    if get(&key, ID).is_some() { key } else { by_id(RawBsonRef::Document(&key)) },
                    Action::Delete,
                )
            }
            Model::DeleteById => Draft::plain(by_id(id.of(parts)?.as_raw_bson_ref()), Action::Delete),
            Model::DeleteByKeyFields => {
                Draft::plain(business_key(&by_id(id.of(parts)?.as_raw_bson_ref()), id)?, Action::Delete)
            }
        })
    }
}

fn with_times(mut document: RawDocumentBuf) -> Action {
    let now = DateTime::now();
    put(&mut document, cstr!("_modifiedTS"), RawBsonRef::DateTime(now));
    Action::Update(rawdoc! { "$set": document, "$setOnInsert": { "_insertedTS": now } })
}

fn business_key(value: &RawDocument, id: &Id) -> Checked<RawDocumentBuf> {
    let Some(RawBsonRef::Document(key)) = get(value, ID) else {
        return Err(bad(
            "the value's _id is no document with a business key. If the value has an _id of its own, set \
            document.id.strategy.overwrite.existing=true",
        ));
    };
    if !matches!(id, Id::Partial(..)) {
        return Ok(key.to_owned());
    }
    let mut flat = RawDocumentBuf::new();
    flatten("", key, &mut flat).map(|()| flat)
}

/// A part of a nested document can be compared only by its dotted path.
fn flatten(prefix: &str, document: &RawDocument, flat: &mut RawDocumentBuf) -> Checked<()> {
    for (name, value) in fields(document) {
        match value {
            RawBsonRef::Document(inner) => flatten(&format!("{prefix}{name}."), inner, flat)?,
            _ => flat.append(document::name(&format!("{prefix}{name}"))?, value),
        }
    }
    Ok(())
}
