//! The headers of dead letters, as share groups, Kafka Connect, Kafka Streams, Spring and Quarkus write them.

use ottla_search::display::{Body, Hit};

const OF_SHARE_GROUP: &str = "__dlq.errors.topic";
/// Spring's retry topics can add this header at each step, so only the first one names the topic of the listener.
const OF_RETRY_TOPICS: &str = "kafka_original-topic";
/// The headers that name the topic from which a dead letter came.
const ORIGINS: [&str; 7] = [
    OF_SHARE_GROUP,
    "__connect.errors.topic",
    "__streams.errors.topic",
    "kafka_dlt-original-topic",
    OF_RETRY_TOPICS,
    "x-original-topic",
    "dead-letter-topic",
];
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
    match origin_header(&hit.headers)? {
        (_, Body::Text(topic)) if !topic.is_empty() => Some(topic),
        _ => None,
    }
}

/// Returns the header that [`origin`] reads. After several failures, the last header is the newest.
pub(super) fn origin_header<N: AsRef<[u8]>, V>(headers: &[(N, V)]) -> Option<&(N, V)> {
    let is = |name: &N, other: &str| name.as_ref() == other.as_bytes();
    let newest = headers.iter().rfind(|(name, _)| ORIGINS.iter().any(|origin| is(name, origin)))?;
    if is(&newest.0, OF_RETRY_TOPICS) {
        headers.iter().find(|(name, _)| is(name, OF_RETRY_TOPICS))
    } else {
        Some(newest)
    }
}

/// Returns true if the header tells of a failure and is no part of the original record.
pub(super) fn tells_of_failure(header: &str) -> bool {
    PREFIXES.iter().any(|prefix| header.starts_with(prefix))
}

/// Returns true if the header is that of a share group's letter. Such a letter may lack a copy of its record.
pub(super) fn is_of_share_group(header: &[u8]) -> bool {
    header == OF_SHARE_GROUP.as_bytes()
}
