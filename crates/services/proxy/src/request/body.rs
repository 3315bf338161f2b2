//! The body of a request.

use crate::error::RestError;
use crate::state::{Memory, Room, UNIT_BYTES};
use ottla_host::Host;
use ottla_net::http::{HeaderMap, Upload, header};
use ottla_schema::Format;
use ottla_web::json::measure;
use serde_json::Value;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

pub(crate) const BODY_BYTES_MAX: usize = 16 << 20;
/// Most memory of JSON that becomes a Protobuf message while another request encodes.
const SHARING_BYTES_MAX: usize = 2 << 20;
/// Copies of a text for which its request has room beside the tree: the encoded bytes, whose buffer may double, and the record.
const TEXT_COPIES: usize = 3;
/// Time for which a refused body is read on. Closing with unread bytes resets the connection and loses the response.
const DISCARD_TIME_MAX: Duration = Duration::from_secs(10);

/// The JSON of a body or of a streamed record. It keeps its room as long as any work has it.
#[derive(Default)]
pub(crate) struct Parsed {
    value: Value,
    memory_bytes: usize,
    _room: Room,
}

impl Parsed {
    /// Parses a text when there is room for it, unless that would change a number.
    pub(crate) async fn new(bytes: &[u8], memory: &Memory) -> Result<Arc<Parsed>, RestError> {
        let measured = measure(bytes)?;
        if let Some(text) = &measured.rounded {
            let remedy = "Send such JSON as STRING or BINARY.";
            return Err(RestError::bad(format_args!("The integer {text:.40} needs more than 64 bits. {remedy}")));
        }
        let room = memory.trees.room(measured.memory_bytes + TEXT_COPIES * bytes.len()).await;
        let value = serde_json::from_slice(bytes)
            .map_err(|error| RestError::bad(format_args!("Error processing JSON: {error}")))?;
        Ok(Arc::new(Parsed { value, memory_bytes: measured.memory_bytes, _room: room }))
    }

    /// Waits for a turn among the encoders. A Protobuf message can take ten times the memory of its JSON while it is
    /// built, so a large one takes all turns.
    pub(crate) async fn turn(&self, memory: &Memory, format: Format) -> Room {
        if format == Format::Protobuf && self.memory_bytes > SHARING_BYTES_MAX {
            memory.encoders.room(usize::MAX).await
        } else {
            memory.encoders.turn().await
        }
    }

    /// Returns whether encoded bytes are so many that their request keeps its turn among the encoders with them.
    pub(crate) fn is_outgrown_by(&self, bytes: usize) -> bool {
        bytes > self.memory_bytes + UNIT_BYTES
    }
}

impl Deref for Parsed {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.value
    }
}

/// Returns the `Content-Type` without parameters, in lower case.
pub(crate) fn media_type(headers: &HeaderMap) -> Option<String> {
    let text = String::from_utf8_lossy(headers.get(header::CONTENT_TYPE)?.as_bytes());
    Some(text.split(';').next()?.trim().to_ascii_lowercase())
}

/// Reads and drops the rest of a body.
pub(crate) async fn discard(host: &Host, mut upload: Upload) {
    host.within(DISCARD_TIME_MAX, async { while let Ok(Some(_)) = upload.next().await {} }).await;
}
