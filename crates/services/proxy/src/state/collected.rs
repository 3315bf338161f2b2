//! The response of a consumer instance's read, and the JSON of its records.

use super::Service;
use super::memory::Room;
use crate::error::{RestError, SERIALIZATION};
use crate::format::Format;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use ottla_client::Record;
use ottla_client::data::Part;
use ottla_schema::value::checked_json;
use ottla_search::writing::id_in_header;
use ottla_web::json::MEMORY_BYTES_MAX;
use serde_json::Value;
use std::future::pending;

/// Most bytes of a response, unless its first record has more.
const RESPONSE_BYTES_MAX: usize = 16 << 20;
/// Most memory of a key or a value that is decoded at once. A larger one waits for room and for a parser.
const SMALL_BYTES_MAX: usize = 4 << 20;

/// The response of a read while it grows. It keeps its room until it is sent.
#[derive(Default)]
pub(super) struct Collected {
    json: String,
    /// The bytes of the keys and values.
    pub(super) bytes: usize,
    room: Room,
}

impl Collected {
    pub(super) fn is_empty(&self) -> bool {
        self.json.is_empty()
    }

    /// Appends a record, unless the response is full. The first one waits for its room, or no read would get past it.
    pub(super) async fn add(
        &mut self,
        service: &Service,
        format: Format,
        record: &Record<'_>,
    ) -> Result<bool, RestError> {
        let responses = &service.memory.responses;
        let mut json = shown(service, format, record).await?;
        let bytes = self.json.len() + json.len() + "[]".len();
        if !self.is_empty() && bytes > RESPONSE_BYTES_MAX {
            return Ok(false);
        }
        if !responses.extend(&mut self.room, bytes) {
            if !self.is_empty() {
                return Ok(false);
            }
            // A read that waits must not hold the text.
            drop(json);
            self.room = responses.room(bytes).await;
            json = shown(service, format, record).await?;
        }
        let separator = if self.is_empty() { "[" } else { "," };
        self.json.reserve(bytes - self.json.len());
        self.json.extend([separator, &json]);
        Ok(true)
    }

    /// Returns the JSON array.
    pub(super) fn finish(mut self) -> Bytes {
        self.json.push_str(if self.is_empty() { "[]" } else { "]" });
        Bytes::from_owner(self)
    }
}

impl AsRef<[u8]> for Collected {
    fn as_ref(&self) -> &[u8] {
        self.json.as_bytes()
    }
}

/// Returns the JSON of a record.
async fn shown(service: &Service, format: Format, record: &Record<'_>) -> Result<String, RestError> {
    let Record { topic, partition, offset, .. } = record;
    let unreadable = |error: RestError| {
        let text = "Error deserializing the record. If needed, seek past it to continue.";
        RestError::new(SERIALIZATION, format_args!("{topic}-{partition} at offset {offset}: {text} {}", error.message))
    };
    let mut room = None;
    let key = part(service, format, record, Part::Key, &mut room).await.map_err(unreadable)?;
    let value = part(service, format, record, Part::Value, &mut room).await.map_err(unreadable)?;
    let head = format!(r#"{{"topic":{},"key":"#, Value::from(*topic));
    let tail = format!(r#","partition":{partition},"offset":{offset}}}"#);
    Ok([&*head, &key, r#","value":"#, &value, &tail].concat())
}

/// Returns the JSON text of a key or a value. A large one leaves its room in `room`, because its text is large too.
async fn part(
    service: &Service,
    format: Format,
    record: &Record<'_>,
    part: Part,
    room: &mut Room,
) -> Result<String, RestError> {
    let Some(stored) = (if part == Part::Key { record.key } else { record.value }) else {
        return Ok("null".to_owned());
    };
    let id = id_in_header(record, part).filter(|_| matches!(format, Format::Registered(_)));
    let framed = id.map(|id| [id, stored].concat());
    let mut bytes = framed.as_deref().unwrap_or(stored);
    let codec = match format {
        Format::Binary | Format::Text => return Ok(format!("\"{}\"", BASE64_STANDARD.encode(bytes))),
        Format::Json => {
            return checked_json(bytes).map(str::to_owned).map_err(|error| RestError::new(SERIALIZATION, error));
        }
        Format::Registered(_) => service.schemas.reader(record, part, &mut bytes).await?,
    };
    if let Ok(text) = codec.read_text(bytes, SMALL_BYTES_MAX) {
        return Ok(text);
    }
    if room.is_none() {
        *room = service.memory.trees.room(MEMORY_BYTES_MAX).await;
    }
    // The work has the room, because it runs to its end when the read is dropped.
    let held = room.take();
    let payload = bytes.to_vec();
    let work = async move { (codec.read_text(&payload, MEMORY_BYTES_MAX), held) };
    let (text, held) = Box::pin(service.parsers.run(pending(), work)).await?;
    *room = held;
    text.map_err(|error| RestError::new(SERIALIZATION, error))
}
