//! The lines of JSON that the verifiable tools print.

use crate::clients::Record;
use crate::output;
use crate::when::now_ms;
use serde_json::{Value, json};

/// Prints an event with its time.
pub(super) fn print(name: &str, data: Value) {
    let mut event = json!({ "timestamp": now_ms(), "name": name });
    if let (Value::Object(event), Value::Object(data)) = (&mut event, data) {
        event.extend(data);
    }
    output::line(event);
}

/// Returns the event of one record.
pub(super) fn data(topic: &str, record: &Record<'_>) -> Value {
    let text = |bytes: Option<&[u8]>| bytes.map(|bytes| String::from_utf8_lossy(bytes).into_owned());
    json!({
        "key": text(record.key), "value": text(record.value), "topic": topic, "partition": record.partition,
        "offset": record.offset
    })
}
