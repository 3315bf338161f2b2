//! Turns a client's `MetricsData` into an export of OTLP, whose resources say which client has sent them.
//!
//! Both messages are lists of `ResourceMetrics`. The metrics themselves pass unread.

use crate::timings::protobuf::{Field, Message};
use ottla_wire::ErrorCode;
use std::collections::BTreeMap;

/// The field for the list, for the resource in each item, for the attributes of that, and for the key of each attribute.
const FIRST: u64 = 1;
/// The Java client sends a resource for each metric, and each gets the labels. A larger export could not be queued.
pub(super) const EXPORT_BYTES_MAX: usize = 16 << 20;

/// What the broker knows about a client, by the names of KIP-714.
pub(crate) type Labels = BTreeMap<&'static str, String>;

pub(super) fn labelled(mut metrics: &[u8], labels: &Labels) -> Result<Vec<u8>, ErrorCode> {
    let mut export = Message::default();
    while !metrics.is_empty() {
        let field = Field::take(&mut metrics).ok_or(ErrorCode::INVALID_RECORD)?;
        if field.number == FIRST {
            let item = field.content.and_then(|item| with_labels(item, labels));
            export.bytes(FIRST, &item.ok_or(ErrorCode::INVALID_RECORD)?.0);
        }
        if export.0.len() > EXPORT_BYTES_MAX {
            return Err(ErrorCode::TELEMETRY_TOO_LARGE);
        }
    }
    Ok(export.0)
}

fn with_labels(mut item: &[u8], labels: &Labels) -> Option<Message> {
    let mut resource = Message::default();
    let mut labelled = Message::default();
    while !item.is_empty() {
        let field = Field::take(&mut item)?;
        if field.number == FIRST {
            copy_attributes(field.content?, labels, &mut resource)?;
        } else {
            labelled.0.extend_from_slice(field.whole);
        }
    }
    for (name, value) in labels {
        resource.text_attribute(FIRST, name, value);
    }
    labelled.bytes(FIRST, &resource.0);
    Some(labelled)
}

/// Leaves out the attributes by which a client could pass for another.
fn copy_attributes(mut resource: &[u8], labels: &Labels, copy: &mut Message) -> Option<()> {
    while !resource.is_empty() {
        let field = Field::take(&mut resource)?;
        let mut parts = field.content.unwrap_or_default();
        let mut keys = std::iter::from_fn(|| Field::take(&mut parts)).filter(|part| part.number == FIRST);
        let is_reserved = keys.any(|key| labels.keys().any(|name| key.content == Some(name.as_bytes())));
        if !is_reserved && parts.is_empty() {
            copy.0.extend_from_slice(field.whole);
        }
    }
    Some(())
}
