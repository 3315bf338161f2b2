//! Reads the records of Kafka's coordinators.

use super::record::RawRecord;
use crate::value::{Tree, json};
use ottla_client::data::Part;
use ottla_messages::layout::{Kind, Layout};
use ottla_wire::ApiVersion;

/// Each internal topic with the group of its layouts.
const TOPICS: [(&str, &str); 3] =
    [("__consumer_offsets", "group"), ("__transaction_state", "transaction"), ("__share_group_state", "share")];

/// Returns the name of the type of a key or value, and its fields. The key names the type of both.
pub(super) fn read(topic: &str, record: &RawRecord<'_>, part: Part) -> Option<(String, Tree)> {
    let (_, group) = TOPICS.iter().find(|(name, _)| *name == topic)?;
    let (kind, key) = number(record.key?)?;
    let (layout, (version, bytes)) = match part {
        Part::Key => (Layout::find(group, Kind::Key, kind)?, (0, key)),
        Part::Value => (Layout::find(group, Kind::Value, kind)?, number(record.value?)?),
    };
    let version = Some(ApiVersion(version)).filter(|version| layout.has(*version))?;
    Some((layout.name.to_owned(), json::first_value(&layout.json(bytes, version).ok()?)?))
}

fn number(bytes: &[u8]) -> Option<(i16, &[u8])> {
    bytes.split_first_chunk().map(|(number, rest)| (i16::from_be_bytes(*number), rest))
}
