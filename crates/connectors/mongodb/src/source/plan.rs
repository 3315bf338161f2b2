//! The commands that watch and copy collections.

use super::query::Request;
use super::settings::SourceSettings;
use crate::document::{ID, fields, get};
use crate::json;
use crate::server::{check_collection, check_database};
use mongodb::bson::raw::cstr;
use mongodb::bson::{RawArrayBuf, RawBson, RawBsonRef, RawDocument, RawDocumentBuf, Timestamp, rawdoc};
use ottla_connector::{Done, Fault};
use ottla_java::pattern::Finder;
use std::time::Duration;

const START_TIME: &str = "startup.mode.timestamp.start.at.operation.time";
/// Without a limit, each response would take 16 MiB.
const BATCH_SIZE: u32 = 4000;
const AWAIT_MAX: Duration = Duration::from_secs(30);
const RENAMES_AWAIT: Duration = Duration::from_millis(200);
/// The server's spelling of the values for `fullDocument` and `fullDocumentBeforeChange`.
const IMAGES: [&str; 4] = ["updateLookup", "whenAvailable", "required", "off"];

pub(super) struct Plan {
    pub(super) database: String,
    pub(super) collection: String,
    pub(super) copies: bool,
    pub(super) copy_pattern: Option<Finder>,
    pub(super) await_time: Duration,
    start_time: Option<Timestamp>,
    /// The options of the stage `$changeStream`, without a place to start.
    stream: RawDocumentBuf,
    pipeline: Vec<RawDocumentBuf>,
    /// Removes what no record uses from the events of the stream, so that fewer exceed the size of a document.
    trim: Option<RawDocumentBuf>,
    /// The stage that splits large events. It must be the last, and only a change stream takes it.
    split: Option<RawDocumentBuf>,
    collation: Option<RawDocumentBuf>,
    copy_pipeline: Vec<RawDocumentBuf>,
    may_use_disk: bool,
    batch_size: u32,
}

/// A collection or a view to copy.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Original {
    /// `db.collection`.
    pub(super) name: String,
    /// Whether it is read in the order of `_id`, so that a copy can go on behind an id.
    pub(super) is_sorted: bool,
    /// The name under which it is read, if it was renamed during the copy.
    pub(super) renamed_to: Option<String>,
}

impl Plan {
    pub(super) fn new(settings: &SourceSettings) -> Done<Plan> {
        check_names(settings)?;
        let mode = settings.mode.to_lowercase();
        let start_time = (!settings.start_time.is_empty()).then(|| start_time(&settings.start_time)).transpose()?;
        let copy_pattern = (!settings.copy_pattern.is_empty()).then(|| Finder::new(&settings.copy_pattern)).transpose();
        let mut pipeline = json::list_setting("pipeline", &settings.pipeline)?;
        let split = pipeline.pop_if(|stage| get(stage, "$changeStreamSplitLargeEvent").is_some());
        let is_trimmed =
            settings.documents_only && pipeline.is_empty() && !settings.key_format.eq_ignore_ascii_case("schema");
        Ok(Plan {
            database: settings.database.clone(),
            collection: settings.collection.clone(),
            copies: mode == "copy_existing" || mode.is_empty() && settings.copies,
            copy_pattern: copy_pattern.map_err(|error| {
                Fault::Stuck(format!("startup.mode.copy.existing.namespace.regex is invalid: {error}"))
            })?,
            await_time: settings.await_time.min(AWAIT_MAX),
            start_time: start_time.filter(|_| mode == "timestamp"),
            stream: stream_options(settings),
            trim: is_trimmed.then(|| rawdoc! { "$project": { "updateDescription": 0 } }),
            pipeline,
            split,
            collation: json::document_setting("collation", &settings.collation)?,
            copy_pipeline: json::list_setting("startup.mode.copy.existing.pipeline", &settings.copy_pipeline)?,
            may_use_disk: settings.may_use_disk,
            batch_size: if settings.batch_size == 0 { BATCH_SIZE } else { settings.batch_size },
        })
    }

    /// The first response has no events, only the token at which the stream begins.
    pub(super) fn watch(&self, after: Option<&RawDocument>) -> Request {
        self.watch_with(after, &self.pipeline)
    }

    /// Like [`Plan::watch`], but the pipeline passes the event of the token, which the server demands and does not send.
    /// A filter on a looked-up document may reject that event by now. The server cannot apply these filters to its oplog.
    pub(super) fn watch_leniently(&self, after: &RawDocument) -> Request {
        let data = after.get_str("_data").unwrap_or_default();
        let lenient = |stage: &RawDocumentBuf| match (get(stage, "$match"), get(stage, "$redact")) {
            (Some(filter), _) => rawdoc! { "$match": { "$or": [{ "_id._data": data }, RawBson::from(filter)] } },
            (None, Some(rule)) => {
                rawdoc! { "$redact": { "$cond": [{ "$eq": ["$$ROOT._id._data", data] }, "$$KEEP", RawBson::from(rule)] } }
            }
            (None, None) => stage.clone(),
        };
        self.watch_with(Some(after), &Vec::from_iter(self.pipeline.iter().map(lenient)))
    }

    fn watch_with(&self, after: Option<&RawDocument>, pipeline: &[RawDocumentBuf]) -> Request {
        let mut options = self.stream.clone();
        match (after, self.start_time) {
            // Unlike `resumeAfter`, it also goes on behind the drop or the renaming of the collection.
            (Some(token), _) => options.append(cstr!("startAfter"), token),
            (None, Some(time)) => options.append(cstr!("startAtOperationTime"), RawBsonRef::Timestamp(time)),
            (None, None) => {}
        }
        self.stream_request(options, pipeline.iter().chain(&self.trim).chain(&self.split))
    }

    /// Like [`Plan::watch`], for the renamings of collections only.
    pub(super) fn watch_renames(&self, after: &RawDocument) -> Request {
        let mut options = rawdoc! { "startAfter": after.to_owned() };
        if self.database.is_empty() {
            options.append(cstr!("allChangesForCluster"), true);
        }
        let filter = rawdoc! { "$match": { "operationType": "rename" } };
        Request { await_time: Some(RENAMES_AWAIT), ..self.stream_request(options, [&filter].into_iter()) }
    }

    fn stream_request<'a>(
        &self,
        options: RawDocumentBuf,
        pipeline: impl Iterator<Item = &'a RawDocumentBuf>,
    ) -> Request {
        let mut stages = RawArrayBuf::new();
        stages.push(rawdoc! { "$changeStream": options });
        pipeline.for_each(|stage| stages.push(&**stage));
        let target = if self.collection.is_empty() { RawBson::Int32(1) } else { self.collection.as_str().into() };
        let mut command = rawdoc! { "aggregate": target, "pipeline": stages, "cursor": { "batchSize": 0 } };
        if let Some(collation) = &self.collation {
            command.append(cstr!("collation"), collation);
        }
        let database = if self.database.is_empty() { "admin" } else { &self.database };
        Request {
            database: database.to_owned(),
            command,
            batch_size: self.batch_size,
            await_time: Some(self.await_time),
        }
    }

    /// Reads the documents behind an id as insert events. They include all changes up to `token`, also at a secondary.
    pub(super) fn copy(&self, original: &Original, after: Option<&RawBson>, token: &RawDocument) -> Request {
        let (database, collection) = original.name.split_once('.').expect("the name has both parts");
        // Unlike the operator of queries, this one compares ids of different types.
        let behind = after.map(|id| rawdoc! { "$match": { "$expr": { "$gt": ["$_id", { "$literal": id.clone() }] } } });
        let mut stages: Vec<_> =
            behind.into_iter().chain([rawdoc! { "$sort": { "_id": 1 } }]).filter(|_| original.is_sorted).collect();
        stages.extend_from_slice(&self.copy_pipeline);
        stages.push(rawdoc! { "$replaceRoot": { "newRoot": {
            "_id": { "_id": "$_id", "copyingData": true },
            "operationType": "insert",
            "documentKey": { "_id": "$_id" },
            "fullDocument": "$$ROOT",
            "ns": { "db": { "$literal": database }, "coll": { "$literal": collection } },
        } } });
        if !self.pipeline.is_empty() {
            stages.extend_from_slice(&self.pipeline);
            // The original has `ns` behind the fields that a pipeline adds.
            stages.extend([rawdoc! { "$addFields": { "__": "$ns" } }, rawdoc! { "$project": { "ns": 0 } }]);
            stages.push(rawdoc! { "$replaceRoot": { "newRoot": { "$mergeObjects": ["$$ROOT", { "ns": "$__" }] } } });
            stages.push(rawdoc! { "$project": { "__": 0 } });
        }
        let stages: RawArrayBuf = stages.iter().map(|stage| &**stage).collect();
        let present = original.renamed_to.as_ref().and_then(|name| name.split_once('.'));
        let (database, collection) = present.unwrap_or((database, collection));
        let mut command =
            rawdoc! { "aggregate": collection, "pipeline": stages, "allowDiskUse": self.may_use_disk, "cursor": {} };
        if let Some(Timestamp { time, increment }) = time_of(token) {
            // The stream begins at the time of a first token, which the server may not have reached.
            let time = Timestamp { time, increment: increment.saturating_sub(1) };
            command.append(cstr!("readConcern"), rawdoc! { "level": "majority", "afterClusterTime": time });
        }
        Request { database: database.to_owned(), command, batch_size: self.batch_size, await_time: None }
    }

    /// Returns whether each document of a copy becomes at most one event, with its own id and in its order.
    pub(super) fn keeps_ids(&self) -> bool {
        let is_id = |name: &str| name.split('.').next() == Some(ID);
        let mut stages = self.copy_pipeline.iter().chain(&self.pipeline).flat_map(|stage| fields(stage));
        stages.all(|(name, body)| match (name.as_str(), body) {
            ("$match", _) => true,
            ("$addFields" | "$set", RawBsonRef::Document(body)) => fields(body).all(|(name, _)| !is_id(name.as_str())),
            ("$project", RawBsonRef::Document(body)) => fields(body).all(|(name, value)| {
                !is_id(name.as_str()) || name == ID && matches!(value, RawBsonRef::Int32(1) | RawBsonRef::Boolean(true))
            }),
            ("$unset", RawBsonRef::String(name)) => !is_id(name),
            _ => false,
        })
    }
}

fn check_names(settings: &SourceSettings) -> Done {
    if !settings.database.is_empty() {
        check_database(&settings.database).map_err(|why| Fault::Stuck(format!("database is invalid: {why}")))?;
    }
    if settings.collection.is_empty() {
        return Ok(());
    }
    if settings.database.is_empty() {
        return Err(Fault::stuck("database must be set, because collection is"));
    }
    check_collection(&settings.collection).map_err(|why| Fault::Stuck(format!("collection is invalid: {why}")))
}

fn stream_options(settings: &SourceSettings) -> RawDocumentBuf {
    let mut options = RawDocumentBuf::new();
    let after = if settings.documents_only { IMAGES[0] } else { &settings.after };
    for (name, given) in [(cstr!("fullDocument"), after), (cstr!("fullDocumentBeforeChange"), &settings.before)] {
        if let Some(image) = IMAGES.into_iter().find(|image| image.eq_ignore_ascii_case(given)) {
            options.append(name, image);
        }
    }
    if settings.is_expanded {
        options.append(cstr!("showExpandedEvents"), true);
    }
    if settings.database.is_empty() {
        options.append(cstr!("allChangesForCluster"), true);
    }
    options
}

fn start_time(text: &str) -> Done<Timestamp> {
    let seconds = text.parse().ok().or_else(|| text.parse::<jiff::Timestamp>().ok()?.as_second().try_into().ok());
    let time = seconds.map(|time| Timestamp { time, increment: 0 }).or_else(|| json::value(text).ok()?.as_timestamp());
    time.ok_or_else(|| {
        Fault::Stuck(format!(
            r#"{START_TIME} must be seconds since 1970, an instant such as 2025-01-31T12:00:00Z, or {{"$timestamp": {{"t": 30, "i": 0}}}}"#
        ))
    })
}

/// Returns the cluster time of a token. Servers of other vendors have other tokens.
pub(super) fn time_of(token: &RawDocument) -> Option<Timestamp> {
    let digits = token.get_str("_data").ok()?.strip_prefix("82")?;
    let part = |at| u32::from_str_radix(digits.get(at..at + 8)?, 16).ok();
    Some(Timestamp { time: part(0)?, increment: part(8)? })
}
