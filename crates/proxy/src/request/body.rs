//! Reads the body of a request. That happens after the login, so a stranger's body takes no memory.

use super::json;
use crate::error::{RestError, TOO_LARGE};
use ottla_host::Host;
use ottla_net::http::{HeaderMap, Upload, header};
use serde_json::Value;
use std::time::Duration;

pub(crate) const BODY_BYTES_MAX: usize = 16 << 20;
const BODY_TIME_MAX: Duration = Duration::from_secs(100);
/// Time for which a refused body is read on. Closing with unread bytes resets the connection and loses the response.
const DISCARD_TIME_MAX: Duration = Duration::from_secs(10);

/// Returns the `Content-Type` without parameters, in lower case.
pub(crate) fn media_type(headers: &HeaderMap) -> Option<String> {
    let text = String::from_utf8_lossy(headers.get(header::CONTENT_TYPE)?.as_bytes());
    Some(text.split(';').next()?.trim().to_ascii_lowercase())
}

/// Returns the whole body, or null if it is empty.
pub(crate) async fn read_json(host: &Host, mut upload: Upload) -> Result<Value, RestError> {
    let mut bytes = Vec::new();
    let reading = async {
        while bytes.len() <= BODY_BYTES_MAX
            && let Some(piece) = upload.next().await?
        {
            bytes.extend_from_slice(&piece);
        }
        std::io::Result::Ok(())
    };
    let read = host.within(BODY_TIME_MAX, reading).await;
    read.and_then(Result::ok).ok_or_else(|| RestError::bad("The request body is incomplete."))?;
    if bytes.len() > BODY_BYTES_MAX {
        discard(host, upload).await;
        return Err(RestError::new(TOO_LARGE, format_args!("The request body is larger than {BODY_BYTES_MAX} bytes.")));
    }
    if bytes.trim_ascii().is_empty() {
        return Ok(Value::Null);
    }
    json::parse(&bytes)
}

/// Reads and drops the rest of a body.
pub(crate) async fn discard(host: &Host, mut upload: Upload) {
    host.within(DISCARD_TIME_MAX, async { while let Ok(Some(_)) = upload.next().await {} }).await;
}
