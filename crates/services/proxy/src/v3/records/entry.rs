//! One record of a request to produce, from its JSON to its result.

use crate::error::{GONE, RestError, UNKNOWN};
use crate::format::{Format, from_base64};
use crate::request::{Call, Fields, IsoInstant, Parsed, Subjects};
use crate::state::{Naming, Outgoing, OutgoingHeaders, Room, Sender};
use ottla_client::data::Part;
use ottla_client::{Delivery, SendError};
use ottla_net::http::{Request, disconnected};
use ottla_schema::client::Wanted;
use ottla_schema::value::calendar;
use serde_json::{Value, json};
use std::sync::Arc;

const PART_FIELDS: [&str; 7] =
    ["type", "subject", "subject_name_strategy", "schema_id", "schema_version", "schema", "data"];

/// Queues the records of one request.
pub(super) struct Entries {
    subjects: Arc<Subjects>,
    sender: Sender,
    /// The request whose connection is watched. A stream has an empty one, because it sees the end of its body.
    watched: Request,
    /// Set once the topic turned out to be missing or the client has left, so that not each further record waits for that.
    ended: Option<RestError>,
}

/// The JSON of a record, which the parsers read where it is.
#[derive(Clone)]
pub(super) struct Entry {
    pub(super) body: Arc<Parsed>,
    /// Its position in a batch, or None if it is the whole body.
    pub(super) at: Option<usize>,
}

/// What the key and the value of a record have beside their bytes.
#[derive(Default)]
struct Parts {
    /// Their description in the result.
    shown: String,
    /// The turn among the encoders, if a schema has made one of them large.
    turn: Room,
    /// The headers that name their schemas.
    headers: OutgoingHeaders,
}

/// A record that waits for its acknowledgement.
pub(super) struct Queued {
    delivery: Delivery,
    /// The JSON text of the fields `key` and `value`, each behind a comma.
    parts: String,
}

impl Entry {
    fn json(&self) -> &Value {
        let body: &Value = &self.body;
        self.at.map_or(body, |at| &body["entries"][at])
    }
}

impl Entries {
    pub(super) async fn open(call: &Call, watched: Request) -> Result<Entries, RestError> {
        let topic = call.name("topic_name");
        let sender = call.service.producers.sender(&call.user, topic).await?;
        Ok(Entries { subjects: Arc::new(Subjects::of(call)), sender, watched, ended: None })
    }

    /// Encodes a record and hands it to the producer.
    pub(super) async fn queue(&mut self, entry: Entry) -> Result<Queued, RestError> {
        let fields = Fields::of(entry.json())?.only(&["id", "partition_id", "headers", "key", "value", "timestamp"])?;
        let mut headers: OutgoingHeaders =
            fields.objects("headers")?.into_iter().map(header).collect::<Result<_, _>>()?;
        let (partition, timestamp, mut parts) = (fields.get("partition_id")?, timestamp(fields)?, Parts::default());
        self.ended.clone().map_or(Ok(()), Err)?;
        let key = self.encode(&entry, Part::Key, &mut parts).await?;
        let value = self.encode(&entry, Part::Value, &mut parts).await?;
        headers.append(&mut parts.headers);
        match self.sender.enqueue(&Outgoing { partition, key, value, headers, timestamp }).await {
            Ok(delivery) => Ok(Queued { delivery, parts: parts.shown }),
            Err(SendError::Topic(error)) => {
                let error = RestError::from(error);
                self.ended = Some(error.clone()).filter(|error| error.code == UNKNOWN);
                Err(error)
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the bytes of the key or the value, and appends their description to `parts`.
    async fn encode(&mut self, entry: &Entry, part: Part, parts: &mut Parts) -> Result<Option<Vec<u8>>, RestError> {
        let Some(fields) = Fields::of(entry.json())?.object(&part.to_string())? else { return Ok(None) };
        let fields = fields.only(&PART_FIELDS)?;
        let format = fields
            .get::<String>("type")?
            .map(|name| Format::named(&name).ok_or_else(|| RestError::bad(format_args!("type cannot be {name}"))));
        let (bytes, mut shown) = match format.transpose()? {
            Some(format @ (Format::Binary | Format::Json | Format::Text)) => {
                if let Some(name) = PART_FIELDS[1..6].iter().find(|name| !fields.raw(name).is_null()) {
                    return Err(RestError::bad(format_args!("'type={}' cannot be used with '{name}'.", format.name())));
                }
                (format.encode(fields.raw("data"))?, json!({"type": format.name()}))
            }
            format => {
                let (naming, wanted) = (naming(fields)?, wanted(fields, format)?);
                let subjects = self.subjects.clone();
                let entry = entry.clone();
                let held = parts.turn.take();
                let work = async move {
                    let writer = subjects.writer(part, naming.as_ref(), &wanted).await?;
                    let is_held = held.is_some();
                    let format = writer.schema.codec.format();
                    let turn = if is_held { held } else { entry.body.turn(&subjects.service.memory, format).await };
                    let mut headers = Vec::new();
                    let bytes = writer.encode(&entry.json()[part.to_string()]["data"], &mut headers)?;
                    let is_kept = is_held || entry.body.is_outgrown_by(bytes.as_ref().map_or(0, Vec::len));
                    Ok::<_, RestError>((writer, bytes, headers, turn.filter(|_| is_kept)))
                };
                let done =
                    self.subjects.service.parsers.run(disconnected(&self.watched), work).await.map_err(RestError::from);
                self.ended = done.as_ref().err().filter(|error| error.code == GONE).cloned();
                let (writer, bytes, headers, turn) = done??;
                parts.headers.extend(headers);
                parts.turn = turn;
                let name = Format::Registered(writer.schema.codec.format()).name();
                let shown = json!({"type": name, "subject": writer.schema.subject, "schema_id": writer.schema.id, "schema_version": writer.schema.version});
                (bytes, shown)
            }
        };
        if let Some(bytes) = &bytes {
            shown["size"] = bytes.len().into();
            parts.shown.push_str(&format!(r#","{part}":{shown}"#));
        }
        Ok(bytes)
    }
}

impl Queued {
    /// Waits for the broker's acknowledgement, and returns the result as JSON text. `first` is its first field.
    pub(super) async fn written(self, first: &str, cluster: &str) -> Result<String, RestError> {
        let receipt = self.delivery.await?;
        let (topic, cluster) = (Value::from(&*receipt.topic), Value::from(cluster));
        let (partition, offset, parts) = (receipt.partition, receipt.offset.unwrap_or(-1), self.parts);
        let time = Value::from(calendar::utc_of_ms(receipt.timestamp).map(|time| format!("{time}Z")));
        Ok(format!(
            r#"{{{first},"cluster_id":{cluster},"topic_name":{topic},"partition_id":{partition},"offset":{offset},"timestamp":{time}{parts}}}"#
        ))
    }
}

fn header(fields: Fields<'_>) -> Result<(String, Option<Vec<u8>>), RestError> {
    let name: String = fields.only(&["name", "value"])?.need("name")?;
    let wrong = || RestError::bad(format_args!("The value of the header {name} is not a base64 string."));
    let value = fields.get::<String>("value")?.map(|text| from_base64(&text).ok_or_else(wrong)).transpose()?;
    Ok((name, value))
}

fn timestamp(fields: Fields<'_>) -> Result<Option<i64>, RestError> {
    let Some(IsoInstant(ms)) = fields.get("timestamp")? else { return Ok(None) };
    if ms < 0 { Err(RestError::bad("timestamp cannot be before 1970.")) } else { Ok(Some(ms)) }
}

fn naming(fields: Fields<'_>) -> Result<Option<Naming>, RestError> {
    Ok(Some(match (fields.get::<String>("subject")?, fields.get::<String>("subject_name_strategy")?.as_deref()) {
        (None, None) => return Ok(None),
        (Some(subject), None) if !subject.is_empty() => Naming::Subject(subject),
        (Some(_), None) => return Err(RestError::bad("subject cannot be empty.")),
        (Some(_), Some(_)) => {
            return Err(RestError::bad("Only one of 'subject_name_strategy' or 'subject' can be used."));
        }
        (None, Some("TOPIC_NAME")) => Naming::ByTopic,
        (None, Some("RECORD_NAME")) => Naming::ByRecord,
        (None, Some("TOPIC_RECORD_NAME")) => Naming::ByTopicAndRecord,
        (None, Some(other)) => return Err(RestError::bad(format_args!("subject_name_strategy cannot be {other}"))),
    }))
}

fn wanted(fields: Fields<'_>, format: Option<Format>) -> Result<Wanted, RestError> {
    match (format, fields.get("schema")?, fields.get("schema_id")?, fields.get("schema_version")?) {
        (Some(Format::Registered(format)), Some(text), None, None) => Ok(Wanted::Text(format, text)),
        (None, None, Some(id), None) => Ok(Wanted::Id(id)),
        (None, None, None, Some(number @ 1..)) => Ok(Wanted::Number(number)),
        (None, None, None, None) => Ok(Wanted::Latest),
        _ => Err(RestError::bad(
            "Use 'type' with 'schema', or 'schema_id', or a 'schema_version' from 1 on, or none of them for the latest version.",
        )),
    }
}
