//! The headers of dead letters, as share groups, Kafka Connect and Spring write them.

use ottla_search::display::{Body, Hit};

/// The headers that name the topic from which a dead letter came.
const ORIGINS: [&str; 3] = ["__dlq.errors.topic", "__connect.errors.topic", "kafka_dlt-original-topic"];
const PREFIXES: [&str; 3] = ["__dlq.errors.", "__connect.errors.", "kafka_dlt-"];

/// Returns the topic that a dead letter names. After several failures, the last header is the newest.
pub(super) fn origin(hit: &Hit) -> Option<&str> {
    match hit.headers.iter().rfind(|(name, _)| ORIGINS.contains(&name.as_str()))? {
        (_, Body::Text(topic)) if !topic.is_empty() => Some(topic),
        _ => None,
    }
}

/// Returns the header that [`origin`] reads.
pub(super) fn origin_header(headers: &[(Vec<u8>, Option<Vec<u8>>)]) -> Option<&(Vec<u8>, Option<Vec<u8>>)> {
    headers.iter().rfind(|(name, _)| ORIGINS.iter().any(|origin| origin.as_bytes() == name))
}

/// Returns true if the header tells of a failure and is no part of the original record.
pub(super) fn tells_of_failure(header: &str) -> bool {
    PREFIXES.iter().any(|prefix| header.starts_with(prefix))
}

/// Returns true if the header is that of a share group's letter. Such a letter may lack a copy of its record.
pub(super) fn is_of_share_group(header: &[u8]) -> bool {
    header == ORIGINS[0].as_bytes()
}
