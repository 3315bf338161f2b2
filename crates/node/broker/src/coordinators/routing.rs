//! Finds the partition of an internal topic, and so the coordinator, that an id belongs to.

use ottla_metadata::Image;
use ottla_metadata::internal::InternalTopic;

/// Returns the partition of `topic` that a group, transaction or share partition belongs to; None without the topic.
pub(crate) fn partition_of(image: &Image, topic: &InternalTopic, id: &str) -> Option<i32> {
    let partitions = image.topic(topic.name)?.partitions.len();
    spread(id, i32::try_from(partitions).ok()?)
}

/// Java's `String.hashCode`, without sign, over the partitions.
fn spread(id: &str, partitions: i32) -> Option<i32> {
    // The lowest number has no positive counterpart: Kafka takes zero.
    ottla_java::hash::code(id).checked_abs().unwrap_or(0).checked_rem(partitions)
}

#[cfg(test)]
mod tests {
    use super::spread;

    #[test]
    fn a_group_goes_where_kafka_looks_for_it() {
        assert_eq!(spread("group", 50), Some(47));
        assert_eq!(spread("polygenelubricants", 50), Some(0));
        assert_eq!(spread("group", 0), None);
    }
}
