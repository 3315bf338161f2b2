//! The body of a request.

use crate::error::RestError;
use ottla_host::Host;
use ottla_net::http::{HeaderMap, Upload, header};
use ottla_web::json::Measured;
use serde_json::Value;
use std::time::Duration;

pub(crate) const BODY_BYTES_MAX: usize = 16 << 20;
/// Time for which a refused body is read on. Closing with unread bytes resets the connection and loses the response.
const DISCARD_TIME_MAX: Duration = Duration::from_secs(10);

/// Returns the `Content-Type` without parameters, in lower case.
pub(crate) fn media_type(headers: &HeaderMap) -> Option<String> {
    let text = String::from_utf8_lossy(headers.get(header::CONTENT_TYPE)?.as_bytes());
    Some(text.split(';').next()?.trim().to_ascii_lowercase())
}

/// Parses a text that was measured, unless that would change a number.
pub(crate) fn parse_json(bytes: &[u8], measured: &Measured) -> Result<Value, RestError> {
    if let Some(text) = &measured.rounded {
        let remedy = "Send such JSON as STRING or BINARY.";
        return Err(RestError::bad(format_args!("The integer {text:.40} needs more than 64 bits. {remedy}")));
    }
    serde_json::from_slice(bytes).map_err(|error| RestError::bad(format_args!("Error processing JSON: {error}")))
}

/// Reads and drops the rest of a body.
pub(crate) async fn discard(host: &Host, mut upload: Upload) {
    host.within(DISCARD_TIME_MAX, async { while let Ok(Some(_)) = upload.next().await {} }).await;
}
