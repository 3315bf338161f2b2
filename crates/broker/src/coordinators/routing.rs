//! Finds the partition of an internal topic, and so the coordinator, that an id belongs to.

use ottla_metadata::Image;
use ottla_metadata::internal::InternalTopic;

/// Returns the partition of `topic` that a group, transaction or share partition belongs to; None without the topic.
pub(crate) fn partition_of(image: &Image, topic: &InternalTopic, id: &str) -> Option<i32> {
    let partitions = image.topic(topic.name)?.partitions.len();
    spread(id, i32::try_from(partitions).ok()?)
}

/// Java's `String.hashCode` (of UTF-16 units), without sign, over the partitions.
fn spread(id: &str, partitions: i32) -> Option<i32> {
    let hash = id.encode_utf16().fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
    // The lowest number has no positive counterpart: Kafka takes zero.
    hash.checked_abs().unwrap_or(0).checked_rem(partitions)
}

#[cfg(test)]
mod tests {
    use super::spread;

    #[test]
    fn a_group_goes_where_kafka_looks_for_it() {
        // Values of Java's String.hashCode.
        for (group, hash) in [
            ("", 0),
            ("a", 97),
            ("ab", 3105),
            ("group", 98_629_247_i64),
            ("Ünicode", 931_549_700),
            ("😀-group", 1_198_440_043),
        ] {
            assert_eq!(i64::from(spread(group, i32::MAX).expect("partitions")), hash, "{group}");
        }
        assert_eq!(spread("polygenelubricants", 50), Some(0));
        assert_eq!(spread("group", 0), None);
    }
}
