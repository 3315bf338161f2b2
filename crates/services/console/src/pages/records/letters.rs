//! The headers of dead letters, as share groups, Kafka Connect, Kafka Streams, Spring and Quarkus write them.

use ottla_schema::client::{SHARE_GROUP_ORIGIN, origin_header};
use ottla_search::display::{Body, Hit};

/// With `retry_topic-attempts`, Spring would count the earlier attempts, and not retry the record.
const PREFIXES: [&str; 18] = [
    "__dlq.errors.",
    "__connect.errors.",
    "__streams.errors.",
    "kafka_dlt-",
    "kafka_original-",
    "kafka_exception-",
    "kafka_key-exception-",
    "kafka_deliveryAttempt",
    "retry_topic-",
    "springDeserializerException",
    "x-original-topic",
    "x-original-partition",
    "x-original-offset",
    "x-original-timestamp",
    "x-exception-",
    "dead-letter-",
    "deserialization-failure-",
    "delayed-retry-",
];

/// Returns the topic that a dead letter names.
pub(super) fn origin(hit: &Hit) -> Option<&str> {
    match origin_header(hit.headers.iter().map(|(name, value)| (name.as_bytes(), value)))? {
        (_, Body::Text(topic)) if !topic.is_empty() => Some(topic),
        _ => None,
    }
}

/// Returns true if the header tells of a failure and is no part of the original record.
pub(super) fn tells_of_failure(header: &str) -> bool {
    PREFIXES.iter().any(|prefix| header.starts_with(prefix))
}

/// Returns true if the header is that of a share group's letter. Such a letter may lack a copy of its record.
pub(super) fn is_of_share_group(header: &[u8]) -> bool {
    header == SHARE_GROUP_ORIGIN.as_bytes()
}
